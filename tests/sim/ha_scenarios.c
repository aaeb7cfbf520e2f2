/* ha_scenarios.c - public incidents as scripts of faults. The numbers are those of
 * docs/development/ha-incidents.md. Every host has a fence device that has passed its drill, and VM
 * number N runs on host N modulo the number of hosts. The invariants apply throughout, and all VMs
 * must run at the end. */
#include "agent/core/fleet/view.h"
#include "agent/core/planning/start_order.h"
#include "agent/core/state/cluster.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tests/sim/days.h"
#include "tests/sim/ha.h"
#include "tests/sim/host_scenarios.h"

#define MINUTE ((msec)60000)

static void expect(struct sim *s, bool holds, const char *what)
{
    if (!holds)
        sim_fail(s, "scenario %s expects that %s", s->conf.scenario->name, what);
}

static bool is_at_home(const struct sim *s, int vm)
{
    return ha_running_on(s, vm) == vm % s->n_hosts && s->ha->vms[vm].restarts == 0;
}

/* spared: a host that is not checked, or -1. */
static void expect_untouched(struct sim *s, int spared)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        expect(s, vm % s->n_hosts == spared || is_at_home(s, vm), "the other VMs keep running");
    for (int i = 0; i < s->n_hosts; i++)
        expect(s, i == spared || !s->ha->hosts[i].fenced, "no other host is fenced");
}

static void expect_restarts(struct sim *s, int host, unsigned times)
{
    for (int vm = host; vm < s->n_vms; vm += s->n_hosts)
        expect(s, s->ha->vms[vm].restarts == times && (times == 0 || ha_running_on(s, vm) >= 0),
               times == 0 ? "no VM is restarted" : "each VM of the failed host is restarted once");
}

static int last_host(const struct sim *s)
{
    return s->n_hosts - 1;
}

static void stalled_voters(struct sim *s)
{
    ha_power_off(s, &s->hosts[last_host(s)], HA_FOR_GOOD);
    for (int i = 0; i < s->n_voters; i++)
        s->hosts[i].frozen_until = s->now + 5 * MINUTE;
    sim_wait(s, 6 * MINUTE);
    expect_untouched(s, last_host(s));
    expect_restarts(s, last_host(s), 1);
}

static void restarting_agents(struct sim *s)
{
    for (int i = 0; i < 30; i++) {
        agent_crash(s, &s->hosts[rng_below(&s->rng, (uint64_t)s->n_hosts)],
                    sim_between(s, 200, 20000));
        sim_wait(s, sim_between(s, 1000, 8000));
    }
    expect_untouched(s, -1);
}

static void no_quorum(struct sim *s)
{
    for (int i = 1; i < s->n_voters; i++)
        agent_crash(s, &s->hosts[i], 5 * MINUTE);
    sim_wait(s, 7 * MINUTE);
    expect_untouched(s, -1);
}

static void network_outage(struct sim *s)
{
    int first = (int)rng_below(&s->rng, (uint64_t)s->n_hosts);
    for (int k = 0; k < s->n_hosts; k++) /* a link returns when both of its hosts do */
        ha_isolate(s, (first + k) % s->n_hosts, MINUTE + 10000 * (msec)k);
    sim_wait(s, 4 * MINUTE);
    expect_untouched(s, -1);
}

/* LACP at the slow rate is the longest outage that the guide names. */
static void switch_outage(struct sim *s)
{
    ha_isolate(s, last_host(s), sim_between(s, 45000, 90000));
    sim_wait(s, 4 * MINUTE);
    expect_untouched(s, -1);
}

static void power_fails_during_timeout(struct sim *s)
{
    ha_hang(s, &s->hosts[last_host(s)], 10 * MINUTE);
    sim_wait(s, sim_between(s, 10000, 80000));
    ha_power_off(s, &s->hosts[last_host(s)], HA_FOR_GOOD);
    sim_wait(s, 25000);
    expect_restarts(s, last_host(s), 1);
    expect_untouched(s, last_host(s));
    expect(s, !s->ha->hosts[last_host(s)].fenced, "a host that is off needs no power-off");
}

static void fenced_host_stays_off(struct sim *s)
{
    ha_isolate(s, last_host(s), 3 * MINUTE);
    sim_wait(s, 15 * MINUTE);
    expect_restarts(s, last_host(s), 1);
    expect(s, s->ha->hosts[last_host(s)].off, "a host that no VM needs stays off");
}

/* The host's first VM has the host's index. */
static void leave_one_vm_unprotected(struct sim *s, int host)
{
    int unprotected = host;
    s->ha->is_disabled = true;
    s->ha->vms[unprotected].autostart = true;
    for (int vm = 0; vm < s->n_vms; vm++)
        s->ha->vms[vm].is_gold = vm != unprotected;
    people_command(s, json_pack("{s:s, s:b, s:[s]}", "type", "ha-enable", "until_revoked", true,
                                "tags", "tier=gold"));
    sim_wait(s, 2 * MINUTE); /* a VM stays protected while its tags may still arrive */
}

static void fenced_host_is_needed(struct sim *s)
{
    int host = last_host(s), unprotected = host;
    leave_one_vm_unprotected(s, host);
    ha_isolate(s, host, sim_between(s, 140000, 4 * MINUTE));
    sim_wait(s, 8 * MINUTE);
    expect(s, s->ha->hosts[host].fenced, "a long outage ends with a power-off");
    expect(s, !s->ha->hosts[host].off, "the host is powered on for its unprotected VM");
    expect(s, ha_running_on(s, unprotected) == host, "that VM runs again");
    expect_untouched(s, host);
}

static void fencer_restarts_before_power_on(struct sim *s)
{
    int host = last_host(s);
    leave_one_vm_unprotected(s, host);
    ha_isolate(s, host, 3 * MINUTE);
    for (msec end = s->now + 3 * MINUTE; !s->ha->hosts[host].off && s->now < end;)
        sim_wait(s, 100);
    expect(s, s->ha->hosts[host].fenced, "a long outage ends with a power-off");
    sim_wait(s, sim_between(s, 0, 2000)); /* the fence agent has not returned yet */
    for (int i = 0; i < host; i++)
        agent_crash(s, &s->hosts[i], 5000);
    sim_wait(s, 8 * MINUTE);
    expect(s, !s->ha->hosts[host].off, "the restarted fencer powers the host on");
    expect(s, ha_running_on(s, host) == host, "its unprotected VM runs again");
}

static void confirmation_while_on(struct sim *s)
{
    int host = last_host(s);
    ha_isolate(s, host, 80000);
    sim_wait(s, 20000);
    const Skein__HostRecord *h = ha_host(state_ha(s->witness), s->hosts[host].name);
    expect(s, ha_is_lost(h), "the host is lost");
    people_command(s, json_pack("{s:s, s:s, s:I}", "type", "ha-confirm", "host", h->host, "loss",
                                (json_int_t)h->loss));
    sim_wait(s, 3 * MINUTE);
    expect_untouched(s, -1);
}

static void isolated_rack(struct sim *s)
{
    s->ha->hosts[last_host(s)].bmc = BMC_DEAD;
    ha_isolate(s, last_host(s), 20 * MINUTE);
    sim_wait(s, 21 * MINUTE);
    expect_untouched(s, -1);
}

static void dead_bmc(struct sim *s)
{
    s->ha->hosts[last_host(s)].bmc = BMC_DEAD;
    ha_power_off(s, &s->hosts[last_host(s)], HA_FOR_GOOD);
    sim_wait(s, 2 * MINUTE);
    expect_restarts(s, last_host(s), 0);
    for (int i = 0; i < 10; i++) { /* the command may be sent to the dead host */
        ha_confirm(s, last_host(s));
        sim_wait(s, 2000);
    }
    expect_restarts(s, last_host(s), 1);
}

static void ignored_power_off(struct sim *s)
{
    s->ha->hosts[last_host(s)].bmc = BMC_IGNORES_OFF;
    ha_hang(s, &s->hosts[last_host(s)], 3 * MINUTE);
    sim_wait(s, 4 * MINUTE);
    expect(s, s->ha->hosts[last_host(s)].fenced, "a fencer tries to power the hung host off");
    expect_restarts(s, last_host(s), 0);
}

static void shutdown_before_death(struct sim *s)
{
    int vm = last_host(s);
    s->ha->vms[vm].autostart = false;
    ha_user_shuts_down(s, vm);
    sim_wait(s, 2000);
    ha_power_off(s, &s->hosts[last_host(s)], MINUTE);
    sim_wait(s, 2 * MINUTE);
    expect(s, ha_running_on(s, vm) < 0, "the VM stays off");
    expect(s, ha_running_on(s, vm + s->n_hosts) >= 0, "the host's other VM runs again");
}

/* The seed chooses the step of the recovery at which the leader dies. */
static void leader_dies_in_recovery(struct sim *s)
{
    ha_power_off(s, &s->hosts[last_host(s)], HA_FOR_GOOD);
    for (msec until = s->now + MINUTE;
         !ha_is_lost(ha_host(state_ha(s->witness), s->hosts[last_host(s)].name)) && s->now < until;)
        sim_wait(s, 10);
    sim_wait(s, sim_between(s, 0, 2500));
    if (s->agreement.leader >= 0)
        agent_crash(s, &s->hosts[s->agreement.leader], 10000);
    sim_wait(s, 2 * MINUTE);
    expect_untouched(s, last_host(s));
    expect_restarts(s, last_host(s), 1);
}

static void site_power_loss(struct sim *s)
{
    int never = (int)rng_below(&s->rng, (uint64_t)s->n_hosts);
    for (int i = 0; i < s->n_hosts; i++)
        ha_power_off(s, &s->hosts[i], i == never ? HA_FOR_GOOD : sim_between(s, 10000, MINUTE));
    sim_wait(s, 8 * MINUTE);
    for (int i = 0; i < s->n_hosts; i++) {
        expect_restarts(s, i, 1);
        expect(s, !s->ha->hosts[i].fenced, "no booting host is fenced");
    }
}

/* ---- further bad days ---- */

static void expect_all_run(struct sim *s, msec within, const char *what)
{
    for (msec until = s->now + within; ha_first_down(s) >= 0 && s->now < until;)
        sim_wait(s, 100);
    expect(s, ha_first_down(s) < 0, what);
}

static void cut_all_power(struct sim *s)
{
    for (int i = 0; i < s->n_hosts; i++)
        ha_power_off(s, &s->hosts[i], HA_FOR_GOOD);
    sim_wait(s, MINUTE);
    for (int i = 0; i < s->n_hosts; i++)
        ha_power_on(s, &s->hosts[i]);
}

static void wrong_clocks_after_power_cut(struct sim *s)
{
    cut_all_power(s);
    uint64_t term = s->agreement.term;
    for (int i = 0; i < s->n_hosts; i++)
        ha_set_clock(s, i, sim_between(s, -HA_DAY, HA_DAY));
    while (!s->failed && s->agreement.term == term)
        sim_wait(s, 100);
    expect_all_run(s, 15000, "all VMs run within 15 s of the quorum's return");
    for (int i = 0; i < s->n_hosts; i++)
        expect_restarts(s, i, 1);
}

/* Each host fails after it has rescued the VM. */
static void batteries_run_out(struct sim *s)
{
    for (int stage = 0; stage < 2 && ha_running_on(s, 0) >= 0; stage++) {
        ha_power_off(s, &s->hosts[ha_running_on(s, 0)], HA_FOR_GOOD);
        sim_wait(s, 2 * MINUTE);
    }
    expect(s, ha_running_on(s, 0) < 0, "a VM that was on two hosts that failed alone waits");
    cut_all_power(s);
    expect_all_run(s, MINUTE, "all VMs run when the power is back");
}

static void crash_loop(struct sim *s)
{
    for (int crash = 1; crash <= HA_CRASH_RESTARTS; crash++) {
        ha_kill_vm(s, 0);
        expect_all_run(s, 3000, "a killed VM runs again within 3 s");
        expect(s, (ha_running_on(s, 0) == 0) == (crash < HA_CRASH_RESTARTS),
               "the VM restarts three times in place, and then on another host");
        sim_wait(s, 10000);
    }
    expect(s, !s->doms[0][0].present, "its first host drops the definition");
    ha_kill_vm(s, 0);
    sim_wait(s, 5 * MINUTE);
    expect(s, ha_running_on(s, 0) < 0, "the VM then waits for an operator");
}

static void host_does_not_wake(struct sim *s)
{
    /* Neither host has a measured wake time, so the first one is given up after five minutes. Its
     * wake action would fail only later. */
    for (int i = 0; i < s->n_hosts; i++) {
        s->hosts[i].conf.action_timeout = 10 * MINUTE;
        s->ha->hosts[i].never_wakes = i == s->n_voters;
    }
    uint64_t ignored = s->counts->ignored_wakes;
    ha_power_off(s, &s->hosts[0], HA_FOR_GOOD);
    expect_all_run(s, 7 * MINUTE, "the other host in standby takes the VMs");
    expect(s, s->counts->ignored_wakes > ignored, "the host that does not wake is tried first");
}

static void power_cut_in_freeze(struct sim *s)
{
    s->people.order = false;
    while (!s->failed && !s->frozen) {
        people_command(
            s, json_pack("{s:s, s:s, s:i}", "type", "freeze", "reason", "audit", "seconds", 36000));
        sim_wait(s, 3000);
    }
    cut_all_power(s);
    sim_wait(s, 2 * MINUTE);
    expect_restarts(s, 0, 0);
    people_command(s, json_pack("{s:s}", "type", "unfreeze"));
    expect_all_run(s, 15000, "all VMs run when the freeze has ended");
}

/* The destination is cut off, and has missed that the VM became protected. */
static void migration_to_outdated_gate(struct sim *s)
{
    static const msec agent_down_for[] = {0, 1000, MINUTE}; /* it runs, has restarted, is stopped */
    int to = last_host(s);
    s->ha->hosts[to].bmc = BMC_DEAD;
    for (size_t i = 0; i < ARRAY_SIZE(agent_down_for); i++) {
        uint64_t refused = s->counts->starts_refused;
        ha_isolate(s, to, 40000);
        if (agent_down_for[i] != 0)
            agent_crash(s, &s->hosts[to], agent_down_for[i]);
        sim_wait(s, 5000);
        s->ha->hosts[to].listed[0] = false;
        world_move_by_hand(s, 0, to);
        sim_wait(s, 30000);
        expect(s, s->counts->starts_refused > refused && is_at_home(s, 0),
               "the gate refuses a migration that the voters have not recorded");
        sim_wait(s, MINUTE);
    }
    world_move_by_hand(s, 0, to);
    sim_wait(s, MINUTE);
    expect(s, ha_running_on(s, 0) == to, "the VM migrates when the host reaches the voters");
}

/* Shuts the cluster down or starts it, and returns as soon as the voters have recorded that. */
static void switch_cluster(struct sim *s, bool down)
{
    for (msec waited = 0; waited < MINUTE && state_cluster_is_shut_down(s->witness) != down;
         waited += 10) {
        if (waited % 3000 == 0 && down)
            people_command(
                s, json_pack("{s:s, s:i}", "type", "cluster-shutdown", "timeout_seconds", 60));
        else if (waited % 3000 == 0)
            people_command(s, json_pack("{s:s}", "type", "cluster-start"));
        sim_wait(s, 10);
    }
    expect(s, state_cluster_is_shut_down(s->witness) == down, "the voters record the command");
}

/* The power fails and returns three times, and a UPS sends a command each time. The last outage is
 * too short for the leader to react to it. */
static void cancelled_shutdown(struct sim *s)
{
    s->people.order = false;
    for (int outage = 0; outage < 3; outage++) {
        switch_cluster(s, true);
        if (outage < 2)
            sim_wait(s, sim_between(s, 0, HA_GUEST_STOP_MS / 2));
        switch_cluster(s, false);
        sim_wait(s, sim_between(s, 0, 3000));
    }
    sim_wait(s, 2 * MINUTE);
    expect(s, ha_first_down(s) < 0, "all VMs run after the cancelled shutdown");
    expect(s, state_get_cluster_shutdown_or_start(s->witness) == NULL,
           "the start of the cluster has ended");
    for (int vm = 0; vm < s->n_vms; vm++)
        expect(s, ha_running_on(s, vm) == vm % s->n_hosts, "each VM runs on its own host");
}

static bool is_cluster_down(const struct sim *s)
{
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(s->witness);
    return power != NULL && power->stage == POWER_STAGE(DOWN);
}

static void shutdown_without_agent(struct sim *s)
{
    s->people.order = false;
    s->ha->hosts[last_host(s)].bmc = BMC_DEAD;
    agent_crash(s, &s->hosts[last_host(s)], MINUTE);
    sim_wait(s, sim_between(s, 0, 10000));
    switch_cluster(s, true);
    for (msec waited = 0; waited < 3 * MINUTE && !is_cluster_down(s); waited += 100)
        sim_wait(s, 100);
    expect(s, is_cluster_down(s), "the shutdown ends after the agent has returned");
    for (int vm = 0; vm < s->n_vms; vm++)
        expect(s, ha_running_on(s, vm) < 0, "no VM runs when the shutdown ends");
    switch_cluster(s, false);
    sim_wait(s, 2 * MINUTE);
}

static void shutdown_with_dead_host(struct sim *s)
{
    s->people.order = false;
    s->ha->hosts[last_host(s)].bmc = BMC_DEAD;
    ha_power_off(s, &s->hosts[last_host(s)], HA_FOR_GOOD);
    switch_cluster(s, true);
    sim_wait(s, 2 * MINUTE);
    expect(s, !is_cluster_down(s), "the shutdown waits for the unreachable host");
    for (int i = 0; i < 10; i++) { /* the command may be sent to the dead host */
        ha_confirm(s, last_host(s));
        sim_wait(s, 2000);
    }
    expect(s, is_cluster_down(s), "the confirmation ends the shutdown");
    switch_cluster(s, false);
    sim_wait(s, 2 * MINUTE);
}

static bool has_finding(struct sim *s, const char *code, int host)
{
    _cleanup_json_ json_t *status = days_get_status(s);
    const json_t *finding = json_find_object_by_string(json_at(status, "health"), "code", code);
    return json_path_equals(finding, "about", s->hosts[host].name);
}

/* Two hosts with unprotected VMs miss the cluster start. One boots late, and one is broken. */
static void start_with_slow_host(struct sim *s)
{
    int slow = last_host(s) - 1, broken = last_host(s);
    s->people.order = false;
    s->ha->is_disabled = true;
    people_command(s, json_pack("{s:s}", "type", "ha-disable"));
    sim_wait(s, 10000);
    switch_cluster(s, true);
    sim_wait(s, MINUTE);
    expect(s, is_cluster_down(s), "the shutdown ends");
    ha_power_off(s, &s->hosts[slow], 15 * MINUTE);
    ha_power_off(s, &s->hosts[broken], HA_FOR_GOOD);
    switch_cluster(s, false);
    sim_wait(s, 14 * MINUTE);
    expect(s, has_finding(s, "SKEIN_START_WAITS", slow), "the health names the awaited host");
    sim_wait(s, 2 * MINUTE);
    for (int vm = slow; vm < s->n_vms; vm += s->n_hosts)
        expect(s, ha_running_on(s, vm) == slow, "the VMs of the late host start");
    expect(s, has_finding(s, "SKEIN_START_WAITS", broken), "the start still waits for the other");
    for (int i = 0; i < 10; i++) { /* the command may be sent to the broken host */
        people_force_maintenance(s, broken);
        sim_wait(s, 1000);
    }
    expect(s, state_get_cluster_shutdown_or_start(s->witness) == NULL,
           "maintenance mode ends the wait");
    expect(s, has_finding(s, "SKEIN_VMS_DOWN", broken), "the remaining VMs are reported as down");
    ha_power_on(s, &s->hosts[broken]);
    sim_wait(s, MINUTE);
    for (int vm = broken; vm < s->n_vms; vm += s->n_hosts)
        ha_user_starts(s, broken, vm);
    sim_wait(s, 10000);
}

/* A protected VM's host misses the cluster start. A rule keeps that VM apart from the unprotected
 * VMs on hosts 1 and 2, which start after it. Only host 0 can therefore take it. */
static void start_keeps_rules(struct sim *s)
{
    int missing = last_host(s), first = missing;
    s->people.order = false;
    s->ha->is_disabled = true;
    s->ha->hosts[missing].bmc = BMC_DEAD;
    json_t *values = json_object();
    for (int vm = 0; vm < s->n_vms; vm++) {
        _cleanup_(freep) char *tag = xasprintf("tag.vm.%s/" START_ORDER_TAG, s->uuids[vm]);
        s->ha->vms[vm].is_gold = vm != 1 && vm != 2;
        if (!s->ha->vms[vm].is_gold)
            json_object_set_new(values, tag, json_string(s->uuids[first]));
    }
    people_command(s, json_pack("{s:s, s:o}", "type", "config-set", "values", values));
    sim_wait(s, 3000);
    people_command(s, json_pack("{s:s, s:b, s:[s]}", "type", "ha-enable", "until_revoked", true,
                                "tags", "tier=gold"));
    people_command(s, json_pack("{s:s, s:{s:s, s:s, s:[s, s, s]}}", "type", "rule-add", "rule",
                                "name", "apart", "type", "anti-affinity", "vms", s->uuids[first],
                                s->uuids[1], s->uuids[2]));
    sim_wait(s, 2 * MINUTE); /* a VM stays protected while its tags may still arrive */
    expect(s, !ha_vm(state_ha(s->witness), s->uuids[1])->protect,
           "a VM without the tag is unprotected");
    switch_cluster(s, true);
    sim_wait(s, MINUTE);
    expect(s, is_cluster_down(s), "the shutdown ends");
    ha_power_off(s, &s->hosts[missing], HA_FOR_GOOD);
    switch_cluster(s, false);
    expect_all_run(s, 2 * MINUTE, "all VMs run after the start");
    expect(s, ha_running_on(s, first) == 0, "the restart keeps the rule with the VMs that follow");
}

/* The seed chooses whether the host hangs before or after the restore. No drill is repeated. */
static void fence_after_restore(struct sim *s)
{
    bool hangs_first = sim_chance(s, 50000);
    ha_back_up(s);
    ha_lose_state(s);
    if (hangs_first)
        ha_hang(s, &s->hosts[last_host(s)], 10 * MINUTE);
    for (msec until = s->now + 2 * MINUTE; ha_is_state_lost(s) && s->now < until;) {
        ha_restore_backup(s);
        sim_wait(s, 3000);
    }
    if (!hangs_first) {
        sim_wait(s, 20000);
        ha_hang(s, &s->hosts[last_host(s)], 10 * MINUTE);
    }
    /* A host that the new voters have never seen gets five minutes to boot. */
    sim_wait(s, hangs_first ? 6 * MINUTE : 3 * MINUTE);
    expect(s, s->ha->hosts[last_host(s)].fenced, "the hung host is fenced");
    expect_untouched(s, last_host(s));
    expect_restarts(s, last_host(s), 1);
}

/* After the backup, VM 0 migrates to a host that then dies. VM 1 migrates and is shut down. */
static void restore_misses_migration(struct sim *s)
{
    int dead = last_host(s);
    s->people.order = false;
    s->ha->hosts[dead].bmc = BMC_DEAD;
    s->ha->vms[1].autostart = false;
    ha_back_up(s);
    world_move_by_hand(s, 0, dead);
    world_move_by_hand(s, 1, 2);
    sim_wait(s, MINUTE);
    expect(s, ha_running_on(s, 0) == dead && ha_running_on(s, 1) == 2, "the VMs migrate");
    ha_user_shuts_down(s, 1);
    sim_wait(s, 10000);
    ha_power_off(s, &s->hosts[dead], HA_FOR_GOOD);
    ha_lose_state(s);
    for (msec until = s->now + 3 * MINUTE; s->now < until; sim_wait(s, 3000)) {
        ha_restore_backup(s);
        ha_confirm(s, dead);
    }
    ha_check_recorded(s);
    if (s->failed)
        return;
    expect(s, has_finding(s, "SKEIN_VMS_DOWN", dead), "the missing VM is reported");
    expect(s, ha_running_on(s, 0) < 0, "a VM that may have been deleted waits for an operator");
    const Skein__VmRecord *stopped = ha_vm(state_ha(s->witness), s->uuids[1]);
    expect(s, stopped->state == HA_RECORD(STOPPED) && text_is(stopped->host, s->hosts[2].name),
           "the VM that was shut down is recorded on its new host");
    for (int i = 0; i < 10 && ha_running_on(s, 0) < 0; i++) { /* the dead host may be asked */
        people_command(s, json_pack("{s:s, s:[s]}", "type", "ha-restart", "uuids", s->uuids[0]));
        sim_wait(s, 10000);
    }
    expect(s, ha_running_on(s, 0) >= 0, "the VM starts from the definition in the backup");
}

/* VM 0 migrates twice, and the recovered log ends between the two migrations. The host that the log
 * names is then fenced, while the VM runs on the last host, which has no agent. */
static void recover_outdated_log(struct sim *s, bool was_confirmed_off)
{
    int silent = last_host(s), recorded = silent - 1;
    s->people.order = false;
    s->ha->hosts[silent].bmc = BMC_DEAD;
    world_move_by_hand(s, 0, recorded);
    sim_wait(s, MINUTE);
    if (was_confirmed_off) {
        ha_power_off(s, &s->hosts[silent], HA_FOR_GOOD);
        for (msec until = s->now + MINUTE; s->now < until; sim_wait(s, 3000))
            ha_confirm(s, silent);
        expect(s, ha_is_proven_lost(ha_host(state_ha(s->witness), s->hosts[silent].name)),
               "the host is confirmed to be off");
    }
    size_t surviving = s->agreement.n_log;
    ha_power_on(s, &s->hosts[silent]);
    sim_wait(s, 2 * MINUTE);
    world_move_by_hand(s, 0, silent);
    sim_wait(s, MINUTE);
    expect(s, ha_running_on(s, 0) == silent, "the VM migrates");

    agent_crash(s, &s->hosts[silent], 10 * MINUTE);
    ha_power_off(s, &s->hosts[recorded], HA_FOR_GOOD);
    ha_recover_log(s, surviving);
    for (msec until = s->now + 3 * MINUTE; s->now < until; sim_wait(s, 3000))
        ha_confirm(s, recorded);
    expect(s, has_finding(s, "SKEIN_RESTORE_WAITS", silent), "the silent host is reported");
    expect_restarts(s, recorded, 0);

    s->hosts[silent].up_at = s->now;
    expect_all_run(s, 2 * MINUTE, "the VMs restart when the last host has reported");
    expect_restarts(s, recorded, 1);
    expect(s, ha_running_on(s, 0) == silent && s->ha->vms[0].restarts == 0,
           "the VM that has migrated keeps running");
}

static void recovery_misses_migration(struct sim *s)
{
    recover_outdated_log(s, false);
}

static void recovery_misses_return(struct sim *s)
{
    recover_outdated_log(s, true);
}

/* The leader's gossip reports a host as dead, while the host closes each loss with a statement. The
 * host then really fails. */
static void gossip_disagrees(struct sim *s)
{
    int host = (s->agreement.leader + 1) % s->n_hosts;
    struct view *view = (struct view *)node_view(s->hosts[s->agreement.leader].node);
    uint64_t before = s->counts->losses;
    for (msec until = s->now + 25000; s->now < until; sim_wait(s, 10))
        view_member(view, s->hosts[host].name, &(struct view_member){.gone = true});
    SIM_TRACE(s, "%llu losses in 25 s", (unsigned long long)(s->counts->losses - before));
    expect(s, s->counts->losses - before == 3, "the leader records one loss every 10 s");
    expect_untouched(s, -1);
    ha_power_off(s, &s->hosts[host], HA_FOR_GOOD);
    expect_all_run(s, 20000, "the host's VMs run again within 20 s of its failure");
    expect_restarts(s, host, 1);
}

static const struct ha_scenario scenarios[] = {
    {"01-stalled-voters", 6, .play = stalled_voters},
    {"02-restarting-agents", 4, .play = restarting_agents},
    {"04-no-quorum", 4, .play = no_quorum},
    {"05-network-outage", 5, .play = network_outage},
    {"08-isolated-rack", 4, .play = isolated_rack},
    {"09-dead-bmc", 3, .play = dead_bmc},
    {"11-ignored-power-off", 3, .play = ignored_power_off},
    {"14-shutdown-before-death", 3, .play = shutdown_before_death},
    {"20-leader-dies-in-recovery", 4, .play = leader_dies_in_recovery},
    {"23-site-power-loss", 4, .play = site_power_loss},
    {"wrong-clocks-after-power-cut", 3, .play = wrong_clocks_after_power_cut},
    {"batteries-run-out", 6, .play = batteries_run_out, .voters = 5},
    {"switch-outage", 3, .play = switch_outage},
    {"power-fails-during-timeout", 3, .play = power_fails_during_timeout},
    {"fenced-host-stays-off", 3, .play = fenced_host_stays_off},
    {"fenced-host-is-needed", 3, .play = fenced_host_is_needed},
    {"fencer-restarts-before-power-on", 3, .play = fencer_restarts_before_power_on},
    {"confirmation-while-on", 3, .play = confirmation_while_on},
    {"crash-loop", 3, .play = crash_loop},
    {"host-does-not-wake", 5, .play = host_does_not_wake, .voters = 3, .standby = true},
    {"maintenance-ends-wake", 5, .play = scenario_maintenance_ends_wake, .voters = 3,
     .standby = true},
    {"records-survive-restarts", 5, .play = scenario_records_survive_restarts, .voters = 3,
     .standby = true},
    {"power-cut-in-freeze", 3, .play = power_cut_in_freeze},
    {"migration-to-outdated-gate", 4, .play = migration_to_outdated_gate, .voters = 3},
    {"cancelled-shutdown", 4, .play = cancelled_shutdown},
    {"shutdown-without-agent", 4, .play = shutdown_without_agent, .voters = 3},
    {"shutdown-with-dead-host", 4, .play = shutdown_with_dead_host, .voters = 3},
    {"start-with-slow-host", 5, .play = start_with_slow_host, .voters = 3},
    {"start-keeps-rules", 4, .play = start_keeps_rules, .voters = 3},
    {"fence-after-restore", 4, .play = fence_after_restore, .voters = 3},
    {"restore-misses-migration", 4, .play = restore_misses_migration, .voters = 3},
    {"recovery-misses-migration", 5, .play = recovery_misses_migration, .voters = 3},
    {"recovery-misses-return", 5, .play = recovery_misses_return, .voters = 3},
    {"gossip-disagrees", 4, .play = gossip_disagrees, .voters = 3},
};

const struct ha_scenario *ha_scenario_at(size_t i)
{
    return i < ARRAY_SIZE(scenarios) ? &scenarios[i] : NULL;
}
