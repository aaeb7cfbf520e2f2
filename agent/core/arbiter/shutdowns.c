#include "agent/core/arbiter/shutdowns.h"

#include "proto/base/cause.h"
#include "proto/base/texts.h"
#include "proto/json_write.h"

#define LINGER_MS 30000 /* most guests are off by then */
#define REPORT_MS (2 * (msec)60000)
/* Each request counts against the standing order's hourly limit, which the other VMs need. */
#define PAUSE_MS (30 * (msec)60000)

static bool has_run_for(const struct plan_item *item, msec wall, msec duration)
{
    if (item->move->type != PLAN_SHUTDOWN || item->permit == NULL)
        return false;
    return plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_RUNNING &&
           !is_within(wall, (msec)item->permit->issued_at_ms, duration);
}

static bool has_timed_out_within(const struct plan_item *item, msec wall, msec span)
{
    if (plan_item_state(item) != SKEIN__ACTION_STATE__ACTION_FAILED)
        return false;
    return text_is(item->report->cause, CAUSE_SHUTDOWN_IGNORED) &&
           is_within(wall, (msec)item->report->ended_at_ms, span);
}

bool shutdown_lingers(const struct plan_item *item, msec wall)
{
    return has_run_for(item, wall, LINGER_MS);
}

bool shutdown_plan_lingers(const struct plan *p, msec wall)
{
    bool has_open_action = false;
    for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
        if (plan_action_ended(plan_item_state(item)))
            continue;
        if (!shutdown_lingers(item, wall))
            return false;
        has_open_action = true;
    }
    return has_open_action;
}

static bool is_unstarted(const struct plan_item *item)
{
    return plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_PENDING;
}

static bool delays_later_step(const struct plan *p, const struct plan_move *shutdown)
{
    for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++)
        if (item->move->step > shutdown->step && is_unstarted(item))
            return true;
    return false;
}

bool shutdown_must_give_way(const struct arbiter *a, const struct plan *p,
                            const struct plan_item *item)
{
    if (!shutdown_lingers(item, a->s->now.wall))
        return false;
    if (p->state == SKEIN__PLAN_STATE__PLAN_ONGOING && delays_later_step(p, item->move))
        return true;
    unsigned priority = arbiter_get_priority(a, p->body);
    FOR_EACH_PLAN (other, a->state) {
        if (other->state != SKEIN__PLAN_STATE__PLAN_ONGOING ||
            arbiter_get_priority(a, other->body) >= priority)
            continue;
        FOR_EACH_ITEM_OF_SUBJECT (wanted, other, item->move)
            if (is_unstarted(wanted))
                return true;
    }
    return false;
}

bool shutdown_is_ignored(const struct plan_item *item, msec wall)
{
    /* A failure counts until the next request is due to be reported, so the finding is steady. */
    return has_run_for(item, wall, REPORT_MS) ||
           has_timed_out_within(item, wall, PAUSE_MS + 2 * REPORT_MS);
}

static void add_pause(struct fleet_model *fleet, const struct plan_item *item)
{
    const struct plan_move *m = item->move;
    json_t *rules = json_object_get(fleet->terms, "rules");
    if (rules == NULL)
        rules = json_put_array(fleet->terms, "rules");
    json_t *name =
        json_sprintf(MODEL_BACK_OFF "VM %s has ignored the request to shut down, and is "
                                    "asked again at %s",
                     m->uuid, TIME_TEXT(sat_add((msec)item->report->ended_at_ms, PAUSE_MS)));
    json_array_append_new(rules, json_pack("{s:o, s:s, s:s, s:[s]}", "name", name, "type", "keep",
                                           "enforcement", "must", "vms", m->uuid));
}

void shutdown_mark_fleet(const struct arbiter *a, const char *policy, struct fleet_model *fleet)
{
    FOR_EACH_PLAN (p, a->state) {
        if (!p->body->vm_power || p->body->emergency || !text_is(p->body->policy, policy))
            continue;
        for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++)
            if (has_timed_out_within(item, a->s->now.wall, PAUSE_MS) &&
                fleet_find_vm(fleet, item->move->uuid) != NULL)
                add_pause(fleet, item);
    }
}
