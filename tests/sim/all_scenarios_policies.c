/* all_scenarios_policies.c - scenarios with a user's own policy, which is faulty or is withdrawn
 * while its plan is open. See all_script.h. */
#include "tests/sim/all_script.h"
#include "tests/sim/real_plans.h"

#define NAME "mine"
#define NOTICE_S 120

/* Wants to shut its VMs down while hv1 has the tag "now". */
static const char stopping_policy[] =
    "local P = policy { name = 'mine', api = 2, scope = { power_policy = 'mine' } }\n"
    "function P.plan(c) if c:host('hv1').tags.now then c:stop(c.vms, 'now') end end\n"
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
    {"shutdown-is-still-wanted", 4, "", "44", .play = shutdown_is_still_wanted,
     .arrange = require_notice},
    {"stopped-vm-leaves-scope", 4, "", "44", .play = stopped_vm_leaves_scope,
     .arrange = require_notice},
    {"migrations-of-reverted-policy", 4, "", "44444", .play = migrations_of_reverted_policy,
     .arrange = slow_migrations},
    {"drain-beside-hanging-policy", 4, "", "44", .play = drain_beside_hanging_policy},
    {0},
};
