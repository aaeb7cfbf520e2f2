#include "planner/core/recovery.h"

#include <stdio.h>
#include <string.h>

#include "planner/core/constraints/arriving.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/model/fitness.h"
#include "planner/core/plan/applied.h"
#include "proto/base/order.h"
#include "proto/base/util.h"

/* The effort limit of one search for migrations that make room. The search blocks the leader. */
#define ROOM_EFFORT 200000

struct search {
    const struct recovery_problem *p;
    struct model *m; /* a copy of the model, in which hosts are woken tentatively */
    bool *failed;    /* [n_vms] */
    struct arriving arriving;
};

static void search_done(struct search *x)
{
    model_free(x->m);
    free(x->failed);
    arriving_done(&x->arriving);
}

void recovery_done(struct recovery *r)
{
    free(r->to);
    free(r->delay);
    free(r->wake);
    free(r->missing);
    planner_result_free(r->room);
    planner_result_free(r->explained);
    *r = (struct recovery){0};
}

/* Marks a VM as needing a restart. Migration blockers and holds do not apply to a restart. */
static void mark_failed(struct search *x, int v)
{
    struct model_vm *vm = &x->m->vms[v];
    x->failed[v] = true;
    vm->state = VM_RUNNING;
    vm->blockers = (struct model_strings){0};
    vm->keep_rule = MODEL_NONE;
    vm->hold_until = QUANTITY_UNKNOWN;
    vm->reach = REACH_FAILOVER_SITE;
}

static void search_init(struct search *x, const struct recovery_problem *p)
{
    x->p = p;
    x->m = applied_new(p->model, NULL);
    x->m->is_automatic = true; /* for the migrations that make room */
    arriving_init(x->m, &x->arriving);
    x->failed = xcalloc((size_t)x->m->n_vms + 1, sizeof *x->failed);
    for (int i = 0; i < p->n_sources; i++) {
        struct model_host *host = &x->m->hosts[p->sources[i]];
        /* Use the maintenance state, because the planner moves no VMs off an offline host. */
        host->state = HOST_MAINTENANCE;
        for (int k = 0; k < host->n_vms; k++)
            if (vm_takes_resources(&x->m->vms[host->vms[k]]))
                mark_failed(x, host->vms[k]);
    }
}

/* ---- results ---- */

DEFINE_DESCENDING_ORDER(by_priority, int64_t, )

/* Converts the planner's result, and takes ownership of it. A move of a failed VM is a start. */
static void read_result(const struct search *x, struct planner_result *result, struct recovery *ret)
{
    size_t vms = (size_t)x->m->n_vms + 1;
    *ret = (struct recovery){.to = xcalloc(vms, sizeof *ret->to),
                             .delay = xcalloc(vms, sizeof *ret->delay),
                             .wake = xcalloc((size_t)x->m->n_hosts + 1, sizeof *ret->wake),
                             .missing = xcalloc(vms, sizeof *ret->missing),
                             .explained = result};
    for (int v = 0; v < x->m->n_vms; v++)
        ret->to[v] = MODEL_NONE;
    for (int i = 0; i < result->n_actions; i++) {
        const struct planner_action *a = &result->actions[i];
        ret->wake[a->to] = x->p->model->hosts[a->to].state == HOST_STANDBY;
        if (!x->failed[a->vm])
            continue;
        ret->to[a->vm] = a->to;
        if (ret->wake[a->to])
            ret->delay[a->vm] = RECOVERY_AFTER_WAKE;
    }
    for (int v = 0; v < x->m->n_vms; v++)
        if (x->failed[v] && ret->to[v] == MODEL_NONE)
            ret->missing[ret->n_missing++] = x->m->vms[v].priority;
    qsort(ret->missing, (size_t)ret->n_missing, sizeof *ret->missing, by_priority);
}

int recovery_compare_results(const struct recovery *a, const struct recovery *b)
{
    for (int i = 0; i < MIN(a->n_missing, b->n_missing); i++)
        if (a->missing[i] != b->missing[i])
            return by_priority(&a->missing[i], &b->missing[i]);
    return b->n_missing - a->n_missing;
}

static void exchange(struct recovery *a, struct recovery *b)
{
    struct recovery first = *a;
    *a = *b;
    *b = first;
}

void recovery_explain_why_vm_stays_down(const struct recovery *r, int vm, struct fit_refusal *ret)
{
    const struct planner_refusal *nearest = NULL, *whole = NULL;
    for (int i = 0; i < r->explained->n_refusals; i++) {
        const struct planner_refusal *refusal = &r->explained->refusals[i];
        if (refusal->vm == vm && nearest == NULL)
            nearest = refusal;
        if (refusal->vm == vm && refusal->host == MODEL_NONE)
            whole = refusal;
    }
    if (whole == NULL) {
        fit_refuse(ret, FIT_MEMORY, "VMs with a higher priority need the capacity");
        return;
    }
    /* Use the nearest host's refusal, because the message for a rule would refer to a migration. */
    if (whole->n_rules == 1)
        whole = nearest;
    *ret = whole->why;
    if (whole->why.code == FIT_NO_HOST)
        ret->code = nearest->why.code;
}

/* ---- restarts without migrations, on running hosts and on woken hosts ---- */

static void judge_restart(void *ctx, int vm, int host, struct planner_verdict *ret)
{
    const struct search *x = ctx;
    struct fit_refusal why;
    *ret = (struct planner_verdict){0};
    if (x->p->judge != NULL)
        x->p->judge(x->p->judge_ctx, vm, host, ret);
    if (ret->reject || x->arriving.n_vms == 0)
        return;
    if (arriving_check_rules(&x->arriving, vm, host, &why) == FIT_OK)
        return;
    ret->reject = true;
    snprintf(ret->code, sizeof ret->code, "%s", fit_code_name(why.code));
    snprintf(ret->message, sizeof ret->message, "%s", why.message);
}

static struct planner_problem restart_problem(const struct search *x)
{
    bool needs_judge = x->p->judge != NULL || x->arriving.n_vms > 0;
    return (struct planner_problem){.model = x->m,
                                    .mode = PLANNER_RESTART,
                                    .fitness.need = NEED_EMERGENCY,
                                    .now = x->m->taken_at,
                                    .sources = x->p->sources,
                                    .n_sources = x->p->n_sources,
                                    .judge = needs_judge ? judge_restart : NULL,
                                    .judge_only_filters = !x->p->ranks,
                                    .judge_ctx = (void *)x,
                                    .seed = x->m->seed};
}

static int run(const struct search *x, const struct planner_problem *problem, struct recovery *ret,
               struct err *err)
{
    struct planner_result *result = NULL;
    int rc = x->p->search != NULL ? x->p->search(x->p->search_ctx, problem, &result, err)
                                  : planner_run(problem, &result, err);
    if (rc < 0)
        return rc;
    read_result(x, result, ret);
    return 0;
}

static int find_starts(const struct search *x, struct recovery *ret, struct err *err)
{
    struct planner_problem problem = restart_problem(x);
    if (x->p->is_forecast) {
        problem.effort = 1; /* only the greedy pass */
        int rc = run(x, &problem, ret, err);
        if (rc < 0 || ret->n_missing == 0 || x->p->is_greedy)
            return rc;
        recovery_done(ret);
        problem.effort = 0;
    }
    return run(x, &problem, ret, err);
}

/* Returns true if the standby host may be woken. A forecast requires that the host qualifies
 * as a reserve, whereas a real restart also tries an untested host. */
static bool can_be_woken(const struct search *x, int host)
{
    const struct model_host *h = &x->m->hosts[host];
    bool wakes = x->p->is_forecast ? sleeping_reserve_host_qualifies(h) : h->can_wake != TRI_NO;
    return h->state == HOST_STANDBY && wakes && x->p->may_wake != NULL && x->p->may_wake[host];
}

/* Tries waking the hosts one at a time, and keeps each host that lets more VMs restart. */
static int try_waking(struct search *x, struct recovery *best, struct err *err)
{
    for (int h = 0; h < x->m->n_hosts && best->n_missing > 0; h++) {
        _cleanup_(recovery_done) struct recovery other = {0};
        if (!can_be_woken(x, h))
            continue;
        x->m->hosts[h].state = HOST_UP;
        if (find_starts(x, &other, err) < 0)
            return -(int)err->code;
        if (recovery_compare_results(&other, best) > 0)
            exchange(&other, best);
        else
            x->m->hosts[h].state = HOST_STANDBY;
    }
    return 0;
}

/* A woken host may come up late or not at all, so a VM that fits on a running host starts there
 * immediately, unless that would leave more VMs down. */
static int prefer_running_hosts(struct search *x, const struct recovery *running,
                                struct recovery *best, struct err *err)
{
    _cleanup_(recovery_done) struct recovery rest = {0};
    struct search later = *x;
    _cleanup_(model_freep) struct model *m = later.m = applied_new(x->m, running->to);
    _cleanup_(freep) bool *failed = later.failed = xcalloc((size_t)m->n_vms + 1, sizeof *failed);
    for (int v = 0; v < m->n_vms; v++)
        failed[v] = x->failed[v] && running->to[v] == MODEL_NONE;
    if (find_starts(&later, &rest, err) < 0)
        return -(int)err->code;
    if (recovery_compare_results(&rest, best) < 0)
        return 0;
    for (int v = 0; v < m->n_vms; v++)
        if (running->to[v] != MODEL_NONE)
            rest.to[v] = running->to[v];
    exchange(&rest, best);
    return 0;
}

/* ---- migrations that make room ---- */

/* A restart may use a failing room as its last resort, but a running VM is safer where it is. */
static bool would_enter_hot_air(const struct search *x, int vm, int host)
{
    return !x->failed[vm] && fitness_is_in_hot_air(&x->m->hosts[host]) &&
           !fitness_is_in_hot_air(&x->m->hosts[x->m->vms[vm].host]);
}

/* Restarts and the migrations for them copy no disks. */
static void judge_room_making(void *ctx, int vm, int host, struct planner_verdict *ret)
{
    const struct search *x = ctx;
    judge_restart(ctx, vm, host, ret);
    if (!ret->reject && fit_compatible(x->m, vm, host, false, NULL) != FIT_OK) {
        ret->reject = true;
        snprintf(ret->code, sizeof ret->code, "%s", fit_code_name(FIT_LOCAL_DISK));
    }
    if (!ret->reject && would_enter_hot_air(x, vm, host))
        *ret = (struct planner_verdict){.reject = true, .code = "HOT_INLET"};
}

/* Reduces the drain result to the migrations of running VMs. Marks a restart as delayed if those
 * migrations free its host, or if the restart is impossible without them. */
static void keep_migrations(const struct search *x, struct planner_result *drain,
                            const struct recovery *without, struct recovery *r)
{
    _cleanup_(freep) bool *is_left = xcalloc((size_t)x->m->n_hosts + 1, sizeof *is_left);
    bool needs_wake = false;
    int n = 0, last_step = -1;
    drain->n_steps = drain->n_refusals = 0;
    for (int i = 0; i < drain->n_actions; i++) {
        struct planner_action a = drain->actions[i];
        if (x->failed[a.vm])
            continue;
        is_left[a.from] = true;
        needs_wake = needs_wake || r->wake[a.to];
        drain->n_steps += a.step != last_step;
        last_step = a.step;
        a.step = drain->n_steps - 1;
        snprintf(a.reason, sizeof a.reason, "make room on %s for a restart",
                 x->m->hosts[a.from].name);
        drain->actions[n++] = a;
    }
    drain->n_actions = n;
    for (int v = 0; v < x->m->n_vms; v++) {
        bool is_new = r->to[v] != MODEL_NONE && n > 0 && without->to[v] == MODEL_NONE;
        if (is_new || (r->to[v] != MODEL_NONE && is_left[r->to[v]]))
            r->delay[v] = RECOVERY_AFTER_MIGRATIONS;
    }
    if (n > 0 && !needs_wake)
        r->room = drain;
    else
        planner_result_free(drain);
}

static void judge_only_chosen(void *ctx, int vm, int host, struct planner_verdict *ret)
{
    const int *to = ctx;
    *ret = (struct planner_verdict){.reject = to[vm] != host, .code = "POLICY"};
}

/* A drain tolerates rule violations that existed on the failed host, but a restart does not. The
 * restart search therefore rechecks the drain's starts, and refused starts are removed from r.
 * *ret_violations is the number of violated rules after the migrations and before any start. */
static int confirm_starts(const struct search *x, struct recovery *r, int64_t *ret_violations,
                          struct err *err)
{
    _cleanup_(recovery_done) struct recovery confirmed = {0};
    _cleanup_(freep) int *at = xcalloc((size_t)x->m->n_vms + 1, sizeof *at);
    for (int v = 0; v < x->m->n_vms; v++)
        at[v] = MODEL_NONE;
    for (int i = 0; i < r->explained->n_actions; i++)
        if (!x->failed[r->explained->actions[i].vm])
            at[r->explained->actions[i].vm] = r->explained->actions[i].to;
    _cleanup_(model_freep) struct model *after = applied_new(x->m, at);
    struct planner_problem problem = restart_problem(x);
    problem.model = after;
    problem.judge = judge_only_chosen;
    problem.judge_ctx = r->to;
    if (run(x, &problem, &confirmed, err) < 0)
        return -(int)err->code;
    *ret_violations = confirmed.explained->violations_before;
    planner_result_free(confirmed.explained);
    confirmed.explained = TAKE_PTR(r->explained);
    memcpy(confirmed.wake, r->wake, (size_t)x->m->n_hosts * sizeof *r->wake);
    exchange(&confirmed, r);
    return 0;
}

/* Tries to make room by planning a drain of the failed hosts, which may migrate running VMs. */
static int try_migrating(struct search *x, struct recovery *best, struct err *err)
{
    _cleanup_(recovery_done) struct recovery other = {0};
    _cleanup_(freep) bool *candidate = xcalloc((size_t)x->m->n_vms + 1, sizeof *candidate);
    struct planner_problem problem = restart_problem(x);
    int64_t violations = 0;
    for (int v = 0; v < x->m->n_vms; v++)
        candidate[v] = x->failed[v] || (x->p->may_migrate[v] && x->m->vms[v].manager == NULL);
    problem.mode = PLANNER_DRAIN;
    problem.candidate = candidate;
    problem.effort = ROOM_EFFORT;
    problem.judge = judge_room_making;
    problem.judge_ctx = x;
    if (run(x, &problem, &other, err) < 0)
        return -(int)err->code;
    if (recovery_compare_results(&other, best) <= 0)
        return 0;
    if (confirm_starts(x, &other, &violations, err) < 0)
        return -(int)err->code;
    if (recovery_compare_results(&other, best) <= 0 ||
        violations > best->explained->violations_before)
        return 0;
    keep_migrations(x, other.explained, best, &other);
    other.explained = TAKE_PTR(best->explained);
    exchange(&other, best);
    return 0;
}

/* Marks all wakeable standby hosts as up. Returns true if there were any. */
static bool wake_all(struct search *x)
{
    bool any = false;
    for (int h = 0; h < x->m->n_hosts; h++) {
        if (!can_be_woken(x, h))
            continue;
        x->m->hosts[h].state = HOST_UP;
        any = true;
    }
    return any;
}

static int find_starts_with_wakes(struct search *x, struct recovery *ret, struct err *err)
{
    _cleanup_(recovery_done) struct recovery running = {0};
    if (x->p->is_forecast)
        wake_all(x);
    if (find_starts(x, ret, err) < 0)
        return -(int)err->code;
    if (ret->n_missing == 0 || x->p->is_forecast)
        return 0;
    running.to = xmemdup(ret->to, ((size_t)x->m->n_vms + 1) * sizeof *ret->to);
    if (try_waking(x, ret, err) < 0)
        return -(int)err->code;
    if (memchr(ret->wake, true, (size_t)x->m->n_hosts) == NULL)
        return 0;
    return prefer_running_hosts(x, &running, ret, err);
}

int recovery_plan_restarts(const struct recovery_problem *p, struct recovery *ret, struct err *err)
{
    _cleanup_(search_done) struct search x = {0};
    search_init(&x, p);
    if (find_starts_with_wakes(&x, ret, err) < 0)
        return -(int)err->code;
    if (ret->n_missing == 0 || p->may_migrate == NULL)
        return 0;
    if (try_migrating(&x, ret, err) < 0)
        return -(int)err->code;
    /* A host that is too small for a failed VM can still receive VMs that move to make room. */
    if (ret->n_missing > 0 && wake_all(&x))
        return try_migrating(&x, ret, err);
    return 0;
}
