#include "agent/core/api/plan_impact.h"

#include "agent/core/api/run_time.h"
#include "agent/core/api/warnings.h"
#include "agent/core/fleet/view_thermal.h"
#include "agent/core/model/fleet_thermal.h"
#include "agent/core/progress/progress.h"
#include "proto/canon.h"

/* The VMs and hosts of a plan by what happens to them, so that each fact is stated once. */
enum group {
    MIGRATED,
    STARTED,
    WOKEN,
    PUT_TO_SLEEP,
    WITH_DELETED_FILES,
    STOPPED,
    SUSPENDED,
    WITH_LOSS,
    UNENCRYPTED,
    NOT_RUNNING,
    GROUPS
};

static void sort_action(const json_t *action, struct progress_names *groups)
{
    static const struct {
        const char *type;
        enum group group;
    } types[] = {{"migrate", MIGRATED},     {"start", STARTED},    {"wake", WOKEN},
                 {"standby", PUT_TO_SLEEP}, {"shutdown", STOPPED}, {"suspend", SUSPENDED}};

    const char *name = text_or(action, "vm", text_of(action, "host"));
    for (size_t i = 0; i < ARRAY_SIZE(types); i++)
        if (json_path_equals(action, "type", types[i].type))
            progress_add_name(&groups[types[i].group], name);
    if (json_array_size(json_at(action, "parameters.accept_loss")) > 0)
        progress_add_name(&groups[WITH_LOSS], name);
    if (json_is_false(json_at(action, "parameters.tls")) && text_at(action, "carrier") == NULL)
        progress_add_name(&groups[UNENCRYPTED], name);
    JSON_EACH (file, json_at(action, "files")) {
        if (json_path_is_true(file, "deleted")) {
            progress_add_name(&groups[WITH_DELETED_FILES], name);
            return;
        }
    }
}

static json_t *list_effects(const struct progress_names *groups)
{
    static const struct {
        const char *code, *verb;
    } effects[] = {
        [MIGRATED] = {"migrates", "migrates"},
        [STARTED] = {"starts", "starts"},
        [WOKEN] = {"wakes", "wakes"},
        [PUT_TO_SLEEP] = {"powers-off", "powers off"},
        [WITH_DELETED_FILES] = {"deletes-files",
                                "copies the disks, and then deletes the originals or turns them "
                                "into kept copies, of"},
    };

    json_t *list = json_array();
    for (size_t i = 0; i < ARRAY_SIZE(effects); i++)
        if (groups[i].n > 0)
            json_array_append_new(
                list, json_pack("{s:s, s:o?}", "code", effects[i].code, "message",
                                json_sprintf("the plan %s %s", effects[i].verb, groups[i].text)));
    return list;
}

/* Compares a live migration that has not begun with the fleet as it is now. */
static void check_migration(const struct api_context *c, const struct plan_move *m,
                            struct progress_names *groups, json_t *warnings)
{
    const Skein__VmDetail *vm = view_vm(c->view, m->uuid, NULL);
    if (vm != NULL && vm->state == SKEIN__VM_STATE__VM_STOPPED)
        progress_add_name(&groups[NOT_RUNNING], m->vm);
    const struct view_host *host = view_find(c->view, m->to);
    const struct view_thermal *heat = host != NULL ? view_thermal_of(host, false) : NULL;
    if (heat != NULL && heat->verdict.state >= THERMAL_OVERHEATING)
        api_warn(warnings, WARNING_HOT_DESTINATION, "the destination %s is too hot: %s", m->to,
                 or_empty(heat->verdict.reason));
}

static void add_warnings(const struct progress_names *groups, json_t *warnings)
{
    static const struct {
        enum group group;
        enum api_warning code;
        const char *text;
    } rows[] = {
        {STOPPED, WARNING_STOPS_VMS, "the plan shuts down"},
        {SUSPENDED, WARNING_SUSPENDS_VMS, "the plan suspends"},
        {WITH_LOSS, WARNING_ACCEPTS_LOSS, "the plan accepts the loss of parts of"},
        {UNENCRYPTED, WARNING_NOT_ENCRYPTED, "the plan does not encrypt the migration of"},
        {NOT_RUNNING, WARNING_VM_NOT_RUNNING, "shut off since the plan was made:"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        if (groups[rows[i].group].n > 0)
            api_warn(warnings, rows[i].code, "%s %s", rows[i].text, groups[rows[i].group].text);
}

json_t *plan_impact(const struct api_context *c, const struct plan *plan, const json_t *body)
{
    _cleanup_(freep) struct progress_names *groups = xcalloc(GROUPS, sizeof *groups);
    json_t *warnings = json_array();
    bool waits = !plan_state_ended(plan->state) && !plan_state_running(plan->state);
    int64_t mib = 0, downtime = 0;
    JSON_EACH (step, json_at(body, "steps"))
        JSON_EACH (action, json_at(step, "actions"))
            sort_action(action, groups);
    if (waits)
        fleet_update_thermal(c->view, c->state, c->step);
    for (size_t i = 0; i < plan->body->n_moves; i++) {
        const struct plan_move *m = &plan->body->moves[i];
        mib = sat_add(mib, (int64_t)MIN(m->estimate_mib, (uint64_t)INT64_MAX));
        if (m->type != PLAN_MIGRATE)
            continue;
        downtime = MAX(downtime, (int64_t)m->estimate_downtime_ms);
        if (waits && m->how.mode != MIGRATE_OFFLINE)
            check_migration(c, m, groups, warnings);
    }
    add_warnings(groups, warnings);
    json_t *effects = list_effects(groups);
    if (groups[STARTED].n > 0)
        run_time_add_effects(c, plan, effects);

    /* Nobody knows for how long a VM that is stopped stays down. */
    size_t n_stopped = groups[STOPPED].n + groups[SUSPENDED].n;
    return json_pack("{s:I, s:I, s:I, s:I, s:I, s:o, s:o, s:o}", "actions",
                     (json_int_t)plan->body->n_moves, "steps", (json_int_t)plan->body->n_steps,
                     "mib", (json_int_t)mib, "duration_ms", (json_int_t)plan->body->makespan_ms,
                     "stopped_vms", (json_int_t)n_stopped, "longest_downtime_ms",
                     n_stopped > 0 ? json_null() : json_integer(downtime), "effects", effects,
                     "warnings", warnings);
}
