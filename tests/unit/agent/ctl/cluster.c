/* skein cluster start reports success only if the VMs run. */
#include "tests/unit/agent/ctl/canned_agent.h"

#define START "cluster start --timeout 5s --key @olga.key"
#define STARTED "The cluster has started, and all its VMs are running.\n"
#define WEB "{\"name\":\"web\",\"uuid\":\"a\",\"host\":\"hv1\""
#define INCOMPLETE "{\"state\":\"failed\",\"code\":\"incomplete\",\"message\":\"web is down\"}"
#define WAITING "{\"state\":\"waiting\",\"code\":\"guests\",\"message\":\"web boots\"}"
#define DONE "{\"state\":\"succeeded\",\"code\":\"done\",\"message\":\"all run\"}"
#define PROGRESS "/v1/progress?kind=start"

/* The shutdown has stopped only web, and the start ends at once. */
static void can_start(void)
{
    can_status();
    answer_with("GET", "/v1/hosts", 200,
                "{\"hosts\":[{\"name\":\"hv1\",\"alive\":true,\"hypervisor_ok\":true}]}");
    answer_with("POST", "/v1/cluster", 200, "{}");
    answer_with("GET", "/v1/cluster", 200, "{\"stage\":\"running\",\"vms\":[]}");
    answer_once("/v1/cluster", "{\"stage\":\"down\",\"vms\":[" WEB "}]}");
    answer_with("GET", PROGRESS, 200, "{\"progress\":" DONE "}");
}

static void test_start_waits_for_the_vms(void **unused _unused_)
{
    can_start();
    answer_once(PROGRESS, "{\"progress\":" WAITING "}");
    expect(START, 0, STARTED, "waiting (guests): web boots\n");
}

static void test_start_fails_if_a_vm_is_down(void **unused _unused_)
{
    can_start();
    answer_with("GET", PROGRESS, 200, "{\"progress\":" INCOMPLETE "}");
    expect_error(START, 1, "web is down");
}

static void test_a_repeated_start_fails_like_the_first(void **unused _unused_)
{
    answer_with("GET", "/v1/cluster", 200,
                "{\"stage\":\"running\",\"vms\":[],\"progress\":" INCOMPLETE "}");
    answer_with("GET", PROGRESS, 200, "{\"progress\":" INCOMPLETE "}");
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
        TEST(test_start_waits_for_the_vms),
        TEST(test_start_fails_if_a_vm_is_down),
        TEST(test_a_repeated_start_fails_like_the_first),
        TEST(test_start_of_a_running_cluster_does_nothing),
        TEST(test_start_follows_a_concurrent_start),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
