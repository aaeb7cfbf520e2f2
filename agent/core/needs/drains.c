#include "agent/core/needs/drains.h"

#include "agent/core/fleet/occupancy.h"
#include "agent/core/fleet/reports.h"
#include "proto/json_read.h"
#include "proto/refusals.h"

bool needs_drain_must_move(const Skein__VmDetail *vm)
{
    if (!view_counts(vm) || !vm->has_state || vm->name == NULL || vm->uuid == NULL)
        return false;
    return vm->state != SKEIN__VM_STATE__VM_STOPPED && vm->state != SKEIN__VM_STATE__VM_CRASHED;
}

bool needs_drain_waits_for_plan(const struct needs *needs, const struct state *state,
                                const char *host, const struct plan *p)
{
    const struct admin *admin = state_admin(state);
    if (plan_state_ended(p->state) || !planning_is_drain_policy(needs->planning, p->body->policy))
        return false;
    const char *drain = admin_host(admin, host)->drain;
    for (const struct plan_move *m = p->body->moves; m < p->body->moves + p->body->n_moves; m++) {
        const Skein__HostAdmin *source = admin_host(admin, m->from);
        if (plan_move_is_power(m) || source == NULL || !admin_drains(admin, m->from))
            continue;
        if (text_is(m->from, host) || texts_equal(source->drain, drain))
            return true;
    }
    return false;
}

static bool has_plan(const struct needs *needs, const struct state *state, const char *host)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        if (needs_drain_waits_for_plan(needs, state, host, p))
            return true;
    return false;
}

void needs_drain_forget(struct needs *needs)
{
    json_decref(TAKE_PTR(needs->drains.asked));
    json_decref(TAKE_PTR(needs->drains.refused));
    needs->drains.is_postponed = false;
}

void needs_drain_note_question(struct needs *needs, const struct step *s, const struct view *view,
                               const struct state *state)
{
    Skein__HostAdmin *const *orders = NULL;
    json_decref(needs->drains.asked);
    needs->drains.asked = json_object();
    for (size_t i = admin_hosts(state_admin(state), &orders); i-- > 0;) {
        const struct view_host *host = view_find(view, orders[i]->host);
        if (!admin_drains(state_admin(state), orders[i]->host) || !reports_are_current(host, s))
            continue;
        /* The snapshot hides the VMs that a plan already covers (arbiter/scopes.h). */
        if (has_plan(needs, state, host->name))
            continue;
        for (size_t k = 0; k < host->n_vms; k++)
            if (needs_drain_must_move(host->vms[k]))
                json_object_set_new(needs->drains.asked, host->vms[k]->uuid,
                                    json_pack("{s:s, s:I}", "vm", host->vms[k]->name, "order",
                                              (json_int_t)orders[i]->since_ms));
    }
}

void needs_drain_note_answer(struct needs *needs, const struct question *q, const char *nothing)
{
    json_decref(TAKE_PTR(needs->drains.refused));
    needs->drains.is_postponed = false;
    if (nothing == NULL)
        return;
    needs->drains.refused = TAKE_PTR(needs->drains.asked);
    /* A VM has no refusal of its own if the policy does not select it, or if there are very many.
     */
    _cleanup_json_ json_t *general =
        json_pack("{s:s, s:s}", "code", fit_code_name(FIT_POLICY), "message", nothing);
    JSON_EACH_MEMBER (uuid, entry, needs->drains.refused) {
        json_t *own = json_find_object_by_string(q->refused, "vm", text_of(entry, "vm"));
        json_object_set(entry, "refusal", own != NULL ? own : general);
    }
}

const json_t *needs_drain_find_refusal(const struct needs *needs, const Skein__HostAdmin *order,
                                       const Skein__VmDetail *vm)
{
    const json_t *entry = json_object_get(needs->drains.refused, vm->uuid);
    if (json_integer_value(json_object_get(entry, "order")) != (json_int_t)order->since_ms)
        return NULL;
    return json_object_get(entry, "refusal");
}

char *needs_drain_explain_unseen(const struct needs *needs, const struct step *s,
                                 const struct view *view, const struct state *state)
{
    Skein__HostAdmin *const *orders = NULL;
    bool has_unseen_drain = false;
    if (json_object_size(needs->drains.refused) > 0)
        return NULL;
    for (size_t i = 0, n = admin_hosts(state_admin(state), &orders); i < n; i++) {
        const char *host = orders[i]->host;
        enum host_condition condition = reports_judge_by_name(view, state, s, host);
        if (orders[i]->state != SKEIN__HOST_STATE__HOST_DRAINING || condition == CONDITION_CURRENT)
            continue;
        if (occupancy_count_vms(view, state, s, host) > 0)
            return xasprintf("the drain of %s waits, because the host %s", host,
                             reports_describe(condition));
        has_unseen_drain = true;
    }
    return has_unseen_drain ? xstrdup("the drained hosts are empty") : NULL;
}
