/* all_scenarios_disks.c - scenarios in which hv4 fails while the disk of its VM moves to another
 * pool. Invariant H15 judges the image from which the VM restarts. See all_script.h. */
#include "tests/sim/all_script.h"

static bool uses_copy(const struct sim *s)
{
    return !text_is(s->disks[0].used, "vm1.img");
}

/* A protected VM's disk may move only to a shared pool. */
static void share_pool(struct sim *s)
{
    CODEC_SET(&s->hosts[HV4].pool, shared, true);
}

static const struct plan *request_disk_move(struct sim *s)
{
    EXPECT(s, all_send_as(s, "cora",
                          json_pack("{s:s, s:s, s:s, s:{s:s, s:[s], s:s}}", "type", "migrate",
                                    "uuid", s->uuids[0], "to", "hv4", "parameters", "mode",
                                    "storage", "disks", "vda", "pool", DISKS_POOL)));
    const struct plan *p = state_plan(s->witness, text_of(s->all->answer, "plan"));
    REQUIRE(p != NULL);
    return p;
}

/* Returns the action, as soon as the copy has begun. */
static const struct plan_item *begin_disk_move(struct sim *s)
{
    const struct plan *p = request_disk_move(s);
    all_approve_plans(s, 100);
    for (msec until = s->now + MINUTE; !disks_busy(s, 0) && s->now < until;)
        sim_wait(s, 10);
    EXPECT(s, disks_busy(s, 0));
    return &p->items[0];
}

static void lose_host(struct sim *s, msec duration)
{
    ha_power_off(s, &s->hosts[HV4], duration);
    run_for(s, ALL_NOTICED_MS);
    ha_confirm(s, HV4);
}

static void expect_restart_to_wait(struct sim *s)
{
    run_for(s, 2 * MINUTE);
    _cleanup_json_ json_t *status = days_get_status(s);
    const json_t *finding =
        json_find_object_by_string(json_at(status, "health"), "code", "SKEIN_VMS_DOWN");
    EXPECT(s, ha_running_on(s, 0) < 0);
    EXPECT(s, strstr(text_of(finding, "message"), "old image, run: skein ha restart vm1") != NULL);
}

/* The host is cut off, so the VM writes to the copy for a minute without the voters' knowledge. */
static const struct plan_item *fail_after_unseen_switch(struct sim *s, msec duration)
{
    const struct plan_item *move = begin_disk_move(s);
    ha_isolate(s, HV4, 2 * MINUTE);
    run_for(s, MINUTE);
    EXPECT(s, uses_copy(s));
    lose_host(s, duration);
    expect_restart_to_wait(s);
    return move;
}

static void host_returns_after_disk_move(struct sim *s)
{
    const struct plan_item *move = fail_after_unseen_switch(s, 4 * MINUTE);
    EXPECT_WITHIN(s, 4 * MINUTE, ha_running_on(s, 0) >= 0);
    EXPECT(s, uses_copy(s) && plan_item_state(move) == ALL_ACTION(SUCCEEDED));
}

static void user_restarts_from_old_image(struct sim *s)
{
    const struct plan_item *move = fail_after_unseen_switch(s, HA_FOR_GOOD);
    EXPECT_WITHIN(s, 30 * MINUTE, plan_item_state(move) == ALL_ACTION(NEEDS_OPERATOR));
    EXPECT(s, all_send_about_plan(s, ALL_ADMIN, "cancel", move->permit->plan));
    expect_restart_to_wait(s);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s]}", "type", "ha-restart", "uuids", s->uuids[0])));
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) >= 0);
    EXPECT(s, !uses_copy(s));
    EXPECT_WITHIN(s, MINUTE, plan_item_state(move) == ALL_ACTION(FAILED));
}

/* A cluster start requests a restart too, but is no consent to the old image. */
static void cluster_starts_after_disk_move(struct sim *s)
{
    begin_disk_move(s);
    ha_isolate(s, HV4, 2 * MINUTE);
    run_for(s, MINUTE);
    EXPECT(s, uses_copy(s));
    ha_power_off(s, &s->hosts[HV4], 8 * MINUTE);
    EXPECT(s,
           all_send(s, json_pack("{s:s, s:i}", "type", "cluster-shutdown", "timeout_seconds", 5)));
    run_for(s, ALL_NOTICED_MS);
    ha_confirm(s, HV4);
    run_for(s, ALL_NOTICED_MS);
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    expect_restart_to_wait(s);
    EXPECT_WITHIN(s, 8 * MINUTE, ha_running_on(s, 0) >= 0);
    EXPECT(s, uses_copy(s));
}

/* The host reports the success, and fails before it has reported the new definition. */
static void host_fails_as_disk_move_ends(struct sim *s)
{
    const struct plan_item *move = begin_disk_move(s);
    s->ha->hosts[HV4].hooks++; /* a slow hook keeps libvirt from listing the VMs */
    for (msec until = s->now + MINUTE; plan_item_live(move) && s->now < until;)
        sim_wait(s, 1);
    EXPECT(s, plan_item_state(move) == ALL_ACTION(SUCCEEDED));
    s->ha->hosts[HV4].hooks--;
    lose_host(s, 4 * MINUTE);
    expect_restart_to_wait(s);
    EXPECT_WITHIN(s, 4 * MINUTE, ha_running_on(s, 0) >= 0);
}

static void host_fails_after_disk_move(struct sim *s)
{
    begin_disk_move(s);
    run_for(s, 30000);
    lose_host(s, HA_FOR_GOOD);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) >= 0);
    EXPECT(s, uses_copy(s));
}

/* The restarted agent has no record of the action, and cannot look at the VM. */
static void disk_move_is_cancelled_without_hypervisor(struct sim *s)
{
    const struct plan *p = request_disk_move(s);
    s->hosts[HV4].libvirt_down_until = s->now + 8 * MINUTE;
    EXPECT_WITHIN(s, MINUTE, plan_item_live(&p->items[0]));
    agent_crash(s, &s->hosts[HV4], ALL_NOTICED_MS);
    run_for(s, 30000);
    EXPECT(s, plan_item_state(&p->items[0]) == ALL_ACTION(UNKNOWN));
    EXPECT(s, all_send_about_plan(s, ALL_ADMIN, "cancel", p->body->id));
    EXPECT_WITHIN(s, 2 * MINUTE, !has_open_plan(s));
}

static void vm_is_deleted_during_disk_move(struct sim *s)
{
    begin_disk_move(s);
    ha_user_shuts_down(s, 0);
    world_set(s, HV4, 0, (struct dom){0});
    s->all->vms[0].is_deleted = true;
    EXPECT_WITHIN(s, MINUTE, !has_open_plan(s));
}

const struct all_scenario all_disk_scenarios[] = {
    {"host-returns-after-disk-move", 4, "ha", "4", .play = host_returns_after_disk_move,
     .arrange = share_pool},
    {"user-restarts-from-old-image", 4, "ha", "4", .play = user_restarts_from_old_image,
     .arrange = share_pool},
    {"cluster-starts-after-disk-move", 4, "ha", "4", .play = cluster_starts_after_disk_move,
     .arrange = share_pool},
    {"host-fails-as-disk-move-ends", 4, "ha", "4", .play = host_fails_as_disk_move_ends,
     .arrange = share_pool},
    {"host-fails-after-disk-move", 4, "ha", "4", .play = host_fails_after_disk_move,
     .arrange = share_pool},
    {"disk-move-is-cancelled-without-hypervisor", 4, "", "4",
     .play = disk_move_is_cancelled_without_hypervisor},
    {"vm-is-deleted-during-disk-move", 4, "", "4", .play = vm_is_deleted_during_disk_move},
    {0},
};
