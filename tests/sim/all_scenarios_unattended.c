/* all_scenarios_unattended.c - scenarios for scripts that act on a result, for example by cutting
 * the power of a host. */
#include "agent/core/state/hosts.h"
#include "tests/sim/all_script.h"

static void start_cluster(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
}

/* ---- the whole cluster ---- */

static void endless_migrations(struct sim *s)
{
    s->all->longest_migration = 20 * MINUTE;
}

/* The first VM leaves a host without a vote, and the second one leaves a voter. */
static void shutdown_during_migrations(struct sim *s)
{
    request_migration(s, 0, HV1);
    request_migration(s, 1, HV3);
    EXPECT_WITHIN(s, MINUTE, s->migrations[0].active && s->migrations[1].active);
    shut_cluster_down(s);
    EXPECT_WITHIN(s, 2 * MINUTE, has_progress(s, "shutdown of the cluster", "done"));
    start_cluster(s);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV4 && ha_running_on(s, 1) == HV2);
}

/* The inventory learns only after the command that the first VM runs. */
static void shutdown_during_vm_start(struct sim *s)
{
    ha_user_shuts_down(s, 0);
    run_for(s, ALL_NOTICED_MS);
    shut_cluster_down(s);
    ha_user_starts(s, HV1, 0);
    for (msec until = s->now + ALL_STEP_MS; ha_running_on(s, 0) < 0 && s->now < until;)
        sim_wait(s, 1);
    EXPECT(s, ha_running_on(s, 0) == HV1);
    EXPECT_WITHIN(s, MINUTE, has_progress(s, "shutdown of the cluster", "done"));
    start_cluster(s);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV1);
}

static void set_state(struct sim *s, int host, int vm, Skein__VmState state)
{
    struct dom dom = s->doms[host][vm];
    dom.state = state;
    world_set(s, host, vm, dom);
}

/* QEMU has paused the first VM, so it neither shuts down nor runs after the start. */
static void start_with_paused_vm(struct sim *s)
{
    set_state(s, HV4, 0, SKEIN__VM_STATE__VM_PAUSED);
    run_for(s, ALL_NOTICED_MS);
    EXPECT(s,
           all_send(s, json_pack("{s:s, s:i}", "type", "cluster-shutdown", "timeout_seconds", 5)));
    run_for(s, 2 * ALL_STEP_MS);
    start_cluster(s);
    EXPECT_WITHIN(s, 30000, state_get_cluster_shutdown_or_start(s->witness) == NULL);
    run_for(s, ALL_STEP_MS);
    EXPECT(s, has_progress(s, "start of the cluster", "guests"));
    set_state(s, HV4, 0, SKEIN__VM_STATE__VM_RUNNING);
}

/* The start gate refuses virsh start until the cluster starts, so the cluster start must not take
 * the host's last report for the present state. The rounds meet its reports at different times. */
static void panicked_vm_is_destroyed_before_start(struct sim *s)
{
    for (msec offset = 0; offset < 1000 && !s->failed; offset += 250) {
        int host = ha_running_on(s, 0);
        ha_panic_vm(s, 0);
        run_for(s, ALL_NOTICED_MS);
        shut_cluster_down(s);
        EXPECT_WITHIN(s, 2 * MINUTE, has_progress(s, "shutdown of the cluster", "done"));
        sim_wait(s, offset);
        set_state(s, host, 0, SKEIN__VM_STATE__VM_STOPPED);
        start_cluster(s);
        EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) >= 0);
        run_for(s, ALL_NOTICED_MS);
    }
}

static bool start_is_unfinished(struct sim *s)
{
    _cleanup_json_ json_t *cluster = all_get(s, "/v1/cluster");
    return json_path_equals(cluster, "progress.code", "guests");
}

/* A repeated skein cluster start must find the VMs that were left to high availability. */
static void start_outlasts_its_stage(struct sim *s)
{
    shut_cluster_down(s);
    EXPECT_WITHIN(s, 2 * MINUTE, has_progress(s, "shutdown of the cluster", "done"));
    EXPECT(s, all_send(s, json_pack("{s:s, s:i}", "type", "freeze", "seconds", 12 * 60)));
    start_cluster(s);
    EXPECT_WITHIN(s, 11 * MINUTE, state_get_cluster_shutdown_or_start(s->witness) == NULL);
    EXPECT(s, ha_running_on(s, 0) < 0 && start_is_unfinished(s));
    EXPECT_WITHIN(s, 4 * MINUTE, ha_running_on(s, 0) >= 0 && !start_is_unfinished(s));
}

static void give_second_vm_local_disk(struct sim *s)
{
    s->all->vms[1].kind = KIND_LOCAL_DISK;
}

/* These are the fields by which skein ha disable selects the VMs for its warning. */
static bool is_listed_as_protected_and_down(struct sim *s, int vm)
{
    _cleanup_json_ json_t *ha = all_get(s, "/v1/ha");
    const json_t *entry = json_find_object_by_string(json_at(ha, "vms"), "uuid", s->uuids[vm]);
    return json_path_is_true(entry, "protected") && json_path_equals(entry, "availability", "down");
}

/* The freeze delays the first VM, and the absent host of the second VM keeps the start open. */
static void ha_is_disabled_during_start(struct sim *s)
{
    shut_cluster_down(s);
    EXPECT_WITHIN(s, 2 * MINUTE, has_progress(s, "shutdown of the cluster", "done"));
    ha_power_off(s, &s->hosts[HV4], 8 * MINUTE);
    EXPECT(s, all_send(s, json_pack("{s:s, s:i}", "type", "freeze", "seconds", 60)));
    start_cluster(s);
    run_for(s, ALL_NOTICED_MS);
    EXPECT(s, is_listed_as_protected_and_down(s, 0));
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "ha-disable")));
    run_for(s, 3 * MINUTE);
    EXPECT(s, state_get_cluster_shutdown_or_start(s->witness) != NULL);
    EXPECT(s, ha_running_on(s, 0) == HV1);
    EXPECT_WITHIN(s, 8 * MINUTE, ha_running_on(s, 1) == HV4);
}

/* ---- drains ---- */

static void drain_during_update(struct sim *s)
{
    struct all_host *host = &s->all->hosts[HV4];
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "roll", "hosts", "hv4", "program",
                                    "update")));
    EXPECT_WITHIN(s, 3 * MINUTE, host->updated[0] != '\0');
    host->update_ends_at = s->now + 5 * MINUTE;
    run_for(s, 2 * MINUTE);
    EXPECT(s, has_progress(s, "drain hv4", "updating"));
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, MINUTE, has_progress(s, "drain hv4", "roll-stopped"));
    run_for(s, 3 * MINUTE);
    EXPECT(s, all_try_command(s, "roll-cancel"));
    EXPECT_WITHIN(s, MINUTE, has_progress(s, "drain hv4", "done"));
}

static void start_long_update(struct sim *s)
{
    struct all_host *host = &s->all->hosts[HV4];
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "roll", "hosts", "hv4", "program",
                                    "update")));
    EXPECT_WITHIN(s, 3 * MINUTE, host->updated[0] != '\0');
    host->update_ends_at = s->now + 2 * MINUTE;
}

static bool resume_update(struct sim *s, bool skip)
{
    return all_send(s, json_pack("{s:s, s:s, s:b}", "type", "roll-resume", "roll",
                                 state_roll(s->witness)->id, "skip", skip));
}

/* A retry cannot succeed, and accepting it would make the next cancellation wait for the host. */
static void restore_during_cancelled_update(struct sim *s)
{
    start_long_update(s);
    EXPECT(s, all_try_command(s, "roll-cancel"));
    EXPECT(s, !try_for_hosts(s, "restore", HV4));
    force_for_hosts(s, "restore", HV4);
    EXPECT_WITHIN(s, MINUTE, has_finding(s, "SKEIN_ROLL_STOPPED"));
    EXPECT(s, !resume_update(s, false));
    EXPECT(s, all_try_command(s, "roll-cancel"));
    run_for(s, MINUTE);
    EXPECT(s, roll_is_over(state_roll(s->witness)) && !has_finding(s, "SKEIN_ROLL_STOPPED"));
}

static void drained_host_is_skipped(struct sim *s)
{
    start_long_update(s);
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, MINUTE, has_finding(s, "SKEIN_ROLL_STOPPED"));
    run_for(s, 2 * MINUTE);
    EXPECT(s, !resume_update(s, false));
    EXPECT(s, resume_update(s, true));
    EXPECT_WITHIN(s, MINUTE, roll_is_over(state_roll(s->witness)));
}

/* The removal stops the agent, but neither the host nor its script. */
static void host_is_removed_during_update(struct sim *s)
{
    struct all_host *host = &s->all->hosts[HV4];
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "roll", "hosts", "hv4", "program",
                                    "update")));
    EXPECT_WITHIN(s, 3 * MINUTE, host->updated[0] != '\0');
    host->update_ends_at = s->now + 5 * MINUTE;
    send_for_hosts(s, "maintenance", HV4);
    run_for(s, ALL_NOTICED_MS);
    host->removed_at = s->now;
    agent_crash(s, &s->hosts[HV4], 0);
    EXPECT_WITHIN(s, MINUTE, state_host_is_removed(s->witness, "hv4"));
    run_for(s, ALL_NOTICED_MS);
    EXPECT(s, has_progress(s, "drain hv4", "roll-stopped"));
    EXPECT(s, all_try_command(s, "roll-cancel"));
    EXPECT_WITHIN(s, MINUTE, has_progress(s, "drain hv4", "done"));
}

/* A panicked guest does not hold up the drain, so it is still on the host during the update. */
static void updated_host_dies_with_vm(struct sim *s)
{
    struct all_host *host = &s->all->hosts[HV4];
    ha_panic_vm(s, 0);
    run_for(s, ALL_NOTICED_MS);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "roll", "hosts", "hv4", "program",
                                    "update")));
    EXPECT_WITHIN(s, 3 * MINUTE, host->updated[0] != '\0');
    ha_power_off(s, &s->hosts[HV4], 3 * MINUTE);
    EXPECT_WITHIN(s, MINUTE, has_finding(s, "SKEIN_VMS_DOWN"));
    EXPECT(s, !has_finding(s, "SKEIN_HOST_SILENT"));
}

/* The finding about the crashed VM must name the other VM too, which T8 checks. */
static void host_with_crashed_vm_dies(struct sim *s)
{
    disable_crash_restarts(s);
    ha_kill_vm(s, 0);
    EXPECT_WITHIN(s, MINUTE, has_finding(s, "SKEIN_VMS_DOWN"));
    ha_power_off(s, &s->hosts[HV4], 5 * MINUTE);
    run_for(s, MINUTE);
    force_for_hosts(s, "maintenance", HV4);
    run_for(s, 2 * MINUTE);
}

static void settling_outlasts_timeout(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s, s:i, s:i}", "type", "roll", "hosts", "hv4",
                                    "program", "update", "timeout_seconds", 120, "settle_seconds",
                                    180)));
    EXPECT_WITHIN(s, 3 * MINUTE, s->all->hosts[HV4].updated[0] != '\0');
    run_for(s, 3 * MINUTE - ALL_STEP_MS);
    EXPECT(s, roll_host(state_roll(s->witness), "hv4")->stage == ROLL_STAGE(WORKS));
    EXPECT_WITHIN(s, 2 * MINUTE, state_roll(s->witness)->state == ROLL_STATE(DONE));
}

/* Check T16 requires the warning. */
static void two_voters_are_drained(struct sim *s)
{
    send_for_hosts(s, "drain", HV1);
    send_for_hosts(s, "drain", HV2);
    EXPECT_WITHIN(s, 3 * MINUTE,
                  has_progress(s, "drain hv1", "done") && has_progress(s, "drain hv2", "done"));
    run_for(s, MINUTE);
}

/* ---- wake-ups and starts ---- */

/* Check T16 forbids "awake". Each hang ends at another point between two runs of the checks. */
static void hypervisor_fails_during_hang(struct sim *s)
{
    struct sim_host *host = &s->hosts[HV4];
    for (msec offset = 0; offset < ALL_STEP_MS; offset += ALL_STEP_MS / 4) {
        ha_hang(s, host, 30000 + offset);
        host->hv_slow_until = host->libvirt_down_until = host->hung_until + 10000;
        run_for(s, MINUTE);
    }
}

/* Returns the newest plan's action for the VM if it is in this state, or NULL. */
static const struct plan_move *find_action(const struct sim *s, int vm, Skein__ActionState state)
{
    struct plan *const *plans;
    size_t n = state_plans(s->witness, &plans);
    for (size_t k = 0; n > 0 && k < plans[n - 1]->body->n_moves; k++) {
        const struct plan_item *i = &plans[n - 1]->items[k];
        if (text_is(i->move->uuid, s->uuids[vm]) && plan_item_state(i) == state)
            return i->move;
    }
    return NULL;
}

static const struct plan_move *await_action(struct sim *s, int vm, Skein__ActionState state)
{
    for (msec until = s->now + MINUTE; find_action(s, vm, state) == NULL && s->now < until;)
        sim_wait(s, 1);
    EXPECT(s, find_action(s, vm, state) != NULL);
    return find_action(s, vm, state);
}

/* The restart of the first VM keeps the recovery plan open, because a domain's lock on its new host
 * blocks the agent's queries until the user has the answer. The finished restart of the second VM
 * must not be the reason to refuse a start. */
static void start_beside_open_recovery(struct sim *s)
{
    ha_power_off(s, &s->hosts[HV4], HA_FOR_GOOD);
    run_for(s, MINUTE);
    ha_confirm(s, HV4);
    const struct plan_move *move = await_action(s, 0, ALL_ACTION(PERMITTED));
    if (move == NULL)
        return;
    struct ha_sim_host *blocked = &s->ha->hosts[sim_host_index(s, move->to)];
    blocked->hooks++;
    if ((move = await_action(s, 1, ALL_ACTION(SUCCEEDED))) == NULL)
        return;
    all_send(s, json_pack("{s:s, s:s, s:s, s:b}", "type", "migrate", "uuid", s->uuids[1], "to",
                          move->to, "start", true));
    EXPECT(s, s->all->answer != NULL && find_action(s, 0, ALL_ACTION(PERMITTED)) != NULL);
    EXPECT(s, strstr(text_of(s->all->answer, "error.message"), "already starts") == NULL);
    blocked->hooks--;
}

/* ---- wake-ups ---- */

/* No policy could move either VM to the woken host until its hold ends. */
static void no_host_wakes_for_held_vms(struct sim *s)
{
    put_into_standby(s, HV4);
    for (int vm = 0; vm < s->n_vms; vm++) {
        request_migration(s, vm, HV1);
        EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, vm) == HV1 && !has_open_plan(s));
        s->days->demand[vm] = DAYS_HOST_MILLICORES / 2;
    }
    send_for_hosts(s, "cordon", HV2);
    send_for_hosts(s, "cordon", HV3);
    run_for(s, 2 * MINUTE);
    EXPECT(s, s->hosts[HV4].asleep && !s->days->hosts[HV4].is_booting);
    EXPECT(s, all_send(s, json_pack("{s:s, s:s, s:i}", "type", "release-all", "uuid", s->uuids[0],
                                    "seconds", 1800)));
    EXPECT_WITHIN(s, MINUTE, s->days->hosts[HV4].is_booting);
}

const struct all_scenario all_unattended_scenarios[] = {
    {"shutdown-during-migrations", 4, "", "42", .play = shutdown_during_migrations,
     .arrange = endless_migrations},
    {"shutdown-during-vm-start", 3, "", "1123", .play = shutdown_during_vm_start},
    {"start-with-paused-vm", 4, "", "4", .play = start_with_paused_vm},
    {"panicked-vm-is-destroyed-before-start", 3, "ha", "1",
     .play = panicked_vm_is_destroyed_before_start},
    {"start-outlasts-its-stage", 3, "ha", "1", .play = start_outlasts_its_stage},
    {"ha-is-disabled-during-start", 4, "ha", "14", .play = ha_is_disabled_during_start,
     .arrange = give_second_vm_local_disk},
    {"drain-during-update", 4, "rolls", "4", .play = drain_during_update},
    {"restore-during-cancelled-update", 4, "rolls", "4", .play = restore_during_cancelled_update},
    {"drained-host-is-skipped", 4, "rolls", "4", .play = drained_host_is_skipped},
    {"host-is-removed-during-update", 4, "rolls removals", "1",
     .play = host_is_removed_during_update},
    {"updated-host-dies-with-vm", 4, "rolls", "4", .play = updated_host_dies_with_vm},
    {"host-with-crashed-vm-dies", 4, "", "44", .play = host_with_crashed_vm_dies},
    {"settling-outlasts-timeout", 4, "rolls", "4", .play = settling_outlasts_timeout},
    {"two-voters-are-drained", 3, "", "12", .play = two_voters_are_drained},
    {"hypervisor-fails-during-hang", 4, "", "1", .play = hypervisor_fails_during_hang},
    {"start-beside-open-recovery", 4, "ha", "44", .play = start_beside_open_recovery},
    {"no-host-wakes-for-held-vms", 4, "standby", "23", .play = no_host_wakes_for_held_vms},
    {0},
};
