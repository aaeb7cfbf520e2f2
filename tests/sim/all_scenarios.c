/* all_scenarios.c - the list of all scenarios, and those whose subject has no file of its own.
 * See all_script.h. */
#include "agent/core/fleet/view.h"
#include "tests/sim/all_script.h"

/* ---- hosts that are off, and full queues ---- */

static void retire_last_three(struct sim *s)
{
    for (int i = HV4; i <= HV6; i++)
        s->all->hosts[i].service = SERVICE_MAINTENANCE_OFF;
}

static void evacuation_beside_retired_hosts(struct sim *s)
{
    all_get_room(s, HV1)->rise = COOLING_LOSS;
    EXPECT_WITHIN(s, 10 * MINUTE, all_count_vms(s, HV1) == 0);
}

static void retire_last_four(struct sim *s)
{
    for (int i = HV6; i <= HV9; i++)
        s->all->hosts[i].service = SERVICE_MAINTENANCE_OFF;
}

static void wake_beside_retired_hosts(struct sim *s)
{
    EXPECT_WITHIN(s, 20 * MINUTE, s->hosts[HV4].asleep && s->hosts[HV5].asleep);
    send_for_hosts(s, "cordon", HV5); /* so that only half of the hosts will run */
    for (int vm = 0; vm < s->n_vms; vm++)
        s->days->demand[vm] = ha_running_on(s, vm) == HV1 ? 2100 : 1500;
    EXPECT_WITHIN(s, 8 * MINUTE, all_count_vms(s, HV4) > 0);
}

static void restart_beside_waiting_requests(struct sim *s)
{
    all_start_scripts(s, "migrations");
    run_for(s, MINUTE);
    EXPECT(s, has_finding(s, "SKEIN_TABLE_FILLING"));
    ha_power_off(s, &s->hosts[HV4], HA_FOR_GOOD);
    run_for(s, 2 * MINUTE); /* the script replaces the requests that involved the host */
    ha_confirm(s, HV4);
    EXPECT_WITHIN(s, MINUTE, ha_first_down(s) < 0);
}

/* Each urgent command arrives right after the scripts have refilled the queues. */
static void urgent_work_beside_full_queues(struct sim *s)
{
    all_get_room(s, HV2)->rise = COOLING_LOSS;
    run_for(s, MINUTE); /* the room is reported, and evacuated, once the queues are full */
    all_start_scripts(s, "migrations");
    run_for(s, 20000);
    all_start_scripts(s, "alerts orders previews commands calls");
    ha_power_off(s, &s->hosts[HV4], HA_FOR_GOOD);
    run_for(s, MINUTE);
    for (enum shared_limit limit = 0; limit < SHARED_LIMITS; limit++)
        if (!s->all->was_full[limit] && all_find_queue_exemption(limit) == NULL)
            sim_fail(s, "no script has filled the %s; see tests/sim/all_bursts.c",
                     shared_limit_get(limit)->content);
    all_refill_queues(s);
    EXPECT(s, all_try_command(s, "ha-confirm"));
    EXPECT_WITHIN(s, MINUTE, ha_first_down(s) < 0);
    all_refill_queues(s);
    send_for_hosts(s, "drain", HV5);
    EXPECT_WITHIN(s, 3 * MINUTE, all_count_vms(s, HV5) == 0);
    EXPECT_WITHIN(s, 6 * MINUTE, all_count_vms(s, HV2) == 0);
}

static void add_fence_devices(struct sim *s)
{
    for (int i = 0; i < s->n_hosts; i++)
        s->ha->hosts[i].bmc = BMC_WORKS;
}

/* The drilled host has no say, so the fencer never hears from a majority that the drill is over. */
static void drill_fails_without_quorum(struct sim *s)
{
    ha_power_off(s, &s->hosts[HV2], 10 * MINUTE);
    run_for(s, MINUTE);
    send_for_host(s, "ha-drill", HV3);
    run_for(s, MINUTE);
    size_t n_entries = s->agreement.n_log;
    run_for(s, MINUTE);
    EXPECT(s, all_is_powered(s, HV3) && s->agreement.n_log < n_entries + 10);
}

/* ---- VMs that are down ---- */

/* Without high availability, a host gets back the VMs that it was running, and no others. */
static void returning_host_gets_its_vms(struct sim *s)
{
    disable_crash_restarts(s);
    ha_kill_vm(s, 1);
    EXPECT_WITHIN(s, MINUTE, has_finding(s, "SKEIN_VMS_DOWN"));
    ha_power_off(s, &s->hosts[HV4], MINUTE);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV4);
    run_for(s, MINUTE);
    EXPECT(s, ha_running_on(s, 1) < 0);
}

static bool has_counted_vms(const struct sim *s, int host)
{
    const struct view *view = node_view(s->hosts[s->agreement.leader].node);
    const Skein__HostSummary *summary = view_find(view, s->hosts[host].name)->summary;
    return summary != NULL && summary->has_vms;
}

/* The leader is elected while the host is off, so it has never seen the host's VMs. */
static void host_reboots_under_new_leader(struct sim *s)
{
    ha_power_off(s, &s->hosts[HV4], 2 * MINUTE);
    restart_all_agents(s);
    EXPECT_WITHIN(s, 90000, has_finding(s, "SKEIN_HOST_SILENT"));
    for (msec until = s->now + 3 * MINUTE; !has_finding(s, "SKEIN_VMS_DOWN") && s->now < until;) {
        EXPECT(s, !has_counted_vms(s, HV4) || !days_health_is_ok(s));
        sim_wait(s, s->hosts[HV4].node != NULL ? 5 : 100);
    }
    EXPECT(s, has_finding(s, "SKEIN_VMS_DOWN"));
}

static void dead_host_enters_maintenance(struct sim *s)
{
    ha_power_off(s, &s->hosts[HV4], 10 * MINUTE);
    EXPECT_WITHIN(s, 90000, has_finding(s, "SKEIN_HOST_SILENT"));
    EXPECT(s, !try_for_hosts(s, "maintenance", HV4));
    force_for_hosts(s, "maintenance", HV4);
    EXPECT_WITHIN(s, 30000, !has_finding(s, "SKEIN_HOST_SILENT"));
    EXPECT(s, has_finding(s, "SKEIN_VMS_DOWN"));
}

static void host_reboots_without_hypervisor(struct sim *s)
{
    ha_power_off(s, &s->hosts[HV4], MINUTE);
    while (s->ha->hosts[HV4].off && !s->failed)
        sim_wait(s, 100);
    s->hosts[HV4].libvirt_down_until = s->now + 3 * MINUTE;
    EXPECT_WITHIN(s, 30000, has_finding(s, "SKEIN_HYPERVISOR_SILENT"));
}

/* The drain's only action has an unknown outcome, and its plan does not include the second VM. */
static void drain_outlasts_unknown_outcome(struct sim *s)
{
    ha_user_shuts_down(s, 1);
    run_for(s, MINUTE);
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, MINUTE, s->migrations[0].active);
    s->hosts[s->migrations[0].to].libvirt_down_until = s->now + 8 * MINUTE;
    all_start_vm(s, 1);
    EXPECT_WITHIN(s, 4 * MINUTE, all_count_vms(s, HV4) == 0);
}

/* ---- approval rules ---- */

static void close_window_of_first_vm(struct sim *s)
{
    s->ha->vms[0].is_gold = true;
    all_set_gates(s, json_pack("[{s:s, s:{s:s}, s:[s]}]", "name", "night", "tags", ALL_VM_TAG,
                               ALL_VM_TAG_VALUE, "windows", "22:06-21:59"));
}

static void window_delays_one_drain(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s, s]}", "type", "drain", "hosts", "hv4", "hv5")));
    EXPECT_WITHIN(s, 3 * MINUTE, all_count_vms(s, HV5) == 0);
    EXPECT(s, ha_running_on(s, 0) == HV4);
    EXPECT_WITHIN(s, 8 * MINUTE, all_count_vms(s, HV4) == 0);
}

/* The waiting plan covered the whole first drain, but it has no action for the added host. */
static void drain_is_extended_during_window(struct sim *s)
{
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, MINUTE, has_progress(s, "drain hv4", "window"));
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s, s]}", "type", "drain", "hosts", "hv4", "hv5")));
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV5) == 0);
    EXPECT(s, ha_running_on(s, 0) == HV4);
    EXPECT_WITHIN(s, 8 * MINUTE, all_count_vms(s, HV4) == 0);
}

/* The waiting plan can no longer migrate the VM, so it must not keep the VM from another drain. */
static void vm_moves_during_window(struct sim *s)
{
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, MINUTE, has_open_plan(s));
    run_for(s, ALL_NOTICED_MS);
    request_migration(s, 0, HV1);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) == HV1);
    send_for_hosts(s, "drain", HV1);
    run_for(s, 40000);
    EXPECT(s, has_progress(s, "drain hv1", "window"));
}

static void close_drain_window_of_two_vms(struct sim *s)
{
    s->ha->vms[0].is_gold = s->ha->vms[1].is_gold = true;
    s->all->vms[2].kind = KIND_IMMOVABLE; /* so that the plan occupies only its own VMs */
    all_set_gates(s,
                  json_pack("[{s:s, s:[s], s:{s:s}, s:[s]}]", "name", "night", "classes", "drain",
                            "tags", ALL_VM_TAG, ALL_VM_TAG_VALUE, "windows", "22:10-21:59"));
}

static void close_window_and_pin_second_vm(struct sim *s)
{
    close_window_of_first_vm(s);
    s->all->vms[1].kind = KIND_IMMOVABLE;
}

static void vm_becomes_movable_during_window(struct sim *s)
{
    send_for_hosts(s, "drain", HV4);
    run_for(s, 30000);
    EXPECT(s, has_open_plan(s));
    s->all->vms[1].kind = KIND_SHARED_DISK; /* a user detaches its device */
    EXPECT_WITHIN(s, 3 * MINUTE, ha_running_on(s, 1) != HV4);
    EXPECT(s, ha_running_on(s, 0) == HV4);
    EXPECT_WITHIN(s, 8 * MINUTE, all_count_vms(s, HV4) == 0);
}

/* Only the inventory tells the new leader of the VM that the rule selects. */
static void selected_vm_is_on_sleeper(struct sim *s)
{
    ha_user_shuts_down(s, 0);
    run_for(s, ALL_NOTICED_MS);
    put_into_standby(s, HV4);
    restart_all_agents(s);
    run_for(s, MINUTE);
    EXPECT(s, s->hosts[HV4].asleep && !has_finding(s, "SKEIN_APPROVAL_RULE_UNMATCHED"));
}

/* ---- migrations whose hosts fail ---- */

static void drain_with_silent_hypervisor(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s, s]}", "type", "drain", "hosts", "hv1", "hv4")));
    EXPECT_WITHIN(s, MINUTE, has_open_plan(s));
    s->hosts[HV1].libvirt_down_until = s->now + 15 * MINUTE;
    restart_all_agents(s);
    EXPECT_WITHIN(s, 6 * MINUTE, all_count_vms(s, HV4) == 0);
}

/* The host cannot tell whether the guest has shut down. */
static void shutdown_is_cancelled_without_hypervisor(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts", "hv4",
                                    "fallback", "shutdown")));
    EXPECT_WITHIN(s, MINUTE, has_open_plan(s));
    for (msec until = s->now + MINUTE; !s->ha->vms[0].is_stopping && s->now < until;) {
        all_approve_plans(s, 100);
        sim_wait(s, 10);
    }
    EXPECT(s, s->ha->vms[0].is_stopping);
    s->hosts[HV4].libvirt_down_until = s->now + 8 * MINUTE;
    send_about_newest_plan(s, ALL_ADMIN, "cancel");
    run_for(s, 3 * MINUTE); /* check T4 judges the plan */
}

/* A new rule keeps the stopped VM off its own host, so the start plan never mentions that host
 * as a destination. */
static void restore_follows_start_elsewhere(struct sim *s)
{
    for (int host = HV1; host <= HV3; host++)
        send_for_hosts(s, "cordon", host);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts", "hv4",
                                    "fallback", "restart")));
    EXPECT_WITHIN(s, 3 * MINUTE, ha_running_on(s, 0) < 0 && !has_open_plan(s));
    send_for_hosts(s, "restore", HV1);
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s], s:[s]}}", "type", "rule-add", "rule",
                                    "name", "sample", "type", "not-on", "vms", s->uuids[0], "hosts",
                                    "hv4")));
    run_for(s, ALL_NOTICED_MS);
    send_for_hosts(s, "restore", HV4);
    for (msec until = s->now + MINUTE; !has_open_plan(s) && s->now < until;)
        sim_wait(s, 1);
    EXPECT(s, all_send(s, json_pack("{s:s, s:i}", "type", "freeze", "seconds", 120)));
    EXPECT_WITHIN(s, MINUTE, has_progress(s, "restore hv4", "frozen"));
    EXPECT_WITHIN(s, 3 * MINUTE, ha_running_on(s, 0) == HV1);
}

static void destination_dies_during_drain(struct sim *s)
{
    send_for_hosts(s, "cordon", HV1);
    send_for_hosts(s, "cordon", HV2);
    send_for_hosts(s, "cordon", HV3);
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV5) >= 2);
    sim_wait(s, 5000); /* the destination reports the incoming VMs */
    ha_power_off(s, &s->hosts[HV5], HA_FOR_GOOD);
    run_for(s, ALL_NOTICED_MS);
    ha_confirm(s, HV5);
    send_for_hosts(s, "uncordon", HV1);
    EXPECT_WITHIN(s, 8 * MINUTE, all_count_vms(s, HV4) == 0);
}

/* The VM is shut off on its destination, which says nothing about the end of the migration. */
static void cancellation_ends_without_source(struct sim *s)
{
    request_migration(s, 0, HV5);
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV5) == 1);
    while (ha_running_on(s, 0) != HV5 && !s->failed)
        sim_wait(s, 1);
    ha_power_off(s, &s->hosts[HV4], 20 * MINUTE);
    ha_power_off(s, &s->hosts[HV5], 5000);
    run_for(s, 2 * MINUTE);
    send_about_newest_plan(s, "dora", "cancel");
    EXPECT_WITHIN(s, MINUTE, !has_open_plan(s));
}

/* The next leader never receives a list of VMs that shows the arrival. */
static void hypervisor_fails_after_arrival(struct sim *s)
{
    request_migration(s, 0, HV5);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) == HV5 && !has_open_plan(s));
    s->hosts[HV5].libvirt_down_until = s->now + 5 * MINUTE;
    agent_crash(s, &s->hosts[HV5], 5000);
    agent_crash(s, &s->hosts[s->agreement.leader], 5000);
    run_for(s, ALL_NOTICED_MS);
    send_for_hosts(s, "drain", HV5);
    run_for(s, 3 * MINUTE);
    EXPECT_WITHIN(s, 5 * MINUTE, all_count_vms(s, HV5) == 0);
}

/* The source cannot learn how the first migration has ended, but it sends no more data for it. */
static void unsettled_migration_frees_its_slot(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s}}", "type", "config-set", "values",
                                    "limits.outflow_per_host", "1")));
    request_migration(s, 0, HV5);
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV5) == 1);
    ha_isolate(s, HV5, 20 * MINUTE);
    run_for(s, 3 * MINUTE);
    request_migration(s, 1, HV1);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 1) == HV1);
}

/* The two migrations share no host, but only the cluster's limit. */
static void unsettled_migration_frees_only_slot(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s}}", "type", "config-set", "values",
                                    "limits.total", "1")));
    request_migration(s, 0, HV5);
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV5) == 1);
    s->hosts[HV4].libvirt_down_until = s->now + 8 * MINUTE;
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV5) == 0);
    request_migration(s, 1, HV2);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 1) == HV2);
}

/* The VM counts as down because its destination has failed, but it runs on its silent source.
 * Invariant T12 requires that the source is not reported as empty. */
static void silent_source_is_not_empty(struct sim *s)
{
    request_migration(s, 0, HV5);
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV5) == 1);
    send_for_hosts(s, "drain", HV4);
    run_for(s, 2 * ALL_STEP_MS);
    ha_isolate(s, HV4, 5 * MINUTE);
    ha_power_off(s, &s->hosts[HV5], MINUTE);
    run_for(s, 2 * MINUTE);
    restart_all_agents(s);
    run_for(s, 2 * MINUTE);
    EXPECT(s, ha_running_on(s, 0) == HV4);
}

static void return_to_failed_host(struct sim *s)
{
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, 4 * MINUTE, all_count_vms(s, HV4) == 0 && !has_open_plan(s));
    send_for_hosts(s, "restore", HV4);
    EXPECT_WITHIN(s, 2 * MINUTE, has_open_plan(s));
    all_approve_plans(s, 100);
    ha_power_off(s, &s->hosts[HV4], HA_FOR_GOOD);
    EXPECT_WITHIN(s, 13 * MINUTE, !has_open_plan(s));
}

/* The source loses its journal, so only the leader can end the action. */
static void source_is_reinstalled(struct sim *s)
{
    request_migration(s, 0, HV1);
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV1) == 1);
    agent_crash(s, &s->hosts[HV4], 11 * MINUTE);
    agent_lose_disk(&s->hosts[HV4]);
    run_for(s, 15 * MINUTE);
    EXPECT(s, ha_running_on(s, 0) == HV1 && !has_open_plan(s));
    EXPECT(s, !has_finding(s, "SKEIN_NEEDS_OPERATOR"));
}

/* The guest panics before the source sees it run, and is restarted while the source sleeps. */
static void source_sleeps_before_outcome(struct sim *s)
{
    request_migration(s, 0, HV1);
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV1) == 1);
    agent_crash(s, &s->hosts[HV4], 13 * MINUTE);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) == HV1);
    ha_panic_vm(s, 0);
    EXPECT_WITHIN(s, 12 * MINUTE, has_finding(s, "SKEIN_NEEDS_OPERATOR"));
    run_for(s, 6 * MINUTE);
    send_for_host(s, "standby", HV4);
    EXPECT_WITHIN(s, 2 * MINUTE, s->hosts[HV4].asleep && !has_open_plan(s));
    EXPECT(s, has_finding(s, "SKEIN_NEEDS_OPERATOR"));
    struct dom destroyed = s->doms[HV1][0];
    destroyed.state = SKEIN__VM_STATE__VM_STOPPED;
    world_set(s, HV1, 0, destroyed);
    ha_user_starts(s, HV1, 0);
    EXPECT_WITHIN(s, 2 * MINUTE, !has_finding(s, "SKEIN_NEEDS_OPERATOR"));
}

/* The host never receives the permit, so it has no outcome to report when it returns. */
static void host_fails_before_start(struct sim *s)
{
    ha_user_shuts_down(s, 0);
    run_for(s, ALL_NOTICED_MS);
    EXPECT(s, all_send(s, json_pack("{s:s, s:s, s:s, s:b}", "type", "migrate", "uuid", s->uuids[0],
                                    "to", "hv4", "start", true)));
    agent_crash(s, &s->hosts[HV4], 13 * MINUTE);
    EXPECT_WITHIN(s, 12 * MINUTE, has_finding(s, "SKEIN_NEEDS_OPERATOR"));
    EXPECT_WITHIN(s, 8 * MINUTE, !has_finding(s, "SKEIN_NEEDS_OPERATOR"));
    EXPECT(s, ha_running_on(s, 0) < 0);
}

static bool is_plan_unconfirmed(const struct sim *s)
{
    JSON_EACH_MEMBER (work, told, s->all->told)
        if (starts_with(work, "plan ") && has_progress(s, work, "unconfirmed"))
            return true;
    return false;
}

/* The leader waits for the source's report, although the migration has never begun. */
static void source_forgets_its_permit(struct sim *s)
{
    request_migration(s, 0, HV5);
    EXPECT_WITHIN(s, MINUTE, has_open_plan(s));
    agent_crash(s, &s->hosts[HV5], 25000);
    run_for(s, 2 * ALL_STEP_MS);
    agent_crash(s, &s->hosts[HV4], 25000);
    EXPECT_WITHIN(s, 2 * MINUTE, is_plan_unconfirmed(s));
    EXPECT(s, ha_running_on(s, 0) == HV4);
}

/* The source never begins the migration, so it has no outcome to report when it returns. */
static void source_fails_before_offline_migration(struct sim *s)
{
    ha_user_shuts_down(s, 0);
    run_for(s, MINUTE);
    request_offline_migration(s, 0, HV1);
    EXPECT_WITHIN(s, MINUTE, has_open_plan(s));
    agent_crash(s, &s->hosts[HV4], 12 * MINUTE);
    EXPECT_WITHIN(s, 12 * MINUTE, has_finding(s, "SKEIN_NEEDS_OPERATOR"));
    EXPECT_WITHIN(s, 15 * MINUTE, !has_finding(s, "SKEIN_NEEDS_OPERATOR"));
}

/* ---- the progress of restores and rolling updates ---- */

/* Only the inventory tells the new leader where the drained VM is. */
static void restore_waits_for_down_vm(struct sim *s)
{
    send_for_hosts(s, "cordon", HV2);
    send_for_hosts(s, "cordon", HV3);
    send_for_hosts(s, "drain", HV1);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV4 && !has_open_plan(s));
    send_for_hosts(s, "drain", HV4); /* keeps the VM down after the reboot */
    ha_power_off(s, &s->hosts[HV4], 3 * MINUTE);
    restart_all_agents(s);
    run_for(s, MINUTE);
    send_for_hosts(s, "restore", HV1);
    EXPECT_WITHIN(s, ALL_NOTICED_MS, has_progress(s, "restore hv1", "host-silent"));
    EXPECT_WITHIN(s, 4 * MINUTE, has_progress(s, "restore hv1", "unmovable"));
    request_offline_migration(s, 0, HV1);
    EXPECT_WITHIN(s, 2 * MINUTE, has_progress(s, "restore hv1", "done"));
}

/* The drained VM loses its definition while its host is off, so only the inventory knows it. */
static void restore_names_missing_vm(struct sim *s)
{
    send_for_hosts(s, "cordon", HV2);
    send_for_hosts(s, "cordon", HV3);
    send_for_hosts(s, "drain", HV1);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV4 && !has_open_plan(s));
    ha_power_off(s, &s->hosts[HV4], MINUTE);
    memset(&s->doms[HV4][0], 0, sizeof s->doms[HV4][0]);
    s->all->vms[0].is_deleted = true;
    run_for(s, 3 * MINUTE);
    send_for_hosts(s, "restore", HV1);
    EXPECT_WITHIN(s, MINUTE, has_progress(s, "restore hv1", "unmovable"));
    json_t *command = json_pack("{s:s, s:[s]}", "type", "ha-acknowledge", "uuids", s->uuids[0]);
    EXPECT(s, all_send(s, json_deep_copy(command)));
    EXPECT_WITHIN(s, MINUTE, has_progress(s, "restore hv1", "done"));
    run_for(s, MINUTE);
    EXPECT(s, ha_vm(state_ha(s->witness), s->uuids[0]) != NULL);
    EXPECT(s, !all_send(s, json_deep_copy(command))); /* it would delete the last definition */
    EXPECT(s, all_force(s, command));
    EXPECT(s, ha_vm(state_ha(s->witness), s->uuids[0]) == NULL);
}

/* The failed host's last list still shows the VM as running. */
static void restore_names_deleted_vm(struct sim *s)
{
    ha_power_off(s, &s->hosts[HV4], 10 * MINUTE);
    run_for(s, ALL_NOTICED_MS);
    ha_confirm(s, HV4);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) >= 0 && !has_open_plan(s));
    int host = ha_running_on(s, 0);
    s->all->vms[0].kind = KIND_IMMOVABLE;
    run_for(s, ALL_NOTICED_MS);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts",
                                    s->hosts[host].name, "fallback", "restart")));
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) < 0 && !has_open_plan(s));
    world_set(s, host, 0, (struct dom){0});
    s->all->vms[0].is_deleted = true;
    send_for_hosts(s, "restore", host);
    _cleanup_(freep) char *restore = xasprintf("restore %s", s->hosts[host].name);
    EXPECT_WITHIN(s, MINUTE, has_progress(s, restore, "start-failed"));
}

/* A hold delays the return to hv4 until the return to hv1, which leaves hv4, awaits approval. */
static void return_waits_behind_another(struct sim *s)
{
    send_for_hosts(s, "cordon", HV1);
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV4) == 0 && !has_open_plan(s));
    EXPECT(s, all_send(s, json_pack("{s:s, s:s, s:s, s:i}", "type", "hold", "vm", s->vm_names[1],
                                    "uuid", s->uuids[1], "seconds", 180)));
    send_for_hosts(s, "restore", HV4);
    send_for_hosts(s, "cordon", HV2);
    send_for_hosts(s, "cordon", HV3);
    send_for_hosts(s, "drain", HV1);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV4 && !has_open_plan(s));
    send_for_hosts(s, "restore", HV1);
    for (msec until = s->now + 5 * MINUTE; s->now < until && !s->failed;)
        all_wait(s);
    EXPECT(s, has_progress(s, "restore hv1", "approval"));
    EXPECT(s, has_progress(s, "restore hv4", "claimed"));
    EXPECT_WITHIN(s, 3 * MINUTE, ha_running_on(s, 0) == HV1 && ha_running_on(s, 1) == HV4);
}

static void soak_large_plans(struct sim *s)
{
    all_set_gates(s, json_pack("[{s:s, s:i, s:i, s:i}]", "name", "large", "min_actions", 3,
                               "canary", 1, "soak_seconds", 300));
}

/* The VMs of hv4 go to hv5. Its drain then claims all but the first of them for the soak time. */
static void drain_twice_and_restore(struct sim *s)
{
    for (int host = HV1; host <= HV3; host++)
        send_for_hosts(s, "cordon", host);
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, 9 * MINUTE, all_count_vms(s, HV4) == 0 && !has_open_plan(s));
    send_for_hosts(s, "uncordon", HV1);
    int n_vms = all_count_vms(s, HV5);
    send_for_hosts(s, "drain", HV5);
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV5) < n_vms);
    run_for(s, 20000);
    send_for_hosts(s, "restore", HV4);
}

static bool has_restore_under_size_rule(const struct sim *s)
{
    FOR_EACH_PLAN (p, s->witness) {
        const struct gate_facts facts = {.rules = p->put->gates, .n_rules = p->put->n_gates};
        if (text_is(p->body->class, "restore") && p->body->n_moves == 1)
            return gate_rule_concerns(state_gates(s->witness)->rules, p->body, &facts);
    }
    return false;
}

/* The VM that no plan claims returns at once, and the rule for large plans applies to its plan. */
static void return_counts_claimed_vms(struct sim *s)
{
    drain_twice_and_restore(s);
    EXPECT_WITHIN(s, MINUTE, all_count_vms(s, HV4) == 1);
    EXPECT(s, has_restore_under_size_rule(s));
    EXPECT_WITHIN(s, 13 * MINUTE, all_count_vms(s, HV4) == 3);
}

/* The restore of hv1 claims VMs on hv5, but they do not count for the size of the other restore. */
static void return_ignores_other_claims(struct sim *s)
{
    send_for_hosts(s, "cordon", HV2);
    send_for_hosts(s, "cordon", HV3);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s, s]}", "type", "drain", "hosts", "hv1", "hv4")));
    EXPECT_WITHIN(s, 9 * MINUTE, all_count_vms(s, HV5) == s->n_vms && !has_open_plan(s));
    send_for_hosts(s, "restore", HV1);
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV1) == 1);
    send_for_hosts(s, "restore", HV4);
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV4) == 1);
}

/* The progress must not repeat the refusal once the action only waits for a slot. */
static void rule_ends_while_slot_is_taken(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s}}", "type", "config-set", "values",
                                    "limits.inflow_per_host", "1")));
    request_migration(s, 0, HV1);
    _cleanup_(freep) char *plan = xasprintf("plan %s", text_of(s->all->answer, "plan"));
    request_migration(s, 1, HV1);
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s], s:[s]}}", "type", "rule-add", "rule",
                                    "name", "sample", "type", "not-on", "vms", s->uuids[0], "hosts",
                                    "hv1")));
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV1) == 1);
    EXPECT(s, all_send(s, json_pack("{s:s, s:s}", "type", "rule-remove", "rule", "sample")));
    run_for(s, 2 * ALL_STEP_MS);
    EXPECT(s, has_progress(s, plan, "concurrency"));
}

/* Other work takes the only slot while the rule refuses the first migration. */
static void refusal_ends_while_slot_is_taken(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s}}", "type", "config-set", "values",
                                    "limits.total", "1")));
    request_migration(s, 0, HV1);
    _cleanup_(freep) char *id = xstrdup(text_of(s->all->answer, "plan"));
    request_migration(s, 1, HV2);
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s], s:[s]}}", "type", "rule-add", "rule",
                                    "name", "sample", "type", "not-on", "vms", s->uuids[0], "hosts",
                                    "hv1")));
    EXPECT_WITHIN(s, MINUTE, count_arrivals(s, HV2) == 1);
    EXPECT_WITHIN(s, 20000, plan_state_ended(state_plan(s->witness, id)->state));
    EXPECT(s, count_arrivals(s, HV2) == 1);
}

/* The deleted VM stays in the host's list of departures, while the rejected one leaves it. */
static void return_is_rejected_beside_deleted_vm(struct sim *s)
{
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV4) == 0 && !has_open_plan(s));
    int host = ha_running_on(s, 1);
    ha_user_shuts_down(s, 1);
    run_for(s, ALL_NOTICED_MS);
    world_set(s, host, 1, (struct dom){0});
    s->all->vms[1].is_deleted = true;
    run_for(s, ALL_NOTICED_MS);

    send_for_hosts(s, "restore", HV4);
    sim_wait(s, ALL_NOTICED_MS);
    send_about_newest_plan(s, "anna", "reject");
    run_for(s, ALL_NOTICED_MS);
    EXPECT(s, has_progress(s, "restore hv4", "rejected"));
}

/* A rule delays a user's migration, so the drain takes the VM. The cancellation of the user's
 * migration does not mean that the VM has stayed on the restored host. */
static void request_ends_during_departure(struct sim *s)
{
    request_migration(s, 0, HV1);
    _cleanup_(freep) char *plan = xasprintf("%s", text_of(s->all->answer, "plan"));
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s], s:[s]}}", "type", "rule-add", "rule",
                                    "name", "sample", "type", "not-on", "vms", s->uuids[0], "hosts",
                                    "hv1")));
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, MINUTE, s->migrations[0].active);
    send_for_hosts(s, "restore", HV4);
    send_for_hosts(s, "cordon", HV1);
    EXPECT_WITHIN(s, MINUTE, !all_plan_is_open(state_plan(s->witness, plan)));
    EXPECT(s, s->migrations[0].active);
    EXPECT_WITHIN(s, 2 * MINUTE, !s->migrations[0].active && ha_running_on(s, 0) != HV4);
    EXPECT_WITHIN(s, 3 * MINUTE, ha_running_on(s, 0) == HV4);
}

/* The command line never names a witness, but a client of the API can. */
static void roll_names_witness(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s, s], s:s}", "type", "roll", "hosts", "hv2", "hv3",
                                    "program", "update")));
    EXPECT_WITHIN(s, 5 * MINUTE, roll_is_over(state_roll(s->witness)));
    const Skein__Roll *roll = state_roll(s->witness);
    EXPECT(s, roll != NULL && roll_host(roll, "hv2")->stage == ROLL_STAGE(DONE));
    EXPECT(s, roll != NULL && roll_host(roll, "hv3")->stage == ROLL_STAGE(LEFT));
}

/* The script can leave its host unable to boot, so the other host must have the vote by then. */
static void roll_moves_only_vote(struct sim *s)
{
    EXPECT(s, all_is_voter(s, HV1) && !all_is_voter(s, HV2));
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "roll", "hosts", "hv1", "program",
                                    "update")));
    EXPECT_WITHIN(s, 5 * MINUTE,
                  roll_host(state_roll(s->witness), "hv1")->stage >= ROLL_STAGE(WORKS));
    EXPECT(s, all_is_voter(s, HV2) && !all_is_voter(s, HV1));
    EXPECT_WITHIN(s, 5 * MINUTE, roll_is_over(state_roll(s->witness)));
}

/* ---- standby ---- */

static void wake_is_requested_twice(struct sim *s)
{
    put_into_standby(s, HV4);
    run_for(s, MINUTE);
    send_for_host(s, "wake", HV4);
    all_send(s, json_pack("{s:s, s:s}", "type", "wake", "host", "hv4"));
    all_approve_plans(s, 100);
    for (msec until = s->now + 3 * MINUTE; s->hosts[HV4].asleep && s->now < until;)
        sim_wait(s, 100);
    s->hosts[HV4].libvirt_down_until = s->now + MINUTE;
    EXPECT_WITHIN(s, 3 * MINUTE, !has_open_plan(s)); /* check T3 judges both results */
}

/* The plan of another drain still claims a VM that has left by hand, and waits for a boot. */
static void drain_waits_for_earlier_plan(struct sim *s)
{
    put_into_standby(s, HV4);
    send_for_hosts(s, "cordon", HV2);
    send_for_hosts(s, "cordon", HV3);
    s->days->wake_ms = 2 * MINUTE;
    send_for_hosts(s, "drain", HV1);
    EXPECT_WITHIN(s, MINUTE, s->days->hosts[HV4].is_booting);
    struct dom running = s->doms[HV1][0];
    world_set(s, HV1, 0, (struct dom){0});
    world_set(s, HV2, 0, running);
    send_for_hosts(s, "drain", HV2);
    run_for(s, 40000);
    EXPECT(s, has_progress(s, "drain hv2", "claimed"));
}

static void waker_fails(struct sim *s)
{
    int waker = -1;
    put_into_standby(s, HV4);
    s->days->hosts[HV4].bmc = DAYS_BMC_IGNORES;
    send_for_host(s, "wake", HV4);
    EXPECT_WITHIN(s, MINUTE, is_in_action(s, PLAN_WAKE, &waker));
    ha_power_off(s, &s->hosts[MAX(waker, 0)], HA_FOR_GOOD);
    s->days->hosts[HV4].bmc = DAYS_BMC_WORKS;
    EXPECT_WITHIN(s, 5 * MINUTE, !s->hosts[HV4].asleep);
}

static void set_power_driver_of_voters(struct sim *s, const char *driver)
{
    for (int i = HV1; i <= HV3; i++)
        s->hosts[i].own_capability.power = (char *)driver;
    restart_all_agents(s);
    run_for(s, MINUTE);
}

/* The waker never learns that the leader has ended the wake-up. */
static void waker_enters_standby(struct sim *s)
{
    int waker = HV5;
    put_into_standby(s, HV4);
    set_power_driver_of_voters(s, "off");
    s->days->hosts[HV4].bmc = DAYS_BMC_IGNORES;
    send_for_host(s, "wake", HV4);
    EXPECT_WITHIN(s, MINUTE, is_in_action(s, PLAN_WAKE, &waker));
    send_for_hosts(s, "maintenance", HV4);
    set_power_driver_of_voters(s, "command");
    put_into_standby(s, waker);
}

static void host_fails_before_standby(struct sim *s)
{
    send_for_host(s, "standby", HV4);
    all_approve_plans(s, 100);
    const struct plan *p = state_plan(s->witness, text_of(s->all->answer, "plan"));
    for (msec until = s->now + MINUTE; p != NULL && p->items[0].permit == NULL && s->now < until;)
        sim_wait(s, 1);
    ha_power_off(s, &s->hosts[HV4], HA_FOR_GOOD);
    EXPECT_WITHIN(s, 3 * MINUTE, !has_open_plan(s));
}

static void agents_restart_under_load(struct sim *s)
{
    put_into_standby(s, HV4);
    put_into_standby(s, HV5);
    all_overload_running_hosts(s);
    run_for(s, 10000);
    restart_all_agents(s);
    EXPECT_WITHIN(s, 3 * MINUTE, s->days->hosts[HV4].is_booting || s->days->hosts[HV5].is_booting);
}

static const struct all_scenario scenarios[] = {
    {"evacuation-beside-retired-hosts", 6, "cooling", "111123",
     .play = evacuation_beside_retired_hosts, .arrange = retire_last_three},
    {"wake-beside-retired-hosts", 9, "standby api-1", "111122223333",
     .play = wake_beside_retired_hosts, .arrange = retire_last_four},
    {"restart-beside-waiting-requests", 7, "ha", "1122344",
     .play = restart_beside_waiting_requests},
    {"urgent-work-beside-full-queues", 7, "ha cooling", "1122345",
     .play = urgent_work_beside_full_queues},
    {"drill-fails-without-quorum", 3, "ha", "1", .play = drill_fails_without_quorum,
     .arrange = add_fence_devices},
    {"returning-host-gets-its-vms", 4, "", "44", .play = returning_host_gets_its_vms},
    {"host-reboots-under-new-leader", 4, "", "4", .play = host_reboots_under_new_leader},
    {"dead-host-enters-maintenance", 4, "", "4", .play = dead_host_enters_maintenance},
    {"host-reboots-without-hypervisor", 4, "", "4", .play = host_reboots_without_hypervisor},
    {"drain-outlasts-unknown-outcome", 4, "drains", "44", .play = drain_outlasts_unknown_outcome,
     .arrange = slow_migrations},
    {"window-delays-one-drain", 5, "", "4455", .play = window_delays_one_drain,
     .arrange = close_window_of_first_vm},
    {"drain-is-extended-during-window", 5, "", "455", .play = drain_is_extended_during_window,
     .arrange = close_window_of_first_vm},
    {"vm-moves-during-window", 4, "", "444", .play = vm_moves_during_window,
     .arrange = close_drain_window_of_two_vms},
    {"vm-becomes-movable-during-window", 4, "", "44", .play = vm_becomes_movable_during_window,
     .arrange = close_window_and_pin_second_vm},
    {"selected-vm-is-on-sleeper", 4, "standby", "41", .play = selected_vm_is_on_sleeper,
     .arrange = close_window_of_first_vm},
    {"drain-with-silent-hypervisor", 4, "", "111444", .play = drain_with_silent_hypervisor,
     .arrange = slow_migrations},
    {"shutdown-is-cancelled-without-hypervisor", 4, "", "4",
     .play = shutdown_is_cancelled_without_hypervisor, .arrange = pin_vms},
    {"destination-dies-during-drain", 5, "ha", "4444", .play = destination_dies_during_drain,
     .arrange = slow_migrations},
    {"cancellation-ends-without-source", 5, "", "4", .play = cancellation_ends_without_source,
     .arrange = slow_migrations},
    {"hypervisor-fails-after-arrival", 5, "", "4", .play = hypervisor_fails_after_arrival},
    {"unsettled-migration-frees-its-slot", 5, "", "44", .play = unsettled_migration_frees_its_slot,
     .arrange = slow_migrations},
    {"unsettled-migration-frees-only-slot", 5, "", "41",
     .play = unsettled_migration_frees_only_slot, .arrange = slow_migrations},
    {"silent-source-is-not-empty", 5, "ha", "4", .play = silent_source_is_not_empty,
     .arrange = slow_migrations},
    {"return-to-failed-host", 4, "", "4444", .play = return_to_failed_host},
    {"source-is-reinstalled", 4, "", "4", .play = source_is_reinstalled,
     .arrange = slow_migrations},
    {"source-fails-before-offline-migration", 4, "", "4",
     .play = source_fails_before_offline_migration},
    {"source-sleeps-before-outcome", 4, "standby", "4", .play = source_sleeps_before_outcome,
     .arrange = slow_migrations},
    {"source-forgets-its-permit", 5, "", "4", .play = source_forgets_its_permit},
    {"host-fails-before-start", 4, "", "4", .play = host_fails_before_start},
    {"restore-follows-start-elsewhere", 4, "", "4", .play = restore_follows_start_elsewhere},
    {"restore-names-missing-vm", 4, "", "1", .play = restore_names_missing_vm},
    {"restore-names-deleted-vm", 4, "ha", "4", .play = restore_names_deleted_vm},
    {"restore-waits-for-down-vm", 4, "", "1", .play = restore_waits_for_down_vm},
    {"return-waits-behind-another", 4, "", "14", .play = return_waits_behind_another},
    {"return-counts-claimed-vms", 5, "", "444", .play = return_counts_claimed_vms,
     .arrange = soak_large_plans},
    {"return-ignores-other-claims", 5, "", "1114", .play = return_ignores_other_claims,
     .arrange = soak_large_plans},
    {"rule-ends-while-slot-is-taken", 4, "", "44", .play = rule_ends_while_slot_is_taken,
     .arrange = slow_migrations},
    {"refusal-ends-while-slot-is-taken", 4, "", "44", .play = refusal_ends_while_slot_is_taken,
     .arrange = slow_migrations},
    {"return-is-rejected-beside-deleted-vm", 4, "", "44",
     .play = return_is_rejected_beside_deleted_vm},
    {"request-ends-during-departure", 4, "", "4", .play = request_ends_during_departure,
     .arrange = slow_migrations},
    {"roll-names-witness", 3, "witness rolls", "12", .play = roll_names_witness},
    {"roll-moves-only-vote", 2, "voters rolls", "12", .play = roll_moves_only_vote},
    {"wake-is-requested-twice", 4, "standby", "123", .play = wake_is_requested_twice},
    {"drain-waits-for-earlier-plan", 4, "standby", "11", .play = drain_waits_for_earlier_plan},
    {"waker-fails", 4, "standby", "123", .play = waker_fails},
    {"waker-enters-standby", 5, "standby", "123", .play = waker_enters_standby},
    {"host-fails-before-standby", 4, "standby", "123", .play = host_fails_before_standby},
    {"agents-restart-under-load", 5, "standby", "111222333", .play = agents_restart_under_load},
    {0},
};

const struct all_scenario *all_scenario_at(size_t i)
{
    static const struct all_scenario *const lists[] = {
        all_voter_scenarios,       all_disk_scenarios,
        all_unattended_scenarios,  all_copy_scenarios,
        all_preparation_scenarios, all_policy_scenarios,
        all_cooling_scenarios,     all_cluster_scenarios,
        all_fallback_scenarios,    all_rule_scenarios,
        all_upgrade_scenarios,     all_rival_scenarios,
        all_start_scenarios,       all_record_scenarios,
        all_network_scenarios,     scenarios};
    for (size_t k = 0; k < ARRAY_SIZE(lists); k++)
        for (const struct all_scenario *scenario = lists[k]; scenario->name != NULL; scenario++)
            if (i-- == 0)
                return scenario;
    return all_restriction_scenario_at(i);
}
