/* A software authenticator signs what browsers would send; every wrong assertion is refused by
 * name. */
#include "tests/unit/tls/tls_fixture.h"

#include "proto/canon.h"
#include "tls/signed/batch_tree.h"
#include "tls/signed/envelope.h"
#include "tls/signed/passkey.h"

#define RP "dc1.example.org"
#define ORIGIN "https://hv1.dc1.example.org:7443"

/* What a browser and an authenticator do, and what may be wrong with it. */
struct ceremony {
    const char *type, *origin, *rp, *id;
    uint8_t flags;
    bool cross;
    const uint8_t *challenge;
};

static const struct ceremony good = {"webauthn.get", ORIGIN, RP, "Y3JlZC0x", 5, false, NULL};

static char *base64(const void *bytes, size_t len)
{
    gnutls_datum_t in = datum_of(bytes, len), out;
    assert_int_equal(gnutls_base64_encode2(&in, &out), 0);
    char *text = xasprintf("%.*s", (int)out.size, (char *)out.data);
    gnutls_free(out.data);
    return text;
}

static char *base64url(const void *bytes, size_t len)
{
    char *text = base64(bytes, len);
    for (char *c = text; *c != '\0'; c++)
        *c = *c == '+' ? '-' : *c == '/' ? '_' : *c == '=' ? '\0' : *c;
    return text;
}

static gnutls_privkey_t make_key(gnutls_pk_algorithm_t kind, gnutls_ecc_curve_t curve)
{
    gnutls_privkey_t key;
    assert_int_equal(gnutls_privkey_init(&key), 0);
    assert_int_equal(gnutls_privkey_generate(key, kind, GNUTLS_CURVE_TO_BITS(curve), 0), 0);
    return key;
}

static json_t *registered(gnutls_privkey_t key, const char *person)
{
    _cleanup_(pubkey_freep) gnutls_pubkey_t pub = NULL;
    _cleanup_(datum_done) gnutls_datum_t der = {0};
    assert_int_equal(gnutls_pubkey_init(&pub), 0);
    assert_int_equal(gnutls_pubkey_import_privkey(pub, key, 0, 0), 0);
    assert_int_equal(gnutls_pubkey_export2(pub, GNUTLS_X509_FMT_DER, &der), 0);
    _cleanup_(freep) char *spki = base64(der.data, der.size);
    return json_pack("{s:s, s:s, s:s, s:s}", "person", person, "id", good.id, "key", spki, "rp",
                     RP);
}

static json_t *assert_by(gnutls_privkey_t key, const struct ceremony *c)
{
    uint8_t data[HASH_SIZE + 5] = {0}, hash[HASH_SIZE];
    _cleanup_(buf_done) struct buf message = {0};
    _cleanup_(datum_done) gnutls_datum_t signature = {0};
    _cleanup_(freep) char *challenge = base64url(c->challenge, HASH_SIZE);
    _cleanup_(freep) char *client =
        xasprintf("{\"type\":\"%s\",\"challenge\":\"%s\",\"origin\":\"%s\",\"crossOrigin\":%s,"
                  "\"other_keys_can_be_added_here\":\"do not compare\"}",
                  c->type, challenge, c->origin, c->cross ? "true" : "false");
    hash_sha256(c->rp, strlen(c->rp), data);
    data[HASH_SIZE] = c->flags;
    hash_sha256(client, strlen(client), hash);
    buf_add(&message, data, sizeof data);
    buf_add(&message, hash, sizeof hash);
    gnutls_datum_t in = datum_of(message.data, message.len);
    gnutls_sign_algorithm_t algorithm = gnutls_pk_to_sign(
        (gnutls_pk_algorithm_t)gnutls_privkey_get_pk_algorithm(key, NULL), GNUTLS_DIG_SHA256);
    if (algorithm == GNUTLS_SIGN_UNKNOWN)
        algorithm = GNUTLS_SIGN_EDDSA_ED25519;
    assert_int_equal(gnutls_privkey_sign_data2(key, algorithm, 0, &in, &signature), 0);
    _cleanup_(freep) char *a = base64url(data, sizeof data), *b = base64url(client, strlen(client)),
                          *s = base64url(signature.data, signature.size);
    return json_pack("{s:s, s:s, s:s, s:s}", "id", c->id, "authenticator", a, "client", b,
                     "signature", s);
}

static const uint8_t challenge[HASH_SIZE] = {7, 1, 255, 254}, other[HASH_SIZE] = {8};

static int judge(gnutls_privkey_t registered_key, gnutls_privkey_t key, struct ceremony c,
                 struct err *err)
{
    _cleanup_(passkey_done) struct passkey p = {0};
    _cleanup_(assertion_done) struct assertion a = {0};
    _cleanup_json_ json_t *known = registered(registered_key, "anna");
    if (c.challenge == NULL)
        c.challenge = challenge;
    _cleanup_json_ json_t *said = assert_by(key, &c);
    assert_ok(passkey_read(known, &p, err), err);
    assert_ok(assertion_read(said, &a, err), err);
    return passkey_verify(&p, &a, challenge, err);
}

static void both_kinds_of_keys_sign(void **state _unused_)
{
    struct err err = {0};
    _cleanup_(privkey_freep)
        gnutls_privkey_t es = make_key(GNUTLS_PK_ECDSA, GNUTLS_ECC_CURVE_SECP256R1),
                         ed = make_key(GNUTLS_PK_EDDSA_ED25519, GNUTLS_ECC_CURVE_ED25519);
    assert_ok(judge(es, es, good, &err), &err);
    assert_ok(judge(ed, ed, good, &err), &err);
    assert_int_equal(judge(es, ed, good, &err), -ERR_UNAUTHENTICATED);
}

static void an_rsa_key_needs_2048_bits(void **state _unused_)
{
    struct err err = {0};
    struct passkey p = {0};
    _cleanup_(privkey_freep) gnutls_privkey_t key = NULL, weak = NULL;
    assert_int_equal(gnutls_privkey_init(&key) | gnutls_privkey_init(&weak), 0);
    assert_int_equal(gnutls_privkey_generate(key, GNUTLS_PK_RSA, 2048, 0), 0);
    assert_int_equal(gnutls_privkey_generate(weak, GNUTLS_PK_RSA, 1024, 0), 0);
    assert_ok(judge(key, key, good, &err), &err);
    _cleanup_json_ json_t *known = registered(weak, "anna");
    assert_err(passkey_read(known, &p, &err), &err, ERR_INVALID, "at least 2048 bits");
}

static void what_is_wrong_is_refused(void **state _unused_)
{
    _cleanup_(privkey_freep) gnutls_privkey_t key =
        make_key(GNUTLS_PK_ECDSA, GNUTLS_ECC_CURVE_SECP256R1);

    static const struct {
        struct ceremony c;
        const char *says;
    } wrong[] = {
        {{"webauthn.get", ORIGIN, RP, "Y3JlZC0x", 5, false, other},
         "the signed challenge does not match"},
        {{"webauthn.create", ORIGIN, RP, "Y3JlZC0x", 5, false, NULL}, "not a WebAuthn assertion"},
        {{"webauthn.get", "https://evil.org", RP, "Y3JlZC0x", 5, false, NULL},
         "does not belong to"},
        {{"webauthn.get", "https://evil-" RP, RP, "Y3JlZC0x", 5, false, NULL},
         "does not belong to"},
        {{"webauthn.get", ORIGIN, RP, "Y3JlZC0x", 5, true, NULL}, "does not belong to"},
        {{"webauthn.get", ORIGIN, "example.org", "Y3JlZC0x", 5, false, NULL}, "relying party"},
        {{"webauthn.get", ORIGIN, RP, "Y3JlZC0y", 5, false, NULL}, "another credential"},
        {{"webauthn.get", ORIGIN, RP, "Y3JlZC0x", 4, false, NULL}, "did not confirm user presence"},
        {{"webauthn.get", ORIGIN, RP, "Y3JlZC0x", 1, false, NULL}, "did not verify the user"},
    };

    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        struct err err = {0};
        assert_int_equal(judge(key, key, wrong[i].c, &err), -ERR_UNAUTHENTICATED);
        assert_non_null(strstr(err.msg, wrong[i].says));
    }
}

static void pages_belong_to_their_domain(void **state _unused_)
{
    assert_true(passkey_origin_fits("https://example.org", "example.org"));
    assert_true(passkey_origin_fits("https://a.b.example.org:8443", "example.org"));
    assert_true(passkey_origin_fits("http://localhost:8080", "localhost"));
    assert_false(passkey_origin_fits("http://example.org", "example.org"));
    assert_false(passkey_origin_fits("https://example.org.evil.org", "example.org"));
    assert_false(passkey_origin_fits("https://notexample.org", "example.org"));
    assert_false(passkey_origin_fits("https://evil.org/example.org", "example.org"));
    assert_false(passkey_origin_fits("https://evil.org:1@example.org", "example.org"));
    assert_false(passkey_origin_fits("https://example.org:", "example.org"));
    assert_false(passkey_origin_fits("http://a.localhost", "localhost"));
    assert_false(passkey_origin_fits("", "localhost"));
}

/* ---- in a roster, and as an envelope ---- */

struct court {
    struct world world;
    struct identity *admin;
    struct roster *roster;
    gnutls_privkey_t key;
};

static void court_init(struct court *c)
{
    struct err err = {0};
    _cleanup_(freep) char *text = NULL;
    _cleanup_(roster_freep) struct roster *first = xcalloc(1, sizeof *first);
    _cleanup_(passkey_done) struct passkey p = {0};
    struct roster_person person = {.name = "anna", .roles = ROLE_ADMIN | ROLE_APPROVER};
    world_init(&c->world, "dc1", UUID_ONE);
    c->admin = make_person(&c->world, "anna");
    c->key = make_key(GNUTLS_PK_ECDSA, GNUTLS_ECC_CURVE_SECP256R1);
    *first = (struct roster){.version = 1, .threshold = 1, .issued_at = NOW};
    snprintf(first->cluster, sizeof first->cluster, "%s", UUID_ONE);
    snprintf(person.key, sizeof person.key, "%s", identity_key(c->admin));
    assert_ok(roster_set(first, &person, &err), &err);
    _cleanup_json_ json_t *doc = registered(c->key, "anna");
    assert_ok(passkey_read(doc, &p, &err), &err);
    assert_ok(roster_set_passkey(first, &p, &err), &err);
    assert_ok(roster_sign(first, c->admin, &text, &err), &err);
    assert_ok(roster_verify(text, strlen(text), c->world.people_anchor, &c->world.cluster, NULL,
                            NOW, &c->roster, &err),
              &err);
}

static void court_done(struct court *c)
{
    identity_free(c->admin);
    roster_free(c->roster);
    gnutls_privkey_deinit(c->key);
    world_done(&c->world);
}

/* The payload that a page makes, its digest signed. */
static char *envelope_of(const struct court *c, const char *plan, const char *signed_plan)
{
    char digest[HASH_HEX_SIZE], issued[TIME_TEXT_SIZE], expires[TIME_TEXT_SIZE];
    uint8_t hash[HASH_SIZE];
    struct err err = {0};
    char *text = NULL;
    time_format(NOW, issued);
    time_format(NOW + 60000, expires);
    json_t *command = json_pack("{s:s, s:s}", "type", "approve", "plan", signed_plan);
    _cleanup_json_ json_t *payload =
        json_pack("{s:s, s:s, s:s, s:s, s:o}", "cluster", UUID_ONE, "nonce",
                  "00000000000000000000000000000001", "issued_at", issued, "expires_at", expires,
                  "command", command);
    assert_ok(canon_digest(ENVELOPE_SCHEMA, payload, digest, &err), &err);
    assert_true(hash_from_hex(digest, hash));
    struct ceremony ceremony = good;
    ceremony.challenge = hash;
    json_object_set_new(command, "plan", json_string(plan));
    _cleanup_json_ json_t *doc = json_pack("{s:s, s:O, s:o}", "schema", ENVELOPE_SCHEMA, "payload",
                                           payload, "passkey", assert_by(c->key, &ceremony));
    assert_ok(canon_dump(doc, &text, NULL, &err), &err);
    return text;
}

static int verify(const struct court *c, const char *text, struct envelope *ret, struct err *err)
{
    return envelope_verify(text, strlen(text), c->roster, c->world.people_anchor, &c->world.cluster,
                           NOW + 1000, ret, err);
}

static void a_passkey_signs_a_command(void **state _unused_)
{
    struct court c;
    struct err err = {0};
    struct envelope e = {0};
    court_init(&c);
    assert_int_equal(c.roster->n_passkeys, 1);
    _cleanup_(freep) char *text = envelope_of(&c, "p1", "p1"),
                          *forged = envelope_of(&c, "p2", "p1");
    assert_ok(verify(&c, text, &e, &err), &err);
    assert_string_equal(e.person, "anna");
    assert_int_equal(e.roles, ROLE_ADMIN | ROLE_APPROVER);
    assert_string_equal(json_string_value(json_object_get(e.command, "plan")), "p1");
    envelope_done(&e);
    assert_int_equal(verify(&c, forged, &e, &err), -ERR_UNAUTHENTICATED);
    assert_non_null(strstr(err.msg, "the signed challenge does not match"));

    assert_ok(roster_remove_passkey(c.roster, "Y3J", &err), &err);
    assert_int_equal(verify(&c, text, &e, &err), -ERR_DENIED);
    assert_non_null(strstr(err.msg, "this passkey is not in the roster"));
    court_done(&c);
}

/* Verifies the approval of a plan at this position of a batch, which `passkey` has signed. */
static int verify_part(const struct court *c, const char *plan, json_t *position, json_t *passkey,
                       struct err *err)
{
    _cleanup_(envelope_done) struct envelope e = {0};
    _cleanup_(freep) char *alone = envelope_of(c, plan, plan);
    _cleanup_json_ json_t *doc = json_loads(alone, 0, NULL);
    json_object_set(doc, "batch", position);
    json_object_set(doc, "passkey", passkey); /* NULL leaves the signature of the command alone */
    _cleanup_(freep) char *text = json_dumps(doc, JSON_COMPACT);
    return verify(c, text, &e, err);
}

static void a_passkey_signs_a_batch(void **state _unused_)
{
    static const char *const plans[] = {"p1", "p2"};
    struct court c;
    struct err err = {0};
    char digest[HASH_HEX_SIZE];
    uint8_t hash[HASH_SIZE];
    _cleanup_json_ json_t *digests = json_array(), *root = NULL;
    court_init(&c);
    for (size_t i = 0; i < ARRAY_SIZE(plans); i++) {
        _cleanup_(freep) char *text = envelope_of(&c, plans[i], plans[i]);
        _cleanup_json_ json_t *doc = json_loads(text, 0, NULL);
        assert_ok(canon_digest(ENVELOPE_SCHEMA, json_object_get(doc, "payload"), digest, &err),
                  &err);
        json_array_append_new(digests, json_string(digest));
    }
    _cleanup_json_ json_t *positions = batch_tree_list_positions(digests);
    json_t *first = json_array_get(positions, 0), *second = json_array_get(positions, 1);
    assert_ok(batch_tree_get_signed_document(digest, second, &root, &err), &err);
    assert_ok(canon_digest(BATCH_SCHEMA, root, digest, &err), &err);
    assert_true(hash_from_hex(digest, hash));
    struct ceremony ceremony = good;
    ceremony.challenge = hash;
    _cleanup_json_ json_t *passkey = assert_by(c.key, &ceremony);

    assert_ok(verify_part(&c, "p1", first, passkey, &err), &err);
    assert_ok(verify_part(&c, "p2", second, passkey, &err), &err);
    assert_int_equal(verify_part(&c, "p3", second, passkey, &err), -ERR_UNAUTHENTICATED);
    assert_int_equal(verify_part(&c, "p1", second, passkey, &err), -ERR_UNAUTHENTICATED);
    assert_int_equal(verify_part(&c, "p1", NULL, passkey, &err), -ERR_UNAUTHENTICATED);
    assert_int_equal(verify_part(&c, "p1", first, NULL, &err), -ERR_UNAUTHENTICATED);
    court_done(&c);
}

static void a_revoked_certificate_stops_passkeys_too(void **state _unused_)
{
    struct court c;
    struct err err = {0};
    struct envelope e = {0};
    court_init(&c);
    _cleanup_(freep) char *text = envelope_of(&c, "p1", "p1");
    _cleanup_(chain_done) struct chain chain = {.n = 0};
    assert_ok(chain_read(identity_certificate(c.admin), &chain, &err), &err);
    struct anchor *after = people_without(&c.world, chain.crts[0]);
    c.roster->issued_at = NOW - DAY;
    assert_int_equal(envelope_verify(text, strlen(text), c.roster, after, &c.world.cluster,
                                     NOW + 1000, &e, &err),
                     -ERR_DENIED);
    assert_non_null(strstr(err.msg, "until a new roster is signed"));
    c.roster->issued_at = NOW + 1000; /* signed since: it says which passkeys are left */
    assert_ok(envelope_verify(text, strlen(text), c.roster, after, &c.world.cluster, NOW + 1000, &e,
                              &err),
              &err);
    envelope_done(&e);
    anchor_free(after);
    court_done(&c);
}

static void passkeys_go_with_their_person(void **state _unused_)
{
    struct court c;
    struct err err = {0};
    court_init(&c);
    assert_ok(roster_remove(c.roster, "anna", &err), &err);
    assert_int_equal(c.roster->n_passkeys, 0);
    court_done(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(both_kinds_of_keys_sign),
        cmocka_unit_test(an_rsa_key_needs_2048_bits),
        cmocka_unit_test(what_is_wrong_is_refused),
        cmocka_unit_test(pages_belong_to_their_domain),
        cmocka_unit_test(a_passkey_signs_a_command),
        cmocka_unit_test(a_passkey_signs_a_batch),
        cmocka_unit_test(a_revoked_certificate_stops_passkeys_too),
        cmocka_unit_test(passkeys_go_with_their_person),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
