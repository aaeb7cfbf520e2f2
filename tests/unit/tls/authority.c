/* Roots whose keys are encrypted, and kept elsewhere but for who needs them: they are replaced all
 * the same, whichever lies where while the admins sign. */
#include "tests/unit/tls/tls_fixture.h"

#include <sys/stat.h>

#include "tls/authority/authority_users.h"

#define SECRET "of the roots"

struct place {
    char directory[64];
    char *away; /* where keys are kept; owned */
};

static char *ask(void *user _unused_, const char *path _unused_)
{
    return xstrdup(SECRET);
}

static const struct pki_keys keys = {.ask = ask};

static void reopen(const struct place *p, const struct pki_keys *with, struct authority *a)
{
    struct err err = {0};
    authority_done(a);
    assert_ok(authority_open(p->directory, with, NOW, a, &err), &err);
}

static void sign_as_bob(const struct place *p, struct authority *a)
{
    struct err err = {0};
    _cleanup_(freep) char *key = xasprintf("%s/bob.key", p->away),
                          *crt = xasprintf("%s/bob.pem", p->away);
    assert_ok(authority_roster_sign(a, &(struct admin_request){.key = key, .certificate = crt}, NOW,
                                    &err),
              &err);
    assert_false(a->waits);
}

/* An authority whose roster two admins must sign. */
static void begin(struct place *p, struct authority *a)
{
    struct err err = {0};
    struct cluster cluster;
    struct admin_request admin = {.name = "admin"};
    snprintf(p->directory, sizeof p->directory, "/tmp/skein-authority-XXXXXX");
    assert_non_null(mkdtemp(p->directory));
    p->away = xasprintf("%s/away", p->directory);
    assert_int_equal(mkdir(p->away, 0700), 0);
    assert_ok(cluster_new("dc1", &cluster, &err), &err);
    assert_ok(authority_create(p->directory, &cluster, "admin", NULL,
                               &(struct authority_custody){.passphrase = SECRET}, NOW, &err),
              &err);
    reopen(p, &keys, a);
    struct person_request bob = {
        .name = "bob", .roles = ROLE_ADMIN, .days = 30, .by.name = "admin"};
    assert_ok(authority_issue_person(a, &bob, p->away, NOW, &err), &err);
    reopen(p, &keys, a);
    assert_ok(
        authority_roster_change(a, &(struct roster_change){.threshold = 2}, &admin, NOW, &err),
        &err);
    sign_as_bob(p, a);
    reopen(p, &keys, a);
    assert_ok(authority_replace_roots(a, &admin, NOW, &err), &err);
    assert_true(a->waits);
}

static void end(struct place *p, struct authority *a)
{
    authority_done(a);
    free(p->away);
    remove_tree(p->directory);
}

static void carry(const char *name, const char *from, const char *to)
{
    _cleanup_(freep) char *a = xasprintf("%s/%s", from, name), *b = xasprintf("%s/%s", to, name);
    assert_int_equal(rename(a, b), 0);
}

static void must_issue(const struct place *p, struct authority *a)
{
    struct err err = {0};
    struct pki_request request = {.name = "hv1", .days = 30};
    reopen(p, &keys, a);
    assert_true(a->overlap);
    assert_ok(authority_issue_agent(a, &request, p->away, NOW, &err), &err);
}

static void test_keys_that_are_away(void **state _unused_)
{
    static const char *const names[] = {"machines.key", "people.key", "machines.next.key",
                                        "people.next.key"};
    for (size_t n = 0; n <= ARRAY_SIZE(names); n += 2) { /* none, the old ones, all */
        struct place p;
        struct authority a = {0};
        struct err err = {0};
        begin(&p, &a);
        for (size_t i = 0; i < n; i++)
            carry(names[i], p.directory, p.away);
        reopen(&p, NULL, &a);
        sign_as_bob(&p, &a);
        reopen(&p, NULL, &a); /* the new roots are in force */
        assert_true(a.overlap);
        authority_done(&a);
        if (n == ARRAY_SIZE(names))
            assert_err(authority_open(p.directory, &keys, NOW, &a, &err), &err, ERR_NOT_FOUND,
                       "copy them back");
        else
            must_issue(&p, &a);
        for (size_t i = 0; i < n; i++)
            carry(names[i], p.away, p.directory);
        must_issue(&p, &a);
        must_issue(&p, &a);
        end(&p, &a);
    }
}

static int recover(const struct place *p, const char *name, msec now, struct authority *a,
                   struct err *err)
{
    _cleanup_(user_credentials_done) struct user_credentials user = {0};
    _cleanup_(freep) char *key = xasprintf("%s/new.key", p->away),
                          *crt = xasprintf("%s/new.pem", p->away);
    const struct person_request request = {.name = name, .roles = ROLE_ADMIN, .days = 30};
    assert_ok(authority_certify_user(a, &request, now, &user, err), err);
    assert_ok(file_write_key(key, user.key, 0600, FILE_ANY_GROUP, err), err);
    assert_ok(
        file_write(crt, user.certificate, strlen(user.certificate), 0644, FILE_ANY_GROUP, err),
        err);
    return authority_recover_admin(
        a, &user.person, &(struct admin_request){.key = key, .certificate = crt}, now, err);
}

static void the_root_counts_as_one_admin_of_the_previous_roster(void **state _unused_)
{
    struct place p;
    struct authority a = {0};
    struct err err = {0};
    begin(&p, &a);
    sign_as_bob(&p, &a);
    reopen(&p, &keys, &a);
    assert_false(a.roster->recovered);
    uint64_t version = a.roster->version;
    assert_ok(recover(&p, "admin", NOW, &a, &err), &err);
    assert_true(a.waits); /* the threshold is 2 */
    sign_as_bob(&p, &a);
    reopen(&p, &keys, &a);
    assert_int_equal(a.roster->version, version + 1);
    assert_true(a.roster->recovered);
    end(&p, &a);
}

static void a_sole_admin_renews_after_the_certificate_has_expired(void **state _unused_)
{
    const msec later = NOW + 400 * DAY;
    struct place p = {.directory = "/tmp/skein-authority-XXXXXX"};
    struct authority a = {0};
    struct user_credentials user = {0};
    struct err err = {0};
    struct cluster cluster;
    const struct admin_request admin = {.name = "admin"};
    assert_non_null(mkdtemp(p.directory));
    assert_ok(cluster_new("dc1", &cluster, &err), &err);
    assert_ok(authority_create(p.directory, &cluster, "admin", NULL, &(struct authority_custody){0},
                               NOW, &err),
              &err);
    assert_ok(authority_open(p.directory, &keys, later, &a, &err), &err);
    assert_ok(authority_renew_user(&a, "admin", 365, later, &user, &err), &err);
    assert_string_equal(user.person.key, a.roster->people[0].key);
    assert_null(user.key);
    assert_ok(authority_roster_change(&a, &(struct roster_change){0}, &admin, later, &err), &err);
    assert_false(a.waits);
    user_credentials_done(&user);
    end(&p, &a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_root_counts_as_one_admin_of_the_previous_roster),
        cmocka_unit_test(a_sole_admin_renews_after_the_certificate_has_expired),
        cmocka_unit_test(test_keys_that_are_away)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
