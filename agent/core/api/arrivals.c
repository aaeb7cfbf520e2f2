#include "agent/core/api/arrivals.h"

#include "agent/core/api/api_priv.h"
#include "agent/core/plan/plan.h"
#include "agent/core/term/term.h"
#include "proto/json_read.h"

/* Returns true if the action brings a VM that its destination does not report yet. */
static bool brings_vm(const struct api_context *c, const struct plan_item *item)
{
    const struct plan_move *m = item->move;
    bool adds_vm = m->type == PLAN_MIGRATE || m->type == PLAN_START || m->type == PLAN_RESUME;
    bool is_live = plan_item_live(item);
    if (!adds_vm || !(is_live || term_has_just_migrated(c->step, item)))
        return false;
    const Skein__VmDetail *vm = view_vm_on(c->view, m->to, m->uuid);
    if (vm == NULL || vm->state == SKEIN__VM_STATE__VM_INCOMING)
        return true;
    /* A VM that is off has arrived only if the action has ended, as after an offline migration. */
    bool is_off =
        vm->state == SKEIN__VM_STATE__VM_STOPPED || vm->state == SKEIN__VM_STATE__VM_CRASHED;
    return is_off && is_live;
}

static void add_arrival(json_t *list, const char *name, const char *uuid, const char *host)
{
    JSON_EACH (known, list)
        if (json_path_equals(known, "uuid", uuid) && json_path_equals(known, "host", host))
            return;
    json_array_append_new(list,
                          json_pack("{s:s, s:s, s:s}", "vm", name, "uuid", uuid, "host", host));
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
    for (struct running_cursor at = {0}; state_next_running_item(c->state, &at);) {
        const struct plan_move *m = at.item->move;
        if ((host == NULL || text_is(m->to, host)) && brings_vm(c, at.item))
            add_arrival(list, m->vm, m->uuid, m->to);
    }
    /* The last report of a failed host would show its incoming VM forever. */
    FOR_EACH_VIEW_HOST (each, c->view)
        if ((host == NULL || text_is(each->name, host)) && view_reachable(each))
            add_reported_arrivals(list, each);
    return list;
}
