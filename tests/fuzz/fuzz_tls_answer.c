/* An issuer's HTTP response. The parser is private to ask.c. */
#include "tls/authority/ask.c" /* NOLINT(bugprone-suspicious-include) */

#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    const struct ask question = {.address = "issuer:7444"};
    const struct caller caller = {.ask = &question};
    _cleanup_(buf_done) struct buf answer = {0};
    _cleanup_(freep) char *body = NULL;
    struct err err = {0};
    size_t body_len = 0;
    if (len > 0)
        buf_add(&answer, bytes, len);
    if (take_answer(&caller, &answer, &body, &body_len, &err) < 0)
        REQUIRE(err.code != ERR_OK && body == NULL);
    else
        REQUIRE(body[body_len] == '\0' && memcmp(body, bytes + len - body_len, body_len) == 0);
    return 0;
}
