/* fields.h - tables that map the members of a struct to the keys of a JSON object. Pure.
 *
 * One row defines a fact. Reading (fields.c), writing (fields_write.h), copying and the unknown
 * value (fields_value.h) all follow from it. The reader checks the type, sign and size of every
 * value, and its messages name the place. */
#ifndef SKEIN_PLANNER_CORE_MODEL_FIELDS_H
#define SKEIN_PLANNER_CORE_MODEL_FIELDS_H

#include "planner/core/model/arena.h"
#include "planner/core/model/jread.h"
#include "planner/core/model/model.h"

/* Where we are in the document: "hosts[3].cpu". Linked upwards on the stack. */
struct where {
    const struct where *up;
    const char *key; /* NULL: an array's element */
    int index;
};

#define FIELDS_FOUND 256
#define FIELD_ROWS_MAX 128 /* rows in one table */

struct fields_ctx {
    struct arena *arena;
    struct intern strings;

    struct {
        const struct field *table, *field;
    } found[FIELDS_FOUND]; /* by the key's hash: the elements of a list look alike */

    bool skips_finish; /* keep the facts as stated, without defaults and derived members */
    bool drops_warnings;
    const char **warnings; /* owned */
    size_t n_warnings, cap_warnings;
    struct err *err;
};

enum field_type {
    FIELD_ANY,     /* kept in the digest, not read */
    FIELD_STRING,  /* const char *, interned */
    FIELD_BOOL,    /* enum tri */
    FIELD_TIME,    /* msec */
    FIELD_FLOOR,   /* int64_t, a fraction rounded down: what there is */
    FIELD_CEIL,    /* int64_t, rounded up: what is needed */
    FIELD_MILLI,   /* milli, not negative */
    FIELD_CELSIUS, /* milli; implausible is unknown, with a warning */
    FIELD_SIGNED,  /* milli, any sign */
    FIELD_STRINGS, /* struct model_strings */
    FIELD_VALUES,  /* struct model_values */
    FIELD_TAGS,    /* struct model_tags */
    FIELD_CURVE,   /* milli[MODEL_CURVE] */
    FIELD_WORD,    /* an enum; see ONE_OF() */
    FIELD_GROUP,   /* a nested object for further members; see GROUP_OF() */
    FIELD_LIST,    /* a pointer to structs, NULL if unknown, and their number; see LIST_AT() */
    FIELD_CALL     /* only read, by the function of READ_WITH() */
};

/* A callback that parses the JSON value v into *obj. */
typedef int field_reader(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                         void *obj);

struct field {
    const char *key;
    enum field_type type;
    size_t offset;
    const struct field_shape *shape; /* NULL for the simple types */
};

struct field_shape {
    field_reader *read; /* replaces the type's reader; receives the address of the member */

    const char *const *words; /* the names of an enum's values, followed by NULL */
    int unknown_word;

    const struct field *fields; /* of a group or a list item */
    size_t size;                /* of a list item */
    bool has_shorthand;         /* a string stands for an item that has only the first field */
    /* Checks the item at w->index, and sets its defaults and derived members. May be NULL. */
    int (*finish)(struct fields_ctx *c, const struct where *w, void *item);
};

#define READ_WITH(function) (&(const struct field_shape){.read = (function)})
#define ONE_OF(names, unknown)                                                                     \
    (&(const struct field_shape){.words = (names), .unknown_word = (unknown)})
#define GROUP_OF(table) (&(const struct field_shape){.fields = (table)})

/* The layout of a FIELD_LIST. Do not assign it as a whole: another member may use its padding. */
struct field_list {
    char *items;
    int n;
};

/* The offset of a FIELD_LIST. Does not compile unless n_MEMBER directly follows the member. */
#define LIST_AT(type, member)                                                                      \
    __builtin_choose_expr(offsetof(type, n_##member) ==                                            \
                              offsetof(type, member) + offsetof(struct field_list, n),             \
                          offsetof(type, member), (void)0)

/* Overwrites *item with the list item v. Absent members are unknown until shape->finish runs. */
int fields_read_item(struct fields_ctx *c, const struct field_shape *shape, const struct jnode *v,
                     const struct where *w, void *item);

/* Sets *ret to the temperature, or warns if the temperature is implausible. */
void fields_set_celsius(struct fields_ctx *c, const struct where *w, milli value, milli *ret);

/* Read object v by a table (ending with key NULL) into *obj. null is as if absent. */
int fields_read(struct fields_ctx *c, const struct field *table, const struct jnode *v,
                const struct where *w, void *obj);

/* Fill err: "snapshot: WHERE: ..." */
int fields_bad(struct fields_ctx *c, const struct where *w, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void fields_warn(struct fields_ctx *c, const struct where *w, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

int fields_string(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                  const char **ret);
int fields_strings(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                   struct model_strings *ret);
int fields_array(struct fields_ctx *c, const struct jnode *v, const struct where *w);

/* The word's index in names (NULL-terminated), or an error with a suggestion. */
int fields_word(struct fields_ctx *c, const struct jnode *v, const struct where *w,
                const char *const *names, int *ret);

#endif
