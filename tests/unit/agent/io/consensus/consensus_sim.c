/* Consensus under random schedules, of voters that stay the same: see voters_world.h.
 *
 * Each schedule follows from its seed. SKEIN_SEED=N runs that one alone, SKEIN_RUNS=N so many. */
#include "tests/lib/voters_world.h"

/* With all of them up and connected, agreement must come within a bound, and a new entry with it.
 */
static void converge(struct world *w)
{
    heal(w);
    w->loss_percent = w->twice_percent = 0;
    w->delay_ms = 5;
    for (size_t i = 0; i < w->n; i++) {
        w->nodes[i].slow_until = 0;
        if (w->nodes[i].c == NULL)
            start(&w->nodes[i]);
    }
    uint64_t until = w->now + 60 * ELECTION_MS;
    size_t acked = w->n_acked;
    while (w->now < until && !(w->n_acked > acked && has_leader(w) && all_alike(w))) {
        step(w);
        if (w->n_acked == acked && w->now % 50 == 0)
            propose(w);
    }
    if (w->now >= until)
        BROKEN(w, "no agreement after all is well");
    for (size_t i = 0; i < w->n; i++)
        check_acked(&w->nodes[i]);
}

struct totals {
    size_t acked, unknown, restores, crashes, elections;
};

static void run_schedule(uint64_t seed, struct totals *t)
{
    struct world *w = world_new(seed, seed % 3 == 0 ? 5 : 3);
    w->loss_percent = (unsigned)rnd(w, 4) * 5;
    w->twice_percent = (unsigned)rnd(w, 3) * 10;
    w->delay_ms = 2 + (unsigned)rnd(w, 3) * 15;
    w->entry_bytes = rnd(w, 8) == 0 ? 70000 : 0; /* three of them go in parts */
    uint64_t until = 3000;
    unsigned every = 20 + (unsigned)rnd(w, 200), busy = 2 + (unsigned)rnd(w, 30);
    while (w->now < until) {
        step(w);
        if (rnd(w, busy) == 0)
            propose(w);
        if (rnd(w, every) == 0)
            trouble(w);
    }
    converge(w);
    t->acked += w->n_acked;
    t->unknown += w->n_unknown;
    t->restores += w->n_restores;
    t->crashes += w->n_crashes;
    t->elections += w->n_elections;
    world_free(w);
}

static void test_random_schedules(void **state _unused_)
{
    uint64_t first = setting("SKEIN_SEED", 1);
    uint64_t runs = setting("SKEIN_RUNS", getenv("SKEIN_SEED") != NULL ? 1 : 1000);
    struct totals t = {0};
    for (uint64_t seed = first; seed < first + runs; seed++)
        run_schedule(seed, &t);
    print_message("%llu schedules: %zu acknowledged, %zu unknown, %zu elections, %zu crashes,"
                  " %zu restores\n",
                  (unsigned long long)runs, t.acked, t.unknown, t.elections, t.crashes, t.restores);
}

/* ---- single situations ---- */

static void test_a_leader_dies(void **state _unused_)
{
    uint64_t total = 0, worst = 0;
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct world *w = world_new(seed, 3);
        struct node *leader = wait_for_leader(w, 20 * ELECTION_MS);
        propose_some(w, 3);
        crash(leader);
        uint64_t at = w->now;
        wait_for_leader(w, 20 * ELECTION_MS);
        total += w->now - at;
        worst = MAX(worst, w->now - at);
        converge(w);
        world_free(w);
    }
    print_message("a new leader after %.1f election timeouts on average, %.1f at worst\n",
                  (double)total / 200 / ELECTION_MS, (double)worst / ELECTION_MS);
    assert_true(total < 200 * ELECTION_MS * 3 / 2); /* two, where votes are refused for the dead */
}

static struct consensus_status status_of(const struct node *n)
{
    struct consensus_status s;
    voter_groups_status(n->c, &s);
    return s;
}

/* Who stood still himself does not take the others for silent: a follower goes on knowing its
 * leader, and the leader does not give up. */
static void test_a_standstill_is_no_silence(void **state _unused_)
{
    for (uint64_t seed = 1; seed <= 50; seed++) {
        struct world *w = world_new(seed, 3);
        struct node *leader = wait_for_leader(w, 20 * ELECTION_MS);
        run_for(w, ELECTION_MS);
        uint64_t term = status_of(leader).term;
        for (size_t i = 0; i < w->n; i++) {
            struct node *n = &w->nodes[i];
            n->stopped_until = w->now + (n == leader ? ELECTION_MS * 3 / 4 : 5 * ELECTION_MS);
            unsigned before = n->n_leaderless;
            run_for(w, 10 * ELECTION_MS);
            assert_int_equal(n->n_leaderless, before);
            assert_true(leader->leader);
            assert_int_equal(status_of(n).term, term);
        }
        world_free(w);
    }
}

/* Cut off from the majority, a leader steps down and acknowledges nothing more. */
static void test_a_leader_without_majority_steps_down(void **state _unused_)
{
    struct world *w = world_new(5, 3);
    struct node *leader = wait_for_leader(w, 20 * ELECTION_MS);
    propose_some(w, 3);
    run_for(w, ELECTION_MS); /* what else was proposed is answered */
    size_t acked = w->n_acked;
    for (size_t i = 0; i < w->n; i++)
        w->cut[i][leader->n] = w->cut[leader->n][i] = true;
    uint64_t value = ++w->next_value;
    struct err err;
    assert_ok(voter_groups_propose(leader->c, &value, sizeof value, on_proposed, w, &err), &err);
    run_for(w, 5 * ELECTION_MS);
    assert_false(leader->leader);
    assert_int_equal(w->n_acked, acked);
    assert_int_equal(w->n_unknown, 1);
    assert_err(voter_groups_propose(leader->c, &value, sizeof value, NULL, NULL, &err), &err,
               ERR_NOT_LEADER, "leader is unknown");
    converge(w);
    assert_false(w->acked[value]);
    world_free(w);
}

/* The disks of all voters that are left stand still for long, as somebody holds them. Nobody can be
 * elected meanwhile, nor does anybody wait: then it takes no longer than ever, and the terms have
 * not run away. */
static void test_disks_that_stand_still(void **state _unused_)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct world *w = world_new(seed, seed % 2 == 0 ? 3 : 5);
        struct node *leader = wait_for_leader(w, 20 * ELECTION_MS);
        run_for(w, ELECTION_MS);
        uint64_t term = status_of(leader).term, held = w->now + 50 * ELECTION_MS;
        crash(leader);
        for (size_t i = 0; i < w->n; i++)
            w->nodes[i].disk.held_until = held;
        run_for(w, 50 * ELECTION_MS - 1);
        assert_false(has_leader(w));
        struct node *next = wait_for_leader(w, 10 * ELECTION_MS);
        assert_in_range(status_of(next).term, term + 1, term + 6);
        converge(w);
        world_free(w);
    }
}

/* It was cut off with an entry of its own, and is heard again before it hears: the others must not
 * wait for it, nor it disturb them. */
static void test_a_deposed_leader_that_is_deaf(void **state _unused_)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct world *w = world_new(seed, seed % 2 == 0 ? 3 : 5);
        struct node *old = wait_for_leader(w, 20 * ELECTION_MS);
        propose_some(w, 1);
        for (size_t i = 0, left = w->n / 2 + 1; left > 0; i++) {
            if (i == old->n)
                continue;
            w->cut[i][old->n] = w->cut[old->n][i] = true;
            left--;
        }
        propose(w);
        run_for(w, 1 + rnd(w, 10 * ELECTION_MS));
        for (size_t i = 0; i < w->n; i++)
            w->cut[old->n][i] = false;
        propose_some(w, 3);
        converge(w);
        world_free(w);
    }
}

/* With one that was down while the others went on, and then lost their leader, there are just
 * enough: it cannot lead, and has to vote. */
static void test_an_outdated_voter_makes_the_majority(void **state _unused_)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct world *w = world_new(seed, 3);
        struct node *leader = wait_for_leader(w, 20 * ELECTION_MS);
        struct node *outdated = &w->nodes[(leader->n + 1 + rnd(w, 2)) % 3];
        crash(outdated);
        propose_some(w, 1 + rnd(w, 30));
        crash(leader);
        run_for(w, rnd(w, 10 * ELECTION_MS));
        assert_false(has_leader(w));
        start(outdated);
        propose_some(w, 3);
        assert_false(outdated->leader);
        converge(w);
        world_free(w);
    }
}

/* A laggard behind the compacted log gets the snapshot, in parts when it is large. */
static void lag(unsigned entry_bytes, size_t entries, unsigned loss_percent)
{
    struct world *w = world_new(9, 3);
    w->entry_bytes = entry_bytes;
    struct node *leader = wait_for_leader(w, 20 * ELECTION_MS);
    struct node *laggard = &w->nodes[(leader->n + 1) % 3];
    crash(laggard);
    propose_some(w, entries);
    run_for(w, ELECTION_MS); /* the log grows no more */
    w->loss_percent = loss_percent;
    start(laggard);
    run_for(w, 20 * ELECTION_MS);
    assert_int_equal(w->n_restores, 1 + (laggard->disk.on_disk.snapshot.index == 0));
    assert_int_equal(laggard->log_n, leader->log_n);
    converge(w);
    world_free(w);
}

static void test_a_laggard_gets_the_snapshot(void **state _unused_)
{
    lag(0, 100, 0);
}

/* Delivers messages in order, as TCP does. Each part that overtakes another costs a timeout. */
static uint64_t arrival_in_order(struct world *w, size_t from, size_t to)
{
    uint64_t due = w->now + 1 + rnd(w, w->delay_ms);
    for (const struct letter *l = w->letters; l != NULL; l = l->next)
        if (l->from == from && l->to == to)
            due = MAX(due, l->due + 1);
    return due;
}

static void test_large_entries_are_compacted_early(void **state _unused_)
{
    struct world *w = world_new(9, 3);
    w->arrival = arrival_in_order;
    w->default_log = true;
    for (size_t i = 0; i < 3; i++) {
        crash(&w->nodes[i]);
        start(&w->nodes[i]);
    }
    wait_for_leader(w, 20 * ELECTION_MS);
    propose_some(w, 10);
    assert_int_equal(w->nodes[0].disk.on_disk.snapshot.index, 0);
    w->entry_bytes = 32 << 10;
    propose_some(w, 60);
    w->entry_bytes = 0;
    run_for(w, 2 * ELECTION_MS);
    for (size_t i = 0; i < 3; i++) { /* a voter that received the snapshot has no entries */
        assert_int_not_equal(w->nodes[i].disk.on_disk.snapshot.index, 0);
        assert_in_range(w->nodes[i].disk.on_disk.n_entries, 0, 8);
    }
    converge(w);
    world_free(w);
}

/* A state of 2 MB, with loss: parts are sent again. */
static void test_a_large_snapshot_goes_in_parts(void **state _unused_)
{
    struct world *w = world_new(3, 3);
    struct node *leader = wait_for_leader(w, 20 * ELECTION_MS);
    struct node *laggard = &w->nodes[(leader->n + 1) % 3];
    crash(laggard);
    propose_some(w, 2);
    for (size_t i = 0; i < 3; i++) { /* the state grows by records that agree everywhere */
        struct node *n = &w->nodes[i];
        for (size_t k = 0; n != laggard && k < 90000; k++)
            add_record(n, n->log[n->log_n - 1]);
    }
    propose_some(w, 30);
    w->loss_percent = 10;
    start(laggard);
    for (int i = 0; i < 400 && w->n_restores == 0; i++)
        run_for(w, ELECTION_MS);
    assert_int_equal(w->n_restores, 1);
    w->loss_percent = 0;
    run_for(w, 20 * ELECTION_MS);
    assert_int_equal(laggard->log_n, leader->log_n);
    world_free(w);
}

static void test_a_large_image_is_packed_while_entries_are_applied(void **state _unused_)
{
    struct world *w = world_new(3, 3);
    struct node *leader = wait_for_leader(w, 20 * ELECTION_MS);
    struct node *follower = &w->nodes[(leader->n + 1) % 3];
    propose_some(w, 2);
    run_for(w, ELECTION_MS);
    for (struct node *n = w->nodes; n < w->nodes + 3; n++)
        for (size_t k = 0; k < 50000; k++)
            add_record(n, n->log[n->log_n - 1]);
    for (int i = 0; i < 1000 && (follower->image.n_packed < 2 || follower->image.done == NULL); i++)
        propose_some(w, 1);
    assert_int_equal(follower->image.n_packed, 2);
    crash(follower); /* it returns with the second image, and without the third */
    start(follower);
    run_for(w, 20 * ELECTION_MS);
    assert_true(leader->leader);
    assert_int_equal(follower->log_n, leader->log_n);
    assert_memory_equal(follower->log, leader->log, leader->log_n * sizeof *leader->log);
    world_free(w);
}

static void test_voters_survive_failed_images(void **state _unused_)
{
    struct world *w = world_new(3, 3);
    struct node *leader = wait_for_leader(w, 20 * ELECTION_MS);
    struct node *follower = &w->nodes[(leader->n + 1) % 3];
    struct node *laggard = &w->nodes[(leader->n + 2) % 3];
    propose_some(w, 2);
    run_for(w, ELECTION_MS);
    for (struct node *n = w->nodes; n < w->nodes + 3; n++) {
        for (size_t k = 0; k < 50000; k++)
            add_record(n, n->log[n->log_n - 1]);
        err_set(&n->image.outcome, ERR_UNAVAILABLE, "the child was killed");
    }
    crash(laggard);
    for (int i = 0; i < 2000 && leader->image.n_packed < 2; i++)
        propose_some(w, 1);
    assert_int_equal(leader->image.n_packed, 2);
    assert_int_not_equal(follower->image.n_packed, 0);
    assert_true(leader->leader);

    /* The disk still has the whole state. */
    crash(follower);
    start(follower);
    start(laggard);
    run_for(w, 10 * ELECTION_MS);
    assert_int_equal(follower->log_n, leader->log_n);

    /* The voter that lags gets an image although nothing more is proposed. */
    for (struct node *n = w->nodes; n < w->nodes + 3; n++)
        n->image.outcome.code = ERR_OK;
    run_for(w, 60000);
    assert_int_equal(laggard->log_n, leader->log_n);
    assert_memory_equal(laggard->log, leader->log, leader->log_n * sizeof *leader->log);
    world_free(w);
}

static void test_large_entries_go_in_parts(void **state _unused_)
{
    struct world *w = world_new(4, 3);
    w->arrival = arrival_in_order;
    wait_for_leader(w, 20 * ELECTION_MS);
    w->entry_bytes = CONSENSUS_ENTRY_MAX - 8;
    propose_some(w, 3);
    w->entry_bytes = 100000;
    propose_some(w, 10);
    converge(w);
    world_free(w);
}

/* libraft 0.15 alone commits nothing as long as entries keep coming. */
static void test_a_steady_stream_commits(void **state _unused_)
{
    struct world *w = world_new(6, 3);
    struct node *leader = wait_for_leader(w, 20 * ELECTION_MS);
    size_t before = w->n_acked;
    for (int i = 0; i < 500; i++) {
        uint64_t value = ++w->next_value;
        struct err err;
        assert_ok(voter_groups_propose(leader->c, &value, sizeof value, on_proposed, w, &err),
                  &err);
        step(w);
    }
    assert_true(w->n_acked - before > 400);
    run_for(w, 100);
    assert_int_equal(w->n_acked - before, 500);
    world_free(w);
}

static void test_leadership_is_handed_over(void **state _unused_)
{
    struct world *w = world_new(8, 3);
    struct node *leader = wait_for_leader(w, 20 * ELECTION_MS);
    struct node *other = &w->nodes[(leader->n + 2) % 3];
    propose_some(w, 3);
    struct err err;
    assert_err(voter_groups_transfer(other->c, NULL, &err), &err, ERR_NOT_LEADER, names[leader->n]);
    assert_err(voter_groups_transfer(leader->c, "hv9", &err), &err, ERR_INVALID,
               "not one of the other voters");
    assert_ok(voter_groups_transfer(leader->c, names[other->n], &err), &err);
    run_for(w, ELECTION_MS);
    assert_true(other->leader);
    assert_false(leader->leader);
    struct consensus_status s;
    voter_groups_status(leader->c, &s);
    assert_string_equal(s.leader_host, names[other->n]);
    converge(w);
    world_free(w);
}

static void test_one_voter_is_enough_for_one(void **state _unused_)
{
    struct world *w = world_new(2, 1);
    wait_for_leader(w, 10);
    propose_some(w, 40);
    crash(&w->nodes[0]);
    start(&w->nodes[0]);
    wait_for_leader(w, 10);
    check_acked(&w->nodes[0]);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_leader_dies),
        cmocka_unit_test(test_a_standstill_is_no_silence),
        cmocka_unit_test(test_a_leader_without_majority_steps_down),
        cmocka_unit_test(test_disks_that_stand_still),
        cmocka_unit_test(test_a_deposed_leader_that_is_deaf),
        cmocka_unit_test(test_an_outdated_voter_makes_the_majority),
        cmocka_unit_test(test_a_laggard_gets_the_snapshot),
        cmocka_unit_test(test_large_entries_are_compacted_early),
        cmocka_unit_test(test_a_large_image_is_packed_while_entries_are_applied),
        cmocka_unit_test(test_a_large_snapshot_goes_in_parts),
        cmocka_unit_test(test_voters_survive_failed_images),
        cmocka_unit_test(test_large_entries_go_in_parts),
        cmocka_unit_test(test_a_steady_stream_commits),
        cmocka_unit_test(test_leadership_is_handed_over),
        cmocka_unit_test(test_one_voter_is_enough_for_one),
        cmocka_unit_test(test_random_schedules),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
