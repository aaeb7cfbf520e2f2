/* The speed and the counters of devices in the real kernel, in a network namespace of the test's
 * own. A veth device reports 10 Gbit/s. */
#include "tests/lib/test.h"

#include <linux/pkt_sched.h>
#include <linux/rtnetlink.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/io/host/network/links.h"
#include "proto/base/util.h"

#define ADDRESS "192.0.2.1"
#define TBF "root tbf burst 128k latency 50ms rate "
#define NOBODY 65534

static void run(const char *script)
{
    assert_int_equal(system(script), 0);
}

static void enter_namespace(void)
{
    if (unshare(CLONE_NEWNET) < 0 ||
        system("set -e; exec >/dev/null 2>&1; ip link add name wan up type veth peer name peer\n"
               "ip link set peer up; ip link add br0 up type bridge\n"
               "ip link add upper link wan up type macvlan\n"
               "tc qdisc add dev peer root htb; tc qdisc replace dev peer " TBF "1mbit") != 0)
        skip();
}

static void a_shaper_lowers_the_speed(void **state _unused_)
{
    enter_namespace();
    assert_int_equal(links_mbps(ADDRESS), 0);
    run("ip address add " ADDRESS "/24 dev wan label wan:1; ip address add 2001:db8::1/64 dev wan");
    assert_int_equal(links_mbps(ADDRESS), 10000);
    run("tc qdisc add dev wan " TBF "200mbit");
    assert_int_equal(links_mbps(ADDRESS), 200);
    assert_int_equal(links_mbps("2001:db8::1"), 200);
    run("tc qdisc replace dev wan " TBF "50gbit");
    assert_int_equal(links_mbps(ADDRESS), 10000);
}

static void htb_counts_only_if_it_shapes_all_traffic(void **state _unused_)
{
    enter_namespace();
    run("ip address add " ADDRESS "/24 dev wan; tc qdisc add dev wan root handle 1: htb\n"
        "tc class add dev wan parent 1: classid 1:1 htb rate 30mbit quantum 1514");
    assert_int_equal(links_mbps(ADDRESS), 10000);
    run("tc qdisc del dev wan root; tc qdisc add dev wan root handle 1: htb default 2\n"
        "tc class add dev wan parent 1: classid 1:1 htb rate 500mbit quantum 1514\n"
        "tc class add dev wan parent 1:1 classid 1:2 htb rate 5mbit ceil 500mbit quantum 1514");
    assert_int_equal(links_mbps(ADDRESS), 500);
}

static void a_bridge_is_as_fast_as_its_uplink(void **state _unused_)
{
    enter_namespace();
    run("ip address add " ADDRESS "/24 dev br0; tc qdisc add dev wan " TBF "200mbit\n"
        "ip link add name guest up master br0 type veth peer name inside; ip link set inside up");
    assert_int_equal(links_mbps(ADDRESS), 0);
    run("ip link set upper master br0");
    assert_int_equal(links_mbps(ADDRESS), 200);
    pid_t child = fork();
    if (child == 0)
        _exit(setuid(NOBODY) == 0 && links_mbps(ADDRESS) == 200 ? 0 : 1);
    int status;
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

static void sent_bytes_are_counted(void **state _unused_)
{
    size_t n;
    enter_namespace();
    run("ip link set lo up; bash -c 'printf %100s >/dev/udp/127.0.0.1/9'");
    _cleanup_(freep) struct link *links = links_read(&n);
    assert_true(links[0].loopback);
    assert_in_range(links[0].bytes, 2 * 128, 2 * 400); /* the datagram and its ICMP error */
}

/* Not every kernel has cake. */
static void the_rate_of_cake_is_parsed(void **state _unused_)
{
    const struct {
        struct nlmsghdr h;
        struct tcmsg m;
        struct rtattr kind;
        char name[8];
        struct rtattr options, rate;
        uint64_t bytes_per_s;
    } answer = {{.nlmsg_len = sizeof answer, .nlmsg_type = RTM_NEWQDISC},
                {.tcm_ifindex = 2, .tcm_parent = TC_H_ROOT},
                {RTA_LENGTH(8), TCA_KIND},
                "cake",
                {RTA_LENGTH(RTA_LENGTH(8)), TCA_OPTIONS},
                {RTA_LENGTH(8), TCA_CAKE_BASE_RATE64},
                12500000};

    struct link link = {.index = 2}, *links = &link;
    size_t n = 1;
    assert_true(links_parse(&answer, sizeof answer, &links, &n));
    assert_int_equal(link.shaped_mbps, 100);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_shaper_lowers_the_speed),
        cmocka_unit_test(htb_counts_only_if_it_shapes_all_traffic),
        cmocka_unit_test(a_bridge_is_as_fast_as_its_uplink),
        cmocka_unit_test(sent_bytes_are_counted),
        cmocka_unit_test(the_rate_of_cake_is_parsed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
