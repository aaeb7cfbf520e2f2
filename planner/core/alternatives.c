#include "planner/core/alternatives.h"

#include <stdio.h>

#include "proto/base/util.h"

/* Plans are signed, replicated and read: so many actions have alternatives, of so many pairs. */
#define ACTIONS_MAX 100
#define PAIRS_MAX 200000
#define REFUSED_MAX 2

/* Back where it came from, whatever that host now refuses. */
static int64_t cost_of_staying(struct solve *x, int vm)
{
    int home = x->l->in.initial[vm], at = x->s->at[vm];
    int64_t before = x->s->cost;
    solve_move_block(x, vm, home);
    int64_t cost = x->s->cost - before;
    solve_move_block(x, vm, at);
    return cost;
}

static void add(struct planner_action *a, int host, int64_t cost)
{
    a->alternatives[a->n_alternatives++] = (struct planner_alternative){.host = host, .cost = cost};
}

static void add_refused(struct solve *x, struct planner_action *a, int host)
{
    struct fit_refusal why;
    struct planner_alternative *o = &a->alternatives[a->n_alternatives];
    add(a, host, QUANTITY_UNKNOWN);
    if (lower_explain(x->l, x->s, a->vm, host, o->code, &why) == FIT_OK) {
        if (solve_block_delta(x, a->vm, host) == STATE_INFEASIBLE) {
            a->n_alternatives--; /* one of those that move with it is refused */
            return;
        }
        fit_refuse(
            &why, FIT_NO_ORDER,
            "placing %s on %s would need more migrations for the same result, or has no safe order",
            vm_label(&x->l->m->vms[a->vm]), x->l->m->hosts[host].name);
        snprintf(o->code, sizeof o->code, "%s", fit_code_name(why.code));
    }
    snprintf(o->message, sizeof o->message, "%s", why.message);
}

static void find(struct solve *x, struct planner_action *a, bool settled, struct host_value *list)
{
    int n = 0, n_fit = 0, home = x->l->in.initial[a->vm];
    for (int h = 0; h < x->l->m->n_hosts; h++) {
        if (h == a->to || h == home || x->l->m->hosts[h].state != HOST_UP)
            continue;
        int64_t delta = solve_block_delta(x, a->vm, h);
        if (delta != STATE_INFEASIBLE && x->p->mode == PLANNER_CONSOLIDATE && x->s->n_on[h] == 0)
            delta = sat_add(delta, lower_empty_worth(x->l, h));
        bool fits = delta != STATE_INFEASIBLE && (delta >= 0 || !settled);
        list[n++] = (struct host_value){h, fits ? delta : INT64_MAX};
        n_fit += fits;
    }
    qsort(list, (size_t)n, sizeof *list, solve_compare_hosts_by_value);
    a->alternatives = xcalloc(PLANNER_ALTERNATIVES, sizeof *a->alternatives);
    a->n_hosts_fit = n_fit + 1;
    for (int i = 0; i < n_fit && a->n_alternatives < PLANNER_ALTERNATIVES - REFUSED_MAX - 1; i++)
        add(a, list[i].host, list[i].value);
    add(a, home, cost_of_staying(x, a->vm));
    for (int i = n_fit; i < n && a->n_alternatives < PLANNER_ALTERNATIVES; i++)
        add_refused(x, a, list[i].host);
}

void alternatives_find(struct solve *x, bool settled, struct planner_result *r)
{
    int64_t pairs = 0;
    _cleanup_(freep) struct host_value *list = xcalloc((size_t)x->l->m->n_hosts + 1, sizeof *list);
    x->l->verdicts->closed = true;
    for (int i = 0; i < MIN(r->n_actions, ACTIONS_MAX) && pairs < PAIRS_MAX; i++) {
        struct planner_action *a = &r->actions[i];
        if (a->type != PLAN_MIGRATE || x->s->at[a->vm] != a->to)
            continue; /* a stop on the way */
        find(x, a, settled && x->p->mode != PLANNER_MOVES, list);
        pairs += x->l->m->n_hosts;
    }
    x->l->verdicts->closed = false;
}
