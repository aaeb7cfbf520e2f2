/* util.h - the few idioms that every file uses: cleanup attributes, ownership, sizes. */
#ifndef SKEIN_PROTO_BASE_UTIL_H
#define SKEIN_PROTO_BASE_UTIL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define _cleanup_(f) __attribute__((cleanup(f)))
#define _unused_ __attribute__((unused))
#define ARRAY_SIZE(a) (sizeof(a) / sizeof((a)[0]))
#undef MIN /* sys/param.h has them too */
#undef MAX
#define MIN(a, b) ((a) < (b) ? (a) : (b))
#define MAX(a, b) ((a) > (b) ? (a) : (b))

/* Hand a pointer over: yields it and leaves NULL, so that a cleanup has nothing to do. */
#define TAKE_PTR(p)                                                                                \
    ({                                                                                             \
        __typeof__(p) take_ptr_ = (p);                                                             \
        (p) = NULL;                                                                                \
        take_ptr_;                                                                                 \
    })

/* Define NAMEp(TYPE **), for use as _cleanup_(NAMEp), from NAME(TYPE *). */
#define DEFINE_CLEANUP(type, name)                                                                 \
    static inline void name##p(type **p)                                                           \
    {                                                                                              \
        if (*p != NULL)                                                                            \
            name(*p);                                                                              \
    }

static inline void freep(void *p)
{
    free(*(void **)p);
}

/* Memory for our own bookkeeping: running out of it ends the process with a clear line. Sizes that
 * peers or files choose are bounded before they come here. */
void *xmalloc(size_t size) __attribute__((malloc, returns_nonnull));
void *xcalloc(size_t n, size_t size) __attribute__((malloc, returns_nonnull));
void *xrealloc(void *p, size_t n, size_t size) __attribute__((returns_nonnull));
char *xstrdup(const char *s) __attribute__((malloc, returns_nonnull));
char *xasprintf(const char *fmt, ...)
    __attribute__((format(printf, 1, 2), malloc, returns_nonnull));
void *xmemdup(const void *p, size_t size) __attribute__((malloc, returns_nonnull));

/* Grow *array (items of item_size, capacity *cap) to hold at least need items. */
void array_reserve(void **array, size_t *cap, size_t need, size_t item_size);
#define ARRAY_RESERVE(array, cap, need)                                                            \
    array_reserve((void **)&(array), &(cap), (need), sizeof *(array))

/* Appends the value to a growing array of n items, and returns the new item's address. */
#define ARRAY_APPEND(array, n, cap, ...)                                                           \
    ({                                                                                             \
        __typeof__(*(array)) new_item_ = __VA_ARGS__;                                              \
        ARRAY_RESERVE(array, cap, (size_t)(n) + 1);                                                \
        (array)[n] = new_item_;                                                                    \
        &(array)[(n)++];                                                                           \
    })

/* Appends an item to an array without spare capacity, such as a repeated protobuf field. */
#define ARRAY_PUSH(array, n, ...)                                                                  \
    ({                                                                                             \
        (array) = xrealloc(array, (size_t)(n) + 1, sizeof(__typeof__(*(array))));                  \
        (array)[(n)++] = __VA_ARGS__;                                                              \
    })

/* Like ARRAY_APPEND(), but inserts the value at index `at` and shifts the later items up. */
#define ARRAY_INSERT(array, n, cap, at, ...)                                                       \
    ({                                                                                             \
        __typeof__(*(array)) new_item_ = __VA_ARGS__;                                              \
        ARRAY_RESERVE(array, cap, (n) + 1);                                                        \
        memmove(&(array)[(at) + 1], &(array)[at], ((n)++ - (at)) * sizeof new_item_);              \
        (array)[at] = new_item_;                                                                   \
        &(array)[at];                                                                              \
    })

/* Evaluates to true if one of the n numbers or pointers equals the value. */
#define ARRAY_CONTAINS(array, n, value)                                                            \
    ({                                                                                             \
        __typeof__((n) + 0) index_ = 0;                                                            \
        while (index_ < (n) && (array)[index_] != (value))                                         \
            index_++;                                                                              \
        index_ < (n);                                                                              \
    })

/* Returns a pointer to the first of the n structs whose `member` equals `value`, or NULL. */
#define FIND_BY_VALUE(array, n, member, value)                                                     \
    ({                                                                                             \
        __typeof__((n) + 0) index_ = 0;                                                            \
        while (index_ < (n) && (array)[index_].member != (value))                                  \
            index_++;                                                                              \
        index_ < (n) ? &(array)[index_] : NULL;                                                    \
    })

/* Sorts n items with qsort(). An empty array can be NULL, which qsort() does not accept. */
#define ARRAY_SORT(array, n, order)                                                                \
    ((n) > 1 ? qsort(array, (size_t)(n), sizeof *(array), order) : (void)0)

/* A growing byte string, always NUL-terminated once something was added. Init with {0}. */
struct buf {
    char *data; /* owned; NULL while empty */
    size_t len, cap;
};

struct buf_sink {
    struct buf *to;
    size_t max;
};

/* A libcurl write callback for a struct buf_sink. Aborts the transfer if the limit is exceeded. */
size_t buf_sink_write(char *data, size_t size, size_t n, void *arg);
void buf_done(struct buf *b);

static inline void buf_add(struct buf *b, const void *p, size_t n)
{
    if (b->cap - b->len <= n)
        ARRAY_RESERVE(b->data, b->cap, b->len + n + 1);
    if (n > 0)
        memcpy(b->data + b->len, p, n);
    b->len += n;
    b->data[b->len] = '\0';
}

void buf_adds(struct buf *b, const char *s);
void buf_addf(struct buf *b, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Percent-encodes all bytes except ASCII letters, digits and the characters in keep. */
void buf_add_url_encoded(struct buf *b, const char *text, const char *keep);
char *url_decode(const char *text, size_t len); /* reverses that; the caller frees the result */
char *
buf_take(struct buf *b); /* the string, "" when empty; the caller frees it; b is empty after */

/* The entry of names[] (NULL-terminated) nearest to word, or NULL when none is near enough to be
 * what was meant. Damerau-Levenshtein distance of at most a third of the word, at least 1. */
const char *nearest_word(const char *word, const char *const *names);

#endif
