/* api/fields.c - of a large answer only what the caller wants: ?fields=name,cpu.cores chooses
 * members, ?having=blockers,manager chooses from a list. */
#include "agent/core/api/api_priv.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define FIELDS_MAX 32

/* A member, or a member of one. */
struct field {
    const char *outer, *inner; /* inner: NULL for the whole of outer */
};

char *api_query_text(const char *query, const char *key)
{
    size_t len = strlen(key);
    for (const char *p = query; *p != '\0'; p += *p == '&') {
        size_t part = strcspn(p, "&");
        if (part > len && strncmp(p, key, len) == 0 && p[len] == '=')
            return url_decode(p + len + 1, part - len - 1);
        p += part;
    }
    return NULL;
}

/* Cuts text into pieces, which the fields borrow. Returns how many there are. */
static int read_fields(const char *key, char *text, struct field ret[FIELDS_MAX], struct err *err)
{
    int n = 0;
    for (char *name = strsep(&text, ","); name != NULL; name = strsep(&text, ",")) {
        const char *outer = strsep(&name, ".");
        bool sound = outer[0] != '\0' && (name == NULL || (name[0] != '\0' && !strchr(name, '.')));
        if (!sound || n == FIELDS_MAX)
            return err_set(err, ERR_INVALID,
                           "%s: expected up to %d field names with at most one dot each, as in "
                           "%s=name,cpu.cores",
                           key, FIELDS_MAX, key);
        ret[n++] = (struct field){outer, name};
    }
    return n;
}

static json_t *value_of(const json_t *o, const struct field *f)
{
    json_t *outer = json_object_get(o, f->outer);
    return f->inner != NULL ? json_object_get(outer, f->inner) : outer;
}

static json_t *pick(const json_t *from, const struct field *fields, int n)
{
    json_t *o = json_object();
    for (const struct field *f = fields; f < fields + n; f++) {
        json_t *value = value_of(from, f);
        if (value == NULL)
            continue;
        if (f->inner == NULL)
            json_object_set(o, f->outer, value);
        else
            json_object_set(json_put_object(o, f->outer), f->inner, value);
    }
    return o;
}

int api_keep_fields(const char *query, json_t **doc, struct err *err)
{
    _cleanup_(freep) char *text = api_query_text(query, "fields");
    struct field fields[FIELDS_MAX];
    int n = text != NULL ? read_fields("fields", text, fields, err) : 0;
    if (n <= 0)
        return n;
    if (json_is_object(*doc)) {
        _cleanup_json_ json_t *whole = *doc;
        *doc = pick(whole, fields, n);
    }
    JSON_EACH_AT (i, item, *doc)
        json_array_set_new(*doc, i, pick(item, fields, n));
    return 0;
}

/* Not absent, null, false, 0 or empty. */
static bool says_something(const json_t *v)
{
    return json_is_true(v) || json_number_value(v) != 0 || json_string_length(v) > 0 ||
           json_array_size(v) > 0 || json_object_size(v) > 0;
}

int api_keep_having(const char *query, json_t **list, struct err *err)
{
    _cleanup_(freep) char *text = api_query_text(query, "having");
    struct field fields[FIELDS_MAX];
    int n = text != NULL ? read_fields("having", text, fields, err) : 0;
    if (n <= 0)
        return n;
    _cleanup_json_ json_t *all = *list;
    *list = json_array();
    JSON_EACH (item, all) {
        bool has = false;
        for (int k = 0; k < n && !has; k++)
            has = says_something(value_of(item, &fields[k]));
        if (has)
            json_array_append(*list, item);
    }
    return 0;
}
