#include "agent/core/api/arrivals.h"

#include "agent/core/api/api_priv.h"
#include "agent/core/plan/plan.h"
#include "agent/core/term/term.h"
#include "proto/json_read.h"

#define POLL_MS 1000 /* a report can rest on a poll that began this much earlier */

/* Returns true if a VM has started after its host's last report, which shows it as shut off. */
static bool has_unreported_start(const struct api_context *c, const struct plan_item *item)
{
    const struct view_host *host = view_find(c->view, item->move->to);
    if (item->move->type == PLAN_MIGRATE || host == NULL ||
        plan_item_state(item) != SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
        return false;
    struct moment now = c->step->now;
    msec ended_at = (msec)item->report->ended_at_ms;
    msec reported_at = now.wall - (now.mono - host->detail_mono);
    return is_within(now.wall, ended_at, LEADER_SEEN_MS) && reported_at - POLL_MS < ended_at;
}

/* Returns true if the action brings a VM that its destination does not report yet. */
static bool brings_vm(const struct api_context *c, const struct plan *p,
                      const struct plan_item *item)
{
    const struct plan_move *m = item->move;
    bool adds_vm = m->type == PLAN_MIGRATE || m->type == PLAN_START || m->type == PLAN_RESUME;
    bool may_run = plan_item_live(item) || has_unreported_start(c, item);
    bool has_just_migrated = plan_state_running(p->state) && term_has_just_migrated(c->step, item);
    if (!adds_vm || !(may_run || has_just_migrated))
        return false;
    const Skein__VmDetail *vm = view_vm_on(c->view, m->to, m->uuid);
    if (vm == NULL || vm->state == SKEIN__VM_STATE__VM_INCOMING)
        return true;
    /* A VM that is off has arrived only after an offline migration has ended. */
    bool is_off =
        vm->state == SKEIN__VM_STATE__VM_STOPPED || vm->state == SKEIN__VM_STATE__VM_CRASHED;
    return is_off && may_run;
}

static void add_arrival(json_t *list, const char *name, const char *uuid, const char *host)
{
    JSON_EACH (known, list)
        if (json_path_equals(known, "uuid", uuid) && json_path_equals(known, "host", host))
            return;
    json_array_append_new(list,
                          json_pack("{s:s, s:s, s:s}", "vm", name, "uuid", uuid, "host", host));
}

static void add_planned_arrivals(const struct api_context *c, const struct plan *p,
                                 const char *host, json_t *list)
{
    for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
        const struct plan_move *m = item->move;
        if ((host == NULL || text_is(m->to, host)) && brings_vm(c, p, item))
            add_arrival(list, m->vm, m->uuid, m->to);
    }
}

/* These include the migrations that a user or a VM manager has started without Skein. */
static void add_reported_arrivals(json_t *list, const struct view_host *host)
{
    for (size_t i = 0; i < host->n_incoming; i++) {
        const Skein__VmDetail *vm = host->incoming[i];
        add_arrival(list, vm->name != NULL ? vm->name : vm->uuid, vm->uuid, host->name);
    }
}

json_t *api_list_arrivals(const struct api_context *c, const char *host)
{
    json_t *list = json_array();
    /* A plan can end before the hosts have reported the VMs that it has started. */
    FOR_EACH_PLAN (p, c->state)
        if (plan_state_running(p->state) ||
            is_within(c->step->now.wall, p->changed_at, LEADER_SEEN_MS))
            add_planned_arrivals(c, p, host, list);
    /* The last report of a failed host would show its incoming VM forever. */
    FOR_EACH_VIEW_HOST (each, c->view)
        if ((host == NULL || text_is(each->name, host)) && view_reachable(each))
            add_reported_arrivals(list, each);
    return list;
}
