/* Groups of voters, one after the other: whom a host follows, and whom not. */
#include "tests/lib/test.h"

#include <stdio.h>
#include <string.h>

#include "agent/core/voters/voter_history.h"

/* A voucher is "HOST" and the digest; in place of a signature nobody here writes another's name,
 * unless it says so. */
static bool holds(void *arg, const uint8_t digest[HASH_SIZE], const char *host,
                  const uint8_t *document, size_t len)
{
    size_t name = strlen(host);
    ++*(unsigned *)arg;
    return len == name + HASH_SIZE && memcmp(document, host, name) == 0 &&
           memcmp(document + name, digest, HASH_SIZE) == 0;
}

static unsigned judged;
static const struct voter_history_judge judge = {&judged, holds};

static void vouch(Skein__VoterGroups *lineage, const char *host)
{
    struct voter_group g;
    uint8_t document[64 + HASH_SIZE], digest[HASH_SIZE];
    voter_history_newest(lineage, &g);
    group_digest(&g, digest);
    memcpy(document, host, strlen(host));
    memcpy(document + strlen(host), digest, HASH_SIZE);
    voter_history_vouch(lineage, host, document, strlen(host) + HASH_SIZE);
}

static struct voter_group first_group(const char *a, const char *b, const char *c)
{
    const char *const hosts[] = {a, b, c};
    struct voter_group g;
    struct err err = {0};
    assert_ok(group_first(hosts, 3, &g, &err), &err);
    return g;
}

static struct voter_group founded(void)
{
    struct voter_group g = first_group("a", "b", "c");
    for (size_t i = 0; i < 3; i++)
        g.voters[i].store = 1 + i;
    return g;
}

/* The next group, with those who vouch for it. */
static void go_on(Skein__VoterGroups *lineage, const char *add, const char *remove,
                  const char *const by[], size_t n)
{
    struct voter_group g, next;
    struct err err = {0};
    voter_history_newest(lineage, &g);
    assert_ok(group_next(&g, add, 9, remove, "why", &next, &err), &err);
    next.index = 10 * next.number;
    next.term = next.number;
    voter_history_add(lineage, &next);
    for (size_t i = 0; i < n; i++)
        vouch(lineage, by[i]);
}

#define GO_ON(lineage, add, remove, ...)                                                           \
    go_on(lineage, add, remove, (const char *const[]){__VA_ARGS__},                                \
          sizeof((const char *const[]){__VA_ARGS__}) / sizeof(char *))

static uint64_t newest(const Skein__VoterGroups *lineage)
{
    return lineage->groups[lineage->n_groups - 1]->number;
}

/* A host that was away for long goes from group to group, also where nobody is left whom it knew.
 */
static void the_way_from_group_to_group(void **state _unused_)
{
    struct voter_group g = founded();
    Skein__VoterGroups *own = voter_history_new(&g), *said = voter_history_new(&g);
    GO_ON(said, "d", "a", "b", "c");
    GO_ON(said, "e", "b", "c", "d");
    GO_ON(said, "f", "c", "d", "e", "f");
    assert_int_equal(voter_history_follow(own, said, &judge), 3);
    assert_int_equal(newest(own), 4);
    assert_int_equal(voter_history_follow(own, said, &judge), 0);
    voter_history_free(own);

    own = voter_history_new(&g); /* one who tells the later part alone cannot be followed */
    Skein__VoterGroups *late = voter_history_since(said, 3);
    assert_int_equal(late->n_groups, 2);
    assert_int_equal(voter_history_follow(own, late, &judge), 0);
    voter_history_free(late);
    voter_history_free(own);
    voter_history_free(said);
}

/* One voter that lies, with one that has lost its store and says nothing; with hosts that never
 * voted; with others' words for another group; or with its own word twice. */
static void a_single_liar_is_not_followed(void **state _unused_)
{
    struct voter_group g = founded();
    Skein__VoterGroups *own = voter_history_new(&g), *said = voter_history_new(&g),
                       *true_one = voter_history_new(&g);
    GO_ON(said, "x", "a", "c", "x", "y", "z");
    assert_int_equal(voter_history_follow(own, said, &judge), 0);
    GO_ON(true_one, "d", "a", "b", "c");
    const Skein__Voucher *b = true_one->groups[1]->vouchers[0];
    assert_string_equal(b->host, "b");
    voter_history_vouch(said, "b", b->document.data, b->document.len);
    assert_int_equal(voter_history_follow(own, said, &judge), 0);
    const Skein__Voucher *c = said->groups[1]->vouchers[0];
    assert_false(voter_history_vouch(said, "c", c->document.data, c->document.len));
    voter_history_vouch(said, "a", c->document.data, c->document.len);
    assert_int_equal(voter_history_follow(own, said, &judge), 0);
    assert_int_equal(newest(own), 1);
    assert_int_equal(voter_history_follow(own, true_one, &judge), 1);
    voter_history_free(own);
    voter_history_free(said);
    voter_history_free(true_one);
}

/* Two voters at once, or a majority that was never asked: not even their voters may name that. */
static void what_may_not_follow_is_not_followed(void **state _unused_)
{
    struct voter_group g = founded(), next;
    struct err err = {0};
    Skein__VoterGroups *own = voter_history_new(&g), *said = voter_history_new(&g);
    assert_ok(group_next(&g, "d", 9, "a", "", &next, &err), &err);
    snprintf(next.voters[0].host, sizeof next.voters[0].host, "aa"); /* b */
    voter_history_add(said, &next);
    vouch(said, "a");
    vouch(said, "b");
    vouch(said, "c");
    assert_int_equal(voter_history_follow(own, said, &judge), 0);
    voter_history_free(own);
    voter_history_free(said);
}

/* With nothing but a configuration: all of the first voters vouch for the first group, most of a
 * later one's for that; and only where it is of the hosts that are configured. */
static void a_configuration_is_enough_to_begin(void **state _unused_)
{
    struct voter_group g = founded(), configured = first_group("c", "a", "b");
    Skein__VoterGroups *said = voter_history_new(&g), *root;
    vouch(said, "a");
    vouch(said, "b");
    assert_null(
        voter_history_root(&configured, said, &judge)); /* there may be another one, with c */
    vouch(said, "c");
    GO_ON(said, "d", "a", "b", "c");
    root = voter_history_root(&configured, said, &judge);
    assert_non_null(root);
    assert_int_equal(newest(root), 2);
    voter_history_free(root);
    configured = first_group("b", "c", "d");
    root = voter_history_root(&configured, said, &judge);
    assert_int_equal(root->n_groups, 1);
    assert_int_equal(newest(root), 2);
    voter_history_free(root);
    configured = first_group("b", "c", "x");
    assert_null(voter_history_root(&configured, said, &judge));
    voter_history_free(said);
}

static void a_revoked_founder_does_not_keep_new_hosts_out(void **state _unused_)
{
    struct voter_group g = founded(), configured = first_group("a", "b", "c");
    Skein__VoterGroups *said = voter_history_new(&g);
    vouch(said, "a");
    vouch(said, "b");
    voter_history_vouch(said, "c", (const uint8_t *)"revoked", 7);
    assert_null(voter_history_root(&configured, said, &judge));
    GO_ON(said, "d", "c", "a", "b");
    Skein__VoterGroups *root = voter_history_root(&configured, said, &judge);
    assert_non_null(root);
    assert_int_equal(newest(root), 2);
    voter_history_free(root);
    voter_history_free(said);
}

static void words_are_gathered(void **state _unused_)
{
    struct voter_group g = founded();
    Skein__VoterGroups *one = voter_history_new(&g), *other = voter_history_new(&g);
    GO_ON(one, "d", "a", "b");
    GO_ON(other, "d", "a", "c", "x");
    assert_false(voter_history_vouched(one, &g));
    assert_true(voter_history_merge(one, other, &judge));
    assert_true(voter_history_vouched(one, &g));
    assert_true(voter_history_has_voucher(one, "c") && !voter_history_has_voucher(one, "x"));
    judged = 0;
    assert_false(
        voter_history_merge(one, other, &judge)); /* nothing new, and no signature looked at */
    assert_int_equal(judged, 0);
    voter_history_free(one);
    voter_history_free(other);
}

static void what_is_read_is_what_was_written(void **state _unused_)
{
    struct voter_group g = founded(), read;
    Skein__VoterGroups *lineage = voter_history_new(&g), *copy = NULL;
    struct err err = {0};
    size_t len;
    for (int i = 0; i < VOTER_HISTORY_MAX + 5; i++)
        GO_ON(lineage, i % 2 == 0 ? "d" : "a", i % 2 == 0 ? "a" : "d", "b", "c");
    assert_int_equal(lineage->n_groups, VOTER_HISTORY_MAX);
    assert_int_equal(newest(lineage), VOTER_HISTORY_MAX + 6);
    _cleanup_(freep) uint8_t *bytes = voter_history_pack(lineage, &len);
    assert_ok(voter_history_unpack(bytes, len, &copy, &err), &err);
    voter_history_newest(lineage, &g);
    voter_history_newest(copy, &read);
    assert_true(group_same(&g, &read));
    assert_true(voter_history_has_voucher(copy, "b"));
    voter_history_free(copy);
    for (size_t cut = 0; cut < len; cut += 7) { /* nothing that is cut short is believed */
        copy = NULL;
        if (voter_history_unpack(bytes, cut, &copy, &err) >= 0)
            assert_true(copy->n_groups < lineage->n_groups);
        voter_history_free(copy);
    }
    lineage->groups[3]->number = 1;
    free(bytes);
    bytes = voter_history_pack(lineage, &len);
    assert_true(voter_history_unpack(bytes, len, &copy, &err) < 0);
    voter_history_free(lineage);
}

static void an_invalid_voucher_is_replaced_by_a_valid_one(void **state _unused_)
{
    struct voter_group g = founded();
    _cleanup_(voter_history_freep) Skein__VoterGroups *stale = voter_history_new(&g);
    _cleanup_(voter_history_freep) Skein__VoterGroups *fresh = voter_history_new(&g);
    vouch(stale, "a");
    vouch(fresh, "a");
    assert_false(voter_history_is_stale(stale, "a", &judge));
    voter_history_replace(stale, "a", (const uint8_t *)"revoked", 7);
    assert_true(voter_history_is_stale(stale, "a", &judge));
    assert_false(voter_history_merge(fresh, stale, &judge));
    assert_false(voter_history_is_stale(fresh, "a", &judge));
    assert_true(voter_history_merge(stale, fresh, &judge));
    assert_false(voter_history_is_stale(stale, "a", &judge));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_way_from_group_to_group),
        cmocka_unit_test(a_single_liar_is_not_followed),
        cmocka_unit_test(what_may_not_follow_is_not_followed),
        cmocka_unit_test(a_configuration_is_enough_to_begin),
        cmocka_unit_test(a_revoked_founder_does_not_keep_new_hosts_out),
        cmocka_unit_test(words_are_gathered),
        cmocka_unit_test(an_invalid_voucher_is_replaced_by_a_valid_one),
        cmocka_unit_test(what_is_read_is_what_was_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
