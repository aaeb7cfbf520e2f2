/* all_scenarios_rivals.c - work that must not wait for unrelated work. See all_script.h. */
#include "tests/sim/all_script.h"

static void cordon_all_but(struct sim *s, int first, int second)
{
    for (int host = 0; host < s->n_hosts; host++)
        if (host != first && host != second)
            send_for_hosts(s, "cordon", host);
}

/* Three other migrations leave two slots of the cluster's limit, and the drain's step has two. */
static void drain_runs_beside_other_migrations(struct sim *s)
{
    s->all->longest_migration = 4 * MINUTE;
    for (int vm = 0; vm < 3; vm++)
        request_migration(s, vm, HV4 + vm);
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV6) == 1);
    cordon_all_but(s, HV7, HV8);
    send_for_hosts(s, "drain", HV7);
    EXPECT_WITHIN(s, 20000, count_arrivals(s, HV8) > 0);
    s->all->longest_migration = 5000;
}

/* The update has to wake its host first. */
static void drain_runs_beside_wake_for_update(struct sim *s)
{
    put_into_standby(s, HV5);
    s->days->wake_ms = 2 * MINUTE;
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "roll", "hosts", "hv5", "program",
                                    "update")));
    EXPECT_WITHIN(s, MINUTE, s->days->hosts[HV5].is_booting);
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, MINUTE, all_count_vms(s, HV4) == 0);
}

/* The waker never learns that the leader has ended the wake-up. */
static void update_passes_abandoned_wake(struct sim *s)
{
    int waker = HV1;
    put_into_standby(s, HV5);
    s->days->hosts[HV5].bmc = DAYS_BMC_IGNORES;
    send_for_host(s, "wake", HV5);
    EXPECT_WITHIN(s, MINUTE, is_in_action(s, PLAN_WAKE, &waker));
    agent_crash(s, &s->hosts[waker], MINUTE);
    run_for(s, MINUTE + 2 * ALL_NOTICED_MS);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "roll", "hosts",
                                    s->hosts[waker].name, "program", "update")));
    EXPECT_WITHIN(s, MINUTE, s->all->hosts[waker].updated[0] != '\0');
    s->days->hosts[HV5].bmc = DAYS_BMC_WORKS;
}

/* A user's wake-up of hv5 is no migration of the drain that includes that host. */
static void wake_takes_no_slot_of_drain(struct sim *s)
{
    put_into_standby(s, HV5);
    s->days->wake_ms = 2 * MINUTE;
    send_for_host(s, "wake", HV5);
    EXPECT_WITHIN(s, MINUTE, s->days->hosts[HV5].is_booting);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s, s], s:i}", "type", "drain", "hosts", "hv4", "hv5",
                                    "concurrency", 1)));
    EXPECT_WITHIN(s, MINUTE, all_count_vms(s, HV4) == 0);
}

/* The plan for hv1 waits for its window when the VM of hv4 finds a host. */
static void drain_passes_window_of_other_host(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s], s:[s]}}", "type", "rule-add", "rule",
                                    "name", "sample", "type", "not-on", "vms", s->uuids[1], "hosts",
                                    "hv2")));
    send_for_hosts(s, "cordon", HV3);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s, s]}", "type", "drain", "hosts", "hv1", "hv4")));
    EXPECT_WITHIN(s, MINUTE, has_progress(s, "drain hv1", "window"));
    send_for_hosts(s, "uncordon", HV3);
    EXPECT_WITHIN(s, 90000, ha_running_on(s, 1) == HV3);
}

/* A new rule closes the only destination to all VMs of the approved plan. */
static void refused_migrations_wait_once(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s}}", "type", "config-set", "values",
                                    "limits.inflow_per_host", "1")));
    cordon_all_but(s, HV4, HV2);
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV2) == 1);
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s, s, s, s, s], s:[s]}}", "type",
                                    "rule-add", "rule", "name", "sample", "type", "not-on", "vms",
                                    s->uuids[0], s->uuids[1], s->uuids[2], s->uuids[3], s->uuids[4],
                                    "hosts", "hv2")));
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV2) == 0);
    EXPECT_WITHIN(s, 30000, !has_open_plan(s));
}

/* Starts a user's migration to hv2, which takes that host's only slot for at least a minute. */
static void take_slot_of_hv2(struct sim *s, int vm)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s}}", "type", "config-set", "values",
                                    "limits.inflow_per_host", "1")));
    s->all->longest_migration = 4 * MINUTE;
    request_migration(s, vm, HV2);
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV2) == 1);
    s->all->longest_migration = 10000;
}

static void failed_source_frees_slot(struct sim *s)
{
    take_slot_of_hv2(s, 0);
    cordon_all_but(s, HV2, HV5);
    send_for_hosts(s, "drain", HV5);
    EXPECT_WITHIN(s, 30000, has_progress(s, "drain hv5", "concurrency"));
    ha_power_off(s, &s->hosts[HV4], 3 * MINUTE);
    EXPECT_WITHIN(s, 20000, s->migrations[1].active);
}

/* The drain needs the slot of hv2 and the link at once, and would never get both otherwise. */
static void drain_claims_link(struct sim *s)
{
    take_slot_of_hv2(s, 0);
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s], s:[s]}}", "type", "rule-add", "rule",
                                    "name", "sample", "type", "run-on", "vms", s->uuids[1], "hosts",
                                    "hv2")));
    EXPECT(s, all_send(s, json_pack("{s:s, s:s, s:s, s:[s, s], s:[s, s, s, s]}", "type",
                                    "site-drain", "site", "a", "to_site", "b", "hosts", "hv5",
                                    "hv6", "to_hosts", "hv1", "hv2", "hv3", "hv4")));
    run_for(s, 10000);
    request_migration(s, 2, HV6);
    run_for(s, 15000);
    EXPECT(s, s->migrations[0].active && ha_running_on(s, 2) == HV3 && !s->migrations[2].active);
    world_abort_migration(s, 0);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 1) == HV2);
}

/* The leader leaves a VM alone for a minute after any action, and the relief prefers this one. */
static void relief_passes_moved_vm(struct sim *s)
{
    s->all->longest_migration = 4 * MINUTE;
    request_migration(s, 0, HV2);
    EXPECT_WITHIN(s, MINUTE, s->migrations[0].active);
    send_about_newest_plan(s, "dora", "cancel");
    EXPECT_WITHIN(s, MINUTE, !has_open_plan(s));
    s->all->longest_migration = 5000;

    for (int vm = 0; vm < s->n_vms; vm++)
        s->days->demand[vm] = vm == 0 ? 3600 : 1600;
    EXPECT_WITHIN(s, 55000, has_open_plan(s));
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV1) < s->n_vms);
}

/* The plan moves the VMs to hv5 one by one, and that host is cut off during the first migration. */
static void drain_passes_undecided_migration(struct sim *s)
{
    cordon_all_but(s, HV4, HV5);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:i}", "type", "drain", "hosts", "hv4",
                                    "concurrency", 1)));
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV5) == 1);
    ha_isolate(s, HV5, 8 * MINUTE);
    send_for_hosts(s, "uncordon", HV1);
    EXPECT_WITHIN(s, 4 * MINUTE, all_count_vms(s, HV4) == 0);
}

/* More than two slots would not shorten a step then. */
static void slow_links(struct sim *s)
{
    for (int host = 0; host < s->n_hosts; host++)
        s->hosts[host].own_capability.migration_mbps = 100;
}

static void close_window_of_first_host(struct sim *s)
{
    all_set_gates(s, json_pack("[{s:s, s:[s], s:[s]}]", "name", "night", "hosts", "hv1", "windows",
                               "22:10-21:59"));
}

const struct all_scenario all_rival_scenarios[] = {
    {"drain-runs-beside-other-migrations", 8, "", "12377",
     .play = drain_runs_beside_other_migrations, .arrange = slow_links},
    {"drain-runs-beside-wake-for-update", 5, "standby rolls", "4",
     .play = drain_runs_beside_wake_for_update},
    {"update-passes-abandoned-wake", 5, "standby rolls", "4", .play = update_passes_abandoned_wake},
    {"wake-takes-no-slot-of-drain", 5, "standby", "4", .play = wake_takes_no_slot_of_drain},
    {"drain-passes-window-of-other-host", 4, "", "14", .play = drain_passes_window_of_other_host,
     .arrange = close_window_of_first_host},
    {"refused-migrations-wait-once", 4, "", "44444", .play = refused_migrations_wait_once},
    {"relief-passes-moved-vm", 3, "api-1", "11111", .play = relief_passes_moved_vm},
    {"drain-passes-undecided-migration", 5, "", "4444", .play = drain_passes_undecided_migration,
     .arrange = slow_links},
    {"failed-source-frees-slot", 5, "", "45", .play = failed_source_frees_slot},
    {"drain-claims-link", 6, "sites", "453", .play = drain_claims_link},
    {0},
};
