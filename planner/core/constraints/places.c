#include "planner/core/constraints/places.h"

#include "planner/core/constraints/lower.h"
#include "planner/core/constraints/survive.h"
#include "proto/base/util.h"

struct places {
    struct planner_problem problem;
    struct lower *l;
    struct state *s;
    struct survive *survive; /* NULL: there is no room for a lost host, or none is asked for */
    int64_t n_plus;
};

struct places *places_new(const struct planner_problem *p)
{
    struct places *x = xcalloc(1, sizeof *x);
    x->problem = *p;
    x->problem.judge = NULL;
    x->l = lower_new(&x->problem, NULL);
    x->s = search_state_new(&x->l->in);
    x->n_plus = survive_most(x->l, x->s, lower_n_plus(p));
    x->survive = x->n_plus > 0 ? survive_new(x->l, x->s, (int)x->n_plus) : NULL;
    return x;
}

void places_free(struct places *x)
{
    if (x == NULL)
        return;
    survive_free(x->survive);
    search_state_free(x->s);
    lower_free(x->l);
    free(x);
}

int64_t places_n_plus(const struct places *x)
{
    return survive_most_with_rules(x->l, x->s, x->n_plus);
}

bool places_reserve_holds(const struct planner_problem *p)
{
    _cleanup_(lower_freep) struct lower *l = lower_new(p, NULL);
    _cleanup_(search_state_freep) struct state *s = search_state_new(&l->in);
    return survive_most_with_rules(l, s, lower_n_plus(p)) == lower_n_plus(p);
}

static bool leaves_room(struct places *x, int vm, int host)
{
    int from = x->s->at[vm];
    if (x->survive == NULL || from < 0)
        return true;
    state_move(x->s, vm, host);
    bool ok = survive_step(x->survive);
    state_move(x->s, vm, from);
    return ok;
}

enum fit_code places_ask(struct places *x, int vm, int host, struct fit_refusal *ret)
{
    enum fit_code c = lower_explain(x->l, x->s, vm, host, NULL, ret);
    if (c != FIT_OK && ret != NULL)
        lower_advise(x->l, x->s, vm, host, ret);
    return c != FIT_OK || leaves_room(x, vm, host)
               ? c
               : lower_refuse_n_plus(x->l, vm, host, x->n_plus, ret);
}
