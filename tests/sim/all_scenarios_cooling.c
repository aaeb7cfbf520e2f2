/* all_scenarios_cooling.c - rooms that lose their cooling. See all_script.h. */
#include "tests/sim/all_script.h"

static void blocked_relief_is_reported(struct sim *s)
{
    all_get_room(s, HV1)->rise = COOLING_LOSS;
    EXPECT_WITHIN(s, 25 * MINUTE, has_finding(s, "SKEIN_POLICY_BLOCKED"));
}

static int count_evacuations(const struct sim *s)
{
    int n = 0;
    FOR_EACH_PLAN (p, s->witness)
        n += p->body->emergency;
    return n;
}

static void evacuated_vm_returns_to_hot_room(struct sim *s)
{
    s->all->longest_migration = 5000;
    all_get_room(s, HV1)->rise = COOLING_LOSS;
    EXPECT_WITHIN(s, 10 * MINUTE, all_count_vms(s, HV1) == 0 && !has_open_plan(s));
    msec evacuated_at = s->now;
    request_migration(s, 0, HV3);
    EXPECT_WITHIN(s, 25000, ha_running_on(s, 0) == HV3);
    EXPECT_WITHIN(s, evacuated_at + MINUTE - s->now, count_evacuations(s) == 2);
}

/* The evacuation stays open for the standby of a neighbour that has failed. */
static void evacuation_repeats_aborted_migration(struct sim *s)
{
    struct all_room *room = all_get_room(s, HV2);
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "policy-pause")));
    room->rise = COOLING_LOSS;
    EXPECT_WITHIN(s, 10 * MINUTE, room->celsius >= 38000);
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "policy-resume")));
    EXPECT_WITHIN(s, MINUTE, s->migrations[0].active);
    ha_power_off(s, &s->hosts[HV4], 10 * MINUTE);
    world_abort_migration(s, 0);
    EXPECT_WITHIN(s, 3 * MINUTE, all_count_vms(s, HV2) == 0);
    EXPECT(s, count_evacuations(s) == 2);
}

static void close_window_of_drains(struct sim *s)
{
    all_set_gates(s, json_pack("[{s:s, s:[s], s:[s]}]", "name", "night", "classes", "drain",
                               "windows", "22:30-22:00"));
}

static void maintenance_waits_in_hot_room(struct sim *s)
{
    send_for_hosts(s, "maintenance", HV4);
    all_get_room(s, HV4)->rise = COOLING_LOSS;
    EXPECT_WITHIN(s, 10 * MINUTE, all_count_vms(s, HV4) == 0);
    EXPECT(s, count_evacuations(s) > 0);
}

static void agents_restart_in_hot_room(struct sim *s)
{
    struct all_room *room = all_get_room(s, HV1);
    room->rise = 2000;
    EXPECT(s, all_send(s, json_pack("{s:s, s:i}", "type", "freeze", "seconds", 600)));
    for (int i = 0; i < s->n_hosts; i++) /* nobody sees the first part of the rise */
        agent_crash(s, &s->hosts[i], 5 * MINUTE);
    EXPECT_WITHIN(s, 10 * MINUTE, room->celsius >= 38000);
    EXPECT(s, has_finding(s, "SKEIN_COOLING_FAILURE"));
}

static void shift_all_clocks(struct sim *s, msec step_ms)
{
    for (int i = 0; i < s->n_hosts; i++)
        s->hosts[i].skew += step_ms;
}

/* A time server is briefly wrong before the room fails. */
static void room_heats_after_clock_step(struct sim *s)
{
    struct all_room *room = all_get_room(s, HV1);
    shift_all_clocks(s, 30 * MINUTE);
    sim_wait(s, 5000);
    shift_all_clocks(s, -30 * MINUTE);
    room->rise = 1000;
    EXPECT_WITHIN(s, 20 * MINUTE, room->celsius >= 35000);
    EXPECT(s, count_evacuations(s) > 0);
}

static void hot_room_loses_its_hosts(struct sim *s)
{
    all_get_room(s, HV2)->rise = COOLING_LOSS;
    EXPECT_WITHIN(s, 8 * MINUTE, has_finding(s, "SKEIN_COOLING_FAILURE"));
    run_for(s, 2 * MINUTE);
    ha_power_off(s, &s->hosts[HV2], HA_FOR_GOOD);
    ha_power_off(s, &s->hosts[HV4], HA_FOR_GOOD);
    run_for(s, 3 * MINUTE);
    EXPECT(s, has_finding(s, "SKEIN_COOLING_FAILURE"));
}

/* A host reports no temperatures while its hypervisor is down. */
static void hot_room_loses_its_hypervisor(struct sim *s)
{
    put_into_standby(s, HV4);
    all_get_room(s, HV2)->rise = COOLING_LOSS;
    EXPECT_WITHIN(s, 8 * MINUTE, has_finding(s, "SKEIN_COOLING_FAILURE"));
    run_for(s, 2 * MINUTE);
    s->hosts[HV2].libvirt_down_until = s->now + 8 * MINUTE;
    run_for(s, ALL_NOTICED_MS);
    all_overload_running_hosts(s);
    run_for(s, 2 * MINUTE);
    EXPECT(s, has_finding(s, "SKEIN_COOLING_FAILURE"));
    restart_all_agents(s);
    run_for(s, 3 * MINUTE);
    EXPECT(s, has_finding(s, "SKEIN_COOLING_FAILURE"));
    EXPECT(s, s->hosts[HV4].asleep && !s->days->hosts[HV4].is_booting);
}

/* The host enters standby in air that has begun to warm, and a new leader then needs capacity. */
static void sleeper_in_hot_room(struct sim *s)
{
    struct all_room *room = all_get_room(s, HV4);
    room->rise = COOLING_LOSS;
    EXPECT_WITHIN(s, 3 * MINUTE, room->celsius >= 27500);
    put_into_standby(s, HV4);
    EXPECT_WITHIN(s, 6 * MINUTE, all_room_is_hot(room) && all_count_vms(s, HV2) == 0);
    all_overload_running_hosts(s);
    run_for(s, 2 * MINUTE);
    restart_all_agents(s);
    run_for(s, 3 * MINUTE);
    EXPECT(s, s->hosts[HV4].asleep && !s->days->hosts[HV4].is_booting);
}

/* The destination's room fails while a freeze delays the plan that would wake it. */
static void planned_wake_meets_hot_room(struct sim *s)
{
    struct all_room *room = all_get_room(s, HV4);
    put_into_standby(s, HV4);
    send_for_hosts(s, "cordon", HV2);
    send_for_hosts(s, "cordon", HV3);
    send_for_hosts(s, "drain", HV1);
    for (msec until = s->now + MINUTE; !has_open_plan(s) && s->now < until;)
        sim_wait(s, 1);
    EXPECT(s, all_send(s, json_pack("{s:s, s:i}", "type", "freeze", "seconds", 420)));
    room->rise = COOLING_LOSS;
    run_for(s, 410000);
    EXPECT(s, all_room_is_hot(room) && has_open_plan(s));
    run_for(s, MINUTE);
    EXPECT(s, s->hosts[HV4].asleep && !s->days->hosts[HV4].is_booting);
}

static void shorten_migrations(struct sim *s)
{
    s->all->longest_migration = 8000;
}

/* The destination refuses each permit. The later steps must not wait for all attempts. */
static void evacuation_loses_one_destination(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s}}", "type", "config-set", "values",
                                    "limits.outflow_per_host", "1")));
    all_get_room(s, HV1)->rise = COOLING_LOSS;
    EXPECT_WITHIN(s, 10 * MINUTE, all_count_vms(s, HV4) > 0);
    s->hosts[HV4].libvirt_down_until = s->now + 5 * MINUTE;
    run_for(s, 3 * MINUTE); /* check P2 judges the plan */
}

static void require_approvers_for_vm1(struct sim *s)
{
    s->ha->vms[0].is_gold = true;
    s->ha->vms[1].is_gold = false;
    all_set_gates(s, json_pack("[{s:s, s:{s:s}, s:i}]", "name", "gold", "tags", ALL_VM_TAG,
                               ALL_VM_TAG_VALUE, "approvers", 2));
}

static void parts_of_evacuation_follow_at_once(struct sim *s)
{
    all_get_room(s, HV4)->rise = COOLING_LOSS;
    EXPECT_WITHIN(s, 10 * MINUTE, count_evacuations(s) > 0);
    EXPECT_WITHIN(s, 10000, count_evacuations(s) == 2);
}

const struct all_scenario all_cooling_scenarios[] = {
    {"parts-of-evacuation-follow-at-once", 4, "cooling", "44",
     .play = parts_of_evacuation_follow_at_once, .arrange = require_approvers_for_vm1},
    {"blocked-relief-is-reported", 3, "cooling", "11", .play = blocked_relief_is_reported,
     .arrange = pin_vms},
    {"evacuated-vm-returns-to-hot-room", 4, "cooling", "1",
     .play = evacuated_vm_returns_to_hot_room},
    {"evacuation-repeats-aborted-migration", 4, "cooling standby", "22",
     .play = evacuation_repeats_aborted_migration, .arrange = slow_migrations},
    {"maintenance-waits-in-hot-room", 4, "cooling", "44", .play = maintenance_waits_in_hot_room,
     .arrange = close_window_of_drains},
    {"agents-restart-in-hot-room", 4, "cooling", "1234", .play = agents_restart_in_hot_room},
    {"room-heats-after-clock-step", 4, "cooling", "1234", .play = room_heats_after_clock_step},
    {"hot-room-loses-its-hosts", 5, "cooling", "1234", .play = hot_room_loses_its_hosts},
    {"hot-room-loses-its-hypervisor", 4, "cooling standby", "111223333",
     .play = hot_room_loses_its_hypervisor},
    {"sleeper-in-hot-room", 4, "cooling standby", "111223333", .play = sleeper_in_hot_room},
    {"planned-wake-meets-hot-room", 4, "cooling standby", "1", .play = planned_wake_meets_hot_room},
    {"evacuation-loses-one-destination", 4, "cooling", "111111333333",
     .play = evacuation_loses_one_destination, .arrange = shorten_migrations},
    {0},
};
