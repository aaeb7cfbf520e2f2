#include "planner/core/model/fields_value.h"

#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#define NUMBER_MAX ((int64_t)JREAD_NUMBER_MAX)

/* ---- unknown values ---- */

/* obj must be zeroed. */
static void set_unknown(const struct field *table, void *obj)
{
    for (const struct field *f = table; f->key != NULL; f++) {
        void *at = (char *)obj + f->offset;
        switch (f->type) {
        case FIELD_TIME:
        case FIELD_FLOOR:
        case FIELD_CEIL:
        case FIELD_MILLI:
        case FIELD_CELSIUS:
        case FIELD_SIGNED:
        case FIELD_CURVE:
            *(int64_t *)at = QUANTITY_UNKNOWN;
            break;
        case FIELD_BOOL:
            *(enum tri *)at = TRI_UNKNOWN;
            break;
        case FIELD_WORD:
            *(int *)at = f->shape->unknown_word;
            break;
        case FIELD_GROUP:
            set_unknown(f->shape->fields, at);
            break;
        case FIELD_STRING:
        case FIELD_STRINGS:
        case FIELD_VALUES:
        case FIELD_TAGS:
        case FIELD_LIST:
        case FIELD_ANY:
        case FIELD_CALL:
            break;
        }
    }
}

void fields_init_item(const struct field_shape *shape, void *item)
{
    memset(item, 0, shape->size);
    set_unknown(shape->fields, item);
}

bool field_text_is_valid(const char *text)
{
    enum { SEQUENCE_MAX = 4 };

    if (text == NULL)
        return false;
    for (const unsigned char *at = (const unsigned char *)text; *at != '\0';) {
        size_t len = *at < 0x80 ? 1 : utf8_length(at, SEQUENCE_MAX);
        if (len == 0)
            return false;
        at += len;
    }
    return true;
}

static bool is_within(const int64_t *value, int64_t min, int64_t max)
{
    return *value >= min && *value <= max;
}

static bool has_known_field(const struct field *table, const void *obj)
{
    for (const struct field *f = table; f->key != NULL; f++)
        if (field_is_known(f, obj))
            return true;
    return false;
}

bool field_is_known(const struct field *f, const void *obj)
{
    const void *at = (const char *)obj + f->offset;
    switch (f->type) {
    case FIELD_STRING: {
        const char *text = *(const char *const *)at;
        return is_nonempty(text) && field_text_is_valid(text);
    }
    case FIELD_BOOL:
        return *(const enum tri *)at != TRI_UNKNOWN;
    case FIELD_WORD:
        return *(const int *)at != f->shape->unknown_word;
    case FIELD_TIME:
        return is_within(at, 1, TIME_MAX);
    case FIELD_FLOOR:
    case FIELD_CEIL:
    case FIELD_MILLI:
    case FIELD_CURVE:
        return is_within(at, 0, NUMBER_MAX);
    case FIELD_CELSIUS:
    case FIELD_SIGNED:
        return is_within(at, -NUMBER_MAX, NUMBER_MAX);
    case FIELD_STRINGS:
        return ((const struct model_strings *)at)->known;
    case FIELD_VALUES:
        return ((const struct model_values *)at)->items != NULL;
    case FIELD_TAGS:
        return ((const struct model_tags *)at)->items != NULL;
    case FIELD_LIST:
        return ((const struct field_list *)at)->items != NULL;
    case FIELD_GROUP:
        return has_known_field(f->shape->fields, at);
    case FIELD_ANY:
    case FIELD_CALL:
        break;
    }
    return false;
}

/* ---- copies ---- */

static const char *copy_text(struct fields_ctx *c, const char *text)
{
    return intern(&c->strings, text, strlen(text));
}

static void copy_strings(struct fields_ctx *c, const struct model_strings *from,
                         struct model_strings *to)
{
    to->items = arena_array(c->arena, (size_t)from->n, sizeof *to->items);
    to->known = true;
    for (int i = 0; i < from->n; i++)
        if (field_text_is_valid(from->items[i]))
            to->items[to->n++] = copy_text(c, from->items[i]);
}

static void copy_values(struct fields_ctx *c, const struct model_values *from,
                        struct model_values *to)
{
    to->items = arena_copy_array(c->arena, from->items, from->n, 0, sizeof *to->items);
    to->n = from->n;
    for (int i = 0; i < to->n; i++)
        to->items[i].name = copy_text(c, to->items[i].name);
}

static void copy_tags(struct fields_ctx *c, const struct model_tags *from, struct model_tags *to)
{
    to->items = arena_array(c->arena, (size_t)from->n, sizeof *to->items);
    to->n = from->n;
    for (int i = 0; i < to->n; i++) {
        to->items[i].key = copy_text(c, from->items[i].key);
        to->items[i].value = copy_text(c, from->items[i].value);
    }
}

static int copy_list(struct fields_ctx *c, const struct field_shape *shape,
                     const struct field_list *from, const struct where *w, struct field_list *to)
{
    int rc = 0;
    to->items = arena_array(c->arena, (size_t)from->n, shape->size);
    to->n = from->n;
    for (int i = 0; rc == 0 && i < from->n; i++) {
        const struct where at = {.up = w, .index = i};
        size_t offset = (size_t)i * shape->size;
        rc = fields_copy_item(c, shape, from->items + offset, &at, to->items + offset);
    }
    return rc;
}

static int copy_fields(struct fields_ctx *c, const struct field *table, const char *from,
                       const struct where *w, char *to);

static int copy_field(struct fields_ctx *c, const struct field *f, const void *from,
                      const struct where *w, void *to)
{
    switch (f->type) {
    case FIELD_STRING:
        *(const char **)to = copy_text(c, *(const char *const *)from);
        break;
    case FIELD_BOOL:
    case FIELD_WORD:
        memcpy(to, from, sizeof(int));
        break;
    case FIELD_TIME:
    case FIELD_FLOOR:
    case FIELD_CEIL:
    case FIELD_MILLI:
    case FIELD_SIGNED:
        memcpy(to, from, sizeof(int64_t));
        break;
    case FIELD_CELSIUS:
        fields_set_celsius(c, w, *(const milli *)from, to);
        break;
    case FIELD_CURVE:
        memcpy(to, from, MODEL_CURVE * sizeof(milli));
        break;
    case FIELD_STRINGS:
        copy_strings(c, from, to);
        break;
    case FIELD_VALUES:
        copy_values(c, from, to);
        break;
    case FIELD_TAGS:
        copy_tags(c, from, to);
        break;
    case FIELD_LIST:
        return copy_list(c, f->shape, from, w, to);
    case FIELD_GROUP:
        return copy_fields(c, f->shape->fields, from, w, to);
    case FIELD_ANY:
    case FIELD_CALL:
        break;
    }
    return 0;
}

static int copy_fields(struct fields_ctx *c, const struct field *table, const char *from,
                       const struct where *w, char *to)
{
    int rc = 0;
    for (const struct field *f = table; rc == 0 && f->key != NULL; f++) {
        const struct where at = {.up = w, .key = f->key};
        if (field_is_known(f, from))
            rc = copy_field(c, f, from + f->offset, &at, to + f->offset);
    }
    return rc;
}

int fields_copy_item(struct fields_ctx *c, const struct field_shape *shape, const void *from,
                     const struct where *w, void *to)
{
    fields_init_item(shape, to);
    int rc = copy_fields(c, shape->fields, from, w, to);
    if (rc < 0 || shape->finish == NULL)
        return rc;
    return shape->finish(c, w, to);
}
