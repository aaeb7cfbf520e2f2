#include "agent/core/driving/facts.h"

#include "agent/core/state/hosts.h"

bool facts_host_is_off(const struct view *view, const struct state *state, const char *host)
{
    /* The proof stays in the inventory for a moment after the host has returned. */
    const struct view_host *seen = view_find(view, host);
    return ha_is_proven_lost(ha_host(state_ha(state), host)) &&
           (seen == NULL || !view_reachable(seen));
}

bool facts_host_is_reachable(const struct drive *v, const char *host)
{
    if (strcmp(host, v->driver->term->conf->host) == 0)
        return true;
    const struct view_host *h = view_find(v->view, host);
    return h != NULL && view_reachable(h);
}

bool facts_hypervisor_works(const struct drive *v, const char *name)
{
    return facts_host_is_reachable(v, name) &&
           reports_hypervisor_works(view_find(v->view, name), v->s);
}

bool facts_hypervisor_is_down(const struct drive *v, const char *name)
{
    return facts_host_is_reachable(v, name) &&
           reports_hypervisor_is_down(view_find(v->view, name), v->s);
}

enum tri facts_find_vm(const struct view *view, const struct step *s, const struct plan_move *m,
                       const Skein__VmDetail **ret_vm)
{
    *ret_vm = NULL;
    if (plan_move_is_power(m))
        return TRI_NO;
    return reports_find_vm(view_find(view, m->from), s, m->uuid, REPORTS_ANY_TIME, ret_vm);
}

bool facts_vm_was_taken_to(const struct drive *v, const char *host, msec since)
{
    FOR_EACH_PLAN_NEWEST_FIRST (other, v->state) {
        if (other == v->p)
            continue;
        FOR_EACH_ITEM_OF_SUBJECT (item, other, v->i->move) {
            bool has_arrived = plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED &&
                               strcmp(item->move->to, host) == 0;
            if (has_arrived && (msec)item->report->ended_at_ms > since)
                return true;
        }
    }
    return false;
}

/* Returns why the host will take no further part in any action, to be freed, or NULL. */
static char *explain_absence(const struct drive *v, const char *host)
{
    if (state_host_is_removed(v->state, host))
        return xasprintf("%s has been removed from the cluster", host);
    if (facts_host_is_off(v->view, v->state, host))
        return xasprintf("%s has failed and is powered off", host);
    return NULL;
}

static bool cancel_if_absent(const struct drive *v, const char *host)
{
    _cleanup_(freep) char *why = explain_absence(v, host);
    if (why == NULL)
        return false;
    driver_found(v, SKEIN__ACTION_STATE__ACTION_CANCELLED, ERR_UNAVAILABLE, why, "");
    return true;
}

bool facts_cancel_if_host_is_gone(const struct drive *v)
{
    const struct plan_move *m = v->i->move;
    if (m->type == PLAN_STANDBY) {
        bool is_announced =
            host_phase_explains_silence(host_record_phase(state_power(v->state, m->to)));
        return !is_announced && cancel_if_absent(v, m->to);
    }
    /* Being off is normal for a wake-up, and the inventory decides about a restart. */
    if (m->type == PLAN_WAKE || m->definition_digest != NULL)
        return false;
    return cancel_if_absent(v, m->from) || cancel_if_absent(v, m->to);
}
