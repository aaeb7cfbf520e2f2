#include "agent/core/api/stopped_vms.h"

#include "agent/core/arbiter/shutdowns.h"
#include "agent/core/needs/needs.h"
#include "agent/core/state/desired.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

#define FINDINGS_MAX 20 /* one failed storage server can keep hundreds of VMs from starting */

/* Returns what keeps the VM from starting, which the caller frees, or NULL. */
static char *find_fault(const Skein__VmRecord *vm, const Skein__DesiredState *stop)
{
    if (vm->missing)
        return xasprintf(
            "it is no longer defined on any host; if it was deleted, run: %s",
            SHELL("skein ha acknowledge %s", shell_choose_vm_name_or_uuid(vm->name, vm->uuid)));
    if (stop->failed_starts > 0)
        return xasprintf("its start has failed: %s", or_empty(stop->failure));
    return NULL;
}

/* Returns false if the VM has stopped since the request, even if a user has started it again. */
static bool has_kept_running(const struct state *state, const char *uuid)
{
    const Skein__VmRecord *vm = ha_vm(state_ha(state), uuid);
    if (vm == NULL || vm->state != HA_RECORD(RUNNING))
        return false;
    Skein__DesiredSource source = state_get_desired(state, vm).source;
    return source == DECIDED_BY(POLICY) || source == DECIDED_BY(DRAIN);
}

static void add_ignored_shutdowns(const struct api_context *c, json_t *health)
{
    _cleanup_json_ json_t *reported = json_object();
    FOR_EACH_PLAN_NEWEST_FIRST (p, c->state)
        for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
            const struct plan_move *m = item->move;
            if (!shutdown_is_ignored(item, c->step->now.wall) ||
                !has_kept_running(c->state, m->uuid))
                continue;
            if (json_object_get(reported, m->uuid) != NULL ||
                json_object_size(reported) == FINDINGS_MAX)
                continue;
            json_object_set_new(reported, m->uuid, json_true());
            _cleanup_(freep) char *text = xasprintf(
                "VM %s still runs, although plan %s has asked it to shut down", m->vm, p->body->id);
            api_add_finding(health, CHECK_SHUTDOWN_IGNORED, m->vm, api_text(text));
        }
}

/* SKEIN_VMS_DOWN names these VMs too, but not why they stay down. */
static void add_failed_restarts(const struct api_context *c, json_t *health)
{
    Skein__VmRecord *const *down;
    size_t n_down = ha_down_vms(state_ha(c->state), &down);
    for (size_t i = 0, n = 0; i < n_down && n < FINDINGS_MAX; i++) {
        if (!desired_awaits_own_host(down[i]))
            continue;
        _cleanup_(freep) char *fault = find_fault(down[i], down[i]->desired);
        if (fault == NULL)
            continue;
        _cleanup_(freep) char *text = xasprintf("VM %s was running when %s failed, and %s",
                                                down[i]->name, down[i]->host, fault);
        api_add_finding(health, CHECK_VM_NOT_STARTED, down[i]->name, api_text(text));
        n++;
    }
}

void api_add_stopped_vm_findings(const struct api_context *c, json_t *health)
{
    add_ignored_shutdowns(c, health);
    add_failed_restarts(c, health);
    struct governed_cursor at = {0};
    for (size_t n = 0; n < FINDINGS_MAX && state_next_governed_vm(c->state, &at);) {
        if (!desired_is_stopped_by_skein(&at.desired))
            continue;
        _cleanup_(freep) char *fault = find_fault(at.vm, &at.desired);
        if (fault == NULL)
            continue;
        _cleanup_(freep) char *text =
            xasprintf("%s %s shut down VM %s, and %s",
                      at.desired.source == DECIDED_BY(POLICY) ? "policy" : "the drain of",
                      at.desired.by, at.vm->name, fault);
        api_add_finding(health, CHECK_VM_NOT_STARTED, at.vm->name, api_text(text));
        n++;
    }
    const char *obstacle = c->duty != NULL ? leader_get_needs(c->duty)->start_obstacle : NULL;
    if (obstacle != NULL)
        api_add_finding(health, CHECK_VM_NOT_STARTED, "", api_text(obstacle));
}
