#include "agent/core/arbiter/arbiter.h"

enum work_kind arbiter_get_kind(const struct arbiter *a, const struct plan_body *body)
{
    enum work_kind kind = work_kind_of(body);
    if (kind != WORK_OPTIMISE || body->has_standby || a->saturation->n_hosts == 0)
        return kind;
    for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++)
        if (m->type == PLAN_MIGRATE && saturation_find(a->saturation, m->from) != NULL)
            return WORK_RELIEF;
    return kind;
}

unsigned arbiter_get_priority(const struct arbiter *a, const struct plan_body *body)
{
    return work_get(arbiter_get_kind(a, body))->priority;
}
