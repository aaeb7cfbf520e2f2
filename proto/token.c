#include "proto/token.h"

#include "proto/base/tidy.h"
#include "proto/base/util.h"

#include <stdio.h>
#include <string.h>

#define BEGINNING "skein1:"
#define BOM "\xef\xbb\xbf"

void token_format(const struct token *token, char ret[TOKEN_TEXT_SIZE])
{
    snprintf(ret, TOKEN_TEXT_SIZE, BEGINNING "%s:%s:%s:%s", token->cluster, token->machines,
             token->people, token->secret);
}

static bool is_digest(const char *text)
{
    return strspn(text, "0123456789abcdef") == HASH_HEX_SIZE - 1 && strlen(text) < HASH_HEX_SIZE;
}

int token_parse(const char *typed, struct token *ret, struct err *err)
{
    _cleanup_(freep) char *text = text_trim(xstrdup(typed + (strncmp(typed, BOM, 3) == 0 ? 3 : 0)));
    struct token t = {0};
    if (strncmp(text, BEGINNING, strlen(BEGINNING)) != 0)
        return err_set(err, ERR_INVALID, "invalid join token: a token begins with " BEGINNING);
    int end = 0;
    if (sscanf(text + strlen(BEGINNING), "%64[a-z0-9._-]:%64[0-9a-f]:%64[0-9a-f]:%64[0-9a-f]%n",
               t.cluster, t.machines, t.people, t.secret, &end) != 4 ||
        text[strlen(BEGINNING) + (size_t)end] != '\0' || !is_digest(t.machines) ||
        !is_digest(t.people) || !is_digest(t.secret))
        return err_set(err, ERR_INVALID,
                       "the join token is incomplete or damaged; copy the whole token again");
    *ret = t;
    return 0;
}

static bool step(const char *domain, const char *from, char ret[HASH_HEX_SIZE])
{
    if (!is_digest(from))
        return false;
    hash_domain_hex(domain, from, HASH_HEX_SIZE - 1, ret);
    return true;
}

bool token_proof(const char *secret, char ret[HASH_HEX_SIZE])
{
    return step("skein.token/1", secret, ret);
}

bool token_hash(const char *proof, char ret[HASH_HEX_SIZE])
{
    return step("skein.token-proof/1", proof, ret);
}
