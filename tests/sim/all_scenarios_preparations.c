/* all_scenarios_preparations.c - hv4 prepares copies of the disks of its VMs. See all_script.h. */
#include "tests/sim/all_script.h"

#define MIB_S 25
#define COPY_MS (PREPARATION_MIB * 1000 / MIB_S)

static void give_local_disks(struct sim *s)
{
    static char *offers[] = {(char *)"directory:" DISKS_POOL " /images"};
    static char *directories[] = {(char *)"/images"};
    for (int host = 0; host < s->n_hosts; host++) {
        Skein__HostCapability *capability = &s->hosts[host].own_capability;
        capability->offers = offers;
        capability->pool_directories = directories;
        capability->n_offers = capability->n_pool_directories = 1;
        CODEC_SET(capability, checks_disks, true);
    }
    for (int vm = 0; vm < s->n_vms; vm++) {
        s->all->vms[vm].kind = KIND_LOCAL_DISK;
        s->all->vms[vm].moves_by_difference = true;
    }
}

static bool try_preparation(struct sim *s, int vm, int to)
{
    return all_send_as(s, "cora",
                       json_pack("{s:s, s:s, s:s, s:{s:s, s:i}}", "type", "migrate", "uuid",
                                 s->uuids[vm], "to", s->hosts[to].name, "parameters", "mode",
                                 "prepare", "bandwidth_mib_s", MIB_S));
}

static const struct plan *request_preparation(struct sim *s, int vm, int to)
{
    EXPECT(s, try_preparation(s, vm, to));
    const struct plan *p = state_plan(s->witness, text_of(s->all->answer, "plan"));
    REQUIRE(p != NULL);
    return p;
}

static const struct plan *begin_preparation(struct sim *s, int to)
{
    const struct plan *p = request_preparation(s, 0, to);
    EXPECT_WITHIN(s, MINUTE, s->preparations[0].sent_mib > 10 * MIB_S);
    return p;
}

static void request_move(struct sim *s, int vm, int to)
{
    EXPECT(s, all_send_as(s, "cora",
                          json_pack("{s:s, s:s, s:s, s:{s:s}}", "type", "migrate", "uuid",
                                    s->uuids[vm], "to", s->hosts[to].name, "parameters",
                                    "copy_storage", "all")));
}

static void copies_are_prepared_in_turn(struct sim *s)
{
    const struct plan *first = request_preparation(s, 0, HV1);
    const struct plan *second = request_preparation(s, 1, HV2);
    run_for(s, COPY_MS / 2);
    EXPECT(s, s->preparations[0].active && !s->preparations[1].active);
    EXPECT_WITHIN(s, 2 * COPY_MS, !has_open_plan(s));
    EXPECT(s, first->state == ALL_PLAN(SUCCEEDED) && second->state == ALL_PLAN(SUCCEEDED));
    EXPECT(s, ha_running_on(s, 0) == HV4 && ha_running_on(s, 1) == HV4);
}

static void preparation_gives_way_to_move(struct sim *s)
{
    const struct plan *p = begin_preparation(s, HV1);
    request_move(s, 0, HV1);
    EXPECT_WITHIN(s, 5000, s->migrations[0].active);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) == HV1 && !has_open_plan(s));
    EXPECT(s, p->state == ALL_PLAN(CANCELLED));
}

static void preparation_leaves_link_to_other_move(struct sim *s)
{
    const struct plan *p = begin_preparation(s, HV1);
    slow_migrations(s);
    request_move(s, 1, HV1);
    EXPECT_WITHIN(s, 5000, s->migrations[1].active);
    EXPECT(s, s->preparations[0].mib_s == 1);
    EXPECT_WITHIN(s, 2 * COPY_MS, p->state == ALL_PLAN(SUCCEEDED));
}

static void preparation_continues_after_restart(struct sim *s)
{
    const struct plan *p = begin_preparation(s, HV1);
    agent_crash(s, &s->hosts[HV4], AGENT_RESTART_MS);
    EXPECT_WITHIN(s, COPY_MS + MINUTE, p->state == ALL_PLAN(SUCCEEDED));
}

static void preparation_needs_no_operator(struct sim *s)
{
    const struct plan *p = begin_preparation(s, HV1);
    ha_power_off(s, &s->hosts[HV4], 3 * MINUTE);
    EXPECT_WITHIN(s, 2 * MINUTE, p->state == ALL_PLAN(FAILED));
    EXPECT(s, plan_item_state(&p->items[0]) == ALL_ACTION(FAILED));
}

static void preparation_stops_in_freeze(struct sim *s)
{
    const struct plan *p = begin_preparation(s, HV1);
    EXPECT(s, all_send(s, json_pack("{s:s, s:i}", "type", "freeze", "seconds", 60)));
    EXPECT_WITHIN(s, 20000, p->state == ALL_PLAN(CANCELLED) && !s->preparations[0].active);
}

static void preparation_keeps_no_host_awake(struct sim *s)
{
    const struct plan *p = begin_preparation(s, HV5);
    send_for_host(s, "standby", HV5);
    EXPECT_WITHIN(s, MINUTE, s->hosts[HV5].asleep);
    EXPECT_WITHIN(s, 2 * MINUTE, plan_state_ended(p->state));
    EXPECT(s, !try_preparation(s, 0, HV5));
}

static void preparation_obeys_keep_copies(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s}}", "type", "config-set", "values",
                                    "storage.keep_copies", "off")));
    EXPECT(s, !try_preparation(s, 0, HV1));
    EXPECT(s, strstr(text_of(s->all->answer, "error.message"), "storage.keep_copies") != NULL);
}

const struct all_scenario all_preparation_scenarios[] = {
    {"copies-are-prepared-in-turn", 4, "", "44", copies_are_prepared_in_turn, give_local_disks},
    {"preparation-gives-way-to-move", 4, "", "4", preparation_gives_way_to_move, give_local_disks},
    {"preparation-leaves-link-to-other-move", 4, "", "44", preparation_leaves_link_to_other_move,
     give_local_disks},
    {"preparation-continues-after-restart", 4, "", "4", preparation_continues_after_restart,
     give_local_disks},
    {"preparation-needs-no-operator", 4, "", "4", preparation_needs_no_operator, give_local_disks},
    {"preparation-stops-in-freeze", 4, "", "4", preparation_stops_in_freeze, give_local_disks},
    {"preparation-keeps-no-host-awake", 5, "standby", "4", preparation_keeps_no_host_awake,
     give_local_disks},
    {"preparation-obeys-keep-copies", 4, "", "4", preparation_obeys_keep_copies, give_local_disks},
    {0},
};
