/* suggest.h - the end of an error message about a misspelt word. Pure. */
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

/* `; did you mean "NAME"?` if one of the names (which end with NULL) resembles the word, and the
 * text `otherwise` if none does. The result is valid until the end of the enclosing block. */
#define SUGGEST(word, names, otherwise) suggest(word, names, otherwise, (char[SUGGESTION_SIZE]){""})

#endif
