/* balance.c - even out, by few moves that pay. */

#include "planner/core/search/anneal.h"
#include "planner/core/solve.h"

static void show_move(void *verdicts, int vm, int host)
{
    if (vm >= 0)
        verdicts_moved(verdicts, vm, host);
    else
        verdicts_unfollow(verdicts);
}

/* The policy is asked about each move in the state after the earlier moves. */
static bool descend(struct solve *x, struct descend_conf conf)
{
    conf.moved = show_move;
    conf.moved_ctx = x->l->verdicts;
    verdicts_follow(x->l->verdicts, x->s->at, x->s->in->n_vms);
    return planner_descend(x->s, &conf);
}

void solve_balance(struct solve *x)
{
    int64_t left = solve_moves_left(x);
    struct descend_conf conf = {.min_gain = x->p->min_gain,
                                .max_moves = left == INT64_MAX ? 0 : left,
                                .effort = x->effort,
                                .seed = x->p->seed,
                                .stop = x->p->stop,
                                .stop_ctx = x->p->stop_ctx};
    if (left > 0 && x->s->in->n_curves > 0)
        x->stopped = !anneal_few_moves(x->s, &conf);
    else
        x->stopped = left > 0 && !descend(x, conf);
    x->limited = solve_moves_left(x) == 0;
}
