/* When the leader wakes a host whose only alarm is its last inlet reading. */
#include "agent/core/planning/air_probe.h"

#include "agent/core/fleet/view_thermal.h"
#include "tests/lib/plans.h"
#include "tests/lib/test.h"

static const char *const voters[] = {"hv1"};
static const struct node_conf conf = {.host = "hv1", .voters = voters, .n_voters = 1};
static const struct step step = {.now = {.mono = 1000, .wall = NOW}, .conf = &conf};

static struct view_thermal *add_hot_host(struct view *view, const char *name,
                                         enum thermal_presence presence, enum thermal_cause cause)
{
    view_peer(view, name, presence == THERMAL_RUNNING, step.now);
    struct view_thermal *thermal = view_thermal_of(view_find(view, name), true);
    thermal->presence = presence;
    thermal->verdict.cause = cause;
    thermal->verdict.air = THERMAL_AIR_HOT;
    return thermal;
}

static void a_host_measures_again_once_the_running_hosts_are_cool(void **state _unused_)
{
    struct view *view = view_new();
    struct state *cluster = state_new(&conf);
    Skein__HostPower power = SKEIN__HOST_POWER__INIT;
    power.host = (char *)"hv3";
    power.since_ms = NOW - 31 * MINUTE;
    assert_false(air_probe_is_due(&step, view, cluster, &power));

    add_hot_host(view, "hv3", THERMAL_IN_STANDBY, THERMAL_BY_LAST_READING);
    struct view_thermal *other = add_hot_host(view, "hv2", THERMAL_RUNNING, THERMAL_BY_INLET);
    assert_false(air_probe_is_due(&step, view, cluster, &power));
    other->verdict.air = THERMAL_AIR_NORMAL;
    assert_true(air_probe_is_due(&step, view, cluster, &power));

    power.since_ms = NOW - 20 * MINUTE; /* it is still a policy's turn */
    assert_false(air_probe_is_due(&step, view, cluster, &power));
    state_free(cluster);
    view_free(view);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_host_measures_again_once_the_running_hosts_are_cool),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
