#include "proto/token.h"

#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#include <stdio.h>
#include <string.h>

#define BEGINNING "skein1:"
#define BOM "\xef\xbb\xbf"

void token_format(const struct token *token, char ret[TOKEN_TEXT_SIZE])
{
    snprintf(ret, TOKEN_TEXT_SIZE, BEGINNING "%s:%s:%s:%s", token->cluster, token->machines,
             token->people, token->secret);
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
        text[strlen(BEGINNING) + (size_t)end] != '\0' || !is_hex(t.machines, HASH_HEX_SIZE - 1) ||
        !is_hex(t.people, HASH_HEX_SIZE - 1) || !is_hex(t.secret, HASH_HEX_SIZE - 1))
        return err_set(err, ERR_INVALID,
                       "the join token is incomplete or damaged; copy the whole token again");
    *ret = t;
    return 0;
}

bool token_hash(const char *proof, char ret[HASH_HEX_SIZE])
{
    if (!is_hex(proof, HASH_HEX_SIZE - 1))
        return false;
    hash_domain_hex("skein.token-proof/1", proof, HASH_HEX_SIZE - 1, ret);
    return true;
}
