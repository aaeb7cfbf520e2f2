/* Consensus between sites: one hour with a round-trip time of 100 ms and 1 % packet loss between
 * all voters. SKEIN_RUNS=N runs N seeds, which alternate between three and five voters. */
#define ELECTION_MS 500 /* the default of raft.election_timeout_ms */
#include "tests/lib/voters_world.h"

#define ONE_WAY_MS 50
#define RETRANSMIT_MS 300 /* Linux: the round-trip time plus 200 ms, doubled after each loss */

static uint64_t last_arrival[NODES_MAX][NODES_MAX];

/* As over TCP, a lost packet is sent again, and delays all later messages. */
static uint64_t arrival_over_tcp(struct world *w, size_t from, size_t to)
{
    uint64_t due = w->now + ONE_WAY_MS;
    for (uint64_t again = RETRANSMIT_MS; rnd(w, 100) == 0; again *= 2)
        due += again;
    last_arrival[from][to] = MAX(due, last_arrival[from][to] + 1);
    return last_arrival[from][to];
}

static void the_leader_stays(void **state _unused_)
{
    for (uint64_t seed = 1; seed <= setting("SKEIN_RUNS", 1); seed++) {
        struct world *w = world_new(seed, seed % 2 == 1 ? 3 : 5);
        memset(last_arrival, 0, sizeof last_arrival);
        w->arrival = arrival_over_tcp;
        wait_for_leader(w, 60000);
        size_t elections = w->n_elections;
        for (int i = 0; i < 720; i++) {
            propose(w);
            run_for(w, 5000);
        }
        assert_true(w->n_acked > 100);
        assert_int_equal(w->n_elections, elections);
        world_free(w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_leader_stays)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
