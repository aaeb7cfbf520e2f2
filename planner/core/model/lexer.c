#include "planner/core/model/lexer.h"

#include <ctype.h>
#include <string.h>

#include "proto/base/texts.h"

struct reader {
    const char *at;
    int line;
};

static void step(struct reader *r)
{
    r->line += *r->at == '\n';
    r->at++;
}

/* The = signs between the brackets that open a long text, as in [==[; -1: none opens here. */
static int long_level(const char *s)
{
    int n = 0;
    if (*s++ != '[')
        return -1;
    for (; *s == '='; s++)
        n++;
    return *s == '[' ? n : -1;
}

static void skip_long(struct reader *r, int level)
{
    for (r->at += level + 2; *r->at != '\0'; step(r))
        if (r->at[0] == ']' && (int)strspn(r->at + 1, "=") == level && r->at[level + 1] == ']') {
            r->at += level + 2;
            return;
        }
}

static void skip_space(struct reader *r)
{
    for (;;) {
        if (isspace((unsigned char)*r->at)) {
            step(r);
        } else if (r->at[0] == '-' && r->at[1] == '-') {
            r->at += 2;
            int level = long_level(r->at);
            if (level >= 0)
                skip_long(r, level);
            else
                r->at += strcspn(r->at, "\n");
        } else {
            return;
        }
    }
}

static struct token read_text(struct reader *r)
{
    char quote = *r->at++;
    struct token t = {.kind = TOKEN_TEXT, .at = r->at, .line = r->line};
    for (; *r->at != '\0' && *r->at != quote; step(r))
        if (r->at[0] == '\\' && r->at[1] != '\0')
            step(r);
    t.len = (int)(r->at - t.at);
    r->at += *r->at != '\0';
    return t;
}

static struct token next(struct reader *r)
{
    skip_space(r);
    struct token t = {.kind = TOKEN_OTHER, .at = r->at, .len = 1, .line = r->line};
    int level = long_level(r->at);
    if (*r->at == '\0')
        return (struct token){.kind = TOKEN_END, .at = r->at};
    if (*r->at == '"' || *r->at == '\'')
        return read_text(r);
    if (level >= 0) {
        skip_long(r, level);
        return t;
    }
    if (isalnum((unsigned char)*r->at) || *r->at == '_') {
        t.kind = TOKEN_NAME;
        while (isalnum((unsigned char)t.at[t.len]) || t.at[t.len] == '_')
            t.len++;
    } else if ((strchr("=~<>", *r->at) != NULL && r->at[1] == '=') || starts_with(r->at, "..")) {
        t.len = 2;
    }
    r->at += t.len;
    return t;
}

struct token *lexer_read(const char *source)
{
    struct reader r = {source, 1};
    struct token *list = NULL;
    size_t n = 0, cap = 0;
    for (int ends = 0; ends < TOKENS_AROUND; n++) {
        ARRAY_RESERVE(list, cap, n + 1);
        list[n] = n < TOKENS_AROUND ? (struct token){.kind = TOKEN_END, .at = source} : next(&r);
        ends += n >= TOKENS_AROUND && list[n].kind == TOKEN_END;
    }
    return list;
}

/* Returns true if the token's text, without any quotes, equals `text`. */
static bool token_spells(const struct token *t, const char *text)
{
    return strncmp(t->at, text, (size_t)t->len) == 0 && text[t->len] == '\0';
}

bool token_is(const struct token *t, const char *text)
{
    return t->kind != TOKEN_TEXT && token_spells(t, text);
}

bool token_among(const struct token *t, const char *const *texts)
{
    for (; *texts != NULL; texts++)
        if (token_spells(t, *texts))
            return true;
    return false;
}
