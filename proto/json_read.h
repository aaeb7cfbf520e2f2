/* json_read.h - typed access to the members of JSON documents.
 *
 * A path names a member of nested objects, such as "memory.total_mib". A key that comes from data
 * can contain a dot, so look it up with json_string_by_key() or json_object_get(). Every document
 * may be NULL, and all results are borrowed from the document.
 *
 * The json_read functions distinguish a missing member from a member of the wrong type. Use them
 * whenever a decision depends on the value. The lenient functions treat both cases alike, which
 * suits values that are only displayed, and documents that were validated before. */
#ifndef SKEIN_PROTO_JSON_READ_H
#define SKEIN_PROTO_JSON_READ_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/err.h"
#include "proto/base/units.h"

/* ---- strict ---- */

/* These functions return 1 and set *ret if the member has the expected type. They return 0 and
 * leave *ret unchanged if the member is missing or null. A wrong type anywhere on the path gives
 * ERR_INVALID, with a message such as: "vms" is not a list. */
int json_read_text(const json_t *doc, const char *path, const char **ret, struct err *err);
int json_read_integer(const json_t *doc, const char *path, int64_t *ret, struct err *err);
int json_read_boolean(const json_t *doc, const char *path, bool *ret, struct err *err);
/* Reads a list, and checks that it contains only objects. */
int json_read_object_array(const json_t *doc, const char *path, json_t **ret, struct err *err);

/* ---- lenient accessors: a missing or mistyped member gives the default shown ---- */

json_t *json_at(const json_t *doc, const char *path);     /* returns a value of any type, or NULL */
const char *text_at(const json_t *doc, const char *path); /* or NULL */
const char *text_of(const json_t *doc, const char *path); /* or "" */
const char *text_or(const json_t *doc, const char *path, const char *fallback);
/* Returns the string under exactly this key, which may contain dots, or "" if there is none. */
const char *json_string_by_key(const json_t *object, const char *key);
bool json_path_is_true(const json_t *doc, const char *path); /* or false */

int64_t json_integer_at_path(const json_t *doc, const char *path); /* or 0 */
/* Returns true if the string at the path equals `text`. A missing string counts as "". */
bool json_path_equals(const json_t *doc, const char *path, const char *text);

/* These functions return QUANTITY_UNKNOWN if there is no value. */
int64_t number_at(const json_t *doc, const char *path); /* truncated to an integer */
milli milli_at(const json_t *doc, const char *path);    /* in thousandths */
msec time_at(const json_t *doc, const char *path);      /* parses an RFC 3339 time */

/* ---- loops ---- */

/* These loops declare their variables, and evaluate the list or object once. A value of another
 * type, or NULL, has no items. The body must not remove items. */
#define JSON_EACH(item, list) JSON_EACH_AT (item##_index_, item, list)
#define JSON_EACH_AT(i, item, list)                                                                \
    for (json_t *item##_of_ = json_unconst(list), *item; item##_of_ != NULL; item##_of_ = NULL)    \
        for (size_t i = 0; (item = json_array_get(item##_of_, i)) != NULL; i++)
#define JSON_EACH_MEMBER(key, value, object)                                                       \
    for (json_t *key##_of_ = json_unconst(object), *value; key##_of_ != NULL; key##_of_ = NULL)    \
        for (const char *key = ""; key != NULL; key = NULL)                                        \
    json_object_foreach(key##_of_, key, value)

/* Copies the members that the array `keys` names. Jansson skips a member that is absent. */
#define JSON_COPY_MEMBERS(to, from, keys)                                                          \
    for (size_t key_ = 0; key_ < ARRAY_SIZE(keys); key_++)                                         \
    json_object_set(to, (keys)[key_], json_object_get(from, (keys)[key_]))

/* Casts away const for jansson functions that only read but take a non-const pointer. */
static inline json_t *json_unconst(const json_t *value)
{
    return (json_t *)(uintptr_t)value;
}

/* ---- lists ---- */

/* Returns the list's first object that has this string at the path, or NULL. text may be NULL. */
json_t *json_find_object_by_string(const json_t *list, const char *path, const char *text);
/* Returns the list's first object that equals `like` in the members named by a and b, or NULL. */
json_t *json_find_object_by_two_members(const json_t *list, const json_t *like, const char *a,
                                        const char *b);
/* Returns true if the list contains the string. text may be NULL. */
bool json_list_contains(const json_t *list, const char *text);
/* Joins a list of strings; the caller frees the result. A non-string item appears as "?". */
char *json_join(const json_t *list, const char *separator);

#endif
