#include "agent/core/progress/arrivals.h"

#include "agent/core/arbiter/arbiter.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/plan/plan.h"
#include "agent/core/term/term.h"
#include "proto/json_read.h"

/* A newer list of the host's VMs normally ends the wait. This limit covers a clock that was set
 * back. A host that cannot list its VMs for this long reports that its hypervisor is busy. */
#define UNLISTED_MAX_MS 300000

/* Returns true if the action has succeeded since its destination last began to list its VMs. */
static bool has_unlisted_result(const struct step *s, const struct view *view,
                                const struct plan_item *item)
{
    if (plan_item_state(item) != SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
        return false;
    const struct view_host *host = view_find(view, item->move->to);
    if (host == NULL || !view_reachable(host))
        return false; /* the inventory answers for such a host */
    msec ended_at = (msec)item->report->ended_at_ms;
    if (!is_within(s->now.wall, ended_at, UNLISTED_MAX_MS))
        return false;
    return !reports_has_listed_vms(host, reports_since_wall(s, ended_at));
}

/* Returns true if the action brings a VM that its destination does not report yet. */
static bool brings_vm(const struct step *s, const struct view *view, const struct plan *p,
                      const struct plan_item *item)
{
    const struct plan_move *m = item->move;
    bool adds_vm = m->type == PLAN_MIGRATE || m->type == PLAN_START || m->type == PLAN_RESUME;
    bool is_live = plan_item_live(item);
    bool is_unlisted = has_unlisted_result(s, view, item);
    /* The source's clock dates the end of a migration, and may be behind the destination's. */
    bool has_just_migrated = plan_state_running(p->state) && term_has_just_migrated(s, item);
    if (!adds_vm || !(is_live || is_unlisted || has_just_migrated))
        return false;
    const Skein__VmDetail *vm = NULL;
    if (reports_find_vm(view_find(view, m->to), s, m->uuid, REPORTS_ANY_TIME, &vm) != TRI_YES)
        return true;
    if (vm->state == SKEIN__VM_STATE__VM_INCOMING)
        return true;
    /* An outdated list can show the VM as off, for example from a leftover definition. */
    bool is_off =
        vm->state == SKEIN__VM_STATE__VM_STOPPED || vm->state == SKEIN__VM_STATE__VM_CRASHED;
    return is_off && (is_live || is_unlisted);
}

static void add_arrival(json_t *list, const char *name, const char *uuid, const char *host)
{
    JSON_EACH (known, list)
        if (json_path_equals(known, "uuid", uuid) && json_path_equals(known, "host", host))
            return;
    json_array_append_new(list,
                          json_pack("{s:s, s:s, s:s}", "vm", name, "uuid", uuid, "host", host));
}

static void add_planned_arrivals(const struct step *s, const struct view *view,
                                 const struct plan *p, const char *host, json_t *list)
{
    for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
        const struct plan_move *m = item->move;
        if ((host == NULL || text_is(m->to, host)) && brings_vm(s, view, p, item))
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

json_t *arrivals_list(const struct step *s, const struct view *view, const struct state *state,
                      const char *host)
{
    json_t *list = json_array();
    /* A plan can end before the hosts have reported the VMs that it has started or moved. */
    FOR_EACH_PLAN (p, state)
        if (plan_state_running(p->state) || is_within(s->now.wall, p->changed_at, UNLISTED_MAX_MS))
            add_planned_arrivals(s, view, p, host, list);
    /* The last report of a failed host would show its incoming VM forever. */
    FOR_EACH_VIEW_HOST (each, view)
        if ((host == NULL || text_is(each->name, host)) && view_reachable(each))
            add_reported_arrivals(list, each);
    return list;
}
