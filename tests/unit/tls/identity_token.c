/* A person's key in a PKCS#11 token (softhsm2's): it signs, and never leaves it. */
#include "tests/unit/tls/tls_fixture.h"

#include <gnutls/pkcs11.h>

#include "proto/canon.h"
#include "tls/signed/envelope.h"

#define PIN "4711"
#define URL "pkcs11:token=skein-test;object=anna"

static unsigned asked;

static char *give(void *user, const char *path)
{
    assert_true(identity_is_url(path));
    asked++;
    return user != NULL ? xstrdup(user) : NULL;
}

static int give_gnutls(void *user _unused_, int attempt _unused_, const char *url _unused_,
                       const char *label _unused_, unsigned flags _unused_, char *pin, size_t max)
{
    snprintf(pin, max, PIN);
    return 0;
}

/* A token of its own, with anna's key and certificate in it, as p11tool would put them there. */
static int set_up(void **state)
{
    struct world *w = xcalloc(1, sizeof *w);
    world_init(w, "dc1", UUID_ONE);
    _cleanup_(freep) char *conf = path_in(w, "softhsm2.conf"),
                          *text = xasprintf("directories.tokendir = %s\n", w->directory);
    write_text(w, "softhsm2.conf", text);
    setenv("SOFTHSM2_CONF", conf, 1);
    assert_int_equal(
        system("softhsm2-util --init-token --free --label skein-test --so-pin 12345678 "
               "--pin " PIN " >/dev/null"),
        0);
    struct err err = {0};
    _cleanup_(pki_pair_done) struct pki_pair pair = {0};
    struct pki_request request = {.use = USE_PERSON, .name = "anna", .days = 365};
    assert_ok(pki_issue(&w->people, &w->cluster, &request, NOW, &pair, &err), &err);
    gnutls_pkcs11_set_pin_function(give_gnutls, NULL);
    const unsigned flags = GNUTLS_PKCS11_OBJ_FLAG_LOGIN;
    assert_int_equal(gnutls_pkcs11_copy_x509_privkey("pkcs11:token=skein-test", pair.key, "anna",
                                                     GNUTLS_KEY_DIGITAL_SIGNATURE,
                                                     flags | GNUTLS_PKCS11_OBJ_FLAG_MARK_SENSITIVE),
                     0);
    assert_int_equal(
        gnutls_pkcs11_copy_x509_crt("pkcs11:token=skein-test", pair.crt, "anna", flags), 0);
    gnutls_pkcs11_set_pin_function(NULL, NULL);
    *state = w;
    return 0;
}

static int tear_down(void **state)
{
    world_done(*state);
    free(*state);
    return 0;
}

static int load(const char *url, const char *pin, struct identity **ret, struct err *err)
{
    _cleanup_(freep) char *crt = xasprintf("%s;type=cert", url);
    *err = (struct err){0};
    return identity_load(crt, url, give, (void *)(uintptr_t)pin, ret, err);
}

static void it_signs(void **state)
{
    const struct world *w = *state;
    struct err err;
    _cleanup_(identity_freep) struct identity *anna = NULL;
    _cleanup_json_ json_t *command = json_pack("{s:s}", "type", "approve");
    _cleanup_(freep) char *signature = NULL, *other = NULL;
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    asked = 0;
    assert_ok(load(URL, PIN, &anna, &err), &err);
    assert_ok(signature_make(anna, "skein.test/1", command, &signature, &err), &err);
    assert_ok(signature_make(anna, "skein.test/1", command, &other, &err), &err);
    assert_int_equal(asked, 1);
    assert_ok(chain_read(identity_certificate(anna), &chain, &err), &err);
    assert_ok(signature_check(chain.crts[0], "skein.test/1", command, signature, &err), &err);
    struct subject subject;
    assert_ok(
        anchor_verify(w->people_anchor, chain.crts, 1, "dc1", USE_PERSON, NOW, &subject, &err),
        &err);
    assert_string_equal(subject.name, "anna");
}

static void it_does_not_without(void **state)
{
    (void)state;
    struct identity *none;
    struct err err;
    assert_err(load("pkcs11:token=skein-test;object=bert", PIN, &none, &err), &err, ERR_NOT_FOUND,
               "not found on any PKCS#11 token");
    asked = 0;
    assert_err(load(URL, "0815", &none, &err), &err, ERR_UNAUTHENTICATED,
               "PIN is wrong or missing");
    assert_int_equal(asked, 1); /* a token locks itself after some */
    assert_err(load(URL, NULL, &none, &err), &err, ERR_UNAUTHENTICATED, "PIN is wrong or missing");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_does_not_without),
        cmocka_unit_test(it_signs),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
