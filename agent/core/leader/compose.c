/* leader/compose.c - several policies at once: what merely makes things better gives way to what
 * protects machines, empties hosts or was asked for by people, and the later of two that do gives
 * way to the earlier; so that no two plans pull at one VM, or at one host in two directions. Plans
 * that protect do not wait for one another's approval: of the VMs of one that runs the others keep
 * their hands off (leader_vms_busy). */
#include "agent/core/leader/leader_priv.h"
#include "agent/core/leader/relief.h"

/* Classes that give way to no other. All else optimises. */
static bool is_needed(const char *class)
{
    static const char *const needed[] = {"safety", "drain", "thermal", "restore"};
    return texts_contain_n(needed, ARRAY_SIZE(needed), class) || plan_class_is_asked_for(class);
}

static bool pull(const struct plan_move *a, const struct plan_move *b)
{
    return a->type == PLAN_MIGRATE && b->type == PLAN_MIGRATE && strcmp(a->from, b->to) == 0;
}

/* What both are about, to be freed; NULL: nothing. */
static char *common(const struct plan_body *a, const struct plan_body *b)
{
    for (size_t i = 0; i < a->n_moves; i++)
        for (size_t k = 0; k < b->n_moves; k++) {
            const struct plan_move *x = &a->moves[i], *y = &b->moves[k];
            if (plan_move_same_subject(x, y))
                return xasprintf("%s %s is part of both plans", plan_move_what(x), x->vm);
            if (pull(x, y))
                return xasprintf(
                    "that plan moves VMs to %s, and this plan moves VMs away from there", x->from);
            if (pull(y, x))
                return xasprintf("that plan moves VMs away from %s, and this plan moves VMs there",
                                 y->from);
        }
    return NULL;
}

char *leader_gives_way(const struct leader *d, const struct state *state,
                       const struct plan_body *body, const struct plan *self)
{
    bool earlier = true;
    if (body->policy[0] == '\0' || is_needed(body->class) || relief_is_in_plan(d, body))
        return NULL;
    FOR_EACH_PLAN (p, state) { /* the earlier ones first */
        earlier = earlier && p != self;
        if (plan_state_ended(p->state) || p->state == SKEIN__PLAN_STATE__PLAN_RECOMMENDED ||
            strcmp(p->body->policy, body->policy) == 0 || !(earlier || is_needed(p->body->class)))
            continue;
        _cleanup_(freep) char *why = common(body, p->body);
        if (why != NULL)
            return xasprintf("this plan is postponed, because plan %s (%s) has priority: %s",
                             p->body->id, p->body->class, why);
    }
    return NULL;
}
