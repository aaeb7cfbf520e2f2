/* all_scenarios_policies.c - scenarios with a user's own policy, which stops VMs, is faulty, or is
 * withdrawn while its plan is open. See all_script.h. */
#include "tests/sim/all_script.h"
#include "tests/sim/real_plans.h"

#define NAME "mine"
#define NOTICE_S 120

/* Wants to shut its VMs down while hv1 has the tag "now". */
static const char stopping_policy[] =
    "local P = policy { name = 'mine', api = 2, scope = { power_policy = 'mine' } }\n"
    "function P.plan(c) if c:host('hv1').tags.now then c:stop(c.vms, 'now') end end\n"
    "return P\n";

/* Keeps its VMs off while hv1 has the tag "now", and starts them otherwise. */
static const char switching_policy[] =
    "local P = policy { name = 'mine', api = 2, scope = { power_policy = 'mine' } }\n"
    "function P.plan(c)\n"
    "    if c:host('hv1').tags.now then c:stop(c.vms) else c:start(c.stopped_vms) end\n"
    "end\n"
    "return P\n";

/* Empties hv4, one VM at a time. */
static const char moving_policy[] =
    "local P = policy { name = 'mine', api = 1, goal = 'drain', class = 'safety' }\n"
    "function P.trigger(c) return true, 'always' end\n"
    "function P.sources(c) return { c:host('hv4') } end\n"
    "function P.objective(c) return { at_once = 1 } end\n"
    "return P\n";

static const char hanging_policy[] = "local P = policy { name = 'mine', api = 2 }\n"
                                     "function P.allow(c, vm, host) end -- " REAL_PLANS_HANG "\n"
                                     "return P\n";

static void activate(struct sim *s, const char *source)
{
    char digest[HASH_HEX_SIZE];
    library_digest(source, strlen(source), digest);
    EXPECT(s, all_send(s, json_pack("{s:s, s:s, s:s, s:s}", "type", "policy-promote", "policy",
                                    NAME, "digest", digest, "source", source)));
    EXPECT(s, all_send(s, all_make_order(s, NAME)));
}

static void revert(struct sim *s)
{
    const Skein__PolicyRecord *record = library_find(state_library(s->witness), NAME);
    EXPECT(s, all_send(s, json_pack("{s:s, s:s, s:s}", "type", "policy-revert", "policy", NAME,
                                    "digest", record->active->digest)));
}

/* A NULL value removes the setting. */
static void set(struct sim *s, const char *key, const char *value)
{
    EXPECT(s,
           all_send(s, json_pack("{s:s, s:{s:s?}}", "type", "config-set", "values", key, value)));
}

static void tag_vm(struct sim *s, int vm, const char *value)
{
    _cleanup_(freep) char *key = xasprintf("tag.vm.%s/power_policy", s->uuids[vm]);
    set(s, key, value);
}

static bool has_plan_in(const struct sim *s, Skein__PlanState state)
{
    FOR_EACH_PLAN (p, s->witness)
        if (p->state == state && text_is(p->body->policy, NAME))
            return true;
    return false;
}

/* ---- a shutdown that waits ---- */

static void require_notice(struct sim *s)
{
    all_set_gates(s, json_pack("[{s:s, s:[s], s:i}]", "name", "notice", "classes", "optimise",
                               "notice_seconds", NOTICE_S));
}

static void approve_shutdown(struct sim *s)
{
    tag_vm(s, 0, NAME);
    tag_vm(s, 1, NAME);
    set(s, "tag.host.hv1/now", "yes");
    activate(s, stopping_policy);
    EXPECT_WITHIN(s, MINUTE, has_plan_in(s, ALL_PLAN(APPROVED)));
}

static void expect_vm_to_keep_running(struct sim *s, int vm)
{
    for (msec until = s->now + NOTICE_S * 1000 + MINUTE; s->now < until && !s->failed; step(s))
        EXPECT(s, ha_running_on(s, vm) >= 0);
    EXPECT(s, has_plan_in(s, ALL_PLAN(SUPERSEDED)));
}

static void shutdown_of_reverted_policy(struct sim *s)
{
    approve_shutdown(s);
    revert(s);
    expect_vm_to_keep_running(s, 0);
}

static void shutdown_is_no_longer_wanted(struct sim *s)
{
    approve_shutdown(s);
    set(s, "tag.host.hv1/now", NULL);
    expect_vm_to_keep_running(s, 0);
}

static void shutdown_outlasts_silent_host(struct sim *s)
{
    approve_shutdown(s);
    run_for(s, NOTICE_S * 1000 - 30000);
    s->hosts[HV4].libvirt_down_until = s->now + 3 * MINUTE;
    run_for(s, MINUTE);
    set(s, "tag.host.hv1/now", NULL);
    run_for(s, 4 * MINUTE);
    EXPECT(s, ha_running_on(s, 0) >= 0 && ha_running_on(s, 1) >= 0);
}

/* The policy is evaluated while its plan waits, which must not replace the plan. */
static void shutdown_is_still_wanted(struct sim *s)
{
    approve_shutdown(s);
    s->ha->vms[0].shut_down = s->ha->vms[1].shut_down = true;
    EXPECT_WITHIN(s, NOTICE_S * 1000 + MINUTE, has_plan_in(s, ALL_PLAN(SUCCEEDED)));
    EXPECT(s, ha_running_on(s, 0) < 0 && !has_plan_in(s, ALL_PLAN(SUPERSEDED)));
}

static void stopped_vm_leaves_scope(struct sim *s)
{
    shutdown_is_still_wanted(s);
    EXPECT(s, !has_finding(s, "SKEIN_VM_NOT_STARTED"));
    tag_vm(s, 0, NULL);
    EXPECT_WITHIN(s, 2 * MINUTE, has_finding(s, "SKEIN_VM_NOT_STARTED"));
    tag_vm(s, 0, NAME);
}

/* The policy changes its mind while the VMs are off, so it has no shutdown to withdraw. */
static void shutdown_outlasts_cluster_shutdown(struct sim *s)
{
    approve_shutdown(s);
    shut_cluster_down(s);
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV4) == 0);
    set(s, "tag.host.hv1/now", NULL);
    run_for(s, NOTICE_S * 1000);
    EXPECT(s, all_send(s, json_pack("{s:s}", "type", "cluster-start")));
    EXPECT_WITHIN(s, 2 * MINUTE, ha_first_down(s) < 0 && !has_open_plan(s));
    run_for(s, MINUTE);
    EXPECT(s, ha_running_on(s, 0) >= 0 && ha_running_on(s, 1) >= 0);
}

/* ---- the desired state ---- */

#define NOTICED_MS (3 * MINUTE) /* several evaluations of the policy */

static void close_office(struct sim *s)
{
    s->ha->vms[0].shut_down = true;
    set(s, "tag.host.hv1/now", "yes");
}

static void open_office(struct sim *s)
{
    s->ha->vms[0].start_requested = true;
    set(s, "tag.host.hv1/now", NULL);
}

static void stop_for_the_night(struct sim *s)
{
    tag_vm(s, 0, "other, " NAME);
    close_office(s);
    activate(s, switching_policy);
    EXPECT_WITHIN(s, NOTICED_MS, ha_running_on(s, 0) < 0 && !has_open_plan(s));
}

static void expect_vm_to_run_for(struct sim *s, msec duration)
{
    for (msec until = s->now + duration; s->now < until && !s->failed; step(s))
        EXPECT(s, ha_running_on(s, 0) >= 0);
}

static void stopped_vm_loses_its_host(struct sim *s)
{
    stop_for_the_night(s);
    ha_power_off(s, &s->hosts[HV4], 12 * MINUTE);
    run_for(s, NOTICED_MS);
    EXPECT(s, ha_running_on(s, 0) < 0);
    open_office(s);
    EXPECT_WITHIN(s, NOTICED_MS, ha_running_on(s, 0) >= 0);
}

static void policy_ends_while_host_is_dead(struct sim *s)
{
    stop_for_the_night(s);
    ha_power_off(s, &s->hosts[HV4], 12 * MINUTE);
    s->ha->vms[0].start_requested = true;
    revert(s);
    EXPECT_WITHIN(s, NOTICED_MS, ha_running_on(s, 0) >= 0);
}

static void host_fails_during_shutdown(struct sim *s)
{
    tag_vm(s, 0, NAME);
    close_office(s);
    activate(s, switching_policy);
    for (msec until = s->now + NOTICED_MS; !s->ha->vms[0].is_stopping && s->now < until;)
        sim_wait(s, 10);
    ha_power_off(s, &s->hosts[HV4], MINUTE);
    EXPECT_WITHIN(s, NOTICED_MS, ha_running_on(s, 1) >= 0 && all_is_well(s, HV4));
    run_for(s, MINUTE);
    EXPECT(s, ha_running_on(s, 0) < 0 && s->ha->vms[0].restarts == 0);
    open_office(s);
    EXPECT_WITHIN(s, NOTICED_MS, ha_running_on(s, 0) >= 0);
}

static void start_with_virsh_wins(struct sim *s)
{
    stop_for_the_night(s);
    all_start_vm(s, 0);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) >= 0);
    expect_vm_to_run_for(s, NOTICED_MS);
    open_office(s);
    expect_vm_to_run_for(s, NOTICED_MS);
    close_office(s);
    EXPECT_WITHIN(s, NOTICED_MS, ha_running_on(s, 0) < 0);
}

static void start_for_a_time(struct sim *s)
{
    stop_for_the_night(s);
    EXPECT(s, all_send_as(s, "cora",
                          json_pack("{s:s, s:b, s:s, s:s, s:i}", "type", "migrate", "start", true,
                                    "uuid", s->uuids[0], "to", "hv4", "run_for_seconds", 300)));
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) >= 0);
    expect_vm_to_run_for(s, 4 * MINUTE);
    s->ha->vms[0].shut_down = true;
    EXPECT_WITHIN(s, NOTICED_MS, ha_running_on(s, 0) < 0);
}

static void user_overtakes_start_of_policy(struct sim *s)
{
    stop_for_the_night(s);
    require_notice(s);
    open_office(s);
    EXPECT_WITHIN(s, NOTICED_MS, has_plan_in(s, ALL_PLAN(APPROVED)));
    EXPECT(s, all_send_as(s, "cora",
                          json_pack("{s:s, s:b, s:s, s:s}", "type", "migrate", "start", true,
                                    "uuid", s->uuids[0], "to", "hv2")));
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) == HV2);
    expect_vm_to_run_for(s, NOTICED_MS);
    EXPECT(s, !has_open_plan(s));
}

static void stopped_vm_moves_with_virsh(struct sim *s)
{
    stop_for_the_night(s);
    world_set(s, HV2, 0, s->doms[HV4][0]);
    world_set(s, HV4, 0, (struct dom){0});
    run_for(s, 2 * MINUTE);
    open_office(s);
    EXPECT_WITHIN(s, NOTICED_MS, ha_running_on(s, 0) == HV2);
}

/* ---- guests that ignore a shutdown ---- */

static void ask_deaf_guest(struct sim *s, msec deafness)
{
    s->ha->vms[0].deaf_until = s->now + deafness;
    tag_vm(s, 0, NAME);
    close_office(s);
    activate(s, switching_policy);
    EXPECT_WITHIN(s, NOTICED_MS, has_plan_in(s, ALL_PLAN(ONGOING)));
    run_for(s, 6000); /* the request reaches the guest */
}

static void booting_guest_is_asked_again(struct sim *s)
{
    ask_deaf_guest(s, MINUTE);
    EXPECT_WITHIN(s, 2 * MINUTE, has_plan_in(s, ALL_PLAN(SUCCEEDED)));
    EXPECT(s, ha_running_on(s, 0) < 0);
}

static void deaf_guest_is_drained(struct sim *s)
{
    ask_deaf_guest(s, 4 * MINUTE);
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV4) == 0);
    EXPECT(s, ha_running_on(s, 0) >= 0);
    EXPECT_WITHIN(s, 5 * MINUTE, ha_running_on(s, 0) < 0);
}

static void deaf_guest_delays_only_itself(struct sim *s)
{
    ask_deaf_guest(s, 14 * MINUTE);
    s->ha->vms[1].shut_down = true;
    tag_vm(s, 1, NAME);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 1) < 0);
    EXPECT_WITHIN(s, NOTICED_MS, has_finding(s, "SKEIN_SHUTDOWN_IGNORED"));
    EXPECT_WITHIN(s, 10 * MINUTE, !has_open_plan(s));
    run_for(s, MINUTE);
    EXPECT(s, !has_open_plan(s) && has_finding(s, "SKEIN_SHUTDOWN_IGNORED"));
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, MINUTE, all_count_vms(s, HV4) == 0);
    ha_user_shuts_down(s, 0);
    EXPECT_WITHIN(s, MINUTE, !has_finding(s, "SKEIN_SHUTDOWN_IGNORED"));
}

static void delay_plans_on_hv2(struct sim *s)
{
    pin_vms(s);
    all_set_gates(s, json_pack("[{s:s, s:[s], s:[s], s:i}]", "name", "notice", "classes",
                               "optimise", "hosts", "hv2", "notice_seconds", 2 * NOTICE_S));
}

static void waiting_start_delays_only_itself(struct sim *s)
{
    tag_vm(s, 0, NAME);
    tag_vm(s, 1, NAME);
    s->ha->vms[1].shut_down = true;
    close_office(s);
    activate(s, switching_policy);
    EXPECT_WITHIN(s, 7 * MINUTE, ha_running_on(s, 0) < 0 && ha_running_on(s, 1) < 0);
    tag_vm(s, 0, NULL);
    run_for(s, MINUTE);
    s->ha->vms[1].start_requested = true;
    open_office(s);
    EXPECT_WITHIN(s, 2 * MINUTE, has_plan_in(s, ALL_PLAN(APPROVED)));
    tag_vm(s, 0, NAME);
    EXPECT_WITHIN(s, NOTICED_MS, ha_running_on(s, 0) == HV4);
    EXPECT(s, ha_running_on(s, 1) < 0);
    EXPECT_WITHIN(s, 5 * MINUTE, ha_running_on(s, 1) == HV2);
}

/* Keeps vm1 off while hv1 has the tag "now", and vm2 otherwise. */
static const char alternating_policy[] =
    "local P = policy { name = 'mine', api = 2, scope = { power_policy = 'mine' } }\n"
    "function P.plan(c)\n"
    "    local off = c:host('hv1').tags.now and 'vm1' or 'vm2'\n"
    "    for _, vm in ipairs(c.vms) do if vm.name == off then c:stop(vm) end end\n"
    "    for _, vm in ipairs(c.stopped_vms) do if vm.name ~= off then c:start(vm) end end\n"
    "end\n"
    "return P\n";

static void waiting_shutdown_delays_no_start(struct sim *s)
{
    tag_vm(s, 0, NAME);
    tag_vm(s, 1, NAME);
    close_office(s);
    activate(s, alternating_policy);
    EXPECT_WITHIN(s, NOTICED_MS, ha_running_on(s, 0) < 0 && !has_open_plan(s));
    tag_vm(s, 0, NULL);
    run_for(s, MINUTE);
    open_office(s);
    EXPECT_WITHIN(s, 2 * MINUTE, has_plan_in(s, ALL_PLAN(APPROVED)));
    tag_vm(s, 0, NAME);
    EXPECT_WITHIN(s, NOTICED_MS, ha_running_on(s, 0) == HV4);
    EXPECT(s, ha_running_on(s, 1) == HV2 && !has_plan_in(s, ALL_PLAN(SUPERSEDED)));
    s->ha->vms[1].shut_down = true;
    EXPECT_WITHIN(s, 5 * MINUTE, ha_running_on(s, 1) < 0);
}

/* ---- a plan that has begun, and then waits ---- */

static void require_canary(struct sim *s)
{
    all_set_gates(s, json_pack("[{s:s, s:[s], s:i, s:i}]", "name", "canary", "classes", "optimise",
                               "canary", 1, "soak_seconds", 2 * NOTICE_S));
}

/* vm1 is off, and the shutdown of vm2 waits for the soak time. */
static void stop_canary(struct sim *s, const char *policy)
{
    tag_vm(s, 0, NAME);
    tag_vm(s, 1, NAME);
    close_office(s);
    activate(s, policy);
    EXPECT_WITHIN(s, NOTICED_MS, ha_running_on(s, 0) < 0);
}

static void expect_morning(struct sim *s)
{
    open_office(s);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) >= 0);
    for (msec until = s->now + 4 * MINUTE; s->now < until && !s->failed; step(s))
        EXPECT(s, ha_running_on(s, 1) >= 0);
}

static void soak_outlasts_the_night(struct sim *s)
{
    stop_canary(s, switching_policy);
    expect_morning(s);
    EXPECT(s, !has_open_plan(s));
}

static void pause_outlasts_night_and_leader(struct sim *s)
{
    stop_canary(s, switching_policy);
    char plan[PLAN_ID_SIZE] = "";
    FOR_EACH_PLAN (p, s->witness)
        snprintf(plan, sizeof plan, "%s", p->body->id);
    EXPECT(s, all_send_about_plan(s, ALL_ADMIN, "pause", plan));
    expect_morning(s);
    EXPECT(s, all_send(s, json_pack("{s:s, s:i}", "type", "freeze", "seconds", 20)));
    EXPECT(s, all_send_about_plan(s, ALL_ADMIN, "resume", plan));
    restart_all_agents(s);
    run_for(s, 2 * MINUTE);
    EXPECT(s, ha_running_on(s, 1) >= 0 && !has_open_plan(s));
}

static void new_leader_continues_shutdowns(struct sim *s)
{
    stop_canary(s, switching_policy);
    run_for(s, 2 * NOTICE_S * 1000 - 10000);
    s->ha->vms[1].shut_down = true;
    restart_all_agents(s);
    EXPECT_WITHIN(s, MINUTE, has_plan_in(s, ALL_PLAN(SUCCEEDED)));
    EXPECT(s, ha_running_on(s, 1) < 0);
}

/* The policy asks for the start of vm1 together with the shutdown of vm3, which has to wait. */
static void start_passes_further_shutdown(struct sim *s)
{
    static const char policy[] =
        "local P = policy { name = 'mine', api = 2, scope = { power_policy = 'mine' } }\n"
        "function P.plan(c)\n"
        "    local is_night = c:host('hv1').tags.now\n"
        "    c:stop(c.vms:where(function(vm) return is_night or vm.name ~= 'vm1' end))\n"
        "    if not is_night then c:start(c.stopped_vms:where{ name = 'vm1' }) end\n"
        "end\n"
        "return P\n";
    stop_canary(s, policy);
    tag_vm(s, 2, NAME);
    open_office(s);
    EXPECT_WITHIN(s, 2 * MINUTE, ha_running_on(s, 0) >= 0);
    EXPECT(s, ha_running_on(s, 1) >= 0 && ha_running_on(s, 2) >= 0);
    s->ha->vms[1].shut_down = s->ha->vms[2].shut_down = true;
    EXPECT_WITHIN(s, 6 * MINUTE, ha_running_on(s, 1) < 0 && ha_running_on(s, 2) < 0);
}

/* ---- a shutdown that its host cannot follow ---- */

static void deaf_guest_moves_with_virsh(struct sim *s)
{
    ask_deaf_guest(s, 2 * MINUTE);
    world_move_by_hand(s, 0, HV2);
    EXPECT_WITHIN(s, MINUTE, ha_running_on(s, 0) == HV2);
    EXPECT_WITHIN(s, 20000, has_plan_in(s, ALL_PLAN(FAILED)));
    EXPECT(s, !has_finding(s, "SKEIN_NEEDS_OPERATOR"));
}

static void agent_is_away_during_shutdown(struct sim *s)
{
    ask_deaf_guest(s, 2 * MINUTE);
    agent_crash(s, &s->hosts[HV4], 10 * MINUTE);
    run_for(s, 11 * MINUTE);
    EXPECT(s, !has_finding(s, "SKEIN_NEEDS_OPERATOR") && !has_finding(s, "SKEIN_SHUTDOWN_IGNORED"));
    EXPECT_WITHIN(s, NOTICED_MS, ha_running_on(s, 0) < 0);
}

/* ---- migrations ---- */

static void migrations_of_reverted_policy(struct sim *s)
{
    activate(s, moving_policy);
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV4) < s->n_vms);
    revert(s);
    EXPECT_WITHIN(s, 5 * MINUTE, !has_open_plan(s));
    EXPECT(s, all_count_vms(s, HV4) >= s->n_vms - 2);
}

static void drain_beside_hanging_policy(struct sim *s)
{
    activate(s, hanging_policy);
    send_for_hosts(s, "drain", HV4);
    EXPECT_WITHIN(s, 2 * MINUTE, all_count_vms(s, HV4) == 0);
    EXPECT(s, has_finding(s, "SKEIN_GUARD_FAILS") && !has_finding(s, "SKEIN_POLICY_FAILS"));
    revert(s);
}

const struct all_scenario all_policy_scenarios[] = {
    {"shutdown-of-reverted-policy", 4, "", "44", .play = shutdown_of_reverted_policy,
     .arrange = require_notice},
    {"shutdown-is-no-longer-wanted", 4, "", "44", .play = shutdown_is_no_longer_wanted,
     .arrange = require_notice},
    {"shutdown-outlasts-silent-host", 4, "", "44", .play = shutdown_outlasts_silent_host,
     .arrange = require_notice},
    {"shutdown-is-still-wanted", 4, "", "44", .play = shutdown_is_still_wanted,
     .arrange = require_notice},
    {"stopped-vm-leaves-scope", 4, "", "44", .play = stopped_vm_leaves_scope,
     .arrange = require_notice},
    {"shutdown-outlasts-cluster-shutdown", 4, "", "44", .play = shutdown_outlasts_cluster_shutdown,
     .arrange = require_notice},
    {"stopped-vm-loses-its-host", 4, "ha", "44", .play = stopped_vm_loses_its_host},
    {"policy-ends-while-host-is-dead", 4, "ha", "44", .play = policy_ends_while_host_is_dead},
    {"host-fails-during-shutdown", 4, "ha", "44", .play = host_fails_during_shutdown},
    {"start-with-virsh-wins", 4, "", "44", .play = start_with_virsh_wins},
    {"booting-guest-is-asked-again", 4, "", "44", .play = booting_guest_is_asked_again},
    {"deaf-guest-is-drained", 4, "", "44", .play = deaf_guest_is_drained},
    {"deaf-guest-delays-only-itself", 4, "", "44", .play = deaf_guest_delays_only_itself},
    {"waiting-start-delays-only-itself", 4, "", "42", .play = waiting_start_delays_only_itself,
     .arrange = delay_plans_on_hv2},
    {"waiting-shutdown-delays-no-start", 4, "", "42", .play = waiting_shutdown_delays_no_start,
     .arrange = delay_plans_on_hv2},
    {"soak-outlasts-the-night", 4, "", "44", .play = soak_outlasts_the_night,
     .arrange = require_canary},
    {"pause-outlasts-night-and-leader", 4, "", "44", .play = pause_outlasts_night_and_leader,
     .arrange = require_canary},
    {"new-leader-continues-shutdowns", 4, "", "44", .play = new_leader_continues_shutdowns,
     .arrange = require_canary},
    {"start-passes-further-shutdown", 4, "", "444", .play = start_passes_further_shutdown,
     .arrange = require_canary},
    {"deaf-guest-moves-with-virsh", 4, "", "44", .play = deaf_guest_moves_with_virsh},
    {"agent-is-away-during-shutdown", 4, "", "44", .play = agent_is_away_during_shutdown},
    {"start-for-a-time", 4, "", "44", .play = start_for_a_time},
    {"user-overtakes-start-of-policy", 4, "", "44", .play = user_overtakes_start_of_policy},
    {"stopped-vm-moves-with-virsh", 4, "", "44", .play = stopped_vm_moves_with_virsh},
    {"migrations-of-reverted-policy", 4, "", "44444", .play = migrations_of_reverted_policy,
     .arrange = slow_migrations},
    {"drain-beside-hanging-policy", 4, "", "44", .play = drain_beside_hanging_policy},
    {0},
};
