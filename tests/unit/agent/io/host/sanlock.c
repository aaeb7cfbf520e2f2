/* Which sanlock leases count as proof. The text has the form of sanlock 3.8's status. */
#include "agent/io/host/storage/sanlock.h"

#include "proto/base/util.h"
#include "tests/lib/test.h"

#define STATUS(watchdog)                                                                           \
    "daemon hv2\n    our_host_name=hv2\n    use_watchdog=" watchdog "\n    high_priority=0\n"      \
    "p 55 db\ns vms:2:/srv/leases/ids:0\n    list=spaces\n"                                        \
    "r vms:shared:/srv/leases/b:0:SH p 55\n    flags=1\n"                                          \
    "r vms:other:/srv/leases/c:0:4 p 556\n"                                                        \
    "r vms:db:/srv/leases/a\\:1:1048576:3 p 55\n    lver=3\n"                                      \
    "r vms:local:/var/lib/leases/d:0:1 p 7\n"

static void an_exclusive_lease_under_a_watchdog_counts(void **state _unused_)
{
    _cleanup_(freep) char *lease = sanlock_lease_of(STATUS("1"), 55);
    assert_string_equal(lease, "hv2 vms:db:/srv/leases/a\\:1:1048576");
}

static void other_leases_do_not(void **state _unused_)
{
    assert_null(sanlock_lease_of(STATUS("0"), 55));
    assert_null(sanlock_lease_of(STATUS("1"), 5));
    assert_null(sanlock_lease_of(STATUS("1"), 7)); /* not beside its lockspace */
    assert_null(sanlock_lease_of("", 55));
}

static void a_long_host_name_is_found_in_the_lockspace(void **state _unused_)
{
#define CUT "0b7c6a52-3f1e-4d0c-9a55-1c2d3e4f5a6b.hypervisor"
    assert_true(
        sanlock_host_status_lists_lease_owner("    owner_name=" CUT "\n", CUT "1 vms:db:/a:0"));
    assert_true(
        sanlock_host_status_lists_lease_owner("    owner_name=" CUT "1\n", CUT "1 vms:db:/a:0"));
    assert_false(
        sanlock_host_status_lists_lease_owner("    owner_name=" CUT "2\n", CUT "1 vms:db:/a:0"));
    assert_false(sanlock_host_status_lists_lease_owner("    owner_name=hv22\n", "hv2 vms:db:/a:0"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_exclusive_lease_under_a_watchdog_counts),
        cmocka_unit_test(other_leases_do_not),
        cmocka_unit_test(a_long_host_name_is_found_in_the_lockspace),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
