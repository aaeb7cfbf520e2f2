/* skein cluster start reports success only if the VMs run, also with a leader of 0.6.0. */
#include "tests/unit/agent/ctl/canned_agent.h"

#define START "cluster start --timeout 5s --key @olga.key"
#define STARTED "The cluster has started, and all its VMs are running.\n"
#define WEB "{\"name\":\"web\",\"uuid\":\"a\",\"host\":\"hv1\""
#define DB "{\"name\":\"db\",\"uuid\":\"b\",\"host\":\"hv2\""
#define RUNS ",\"state\":\"running\"}"
#define IS_DOWN ",\"state\":\"stopped\",\"availability\":\"down\"}"
#define INCOMPLETE "{\"state\":\"failed\",\"code\":\"incomplete\",\"message\":\"web is down\"}"
#define VMS(list) "{\"vms\":[" list "]}"

/* The shutdown has stopped only web, and the start ends at once. */
static void can_start(void)
{
    can_status();
    answer_with("GET", "/v1/hosts", 200,
                "{\"hosts\":[{\"name\":\"hv1\",\"alive\":true,\"hypervisor_ok\":true}]}");
    answer_with("POST", "/v1/cluster", 200, "{}");
    answer_with("GET", "/v1/cluster", 200, "{\"stage\":\"running\",\"vms\":[]}");
    answer_once("/v1/cluster", "{\"stage\":\"down\",\"vms\":[" WEB "}]}");
    answer_with("GET", "/v1/vms", 200, VMS(WEB RUNS "," DB RUNS));
}

static void test_a_vm_that_was_shut_off_stays_off(void **unused _unused_)
{
    can_start();
    answer_with("GET", "/v1/vms", 200, VMS(WEB RUNS "," DB ",\"state\":\"stopped\"}"));
    expect(START, 0, STARTED, "");
}

static void test_start_waits_for_a_protected_vm_that_was_down(void **unused _unused_)
{
    can_start();
    answer_once("/v1/vms", VMS(WEB RUNS "," DB ",\"protected\":true" IS_DOWN));
    expect(START, 0, STARTED, "waiting (guests): VMs that have not started yet (1): db\n");
}

static void test_start_fails_if_an_unprotected_vm_is_down(void **unused _unused_)
{
    can_start();
    answer_with("GET", "/v1/vms", 200, VMS(WEB RUNS "," DB IS_DOWN));
    expect_error(START, 1, "unprotected VMs are still down (1): db;");
}

static void test_a_vm_on_an_unreachable_host_has_not_started(void **unused _unused_)
{
    can_start();
    answer_once("/v1/vms", VMS(WEB ",\"availability\":\"unknown\"" RUNS));
    expect(START, 0, STARTED, "waiting (guests): VMs that have not started yet (1): web\n");
}

static void test_a_repeated_start_fails_like_the_first(void **unused _unused_)
{
    answer_with("GET", "/v1/cluster", 200,
                "{\"stage\":\"running\",\"vms\":[],\"progress\":" INCOMPLETE "}");
    answer_with("GET", "/v1/progress?kind=start", 200, "{\"progress\":" INCOMPLETE "}");
    expect_error(START, 1, "web is down");
}

static void test_start_of_a_running_cluster_does_nothing(void **unused _unused_)
{
    answer_with("GET", "/v1/cluster", 200, "{\"stage\":\"running\",\"progress\":null}");
    expect(START, 0, "The cluster is not shut down.\n", "");
}

static void test_start_follows_a_concurrent_start(void **unused _unused_)
{
    can_start();
    answer_with("POST", "/v1/cluster", 409,
                "{\"error\":{\"code\":\"CONFLICT\",\"message\":\"not shut down\"}}");
    expect(START, 0, STARTED, "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_vm_that_was_shut_off_stays_off),
        TEST(test_start_waits_for_a_protected_vm_that_was_down),
        TEST(test_start_fails_if_an_unprotected_vm_is_down),
        TEST(test_a_vm_on_an_unreachable_host_has_not_started),
        TEST(test_a_repeated_start_fails_like_the_first),
        TEST(test_start_of_a_running_cluster_does_nothing),
        TEST(test_start_follows_a_concurrent_start),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
