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

static void freeze(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:i}", "type", "freeze", "seconds", 3600)));
}

static void freeze_wakes_voter(struct sim *s)
{
    find_leader_beside_sleeper(s);
    freeze(s);
    EXPECT(s, json_path_equals(s->all->answer, "wakes_voter", s->hosts[ALL_SPARE_VOTER].name));
    EXPECT_WITHIN(s, s->days->wake_ms + MINUTE, !s->hosts[ALL_SPARE_VOTER].asleep);
    run_for(s, 2 * MINUTE);
    EXPECT(s, !s->hosts[ALL_SPARE_VOTER].asleep && !has_finding(s, "SKEIN_NO_FAULT_TOLERANCE"));
}

/* The orders keep the voter in standby only while there is a quorum. */
static void orders_yield_to_quorum(struct sim *s)
{
    find_leader_beside_sleeper(s);
    send_for_hosts(s, "cordon", ALL_SPARE_VOTER);
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s}}", "type", "config-set", "values",
                                    "tag.host.hv2/standby", "keep")));
    freeze(s);
    run_for(s, 2 * MINUTE);
    EXPECT(s, s->hosts[ALL_SPARE_VOTER].asleep);
    ha_power_off(s, &s->hosts[HV1], 10 * MINUTE);
    agent_crash(s, &s->hosts[HV3], AGENT_RESTART_MS);
    expect_quorum_to_return(s);
}

static void survivor_boots_after_shutdown(struct sim *s)
{
    find_leader_beside_sleeper(s);
    shut_cluster_down(s);
    run_for(s, 2 * MINUTE);
    ha_power_off(s, &s->hosts[HV1], 15 * MINUTE);
    run_for(s, 2 * MINUTE);
    EXPECT(s, s->hosts[ALL_SPARE_VOTER].asleep);
    ha_power_off(s, &s->hosts[HV3], MINUTE);
    EXPECT_WITHIN(s, s->days->wake_ms + 5 * MINUTE, all_has_stable_leader(s));
}

static void maintenance_beside_sleeper(struct sim *s)
{
    find_leader_beside_sleeper(s);
    EXPECT(s, !try_for_hosts(s, "maintenance", ALL_SPARE_VOTER));
    EXPECT(s, !try_for_hosts(s, "maintenance", HV3));
    send_for_hosts(s, "cordon", ALL_SPARE_VOTER);
    EXPECT(s, !try_for_hosts(s, "maintenance", HV3));
    force_for_hosts(s, "maintenance", ALL_SPARE_VOTER);
}

/* Returns the leader. The other two voters are (leader + 1) % 3 and (leader + 2) % 3. */
static int find_leader(struct sim *s)
{
    run_for(s, MINUTE);
    EXPECT(s, all_has_stable_leader(s));
    return MAX(s->agreement.leader, 0);
}

static void second_voter_stays_in_service(struct sim *s)
{
    int leader = find_leader(s), first = (leader + 1) % 3, second = (leader + 2) % 3;
    EXPECT(s, !all_send(s, json_pack("{s:s, s:[s, s]}", "type", "maintenance", "hosts",
                                     s->hosts[first].name, s->hosts[second].name)));
    send_for_hosts(s, "maintenance", first);
    EXPECT(s, !try_for_hosts(s, "maintenance", second));
    send_for_hosts(s, "restore", first);
    ha_power_off(s, &s->hosts[first], 3 * MINUTE); /* the leader has not noticed that yet */
    EXPECT(s, !try_for_hosts(s, "maintenance", second));
    EXPECT(s, !try_for_hosts(s, "maintenance", first));
    force_for_hosts(s, "maintenance", second);
}

static void vote_avoids_dead_host(struct sim *s)
{
    int leader = find_leader(s), serviced = (leader + 1) % 3, dead = (leader + 2) % 3;
    ha_power_off(s, &s->hosts[dead], 5 * MINUTE);
    ha_power_off(s, &s->hosts[HV4], 5 * MINUTE);
    force_for_hosts(s, "maintenance", serviced);
    run_for(s, MINUTE);
    EXPECT(s, all_is_voter(s, serviced) && all_has_stable_leader(s));
}

static void vote_moves_for_maintenance(struct sim *s)
{
    int leader = find_leader(s), serviced = (leader + 1) % 3, dead = (leader + 2) % 3;
    ha_power_off(s, &s->hosts[dead], 5 * MINUTE);
    run_for(s, 30000);
    send_for_hosts(s, "maintenance", serviced);
    EXPECT_WITHIN(s, 45000, all_is_voter(s, HV4) && !all_is_voter(s, serviced));
}

static void shutdown_waits_for_silent_host(struct sim *s)
{
    send_for_hosts(s, "maintenance", HV4);
    agent_crash(s, &s->hosts[HV4], 4 * MINUTE);
    run_for(s, MINUTE);
    shut_cluster_down(s);
    run_for(s, 2 * MINUTE);
    _cleanup_json_ json_t *answer = all_get(s, "/v1/progress?kind=shutdown");
    EXPECT(s, json_path_equals(answer, "progress.code", "host-silent"));
}

static void restore_waits_for_script(struct sim *s)
{
    struct all_host *host = &s->all->hosts[HV4];
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "roll", "hosts", "hv4", "program",
                                    "update")));
    EXPECT_WITHIN(s, 3 * MINUTE, host->updated[0] != '\0');
    host->update_ends_at = s->now + 5 * MINUTE;
    EXPECT(s, !try_for_hosts(s, "restore", HV4));
    send_for_hosts(s, "cordon", HV4); /* this stops the update */
    run_for(s, ALL_NOTICED_MS);
    EXPECT(s, all_try_command(s, "roll-cancel"));
    EXPECT(s, !try_for_hosts(s, "uncordon", HV4));
    run_for(s, 5 * MINUTE);
    force_for_hosts(s, "restore", HV4);
    send_for_hosts(s, "cordon", HV4);
    send_for_hosts(s, "uncordon", HV4);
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
    {"freeze-wakes-voter", 3, SLEEPER, "1133", .play = freeze_wakes_voter},
    {"orders-yield-to-quorum", 3, SLEEPER, "1133", .play = orders_yield_to_quorum},
    {"survivor-boots-after-shutdown", 3, SLEEPER, "1133", .play = survivor_boots_after_shutdown},
    {"maintenance-beside-sleeper", 3, SLEEPER, "1133", .play = maintenance_beside_sleeper},
    {"second-voter-stays-in-service", 3, "", "123", .play = second_voter_stays_in_service},
    {"vote-avoids-dead-host", 4, "voters", "123", .play = vote_avoids_dead_host},
    {"vote-moves-for-maintenance", 4, "voters", "123", .play = vote_moves_for_maintenance},
    {"shutdown-waits-for-silent-host", 4, "", "123", .play = shutdown_waits_for_silent_host},
    {"restore-waits-for-script", 4, "", "1234", .play = restore_waits_for_script},
    {"sleeper-is-woken-twice", 3, SLEEPER, "11", .play = sleeper_is_woken_twice},
    {"drain-beside-paused-wake", 3, SLEEPER, "11", .play = drain_beside_paused_wake},
    {"drain-wakes-sleeper", 3, SLEEPER, "11", .play = drain_wakes_sleeper},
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
