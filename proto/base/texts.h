/* texts.h - comparisons and copies of strings. Pure. */
#ifndef SKEIN_PROTO_BASE_TEXTS_H
#define SKEIN_PROTO_BASE_TEXTS_H

#include "proto/base/util.h"

static inline bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* ---- strings that can be NULL, such as the optional fields of a message ---- */

/* NULL matches nothing. */
static inline bool text_is(const char *text, const char *wanted)
{
    return text != NULL && wanted != NULL && strcmp(text, wanted) == 0;
}

/* NULL equals NULL. */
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

static inline bool texts_contain_n(const char *const *list, size_t n, const char *text)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(list[i], text) == 0)
            return true;
    return false;
}

/* The list ends with NULL. */
static inline bool texts_contain(const char *const *list, const char *text)
{
    while (*list != NULL && strcmp(*list, text) != 0)
        list++;
    return *list != NULL;
}

#endif
