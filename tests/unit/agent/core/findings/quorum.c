/* Exactly one surviving host reports the loss of the quorum. */
#include "tests/lib/test.h"

#include "agent/core/findings/quorum.h"

#define HOSTS 5
#define LATER 60000

static const char *const names[HOSTS] = {"hv1", "hv2", "hv3", "hv4", "hv5"};

/* The mesh still takes the dead hosts for members, but their reports have stopped. */
static bool reports(size_t self, unsigned alive, size_t n_voters, const char *leader)
{
    const struct node_conf conf = {
        .host = names[self], .voters = &names[1], .n_voters = n_voters, .stale_after = 15000};
    struct view *view = view_new();
    for (size_t i = 0; i < HOSTS; i++) {
        Skein__HostSummary s = SKEIN__HOST_SUMMARY__INIT;
        msec at = (alive >> i & 1) != 0 ? LATER : 1000;
        s.host = (char *)(uintptr_t)names[i];
        view_summary(view, &s, (struct moment){.mono = at, .wall = at}, 0);
        view_member(view, names[i], &(struct view_member){0});
    }
    bool result =
        quorum_reports_loss(view, &conf, leader, (struct moment){.mono = LATER, .wall = LATER});
    view_free(view);
    return result;
}

static void one_survivor_reports(void **state _unused_)
{
    for (size_t n_voters = 1; n_voters <= 3; n_voters += 2)
        for (unsigned alive = 1; alive < 1u << HOSTS; alive++) {
            unsigned voters = ((1u << n_voters) - 1) << 1, reporters = 0;
            bool lost = (size_t)__builtin_popcount(alive & voters) <= n_voters / 2;
            for (size_t self = 0; self < HOSTS; self++) {
                /* Only a voter notices by itself that the last leader has gone. */
                const char *leader = lost && (voters >> self & 1) != 0 ? "" : "hv2";
                reporters += (alive >> self & 1) != 0 && reports(self, alive, n_voters, leader);
            }
            assert_int_equal(reporters, lost);
        }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(one_survivor_reports)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
