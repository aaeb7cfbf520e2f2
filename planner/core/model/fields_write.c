#include "planner/core/model/fields_write.h"

#include "planner/core/model/fields_value.h"
#include "proto/canon_number.h"
#include "proto/json_write.h"

/* ---- text ---- */

/* Adds a comma unless the list or object has only just been opened. */
static void begin_item(struct buf *out)
{
    char last = out->data[out->len - 1];
    if (last != '[' && last != '{')
        buf_add(out, ",", 1);
}

static void write_string(const char *text, struct buf *out)
{
    json_quote(text, strlen(text), out);
}

static void write_key(const char *key, struct buf *out)
{
    begin_item(out);
    write_string(key, out);
    buf_add(out, ":", 1);
}

static void write_strings(const struct model_strings *list, struct buf *out)
{
    buf_adds(out, "[");
    for (int i = 0; i < list->n; i++) {
        if (!field_text_is_valid(list->items[i]))
            continue;
        begin_item(out);
        write_string(list->items[i], out);
    }
    buf_adds(out, "]");
}

static void write_values(const struct model_values *values, struct buf *out)
{
    buf_adds(out, "{");
    for (int i = 0; i < values->n; i++) {
        write_key(values->items[i].name, out);
        canon_add_milli(values->items[i].value, out);
    }
    buf_adds(out, "}");
}

static void write_tags(const struct model_tags *tags, struct buf *out)
{
    buf_adds(out, "{");
    for (int i = 0; i < tags->n; i++) {
        write_key(tags->items[i].key, out);
        write_string(tags->items[i].value, out);
    }
    buf_adds(out, "}");
}

static void write_curve(const milli *points, struct buf *out)
{
    buf_adds(out, "[");
    for (int i = 0; i < MODEL_CURVE; i++) {
        begin_item(out);
        canon_add_milli(points[i], out);
    }
    buf_adds(out, "]");
}

static void write_list(const struct field_shape *shape, const struct field_list *list,
                       struct buf *out)
{
    buf_adds(out, "[");
    for (int i = 0; i < list->n; i++) {
        begin_item(out);
        fields_write_text(shape->fields, list->items + (size_t)i * shape->size, out);
    }
    buf_adds(out, "]");
}

static void write_field(const struct field *f, const void *at, struct buf *out)
{
    switch (f->type) {
    case FIELD_STRING:
        write_string(*(const char *const *)at, out);
        break;
    case FIELD_BOOL:
        buf_adds(out, *(const enum tri *)at == TRI_YES ? "true" : "false");
        break;
    case FIELD_WORD:
        write_string(f->shape->words[*(const int *)at], out);
        break;
    case FIELD_TIME:
        write_string(TIME_TEXT(*(const msec *)at), out);
        break;
    case FIELD_FLOOR:
    case FIELD_CEIL:
        canon_add_integer(*(const int64_t *)at, out);
        break;
    case FIELD_MILLI:
    case FIELD_CELSIUS:
    case FIELD_SIGNED:
        canon_add_milli(*(const milli *)at, out);
        break;
    case FIELD_STRINGS:
        write_strings(at, out);
        break;
    case FIELD_VALUES:
        write_values(at, out);
        break;
    case FIELD_TAGS:
        write_tags(at, out);
        break;
    case FIELD_CURVE:
        write_curve(at, out);
        break;
    case FIELD_LIST:
        write_list(f->shape, at, out);
        break;
    case FIELD_GROUP:
        fields_write_text(f->shape->fields, at, out);
        break;
    case FIELD_ANY:
    case FIELD_CALL:
        break;
    }
}

static bool sorts_after(const char *a, const char *b)
{
    return a[0] != b[0] ? a[0] > b[0] : strcmp(a, b) > 0;
}

void fields_write_text(const struct field *table, const void *obj, struct buf *out)
{
    /* Few fields are known, so an insertion sort is faster than qsort(). */
    const struct field *sorted[FIELD_ROWS_MAX];
    size_t n = 0;
    for (const struct field *f = table; f->key != NULL; f++) {
        REQUIRE(f - table < FIELD_ROWS_MAX);
        if (!field_is_known(f, obj))
            continue;
        size_t at = n++;
        for (; at > 0 && sorts_after(sorted[at - 1]->key, f->key); at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = f;
    }
    buf_adds(out, "{");
    for (size_t i = 0; i < n; i++) {
        write_key(sorted[i]->key, out);
        write_field(sorted[i], (const char *)obj + sorted[i]->offset, out);
    }
    buf_adds(out, "}");
}

/* ---- Jansson values ---- */

static json_t *strings_json(const struct model_strings *list, json_t *like)
{
    bool is_equal = json_is_array(like) && json_array_size(like) == (size_t)list->n;
    for (int i = 0; is_equal && i < list->n; i++)
        is_equal = text_is(list->items[i], json_string_value(json_array_get(like, (size_t)i)));
    if (is_equal)
        return json_incref(like);
    json_t *array = json_array();
    for (int i = 0; i < list->n; i++)
        json_array_append_new(array, json_string(list->items[i]));
    return array;
}

static json_t *values_json(const struct model_values *values)
{
    json_t *object = json_object();
    for (int i = 0; i < values->n; i++)
        json_object_set_new(object, values->items[i].name, canon_milli(values->items[i].value));
    return object;
}

static json_t *tags_json(const struct model_tags *tags)
{
    json_t *object = json_object();
    for (int i = 0; i < tags->n; i++)
        json_put_string(object, tags->items[i].key, tags->items[i].value);
    return object;
}

static json_t *curve_json(const milli *points)
{
    json_t *array = json_array();
    for (int i = 0; i < MODEL_CURVE; i++)
        json_array_append_new(array, canon_milli(points[i]));
    return array;
}

static json_t *list_json(const struct field_shape *shape, const struct field_list *list)
{
    json_t *array = json_array();
    for (int i = 0; i < list->n; i++) {
        const char *item = list->items + (size_t)i * shape->size;
        json_array_append_new(array, fields_write_json(shape->fields, item, NULL));
    }
    return array;
}

static json_t *field_json(const struct field *f, const void *at, const json_t *like)
{
    switch (f->type) {
    case FIELD_STRING:
        return json_string_nocheck(*(const char *const *)at);
    case FIELD_BOOL:
        return json_boolean(*(const enum tri *)at == TRI_YES);
    case FIELD_WORD:
        return json_string(f->shape->words[*(const int *)at]);
    case FIELD_TIME:
        return json_string(TIME_TEXT(*(const msec *)at));
    case FIELD_FLOOR:
    case FIELD_CEIL:
        return json_integer(*(const int64_t *)at);
    case FIELD_MILLI:
    case FIELD_CELSIUS:
    case FIELD_SIGNED:
        return canon_milli(*(const milli *)at);
    case FIELD_STRINGS:
        return strings_json(at, json_object_get(like, f->key));
    case FIELD_VALUES:
        return values_json(at);
    case FIELD_TAGS:
        return tags_json(at);
    case FIELD_CURVE:
        return curve_json(at);
    case FIELD_LIST:
        return list_json(f->shape, at);
    case FIELD_GROUP:
        return fields_write_json(f->shape->fields, at, json_object_get(like, f->key));
    case FIELD_ANY:
    case FIELD_CALL:
        break;
    }
    return NULL;
}

json_t *fields_write_json(const struct field *table, const void *obj, const json_t *like)
{
    json_t *object = json_object();
    for (const struct field *f = table; f->key != NULL; f++)
        if (field_is_known(f, obj))
            json_object_set_new_nocheck(object, f->key,
                                        field_json(f, (const char *)obj + f->offset, like));
    return object;
}
