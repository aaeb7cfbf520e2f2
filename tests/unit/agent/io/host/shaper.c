/* The shaper's rules in the real kernel, in a network namespace of the test's own. The rate is
 * measured by tests/e2e/migration/79-sites-wan.sh. */
#include "tests/lib/test.h"

#include <sched.h>
#include <stdlib.h>

#include "agent/io/host/network/shaper.h"
#include "proto/base/util.h"

#define NOTHING_IS_LEFT "! ip link | grep -q skein- && [ -z \"$(nft list ruleset)\" ]"

static bool succeeds(const char *script)
{
    return system(script) == 0;
}

static void enter_namespace(void)
{
    if (unshare(CLONE_NEWNET) < 0 ||
        !succeeds("set -e; exec >/dev/null 2>&1; ip link add name probe type ifb\n"
                  "tc qdisc add dev probe root htb\n"
                  "nft 'table netdev t { chain c { type filter hook egress device probe "
                  "priority 0; fwd to probe; }; }'; nft delete table netdev t\n"
                  "ip link add name wan up type veth peer name peer; ip link set peer up\n"
                  "ip address add 192.0.2.1/24 dev wan\n"
                  "ip neighbour add 192.0.2.2 lladdr 02:00:00:00:00:02 dev wan"))
        skip();
}

/* Sends the first packet of a connection, which nothing answers. */
static void connect_to(unsigned port)
{
    _cleanup_(freep) char *script =
        xasprintf("timeout 0.5 bash -c ': </dev/tcp/192.0.2.2/%u'", port);
    assert_false(succeeds(script));
}

static bool has_shaped(void)
{
    return succeeds("tc -s qdisc show dev skein-100 | grep -q 'Sent [1-9]'");
}

static void two_migrations_share_one_device(void **state _unused_)
{
    const struct shaper_flow first = {.uuid = "00000000-0000-4000-8000-000000000001",
                                      .host = "192.0.2.2",
                                      .ports = "49152-49215",
                                      .mbps = 100,
                                      .lifetime = 600000};
    struct shaper_flow second = first;
    struct err err = {0};
    second.uuid = "00000000-0000-4000-8000-000000000002";
    enter_namespace();
    assert_ok(shaper_add(&first, &err), &err);
    assert_ok(shaper_add(&second, &err), &err);
    assert_true(succeeds("tc class show dev skein-100 | grep -q 'root rate 99Mbit ceil 99Mbit'"));
    connect_to(16514);
    assert_false(has_shaped());
    connect_to(49214);
    assert_true(has_shaped());

    shaper_remove(&first);
    assert_true(succeeds("ip link show skein-100 >/dev/null && nft flush ruleset"));
    assert_int_equal(shaper_restore(&second, &err), 1);
    assert_int_equal(shaper_restore(&second, &err), 0);
    assert_true(succeeds("nft list ruleset | grep -q 49152-49215"));
    shaper_remove_stale(second.uuid);
    assert_true(succeeds(NOTHING_IS_LEFT));

    second.host = "198.51.100.1"; /* no route */
    assert_true(shaper_add(&second, &err) < 0);
    assert_true(succeeds(NOTHING_IS_LEFT));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(two_migrations_share_one_device)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
