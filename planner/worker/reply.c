/* The parent's reading of an answer. Whoever wrote it may be an attacker: counted before it is
 * parsed, bounded in depth, no text that could steer a terminal, every field of its type. */
#include <stdio.h>

#include "planner/core/plan/plan_doc.h"
#include "planner/worker/request.h"
#include "proto/canon.h"

#define VALUES_MAX 2000000 /* jansson takes some 100 bytes for each */
#define DEPTH_MAX 12
#define TEXT_MAX 2048

/* Values are at most the commas and brackets outside strings. */
static int count_values(const char *s, size_t len, struct err *err)
{
    size_t values = 0;
    bool quoted = false;
    for (size_t i = 0; i < len; i++) {
        if (quoted && s[i] == '\\')
            i++;
        else if (s[i] == '"')
            quoted = !quoted;
        else if (!quoted && (s[i] == ',' || s[i] == '[' || s[i] == '{'))
            values++;
    }
    if (values > VALUES_MAX)
        return err_set(err, ERR_LIMIT, "the policy worker's response contains too many values");
    return 0;
}

static bool text_is_plain(const char *s)
{
    size_t len = strnlen(s, TEXT_MAX + 1);
    if (len > TEXT_MAX)
        return false;
    for (const unsigned char *p = (const unsigned char *)s; *p != '\0'; p++)
        if (*p < 0x20 || *p == 0x7f || (p[0] == 0xc2 && p[1] >= 0x80 && p[1] < 0xa0))
            return false;
    return true;
}

static bool value_is_plain(const json_t *v, int depth)
{
    if (depth > DEPTH_MAX)
        return false;
    if (json_is_string(v))
        return text_is_plain(json_string_value(v)) &&
               strlen(json_string_value(v)) == json_string_length(v);
    JSON_EACH_MEMBER (key, item, v) {
        /* A VM's name comes from the snapshot, may hold anything, and is escaped on output. */
        bool name =
            strcmp(key, "vm") == 0 && json_is_string(item) && json_string_length(item) <= TEXT_MAX;
        if (!name && (!text_is_plain(key) || !value_is_plain(item, depth + 1)))
            return false;
    }
    JSON_EACH (item, v)
        if (!value_is_plain(item, depth + 1))
            return false;
    return true;
}

/* The worker's own refusal. Its code is believed only among those that a policy run can have. */
static int reported_error(const json_t *e, enum worker_task task, struct err *err)
{
    const char *code = json_string_value(json_object_get(e, "code"));
    const char *message = json_string_value(json_object_get(e, "message"));
    if (code == NULL || message == NULL || message[0] == '\0')
        return err_set(err, ERR_POLICY, "the policy worker reported an error without a message");
    enum err_code c = err_from_name(code);
    bool names_unknown = task == WORKER_REQUEST && c == ERR_NOT_FOUND;
    if (!names_unknown && c != ERR_INVALID && c != ERR_LIMIT && c != ERR_NO_MEMORY &&
        c != ERR_INTERNAL)
        c = ERR_POLICY;
    return err_set(err, c, "%s", message);
}

static int take_field(json_t *doc, const char *name, json_type type, json_t **ret, struct err *err)
{
    json_t *v = json_object_get(doc, name);
    if (v == NULL)
        return 0;
    if (json_typeof(v) != type)
        return err_set(err, ERR_POLICY,
                       "the field \"%s\" in the policy worker's response has the wrong type", name);
    *ret = json_incref(v);
    json_object_del(doc, name);
    return 0;
}

static int check_texts(const json_t *array, struct err *err)
{
    JSON_EACH (item, array)
        if (!json_is_string(item))
            return err_set(err, ERR_POLICY,
                           "the policy worker's warnings or output lines are not strings");
    return 0;
}

static int take_fields(json_t *doc, struct worker_result *r, struct err *err)
{
    if (take_field(doc, "body", JSON_OBJECT, &r->body, err) < 0 ||
        take_field(doc, "health", JSON_OBJECT, &r->health, err) < 0 ||
        take_field(doc, "warnings", JSON_ARRAY, &r->warnings, err) < 0 ||
        take_field(doc, "notes", JSON_OBJECT, &r->notes, err) < 0 ||
        take_field(doc, "manifest", JSON_OBJECT, &r->manifest, err) < 0 ||
        take_field(doc, "log", JSON_ARRAY, &r->log, err) < 0 ||
        take_field(doc, "pairs", JSON_ARRAY, &r->pairs, err) < 0 ||
        take_field(doc, "tests", JSON_OBJECT, &r->tests, err) < 0 ||
        check_texts(r->warnings, err) < 0 || check_texts(r->log, err) < 0)
        return -(int)err->code;
    if (json_object_size(doc) > 0)
        return err_set(err, ERR_POLICY, "the policy worker's response has an unknown field");
    return 0;
}

/* The body must be one that the plan's own reader accepts. */
static int check_body(const struct worker_result *r, enum worker_task task, struct err *err)
{
    if (task == WORKER_TEST)
        return r->tests != NULL ? 0
                                : err_set(err, ERR_POLICY,
                                          "the policy worker's response contains no test results");
    if (task == WORKER_VALIDATE)
        return r->pairs != NULL
                   ? 0
                   : err_set(err, ERR_POLICY,
                             "the policy worker's response contains no validation results");
    if (task == WORKER_PLACE)
        return r->notes != NULL ? 0 : err_set(err, ERR_POLICY, "the worker returned no placement");
    if (task == WORKER_CHECK)
        return r->manifest != NULL
                   ? 0
                   : err_set(err, ERR_POLICY,
                             "the policy worker's response contains no policy description");
    if (task == WORKER_REQUEST && r->body == NULL && r->notes != NULL)
        return 0;
    if (r->body == NULL)
        return err_set(err, ERR_POLICY, "the policy worker's response contains no plan");
    _cleanup_(plan_doc_freep) struct plan_doc *plan = NULL;
    if (plan_doc_from_json(r->body, &plan, err) < 0)
        return err_wrap(err, "the worker's plan");
    return 0;
}

int reply_parse(const char *text, size_t len, enum worker_task task, struct worker_result *ret,
                struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    struct err mine;
    if (err == NULL)
        err = &mine;
    if (count_values(text, len, err) < 0)
        return -(int)err->code;
    if (canon_parse(text, len, "the worker's answer", &doc, err) < 0)
        return err_set(err, ERR_POLICY, "the policy worker's response is not JSON");
    if (!json_is_object(doc) || !value_is_plain(doc, 0))
        return err_set(err, ERR_POLICY, "the policy worker's response is malformed");
    json_t *failure = json_object_get(doc, "error");
    if (failure != NULL)
        return reported_error(failure, task, err);
    _cleanup_(worker_result_done) struct worker_result r = {0};
    if (take_fields(doc, &r, err) < 0 || check_body(&r, task, err) < 0)
        return -(int)err->code;
    *ret = r;
    r = (struct worker_result){0};
    return 0;
}
