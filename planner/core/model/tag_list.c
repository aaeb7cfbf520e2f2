#include "planner/core/model/tag_list.h"

#include "planner/core/model/way.h"
#include "proto/base/tidy.h"
#include "proto/base/util.h"
#include "proto/canon.h"

#define SEPARATORS ", \t"

static char *key_of(const char *item)
{
    return text_trim(xasprintf("%.*s", (int)strcspn(item, ",="), item));
}

/* Returns the length of the list's first item. A value can contain commas, so a comma ends the
 * value only if KEY= or the end of the list follows. */
static size_t item_length(const char *list)
{
    _cleanup_(freep) char *key = key_of(list);
    size_t n = strcspn(list, ",=");
    if (list[n] != '=')
        return n;
    if (strcmp(key, WAY_TAG) == 0) /* its value is a list of settings */
        return strlen(list);
    while (list[n += strcspn(list + n, ",")] == ',') {
        const char *next = list + n + 1;
        if (next[strcspn(next, ",=")] == '=' || next[strspn(next, SEPARATORS)] == '\0')
            break;
        n++;
    }
    return n;
}

static int read_item(const char *item, json_t *list, struct err *err)
{
    const char *equals = strchr(item, '=');
    _cleanup_(freep) char *key = key_of(item);
    _cleanup_(freep) char *value = text_trim(xstrdup(equals != NULL ? equals + 1 : ""));
    const char *separator = strpbrk(value, " ;");
    if (key[0] == '\0')
        return err_set(err, ERR_INVALID, "\"%.64s\" has no tag key; expected KEY=VALUE", item);
    if (separator != NULL && strchr(separator, '=') != NULL && strcmp(key, WAY_TAG) != 0)
        return err_set(err, ERR_INVALID, "\"%.64s\": separate several tags with commas", item);
    json_t *clean = json_sprintf("%s%s%s", key, equals != NULL ? "=" : "", value);
    if (json_array_append_new(list, clean) < 0)
        return err_set(err, ERR_INVALID, "a tag is not valid UTF-8");
    return 0;
}

int tag_list_parse(const char *text, json_t *list, struct err *err)
{
    do {
        text += strspn(text, SEPARATORS);
        _cleanup_(freep) char *item = xasprintf("%.*s", (int)item_length(text), text);
        int rc = read_item(item, list, err);
        if (rc < 0)
            return rc;
        text += strlen(item);
    } while (text[strspn(text, SEPARATORS)] != '\0');
    return 0;
}

int tag_list_parse_into_object(const char *text, json_t *tags, struct err *err)
{
    _cleanup_json_ json_t *list = json_array();
    int rc = tag_list_parse(text, list, err);
    for (size_t i = 0; rc == 0 && i < json_array_size(list); i++) {
        const char *item = json_string_value(json_array_get(list, i)), *equals = strchr(item, '=');
        if (equals == NULL)
            return err_set(err, ERR_INVALID, "\"%.64s\" is not KEY=VALUE, such as role=db", item);
        _cleanup_(freep) char *key = key_of(item);
        const json_t *earlier = json_object_get(tags, key);
        if (earlier != NULL &&
            (!json_is_string(earlier) || strcmp(json_string_value(earlier), equals + 1) != 0))
            return err_set(err, ERR_INVALID,
                           "the tag %.64s is given twice, but a tag can have only one value", key);
        json_object_set_new(tags, key, json_string(equals + 1));
    }
    return rc;
}

bool tag_list_matches(const json_t *selectors, tag_list_lookup *lookup, const void *subject)
{
    JSON_EACH (item, selectors) {
        const char *selector = json_string_value(item), *equals = strchr(selector, '=');
        _cleanup_(freep) char *key = xasprintf("%.*s", (int)strcspn(selector, "="), selector);
        const char *value = lookup(subject, key);
        if (value == NULL || (equals != NULL && strcmp(value, equals + 1) != 0))
            return false;
    }
    return true;
}

static const char *get_member(const void *tags, const char *key)
{
    return json_string_value(json_object_get(tags, key));
}

bool tag_list_matches_object(const json_t *selectors, const json_t *tags)
{
    return tag_list_matches(selectors, get_member, tags);
}
