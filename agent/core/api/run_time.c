#include "agent/core/api/run_time.h"

#include "agent/core/api/desired.h"
#include "agent/core/orders/tags.h"
#include "agent/core/progress/progress.h"
#include "agent/core/state/desired.h"
#include "planner/core/model/power_policies.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define MINUTE_MS 60000
#define HOUR_MS 3600000

/* Returns the duration of skein vm start --for, or 0. */
static uint64_t get_requested_ms(const struct plan *plan)
{
    uint64_t ms = 0;
    for (size_t i = 0; i < plan->n_votes; i++)
        if (plan->votes[i]->run_for_ms != 0)
            ms = plan->votes[i]->run_for_ms;
    return ms;
}

/* Returns a new list of the policies that are on, and may stop the VM. */
static json_t *list_stopping_policies(const struct api_context *c, const Skein__VmDetail *vm)
{
    json_t *names = json_array();
    struct power_policies allowed;
    power_policies_parse(tags_get_for_vm(state_settings(c->state), vm, TAG_POWER_POLICY), &allowed);
    for (size_t i = 0; i < allowed.n; i++)
        if (library_is_on(state_library(c->state), allowed.names[i]))
            json_array_append_new(names, api_text(allowed.names[i]));
    return names;
}

/* A policy announces the time of a stop only for a VM that runs. The caller frees the text. */
static char *predict(const struct api_context *c, const struct plan *plan,
                     const Skein__VmDetail *vm)
{
    unsigned long long ms = get_requested_ms(plan);
    _cleanup_json_ json_t *policies = list_stopping_policies(c, vm);
    if (json_array_size(policies) == 0)
        return xstrdup("runs until it is shut down, because no policy may stop it");
    if (ms > 0 && ms % HOUR_MS == 0)
        return xasprintf("runs for at least %llu h", ms / HOUR_MS);
    if (ms > 0 && ms % MINUTE_MS == 0)
        return xasprintf("runs for at least %llu min", ms / MINUTE_MS);
    if (ms > 0)
        return xasprintf("runs for at least %llu s", ms / 1000);
    _cleanup_(freep) char *names = json_join(policies, " or ");
    return xasprintf("runs until the next stop by policy %s", names);
}

/* Returns what the VM's desired state says after a user's start, or NULL. The caller frees it. */
static char *read_back(const struct api_context *c, const struct api_schedules *schedules,
                       const char *uuid)
{
    const Skein__VmRecord *record = ha_vm(state_ha(c->state), uuid);
    _cleanup_json_ json_t *vm = json_object();
    if (record == NULL || ha_vm_is_down(record))
        return NULL;
    api_put_desired(c, schedules, record, vm);
    const char *message = text_at(vm, "desired.next.message");
    if (message == NULL || !json_path_equals(vm, "desired.source", "user"))
        return NULL;
    return xstrdup(message);
}

/* Returns a new object that maps each statement to the names of the VMs for which it holds. */
static json_t *group_starts(const struct api_context *c, const struct plan *plan)
{
    _cleanup_(api_schedules_done) struct api_schedules schedules = api_get_schedules(c);
    json_t *groups = json_object();
    for (const struct plan_item *i = plan->items; i < plan->items + plan->body->n_moves; i++) {
        const Skein__VmDetail *vm = view_vm(c->view, or_empty(i->move->uuid), NULL);
        bool has_started = plan_item_state(i) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED;
        if (i->move->type != PLAN_START || vm == NULL)
            continue;
        _cleanup_(freep) char *text = has_started ? read_back(c, &schedules, vm->uuid) : NULL;
        if (text == NULL)
            text = predict(c, plan, vm);
        json_array_append_new(json_put_array(groups, text), api_text(i->move->vm));
    }
    return groups;
}

void run_time_add_effects(const struct api_context *c, const struct plan *plan, json_t *effects)
{
    if (work_kind_of(plan->body) != WORK_USER)
        return;
    _cleanup_json_ json_t *groups = group_starts(c, plan);
    JSON_EACH_MEMBER (text, vms, groups) {
        struct progress_names names = {0};
        JSON_EACH (name, vms)
            progress_add_name(&names, json_string_value(name));
        json_t *message = json_sprintf("%s%s %s", names.n > 1 ? "each of " : "", names.text, text);
        json_array_append_new(effects,
                              json_pack("{s:s, s:o?}", "code", "runs-until", "message", message));
    }
}
