/* all_scenarios_records.c - a VM that should run is not forgotten when its host reports that it is
 * gone. See all_script.h.
 *
 * The scenarios whose names end in "-0.7" run before the upgrade has finished. The voters must then
 * apply the rules of 0.7.0 (agent/core/state/records_0_7.h). */
#include "tests/sim/all_script.h"

/* skein host remove migrates the shut-off VMs, and then stops the agent. */
static void down_vm_leaves_removed_host(struct sim *s)
{
    ha_power_off(s, &s->hosts[HV4], MINUTE);
    send_for_hosts(s, "drain", HV4); /* keeps the VM down after the reboot */
    run_for(s, 2 * MINUTE);
    EXPECT(s, has_finding(s, "SKEIN_VMS_DOWN"));
    request_offline_migration(s, 0, HV1);
    EXPECT_WITHIN(s, 2 * MINUTE, !s->doms[HV4][0].present && !has_open_plan(s));
    all_remove_host(s);
    run_for(s, MINUTE);
    EXPECT(s, all_is_removed(s, HV4) && has_finding(s, "SKEIN_VMS_DOWN"));
}

/* The destination receives the VM's record while its latest list of VMs still lacks the VM. */
static void crashed_vm_arrives_unlisted(struct sim *s)
{
    disable_crash_restarts(s);
    ha_kill_vm(s, 0);
    EXPECT_WITHIN(s, MINUTE, has_finding(s, "SKEIN_VMS_DOWN"));
    request_offline_migration(s, 0, HV1);
    all_approve_plans(s, 100);
    for (msec until = s->now + MINUTE; !s->doms[HV1][0].present && s->now < until;)
        sim_wait(s, 1);
    s->hosts[HV1].libvirt_down_until = s->now + ALL_NOTICED_MS;
    run_for(s, 2 * MINUTE);
    EXPECT(s, !s->doms[HV4][0].present && has_finding(s, "SKEIN_VMS_DOWN"));
}

/* The source fails between the result of the migration and its next report. */
static void down_vm_leaves_failing_host(struct sim *s)
{
    disable_crash_restarts(s);
    ha_kill_vm(s, 0);
    EXPECT_WITHIN(s, MINUTE, has_finding(s, "SKEIN_VMS_DOWN"));
    request_offline_migration(s, 0, HV1);
    all_approve_plans(s, 100);
    msec ended_at, until = s->now + MINUTE;
    while (all_count_results(s, 0, ALL_ACTION(SUCCEEDED), 0, &ended_at) == 0 && s->now < until)
        sim_wait(s, 1);
    ha_power_off(s, &s->hosts[HV4], 3 * MINUTE);
    run_for(s, MINUTE);
    const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[0]);
    EXPECT(s, record != NULL && text_is(record->host, s->hosts[HV1].name));
    EXPECT(s, has_finding(s, "SKEIN_VMS_DOWN"));
}

/* The agent of the destination dies before it reports the incoming VM. */
static void migrate_to_unreachable_host(struct sim *s)
{
    request_migration(s, 0, HV4);
    all_approve_plans(s, 100);
    for (msec until = s->now + MINUTE; !s->doms[HV4][0].present && s->now < until;)
        sim_wait(s, 1);
    agent_crash(s, &s->hosts[HV4], 3 * MINUTE);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV4 && !s->doms[HV1][0].present);
    run_for(s, ALL_NOTICED_MS);
}

static void unreported_arrival_loses_power(struct sim *s)
{
    migrate_to_unreachable_host(s);
    ha_power_off(s, &s->hosts[HV4], MINUTE);
    EXPECT_WITHIN(s, 5 * MINUTE, has_finding(s, "SKEIN_VMS_DOWN"));
}

static void unreported_arrival_survives(struct sim *s)
{
    migrate_to_unreachable_host(s);
    const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[0]);
    EXPECT(s, record != NULL && text_is(record->host, s->hosts[HV4].name));
    for (msec until = s->now + 4 * MINUTE; s->now < until; step(s))
        EXPECT(s, !has_finding(s, "SKEIN_VMS_DOWN"));
    const Skein__HostRecord *host = ha_host(state_ha(s->witness), s->hosts[HV4].name);
    EXPECT(s, host != NULL && host->failure == 0);
}

/* The destination has the only definition, although the record still names the source. */
static void arrival_loses_power_beside_silent_source(struct sim *s)
{
    request_migration(s, 0, HV5);
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV5) == 1);
    agent_crash(s, &s->hosts[HV4], 4 * MINUTE);
    agent_crash(s, &s->hosts[HV5], 4 * MINUTE);
    s->ha->hosts[HV4].bmc = s->ha->hosts[HV5].bmc = BMC_NONE;
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) == HV5);
    ha_power_off(s, &s->hosts[HV5], AGENT_RESTART_MS);
    for (msec until = s->now + 2 * MINUTE; s->now < until; step(s))
        EXPECT(s, s->doms[HV5][0].present);
    EXPECT_WITHIN(s, 4 * MINUTE, ha_running_on(s, 0) >= 0);
}

/* The second migration from hv1 is in a later step, and needs only that the VM has left hv4. */
static void vm_follows_unconfirmed_departure(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s}}", "type", "config-set", "values",
                                    "limits.outflow_per_host", "1")));
    json_t *moves =
        json_pack("[{s:s, s:s}, {s:s, s:s}, {s:s, s:s}]", "uuid", s->uuids[0], "to", "hv3", "uuid",
                  s->uuids[1], "to", "hv5", "uuid", s->uuids[2], "to", "hv4");
    EXPECT(s, all_send_as(s, "cora", json_pack("{s:s, s:o}", "type", "spread", "moves", moves)));
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV5) == 1);
    ha_isolate(s, HV5, 8 * MINUTE);
    EXPECT_WITHIN(s, 4 * MINUTE, ha_running_on(s, 2) == HV4);
}

/* The silent source is in the room of the destination, and its last list has the VM. */
static void vm_follows_silent_source(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s}}", "type", "config-set", "values",
                                    "limits.inflow_per_host", "1")));
    json_t *moves = json_pack("[{s:s, s:s}, {s:s, s:s}]", "uuid", s->uuids[0], "to", "hv2", "uuid",
                              s->uuids[1], "to", "hv2");
    EXPECT(s, all_send_as(s, "cora", json_pack("{s:s, s:o}", "type", "spread", "moves", moves)));
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV2) == 1);
    int first = s->migrations[0].active ? 0 : 1;
    ha_power_off(s, &s->hosts[s->migrations[first].from], 8 * MINUTE);
    EXPECT_WITHIN(s, 4 * MINUTE, ha_running_on(s, 1 - first) == HV2);
}

/* The VM cannot start on its host, so a user moves it while the cluster start still waits. */
static void vm_moves_offline_during_start(struct sim *s)
{
    shut_cluster_down(s);
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV4) == 0);
    run_for(s, ALL_NOTICED_MS);
    s->faults = true;
    s->ha->start_failures = 100000;
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    request_offline_migration(s, 0, HV1);
    EXPECT_WITHIN(s, 2 * MINUTE, !s->doms[HV4][0].present);
    s->faults = false;
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV1);
}

/* The destination of a failed migration stays a holder until after the offline migration. */
static void vm_moves_offline_beside_former_host(struct sim *s)
{
    request_migration(s, 0, HV5);
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV5) == 1);
    run_for(s, 2 * ALL_STEP_MS);
    ha_power_off(s, &s->hosts[HV5], 5 * MINUTE);
    shut_cluster_down(s);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) < 0 && !has_open_plan(s));
    run_for(s, ALL_NOTICED_MS);
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    request_offline_migration(s, 0, HV1);
    EXPECT_WITHIN(s, 6 * MINUTE, ha_running_on(s, 0) == HV1);
}

/* The agent is down, so it cannot tell a deletion from a migration. */
static void stopped_vm_is_deleted_unseen(struct sim *s)
{
    all_set_office_hours(s, 1, 1, 1);
    EXPECT_WITHIN(s, 3 * MINUTE, s->all->vms[0].is_resting);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) < 0 && !has_open_plan(s));
    agent_crash(s, &s->hosts[HV4], AGENT_RESTART_MS);
    world_set(s, HV4, 0, (struct dom){0});
    s->all->vms[0].is_deleted = true;
    /* Invariant R3 requires that the finding's remedy helps. */
    EXPECT_WITHIN(s, MINUTE, has_finding(s, "SKEIN_VM_NOT_STARTED"));
}

/* The start does not wait for a host in maintenance, which reports the shutdown only afterwards. */
static void shutdown_is_reported_after_start(struct sim *s)
{
    shut_cluster_down(s);
    for (msec until = s->now + MINUTE; !s->ha->vms[0].is_stopping && s->now < until;)
        sim_wait(s, 10);
    s->hosts[HV4].libvirt_down_until = s->now + 2 * MINUTE;
    force_for_hosts(s, "maintenance", HV4);
    run_for(s, MINUTE);
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    EXPECT_WITHIN(s, MINUTE, state_get_cluster_shutdown_or_start(s->witness) == NULL);
    EXPECT_WITHIN(s, 2 * MINUTE, has_finding(s, "SKEIN_VMS_DOWN"));
    send_for_hosts(s, "restore", HV4);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) >= 0);
}

/* The last successful migration led to hv4, and the new leader has no list of hv5. */
static void vm_returns_to_silent_host(struct sim *s)
{
    request_migration(s, 0, HV4);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV4 && !has_open_plan(s));
    request_migration(s, 0, HV5);
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV5) == 1);
    ha_isolate(s, HV5, 8 * MINUTE);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) == HV5);
    send_about_newest_plan(s, ALL_ADMIN, "cancel");
    EXPECT_WITHIN(s, 4 * MINUTE, !has_open_plan(s));
    restart_all_agents(s);
    run_for(s, MINUTE);
    send_for_hosts(s, "drain", HV4);
    for (msec until = s->now + MINUTE; s->now < until; step(s))
        EXPECT(s, !has_open_plan(s));
}

static void slow_migrations_with_old_agents(struct sim *s)
{
    slow_migrations(s);
    run_old_agents(s);
}

const struct all_scenario all_record_scenarios[] = {
    {"down-vm-leaves-removed-host", 4, "", "4", .play = down_vm_leaves_removed_host},
    {"crashed-vm-arrives-unlisted", 4, "", "4", .play = crashed_vm_arrives_unlisted},
    {"crashed-vm-arrives-unlisted-0.7", 4, "", "4", .play = crashed_vm_arrives_unlisted,
     .arrange = run_old_agents},
    {"down-vm-leaves-failing-host", 4, "", "4", .play = down_vm_leaves_failing_host},
    {"unreported-arrival-loses-power", 4, "", "1", .play = unreported_arrival_loses_power},
    {"unreported-arrival-survives", 4, "", "1", .play = unreported_arrival_survives},
    {"unreported-arrival-survives-0.7", 4, "", "1", .play = unreported_arrival_survives,
     .arrange = run_old_agents},
    {"arrival-loses-power-beside-silent-source", 5, "ha", "4",
     .play = arrival_loses_power_beside_silent_source, .arrange = slow_migrations},
    {"vm-follows-unconfirmed-departure", 5, "", "141", .play = vm_follows_unconfirmed_departure,
     .arrange = slow_migrations},
    {"vm-follows-silent-source", 6, "", "46", .play = vm_follows_silent_source,
     .arrange = slow_migrations},
    {"vm-moves-offline-during-start", 4, "", "4", .play = vm_moves_offline_during_start},
    {"vm-moves-offline-during-start-0.7", 4, "", "4", .play = vm_moves_offline_during_start,
     .arrange = run_old_agents},
    {"vm-moves-offline-beside-former-host", 5, "", "4", .play = vm_moves_offline_beside_former_host,
     .arrange = slow_migrations},
    {"vm-moves-offline-beside-former-host-0.7", 5, "", "4",
     .play = vm_moves_offline_beside_former_host, .arrange = slow_migrations_with_old_agents},
    {"stopped-vm-is-deleted-unseen", 4, "office-hours", "4", .play = stopped_vm_is_deleted_unseen},
    {"shutdown-is-reported-after-start", 4, "", "4", .play = shutdown_is_reported_after_start},
    {"vm-returns-to-silent-host", 5, "", "5", .play = vm_returns_to_silent_host,
     .arrange = slow_migrations},
    {0},
};
