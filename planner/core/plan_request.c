#include "planner/core/plan_request.h"

#include <stddef.h>
#include <string.h>

#include "proto/base/texts.h"
#include "proto/json_read.h"

#define NUMBER_MAX 1000000

static const struct kind {
    const char *name, *members, *required;
} kinds[] = {

#define X(name, text, members, required) {text, members, required},
    PLAN_KINDS(X)
#undef X
};

enum member_type { FLAG, NUMBER, TEXT, OBJECT, NAMES, RECORDS };

#define MEMBER(name, type, ...)                                                                    \
    {                                                                                              \
#name, type, offsetof(struct plan_request, name),                                          \
        {                                                                                          \
            __VA_ARGS__                                                                            \
        }                                                                                          \
    }

static const struct member {
    const char *name;
    enum member_type type;
    size_t offset;
    const char *keys[2]; /* for type RECORDS, the keys of the strings in each record */
} members[] = {
    MEMBER(preview, FLAG, NULL),
    MEMBER(hosts, NAMES, NULL),
    MEMBER(vms, NAMES, NULL),
    MEMBER(saturated, NAMES, NULL),
    MEMBER(unreliable, NAMES, NULL),
    MEMBER(booting, NAMES, NULL),
    MEMBER(ignored, NAMES, NULL),
    MEMBER(moves, RECORDS, "vm", "to"),
    MEMBER(order, OBJECT, NULL),
    MEMBER(concurrency, NUMBER, NULL),
    MEMBER(fallback, TEXT, NULL),
    MEMBER(fallbacks, RECORDS, "uuid", "fallback"),
    MEMBER(shut_off, FLAG, NULL),
    MEMBER(waiting, NAMES, NULL),
    MEMBER(parallel, NUMBER, NULL),
    MEMBER(n_plus, NUMBER, NULL),
    MEMBER(parameters, OBJECT, NULL),
    MEMBER(copy_storage, FLAG, NULL),
    MEMBER(host_cpu, NAMES, NULL),
    MEMBER(interrupted, NAMES, NULL),
    MEMBER(obstacles, OBJECT, NULL),
    MEMBER(every_host, FLAG, NULL),
    MEMBER(rule, OBJECT, NULL),
    MEMBER(rules, OBJECT, NULL),
    MEMBER(tags, OBJECT, NULL),
    MEMBER(restored, NAMES, NULL),
    MEMBER(placed, RECORDS, "name", "host"),
    MEMBER(definitions, RECORDS, "name", "uuid"),
    MEMBER(class, TEXT, NULL),
    MEMBER(reason, TEXT, NULL),
};

/* Returns the definition of the named member, or NULL if this kind of request does not allow it. */
static const struct member *find_member(const struct kind *kind, const char *name)
{
    if (strcmp(name, "preview") != 0 && !list_has_word(kind->members, ' ', name))
        return NULL;
    return FIND_BY_TEXT(members, ARRAY_SIZE(members), name, name);
}

static bool is_item(const struct member *member, const json_t *item)
{
    if (member->type == NAMES)
        return json_is_string(item);
    return json_is_string(json_object_get(item, member->keys[0])) &&
           json_is_string(json_object_get(item, member->keys[1]));
}

static bool is_list(const struct member *member, const json_t *list)
{
    JSON_EACH (item, list)
        if (!is_item(member, item))
            return false;
    return json_is_array(list);
}

static int read_member(const struct member *m, const json_t *value, void *field, struct err *err)
{
    switch (m->type) {
    case FLAG:
        if (!json_is_boolean(value))
            return err_set(err, ERR_INVALID, "\"%s\" must be true or false", m->name);
        *(bool *)field = json_is_true(value);
        return 0;
    case NUMBER:
        if (!json_is_integer(value) || json_integer_value(value) < 0 ||
            json_integer_value(value) > NUMBER_MAX)
            return err_set(err, ERR_INVALID, "\"%s\" must be a whole number from 0 to %d", m->name,
                           NUMBER_MAX);
        *(int64_t *)field = json_integer_value(value);
        return 0;
    case TEXT:
        if (!json_is_string(value))
            return err_set(err, ERR_INVALID, "\"%s\" must be a string", m->name);
        *(const char **)field = json_string_value(value);
        return 0;
    case OBJECT:
        if (!json_is_object(value))
            return err_set(err, ERR_INVALID, "\"%s\" must be an object", m->name);
        break;
    case NAMES:
        if (!is_list(m, value))
            return err_set(err, ERR_INVALID, "\"%s\" must be a list of strings", m->name);
        break;
    case RECORDS:
        if (!is_list(m, value))
            return err_set(err, ERR_INVALID,
                           "\"%s\" must be a list of objects with the strings \"%s\" and \"%s\"",
                           m->name, m->keys[0], m->keys[1]);
        break;
    }
    *(const json_t **)field = value;
    return 0;
}

static int read_kind(const json_t *doc, enum plan_kind *ret, struct err *err)
{
    const char *name = json_string_value(json_object_get(doc, "kind"));
    _cleanup_(buf_done) struct buf all = {0};
    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        if (name != NULL && strcmp(kinds[i].name, name) == 0) {
            *ret = (enum plan_kind)i;
            return 0;
        }
        buf_addf(&all, "%s%s", i > 0 ? ", " : "", kinds[i].name);
    }
    return err_set(err, ERR_INVALID, "\"kind\" must be one of %s", all.data);
}

static int read_request(const json_t *doc, struct plan_request *request, struct err *err)
{
    if (read_kind(doc, &request->kind, err) < 0)
        return -(int)err->code;
    const struct kind *kind = &kinds[request->kind];
    JSON_EACH_MEMBER (name, value, doc) {
        if (strcmp(name, "kind") == 0)
            continue;
        const struct member *member = find_member(kind, name);
        if (member == NULL)
            return err_set(err, ERR_INVALID, "the kind \"%s\" has no member \"%.64s\"", kind->name,
                           name);
        if (read_member(member, value, (char *)request + member->offset, err) < 0)
            return -(int)err->code;
    }
    if (kind->required != NULL && json_object_get(doc, kind->required) == NULL)
        return err_set(err, ERR_INVALID, "\"%s\" is missing", kind->required);
    return 0;
}

int plan_request_parse(const json_t *doc, struct plan_request *ret, struct err *err)
{
    struct plan_request request = {0};
    if (read_request(doc, &request, err) < 0)
        return err_wrap(err, "planning request");
    *ret = request;
    return 0;
}

bool plan_request_uses_drain_policy(const struct plan_request *request)
{
    return request->kind == PLAN_KIND_DRAIN || request->kind == PLAN_KIND_ROLL;
}

bool plan_request_is_slow_to_preview(const struct plan_request *request)
{
    return request->kind == PLAN_KIND_ROLL || request->kind == PLAN_KIND_WAVE ||
           request->every_host;
}
