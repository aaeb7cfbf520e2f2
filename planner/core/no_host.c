/* no_host.c - why a VM finds no host: what is in the way on each of a few, and of all; and whether
 * that may pass. */
#include <stdio.h>
#include <string.h>

#include "planner/core/constraints/conflict.h"
#include "planner/core/constraints/copy_rule.h"
#include "planner/core/constraints/lower_classes.h"
#include "planner/core/model/drain_fallback.h"
#include "planner/core/solve.h"
#include "proto/base/util.h"

struct planner_refusal *solve_refuse(struct solve *x, int vm, int host, const char *code)
{
    ARRAY_RESERVE(x->refusals, x->cap_refusals, x->n_refusals + 1);
    struct planner_refusal *r = &x->refusals[x->n_refusals++];
    *r = (struct planner_refusal){
        .vm = vm, .host = host, .nearest = host, .why = {.amount = QUANTITY_UNKNOWN}};
    snprintf(r->code, sizeof r->code, "%s", code);
    return r;
}

#define HOSTS_EXPLAINED 8
/* After this many refusals, a VM gets one refusal for all hosts and none for single hosts. */
#define REFUSALS_DETAILED 2000
/* After this many explained pairs, the nearest host is taken from a sample of this size. */
#define EXPLAIN_EFFORT 200000
#define HOSTS_SAMPLED 64

/* How far from allowed: what only lacks an amount comes before what another kind of change needs.
 */
static int64_t distance_of(const struct fit_refusal *r, int vm_specific)
{
    if (vm_specific)
        return INT64_MAX;
    return r->amount == QUANTITY_UNKNOWN ? INT64_MAX - 1 : r->amount;
}

int solve_compare_hosts_by_value(const void *a, const void *b)
{
    const struct host_value *x = a, *y = b;
    if (x->value != y->value)
        return x->value < y->value ? -1 : 1;
    return (x->host > y->host) - (x->host < y->host);
}

/* ---- may it pass? ---- */

/* Room that a VM under way is about to leave. */
static bool frees_room(const struct model *m, int host, enum fit_code code)
{
    if (code != FIT_MEMORY && code != FIT_VCPUS && code != FIT_HUGEPAGES && code != FIT_NUMA)
        return false;
    for (int i = 0; i < m->hosts[host].n_vms; i++)
        if (m->vms[m->hosts[host].vms[i]].in_flight)
            return true;
    return false;
}

/* An offline host may only be restarting. Returns true unless what is known about it rules out
 * the VM. The other states that close a host last until an operator changes them. */
static bool may_accept_when_back(const struct solve *x, int vm, int host, enum fit_code code)
{
    const struct model *m = x->l->m;
    bool is_offline = code == FIT_HOST_STATE && m->hosts[host].state == HOST_OFFLINE;
    if (!is_offline)
        return false;
    bool copies = copy_rule_allows_disk_copy(x->p, vm);
    struct fit_at at = {0};
    struct fit_refusal why;
    while ((code = fit_next(m, vm, m->vms[vm].host, host, copies, &at, &why)) != FIT_OK)
        if (refusal_get(code)->lasts == FINAL)
            return false;
    return true;
}

/* Returns true if a refusal with a final code may end without an operator's help. */
static bool may_end_by_itself(const struct solve *x, int vm, int host, enum fit_code code)
{
    return frees_room(x->l->m, host, code) || may_accept_when_back(x, vm, host, code);
}

/* A shortcut that formats no message, for a VM that most of a large fleet refuses. */
static bool is_incompatible_for_good(const struct solve *x, int vm, int host)
{
    enum fit_code c = lower_class_check_compatibility(x->l, vm, host);
    return c != FIT_OK && refusal_get(c)->lasts == FINAL && !may_end_by_itself(x, vm, host, c);
}

/* Only a host's first refusal is explained, and a temporary one may hide these final ones. They do
 * not depend on what the host reports, which may be incomplete. */
static bool is_refused_in_any_state(const struct solve *x, int vm, int host)
{
    const struct model *m = x->l->m;
    const struct model_vm *v = &m->vms[vm];
    if (lower_place_rule(x->l, vm, host) != MODEL_NONE)
        return true;
    if (v->host == MODEL_NONE || v->host == host)
        return false;
    return fit_has_local_disk(v, &m->hosts[v->host]) && !copy_rule_allows_disk_copy(x->p, vm);
}

/* A host is out of the question where one of the block is refused there for good, or where they
 * have no room together. */
static bool host_may_do(struct solve *x, const int *vms, int n, int host)
{
    bool refused = false;
    for (int i = 0; i < n; i++) {
        if (is_refused_in_any_state(x, vms[i], host))
            return false;
        char code[64];
        struct fit_refusal why;
        enum fit_code c = lower_explain(x->l, x->s, vms[i], host, code, &why);
        if (c == FIT_OK)
            continue;
        if (refusal_is_final(code) && !may_end_by_itself(x, vms[i], host, c))
            return false;
        refused = true;
    }
    return refused || solve_block_delta(x, vms[0], host) != STATE_INFEASIBLE;
}

static bool has_stopping_fallback(const struct model *m, int vm)
{
    const struct model_vm *v = &m->vms[vm];
    const char *ordered =
        v->drain_fallback != NULL ? v->drain_fallback : m->hosts[v->host].drain_fallback;
    return drain_fallback_stops(ordered);
}

/* Returns true if another VM of the block may soon release this one: its obstacle is temporary,
 * or its fallback stops it first. VMs that cannot migrate go first, and so does the block's root.
 */
static bool partner_may_release(const struct solve *x, int vm)
{
    int n;
    const int *vms = solve_block(x->l, vm, &n);
    for (int i = 0; i < n; i++) {
        enum fit_code code = x->l->movable[vms[i]];
        if (vms[i] == vm || code == FIT_NOT_CANDIDATE)
            continue;
        bool is_fixed = code != FIT_OK;
        bool goes_first = is_fixed || vms[i] == x->l->block[vm];
        if (is_fixed && refusal_get(code)->lasts == PASSES)
            return true;
        if (goes_first && has_stopping_fallback(x->l->m, vms[i]))
            return true;
    }
    return false;
}

/* Only drains ask: they may stop what will find no host. */
static bool some_host_may_do(struct solve *x, int vm)
{
    int n;
    const int *vms = solve_block(x->l, vm, &n);
    if (x->p->mode != PLANNER_DRAIN)
        return false;
    if (partner_may_release(x, vm))
        return true;
    bool may = solve_out_of_effort(x); /* one may not have been tried */
    for (int h = 0; h < x->l->m->n_hosts && !may; h++)
        may = h != x->s->at[vm] && !is_incompatible_for_good(x, vm, h) && host_may_do(x, vms, n, h);
    return may;
}

/* Another VM of these rules stays for a reason that may pass. That the policy did not select it is
 * none. */
static bool members_may_move(const struct solve *x, int vm, const int *rules, int n)
{
    for (int i = 0; i < n; i++) {
        const struct model_rule *r = &x->l->m->rules[rules[i]];
        /* These rules bind each VM on its own, wherever the others are. */
        if (r->type == RULE_RUN_ON || r->type == RULE_NOT_ON || r->type == RULE_KEEP)
            continue;
        for (int k = 0; k < r->n_vms; k++) {
            enum fit_code code = x->l->movable[r->vms[k]];
            if (r->vms[k] != vm && code != FIT_OK && code != FIT_NOT_CANDIDATE &&
                refusal_get(code)->lasts == PASSES)
                return true;
        }
    }
    return false;
}

/* ---- explaining ---- */

/* "r1, r2 and r3" */
static void list_rules(const struct model *m, const int *rules, int n, char *ret, size_t size)
{
    size_t at = 0;
    for (int i = 0; i < n && at < size; i++) {
        const char *before = i == 0 ? "" : i + 1 < n ? ", " : " and ";
        at += (size_t)snprintf(ret + at, size - at, "%s%s", before, m->rules[rules[i]].name);
    }
}

/* least: rules that it must be of. */
static bool explain_conflict(struct solve *x, int vm, int least)
{
    int rules[CONFLICT_RULES_MAX];
    char names[160];
    int n = conflict_find(x->l, x->s, vm, rules);
    if (n < least)
        return false;
    list_rules(x->l->m, rules, n, names, sizeof names);
    struct planner_refusal *r = solve_refuse(x, vm, MODEL_NONE, fit_code_name(FIT_RULES_CONFLICT));
    fit_refuse(&r->why, FIT_RULES_CONFLICT,
               "rule%s %s cannot be kept%s by any migration, so %s stays on its host",
               n == 1 ? "" : "s", names, n == 1 ? "" : " together", vm_label(&x->l->m->vms[vm]));
    r->n_rules = MIN(n, PLANNER_CONFLICT_MAX);
    memcpy(r->rules, rules, (size_t)r->n_rules * sizeof *rules);
    bool is_movable = x->l->movable[vm] == FIT_OK;
    r->passes = members_may_move(x, vm, rules, n) || (is_movable && some_host_may_do(x, vm));
    _cleanup_(freep) char *any = xasprintf("%s%s", n == 1 ? "" : "one of ", names);
    fit_suggest_relaxing_rule(&r->why, FIT_RULES_CONFLICT, &x->l->m->rules[rules[0]], any);
    return true;
}

static void explain_whole(struct solve *x, int vm, int n_hosts, int nearest)
{
    const char *name = vm_label(&x->l->m->vms[vm]);
    struct planner_refusal *r = solve_refuse(x, vm, MODEL_NONE, fit_code_name(FIT_NO_HOST));
    r->passes = some_host_may_do(x, vm);
    if (nearest == MODEL_NONE) {
        fit_refuse(&r->why, FIT_NO_HOST, "no destination host is available for %s", name);
        return;
    }
    struct fit_refusal why;
    if (lower_explain(x->l, x->s, vm, nearest, NULL, &why) == FIT_OK) {
        fit_refuse(&r->why, FIT_NO_HOST,
                   "no host can take %s together with the VMs that it must stay with", name);
        return;
    }
    lower_advise(x->l, x->s, vm, nearest, &why);
    r->nearest = nearest;
    r->why = why;
    r->why.code = FIT_NO_HOST;
    if (n_hosts == 1)
        snprintf(r->why.message, sizeof r->why.message,
                 "the only other host is not suitable: %.180s", why.message);
    else
        snprintf(r->why.message, sizeof r->why.message,
                 "none of %d hosts is suitable; closest match: %.180s", n_hosts, why.message);
}

static bool has_failed(const struct solve *x, int host)
{
    return x->p->mode == PLANNER_RESTART && (ARRAY_CONTAINS(x->p->sources, x->p->n_sources, host) ||
                                             x->l->m->hosts[host].state == HOST_OFFLINE);
}

void solve_explain_vm(struct solve *x, int vm)
{
    const struct model *m = x->l->m;
    struct fit_refusal why;
    if (x->l->movable[vm] != FIT_OK) {
        if (x->l->movable[vm] == FIT_NOT_CANDIDATE ||
            (x->l->movable[vm] == FIT_RULE_KEEP && explain_conflict(x, vm, 2)))
            return;
        fit_movable(m, vm, x->p->now, lower_cooldown(x->p, vm), x->p->override_holds, &why);
        solve_refuse(x, vm, MODEL_NONE, fit_code_name(why.code))->why = why;
        return;
    }
    _cleanup_(freep) struct host_value *list = xcalloc((size_t)m->n_hosts + 1, sizeof *list);
    int n = 0, stride = x->hosts_explained < EXPLAIN_EFFORT ? 1 : 1 + m->n_hosts / HOSTS_SAMPLED;
    for (int h = 0; h < m->n_hosts; h += stride) {
        x->hosts_explained++;
        if (h == x->s->at[vm] || h == m->vms[vm].host || has_failed(x, h))
            continue;
        enum fit_code c = lower_explain(x->l, x->s, vm, h, NULL, &why);
        bool state_only = c == FIT_HOST_STATE || c == FIT_NOT_DESTINATION || c == FIT_SITE;
        if (c != FIT_OK)
            list[n++] = (struct host_value){h, distance_of(&why, state_only)};
    }
    qsort(list, (size_t)n, sizeof *list, solve_compare_hosts_by_value);
    for (int i = 0; i < MIN(n, HOSTS_EXPLAINED) && x->n_refusals < REFUSALS_DETAILED; i++) {
        char code[64];
        lower_explain(x->l, x->s, vm, list[i].host, code, &why);
        lower_advise(x->l, x->s, vm, list[i].host, &why);
        solve_refuse(x, vm, list[i].host, code)->why = why;
    }
    if (!explain_conflict(x, vm, 1))
        explain_whole(x, vm, stride > 1 ? m->n_hosts - 1 : n, n > 0 ? list[0].host : MODEL_NONE);
}

void solve_say_none_leaves(struct solve *x)
{
    int there = 0, unselected = 0, kept = 0;
    for (int i = 0; i < x->p->n_sources; i++) {
        const struct model_host *h = &x->l->m->hosts[x->p->sources[i]];
        for (int k = 0; k < h->n_vms; k++) {
            int vm = h->vms[k];
            if (x->l->in.initial[vm] < 0)
                continue;
            there++;
            if (x->l->movable[vm] != FIT_NOT_CANDIDATE)
                continue;
            unselected++;
            kept += fit_movable(x->l->m, vm, x->p->now, x->p->cooldown_ms, x->p->override_holds,
                                NULL) != FIT_OK;
        }
    }
    if (unselected == 0)
        snprintf(x->reason, sizeof x->reason, "no VM on the source hosts can be migrated");
    else if (unselected < there)
        snprintf(x->reason, sizeof x->reason,
                 "the policy selected %d of the %d VMs on the source hosts, but the selected VMs "
                 "cannot be migrated",
                 there - unselected, there);
    else if (kept == 0)
        snprintf(x->reason, sizeof x->reason,
                 "the policy selected none of the %d VMs on the source hosts", there);
    else
        snprintf(x->reason, sizeof x->reason,
                 "the policy selected none of the %d VMs on the source hosts; %d of these VMs "
                 "cannot be migrated in any case",
                 there, kept);
}

/* Of the hosts that packing was asked to empty, the one with the fewest VMs; or MODEL_NONE. */
static int lightest_source(const struct solve *x)
{
    const struct planner_problem *p = x->p;
    int n = p->n_sources > 0 ? p->n_sources : x->l->m->n_hosts, best = MODEL_NONE;
    for (int i = 0; i < n; i++) {
        int h = p->n_sources > 0 ? p->sources[i] : i;
        if (x->s->n_on[h] > 0 && (p->awake == NULL || !p->awake[h]) &&
            (best == MODEL_NONE || x->s->n_on[h] < x->s->n_on[best]))
            best = h;
    }
    return best;
}

/* May it not move, or does every host in use refuse it? Then *ret is the nearest refusal. */
static bool is_stuck(struct solve *x, int vm, struct fit_refusal *ret)
{
    struct host_value nearest = {MODEL_NONE, 0};
    for (int h = 0; h < x->l->m->n_hosts; h++) {
        struct fit_refusal why;
        if (h == x->s->at[vm] || x->s->n_on[h] == 0)
            continue;
        enum fit_code c = lower_explain(x->l, x->s, vm, h, NULL, &why);
        if (c == FIT_OK)
            return false;
        struct host_value near = {
            h, distance_of(&why, c == FIT_HOST_STATE || c == FIT_NOT_DESTINATION)};
        if (nearest.host == MODEL_NONE || solve_compare_hosts_by_value(&near, &nearest) < 0) {
            nearest = near;
            *ret = why;
        }
    }
    return nearest.host != MODEL_NONE;
}

void solve_name_obstacle(struct solve *x, char *reason, size_t size)
{
    int host = lightest_source(x);
    const struct model_host *h = host != MODEL_NONE ? &x->l->m->hosts[host] : NULL;
    for (int i = 0; h != NULL && i < h->n_vms; i++) {
        struct fit_refusal why;
        size_t n = strlen(reason);
        if (x->s->at[h->vms[i]] == host && is_stuck(x, h->vms[i], &why)) {
            snprintf(reason + n, size - n, " (%s stays on %s: %.150s)",
                     vm_label(&x->l->m->vms[h->vms[i]]), h->name, why.message);
            return;
        }
    }
}
