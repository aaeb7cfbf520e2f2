/* json_write.h - helpers for building JSON documents. Pure. */
#ifndef SKEIN_PROTO_JSON_WRITE_H
#define SKEIN_PROTO_JSON_WRITE_H

#include <jansson.h>

#include "proto/base/texts.h"
#include "proto/base/units.h"
#include "proto/canon.h"

/* Returns a new JSON integer, or JSON null for QUANTITY_UNKNOWN. */
static inline json_t *json_quantity(int64_t value)
{
    return value != QUANTITY_UNKNOWN ? json_integer(value) : json_null();
}

/* Returns a new JSON number for a value in thousandths, or JSON null for QUANTITY_UNKNOWN. */
static inline json_t *json_milli(milli value)
{
    return value != QUANTITY_UNKNOWN ? canon_milli(value) : json_null();
}

/* Returns the object under this key, and creates that object first if it is missing. */
static inline json_t *json_put_object(json_t *parent, const char *key)
{
    if (json_object_get(parent, key) == NULL)
        json_object_set_new(parent, key, json_object());
    return json_object_get(parent, key);
}

/* Returns the array under this key, and creates that array first if it is missing. */
static inline json_t *json_put_array(json_t *parent, const char *key)
{
    if (json_object_get(parent, key) == NULL)
        json_object_set_new(parent, key, json_array());
    return json_object_get(parent, key);
}

/* Sets a string member, unless the string is NULL or not valid UTF-8. */
#define json_put_string(object, key, text) json_object_set_new(object, key, json_string(text))
#define json_put_integer(object, key, n)                                                           \
    json_object_set_new(object, key, json_integer((json_int_t)(n)))
#define json_put_flag(object, key, flag) json_object_set_new(object, key, json_boolean(flag))

/* Sets a string member, unless the string is NULL or empty. */
static inline void json_put_text(json_t *object, const char *key, const char *text)
{
    if (is_nonempty(text))
        json_object_set_new(object, key, json_string(text));
}

/* Appends the bytes as a JSON string in the canonical form. */
static inline void json_quote(const char *s, size_t len, struct buf *out)
{
    size_t plain = 0; /* what needs no escape goes out as a whole */
    buf_add(out, "\"", 1);
    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)s[i];
        if (c != '"' && c != '\\' && c >= 0x20)
            continue;
        buf_add(out, s + plain, i - plain);
        plain = i + 1;
        if (c < 0x20)
            buf_addf(out, "\\u%04x", c);
        else
            buf_addf(out, "\\%c", c);
    }
    buf_add(out, s + plain, len - plain);
    buf_add(out, "\"", 1);
}

/* Increments the member. A missing member counts as 0. */
static inline void json_count_up(json_t *counts, const char *key)
{
    json_int_t n = json_integer_value(json_object_get(counts, key));
    json_object_set_new(counts, key, json_integer(n + 1));
}

#endif
