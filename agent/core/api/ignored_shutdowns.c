#include "agent/core/api/ignored_shutdowns.h"

#include "agent/core/arbiter/shutdowns.h"
#include "agent/core/state/desired.h"
#include "proto/canon.h"

#define FINDINGS_MAX 20

/* Returns false if the VM has stopped since the request, even if a user has started it again. */
static bool has_kept_running(const struct state *state, const char *uuid)
{
    const Skein__VmRecord *vm = ha_vm(state_ha(state), uuid);
    if (vm == NULL || vm->state != HA_RECORD(RUNNING))
        return false;
    Skein__DesiredSource source = state_get_desired(state, vm).source;
    return source == DECIDED_BY(POLICY) || source == DECIDED_BY(DRAIN);
}

void api_add_ignored_shutdowns(const struct api_context *c, json_t *health)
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
