/* texts.h - comparisons and copies of strings. Pure. */
#ifndef SKEIN_PROTO_BASE_TEXTS_H
#define SKEIN_PROTO_BASE_TEXTS_H

#include "proto/base/util.h"

#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"

static inline bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static inline bool starts_with_nocase(const char *text, const char *prefix)
{
    return strncasecmp(text, prefix, strlen(prefix)) == 0;
}

static inline bool ends_with(const char *text, const char *suffix)
{
    size_t n = strlen(text), len = strlen(suffix);
    return n >= len && strcmp(text + n - len, suffix) == 0;
}

/* Returns true if the text has 1 to max bytes, all of which occur in `characters`. */
static inline bool consists_of(const char *text, const char *characters, size_t max)
{
    size_t n = strspn(text, characters);
    return n > 0 && n <= max && text[n] == '\0';
}

/* Returns true if the text consists of exactly n lower-case hexadecimal digits. */
static inline bool is_hex(const char *text, size_t n)
{
    return text != NULL && strlen(text) == n && strspn(text, DIGITS "abcdef") == n;
}

/* Returns true if the word is an item of a list such as "vda,vdb". An empty word never matches. */
static inline bool list_has_word(const char *list, char separator, const char *word)
{
    size_t len = strlen(word);
    for (const char *at = list; len > 0 && (at = strstr(at, word)) != NULL; at += len)
        if ((at == list || at[-1] == separator) && (at[len] == separator || at[len] == '\0'))
            return true;
    return false;
}

/* ---- strings that can be NULL, such as the optional fields of a message ---- */

/* Returns true if both strings are non-NULL and equal. */
static inline bool text_is(const char *text, const char *wanted)
{
    return text != NULL && wanted != NULL && strcmp(text, wanted) == 0;
}

/* Returns true if the strings are equal or both NULL. */
static inline bool texts_equal(const char *a, const char *b)
{
    return a == b || text_is(a, b);
}

static inline bool is_nonempty(const char *text)
{
    return text != NULL && text[0] != '\0';
}

static inline const char *or_empty(const char *text)
{
    return text != NULL ? text : "";
}

static inline const char *null_if_empty(const char *text)
{
    return is_nonempty(text) ? text : NULL;
}

static inline char *copy_or_null(const char *text)
{
    return text != NULL ? xstrdup(text) : NULL;
}

/* Frees *field, and stores a copy of text in it. text may point into *field. */
static inline void replace_copy(char **field, const char *text)
{
    char *copy = copy_or_null(text);
    free(*field);
    *field = copy;
}

/* ---- lists ---- */

/* Returns a pointer to the first of the n structs whose string `member` equals text, or NULL. */
#define FIND_BY_TEXT(array, n, member, text)                                                       \
    ({                                                                                             \
        size_t index_ = FIND_INDEX_BY_TEXT(array, n, member, text);                                \
        index_ < (size_t)(n) ? &(array)[index_] : NULL;                                            \
    })

/* Like FIND_BY_TEXT(), but for an array of pointers to structs. */
#define FIND_POINTER_BY_TEXT(array, n, member, text)                                               \
    ({                                                                                             \
        size_t index_ = FIND_POINTER_INDEX_BY_TEXT(array, n, member, text);                        \
        index_ < (size_t)(n) ? (array)[index_] : NULL;                                             \
    })

/* Returns the index of text among n strings, or n. The items may be pointers or char arrays. */
#define texts_index_n(list, n, text)                                                               \
    ({                                                                                             \
        size_t next_ = 0;                                                                          \
        while (next_ < (size_t)(n) && strcmp((list)[next_], text) != 0)                            \
            next_++;                                                                               \
        next_;                                                                                     \
    })

/* Like FIND_BY_TEXT(), but returns the index, or n. */
#define FIND_INDEX_BY_TEXT(array, n, member, text)                                                 \
    ({                                                                                             \
        size_t next_ = 0;                                                                          \
        while (next_ < (size_t)(n) && strcmp((array)[next_].member, text) != 0)                    \
            next_++;                                                                               \
        next_;                                                                                     \
    })

/* Like FIND_POINTER_BY_TEXT(), but returns the index, or n. */
#define FIND_POINTER_INDEX_BY_TEXT(array, n, member, text)                                         \
    ({                                                                                             \
        size_t next_ = 0;                                                                          \
        while (next_ < (size_t)(n) && strcmp((array)[next_]->member, text) != 0)                   \
            next_++;                                                                               \
        next_;                                                                                     \
    })

/* Returns true if one of the n strings equals text. The items may be pointers or char arrays. */
#define texts_contain_n(list, n, text) (texts_index_n(list, n, text) < (size_t)(n))

/* Frees the n texts and the list. */
static inline void texts_free(char **list, size_t n)
{
    for (size_t i = 0; i < n; i++)
        free(list[i]);
    free(list);
}

/* Returns true if the NULL-terminated list contains the text. */
static inline bool texts_contain(const char *const *list, const char *text)
{
    while (*list != NULL && strcmp(*list, text) != 0)
        list++;
    return *list != NULL;
}

#endif
