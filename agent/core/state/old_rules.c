#include "agent/core/state/old_rules.h"

#include "agent/core/orders/start_request.h"
#include "agent/core/state/exclusion.h"
#include "agent/core/state/records_0_7.h"
#include "agent/core/state/state_priv.h"

void old_rules_select(struct state *st, const Skein__Entry *entry)
{
    bool has_all_marks = st->version >= CLUSTER_VERSION_0_8;
    st->last.with_ha_rules = has_all_marks || entry->with_ha_rules;
    st->last.with_disks = has_all_marks || entry->with_disks;
    st->last.with_claims = has_all_marks || entry->with_claims;
    st->last.with_reserves = has_all_marks || entry->with_reserves;
    /* The two other marks last, and the entry that raised the version had them. */
    st->has_large_tables = st->has_large_tables || entry->with_large_tables;
}

void old_rules_accept(struct state *st, const Skein__Entry *entry)
{
    if (entry->with_stopped_vms && !st->records_stopped_vms) {
        state_0_7_inherit_stopped_vms(st);
        st->records_stopped_vms = true;
    }
}

int old_rules_check_lock(const struct state *st, const struct plan_body *body, struct err *err)
{
    if (st->last.with_claims || work_of(body)->never_waits)
        return 0;
    FOR_EACH_PLAN (other, st) {
        if (!plan_state_running(other->state))
            continue;
        for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++)
            if (plan_body_next_of_subject(other->body, m, NULL) != NULL &&
                !start_request_may_await_power_action(body, m))
                return claim_check((struct claim){other, m}, err);
    }
    return 0;
}
