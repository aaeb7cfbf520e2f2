#include "proto/json_read.h"

#include "proto/canon.h"

/* Follows the path until it ends or reaches a non-object. *ret_rest is the remainder of the path,
 * which is empty or begins with a dot, unless doc itself is not an object. */
static json_t *follow(const json_t *doc, const char *path, const char **ret_rest)
{
    json_t *value = (json_t *)(uintptr_t)doc;
    while (*path != '\0' && json_is_object(value)) {
        const char *key = path + (*path == '.');
        size_t len = strcspn(key, ".");
        value = json_object_getn(value, key, len);
        path = key + len;
    }
    *ret_rest = path;
    return value;
}

/* ---- strict ---- */

/* Looks up the path. Returns 1 and sets *ret, 0 if the value is missing or null, or an error. */
static int read_value(const json_t *doc, const char *path, json_t **ret, struct err *err)
{
    const char *rest;
    *ret = follow(doc, path, &rest);
    if (*ret == NULL || json_is_null(*ret))
        return 0;
    if (*rest == '\0')
        return 1;
    if (rest == path)
        return err_set(err, ERR_INVALID, "expected an object with the member \"%s\"", path);
    return err_set(err, ERR_INVALID, "\"%.*s\" is not an object", (int)(rest - path), path);
}

int json_read_text(const json_t *doc, const char *path, const char **ret, struct err *err)
{
    json_t *value;
    int rc = read_value(doc, path, &value, err);
    if (rc <= 0)
        return rc;
    if (!json_is_string(value))
        return err_set(err, ERR_INVALID, "\"%s\" is not a string", path);
    *ret = json_string_value(value);
    return 1;
}

int json_read_integer(const json_t *doc, const char *path, int64_t *ret, struct err *err)
{
    json_t *value;
    int rc = read_value(doc, path, &value, err);
    if (rc <= 0)
        return rc;
    if (!json_is_integer(value))
        return err_set(err, ERR_INVALID, "\"%s\" is not a whole number", path);
    *ret = json_integer_value(value);
    return 1;
}

int json_read_boolean(const json_t *doc, const char *path, bool *ret, struct err *err)
{
    json_t *value;
    int rc = read_value(doc, path, &value, err);
    if (rc <= 0)
        return rc;
    if (!json_is_boolean(value))
        return err_set(err, ERR_INVALID, "\"%s\" is neither true nor false", path);
    *ret = json_is_true(value);
    return 1;
}

int json_read_object_array(const json_t *doc, const char *path, json_t **ret, struct err *err)
{
    json_t *list;
    int rc = read_value(doc, path, &list, err);
    if (rc <= 0)
        return rc;
    if (!json_is_array(list))
        return err_set(err, ERR_INVALID, "\"%s\" is not a list", path);
    for (size_t i = 0; i < json_array_size(list); i++)
        if (!json_is_object(json_array_get(list, i)))
            return err_set(err, ERR_INVALID, "%s[%zu] is not an object", path, i);
    *ret = list;
    return 1;
}

/* ---- lenient accessors ---- */

json_t *json_at(const json_t *doc, const char *path)
{
    const char *rest;
    json_t *value = follow(doc, path, &rest);
    return *rest == '\0' ? value : NULL;
}

const char *text_at(const json_t *doc, const char *path)
{
    return json_string_value(json_at(doc, path));
}

const char *text_of(const json_t *doc, const char *path)
{
    return text_or(doc, path, "");
}

const char *json_string_by_key(const json_t *object, const char *key)
{
    return or_empty(json_string_value(json_object_get(object, key)));
}

const char *text_or(const json_t *doc, const char *path, const char *fallback)
{
    const char *text = text_at(doc, path);
    return text != NULL ? text : fallback;
}

bool json_path_is_true(const json_t *doc, const char *path)
{
    return json_is_true(json_at(doc, path));
}

int64_t json_integer_at_path(const json_t *doc, const char *path)
{
    return json_integer_value(json_at(doc, path));
}

bool json_path_equals(const json_t *doc, const char *path, const char *text)
{
    return strcmp(text_of(doc, path), text) == 0;
}

int64_t number_at(const json_t *doc, const char *path)
{
    const json_t *v = json_at(doc, path);
    if (json_is_integer(v))
        return json_integer_value(v);
    return json_is_real(v) ? canon_to_milli(v) / 1000 : QUANTITY_UNKNOWN;
}

milli milli_at(const json_t *doc, const char *path)
{
    const json_t *v = json_at(doc, path);
    return json_is_number(v) ? canon_to_milli(v) : QUANTITY_UNKNOWN;
}

msec time_at(const json_t *doc, const char *path)
{
    const char *text = text_at(doc, path);
    msec at;
    return text != NULL && time_parse(text, &at, NULL) == 0 ? at : QUANTITY_UNKNOWN;
}

/* ---- lists ---- */

json_t *json_find_object_by_string(const json_t *list, const char *path, const char *text)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (text_is(text_at(json_array_get(list, i), path), text))
            return json_array_get(list, i);
    return NULL;
}

json_t *json_find_object_by_two_members(const json_t *list, const json_t *like, const char *a,
                                        const char *b)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *item = json_array_get(list, i);
        if (json_equal(json_at(item, a), json_at(like, a)) &&
            json_equal(json_at(item, b), json_at(like, b)))
            return item;
    }
    return NULL;
}

bool json_list_contains(const json_t *list, const char *text)
{
    return json_find_object_by_string(list, "", text) != NULL;
}

char *json_join(const json_t *list, const char *separator)
{
    struct buf text = {0};
    for (size_t i = 0; i < json_array_size(list); i++)
        buf_addf(&text, "%s%s", i > 0 ? separator : "", text_or(json_array_get(list, i), "", "?"));
    return buf_take(&text);
}
