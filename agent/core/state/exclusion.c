#include "agent/core/state/exclusion.h"

#include "agent/core/orders/start_request.h"

int claim_check(struct claim claim, struct err *err)
{
    if (claim.holder == NULL)
        return 0;
    return err_set(err, ERR_CONFLICT, "%s %s is already part of plan %s, which is %s",
                   plan_move_what(claim.wanted), claim.wanted->vm, claim.holder->body->id,
                   plan_state_name(claim.holder->state));
}

struct claim exclusion_find_permit(const struct state *st, const struct plan *p,
                                   const struct plan_move *move)
{
    if (work_of(p->body)->never_waits)
        return (struct claim){0};
    FOR_EACH_PLAN (other, st) {
        if (other == p || !plan_state_running(other->state))
            continue;
        FOR_EACH_ITEM_OF_SUBJECT (item, other, move)
            if (plan_item_live(item))
                return (struct claim){other, move};
    }
    return (struct claim){0};
}
