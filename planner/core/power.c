#include "planner/core/power.h"

#include <stdio.h>
#include <string.h>

#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/constraints/survive.h"
#include "planner/core/gaps.h"
#include "planner/core/wake.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

/* The effort budget for defragmenting free memory (gaps.h), about 0.3 s. It is separate from the
 * plan's effort, so that a replay with that effort finds the same plan. */
#define GAPS_BUDGET 500000
/* Above this many hosts, freeing one more host is not worth the search. */
#define GAPS_HOSTS_MAX 100
/* The share of a plan's actions that may be standbys. The other hosts follow in the next plan. */
#define STANDBY_DIVISOR 4

/* Marks the hosts that a migration or a reservation is bound for. The caller frees the array. */
static bool *find_awaited_hosts(const struct model *m)
{
    bool *awaited = xcalloc((size_t)m->n_hosts + 1, sizeof *awaited);
    for (int v = 0; v < m->n_vms; v++)
        if (m->vms[v].in_flight && m->vms[v].in_flight_to != MODEL_NONE)
            awaited[m->vms[v].in_flight_to] = true;
    for (int i = 0; i < m->n_reservations; i++)
        if (m->reservations[i].host != MODEL_NONE)
            awaited[m->reservations[i].host] = true;
    return awaited;
}

/* Returns true if the host is empty, may enter standby, and is known to wake again. */
static bool may_sleep(const struct solve *x, const bool *awaited, int host)
{
    const struct model_host *h = &x->l->m->hosts[host];
    /* A host in hot air is not woken for load, so one wrong sensor would take its capacity away. */
    if (h->thermal.air == THERMAL_AIR_HOT && h->thermal.justifies < THERMAL_POWER_OFF)
        return false;
    return h->state == HOST_UP && (x->p->awake == NULL || !x->p->awake[host]) &&
           h->implausible == NULL && x->s->n_on[host] == 0 && h->standby_allowed == TRI_YES &&
           h->can_wake == TRI_YES && !host_vote_keeps_it_up(h) && !awaited[host] &&
           !wake_host_must_stay_up(x->l->m, host, x->p->now);
}

/* Of a fleet without VMs so many stay awake nevertheless: for what is started next, and to wake the
 * others. */
static int spare_hosts(const struct model *m, int64_t n_plus)
{
    int up = 0, may_be_reserve = 0;
    for (int h = 0; h < m->n_hosts; h++) {
        up += m->hosts[h].state == HOST_UP;
        may_be_reserve += sleeping_reserve_counts_host(m, h);
    }
    int64_t spare = up - 1 - MAX(n_plus - may_be_reserve, (int64_t)0);
    if (m->limits.plan_actions > 0)
        spare = MIN(spare, m->limits.plan_actions / STANDBY_DIVISOR + 1);
    return (int)spare;
}

struct sleeper {
    int host;
    milli watts; /* that it draws idle */
    int64_t vms; /* that the plan takes from it */
};

static int by_watts(const void *a, const void *b)
{
    const struct sleeper *x = a, *y = b;
    if (x->watts != y->watts)
        return x->watts > y->watts ? -1 : 1;
    if (x->vms != y->vms)
        return x->vms < y->vms ? -1 : 1;
    return x->host - y->host;
}

/* Hosts that may sleep, the hungriest first, then those emptied by the fewest moves: not all of
 * them can where some stay awake for the others' loss. */
static struct sleeper *find_sleepers(const struct solve *x, const struct planner_result *r,
                                     int *ret_n)
{
    const struct model *m = x->l->m;
    struct sleeper *list = xcalloc((size_t)m->n_hosts + 1, sizeof *list);
    _cleanup_(freep) bool *awaited = find_awaited_hosts(m);
    *ret_n = 0;
    for (int h = 0; h < m->n_hosts; h++)
        if (may_sleep(x, awaited, h))
            list[(*ret_n)++] =
                (struct sleeper){h, host_watts_at(&m->hosts[h], 0), r->before[h].vms};
    ARRAY_SORT(list, *ret_n, by_watts);
    return list;
}

void power_add_emergency_standby(const struct model *m, const bool *wanted,
                                 struct planner_result *r)
{
    int step = r->n_steps, spare = spare_hosts(m, 0);
    _cleanup_(freep) bool *awaited = find_awaited_hosts(m);
    for (int i = 0; i < m->n_hosts && spare > 0; i++) {
        const struct model_host *h = &m->hosts[i];
        bool can_return = h->standby_allowed == TRI_YES && h->can_wake == TRI_YES;
        bool must_stay_up = h->voter == TRI_YES || h->needed_for != NULL ||
                            text_is(model_tag(&h->tags, "standby"), "never");
        if (h->thermal.justifies < THERMAL_POWER_OFF)
            continue;
        if (!wanted[i] || h->state != HOST_UP || r->after[i].vms > 0 || !can_return ||
            must_stay_up || awaited[i])
            continue;
        spare--;
        r->actions = xrealloc(r->actions, (size_t)r->n_actions + 1, sizeof *r->actions);
        struct planner_action *a = &r->actions[r->n_actions++];
        *a = (struct planner_action){
            .type = PLAN_STANDBY, .vm = MODEL_NONE, .from = MODEL_NONE, .to = i, .step = step};
        snprintf(a->reason, sizeof a->reason, "%s is empty, and would only heat its zone", h->name);
        r->n_steps = step + 1;
    }
}

/* An evacuation may soon need every host. */
static bool has_vms_in_hot_air(const struct model *m)
{
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        for (int i = 0; h->thermal.air == THERMAL_AIR_HOT && i < h->n_vms; i++)
            if (vm_takes_resources(&m->vms[h->vms[i]]))
                return true;
    return false;
}

void power_add_standby(const struct solve *x, struct planner_result *r)
{
    if (wake_any_drain_has_vms_to_move(x->l->m, x->p->now) || has_vms_in_hot_air(x->l->m))
        return;
    struct survive *survive = r->n_plus > 0 ? survive_new(x->l, x->s, (int)r->n_plus) : NULL;
    int n, step = r->n_steps, spare = spare_hosts(x->l->m, r->n_plus);
    _cleanup_(freep) struct sleeper *sleepers = find_sleepers(x, r, &n);
    for (int i = 0; i < n && spare > 0; i++) {
        int h = sleepers[i].host;
        const struct model_host *host = &x->l->m->hosts[h];
        if (r->n_plus > 0 && (survive == NULL || !survive_without(survive, h)))
            continue;
        spare--;
        r->actions = xrealloc(r->actions, (size_t)r->n_actions + 1, sizeof *r->actions);
        struct planner_action *a = &r->actions[r->n_actions++];
        *a = (struct planner_action){
            .type = PLAN_STANDBY, .vm = MODEL_NONE, .from = MODEL_NONE, .to = h, .step = step};
        if (sleepers[i].watts != QUANTITY_UNKNOWN)
            snprintf(a->reason, sizeof a->reason, "%s stands empty: %lld W less", host->name,
                     (long long)sleepers[i].watts / 1000);
        else
            snprintf(a->reason, sizeof a->reason, "%s stands empty", host->name);
        r->n_steps = step + 1;
    }
    survive_free(survive);
}

int power_count_standbys(const struct solve *x, const struct planner_result *r)
{
    struct planner_result trial = {.before = r->before, .n_plus = r->n_plus};
    power_add_standby(x, &trial);
    free(trial.actions);
    return trial.n_actions;
}

bool power_host_cannot_sleep(const struct model_host *h)
{
    return host_vote_keeps_it_up(h) || h->standby_allowed == TRI_NO || h->can_wake == TRI_NO ||
           text_is(model_tag(&h->tags, "standby"), "never");
}

bool *power_list_hosts_to_fill(const struct planner_problem *p)
{
    const struct model *m = p->model;
    if (!p->power || p->mode != PLANNER_CONSOLIDATE)
        return NULL;
    _cleanup_(freep) bool *awake = xcalloc((size_t)m->n_hosts + 1, sizeof *awake);
    bool any_can_sleep = false;
    for (int h = 0; h < m->n_hosts; h++) {
        bool cannot_sleep = power_host_cannot_sleep(&m->hosts[h]);
        awake[h] = cannot_sleep || (p->awake != NULL && p->awake[h]);
        any_can_sleep = any_can_sleep || (!cannot_sleep && m->hosts[h].can_wake == TRI_YES);
    }
    return any_can_sleep ? TAKE_PTR(awake) : NULL;
}

bool power_repack_vms_to_free_spare_hosts(struct solve *x, const struct planner_result *r)
{
    const struct model *m = x->l->m;
    if (r->n_plus <= 0 || m->n_hosts > GAPS_HOSTS_MAX ||
        wake_any_drain_has_vms_to_move(m, x->p->now))
        return false;
    int n, n_needed = 0, spare = spare_hosts(m, r->n_plus);
    _cleanup_(freep) struct sleeper *sleepers = find_sleepers(x, r, &n);
    struct survive *survive = n > 0 ? survive_new(x->l, x->s, (int)r->n_plus) : NULL;
    for (int i = 0; i < n && survive != NULL; i++)
        if (survive_without(survive, sleepers[i].host))
            spare--;
        else
            sleepers[n_needed++] = sleepers[i];
    int64_t budget = GAPS_BUDGET;
    int freed = 0;
    for (int i = n_needed - 1; i >= 0 && freed < spare; i--) { /* most efficient host first */
        survive_set_host_up(survive, sleepers[i].host, false);
        if (!gaps_repack_vms_until_n_plus_k_holds(x, survive, &budget))
            break;
        freed++;
    }
    survive_free(survive);
    return freed > 0;
}

bool *power_in_vain(const struct solve *x, const struct planner_result *r)
{
    const struct model *m = x->l->m;
    bool any = false;
    _cleanup_(freep) bool *awaited = find_awaited_hosts(m);
    _cleanup_(freep) bool *sleeps = xcalloc((size_t)m->n_hosts + 1, sizeof *sleeps);
    _cleanup_(freep) bool *awake = xcalloc((size_t)m->n_hosts + 1, sizeof *awake);
    for (int i = 0; i < r->n_actions; i++)
        if (r->actions[i].type == PLAN_STANDBY)
            sleeps[r->actions[i].to] = true;
    for (int h = 0; h < m->n_hosts; h++) {
        bool used = r->before[h].vms > 0, in_vain = used && !sleeps[h] && may_sleep(x, awaited, h);
        awake[h] = (used && !sleeps[h]) || (x->p->awake && x->p->awake[h]);
        any = any || in_vain;
    }
    return any ? TAKE_PTR(awake) : NULL;
}

static int count_actions(const struct planner_result *r, enum plan_action_type type)
{
    int n = 0;
    for (int i = 0; i < r->n_actions; i++)
        n += r->actions[i].type == type;
    return n;
}

bool power_has_standby(const struct planner_result *r)
{
    return count_actions(r, PLAN_STANDBY) > 0;
}

bool power_saves_moves(const struct planner_result *r, const struct planner_result *than)
{
    return count_actions(r, PLAN_STANDBY) >= count_actions(than, PLAN_STANDBY) &&
           count_actions(r, PLAN_MIGRATE) < count_actions(than, PLAN_MIGRATE);
}

bool power_plan_saves_at_least_as_much(const struct planner_result *r,
                                       const struct planner_result *than)
{
    return count_actions(r, PLAN_STANDBY) >= count_actions(than, PLAN_STANDBY) &&
           (power_has_standby(than) || r->hosts_used_after <= than->hosts_used_after);
}
