#include "agent/core/orders/command_schema.h"

#include <regex.h>

#include "proto/base/texts.h"
#include "proto/codec.h"
#include "proto/json_read.h"

#define MEMBERS_MAX 64 /* of one object, for suggestions */

#define malformed(err, code, ...)                                                                  \
    err_set_cause(err, code, COMMAND_MALFORMED, "command: " __VA_ARGS__)

static int check_object(const json_t *object, const char *owner, const char *prefix,
                        const struct command_member *members, struct err *err);

const struct command_member *command_schema_find(const struct command_member *members,
                                                 const char *name)
{
    for (; members->name != NULL; members++)
        if (strcmp(members->name, name) == 0)
            return members;
    return NULL;
}

/* value is a text or a list of texts. Compiling costs much more than matching, so it is done once.
 */
static int check_pattern(const struct text_format *format, const json_t *value, const char *path,
                         struct err *err)
{
    regex_t regex;
    int rc = 0;
    if (format == NULL || format->pattern == NULL)
        return 0;
    REQUIRE(regcomp(&regex, format->pattern, REG_EXTENDED | REG_NOSUB) == 0);
    if (json_is_string(value) && regexec(&regex, json_string_value(value), 0, NULL, 0) != 0)
        rc = malformed(err, ERR_INVALID, "\"%s\" is not %s", path, format->noun);
    JSON_EACH_AT (i, item, value)
        if (rc == 0 && regexec(&regex, json_string_value(item), 0, NULL, 0) != 0)
            rc = malformed(err, ERR_INVALID, "\"%s[%zu]\" is not %s", path, i, format->noun);
    regfree(&regex);
    return rc;
}

static int check_text(const struct command_member *m, const json_t *value, const char *path,
                      struct err *err)
{
    const char *text = json_string_value(value);
    int64_t max = m->type == MEMBER_TEXT ? m->max : m->item_max;
    struct err why;
    if (text == NULL)
        return malformed(err, ERR_INVALID, "\"%s\" is not a string", path);
    if (max > 0 && strlen(text) > (size_t)max)
        return malformed(err, ERR_LIMIT, "\"%s\" is longer than %lld bytes", path, (long long)max);
    if (m->format == NULL && text[0] == '\0')
        return malformed(err, ERR_INVALID, "\"%s\" is empty", path);
    if (m->format == NULL && !codec_text_ok(text, SIZE_MAX))
        return malformed(err, ERR_INVALID, "\"%s\" contains a control character, such as a newline",
                         path);
    if (m->format != NULL && m->format->parse != NULL && m->format->parse(text, &why) < 0)
        return malformed(err, why.code, "\"%s\": %s", path, why.msg);
    if (m->choices != NULL && (strchr(text, ' ') != NULL || !list_has_word(m->choices, ' ', text)))
        return malformed(err, ERR_INVALID, "\"%s\" is \"%.40s\", but must be one of: %s", path,
                         text, m->choices);
    return 0;
}

static int check_nested(const struct command_member *m, const json_t *value, const char *path,
                        struct err *err)
{
    if (!json_is_object(value))
        return malformed(err, ERR_INVALID, "\"%s\" is not an object", path);
    if (m->members == NULL)
        return 0;
    _cleanup_(freep) char *prefix = xasprintf("%s.", path);
    return check_object(value, m->name, prefix, m->members, err);
}

static int check_list(const struct command_member *m, const json_t *list, const char *path,
                      struct err *err)
{
    if (!json_is_array(list))
        return malformed(err, ERR_INVALID, "\"%s\" is not a list", path);
    if (json_array_size(list) < (size_t)m->min)
        return malformed(err, ERR_INVALID, "\"%s\" must list %lld or more items", path,
                         (long long)m->min);
    if (m->max > 0 && json_array_size(list) > (size_t)m->max)
        return malformed(err, ERR_LIMIT, "\"%s\" has %zu items, but the limit is %lld", path,
                         json_array_size(list), (long long)m->max);
    JSON_EACH_AT (i, item, list) {
        _cleanup_(freep) char *place = xasprintf("%s[%zu]", path, i);
        int rc = m->type == MEMBER_TEXTS ? check_text(m, item, place, err)
                                         : check_nested(m, item, place, err);
        if (rc < 0)
            return rc;
    }
    return 0;
}

static int check_value(const struct command_member *m, const json_t *value, const char *path,
                       struct err *err)
{
    switch (m->type) {
    case MEMBER_TEXT:
        return check_text(m, value, path, err);
    case MEMBER_FLAG:
        if (!json_is_boolean(value))
            return malformed(err, ERR_INVALID, "\"%s\" must be true or false", path);
        break;
    case MEMBER_COUNT:
        if (!json_is_integer(value) || json_integer_value(value) < m->min ||
            json_integer_value(value) > m->max)
            return malformed(err, ERR_INVALID, "\"%s\" is not a whole number from %lld to %lld",
                             path, (long long)m->min, (long long)m->max);
        break;
    case MEMBER_NUMBER:
        if (!json_is_number(value))
            return malformed(err, ERR_INVALID, "\"%s\" is not a number", path);
        break;
    case MEMBER_OBJECT:
        return check_nested(m, value, path, err);
    case MEMBER_TEXTS:
    case MEMBER_OBJECTS:
        return check_list(m, value, path, err);
    case MEMBER_ANY:
        break;
    }
    return 0;
}

static int check_values(const json_t *object, const char *prefix,
                        const struct command_member *members, struct err *err)
{
    for (const struct command_member *m = members; m->name != NULL; m++) {
        _cleanup_(freep) char *path = xasprintf("%s%s", prefix, m->name);
        const json_t *value = json_object_get(object, m->name);
        bool is_absent = value == NULL || json_is_null(value) ||
                         (m->type == MEMBER_TEXT && text_is(json_string_value(value), ""));
        if (is_absent && m->required)
            return malformed(err, ERR_INVALID, "\"%s\" is missing", path);
        if (!is_absent && (check_value(m, value, path, err) < 0 ||
                           check_pattern(m->format, value, path, err) < 0))
            return -(int)err->code;
    }
    return 0;
}

static int refuse_member(const char *key, const char *owner, const struct command_member *members,
                         struct err *err)
{
    const char *names[MEMBERS_MAX + 1] = {NULL};
    for (size_t i = 0; i < MEMBERS_MAX && members[i].name != NULL; i++)
        names[i] = members[i].name;
    const char *near = nearest_word(key, names);
    if (near != NULL)
        return malformed(err, ERR_UNSUPPORTED,
                         "the field \"%.40s\" does not belong to \"%s\"; did you mean \"%s\"?", key,
                         owner, near);
    return malformed(err, ERR_UNSUPPORTED,
                     "the field \"%.40s\" does not belong to \"%s\", or is unknown to this version",
                     key, owner);
}

/* prefix is the object's path with a final dot, or "" for the command itself. */
static int check_object(const json_t *object, const char *owner, const char *prefix,
                        const struct command_member *members, struct err *err)
{
    JSON_EACH_MEMBER (key, value, object) {
        bool is_common =
            prefix[0] == '\0' && command_schema_find(command_common_members, key) != NULL;
        if (!is_common && command_schema_find(members, key) == NULL)
            return refuse_member(key, owner, members, err);
    }
    return check_values(object, prefix, members, err);
}

int command_schema_check(const json_t *command, struct err *err)
{
    if (check_values(command, "", command_common_members, err) < 0)
        return -(int)err->code;
    const char *type = text_of(command, "type");
    const struct command_row *row = command_find_definition_by_type(type, NULL);
    if (row == NULL)
        return malformed(err, ERR_UNSUPPORTED, "the \"type\" \"%.40s\" is unknown to this version",
                         type);
    return check_object(command, type, "", row->members, err);
}

int command_open_request(const struct trust *trust, const char *cluster_uuid,
                         const uint8_t *envelope, size_t len, msec wall, struct trust_command *ret,
                         struct err *err)
{
    int rc = command_open(trust, cluster_uuid, envelope, len, wall, ret, err);
    return rc < 0 ? rc : command_schema_check(ret->command, err);
}
