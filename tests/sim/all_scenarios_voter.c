/* all_scenarios_voter.c - scenarios with a voter in standby, or on its way there. See all_script.h.
 */
#include "agent/core/planning/power_log.h"
#include "tests/sim/all_script.h"

#define FAILED_FAN_CELSIUS 50

static int find_leader_beside_sleeper(struct sim *s)
{
    EXPECT_WITHIN(s, 2 * MINUTE, s->hosts[ALL_SPARE_VOTER].asleep && all_has_stable_leader(s));
    run_for(s, MINUTE);
    EXPECT(s, !has_finding(s, "SKEIN_NO_FAULT_TOLERANCE") && !has_finding(s, "SKEIN_VOTER_DOWN"));
    return s->agreement.leader == HV1 ? HV1 : HV3;
}

static void expect_quorum_to_return(struct sim *s)
{
    EXPECT_WITHIN(s, ALL_NOTICED_MS, !all_has_quorum(s));
    EXPECT_WITHIN(s, s->days->wake_ms + 2 * MINUTE, all_has_stable_leader(s));
}

static void leader_fails_beside_sleeper(struct sim *s)
{
    ha_power_off(s, &s->hosts[find_leader_beside_sleeper(s)], 10 * MINUTE);
    expect_quorum_to_return(s);
}

static void follower_fails_beside_sleeper(struct sim *s)
{
    ha_power_off(s, &s->hosts[find_leader_beside_sleeper(s) == HV1 ? HV3 : HV1], 10 * MINUTE);
    expect_quorum_to_return(s);
}

static void link_breaks_beside_sleeper(struct sim *s)
{
    find_leader_beside_sleeper(s);
    network_cut(s->net, HV1, HV3, s->now + 10 * MINUTE);
    network_cut(s->net, HV3, HV1, s->now + 10 * MINUTE);
    expect_quorum_to_return(s);
}

/* The restarted agent cannot apply its log, so it has only its journal. */
static void survivor_restarts_beside_sleeper(struct sim *s)
{
    find_leader_beside_sleeper(s);
    ha_power_off(s, &s->hosts[HV1], 10 * MINUTE);
    agent_crash(s, &s->hosts[HV3], AGENT_RESTART_MS);
    expect_quorum_to_return(s);
}

static void freeze_keeps_voter_asleep(struct sim *s)
{
    find_leader_beside_sleeper(s);
    EXPECT(s, all_send(s, json_pack("{s:s, s:i}", "type", "freeze", "seconds", 600)));
    EXPECT_WITHIN(s, MINUTE, has_finding(s, "SKEIN_NO_FAULT_TOLERANCE"));
    run_for(s, ALL_STEP_MS); /* the follower learns that the freeze is committed */
    ha_power_off(s, &s->hosts[HV1], 10 * MINUTE);
    run_for(s, 5 * MINUTE);
    EXPECT(s, s->hosts[ALL_SPARE_VOTER].asleep);
    EXPECT_WITHIN(s, 5 * MINUTE + s->days->wake_ms, !s->hosts[ALL_SPARE_VOTER].asleep);
}

/* The follower never learns that the end of the freeze is committed. */
static void leader_fails_as_freeze_ends(struct sim *s)
{
    int leader = find_leader_beside_sleeper(s);
    EXPECT(s, all_send(s, json_pack("{s:s, s:i}", "type", "freeze", "seconds", 3600)));
    run_for(s, ALL_NOTICED_MS);
    people_command(s, json_pack("{s:s}", "type", "unfreeze"));
    for (msec until = s->now + MINUTE; all_is_frozen(s) && s->now < until;)
        sim_wait(s, 1);
    EXPECT(s, !all_is_frozen(s));
    ha_power_off(s, &s->hosts[leader], 10 * MINUTE);
    run_for(s, 5 * MINUTE);
    EXPECT(s, s->hosts[ALL_SPARE_VOTER].asleep);
}

static void drain_wakes_sleeper(struct sim *s)
{
    find_leader_beside_sleeper(s);
    send_for_hosts(s, "drain", HV3);
    EXPECT_WITHIN(s, s->days->wake_ms + MINUTE, !s->hosts[ALL_SPARE_VOTER].asleep);
}

/* The plan stays open, although the voter is awake. */
static void drain_beside_paused_wake(struct sim *s)
{
    find_leader_beside_sleeper(s);
    send_for_host(s, "wake", ALL_SPARE_VOTER);
    EXPECT_WITHIN(s, MINUTE, s->days->hosts[ALL_SPARE_VOTER].is_booting);
    send_for_host(s, "wake", ALL_SPARE_VOTER);
    run_for(s, 2 * ALL_STEP_MS);
    send_about_newest_plan(s, ALL_ADMIN, "pause");
    send_for_hosts(s, "drain", HV3);
    run_for(s, s->days->wake_ms + 3 * MINUTE); /* check T17 judges the drain's progress */
}

static void measure_slow_boot(struct sim *s)
{
    find_leader_beside_sleeper(s);
    s->days->wake_ms = 3 * MINUTE;
    send_for_host(s, "wake", ALL_SPARE_VOTER); /* measures the wake time */
    EXPECT_WITHIN(s, 4 * MINUTE, !s->hosts[ALL_SPARE_VOTER].asleep && !has_open_plan(s));
    send_for_host(s, "standby", ALL_SPARE_VOTER);
    find_leader_beside_sleeper(s);
}

/* The quorum returns while the voter boots, so the leader sends a command of its own. */
static void sleeper_is_woken_twice(struct sim *s)
{
    struct days_host *sleeper = &s->days->hosts[ALL_SPARE_VOTER];
    measure_slow_boot(s);

    sleeper->refuses_second_wake = true;
    network_cut(s->net, HV1, HV3, s->now + MINUTE);
    network_cut(s->net, HV3, HV1, s->now + MINUTE);
    run_for(s, MINUTE);
    EXPECT_WITHIN(s, MINUTE, all_has_stable_leader(s));
    EXPECT(s, sleeper->is_booting);
    send_for_host(s, "wake", ALL_SPARE_VOTER);
    for (msec until = s->now + 4 * MINUTE; s->now < until && !s->failed; step(s))
        EXPECT(s, state_power(s->witness, s->hosts[ALL_SPARE_VOTER].name)->wake_failed_ms == 0);
    EXPECT(s, !s->hosts[ALL_SPARE_VOTER].asleep && !has_finding(s, "SKEIN_WAKE_FAILED"));
}

/* Returns the first action of this type in an open plan of thermal_relief, or NULL. */
static const struct plan_move *find_relief_action(const struct sim *s, enum plan_action_type type)
{
    FOR_EACH_PLAN (p, s->witness) {
        if (!all_plan_is_open(p) || !text_is(p->body->policy, "thermal_relief"))
            continue;
        for (size_t i = 0; i < p->body->n_moves; i++)
            if (p->body->moves[i].type == type)
                return &p->body->moves[i];
    }
    return NULL;
}

/* The relief needs the voter, which a user's plan is already trying to wake. */
static void relieve_behind_wake(struct sim *s, enum days_bmc bmc)
{
    measure_slow_boot(s);
    send_for_hosts(s, "cordon", HV3);
    s->days->hosts[ALL_SPARE_VOTER].bmc = bmc;
    s->days->hosts[HV1].extra_celsius = FAILED_FAN_CELSIUS;
    send_for_host(s, "wake", ALL_SPARE_VOTER);
    EXPECT_WITHIN(s, 2 * MINUTE, find_relief_action(s, PLAN_WAKE) != NULL);

    int n_vms = all_count_vms(s, HV1);
    msec timeout = power_log_get_wake_timeout(s->witness, s->hosts[ALL_SPARE_VOTER].name);
    send_for_hosts(s, "uncordon", HV3);
    EXPECT_WITHIN(s, timeout + MINUTE, find_relief_action(s, PLAN_WAKE) == NULL);
    EXPECT_WITHIN(s, 3 * MINUTE, all_count_vms(s, HV1) < n_vms);
    s->days->hosts[HV1].extra_celsius = 0;
}

static void relief_behind_ignored_wake(struct sim *s)
{
    relieve_behind_wake(s, DAYS_BMC_IGNORES);
}

static void relief_behind_refused_wake(struct sim *s)
{
    relieve_behind_wake(s, DAYS_BMC_REFUSES);
}

static void switch_consolidation(struct sim *s, const char *to)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:s, s:s}", "type", "policy-switch", "policy",
                                    s->days->names[0], "to", to)));
}

/* hv3 can take only a part of the excess, so the full relief needs the host that is booting. */
static void manual_relief_beside_wake(struct sim *s)
{
    Skein__Vote *const *orders;
    _cleanup_(freep) struct order *order = xcalloc(1, sizeof *order);
    struct err err;
    measure_slow_boot(s);
    for (size_t i = state_orders(s->witness, &orders); i-- > 0;) {
        if (state_read_order(orders[i], order, &err) < 0 ||
            !text_is(order->policy, s->days->names[0]))
            continue;
        EXPECT(s, all_send(
                      s, json_pack("{s:s, s:s}", "type", "order-remove", "order", orders[i]->key)));
        break;
    }

    int n_vms = all_count_vms(s, HV1);
    switch_consolidation(s, "off"); /* so that the leader's own wake plan comes first */
    for (int vm = 0; vm < s->n_vms; vm++)
        s->days->demand[vm] = 2400;
    EXPECT_WITHIN(s, 2 * MINUTE, s->days->hosts[ALL_SPARE_VOTER].is_booting);
    switch_consolidation(s, "on");
    EXPECT_WITHIN(s, 150000, all_count_vms(s, HV1) < n_vms);
    EXPECT(s, s->hosts[ALL_SPARE_VOTER].asleep);
}

/* The plan waits for the hypervisor once, and not in each of its steps. */
static void relief_loses_its_destination(struct sim *s)
{
    find_leader_beside_sleeper(s);
    s->days->hosts[HV1].extra_celsius = FAILED_FAN_CELSIUS;
    for (msec until = s->now + 5 * MINUTE; !find_relief_action(s, PLAN_MIGRATE) && s->now < until;)
        sim_wait(s, 1);
    EXPECT(s, find_relief_action(s, PLAN_MIGRATE) != NULL);
    s->hosts[HV3].libvirt_down_until = s->now + 10 * MINUTE;
    EXPECT_WITHIN(s, 70000, find_relief_action(s, PLAN_MIGRATE) == NULL);
    s->days->hosts[HV1].extra_celsius = 0;
}

/* The VMs have just left the only other running host, and a wake-up would take minutes. */
static void relief_after_restore(struct sim *s)
{
    int n_vms = all_count_vms(s, HV1);
    send_for_hosts(s, "cordon", ALL_SPARE_VOTER);
    send_for_hosts(s, "drain", HV1);
    EXPECT_WITHIN(s, 5 * MINUTE, has_progress(s, "drain hv1", "done"));
    send_for_hosts(s, "restore", HV1);
    EXPECT_WITHIN(s, 5 * MINUTE, all_count_vms(s, HV1) == n_vms && !has_open_plan(s));
    send_for_hosts(s, "uncordon", ALL_SPARE_VOTER);
    if (!s->hosts[ALL_SPARE_VOTER].asleep)
        put_into_standby(s, ALL_SPARE_VOTER);

    s->days->hosts[HV1].extra_celsius = FAILED_FAN_CELSIUS;
    EXPECT_WITHIN(s, 5 * MINUTE, find_relief_action(s, PLAN_WAKE) || count_arrivals(s, HV3) > 0);
    EXPECT(s, find_relief_action(s, PLAN_WAKE) == NULL);
    EXPECT_WITHIN(s, MINUTE, all_count_vms(s, HV1) < n_vms);
    s->days->hosts[HV1].extra_celsius = 0;
}

#define SLEEPER "standby api-1 sleeping-voter"

/* hv4 is to take the vote of hv3, which leads because the other two voters are drained. */
static void vote_waits_for_drained_voters(struct sim *s)
{
    send_for_hosts(s, "drain", HV1);
    send_for_hosts(s, "drain", HV2);
    EXPECT_WITHIN(s, MINUTE, s->agreement.leader == HV3 && all_has_stable_leader(s));
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:s}}", "type", "config-set", "values",
                                    "tag.host.hv1/standby", "never", "tag.host.hv2/standby",
                                    "never", "tag.host.hv4/voter", "preferred")));
    uint64_t term = s->all->term;
    run_for(s, 2 * MINUTE);
    EXPECT(s, s->all->term == term);
    send_for_hosts(s, "restore", HV2);
    EXPECT_WITHIN(s, 2 * MINUTE, all_is_voter(s, HV4) && !all_is_voter(s, HV3));
}

const struct all_scenario all_voter_scenarios[] = {
    {"leader-fails-beside-sleeper", 3, SLEEPER " ha", "1133", .play = leader_fails_beside_sleeper},
    {"follower-fails-beside-sleeper", 3, SLEEPER " ha", "1133",
     .play = follower_fails_beside_sleeper},
    {"link-breaks-beside-sleeper", 3, SLEEPER " ha", "1133", .play = link_breaks_beside_sleeper},
    {"leader-of-two-fails-beside-sleeper", 3, SLEEPER " ha witness", "11",
     .play = leader_fails_beside_sleeper},
    {"follower-of-two-fails-beside-sleeper", 3, SLEEPER " ha witness", "11",
     .play = follower_fails_beside_sleeper},
    {"leader-of-four-fails-beside-sleeper", 4, SLEEPER " ha", "1134",
     .play = leader_fails_beside_sleeper},
    {"link-of-four-breaks-beside-sleeper", 4, SLEEPER " ha", "1134",
     .play = link_breaks_beside_sleeper},
    {"witness-restarts-beside-sleeper", 3, SLEEPER " ha witness", "11",
     .play = survivor_restarts_beside_sleeper},
    {"freeze-keeps-voter-asleep", 3, SLEEPER, "1133", .play = freeze_keeps_voter_asleep},
    {"sleeper-is-woken-twice", 3, SLEEPER, "11", .play = sleeper_is_woken_twice},
    {"drain-beside-paused-wake", 3, SLEEPER, "11", .play = drain_beside_paused_wake},
    {"drain-wakes-sleeper", 3, SLEEPER, "11", .play = drain_wakes_sleeper},
    {"leader-fails-as-freeze-ends", 3, SLEEPER, "1133", .play = leader_fails_as_freeze_ends},
    {"relief-behind-ignored-wake", 3, SLEEPER " cooling", "1111",
     .play = relief_behind_ignored_wake},
    {"relief-behind-refused-wake", 3, SLEEPER " cooling", "1111",
     .play = relief_behind_refused_wake},
    {"manual-relief-beside-wake", 3, SLEEPER, "111113", .play = manual_relief_beside_wake},
    {"relief-loses-its-destination", 3, SLEEPER " cooling", "111111111111",
     .play = relief_loses_its_destination},
    {"relief-after-restore", 3, SLEEPER " cooling", "1111", .play = relief_after_restore},
    {"vote-waits-for-drained-voters", 4, "standby voters", "3",
     .play = vote_waits_for_drained_voters},
    {0},
};
