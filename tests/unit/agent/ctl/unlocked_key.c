/* An encrypted key is decrypted once, and only with its passphrase. */
#include "tests/unit/tls/tls_fixture.h"

#include <sys/prctl.h>

#include "agent/ctl/common/unlocked_key.h"

static void a_key_is_unlocked_once(void **unused _unused_)
{
    struct world world;
    struct err err = {0};
    world_init(&world, "dc1", UUID_ONE);
    make_pair(&world, USE_PERSON, "paul", 365, NOW, PERSONS_PASSPHRASE, NULL);
    _cleanup_(freep) char *key = path_in(&world, "paul.key"), *crt = path_in(&world, "paul.pem");
    assert_true(key_file_is_encrypted(key));

    const char *unlocked = unlocked_key_path(key, PERSONS_PASSPHRASE);
    assert_non_null(unlocked);
    assert_ptr_equal(unlocked_key_path(key, PERSONS_PASSPHRASE), unlocked);
    assert_null(unlocked_key_path(key, "another passphrase"));
    assert_int_equal(prctl(PR_GET_DUMPABLE), 0);

    /* The copy can be read more than once, and belongs to the certificate. */
    assert_false(key_file_is_encrypted(unlocked));
    _cleanup_(identity_freep) struct identity *identity = NULL;
    assert_ok(identity_load(crt, unlocked, NULL, NULL, &identity, &err), &err);
    world_done(&world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_key_is_unlocked_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
