#include "planner/core/wake.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/constraints/survive.h"
#include "planner/core/model/thermal_model.h"
#include "planner/core/plan/applied.h"
#include "planner/core/planner.h"
#include "planner/core/power.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"

/* Limits on the attempts to drop unneeded hosts from the set to wake. An attempt can be a full
 * search, so a cluster with more than SMALL_PAIRS (VM, host) pairs gets fewer attempts. */
#define SMALL_PAIRS 100000
#define TRIALS_SMALL 48
#define TRIALS_LARGE 6
#define TRIALS_BY_CAPACITY 4

/* ---- choosing the hosts to wake ---- */

/* Returns true if the host is in standby, can be woken, and shows no running VMs. */
static bool can_be_woken(const struct model *m, const struct model_host *h)
{
    if (h->state != HOST_STANDBY || h->implausible != NULL || h->can_wake != TRI_YES)
        return false;
    for (int i = 0; i < h->n_vms; i++)
        if (vm_takes_resources(&m->vms[h->vms[i]]))
            return false;
    return true;
}

bool wake_host_may_be_woken(const struct model *m, int host)
{
    return can_be_woken(m, &m->hosts[host]) && m->hosts[host].thermal.air != THERMAL_AIR_HOT &&
           !text_is(model_tag(&m->hosts[host].tags, "standby"), "keep");
}

bool wake_any_host_may_be_woken(const struct model *m)
{
    for (int h = 0; h < m->n_hosts; h++)
        if (wake_host_may_be_woken(m, h))
            return true;
    return false;
}

static milli idle_watts(const struct model_host *h)
{
    milli watts = host_watts_at(h, 0);
    return watts != QUANTITY_UNKNOWN ? watts : INT64_MAX;
}

static int by_thrift(const void *a, const void *b, void *hosts)
{
    int p = *(const int *)a, q = *(const int *)b;
    const struct model_host *x = (struct model_host *)hosts + p,
                            *y = (struct model_host *)hosts + q;
    if (host_thermal_rank(x) != host_thermal_rank(y))
        return host_thermal_rank(x) - host_thermal_rank(y);
    if ((x->voter == TRI_YES) != (y->voter == TRI_YES)) /* a voter also adds fault tolerance */
        return x->voter == TRI_YES ? -1 : 1;
    if (idle_watts(x) != idle_watts(y))
        return idle_watts(x) < idle_watts(y) ? -1 : 1;
    if (x->total_mib != y->total_mib)
        return x->total_mib > y->total_mib ? -1 : 1;
    return p - q;
}

/* Lists the hosts that may be woken, the lowest idle power first. Returns their number. */
static int wake_order(const struct model *m, int *ret)
{
    int n = 0;
    for (int h = 0; h < m->n_hosts; h++)
        if (wake_host_may_be_woken(m, h))
            ret[n++] = h;
    qsort_r(ret, (size_t)n, sizeof *ret, by_thrift, m->hosts);
    return n;
}

struct choice {
    const struct model *m;
    wake_trial *trial;
    void *ctx;
    const int *order;
    bool *chosen, *tried; /* [n_hosts] */
    int64_t shortfall;    /* the shortfall that remains if the chosen hosts wake */
};

static bool take_if_within(struct choice *c, int64_t accepted)
{
    int64_t shortfall = c->trial(c->ctx, c->tried, accepted);
    if (shortfall > accepted)
        return false;
    c->shortfall = shortfall;
    memcpy(c->chosen, c->tried, (size_t)c->m->n_hosts * sizeof *c->chosen);
    return true;
}

static bool take_first(struct choice *c, int n, int64_t accepted)
{
    memset(c->tried, 0, (size_t)c->m->n_hosts * sizeof *c->tried);
    for (int i = 0; i < n; i++)
        c->tried[c->order[i]] = true;
    return take_if_within(c, accepted);
}

/* Chooses the fewest hosts, in wake order, that minimise the shortfall. Returns their number. */
static int take_shortest(struct choice *c, int asleep)
{
    int enough = 0, too_few = 0;
    for (int n = 1; c->shortfall > 0 && n / 2 < asleep; n *= 2)
        if (take_first(c, MIN(n, asleep), c->shortfall - 1)) {
            enough = MIN(n, asleep);
            too_few = n / 2;
        }
    while (enough - too_few > 1) {
        int n = (enough + too_few) / 2;
        if (take_first(c, n, c->shortfall))
            enough = n;
        else
            too_few = n;
    }
    return enough;
}

/* Removes hosts that do not help, for example because they are too small, from the first n chosen.
 * Tries large groups first, starting with the hosts that draw the most power. */
static void drop_useless(struct choice *c, int n)
{
    bool is_small = (int64_t)c->m->n_hosts * c->m->n_vms <= SMALL_PAIRS;
    int trials = is_small ? TRIALS_SMALL : TRIALS_LARGE;
    for (int group = n; group > 0; group /= 2)
        for (int end = n; end > 0 && trials > 0; end -= group) {
            bool differs = false;
            memcpy(c->tried, c->chosen, (size_t)c->m->n_hosts * sizeof *c->tried);
            for (int i = MAX(end - group, 0); i < end; i++) {
                differs = differs || c->tried[c->order[i]];
                c->tried[c->order[i]] = false;
            }
            trials -= differs;
            if (differs)
                take_if_within(c, c->shortfall);
        }
}

int64_t wake_choose_hosts(const struct model *m, int64_t shortfall, wake_trial *trial, void *ctx,
                          bool *ret)
{
    _cleanup_(freep) int *order = xcalloc((size_t)m->n_hosts + 1, sizeof *order);
    _cleanup_(freep) bool *tried = xcalloc((size_t)m->n_hosts + 1, sizeof *tried);
    struct choice c = {m, trial, ctx, order, ret, tried, shortfall};
    int n = take_shortest(&c, wake_order(m, order));
    drop_useless(&c, n - 1); /* the last host is known to be needed */
    return c.shortfall;
}

/* ---- plans ---- */

struct planner_action wake_make_action(const struct model *m, int host)
{
    return (struct planner_action){.type = PLAN_WAKE,
                                   .vm = MODEL_NONE,
                                   .from = MODEL_NONE,
                                   .to = host,
                                   .estimate.ms =
                                       sat_mul(known_or_zero(m->hosts[host].wake_seconds), 1000)};
}

/* Returns a copy of the model after r's migrations, with the hosts in `wake` up. r may be NULL. */
static struct model *with_woken(const struct model *m, const struct planner_result *r,
                                const bool *wake)
{
    _cleanup_(freep) int *at = xcalloc((size_t)m->n_vms + 1, sizeof *at);
    for (int v = 0; v < m->n_vms; v++)
        at[v] = MODEL_NONE;
    for (int i = 0; r != NULL && i < r->n_actions; i++)
        if (r->actions[i].type == PLAN_MIGRATE)
            at[r->actions[i].vm] = r->actions[i].to;
    struct model *x = applied_new(m, at);
    for (int h = 0; h < m->n_hosts; h++)
        if (wake[h] && can_be_woken(m, &m->hosts[h]))
            x->hosts[h].state = HOST_UP;
    return x;
}

static bool receives(const struct planner_result *r, int host)
{
    for (int i = 0; i < r->n_actions; i++)
        if (r->actions[i].type != PLAN_STANDBY && r->actions[i].to == host)
            return true;
    return false;
}

static void say_why(const struct model_host *h, bool asked, const struct planner_result *r,
                    int host, struct planner_action *a)
{
    if (h->needed_for != NULL && asked)
        snprintf(a->reason, sizeof a->reason, "a %.20s needs %s",
                 wake_describe_why_host_is_needed(h), h->name);
    else if (asked)
        snprintf(a->reason, sizeof a->reason, "%s is wanted awake", h->name);
    else if (receives(r, host))
        snprintf(a->reason, sizeof a->reason,
                 "%s is needed, because the other hosts cannot take the VMs", h->name);
    else
        snprintf(a->reason, sizeof a->reason, "%s is needed for the N+%" PRId64 " reserve", h->name,
                 r->n_plus);
}

/* Adds the wake actions to r's first step if that step wakes hosts, or else to a new first step. */
static void add_wakes(const struct model *m, const bool *wake, bool asked, struct planner_result *r)
{
    struct planner_action *all = xcalloc((size_t)(r->n_actions + m->n_hosts) + 1, sizeof *all);
    int n = 0;
    int64_t longest = 0;
    for (int h = 0; h < m->n_hosts; h++) {
        if (!wake[h] || !can_be_woken(m, &m->hosts[h]))
            continue;
        struct planner_action *a = &all[n++];
        *a = wake_make_action(m, h);
        longest = MAX(longest, a->estimate.ms);
        say_why(&m->hosts[h], asked, r, h, a);
    }
    bool is_new_step = n > 0 && (r->n_actions == 0 || r->actions[0].type != PLAN_WAKE);
    for (int i = 0; i < r->n_actions; i++) {
        all[n] = r->actions[i];
        all[n++].step += is_new_step;
    }
    free(r->actions);
    r->actions = all;
    r->n_actions = n;
    r->n_steps += is_new_step;
    if (is_new_step)
        r->makespan_ms = sat_add(r->makespan_ms, longest);
}

/* Counts the VMs that found no host. VMs that a limit defers to a later plan do not count. */
static int64_t missing(const struct planner_result *r)
{
    int64_t n = 0;
    for (int i = 0; i < r->n_refusals; i++) {
        const struct planner_refusal *x = &r->refusals[i];
        n += x->vm != MODEL_NONE && x->host == MODEL_NONE &&
             refusal_get(x->why.code)->of == OF_MOVE && x->why.code != FIT_LIMIT &&
             x->why.code != FIT_MOVES_PER_HOUR && x->why.code != FIT_WRITE_BUDGET;
    }
    return n;
}

int64_t wake_missing_relief(const struct planner_problem *p, const struct planner_result *r)
{
    int64_t sum = 0;
    for (int i = 0; i < p->n_sources && p->host_relief != NULL && p->vm_load != NULL; i++) {
        int64_t need = p->host_relief[p->sources[i]];
        for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++)
            if (a->type == PLAN_MIGRATE && a->from == p->sources[i])
                need = sat_sub(need, MAX(p->vm_load[a->vm], (int64_t)0));
        sum = sat_add(sum, MAX(need, (int64_t)0));
    }
    return sum;
}

struct waking {
    const struct planner_problem *p;
    struct planner_result **r; /* the best plan so far, without its wake actions */
    bool *woken;               /* [n_hosts] the hosts that this plan assumes to be awake */
    struct err *err;
    int rc;
};

/* A VM for which a host wakes moves twice: to that host, and away before its next standby. Returns
 * the number of migrations that a relief makes beyond that, in order to make room. */
static int64_t count_excess_moves(const struct planner_problem *p, const struct planner_result *r)
{
    int64_t excess = 0;
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++)
        if (a->type == PLAN_MIGRATE)
            excess += ARRAY_CONTAINS(p->sources, p->n_sources, a->from) ? -1 : 1;
    return MAX(excess, (int64_t)0);
}

/* Returns how far the plan falls short of its goal. For a drain, VMs that stay on the host to
 * preserve N+k count too, and for an optional relief, the migrations that a wake-up would save. */
static int64_t plan_shortfall(const struct planner_problem *p, const struct planner_result *r)
{
    int64_t n = p->mode == PLANNER_RELIEVE ? wake_missing_relief(p, r) : missing(r);
    if (p->mode == PLANNER_RELIEVE && text_is(p->job_class, "optimise"))
        n = sat_add(n, count_excess_moves(p, r));
    bool for_reserve = false;
    for (int i = 0; i < r->n_refusals && p->mode == PLANNER_DRAIN; i++)
        for_reserve = for_reserve || r->refusals[i].why.code == FIT_N_PLUS;
    for (int i = 0; i < p->n_sources && p->mode == PLANNER_DRAIN && (n > 0 || for_reserve); i++)
        n += r->after[p->sources[i]].vms;
    return n;
}

/* Returns NULL after an error. */
static struct planner_result *plan_with_woken(struct waking *w, const bool *wake)
{
    _cleanup_(model_freep) struct model *m = with_woken(w->p->model, NULL, wake);
    struct planner_problem with = *w->p;
    struct planner_result *r = NULL;
    with.model = m;
    with.power = false;
    if (w->rc < 0 || (w->rc = planner_run(&with, &r, w->err)) < 0)
        return NULL;
    return r;
}

static int64_t try_plan(void *ctx, const bool *wake, int64_t accepted)
{
    struct waking *w = ctx;
    struct planner_result *r = plan_with_woken(w, wake);
    if (r == NULL)
        return INT64_MAX;
    int64_t shortfall = plan_shortfall(w->p, r);
    if (shortfall > accepted && plan_shortfall(w->p, *w->r) > 0)
        planner_result_reject_trial(*w->r, r);
    planner_result_free(shortfall <= accepted ? *w->r : r);
    if (shortfall <= accepted)
        *w->r = r;
    return shortfall;
}

/* Adds hosts in wake order until their capacity covers the load. Returns false if it cannot. */
static bool add_capacity(const struct planner_problem *p, int64_t load, bool *wake)
{
    _cleanup_(freep) int *order = xcalloc((size_t)p->model->n_hosts + 1, sizeof *order);
    int n = wake_order(p->model, order);
    for (int i = 0; i < n && load > 0; i++) {
        int64_t room = known_or_zero(p->host_room[order[i]]);
        if (wake[order[i]] || room <= 0)
            continue;
        wake[order[i]] = true;
        load -= room;
    }
    return load <= 0;
}

static bool all_receive(const struct model *m, const struct planner_result *r, const bool *hosts)
{
    for (int h = 0; h < m->n_hosts; h++)
        if (hosts[h] && !receives(r, h))
            return false;
    return true;
}

/* wake_choose_hosts() needs some fifteen searches if a large fleet lacks many hosts. The missing
 * load usually gives their number directly. Returns false, and changes nothing, unless that
 * completes the relief and uses each woken host. */
static bool wake_by_capacity(struct waking *w)
{
    const struct planner_problem *p = w->p;
    bool has_capacities = p->mode == PLANNER_RELIEVE && p->host_room != NULL;
    if (!has_capacities || p->model->n_hosts <= LOWER_LARGE_FLEET_HOSTS || (*w->r)->limited)
        return false;
    _cleanup_(freep) bool *wake = xcalloc((size_t)p->model->n_hosts, sizeof *wake);
    int64_t shortfall = plan_shortfall(p, *w->r), effort = (*w->r)->effort;
    for (int i = 0; i < TRIALS_BY_CAPACITY && shortfall > 0; i++) {
        if (!add_capacity(p, shortfall, wake))
            return false;
        _cleanup_(planner_result_freep) struct planner_result *r = plan_with_woken(w, wake);
        if (r == NULL)
            return false;
        /* Each search decides the next one's hosts, so a replay must be able to finish them all. */
        r->effort = effort = MAX(effort, r->effort);
        int64_t before = shortfall;
        shortfall = plan_shortfall(p, r);
        bool helps = shortfall < before && all_receive(p->model, r, wake);
        if (helps && shortfall == 0) {
            memcpy(w->woken, wake, (size_t)p->model->n_hosts * sizeof *wake);
            planner_result_free(*w->r);
            *w->r = TAKE_PTR(r);
            return true;
        }
        if (!helps || r->limited)
            return false;
    }
    return false;
}

/* Counts the VMs that could not restart after the failure of their host alone. */
static int64_t count_stranded_vms(struct lower *l, const struct state *s)
{
    _cleanup_(freep) struct planner_move *moves = xcalloc((size_t)l->m->n_vms + 1, sizeof *moves);
    struct survive *x = survive_look(l, s, 1);
    int64_t stranded = 0;
    for (int h = 0; h < l->m->n_hosts; h++)
        for (int i = survive_restart(x, h, moves); i-- > 0;)
            stranded += moves[i].to == MODEL_NONE;
    survive_free(x);
    return stranded;
}

/* Returns a score for the missing N+k reserve: the number of host failures that the plan cannot
 * survive with the placement rules, plus that number without the rules. If even N+1 fails, the
 * score also counts the VMs that could not restart. Hosts are therefore still woken for the other
 * VMs if no wake-up can help one VM. */
static int64_t reserve_shortfall(void *ctx, const bool *wake, int64_t accepted _unused_)
{
    const struct waking *w = ctx;
    const struct model *before = w->p->model;
    _cleanup_(freep) bool *up = xcalloc((size_t)before->n_hosts + 1, sizeof *up);
    for (int h = 0; h < before->n_hosts; h++)
        up[h] = wake[h] || w->woken[h];
    _cleanup_(model_freep) struct model *m = with_woken(before, *w->r, up);
    const struct planner_problem after = {.model = m, .mode = PLANNER_MOVES, .now = w->p->now};
    _cleanup_(lower_freep) struct lower *l = lower_new(&after, NULL);
    _cleanup_(search_state_freep) struct state *s = search_state_new(&l->in);
    int64_t k = MIN((*w->r)->n_plus, (int64_t)m->n_hosts);
    int64_t shortfall = k - survive_most_with_rules(l, s, k);
    if (shortfall > 0)
        shortfall += k - survive_most(l, s, k);
    bool has_no_reserve = k > 0 && shortfall == 2 * k;
    return shortfall * (m->n_vms + 1) + (has_no_reserve ? count_stranded_vms(l, s) : 0);
}

/* Wakes hosts to restore the N+k reserve, and then plans again so that they can receive VMs. */
static void wake_for_reserve(struct waking *w)
{
    const struct model *m = w->p->model;
    const struct planner_result *r = *w->r;
    if (r->n_plus <= 0 || power_has_standby(r) || (r->n_plus_kept >= r->n_plus && m->n_rules == 0))
        return;
    if (!sleeping_reserve_is_worth_a_wake_up(m))
        return;
    _cleanup_(freep) bool *more = xcalloc((size_t)m->n_hosts + 1, sizeof *more);
    int64_t shortfall = reserve_shortfall(w, more, 0);
    if (wake_choose_hosts(m, shortfall, reserve_shortfall, w, more) == shortfall)
        return;
    for (int h = 0; h < m->n_hosts; h++)
        w->woken[h] = w->woken[h] || more[h];
    try_plan(w, w->woken, plan_shortfall(w->p, r));
}

int wake_replan_with_woken_hosts_if_better(const struct planner_problem *p,
                                           struct planner_result **r, struct err *err)
{
    const struct model *m = p->model;
    _cleanup_(freep) bool *woken = xcalloc((size_t)m->n_hosts + 1, sizeof *woken);
    struct waking w = {p, r, woken, err, 0};
    if (!wake_any_host_may_be_woken(m))
        return 0;
    if (!wake_by_capacity(&w))
        wake_choose_hosts(m, plan_shortfall(p, *r), try_plan, &w, woken);
    for (int h = 0; h < m->n_hosts && (*r)->n_plus <= 0; h++)
        woken[h] = woken[h] && receives(*r, h);
    wake_for_reserve(&w);
    add_wakes(m, woken, false, *r);
    return w.rc;
}

int wake_make_plan_that_wakes_hosts(const struct planner_problem *p, struct planner_result **r,
                                    struct err *err)
{
    _cleanup_(model_freep) struct model *m = with_woken(p->model, NULL, p->wake);
    struct planner_problem with = *p;
    for (int h = 0; h < m->n_hosts; h++)
        if (m->hosts[h].state != p->model->hosts[h].state)
            m->hosts[h].needed_for = "plan"; /* keeps the host from entering standby again */
    with.model = m;
    with.wake = NULL;
    int rc = planner_run(&with, r, err);
    if (rc == 0)
        add_wakes(p->model, p->wake, true, *r);
    return rc;
}

/* ---- hosts that must stay up ---- */

const char *wake_describe_why_host_is_needed(const struct model_host *h)
{
    return strcmp(h->needed_for, "roll") == 0 ? "rolling update" : h->needed_for;
}

bool wake_host_must_stay_up(const struct model *m, int host, msec now)
{
    const struct model_host *h = &m->hosts[host];
    bool is_recent = h->woken_at != QUANTITY_UNKNOWN && h->woken_at <= now &&
                     now - h->woken_at < sat_mul(m->limits.min_up_seconds, 1000);
    return is_recent || h->needed_for != NULL || text_is(model_tag(&h->tags, "standby"), "never");
}

bool wake_any_drain_has_vms_to_move(const struct model *m, msec now)
{
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        for (int i = 0; i < h->n_vms && h->state == HOST_DRAINING; i++)
            if (m->vms[h->vms[i]].in_flight ||
                fit_movable(m, h->vms[i], now, 0, true, NULL) == FIT_OK)
                return true;
    return false;
}
