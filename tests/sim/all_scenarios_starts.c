/* all_scenarios_starts.c - VMs that should run start again without a user. See all_script.h. */
#include "agent/core/state/hosts.h"
#include "tests/sim/all_script.h"

#define CRASH_RESTARTS 3 /* the default of ha.crash_restarts */

static void drain_with_restart(struct sim *s, int host)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts",
                                    s->hosts[host].name, "fallback", "restart")));
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, host) == 0 && !has_open_plan(s));
}

static void unprotected_vm_keeps_crashing(struct sim *s)
{
    for (int i = 0; i < CRASH_RESTARTS; i++) {
        ha_kill_vm(s, 0);
        EXPECT_WITHIN(s, 30000, ha_running_on(s, 0) == HV4);
        run_for(s, 20000);
        EXPECT(s, !has_finding(s, "SKEIN_VMS_DOWN"));
    }
    ha_kill_vm(s, 0);
    run_for(s, 2 * MINUTE);
    EXPECT(s, ha_running_on(s, 0) < 0 && has_finding(s, "SKEIN_VMS_DOWN"));
}

static void cordoned_host_starts_its_vm(struct sim *s)
{
    send_for_hosts(s, "cordon", HV4);
    ha_kill_vm(s, 0);
    EXPECT_WITHIN(s, 30000, ha_running_on(s, 0) == HV4);
    run_for(s, 20000);
    ha_power_off(s, &s->hosts[HV4], MINUTE);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV4);
}

static void held_vm_restarts(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:s, s:i}", "type", "hold", "uuid", s->uuids[0],
                                    "seconds", 600)));
    ha_kill_vm(s, 0);
    EXPECT_WITHIN(s, 30000, ha_running_on(s, 0) == HV4);
    run_for(s, 20000);
    ha_power_off(s, &s->hosts[HV4], MINUTE);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV4);
}

/* The cordon ends the drain, and no other host can take the VM. */
static void cordoned_host_starts_stopped_vm(struct sim *s)
{
    drain_with_restart(s, HV4);
    send_for_hosts(s, "cordon", HV4);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) == HV4);
}

static void pin_vms_with_old_agents(struct sim *s)
{
    pin_vms(s);
    run_old_agents(s);
}

/* The voters of 0.7.0 would refuse the permit. */
static void cordon_delays_start_during_upgrade(struct sim *s)
{
    drain_with_restart(s, HV4);
    send_for_hosts(s, "cordon", HV4);
    for (msec until = s->now + MINUTE; s->now < until; step(s))
        EXPECT(s, !has_open_plan(s));
    send_for_hosts(s, "uncordon", HV4);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) == HV4);
}

/* The freeze still stops the start that follows the end of a drain. */
static void host_returns_in_freeze(struct sim *s)
{
    drain_with_restart(s, HV2);
    EXPECT(s, all_send(s, json_pack("{s:s, s:i, s:b}", "type", "freeze", "seconds", 600, "keep_ha",
                                    true)));
    send_for_hosts(s, "restore", HV2);
    ha_power_off(s, &s->hosts[HV4], MINUTE);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV4);
    EXPECT(s, ha_running_on(s, 1) < 0);
    EXPECT_WITHIN(s, 10 * MINUTE, ha_running_on(s, 1) == HV2);
}

static void start_passes_waiting_start(struct sim *s)
{
    drain_with_restart(s, HV2);
    drain_with_restart(s, HV4);
    send_for_hosts(s, "restore", HV2);
    EXPECT_WITHIN(s, MINUTE, has_open_plan(s));
    send_for_hosts(s, "restore", HV4);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) == HV4);
    EXPECT(s, ha_running_on(s, 1) < 0);
    EXPECT_WITHIN(s, 6 * MINUTE, ha_running_on(s, 1) == HV2);
}

static void vm_leaves_before_its_start(struct sim *s)
{
    drain_with_restart(s, HV2);
    send_for_hosts(s, "restore", HV2);
    EXPECT_WITHIN(s, MINUTE, has_open_plan(s));
    world_set(s, HV3, 0, s->doms[HV2][0]);
    world_set(s, HV2, 0, (struct dom){0});
    EXPECT_WITHIN(s, 5 * MINUTE, !has_open_plan(s));
    FOR_EACH_PLAN (p, s->witness)
        if (p->items[0].move->type == PLAN_START && text_is(p->items[0].move->to, "hv2"))
            EXPECT(s, p->items[0].permit == NULL);
}

/* The destination falls silent before the source is sure that the VM has stayed. */
static void vm_crashes_beside_removed_destination(struct sim *s)
{
    s->all->longest_migration = 4 * MINUTE;
    request_migration(s, 0, HV4);
    EXPECT_WITHIN(s, MINUTE, s->migrations[0].active);
    ha_kill_vm(s, 0);
    sim_wait(s, 2000); /* the destination reports that it lacks the VM */
    s->hosts[HV4].libvirt_down_until = s->now + 10 * MINUTE;
    run_for(s, ALL_NOTICED_MS);
    force_for_hosts(s, "maintenance", HV4);
    s->all->hosts[HV4].removed_at = s->now;
    agent_crash(s, &s->hosts[HV4], 0);
    EXPECT_WITHIN(s, MINUTE, state_host_is_removed(s->witness, "hv4"));
    EXPECT_WITHIN(s, 15 * MINUTE, ha_running_on(s, 0) == HV1);
    s->all->longest_migration = 5000;
}

/* The request arrives before the leader has planned the start. */
static void rebooted_host_stays_up_for_its_vm(struct sim *s)
{
    ha_power_off(s, &s->hosts[HV4], MINUTE);
    EXPECT_WITHIN(s, 3 * MINUTE, ha_vm(state_ha(s->witness), s->uuids[0])->n_holders == 0);
    EXPECT(s, !all_send(s, json_pack("{s:s, s:s}", "type", "standby", "host", "hv4")));
    EXPECT(s, strstr(text_of(s->all->answer, "error.message"), "is due to start again") != NULL);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) == HV4);
}

static void restart_replaces_old_definition(struct sim *s)
{
    world_set(
        s, HV2, 0,
        (struct dom){.present = true, .persistent = true, .state = SKEIN__VM_STATE__VM_STOPPED});
    send_for_hosts(s, "cordon", HV1);
    send_for_hosts(s, "cordon", HV3);
    run_for(s, ALL_NOTICED_MS);
    ha_power_off(s, &s->hosts[HV4], 5 * MINUTE);
    run_for(s, ALL_NOTICED_MS);
    ha_confirm(s, HV4);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) == HV2);
}

/* A user wakes hv5, which a rule closes to the VM, so only hv6 can take it. */
static void wake_useless_host(struct sim *s)
{
    put_into_standby(s, HV5);
    put_into_standby(s, HV6);
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s], s:[s, s]}}", "type", "rule-add",
                                    "rule", "name", "sample", "type", "run-on", "vms", s->uuids[0],
                                    "hosts", "hv4", "hv6")));
    s->days->wake_ms = 150000;
    send_for_host(s, "wake", HV5);
    EXPECT_WITHIN(s, MINUTE, s->days->hosts[HV5].is_booting);
}

static void restart_wakes_beside_booting_host(struct sim *s)
{
    wake_useless_host(s);
    ha_power_off(s, &s->hosts[HV4], 10 * MINUTE);
    run_for(s, ALL_NOTICED_MS);
    ha_confirm(s, HV4);
    EXPECT_WITHIN(s, 30000, s->days->hosts[HV6].is_booting);
    EXPECT(s, s->days->hosts[HV5].is_booting);
    EXPECT_WITHIN(s, 4 * MINUTE, ha_running_on(s, 0) == HV6);
}

static void drain_wakes_beside_booting_host(struct sim *s)
{
    wake_useless_host(s);
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, MINUTE, s->days->hosts[HV6].is_booting);
    EXPECT(s, s->days->hosts[HV5].is_booting);
    EXPECT_WITHIN(s, 4 * MINUTE, ha_running_on(s, 0) == HV6);
}

static void delay_starts_on_hv2(struct sim *s)
{
    pin_vms(s);
    all_set_gates(s, json_pack("[{s:s, s:[s], s:[s], s:i}]", "name", "notice", "classes", "start",
                               "hosts", "hv2", "notice_seconds", 240));
}

static void delay_restarts_on_hv5(struct sim *s)
{
    all_set_gates(s, json_pack("[{s:s, s:[s], s:[s], s:i}]", "name", "notice", "classes",
                               "recovery", "hosts", "hv5", "notice_seconds", 180));
}

/* No agent has had contact with the destination since its own start. */
static void restart_loses_its_destination(struct sim *s)
{
    for (int host = HV1; host <= HV3; host++)
        send_for_hosts(s, "cordon", host);
    ha_power_off(s, &s->hosts[HV4], 12 * MINUTE);
    run_for(s, ALL_NOTICED_MS);
    ha_confirm(s, HV4);
    EXPECT_WITHIN(s, MINUTE, has_open_plan(s));
    send_for_hosts(s, "restore", HV1);
    restart_all_agents(s);
    ha_power_off(s, &s->hosts[HV5], 12 * MINUTE);
    EXPECT_WITHIN(s, 4 * MINUTE, ha_running_on(s, 0) == HV1);
}

/* The host loses power before it has reported either the shutdown or the deletion. */
static void unprotected_vm_is_gone_at_cluster_start(struct sim *s)
{
    ha_power_off(s, &s->hosts[HV4], 2 * MINUTE);
    world_set(s, HV4, 0, (struct dom){0});
    s->all->vms[0].is_deleted = true;
    shut_cluster_down(s);
    run_for(s, 4 * MINUTE);
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    run_for(s, 2 * MINUTE);
    EXPECT(s, !has_progress(s, "start of the cluster", "guests"));
    EXPECT(s, ha_running_on(s, 1) == HV4 && has_finding(s, "SKEIN_VMS_DOWN"));
}

static void vm_is_deleted_while_cluster_is_down(struct sim *s)
{
    shut_cluster_down(s);
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV4) == 0);
    run_for(s, ALL_NOTICED_MS);
    agent_crash(s, &s->hosts[HV4], AGENT_RESTART_MS);
    world_set(s, HV4, 0, (struct dom){0});
    s->all->vms[0].is_deleted = true;
    run_for(s, ALL_NOTICED_MS);
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    run_for(s, 2 * MINUTE);
    EXPECT(s, !has_progress(s, "start of the cluster", "guests"));
    EXPECT(s, ha_running_on(s, 1) == HV4 && has_finding(s, "SKEIN_VMS_DOWN"));
}

const struct all_scenario all_start_scenarios[] = {
    {"restart-loses-its-destination", 5, "ha", "4", .play = restart_loses_its_destination,
     .arrange = delay_restarts_on_hv5},
    {"unprotected-vm-is-gone-at-cluster-start", 4, "", "44",
     .play = unprotected_vm_is_gone_at_cluster_start},
    {"vm-is-deleted-while-cluster-is-down", 4, "ha", "44",
     .play = vm_is_deleted_while_cluster_is_down},
    {"unprotected-vm-keeps-crashing", 4, "", "4", .play = unprotected_vm_keeps_crashing},
    {"held-vm-restarts", 4, "", "4", .play = held_vm_restarts},
    {"cordoned-host-starts-its-vm", 4, "", "4", .play = cordoned_host_starts_its_vm},
    {"cordoned-host-starts-stopped-vm", 4, "", "4", .play = cordoned_host_starts_stopped_vm,
     .arrange = pin_vms},
    {"cordon-delays-start-during-upgrade", 4, "", "4", .play = cordon_delays_start_during_upgrade,
     .arrange = pin_vms_with_old_agents},
    {"host-returns-in-freeze", 4, "", "42", .play = host_returns_in_freeze, .arrange = pin_vms},
    {"start-passes-waiting-start", 4, "", "42", .play = start_passes_waiting_start,
     .arrange = delay_starts_on_hv2},
    {"vm-leaves-before-its-start", 4, "", "2", .play = vm_leaves_before_its_start,
     .arrange = delay_starts_on_hv2},
    {"vm-crashes-beside-removed-destination", 4, "removals", "1",
     .play = vm_crashes_beside_removed_destination},
    {"rebooted-host-stays-up-for-its-vm", 4, "standby", "4",
     .play = rebooted_host_stays_up_for_its_vm},
    {"restart-replaces-old-definition", 4, "ha", "4", .play = restart_replaces_old_definition},
    {"restart-wakes-beside-booting-host", 6, "ha standby", "4",
     .play = restart_wakes_beside_booting_host},
    {"drain-wakes-beside-booting-host", 6, "standby", "4", .play = drain_wakes_beside_booting_host},
    {0},
};
