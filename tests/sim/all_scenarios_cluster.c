/* all_scenarios_cluster.c - the shutdown and the start of the whole cluster. See all_script.h. */
#include "agent/core/state/cluster.h"
#include "tests/sim/all_script.h"

static void start_with_returning_host(struct sim *s)
{
    shut_cluster_down(s);
    run_for(s, ALL_STEP_MS);
    ha_power_off(s, &s->hosts[HV4], 2 * MINUTE);
    run_for(s, MINUTE);
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    EXPECT_WITHIN(s, 4 * MINUTE, ha_first_down(s) < 0);
}

/* The guests shut down while their host cannot list them. */
static void start_with_silent_hypervisor(struct sim *s)
{
    shut_cluster_down(s);
    for (msec until = s->now + MINUTE; !s->ha->vms[0].is_stopping && s->now < until;)
        sim_wait(s, 10);
    s->hosts[HV4].libvirt_down_until = s->now + 2 * MINUTE;
    run_for(s, MINUTE);
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    EXPECT_WITHIN(s, 4 * MINUTE, ha_first_down(s) < 0);
}

/* The host has missed the start, and repeats its requests until it returns. The guests obey the
 * last one. */
static void play_late_shutdown(struct sim *s, bool is_forced)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        s->ha->vms[vm].deaf_until = s->now + 4 * MINUTE;
    EXPECT(s, all_send(s, json_pack("{s:s, s:i, s:b}", "type", "cluster-shutdown",
                                    "timeout_seconds", 60, "force", is_forced)));
    run_for(s, 10000);
    ha_isolate(s, HV4, 4 * MINUTE);
    run_for(s, 80000);
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    run_for(s, 4 * MINUTE);
    EXPECT_WITHIN(s, MINUTE, ha_first_down(s) < 0);
}

static void guests_stop_after_start(struct sim *s)
{
    play_late_shutdown(s, false);
}

static void guests_stop_after_forced_shutdown(struct sim *s)
{
    play_late_shutdown(s, true);
}

static void failing_cluster_start_is_reported(struct sim *s)
{
    shut_cluster_down(s);
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV4) == 0);
    run_for(s, ALL_NOTICED_MS);
    s->faults = true;
    s->ha->start_failures = 100000;
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    EXPECT_WITHIN(s, MINUTE, has_finding(s, "SKEIN_VM_NOT_STARTED"));
    s->faults = false;
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) == HV4);
}

static void vm_starts_after_cluster_start_gave_up(struct sim *s)
{
    shut_cluster_down(s);
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV4) == 0);
    run_for(s, ALL_NOTICED_MS);
    ha_power_off(s, &s->hosts[HV4], 5 * MINUTE);
    run_for(s, ALL_NOTICED_MS);
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    force_for_hosts(s, "maintenance", HV4);
    EXPECT_WITHIN(s, 2 * MINUTE, state_get_cluster_shutdown_or_start(s->witness) == NULL);
    run_for(s, 5 * MINUTE);
    send_for_hosts(s, "restore", HV4);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) == HV4);
}

/* Some of the starts get their permit before the source reports that the VM is gone. */
static void down_vms_fail_to_start_elsewhere(struct sim *s)
{
    disable_crash_restarts(s);
    s->faults = true;
    s->ha->start_failures = 100000;
    for (int vm = 0; vm < s->n_vms; vm++)
        ha_kill_vm(s, vm);
    EXPECT_WITHIN(s, MINUTE, has_finding(s, "SKEIN_VMS_DOWN"));
    for (int vm = 0; vm < s->n_vms; vm++)
        EXPECT(s, all_send_as(s, "cora",
                              json_pack("{s:s, s:s, s:s, s:b}", "type", "migrate", "uuid",
                                        s->uuids[vm], "to", "hv1", "start", true)));
    EXPECT_WITHIN(s, 5 * MINUTE, !has_open_plan(s));
    s->faults = false;
    run_for(s, 2 * MINUTE); /* invariant T8 requires a finding for each VM */
}

/* The silent source of a migration stays a holder, so the VM cannot start on its new host. */
static void start_beside_former_host(struct sim *s, msec silence)
{
    request_migration(s, 0, HV1);
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV1) == 1);
    agent_crash(s, &s->hosts[HV4], silence);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV1 && !has_open_plan(s));
    shut_cluster_down(s);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) < 0);
    run_for(s, ALL_NOTICED_MS);
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    EXPECT_WITHIN(s, MINUTE, has_finding(s, "SKEIN_START_WAITS"));
}

static void start_waits_for_former_host(struct sim *s)
{
    start_beside_former_host(s, 16 * MINUTE);
    EXPECT_WITHIN(s, 17 * MINUTE, ha_running_on(s, 0) == HV1);
}

/* Maintenance mode ends the wait, but the VM must not count as started. */
static void start_gives_up_former_host(struct sim *s)
{
    start_beside_former_host(s, 6 * MINUTE);
    force_for_hosts(s, "maintenance", HV4);
    run_for(s, ALL_NOTICED_MS);
    _cleanup_json_ json_t *cluster = all_get(s, "/v1/cluster");
    EXPECT(s, json_path_equals(cluster, "progress.code", "incomplete"));
}

/* The host has missed the shutdown, so its VM is still recorded as running. */
static void start_gives_up_failed_host(struct sim *s)
{
    ha_power_off(s, &s->hosts[HV4], 6 * MINUTE);
    shut_cluster_down(s);
    run_for(s, 2 * MINUTE);
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    EXPECT_WITHIN(s, MINUTE, has_finding(s, "SKEIN_START_WAITS"));
    force_for_hosts(s, "maintenance", HV4);
    run_for(s, ALL_NOTICED_MS);
    _cleanup_json_ json_t *answer = all_get(s, "/v1/progress?kind=start");
    EXPECT(s, json_path_equals(answer, "progress.code", "incomplete"));
}

static void protection_begins_during_start(struct sim *s)
{
    shut_cluster_down(s);
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV4) == 0);
    s->hosts[HV4].libvirt_down_until = s->now + 90000;
    run_for(s, 30000);
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    run_for(s, 30000);
    EXPECT(s, all_try_command(s, "ha-enable"));
    EXPECT_WITHIN(s, 3 * MINUTE, ha_first_down(s) < 0);
}

/* High availability cannot protect a VM with a local disk. */
static void leave_second_vm_unprotected(struct sim *s)
{
    s->all->vms[1].kind = KIND_LOCAL_DISK;
}

static void complete_shutdown(struct sim *s)
{
    shut_cluster_down(s);
    EXPECT_WITHIN(s, 2 * MINUTE, has_progress(s, "shutdown of the cluster", "done"));
}

static void freeze_delays_only_protected_vms(struct sim *s)
{
    complete_shutdown(s);
    EXPECT(s, all_send(s, json_pack("{s:s, s:i}", "type", "freeze", "seconds", 180)));
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    run_for(s, 2 * MINUTE);
    EXPECT(s, ha_running_on(s, 0) < 0 && ha_running_on(s, 1) == HV4);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV4);
}

static void start_on_closed_host(struct sim *s, const char *order, bool keeps_protected_vm)
{
    complete_shutdown(s);
    send_for_hosts(s, order, HV4);
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) >= 0);
    EXPECT(s, (ha_running_on(s, 0) == HV4) == keeps_protected_vm);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 1) == HV4);
}

static void start_on_cordoned_host(struct sim *s)
{
    start_on_closed_host(s, "cordon", true);
}

static void start_on_drained_host(struct sim *s)
{
    start_on_closed_host(s, "drain", false);
}

static void start_on_host_in_maintenance(struct sim *s)
{
    start_on_closed_host(s, "maintenance", false);
}

/* The new leader has never heard the protocol version of the voter that is down. */
static void commands_while_voter_is_down(struct sim *s)
{
    ha_power_off(s, &s->hosts[HV1], HA_FOR_GOOD);
    restart_all_agents(s);
    for (int i = 0; i < s->n_hosts; i++)
        json_decref(TAKE_PTR(s->all->hosts[i].known_hosts));
    run_for(s, MINUTE);
    EXPECT(s, all_send(s, json_pack("{s:s, s:s, s:s, s:i}", "type", "alarm-acknowledge", "code",
                                    "SKEIN_HOST_SILENT", "about", "hv1", "seconds", 60)));
}

static void run_package_manager(struct sim *s)
{
    s->hosts[HV4].own_capability.own_work = "a package manager is running";
}

static bool is_updated(const struct sim *s, int host)
{
    return s->all->hosts[host].updated[0] != '\0';
}

/* hv4 has the fewest VMs, so it is the planner's first choice. */
static void update_passes_over_busy_host(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s, s], s:s}", "type", "roll", "hosts", "hv4", "hv5",
                                    "program", "update")));
    EXPECT_WITHIN(s, 2 * MINUTE, is_updated(s, HV5));
    EXPECT(s, !is_updated(s, HV4));
    s->hosts[HV4].own_capability.own_work = NULL;
    EXPECT_WITHIN(s, 5 * MINUTE, is_updated(s, HV4));
}

const struct all_scenario all_cluster_scenarios[] = {
    {"start-with-returning-host", 4, "", "4412", .play = start_with_returning_host},
    {"start-with-silent-hypervisor", 4, "", "4412", .play = start_with_silent_hypervisor},
    {"guests-stop-after-start", 4, "", "444444", .play = guests_stop_after_start},
    {"guests-stop-after-forced-shutdown", 4, "", "444444",
     .play = guests_stop_after_forced_shutdown},
    {"failing-cluster-start-is-reported", 4, "", "4", .play = failing_cluster_start_is_reported},
    {"vm-starts-after-cluster-start-gave-up", 4, "", "4",
     .play = vm_starts_after_cluster_start_gave_up},
    {"down-vms-fail-to-start-elsewhere", 4, "", "444444", .play = down_vms_fail_to_start_elsewhere},
    {"start-waits-for-former-host", 4, "", "4", .play = start_waits_for_former_host,
     .arrange = slow_migrations},
    {"start-gives-up-former-host", 4, "", "4", .play = start_gives_up_former_host,
     .arrange = slow_migrations},
    {"start-gives-up-failed-host", 4, "", "4", .play = start_gives_up_failed_host},
    {"protection-begins-during-start", 4, "", "4412", .play = protection_begins_during_start},
    {"freeze-delays-only-protected-vms", 4, "ha", "44", .play = freeze_delays_only_protected_vms,
     .arrange = leave_second_vm_unprotected},
    {"start-on-cordoned-host", 4, "ha", "44", .play = start_on_cordoned_host,
     .arrange = leave_second_vm_unprotected},
    {"start-on-drained-host", 4, "ha", "44", .play = start_on_drained_host,
     .arrange = leave_second_vm_unprotected},
    {"start-on-host-in-maintenance", 4, "ha", "44", .play = start_on_host_in_maintenance,
     .arrange = leave_second_vm_unprotected},
    {"commands-while-voter-is-down", 3, "", "23", .play = commands_while_voter_is_down},
    {"update-passes-over-busy-host", 5, "", "5", .play = update_passes_over_busy_host,
     .arrange = run_package_manager},
    {0},
};
