/* site_drain_progress.c - relates a site drain's order to the plans that have run. */

#include "agent/core/orders/site_drain.h"

bool site_drain_repeats(const struct order *o, const struct plan *p)
{
    for (size_t i = 0; o->to_hosts[0] != '\0' && i < p->body->n_moves; i++) {
        const struct plan_move *m = &p->body->moves[i];
        if (m->type == PLAN_MIGRATE && roll_names(o->rolled, m->from) &&
            !roll_names(o->rolled, m->to) &&
            plan_item_state(&p->items[i]) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
            return true;
    }
    return false;
}
