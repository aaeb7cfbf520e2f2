/* Gossip between sites: one hour with a round-trip time of 100 ms and 1 % packet loss. */
#define NET_LATENCY_US 50000
#include "tests/unit/agent/core/gossip/gossip_fixture.h"

static void no_host_is_declared_dead(void **state _unused_)
{
    static const uint32_t sizes[] = {4, 12};
    for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) {
        struct net net;
        struct watch w;
        start_all(&net, &w, sizes[i], 2, i + 1);
        net.loss = 0.01;
        net_run(&net, net.now + 3600 * (usec)SECOND);
        if (w.false_deaths > 0)
            fail_msg("%u deaths: %s", w.false_deaths, w.first);
        assert_true(all_agree(&net));
        net_done(&net);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(no_host_is_declared_dead)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
