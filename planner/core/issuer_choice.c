#include "planner/core/issuer_choice.h"

#include "planner/core/constraints/sleeping_reserve.h"
#include "proto/base/texts.h"

/* What the duty would cost on a host, the least first. */
enum cost {
    COST_NEVER_SLEEPS,
    COST_HAS_PINNED_VM,
    COST_IS_BUSY, /* a duty or some work, which may end, keeps it awake */
    COST_IS_UNTESTED,
    COST_MAY_SLEEP,
    COST_IS_PREFERRED,
};

static enum cost find_cost(const struct model *m, int host)
{
    const struct model_host *h = &m->hosts[host];
    const char *tag = model_tag(&h->tags, "standby");
    /* The user may allow copies of local disks later, so those do not pin a VM. */
    struct model with_copies = *m;
    with_copies.storage_local = STORAGE_LOCAL_POWER;
    if (text_is(tag, "prefer"))
        return COST_IS_PREFERRED;
    if (text_is(tag, "never") || (h->standby_allowed != TRI_YES && h->stays_awake == NULL))
        return COST_NEVER_SLEEPS;
    if (sleeping_reserve_host_has_pinned_vm(&with_copies, host, NULL))
        return COST_HAS_PINNED_VM;
    if (h->can_wake == TRI_YES)
        return COST_MAY_SLEEP;
    return h->stays_awake != NULL ? COST_IS_BUSY : COST_IS_UNTESTED;
}

const char *issuer_choose_successor(const struct model *m, const json_t *reachable,
                                    const char *leaving)
{
    const char *best = NULL;
    enum cost lowest = COST_IS_PREFERRED;
    for (int i = 0; i < m->n_hosts; i++) {
        const struct model_host *h = &m->hosts[i];
        if (h->state != HOST_UP || text_is(h->name, leaving))
            continue;
        if (json_object_get(reachable, h->name) == NULL)
            continue;
        enum cost cost = find_cost(m, i);
        if (best != NULL && cost >= lowest)
            continue;
        best = h->name;
        lowest = cost;
    }
    return best;
}
