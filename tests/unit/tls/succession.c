/* Which rosters may replace which, and what an identity directory takes from the cluster. */
#include "tests/unit/tls/tls_fixture.h"

#include "proto/canon.h"
#include "tls/authority/authority_sync.h"
#include "tls/authority/authority_users.h"
#include "tls/authority/lineage.h"
#include "tls/signed/succession.h"

/* Two copies of one directory, which has the users admin and eve. */
struct copies {
    char home[64];
    struct authority a, b;
    json_t *withdrawn;
};

static const struct pki_keys keys = {0};
static const struct admin_request admin = {.name = "admin"};

static void reload(struct authority *a)
{
    struct err err = {0};
    assert_ok(authority_reload(a, NOW, &err), &err);
}

static void add_user(struct copies *c, struct authority *a, const char *name, roles set)
{
    struct err err = {0};
    const struct person_request request = {.name = name, .roles = set, .days = 30, .by = admin};
    assert_ok(authority_issue_person(a, &request, c->home, NOW, &err), &err);
    reload(a);
}

static void change(struct authority *a, struct roster_change what)
{
    struct err err = {0};
    assert_ok(authority_roster_change(a, &what, &admin, NOW, &err), &err);
    reload(a);
}

static void set_roles(struct authority *a, const char *name, roles set)
{
    struct roster_person person = *roster_by_name(a->roster, name);
    person.roles = set;
    change(a, (struct roster_change){.person = &person});
}

/* Updates `a` from a cluster that holds the documents of `held`. */
static int sync_with(struct authority *a, const struct authority *held,
                     enum authority_sync_mode mode, struct err *err)
{
    const struct authority_documents cluster = {held->machines_document, held->people_document,
                                                held->crl, held->roster_text};
    return authority_sync(a, &cluster, mode, NOW, err);
}

static int set_up(void **state)
{
    struct copies *c = xcalloc(1, sizeof *c);
    struct cluster cluster;
    struct err err = {0};
    snprintf(c->home, sizeof c->home, "/tmp/skein-succession-XXXXXX");
    assert_non_null(mkdtemp(c->home));
    _cleanup_(freep) char *a = xasprintf("%s/a", c->home), *b = xasprintf("%s/b", c->home);
    assert_ok(cluster_new("dc1", &cluster, &err), &err);
    assert_ok(
        authority_create(a, &cluster, "admin", NULL, &(struct authority_custody){0}, NOW, &err),
        &err);
    assert_ok(authority_open(a, &keys, NOW, &c->a, &err), &err);
    add_user(c, &c->a, "eve", ROLE_OPERATOR | ROLE_APPROVER);
    assert_ok(lineage_mark_roster_published(&c->a, c->a.roster, &err), &err);
    _cleanup_(freep) char *copy = xasprintf("cp -r %s %s", a, b);
    assert_int_equal(system(copy), 0); // NOLINT(cert-env33-c)
    assert_ok(authority_open(b, &keys, NOW, &c->b, &err), &err);
    c->withdrawn = json_object();
    *state = c;
    return 0;
}

static int tear_down(void **state)
{
    struct copies *c = *state;
    authority_done(&c->a);
    authority_done(&c->b);
    json_decref(c->withdrawn);
    remove_tree(c->home);
    free(c);
    return 0;
}

/* Checks the roster of copy b against a cluster that holds that of copy a. */
static int check(const struct copies *c, bool sends_ancestors, struct err *err)
{
    _cleanup_json_ json_t *ancestors = sends_ancestors ? lineage_get_ancestors(&c->b) : NULL;
    return succession_check(c->a.roster, c->b.roster, ancestors, c->withdrawn, err);
}

static void an_outdated_copy_cannot_undo_a_removal(void **state)
{
    struct copies *c = *state;
    struct err err = {0};
    change(&c->a, (struct roster_change){.remove = "eve"});
    succession_record(c->withdrawn, c->b.roster, c->a.roster);
    change(&c->b, (struct roster_change){0});
    assert_err(check(c, false, &err), &err, ERR_CONFLICT, "was not derived");
    change(&c->b, (struct roster_change){0});
    assert_err(check(c, true, &err), &err, ERR_CONFLICT, "was not derived");
    assert_err(check(c, false, &err), &err, ERR_CONFLICT, "restore the removed key of user eve");
    assert_err(sync_with(&c->b, &c->a, SYNC_KEEP_CHANGES, &err), &err, ERR_CONFLICT,
               "roster reset");

    assert_ok(sync_with(&c->b, &c->a, SYNC_DISCARD_CHANGES, &err), &err);
    assert_string_equal(c->b.roster_text, c->a.roster_text);
    change(&c->b, (struct roster_change){0});
    assert_ok(check(c, true, &err), &err);
}

static void a_role_returns_only_on_purpose(void **state)
{
    struct copies *c = *state;
    struct err err = {0};
    set_roles(&c->a, "eve", ROLE_OPERATOR);
    succession_record(c->withdrawn, c->b.roster, c->a.roster);
    assert_ok(sync_with(&c->b, &c->a, SYNC_KEEP_CHANGES, &err), &err);
    set_roles(&c->b, "eve", ROLE_OPERATOR | ROLE_APPROVER);
    assert_ok(check(c, false, &err), &err);
    add_user(c, &c->b, "fay", ROLE_VIEWER);
    assert_ok(check(c, true, &err), &err);
    assert_err(check(c, false, &err), &err, ERR_CONFLICT, "a removed role of user eve");
}

static void only_a_roster_of_known_admins_is_taken(void **state)
{
    struct copies *c = *state;
    struct err err = {0};
    _cleanup_(freep) char *key = xasprintf("%s/eve.key", c->home);
    _cleanup_(freep) char *certificate = xasprintf("%s/eve.pem", c->home);
    set_roles(&c->a, "eve", ROLE_ADMIN);
    assert_ok(authority_roster_change(
                  &c->a, &(struct roster_change){.remove = "admin"},
                  &(struct admin_request){.key = key, .certificate = certificate}, NOW, &err),
              &err);
    reload(&c->a);
    assert_err(sync_with(&c->b, &c->a, SYNC_KEEP_CHANGES, &err), &err, ERR_UNAUTHENTICATED,
               "not signed by enough");
    assert_int_equal(c->b.roster->version, 2);
}

static void a_change_in_the_same_directory_is_not_overwritten(void **state)
{
    struct copies *c = *state;
    _cleanup_(authority_done) struct authority other = {0};
    struct err err = {0};
    assert_ok(authority_open(c->a.directory, &keys, NOW, &other, &err), &err);
    change(&c->a, (struct roster_change){.remove = "eve"});
    assert_ok(authority_renew_crl(&c->a, NOW, &err), &err);
    assert_err(authority_roster_change(&other, &(struct roster_change){0}, &admin, NOW, &err), &err,
               ERR_CONFLICT, "another command");
    assert_err(authority_renew_crl(&other, NOW, &err), &err, ERR_CONFLICT, "another command");
}

static void invited_admins_cannot_meet_the_threshold(void **state)
{
    struct copies *c = *state;
    struct err err = {0};
    struct roster_person invited = {.name = "carla", .roles = ROLE_ADMIN};
    roster_make_placeholder_key(invited.name, invited.key);
    change(&c->a, (struct roster_change){.person = &invited});
    assert_int_equal(authority_count_signers(&c->a, c->a.roster), 1);
    assert_err(
        authority_roster_change(&c->a, &(struct roster_change){.threshold = 2}, &admin, NOW, &err),
        &err, ERR_CONFLICT, "nobody could change this roster again");
    assert_ok(authority_roster_free(&c->a, &err), &err);
}

static void revoke_user(struct authority *a, const char *name)
{
    struct err err = {0};
    unsigned n;
    assert_ok(authority_revoke_named(a, name, true, NOW, &n, &err), &err);
    assert_int_equal(n, 1);
}

static void a_reset_does_not_wait_for_the_merge_of_the_lists(void **state)
{
    struct copies *c = *state;
    _cleanup_(authority_done) struct authority keyless = {0};
    struct err err = {0};
    add_user(c, &c->a, "fay", ROLE_VIEWER);
    revoke_user(&c->a, "fay");
    change(&c->b, (struct roster_change){0});
    revoke_user(&c->b, "eve");
    assert_ok(authority_open(c->b.directory, NULL, NOW, &keyless, &err), &err);
    assert_ok(sync_with(&keyless, &c->a, SYNC_DISCARD_CHANGES, &err), &err);
    assert_string_equal(keyless.roster_text, c->a.roster_text);
    assert_string_equal(keyless.crl, c->b.crl);

    reload(&c->b);
    assert_ok(sync_with(&c->b, &c->a, SYNC_KEEP_CHANGES, &err), &err);
    assert_true(anchor_person_revoked_at(c->b.anchor, "eve") > 0);
    assert_true(anchor_person_revoked_at(c->b.anchor, "fay") > 0);
}

/* Makes eve a second admin, and requires both signatures. */
static void require_two_admins(struct copies *c)
{
    struct err err = {0};
    _cleanup_(freep) char *key = xasprintf("%s/eve.key", c->home);
    _cleanup_(freep) char *certificate = xasprintf("%s/eve.pem", c->home);
    const struct admin_request eve = {.key = key, .certificate = certificate};
    set_roles(&c->a, "eve", ROLE_ADMIN);
    change(&c->a, (struct roster_change){.threshold = 2});
    assert_ok(authority_roster_sign(&c->a, &eve, NOW, &err), &err);
    reload(&c->a);
    assert_int_equal(c->a.roster->threshold, 2);
}

static void no_needed_signer_can_be_revoked(void **state)
{
    struct copies *c = *state;
    struct err err = {0};
    unsigned n;
    _cleanup_(freep) char *certificate = xasprintf("%s/eve.pem", c->home);
    require_two_admins(c);
    assert_err(authority_revoke_named(&c->a, "admin", true, NOW, &n, &err), &err, ERR_CONFLICT,
               "skein user remove admin");
    assert_err(authority_revoke_named(&c->a, "eve", true, NOW, &n, &err), &err, ERR_CONFLICT,
               "skein user remove eve");
    assert_err(authority_revoke(&c->a, certificate, NOW, &err), &err, ERR_CONFLICT,
               "skein user remove eve");
    reload(&c->a);
    assert_string_equal(c->a.crl, c->b.crl);
}

static void a_reset_repairs_a_directory_that_has_revoked_its_signer(void **state)
{
    struct copies *c = *state;
    _cleanup_(authority_done) struct authority stuck = {0};
    struct err err = {0};
    _cleanup_(freep) char *key = xasprintf("%s/eve.key", c->home);
    _cleanup_(freep) char *certificate = xasprintf("%s/eve.pem", c->home);
    const struct admin_request eve = {.key = key, .certificate = certificate};
    const char *directory = c->b.directory;
    set_roles(&c->a, "eve", ROLE_ADMIN);
    assert_ok(authority_roster_change(&c->a, &(struct roster_change){0}, &eve, NOW, &err), &err);
    reload(&c->a);
    revoke_user(&c->b, "eve");
    assert_ok(file_write_world_readable_in_dir(directory, "roster.json", c->a.roster_text, &err),
              &err);
    assert_err(authority_open(directory, NULL, NOW, &stuck, &err), &err, ERR_UNAUTHENTICATED,
               "skein roster reset");
    assert_ok(authority_open_for_sync(directory, NULL, SYNC_DISCARD_CHANGES, NOW, &stuck, &err),
              &err);
    assert_err(sync_with(&stuck, &c->a, SYNC_DISCARD_CHANGES, &err), &err, ERR_UNAUTHENTICATED,
               "copy roster.json and crl.pem");

    change(&c->a, (struct roster_change){.remove = "eve"});
    assert_ok(sync_with(&stuck, &c->a, SYNC_DISCARD_CHANGES, &err), &err);
    assert_string_equal(stuck.roster_text, c->a.roster_text);
    assert_true(anchor_person_revoked_at(stuck.anchor, "eve") > 0);
}

static void too_few_admins_for_the_threshold_get_advice(void **state)
{
    struct copies *c = *state;
    struct err err = {0};
    require_two_admins(c);
    assert_err(
        authority_roster_change(&c->a, &(struct roster_change){.remove = "eve"}, &admin, NOW, &err),
        &err, ERR_INVALID, "skein roster set --threshold 1");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_outdated_copy_cannot_undo_a_removal),
        TEST(a_role_returns_only_on_purpose),
        TEST(only_a_roster_of_known_admins_is_taken),
        TEST(a_change_in_the_same_directory_is_not_overwritten),
        TEST(invited_admins_cannot_meet_the_threshold),
        TEST(a_reset_does_not_wait_for_the_merge_of_the_lists),
        TEST(no_needed_signer_can_be_revoked),
        TEST(a_reset_repairs_a_directory_that_has_revoked_its_signer),
        TEST(too_few_admins_for_the_threshold_get_advice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
