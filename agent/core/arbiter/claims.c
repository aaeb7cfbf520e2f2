#include "agent/core/arbiter/claims.h"

#include "agent/core/arbiter/shutdowns.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/orders/start_request.h"
#include "agent/core/state/backoff.h"
#include "proto/json_write.h"

#define REPORT_DELAY_MS 6000 /* two observation periods of a host */

static bool is_unreachable(const struct arbiter *a, const char *name)
{
    const struct view_host *host = view_find(a->view, name);
    return strcmp(name, a->s->conf->host) != 0 && (host == NULL || !view_reachable(host));
}

bool claims_plan_awaits_hosts(const struct arbiter *a, const struct plan *p)
{
    const struct plan_move *waiting = NULL;
    for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
        const struct plan_move *m = item->move;
        if (plan_action_ended(plan_item_state(item)))
            continue;
        if (waiting != NULL && m->step > waiting->step)
            break;
        bool lacks_host = is_unreachable(a, m->from) || is_unreachable(a, m->to);
        if (m->type != PLAN_MIGRATE || !lacks_host)
            return false;
        waiting = m;
    }
    return waiting != NULL;
}

/* Returns false if the plan starts nothing for now, so that other work may use its VMs. */
static bool can_proceed(const struct arbiter *a, const struct plan *p)
{
    struct err ignored;
    return p->state == SKEIN__PLAN_STATE__PLAN_ONGOING && !claims_plan_awaits_hosts(a, p) &&
           state_gate_when(a->state, p, a->s->now.wall, &ignored) == 0 &&
           breaker_check(a->state, work_kind_of(p->body), a->s->now.wall, &ignored) == 0;
}

static bool is_unstarted(const struct plan_item *item)
{
    return plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_PENDING;
}

bool claims_awaits_source_report(const struct arbiter *a, const struct plan_item *item)
{
    const struct plan_move *m = item->move;
    if (m->type != PLAN_MIGRATE || plan_item_state(item) != SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
        return false;
    return is_within(a->s->now.wall, (msec)item->report->ended_at_ms, REPORT_DELAY_MS) &&
           reports_has_vm(view_find(a->view, m->from), a->s, m->uuid, REPORTS_ANY_TIME) != TRI_NO;
}

static bool has_open_action(const struct plan *p, const struct plan_move *subject,
                            bool counts_unstarted)
{
    FOR_EACH_ITEM_OF_SUBJECT (item, p, subject)
        if (plan_item_live(item) || (counts_unstarted && is_unstarted(item)))
            return true;
    return false;
}

bool claims_may_follow_power_action(const struct arbiter *a, const struct plan_body *body,
                                    const struct plan_move *move, const struct plan *other)
{
    if (start_request_may_await_power_action(body, move))
        return true;
    bool is_necessary = body->policy[0] != '\0' && !work_of(body)->is_preference;
    if (!is_necessary || !plan_move_is_power(move))
        return false;
    return move->type == PLAN_WAKE ||
           arbiter_get_priority(a, body) < arbiter_get_priority(a, other->body);
}

struct claim claims_find_against_plan(const struct arbiter *a, const struct plan_body *body)
{
    if (work_of(body)->never_waits)
        return (struct claim){0};
    unsigned priority = arbiter_get_priority(a, body);
    FOR_EACH_PLAN (other, a->state) {
        if (!plan_state_running(other->state))
            continue;
        bool proceeds = can_proceed(a, other);
        bool goes_first = arbiter_get_priority(a, other->body) <= priority;
        for (const struct plan_move *m = body->moves; m < body->moves + body->n_moves; m++) {
            bool must_wait = goes_first;
            if (plan_move_is_power(m))
                must_wait = !claims_may_follow_power_action(a, body, m, other);
            if (must_wait && has_open_action(other, m, proceeds))
                return (struct claim){other, m};
        }
    }
    return (struct claim){0};
}

static bool precedes(const struct arbiter *a, const struct plan *other, bool is_older,
                     const struct plan *p)
{
    unsigned theirs = arbiter_get_priority(a, other->body), own = arbiter_get_priority(a, p->body);
    bool goes_first = theirs < own || (theirs == own && is_older);
    return goes_first && can_proceed(a, other);
}

struct claim claims_find_against_action(const struct arbiter *a, const struct plan *p,
                                        const struct plan_move *move)
{
    /* Validation orders the wake-ups of running plans (planning/needed.h). */
    if (work_of(p->body)->never_waits || move->type == PLAN_WAKE)
        return (struct claim){0};
    bool is_older = true;
    FOR_EACH_PLAN (other, a->state) {
        if (other == p)
            is_older = false;
        if (other == p || !plan_state_running(other->state))
            continue;
        FOR_EACH_ITEM_OF_SUBJECT (item, other, move) {
            bool is_under_way = plan_item_live(item) || claims_awaits_source_report(a, item);
            if (is_under_way || (is_unstarted(item) && precedes(a, other, is_older, p)))
                return (struct claim){other, move};
        }
    }
    return (struct claim){0};
}

bool claims_bind_capacity(const struct arbiter *a, const struct plan *p, unsigned priority)
{
    if (plan_state_ended(p->state))
        return false;
    if (plan_state_waits(p->state) && work_of(p->body)->is_preference)
        return false;
    return arbiter_get_priority(a, p->body) <= priority;
}

void claims_keep_vms(struct fleet_model *fleet, const struct plan *p, json_t *uuids)
{
    if (json_array_size(uuids) == 0) {
        json_decref(uuids);
        return;
    }
    json_t *rules = json_object_get(fleet->terms, "rules");
    if (rules == NULL)
        rules = json_put_array(fleet->terms, "rules");
    /* One plan can need several rules, and their names must differ. */
    json_t *name = json_sprintf(MODEL_CLAIM "%s/%zu", p->body->id, json_array_size(rules));
    json_array_append_new(rules, json_pack("{s:o, s:s, s:s, s:o}", "name", name, "type", "keep",
                                           "enforcement", "must", "vms", uuids));
}

static bool has_lingering_shutdown(const struct arbiter *a, const struct plan *p,
                                   const struct plan_move *subject)
{
    FOR_EACH_ITEM_OF_SUBJECT (item, p, subject)
        if (shutdown_lingers(item, a->s->now.wall))
            return true;
    return false;
}

json_t *claims_list_vms(const struct arbiter *a, const struct plan *p, unsigned priority)
{
    if (!plan_state_running(p->state))
        return NULL;
    bool is_less_urgent = arbiter_get_priority(a, p->body) > priority;
    bool goes_first = !is_less_urgent && can_proceed(a, p);
    json_t *uuids = json_array();
    for (const struct plan_move *m = p->body->moves; m < p->body->moves + p->body->n_moves; m++) {
        if (plan_move_is_power(m) || plan_body_next_of_subject(p->body, m, NULL) != m)
            continue;
        if (m->type == PLAN_PREPARE_COPY)
            continue;
        if (is_less_urgent && has_lingering_shutdown(a, p, m))
            continue;
        if (has_open_action(p, m, goes_first))
            json_array_append_new(uuids, json_string(m->uuid));
    }
    return uuids;
}

void claims_mark_fleet(const struct arbiter *a, unsigned priority, struct fleet_model *fleet)
{
    FOR_EACH_PLAN (p, a->state)
        claims_keep_vms(fleet, p, claims_list_vms(a, p, priority));
}
