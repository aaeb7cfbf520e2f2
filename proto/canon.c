#include "proto/canon.h"

#include <errno.h>
#include <math.h>
#include <stdio.h>

#include "proto/base/order.h"
#include "proto/base/units.h"
#include "proto/canon_number.h"
#include "proto/json_write.h"

int canon_parse(const char *text, size_t len, const char *what, json_t **ret, struct err *err)
{
    json_error_t where;
    json_t *doc = json_loadb(text, len, JSON_REJECT_DUPLICATES, &where);
    if (doc == NULL && where.text[0] == '\0') /* jansson sets no text if an allocation fails */
        return err_set(err, ERR_NO_MEMORY, "%s: out of memory", what);
    if (doc == NULL)
        return err_set(err, ERR_INVALID, "%s:%d:%d: %s", what, where.line, where.column,
                       where.text);
    *ret = doc;
    return 0;
}

int canon_check_size(const char *text, size_t len, const char *what, struct err *err)
{
    size_t values = 0;
    for (size_t i = 0; i < len; i++)
        values += text[i] == ',' || text[i] == '[' || text[i] == '{';
    if (values > CANON_VALUES_MAX)
        return err_set(err, ERR_LIMIT, "%s has more than %d JSON values", what, CANON_VALUES_MAX);
    return 0;
}

static int dump_real(double v, struct buf *out, struct err *err)
{
    if (!isfinite(v) || fabs(v) > CANON_NUMBER_MAX)
        return err_set(err, ERR_INVALID, "a number is out of range for canonical JSON");
    canon_add_milli(llround(v * 1000), out);
    return 0;
}

#define FEW_MEMBERS 32

struct member {
    const char *key;
    const json_t *value;
};

DEFINE_TEXT_ORDER(by_key, struct member, .key)

static bool key_is_after(const char *a, const char *b)
{
    return a[0] != b[0] ? (unsigned char)a[0] > (unsigned char)b[0] : strcmp(a, b) > 0;
}

/* Most objects have few members, for which an insertion sort is faster than qsort(). */
static void sort_members(struct member *members, size_t n)
{
    if (n > FEW_MEMBERS) {
        qsort(members, n, sizeof *members, by_key);
        return;
    }
    for (size_t i = 1; i < n; i++) {
        struct member m = members[i];
        size_t at = i;
        for (; at > 0 && key_is_after(members[at - 1].key, m.key); at--)
            members[at] = members[at - 1];
        members[at] = m;
    }
}

/* ---- sets ---- */

struct element {
    size_t at, len; /* in text */
    const char *text;
};

static int by_text(const void *a, const void *b)
{
    const struct element *x = a, *y = b;
    int c = memcmp(x->text, y->text, MIN(x->len, y->len));
    return c != 0 ? c : (x->len > y->len) - (x->len < y->len);
}

static int dump_set(const json_t *list, struct buf *out, struct err *err)
{
    size_t n = json_array_size(list);
    _cleanup_(buf_done) struct buf text = {0};
    _cleanup_(freep) struct element *elements = xcalloc(n, sizeof *elements);
    for (size_t i = 0; i < n; i++) {
        elements[i].at = text.len;
        int rc = canon_append(json_array_get(list, i), &text, err);
        if (rc < 0)
            return rc;
        elements[i].len = text.len - elements[i].at;
    }
    for (size_t i = 0; i < n; i++)
        elements[i].text = text.data + elements[i].at;
    qsort(elements, n, sizeof *elements, by_text);
    buf_add(out, "[", 1);
    for (size_t i = 0; i < n; i++) {
        if (i > 0)
            buf_add(out, ",", 1);
        buf_add(out, elements[i].text, elements[i].len);
    }
    buf_add(out, "]", 1);
    return 0;
}

static bool is_set(const char *const *sets, const char *key, const json_t *v)
{
    return sets != NULL && json_is_array(v) && texts_contain(sets, key);
}

static int dump_object(const json_t *v, const char *const *sets, struct buf *out, struct err *err)
{
    size_t n = json_object_size(v), i = 0;
    _cleanup_(freep) struct member *many = n > FEW_MEMBERS ? xcalloc(n, sizeof *many) : NULL;
    struct member few[FEW_MEMBERS], *members = many != NULL ? many : few;
    for (void *it = json_object_iter((json_t *)v); it != NULL;
         it = json_object_iter_next((json_t *)v, it))
        members[i++] = (struct member){json_object_iter_key(it), json_object_iter_value(it)};
    n = i;
    sort_members(members, n);
    buf_add(out, "{", 1);
    for (i = 0; i < n; i++) {
        if (i > 0)
            buf_add(out, ",", 1);
        json_quote(members[i].key, strlen(members[i].key), out);
        buf_add(out, ":", 1);
        int rc = is_set(sets, members[i].key, members[i].value)
                     ? dump_set(members[i].value, out, err)
                     : canon_append(members[i].value, out, err);
        if (rc < 0)
            return rc;
    }
    buf_add(out, "}", 1);
    return 0;
}

static int dump_array(const json_t *v, struct buf *out, struct err *err)
{
    buf_add(out, "[", 1);
    JSON_EACH_AT (i, item, v) {
        if (i > 0)
            buf_add(out, ",", 1);
        int rc = canon_append(item, out, err);
        if (rc < 0)
            return rc;
    }
    buf_add(out, "]", 1);
    return 0;
}

int canon_append(const json_t *doc, struct buf *out, struct err *err)
{
    switch (json_typeof(doc)) {
    case JSON_OBJECT:
        return dump_object(doc, NULL, out, err);
    case JSON_ARRAY:
        return dump_array(doc, out, err);
    case JSON_STRING:
        json_quote(json_string_value(doc), json_string_length(doc), out);
        return 0;
    case JSON_INTEGER:
        canon_add_integer(json_integer_value(doc), out);
        return 0;
    case JSON_REAL:
        return dump_real(json_real_value(doc), out, err);
    case JSON_TRUE:
        buf_adds(out, "true");
        return 0;
    case JSON_FALSE:
        buf_adds(out, "false");
        return 0;
    case JSON_NULL:
        buf_adds(out, "null");
        return 0;
    }
    return err_set(err, ERR_INTERNAL, "a JSON value has an unknown type");
}

int canon_dump(const json_t *doc, char **ret, size_t *ret_len, struct err *err)
{
    _cleanup_(buf_done) struct buf out = {0};
    int rc = canon_append(doc, &out, err);
    if (rc < 0)
        return rc;
    if (ret_len != NULL)
        *ret_len = out.len;
    *ret = buf_take(&out);
    return 0;
}

int canon_dump_sets(const json_t *doc, const char *const *sets, char **ret, size_t *ret_len,
                    struct err *err)
{
    _cleanup_(buf_done) struct buf out = {0};
    int rc = dump_object(doc, sets, &out, err);
    if (rc < 0)
        return rc;
    *ret_len = out.len;
    *ret = buf_take(&out);
    return 0;
}

bool canon_is_same_after_parsing(const json_t *doc)
{
    const char *previous = NULL;
    JSON_EACH_MEMBER (key, value, doc) {
        if ((previous != NULL && key_is_after(previous, key)) ||
            !canon_is_same_after_parsing(value))
            return false;
        previous = key;
    }
    JSON_EACH (item, doc)
        if (!canon_is_same_after_parsing(item))
            return false;
    return !json_is_real(doc);
}

int canon_digest(const char *domain, const json_t *doc, char ret[HASH_HEX_SIZE], struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    size_t len;
    int rc = canon_dump(doc, &text, &len, err);
    if (rc < 0)
        return rc;
    hash_domain_hex(domain, text, len, ret);
    return 0;
}

json_t *canon_milli(int64_t thousandths)
{
    if (thousandths % 1000 == 0)
        return json_integer(thousandths / 1000);
    return json_real((double)thousandths / 1000);
}

int64_t canon_to_milli(const json_t *number)
{
    if (json_is_integer(number)) {
        int64_t v = json_integer_value(number), m;
        if (__builtin_mul_overflow(v, (int64_t)1000, &m))
            return v < 0 ? INT64_MIN : INT64_MAX;
        return m;
    }
    double v = json_number_value(number) * 1000;
    if (v >= 9.2e18)
        return INT64_MAX;
    return v <= -9.2e18 ? INT64_MIN : llround(v);
}

json_t *canon_time(uint64_t wall)
{
    if (wall == 0 || wall > (uint64_t)TIME_MAX)
        return json_null();
    return json_string(TIME_TEXT((msec)wall));
}
