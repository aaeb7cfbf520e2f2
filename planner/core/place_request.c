/* place_request.c - the fields of a placement request, and their limits. */
#include <inttypes.h>

#include "planner/core/place_priv.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"

#define NAME_MAX_BYTES 200
#define TAGS_MAX 64

static const struct request_field {
    const char *name;
    json_type type; /* JSON_TRUE: a boolean */
    int64_t least, most;
} request_fields[] = {
    {"vm", JSON_STRING, 0, 0},
    {"like", JSON_STRING, 0, 0},
    {"host", JSON_STRING, 0, 0},
    {"name", JSON_STRING, 0, 0},
    {"uuid", JSON_STRING, 0, 0},
    {"owner", JSON_STRING, 0, 0},
    {"arch", JSON_STRING, 0, 0},
    {"machine", JSON_STRING, 0, 0},
    {"cpu_model", JSON_STRING, 0, 0},
    {"vcpus", JSON_INTEGER, 1, 65536},
    {"memory_mib", JSON_INTEGER, 1, (int64_t)1 << 30},
    {"hugepages_kib", JSON_INTEGER, 1, (int64_t)1 << 30},
    {"count", JSON_INTEGER, 1, PLACE_COUNT_MAX},
    {"n_plus", JSON_INTEGER, 0, 4},
    {"reserve_seconds", JSON_INTEGER, 0, PLACE_RESERVE_MAX_S},
    {"tags", JSON_OBJECT, 0, 0},
    {"networks", JSON_ARRAY, 0, 0},
    {"storage", JSON_ARRAY, 0, 0},
    {"disks", JSON_ARRAY, 0, 0},
    {"cpu_features", JSON_ARRAY, 0, 0},
    {"needs", JSON_ARRAY, 0, 0},
    {"copy_storage", JSON_TRUE, 0, 0},
    {"ignore_policies", JSON_TRUE, 0, 0},
};

static bool is_plain(const char *text, size_t most)
{
    size_t n = 0;
    while (text != NULL && (unsigned char)text[n] >= ' ' && text[n] != 0x7f)
        n++;
    return text != NULL && text[n] == '\0' && n <= most;
}

static int check_texts(const char *key, const json_t *value, struct err *err)
{
    bool ok = json_object_size(value) <= TAGS_MAX && json_array_size(value) <= 512;
    JSON_EACH (item, value)
        ok = ok && is_plain(json_string_value(item), 1024);
    JSON_EACH_MEMBER (tag, item, value)
        ok = ok && tag[0] != '\0' && is_plain(tag, NAME_MAX_BYTES) &&
             is_plain(json_string_value(item), NAME_MAX_BYTES);
    if (ok)
        return 0;
    return err_set(err, ERR_INVALID,
                   "\"%s\" must contain at most %d short strings without control characters", key,
                   json_is_object(value) ? TAGS_MAX : 512);
}

static bool has_outer_space(const char *text)
{
    return text[0] == ' ' || (text[0] != '\0' && text[strlen(text) - 1] == ' ');
}

/* No rule could select such a tag, so the placement would bypass the rule that was meant. */
static int check_tags(const json_t *tags, struct err *err)
{
    JSON_EACH_MEMBER (key, value, tags) {
        if (has_outer_space(key) || strpbrk(key, ",=") != NULL)
            return err_set(
                err, ERR_INVALID,
                "the tag key \"%.64s\" must not contain a comma or \"=\", or begin or end "
                "with a space",
                key);
        if (has_outer_space(json_string_value(value)))
            return err_set(err, ERR_INVALID,
                           "the value of the tag %.64s must not begin or end with a space", key);
    }
    return 0;
}

static int check_field(const struct request_field *f, const json_t *value, struct err *err)
{
    json_int_t n = json_integer_value(value);
    if (f->type == JSON_INTEGER && (!json_is_integer(value) || n < f->least || n > f->most))
        return err_set(err, ERR_INVALID,
                       "\"%s\" must be a whole number from %" PRId64 " to %" PRId64, f->name,
                       f->least, f->most);
    if (f->type == JSON_TRUE && !json_is_boolean(value))
        return err_set(err, ERR_INVALID, "\"%s\" must be true or false", f->name);
    if (f->type == JSON_STRING &&
        (json_string_length(value) == 0 || !is_plain(json_string_value(value), NAME_MAX_BYTES)))
        return err_set(err, ERR_INVALID,
                       "\"%s\" must be a string of 1 to %d bytes without control characters",
                       f->name, NAME_MAX_BYTES);
    if (f->type != JSON_OBJECT && f->type != JSON_ARRAY)
        return 0;
    if (json_typeof(value) != f->type)
        return err_set(err, ERR_INVALID, "\"%s\" must be %s", f->name,
                       f->type == JSON_OBJECT ? "an object" : "a list");
    return check_texts(f->name, value, err);
}

static int refuse_field(const char *key, struct err *err)
{
    const char *names[ARRAY_SIZE(request_fields) + 1] = {0};
    for (size_t i = 0; i < ARRAY_SIZE(request_fields); i++)
        names[i] = request_fields[i].name;
    const char *near = nearest_word(key, names);
    return err_set(err, ERR_INVALID, "the placement request has an unknown field \"%.64s\"%s%s",
                   key, near != NULL ? "; try " : "", near != NULL ? near : "");
}

int place_request_check(const json_t *request, struct err *err)
{
    if (!json_is_object(request))
        return err_set(err, ERR_INVALID, "the placement request must be a JSON object");
    JSON_EACH_MEMBER (key, value, request) {
        size_t i = FIND_INDEX_BY_TEXT(request_fields, ARRAY_SIZE(request_fields), name, key);
        int rc = i == ARRAY_SIZE(request_fields) ? refuse_field(key, err)
                                                 : check_field(&request_fields[i], value, err);
        if (rc < 0)
            return rc;
    }
    return check_tags(json_object_get(request, "tags"), err);
}
