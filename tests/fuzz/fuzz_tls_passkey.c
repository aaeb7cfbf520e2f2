/* A passkey and an assertion, as anyone can send them to the console's port. The input has three
 * lines: the passkey, the assertion, and optionally the browser's client data without base64. */
#include "proto/canon.h"
#include "tests/fuzz/fuzz.h"
#include "tls/signed/passkey.h"

#define USER_PRESENT_AND_VERIFIED 5

static json_t *next_document(char **rest)
{
    const char *line = strsep(rest, "\n");
    return line != NULL ? json_loads(line, JSON_REJECT_DUPLICATES, NULL) : NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    static const uint8_t challenge[HASH_SIZE] = {0};
    _cleanup_(freep) char *text = strndup(len > 0 ? (const char *)bytes : "", len);
    char *rest = text;
    _cleanup_json_ json_t *key = next_document(&rest);
    _cleanup_json_ json_t *answer = next_document(&rest);
    _cleanup_(passkey_done) struct passkey passkey = {0};
    _cleanup_(assertion_done) struct assertion assertion = {0};
    struct err err = {0};
    if (assertion_read(answer, &assertion, &err) < 0 || passkey_read(key, &passkey, &err) < 0)
        return 0;
    if (rest != NULL && rest[0] != '\0') {
        assertion.client.len = 0;
        buf_adds(&assertion.client, rest);
    }
    if (passkey_verify(&passkey, &assertion, challenge, &err) == 0)
        REQUIRE((assertion.authenticator.data[HASH_SIZE] & USER_PRESENT_AND_VERIFIED) ==
                USER_PRESENT_AND_VERIFIED);
    return 0;
}
