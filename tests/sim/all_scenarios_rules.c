/* all_scenarios_rules.c - work that must move several VMs to respect the placement rules. */
#include "tests/sim/all_script.h"

static void add_pair_rule(struct sim *s, const char *type, int first, int second)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s, s]}}", "type", "rule-add", "rule",
                                    "name", type, "type", type, "vms", s->uuids[first],
                                    s->uuids[second])));
}

static void add_host_rule(struct sim *s, const char *type, int vm, int host)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s], s:[s]}}", "type", "rule-add", "rule",
                                    "name", type, "type", type, "vms", s->uuids[vm], "hosts",
                                    s->hosts[host].name)));
}

static void lose_host(struct sim *s, int host)
{
    ha_power_off(s, &s->hosts[host], 10 * MINUTE);
    run_for(s, ALL_NOTICED_MS);
    ha_confirm(s, host);
}

/* vm1 can leave hv1 only for hv2, where vm2 is in the way. */
static void block_only_destination(struct sim *s)
{
    add_pair_rule(s, "anti-affinity", 0, 1);
    add_host_rule(s, "not-on", 0, HV3);
}

static void drain_makes_room(struct sim *s)
{
    block_only_destination(s);
    send_for_hosts(s, "drain", HV1);
    EXPECT_WITHIN(s, 3 * MINUTE, ha_running_on(s, 0) == HV2);
}

/* The rule must hold only after each step, so one step can migrate both VMs. */
static void drain_moves_dependent_vms(struct sim *s)
{
    add_pair_rule(s, "depends-on", 0, 1);
    send_for_hosts(s, "drain", HV1);
    EXPECT_WITHIN(s, 3 * MINUTE, all_count_vms(s, HV1) == 0);
}

static void restart_makes_room(struct sim *s)
{
    block_only_destination(s);
    lose_host(s, HV1);
    EXPECT_WITHIN(s, 3 * MINUTE, ha_running_on(s, 0) == HV2);
}

/* vm1 needs a host of its own, so all VMs of hv2 or hv3 must leave that host. */
static void reserve_host_for_first_vm(struct sim *s)
{
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s]}}", "type", "rule-add", "rule",
                                    "name", "alone", "type", "exclusive", "vms", s->uuids[0])));
}

static void drain_clears_host(struct sim *s)
{
    reserve_host_for_first_vm(s);
    send_for_hosts(s, "drain", HV1);
    EXPECT_WITHIN(s, 4 * MINUTE, all_count_vms(s, HV1) == 0);
}

/* Both other hosts run only VMs of an exclusive rule, so one of them must give all of its VMs up.
 */
static void drain_gathers_exclusive_vms(struct sim *s)
{
    json_t *vms = json_array();
    for (int vm = 0; vm < s->n_vms; vm++)
        if (ha_running_on(s, vm) != HV1)
            json_array_append_new(vms, json_string(s->uuids[vm]));
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:o}}", "type", "rule-add", "rule", "name",
                                    "alone", "type", "exclusive", "vms", vms)));
    send_for_hosts(s, "drain", HV1);
    EXPECT_WITHIN(s, 4 * MINUTE, all_count_vms(s, HV1) == 0);
}

static void restart_clears_host(struct sim *s)
{
    reserve_host_for_first_vm(s);
    lose_host(s, HV1);
    EXPECT_WITHIN(s, 4 * MINUTE, ha_running_on(s, 0) >= 0);
}

/* vm1 can go only to hv2, whose VM can go only to hv3, whose VM must leave first. */
static void drain_moves_chain(struct sim *s)
{
    block_only_destination(s);
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s, s]}}", "type", "rule-add", "rule",
                                    "name", "second", "type", "anti-affinity", "vms", s->uuids[1],
                                    s->uuids[2])));
    send_for_hosts(s, "cordon", HV4);
    send_for_hosts(s, "drain", HV1);
    run_for(s, MINUTE);
    EXPECT(s, all_send(s, json_pack("{s:s, s:{s:s, s:s, s:[s, s], s:[s]}}", "type", "rule-add",
                                    "rule", "name", "third", "type", "not-on", "vms", s->uuids[0],
                                    s->uuids[1], "hosts", "hv4")));
    send_for_hosts(s, "uncordon", HV4);
    EXPECT_WITHIN(s, 4 * MINUTE, ha_running_on(s, 0) == HV2);
}

/* The only host that the rule allows is full. */
static void drain_frees_memory(struct sim *s)
{
    add_host_rule(s, "not-on", 0, HV3);
    send_for_hosts(s, "drain", HV1);
    EXPECT_WITHIN(s, 4 * MINUTE, ha_running_on(s, 0) == HV2);
}

/* The second rule moves vm1, and its partner follows. */
static void repair_moves_group(struct sim *s)
{
    add_pair_rule(s, "affinity", 0, 1);
    add_host_rule(s, "run-on", 0, HV2);
    EXPECT_WITHIN(s, 3 * MINUTE, all_count_vms(s, HV2) == 2);
}

static void evacuation_moves_group(struct sim *s)
{
    add_pair_rule(s, "affinity", 0, 1);
    add_pair_rule(s, "anti-affinity", 1, 2);
    all_get_room(s, HV1)->rise = COOLING_LOSS;
    EXPECT_WITHIN(s, 10 * MINUTE, all_count_vms(s, HV4) == 2);
}

static void evacuation_makes_room(struct sim *s)
{
    add_pair_rule(s, "anti-affinity", 0, 1);
    add_host_rule(s, "not-on", 0, HV4);
    all_get_room(s, HV1)->rise = COOLING_LOSS;
    EXPECT_WITHIN(s, 10 * MINUTE, ha_running_on(s, 0) == HV2);
}

static void restart_keeps_group(struct sim *s)
{
    add_pair_rule(s, "affinity", 0, 1);
    add_pair_rule(s, "anti-affinity", 1, 2);
    lose_host(s, HV1);
    EXPECT_WITHIN(s, 3 * MINUTE, all_count_vms(s, HV3) == 2);
}

static void roll_keeps_reserve_with_rules(struct sim *s)
{
    add_pair_rule(s, "affinity", 0, 1);
    add_pair_rule(s, "anti-affinity", 1, 2);
    EXPECT(s, all_send(s, json_pack("{s:s, s:[s], s:s, s:i}", "type", "roll", "hosts", "hv1",
                                    "program", "update", "n_plus", 1)));
    EXPECT_WITHIN(s, 4 * MINUTE, s->all->hosts[HV1].updated[0] != '\0');
}

static void pin_last_vm(struct sim *s)
{
    s->all->vms[s->n_vms - 1].kind = KIND_IMMOVABLE;
}

const struct all_scenario all_rule_scenarios[] = {
    {"drain-makes-room", 3, "", "12", .play = drain_makes_room},
    {"drain-moves-dependent-vms", 3, "", "11", .play = drain_moves_dependent_vms},
    {"restart-makes-room", 3, "ha", "12", .play = restart_makes_room},
    {"drain-clears-host", 3, "", "12233", .play = drain_clears_host},
    {"drain-clears-host-of-three", 3, "", "1222333", .play = drain_clears_host},
    {"drain-clears-host-of-four", 3, "", "122223333", .play = drain_clears_host},
    {"drain-gathers-exclusive-vms", 3, "", "1122223333", .play = drain_gathers_exclusive_vms},
    {"restart-clears-host", 3, "ha", "12233", .play = restart_clears_host},
    {"restart-clears-host-of-three", 3, "ha", "1222333", .play = restart_clears_host},
    {"restart-clears-host-of-four", 3, "ha", "122223333", .play = restart_clears_host},
    {"drain-moves-chain", 4, "", "123", .play = drain_moves_chain},
    {"drain-frees-memory", 3, "", "1222222222222", .play = drain_frees_memory},
    {"repair-moves-group", 3, "rules", "11", .play = repair_moves_group},
    {"evacuation-moves-group", 4, "cooling", "112", .play = evacuation_moves_group},
    {"evacuation-makes-room", 4, "cooling", "12", .play = evacuation_makes_room},
    {"restart-keeps-group", 3, "ha", "112", .play = restart_keeps_group},
    {"roll-keeps-reserve-with-rules", 4, "rolls", "1123", .play = roll_keeps_reserve_with_rules,
     .arrange = pin_last_vm},
    {0},
};
