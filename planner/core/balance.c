/* balance.c - even out, by few moves that pay. */

#include "planner/core/search/anneal.h"
#include "planner/core/solve.h"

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
        x->stopped = left > 0 && !planner_descend(x->s, &conf);
    x->limited = solve_moves_left(x) == 0;
}
