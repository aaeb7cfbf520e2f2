/* suggest.h - builds the "did you mean" hint for an error about a misspelt word. Pure. */
#ifndef SKEIN_PROTO_BASE_SUGGEST_H
#define SKEIN_PROTO_BASE_SUGGEST_H

#include <stdio.h>

#include "proto/base/util.h"

#define SUGGESTION_SIZE 320

static inline const char *suggest(const char *word, const char *const *names, const char *otherwise,
                                  char ret[SUGGESTION_SIZE])
{
    const char *near = nearest_word(word, names);
    if (near == NULL)
        return otherwise;
    snprintf(ret, SUGGESTION_SIZE, "; did you mean \"%.255s\"?", near);
    return ret;
}

/* Returns `; did you mean "NAME"?` if an entry of the NULL-terminated `names` resembles the word,
 * or else `otherwise`. The result is valid until the end of the enclosing block. */
#define SUGGEST(word, names, otherwise) suggest(word, names, otherwise, (char[SUGGESTION_SIZE]){""})

#endif
