/* Roots, revocations and roster: what the voters agree on, and what each host follows of it. */
#include "tests/unit/tls/tls_fixture.h"

#include "agent/io/certificates/local_removals.h"
#include "agent/io/certificates/trust_store.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "tls/pki/roots.h"
#include "tls/signed/envelope.h"

struct court {
    struct world world;
    struct trust_store *store;
    struct identity *ada, *bert;
    char *machines, *people, *crl, *roster; /* as on the disk */
};

static char *make_crl(struct court *t, const char *previous, gnutls_x509_crt_t revoked)
{
    struct err err = {0};
    char *machines = NULL, *people = NULL;
    assert_ok(pki_crl(&t->world.machines, previous, NULL, 30, NOW, &machines, &err), &err);
    assert_ok(pki_crl(&t->world.people, previous, revoked, 30, NOW, &people, &err), &err);
    char *both = xasprintf("%s%s", machines, people);
    free(machines);
    free(people);
    return both;
}

static char *make_roster(struct court *t, uint64_t version, unsigned bert_roles,
                         const struct identity *by)
{
    struct roster r = {.version = version, .threshold = 1, .issued_at = NOW};
    struct roster_person ada = {.name = "ada", .roles = ROLE_ADMIN};
    struct roster_person bert = {.name = "bert", .roles = bert_roles};
    struct err err = {0};
    char *text = NULL;
    snprintf(r.cluster, sizeof r.cluster, "%s", t->world.cluster.uuid);
    snprintf(ada.key, sizeof ada.key, "%s", identity_key(t->ada));
    snprintf(bert.key, sizeof bert.key, "%s", identity_key(t->bert));
    assert_ok(roster_set(&r, &ada, &err), &err);
    assert_ok(roster_set(&r, &bert, &err), &err);
    assert_ok(roster_sign(&r, by, &text, &err), &err);
    free(r.people);
    return text;
}

static int set_up(void **state)
{
    struct court *t = xcalloc(1, sizeof *t);
    struct err err = {0};
    world_init(&t->world, "dc1", UUID_ONE);
    t->ada = make_person(&t->world, "ada");
    t->bert = make_person(&t->world, "bert");
    t->machines = pki_crt_pem(t->world.machines.crt);
    t->people = pki_crt_pem(t->world.people.crt);
    t->crl = make_crl(t, NULL, NULL);
    t->roster = make_roster(t, 1, ROLE_APPROVER, t->ada);
    write_text(&t->world, "machines.pem", t->machines);
    write_text(&t->world, "people.pem", t->people);
    write_text(&t->world, "crl.pem", t->crl);
    write_text(&t->world, "roster.json", t->roster);
    _cleanup_(freep) char *path = path_in(&t->world, "cluster.json");
    assert_ok(cluster_save(path, &t->world.cluster, &err), &err);
    assert_ok(trust_open(t->world.directory, NOW, &t->store, &err), &err);
    *state = t;
    return 0;
}

static int tear_down(void **state)
{
    struct court *t = *state;
    trust_close(t->store);
    identity_free(t->ada);
    identity_free(t->bert);
    free(t->machines);
    free(t->people);
    free(t->crl);
    free(t->roster);
    world_done(&t->world);
    free(t);
    return 0;
}

static int follow(const struct court *t, const char *crl, const char *roster,
                  const struct trust *previous, struct trust **ret, struct err *err)
{
    const struct trust *own = trust_of(t->store);
    struct trust_roots roots = {t->machines, t->people, crl, roster, 0, 0, 0};
    *err = (struct err){0};
    return own->follow(own->arg, &roots, previous, NOW, ret, err);
}

static int says(const struct court *t, const struct trust *trust, const struct identity *who,
                unsigned *ret_roles, struct err *err)
{
    _cleanup_json_ json_t *command = json_pack("{s:s}", "type", "approve");
    _cleanup_(freep) char *envelope = NULL;
    struct trust_command c = {0};
    uint8_t nonce[ENVELOPE_NONCE_SIZE] = {1};
    assert_ok(envelope_sign(command, who, &t->world.cluster, NOW, 60000, nonce, &envelope, err),
              err);
    int rc = trust->verify(trust->arg, (uint8_t *)envelope, strlen(envelope), NOW, &c, err);
    *ret_roles = c.roles;
    trust_command_done(&c);
    return rc;
}

/* What is agreed on judges, not the files: all voters alike. */
static void test_agreed_roots_judge(void **state)
{
    struct court *t = *state;
    const struct trust *own = trust_of(t->store);
    struct trust *first, *second;
    struct err err;
    unsigned bits;
    assert_ok(follow(t, t->crl, t->roster, NULL, &first, &err), &err);
    assert_int_equal(first->roots(first)->roster_version, 1);
    _cleanup_(freep) char *next = make_roster(t, 2, ROLE_VIEWER, t->ada);
    assert_ok(follow(t, t->crl, next, first, &second, &err), &err);
    assert_ok(says(t, second, t->bert, &bits, &err), &err);
    assert_int_equal(bits, ROLE_VIEWER);
    assert_ok(says(t, own, t->bert, &bits, &err), &err); /* the file has not changed */
    assert_int_equal(bits, ROLE_APPROVER);
    own->drop(first);
    own->drop(second);
}

/* A majority of liars among the voters changes no roster: each of these is refused by all. */
static void test_what_does_not_follow(void **state)
{
    struct court *t = *state;
    const struct trust *own = trust_of(t->store);
    struct trust *first, *none;
    struct err err;
    bool changed;
    assert_ok(follow(t, t->crl, t->roster, NULL, &first, &err), &err);
    _cleanup_(freep) char *coup = make_roster(t, 2, ROLE_ADMIN, t->bert);
    assert_err(follow(t, t->crl, coup, first, &none, &err), &err, ERR_UNAUTHENTICATED,
               "admins in roster version 1");
    _cleanup_(freep) char *old = make_roster(t, 1, ROLE_ADMIN, t->ada);
    assert_err(follow(t, t->crl, old, first, &none, &err), &err, ERR_STALE, "is not newer");
    struct world other;
    world_init(&other, "dc1", UUID_ONE);
    _cleanup_(freep) char *foreign = pki_crt_pem(other.people.crt);
    struct trust_roots roots = {t->machines, foreign, t->crl, t->roster, 0, 0, 0};
    assert_true(own->follow(own->arg, &roots, first, NOW, &none, &err) < 0);
    world_done(&other);

    /* nor does any host adopt it */
    struct trust_roots told = {t->machines, t->people, t->crl, coup, 0, 0, 0};
    assert_true(trust_adopt(t->store, &told, NOW, &changed, &err) < 0);
    assert_false(changed);
    assert_int_equal(own->roots(own)->roster_version, 1);
    own->drop(first);
}

static void test_revocations_only_grow(void **state)
{
    struct court *t = *state;
    const struct trust *own = trust_of(t->store);
    struct trust *first, *second, *none;
    struct err err;
    unsigned bits;
    bool changed;
    _cleanup_(crt_freep) gnutls_x509_crt_t carl = NULL;
    make_pair(&t->world, USE_PERSON, "carl", 365, NOW, NULL, &carl);
    _cleanup_(freep) char *longer = make_crl(t, t->crl, carl);
    assert_ok(follow(t, t->crl, t->roster, NULL, &first, &err), &err);
    assert_ok(follow(t, longer, t->roster, first, &second, &err), &err);
    assert_err(follow(t, t->crl, t->roster, second, &none, &err), &err, ERR_STALE, "list is older");
    own->drop(first);
    own->drop(second);

    /* A host that hears of it keeps it, also for its next life. */
    struct trust_roots told = {t->machines, t->people, longer, t->roster, 0, 0, 0};
    assert_ok(trust_adopt(t->store, &told, NOW, &changed, &err), &err);
    assert_true(changed);
    assert_ok(trust_adopt(t->store, &told, NOW, &changed, &err), &err);
    assert_false(changed);
    uint64_t before = own->roots(own)->revocations;
    told.crl = t->crl; /* the old list once more changes nothing */
    assert_ok(trust_adopt(t->store, &told, NOW, &changed, &err), &err);
    assert_false(changed);
    trust_close(t->store);
    assert_ok(trust_open(t->world.directory, NOW, &t->store, &err), &err);
    own = trust_of(t->store);
    assert_true(own->roots(own)->revocations == before);
    assert_ok(says(t, own, t->bert, &bits, &err), &err);
}

static void test_reload(void **state)
{
    struct court *t = *state;
    struct err err = {0};
    assert_ok(trust_reload(t->store, NOW, &err), &err); /* nothing has changed */
    _cleanup_(freep) char *coup = make_roster(t, 2, ROLE_ADMIN, t->bert);
    write_text(&t->world, "roster.json", coup);
    assert_err(trust_reload(t->store, NOW, &err), &err, ERR_UNAUTHENTICATED, "roster.json");
    _cleanup_(freep) char *next = make_roster(t, 2, ROLE_ADMIN, t->ada);
    write_text(&t->world, "roster.json", next);
    assert_ok(trust_reload(t->store, NOW, &err), &err);
}

/* A list with a higher number replaces this host's only if it keeps every revocation. */
static void a_list_from_an_outdated_copy_is_refused(void **state)
{
    struct court *t = *state;
    struct err err;
    bool changed;
    _cleanup_(crt_freep) gnutls_x509_crt_t carl = NULL, dora = NULL;
    make_pair(&t->world, USE_PERSON, "carl", 365, NOW, NULL, &carl);
    make_pair(&t->world, USE_PERSON, "dora", 365, NOW, NULL, &dora);
    _cleanup_(freep) char *held = make_crl(t, t->crl, carl), *other = make_crl(t, t->crl, dora);
    _cleanup_(freep) char *higher = make_crl(t, other, NULL),
                          *both = xasprintf("%s%s", held, higher);
    _cleanup_(freep) char *merged = make_crl(t, both, NULL), *stored = NULL;
    struct trust_roots told = {t->machines, t->people, held, t->roster, 0, 0, 0};
    assert_ok(trust_adopt(t->store, &told, NOW, &changed, &err), &err);

    told.crl = higher;
    assert_err(trust_check_adoption(t->store, &told, NOW, &err), &err, ERR_CONFLICT, "outdated");
    write_text(&t->world, "crl.pem", higher);
    assert_err(trust_reload(t->store, NOW, &err), &err, ERR_CONFLICT, "outdated");
    assert_ok(file_read_in_dir(t->world.directory, "crl.pem", 1 << 20, &stored, &err), &err);
    assert_string_equal(stored, held);
    told.crl = merged;
    assert_ok(trust_check_adoption(t->store, &told, NOW, &err), &err);
}

/* Checks the findings a minute after the changes. `message` is NULL if there must be none. */
static void expect_finding(const json_t *record, const char *message)
{
    Skein__HostChecks *checks = codec_new_message(&skein__host_checks__descriptor);
    local_removals_report(record, NOW + 60000, checks);
    assert_int_equal(checks->n_findings, message != NULL);
    if (message != NULL)
        assert_non_null(strstr(checks->findings[0]->message, message));
    skein__host_checks__free_unpacked(checks, NULL);
}

static struct trust_roots documents(const struct court *t, const char *crl, const char *roster)
{
    return (struct trust_roots){t->machines, t->people, crl, roster, 0, 0, 0};
}

static void a_role_that_only_this_host_has_removed_is_reported(void **state)
{
    struct court *t = *state;
    _cleanup_json_ json_t *record = json_object();
    _cleanup_(freep) char *second = make_roster(t, 2, ROLE_VIEWER | ROLE_OPERATOR, t->ada);
    _cleanup_(freep) char *third = make_roster(t, 3, ROLE_VIEWER, t->ada);
    _cleanup_(freep) char *fourth = make_roster(t, 4, ROLE_VIEWER | ROLE_OPERATOR, t->ada);
    _cleanup_(freep) char *fifth = make_roster(t, 5, ROLE_VIEWER, t->ada);
    const struct trust_roots first = documents(t, t->crl, t->roster),
                             before = documents(t, t->crl, second),
                             local = documents(t, t->crl, third),
                             other = documents(t, t->crl, fourth),
                             repeated = documents(t, t->crl, fifth);
    local_removals_note(record, &before, NOW);
    local_removals_note(record, &local, NOW);
    /* The first version lacks the role too, but predates it. */
    assert_false(local_removals_compare(record, &first));
    local_removals_note(record, &other, NOW);
    assert_true(local_removals_compare(record, &other));
    expect_finding(record, "the role operator of user bert was removed on this host");
    assert_true(local_removals_compare(record, &repeated));
    expect_finding(record, NULL);
    /* The voters have accepted the removal, so they may give the role back. */
    assert_false(local_removals_compare(record, &other));
}

static void a_revocation_that_only_this_host_has_is_reported(void **state)
{
    struct court *t = *state;
    _cleanup_json_ json_t *record = json_object();
    _cleanup_(crt_freep) gnutls_x509_crt_t carl = NULL;
    char serial[SERIAL_SIZE];
    make_pair(&t->world, USE_PERSON, "carl", 365, NOW, NULL, &carl);
    pki_serial(carl, serial);
    _cleanup_(freep) char *longer = make_crl(t, t->crl, carl);
    const struct trust_roots agreed = documents(t, t->crl, t->roster),
                             local = documents(t, longer, t->roster);
    local_removals_note(record, &agreed, NOW);
    local_removals_note(record, &local, NOW);
    local_removals_compare(record, &agreed);
    expect_finding(record, serial);
    local_removals_compare(record, &local);
    expect_finding(record, NULL);
}

/* A roster that names documents of roots. */
static char *name_roots(struct court *t, uint64_t version, const char *machines, const char *people,
                        const struct identity *by)
{
    struct roster r = {.version = version, .threshold = 1, .issued_at = NOW};
    struct roster_person ada = {.name = "ada", .roles = ROLE_ADMIN};
    struct err err = {0};
    char *text = NULL;
    snprintf(r.cluster, sizeof r.cluster, "%s", t->world.cluster.uuid);
    snprintf(ada.key, sizeof ada.key, "%s", identity_key(t->ada));
    roots_digest(machines, r.machines_root);
    roots_digest(people, r.people_root);
    assert_ok(roster_set(&r, &ada, &err), &err);
    assert_ok(roster_sign(&r, by, &text, &err), &err);
    free(r.people);
    return text;
}

static int adopt(struct court *t, const char *machines, const char *people, const char *crl,
                 const char *roster, bool *ret_changed, struct err *err)
{
    struct trust_roots told = {machines, people, crl, roster, 0, 0, 0};
    *err = (struct err){0};
    return trust_adopt(t->store, &told, NOW, ret_changed, err);
}

/* Other roots come with a roster that names them, signed by the admins of before; then the old ones
 * go, signed by admins who are people of the new. Nobody else changes a root. */
static void test_roots_change(void **state)
{
    struct court *t = *state;
    const struct trust *own = trust_of(t->store);
    struct trust *first, *second, *third, *none;
    struct err err;
    struct world next;
    bool changed;
    world_init(&next, "dc1", UUID_ONE);
    _cleanup_(freep) char *machines = pki_crt_pem(next.machines.crt),
                          *people = pki_crt_pem(next.people.crt);
    _cleanup_(freep) char *both_m = xasprintf("%s%s", machines, t->machines),
                          *both_p = xasprintf("%s%s", people, t->people);
    _cleanup_(freep) char *over = name_roots(t, 2, both_m, both_p, t->ada);
    _cleanup_(freep) char *coup = name_roots(t, 2, both_m, both_p, t->bert);
    _cleanup_(freep) char *silent = make_roster(t, 2, ROLE_APPROVER, t->ada);
    assert_err(adopt(t, both_m, both_p, t->crl, silent, &changed, &err), &err, ERR_DENIED,
               "differ from the current ones");
    assert_err(adopt(t, both_m, t->people, t->crl, over, &changed, &err), &err, ERR_DENIED,
               "differ from those listed in the roster");
    assert_true(adopt(t, both_m, both_p, t->crl, coup, &changed, &err) < 0);
    assert_string_equal(own->roots(own)->machines, t->machines);
    assert_ok(adopt(t, both_m, both_p, t->crl, over, &changed, &err), &err);
    assert_true(changed);
    assert_string_equal(own->roots(own)->machines, both_m);

    /* An end in the middle of writing: the roots of before, the roster of after. */
    write_text(&t->world, "machines.pem", t->machines);
    trust_close(t->store);
    assert_ok(trust_open(t->world.directory, NOW, &t->store, &err), &err);
    own = trust_of(t->store);
    assert_ok(adopt(t, both_m, both_p, t->crl, over, &changed, &err), &err);
    assert_true(changed);
    assert_string_equal(own->roots(own)->machines, both_m);

    /* ada's key has a certificate of the new root by now, as rotation gives it. */
    _cleanup_(pubkey_freep) gnutls_pubkey_t key = NULL;
    _cleanup_(crt_freep) gnutls_x509_crt_t old = NULL, fresh = NULL;
    _cleanup_(freep) char *path = path_in(&t->world, "ada.pem");
    struct pki_request request = {.use = USE_PERSON, .name = "ada", .days = 365};
    assert_ok(crt_load(path, &old, &err), &err);
    assert_true(gnutls_pubkey_init(&key) == 0 && gnutls_pubkey_import_x509(key, old, 0) == 0);
    assert_ok(pki_certify(&next.people, &t->world.cluster, &request, key, NOW, &fresh, &err), &err);
    _cleanup_(freep) char *pem = pki_crt_pem(fresh);
    write_text(&t->world, "ada.pem", pem);
    _cleanup_(identity_freep) struct identity *ada = load_pair(&t->world, "ada");
    _cleanup_(freep) char *by_old = name_roots(t, 3, machines, people, t->ada),
                          *by_new = name_roots(t, 3, machines, people, ada);
    _cleanup_(freep) char *crl_m = NULL, *crl_p = NULL;
    assert_ok(pki_crl(&next.machines, t->crl, NULL, 30, NOW, &crl_m, &err), &err);
    assert_ok(pki_crl(&next.people, t->crl, NULL, 30, NOW, &crl_p, &err), &err);
    _cleanup_(freep) char *crl = xasprintf("%s%s", crl_m, crl_p);

    /* The voters alike, step by step; a root is not jumped over. */
    struct trust_roots steps[] = {{t->machines, t->people, t->crl, t->roster, 0, 0, 0},
                                  {both_m, both_p, crl, over, 0, 0, 0},
                                  {machines, people, crl, by_new, 0, 0, 0}};
    assert_ok(own->follow(own->arg, &steps[0], NULL, NOW, &first, &err), &err);
    assert_true(own->follow(own->arg, &steps[2], first, NOW, &none, &err) < 0);
    assert_ok(own->follow(own->arg, &steps[1], first, NOW, &second, &err), &err);
    assert_ok(own->follow(own->arg, &steps[2], second, NOW, &third, &err), &err);
    own->drop(first);
    own->drop(second);
    own->drop(third);

    assert_true(adopt(t, machines, people, crl, by_old, &changed, &err) < 0);
    assert_ok(adopt(t, machines, people, crl, by_new, &changed, &err), &err);
    assert_true(changed);
    unsigned bits;
    assert_ok(says(t, own, ada, &bits, &err), &err);
    assert_true(says(t, own, t->ada, &bits, &err) < 0);
    world_done(&next);
}

static void the_signer_of_the_roster_is_known(void **state)
{
    const struct court *t = *state;
    const struct trust *own = trust_of(t->store);
    struct trust_signer s;
    assert_true(own->signer(own, &s));
    assert_string_equal(s.person, "ada");
    assert_int_equal(s.not_after, NOW + 365 * (msec)86400000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_signer_of_the_roster_is_known, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_agreed_roots_judge, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_what_does_not_follow, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_revocations_only_grow, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_list_from_an_outdated_copy_is_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_role_that_only_this_host_has_removed_is_reported, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_revocation_that_only_this_host_has_is_reported, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_reload, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_roots_change, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
