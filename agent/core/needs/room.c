#include "agent/core/needs/room.h"

#include "agent/core/plan/shared_limits.h"
#include "proto/base/texts.h"

/* A policy's new plan supersedes its waiting plan, and so needs no room of its own. */
static bool is_predecessor(const struct plan *p, const struct plan_body *body)
{
    return plan_state_waits(p->state) && body->policy[0] != '\0' &&
           text_is(p->body->policy, body->policy);
}

static struct open_plans count_open_plans(const struct term *term, const struct arbiter *a,
                                          const struct plan_body *body)
{
    struct open_plans open = {0};
    FOR_EACH_PLAN (p, a->state)
        if (!plan_state_ended(p->state) && !is_predecessor(p, body))
            open.of_kind[arbiter_get_kind(a, p->body)]++;
    for (size_t i = 0; i < term->n_proposals; i++)
        if (term->proposals[i].stores_plan)
            open.of_kind[term->proposals[i].kind]++;
    return open;
}

/* Returns the newest of the least urgent plans that can give way, or NULL. */
static const struct plan *find_plan_to_replace(const struct term *term, const struct arbiter *a,
                                               const struct open_plans *open)
{
    const struct plan *found = NULL;
    FOR_EACH_PLAN_NEWEST_FIRST (p, a->state) {
        if (plan_state_ended(p->state) || plan_state_running(p->state))
            continue;
        enum work_kind kind = arbiter_get_kind(a, p->body);
        /* The room of a plan within its kind's reserve is of no use to other kinds. */
        if (work_is_urgent(kind) || open->of_kind[kind] <= work_get(kind)->reserved_plans)
            continue;
        if (term_is_busy(term, p->body->id))
            continue;
        if (found == NULL || work_get(kind)->priority > arbiter_get_priority(a, found->body))
            found = p;
    }
    return found;
}

int room_find_for_plan(struct term *term, struct step *s, const struct arbiter *a,
                       const struct plan_body *body, struct err *err)
{
    enum work_kind kind = arbiter_get_kind(a, body);
    const struct open_plans open = count_open_plans(term, a, body);
    if (open_plans_have_room(&open, kind))
        return 0;

    const struct plan *replaced = NULL;
    if (work_is_urgent(kind))
        replaced = find_plan_to_replace(term, a, &open);
    if (replaced == NULL)
        return err_set(err, ERR_LIMIT,
                       "the limit of %zu open plans has been reached, and the remaining room is "
                       "reserved for other work; approve or cancel waiting plans (skein plan list)",
                       (size_t)ROUTINE_PLANS_MAX);

    _cleanup_(freep) char *reason =
        xasprintf("too many plans are open, and plan %s (%s) is more urgent; try again later",
                  body->id, work_get(kind)->name);
    term_change_plan(term, s, replaced, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, reason);
    return 0;
}
