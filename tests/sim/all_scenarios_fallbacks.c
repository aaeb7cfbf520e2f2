/* all_scenarios_fallbacks.c - a drain's fallback stops only the VMs that cannot migrate. */
#include "proto/json_read.h"
#include "tests/sim/all_script.h"

/* The only destination boots so slowly that its wake-up fails. */
static void fallback_waits_for_late_host(struct sim *s)
{
    put_into_standby(s, HV4);
    s->days->wake_ms = 4 * MINUTE;
    send_for_hosts(s, "cordon", HV2);
    send_for_hosts(s, "cordon", HV3);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts", "hv1",
                                    "fallback", "shutdown")));
    EXPECT_WITHIN(s, 4 * MINUTE, has_finding(s, "SKEIN_WAKE_FAILED"));
    EXPECT_WITHIN(s, 6 * MINUTE, ha_running_on(s, 0) == HV4);
}

/* The only destination never wakes. Its first back-off lasts 15 minutes, and its second 30. */
static void fallback_gives_up_on_dead_host(struct sim *s)
{
    put_into_standby(s, HV4);
    s->days->hosts[HV4].bmc = DAYS_BMC_REFUSES;
    send_for_hosts(s, "cordon", HV2);
    send_for_hosts(s, "cordon", HV3);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts", "hv1",
                                    "fallback", "shutdown")));
    EXPECT_WITHIN(s, 30 * MINUTE, all_count_vms(s, HV1) == 0);
    s->days->hosts[HV4].bmc = DAYS_BMC_WORKS;
}

/* The drain begins while a user's second attempt to wake the only destination is in progress. */
static void fallback_waits_for_retried_wake(struct sim *s)
{
    put_into_standby(s, HV4);
    s->days->hosts[HV4].bmc = DAYS_BMC_REFUSES;
    send_for_hosts(s, "cordon", HV2);
    send_for_hosts(s, "cordon", HV3);
    send_for_host(s, "wake", HV4);
    EXPECT_WITHIN(s, 10 * MINUTE, has_finding(s, "SKEIN_WAKE_FAILED") && !has_open_plan(s));
    run_for(s, 16 * MINUTE);
    s->days->hosts[HV4].bmc = DAYS_BMC_WORKS;
    s->days->wake_ms = 90000;
    send_for_host(s, "wake", HV4);
    run_for(s, 10000);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts", "hv1",
                                    "fallback", "shutdown")));
    EXPECT_WITHIN(s, 6 * MINUTE, ha_running_on(s, 0) == HV4);
}

/* No host accepts the VM of hv4, so a plan to stop it is approved, and waits for its window. */
static void approve_fallback(struct sim *s)
{
    for (int host = 0; host < s->n_hosts; host++)
        if (host != HV4)
            send_for_hosts(s, "cordon", host);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts", "hv4",
                                    "fallback", "shutdown")));
    EXPECT_WITHIN(s, MINUTE, has_progress(s, "drain hv4", "window"));
}

static void expect_migration_after_uncordon(struct sim *s, int host)
{
    send_for_hosts(s, "uncordon", host);
    EXPECT_WITHIN(s, 15 * MINUTE, ha_running_on(s, 0) != HV4);
    EXPECT(s, ha_running_on(s, 0) == host);
}

static void fallback_yields_to_new_destination(struct sim *s)
{
    approve_fallback(s);
    expect_migration_after_uncordon(s, HV2);
}

/* hv2 returns only after the window has opened. */
static void fallback_yields_to_offline_host(struct sim *s)
{
    approve_fallback(s);
    ha_power_off(s, &s->hosts[HV2], 8 * MINUTE);
    run_for(s, ALL_NOTICED_MS);
    expect_migration_after_uncordon(s, HV2);
}

static void fallback_yields_to_sleeping_host(struct sim *s)
{
    put_into_standby(s, HV5);
    approve_fallback(s);
    expect_migration_after_uncordon(s, HV5);
}

/* Hot air is a temporary obstacle, but the rule forbids hv2 in any case. */
static void fallback_ignores_forbidden_host(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s], s:[s]}}", "type", "rule-add", "rule",
                                    "name", "sample", "type", "run-on", "vms", s->uuids[0], "hosts",
                                    "hv1")));
    all_get_room(s, HV2)->rise = COOLING_LOSS;
    EXPECT_WITHIN(s, 10 * MINUTE, all_room_is_hot(all_get_room(s, HV2)));
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts", "hv1",
                                    "fallback", "restart")));
    EXPECT_WITHIN(s, MINUTE, all_count_vms(s, HV1) == 0);
}

/* Where the other VMs of a run-on rule are, and whether they can move, changes nothing for a VM. */
static void fallback_ignores_other_pinned_vm(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s, s], s:[s]}}", "type", "rule-add",
                                    "rule", "name", "sample", "type", "run-on", "vms", s->uuids[0],
                                    s->uuids[1], "hosts", "hv1")));
    ha_user_shuts_down(s, 1);
    run_for(s, ALL_NOTICED_MS);
    EXPECT(s, all_count_vms(s, HV1) == 1);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts", "hv1",
                                    "fallback", "restart")));
    EXPECT_WITHIN(s, MINUTE, all_count_vms(s, HV1) == 0);
}

/* The disk may not be copied, whatever hv2 reports when its hypervisor responds again. */
static void fallback_ignores_silent_hypervisor(struct sim *s)
{
    s->hosts[HV2].libvirt_down_until = s->now + 4 * MINUTE;
    run_for(s, MINUTE);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts", "hv1",
                                    "fallback", "restart")));
    EXPECT_WITHIN(s, MINUTE, all_count_vms(s, HV1) == 0);
}

/* Once the VM with the device is shut off, the rule no longer keeps its partner on the host. */
static void fallback_releases_partner(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s, s]}}", "type", "rule-add", "rule",
                                    "name", "sample", "type", "affinity", "vms", s->uuids[0],
                                    s->uuids[1])));
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts", "hv1",
                                    "fallback", "restart")));
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV1) == 0);
    EXPECT(s, ha_running_on(s, 1) >= 0);
}

/* The policy's only answer is the plan for hv2, which nobody approves for now. */
static void drain_names_waiting_fallback(struct sim *s)
{
    send_for_hosts(s, "drain", HV1);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts", "hv2",
                                    "fallback", "shutdown")));
    for (msec until = s->now + 2 * MINUTE; s->now < until && !s->failed;)
        all_wait(s);
    EXPECT(s, has_progress(s, "drain hv2", "approval") && has_progress(s, "drain hv1", "claimed"));
}

/* One VM is on hold, and a rule keeps the other VM from starting. */
static void restore_names_each_obstacle(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts", "hv1",
                                    "fallback", "restart")));
    EXPECT_WITHIN(s, 2 * MINUTE, has_progress(s, "drain hv1", "done"));
    EXPECT(s, all_send(s, json_pack("{s:s, s:s, s:i}", "type", "hold", "uuid", s->uuids[0],
                                    "seconds", 600)));
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s], s:[s]}}", "type", "rule-add", "rule",
                                    "name", "sample", "type", "not-on", "vms", s->uuids[1], "hosts",
                                    "hv1")));
    send_for_hosts(s, "restore", HV1);
    EXPECT_WITHIN(s, MINUTE, has_progress(s, "restore hv1", "start-failed"));
    const char *message = text_of(json_object_get(s->all->told, "restore hv1"), "message");
    EXPECT(s, strstr(message, "vm1 is held") != NULL && strstr(message, "rule sample") != NULL);
}

/* The second VM stays without an action, so the drain policy is evaluated again and again. */
static void fallback_is_planned_once(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:[{s:s, s:s, s:s}]}", "type", "drain", "hosts",
                                    "hv4", "fallbacks", "vm", s->vm_names[0], "uuid", s->uuids[0],
                                    "fallback", "shutdown")));
    EXPECT_WITHIN(s, MINUTE, has_open_plan(s));
    run_for(s, MINUTE);
    int n_open = 0;
    FOR_EACH_PLAN (p, s->witness)
        n_open += all_plan_is_open(p);
    EXPECT(s, n_open == 1);
    EXPECT_WITHIN(s, 10 * MINUTE, ha_running_on(s, 0) < 0);
}

static void pin_vms_and_require_approvers(struct sim *s)
{
    pin_vms(s);
    all_set_gates(s, json_pack("[{s:s, s:i}]", "name", "review", "approvers", 2));
}

static void pin_first_vm(struct sim *s)
{
    s->all->vms[0].kind = KIND_IMMOVABLE;
}

static void give_vm_local_disk(struct sim *s)
{
    s->all->vms[0].kind = KIND_LOCAL_DISK;
}

static void open_window_later(struct sim *s)
{
    all_set_gates(s, json_pack("[{s:s, s:[s]}]", "name", "night", "windows", "22:06-21:59"));
}

static void pin_vms_and_open_window_later(struct sim *s)
{
    pin_vms(s);
    open_window_later(s);
}

/* The standby does not wait for the window. */
static void open_drain_window_later(struct sim *s)
{
    all_set_gates(s, json_pack("[{s:s, s:[s], s:[s]}]", "name", "night", "classes", "drain",
                               "windows", "22:10-21:59"));
}

/* The host fails before it has reported the shutdown. */
static void host_fails_during_fallback(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s}", "type", "drain", "hosts", "hv4",
                                    "fallback", "restart")));
    EXPECT_WITHIN(s, 2 * MINUTE, has_open_plan(s));
    for (msec until = s->now + MINUTE; !s->ha->vms[0].is_stopping && s->now < until;)
        sim_wait(s, 10);
    ha_power_off(s, &s->hosts[HV4], MINUTE);
    run_for(s, 3 * MINUTE);
    EXPECT(s, !has_finding(s, "SKEIN_VMS_DOWN"));
    send_for_hosts(s, "restore", HV4);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV4);
}

const struct all_scenario all_fallback_scenarios[] = {
    {"host-fails-during-fallback", 4, "", "4", .play = host_fails_during_fallback,
     .arrange = pin_vms},
    {"fallback-waits-for-late-host", 4, "standby", "1", .play = fallback_waits_for_late_host},
    {"fallback-gives-up-on-dead-host", 4, "standby", "1", .play = fallback_gives_up_on_dead_host},
    {"fallback-waits-for-retried-wake", 4, "standby", "1", .play = fallback_waits_for_retried_wake},
    {"fallback-yields-to-new-destination", 4, "", "4", .play = fallback_yields_to_new_destination,
     .arrange = open_window_later},
    {"fallback-yields-to-offline-host", 4, "", "4", .play = fallback_yields_to_offline_host,
     .arrange = open_window_later},
    {"fallback-yields-to-sleeping-host", 5, "standby", "4",
     .play = fallback_yields_to_sleeping_host, .arrange = open_drain_window_later},
    {"fallback-ignores-forbidden-host", 3, "", "1", .play = fallback_ignores_forbidden_host},
    {"fallback-ignores-other-pinned-vm", 3, "", "11", .play = fallback_ignores_other_pinned_vm},
    {"fallback-ignores-silent-hypervisor", 3, "", "1", .play = fallback_ignores_silent_hypervisor,
     .arrange = give_vm_local_disk},
    {"fallback-releases-partner", 3, "", "11", .play = fallback_releases_partner,
     .arrange = pin_first_vm},
    {"drain-names-waiting-fallback", 3, "", "12", .play = drain_names_waiting_fallback,
     .arrange = pin_vms_and_require_approvers},
    {"restore-names-each-obstacle", 3, "", "11", .play = restore_names_each_obstacle,
     .arrange = pin_vms},
    {"fallback-is-planned-once", 4, "", "44", .play = fallback_is_planned_once,
     .arrange = pin_vms_and_open_window_later},
    {0},
};
