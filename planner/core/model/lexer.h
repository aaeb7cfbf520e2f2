/* lexer.h - Lua source cut into words, for looking at its spelling (words.h). Any bytes will do;
 * whether it is good Lua is for Lua to say. Pure. */
#ifndef SKEIN_PLANNER_CORE_MODEL_LEXER_H
#define SKEIN_PLANNER_CORE_MODEL_LEXER_H

#include <stdbool.h>

enum token_kind { TOKEN_END, TOKEN_NAME, TOKEN_TEXT, TOKEN_OTHER };

struct token {
    enum token_kind kind; /* keywords and numbers are names, too */
    const char *at;       /* within the source; a text's without its quotes */
    int len, line;
};

/* So many TOKEN_END stand before the first token and behind the last: one may look that far. */
#define TOKENS_AROUND 6

/* To be freed; the source's first token is at [TOKENS_AROUND]. */
struct token *lexer_read(const char *source);

bool token_is(const struct token *t, const char *text);            /* not in quotes */
bool token_among(const struct token *t, const char *const *texts); /* spells one; ended by NULL */

#endif
