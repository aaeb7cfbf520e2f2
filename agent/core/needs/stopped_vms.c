#include "agent/core/needs/stopped_vms.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/state/hosts.h"
#include "agent/core/state/stopped_vms.h"
#include "proto/plan_classes.h"

#define PRODUCER "start"
#define FORGET_KEY "stopped VMs"
#define FORGET_MAX 500   /* records in one log entry */
#define REQUEST_MAX 1000 /* VMs; the worker skips those that cannot start */
/* A guest that has not followed the request to shut down may still do so within this time. */
#define LATE_SHUTDOWN_MS (15 * (msec)60000)
#define RETRY_MS 10000
#define RETRY_MS_PER_HOST 30 /* a snapshot costs more in a large cluster */

/* ---- obsolete records ---- */

static bool is_obsolete(const struct needs_pass *pass, const Skein__StoppedVm *record)
{
    const struct view_host *host = NULL;
    if (term_is_recent(pass->s, (msec)record->changed_ms, record->confirmed ? 0 : LATE_SHUTDOWN_MS))
        return false;
    const Skein__VmDetail *vm = view_vm(pass->view, record->uuid, &host);
    if (vm != NULL)
        return vm->state == SKEIN__VM_STATE__VM_RUNNING && reports_are_current(host, pass->s);
    if (state_host_is_removed(pass->state, record->host))
        return true;
    /* The inventory also knows the VMs of hosts that are off, and of migrations under way. */
    return ha_vm(state_ha(pass->state), record->uuid) == NULL &&
           reports_are_current(view_find(pass->view, record->host), pass->s);
}

static void forget_obsolete_records(struct needs_pass *pass)
{
    Skein__StoppedVm *const *records, *obsolete[FORGET_MAX];
    Skein__StoppedVms list = SKEIN__STOPPED_VMS__INIT;
    struct term *term = pass->needs->term;
    if (term_is_busy(term, FORGET_KEY))
        return;
    size_t n = stopped_vms_list(pass->state, &records);
    for (size_t i = 0; i < n && list.n_vms < FORGET_MAX; i++)
        if (is_obsolete(pass, records[i]))
            obsolete[list.n_vms++] = records[i];
    list.vms = obsolete;
    if (list.n_vms > 0)
        term_propose(term, pass->s, FORGET_KEY,
                     LEADER_ENTRY(FORGET_STOPPED_VMS, forget_stopped_vms, &list));
}

/* ---- starts ---- */

static bool awaits_start(const struct needs_pass *pass, const Skein__StoppedVm *record)
{
    const struct view_host *host;
    if (!stopped_vm_is_due(pass->state, record))
        return false;
    const Skein__VmDetail *vm = view_vm(pass->view, record->uuid, &host);
    /* The last list of a failed host can still show the VM from before its restart elsewhere. */
    if (vm != NULL && vm->state != SKEIN__VM_STATE__VM_STOPPED && view_reachable(host))
        return false;
    return pass->s->now.wall >= stopped_vm_get_retry_time(pass->state, record);
}

/* The hosts need a moment to report what the last plan has done. */
static bool has_recent_plan(const struct needs_pass *pass)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, pass->state)
        if (work_kind_of(p->body) == WORK_START)
            return !plan_state_ended(p->state) || term_is_recent(pass->s, p->changed_at, 0);
    return false;
}

static json_t *make_request(const struct needs_pass *pass)
{
    Skein__StoppedVm *const *records;
    json_t *vms = json_array(), *reason = NULL;
    size_t n = stopped_vms_list(pass->state, &records);
    for (size_t i = 0; i < n && json_array_size(vms) < REQUEST_MAX; i++) {
        if (!awaits_start(pass, records[i]))
            continue;
        json_array_append_new(vms, json_string(records[i]->uuid));
        if (reason != NULL)
            continue;
        if (stopped_vm_get_policy(records[i]) != NULL)
            reason =
                json_sprintf("policy %s is no longer on, so the VMs that it stopped start again",
                             records[i]->by);
        else
            reason =
                json_sprintf("the drain of %s has ended, so the VMs that it stopped start again",
                             records[i]->by);
    }
    return json_pack("{s:s, s:s, s:o, s:o*}", "kind", "start", "class", PLAN_CLASS_START, "vms",
                     vms, "reason", reason);
}

static msec plan_starts(struct needs_pass *pass, const struct need *need)
{
    if (!needs_can_plan_request(pass) || has_recent_plan(pass))
        return NEED_KEEPS_TURN;
    needs_plan_request(pass, need, "planner", make_request(pass));
    return timer_period(&pass->s->now, RETRY_MS) + (msec)view_count(pass->view) * RETRY_MS_PER_HOST;
}

void needs_state_stopped_vms(struct needs_pass *pass)
{
    static const struct producer producer = {PRODUCER, plan_starts};
    Skein__StoppedVm *const *records;
    bool is_needed = false;
    if (!pass->can_plan)
        return;
    forget_obsolete_records(pass);
    for (size_t i = stopped_vms_list(pass->state, &records); i-- > 0 && !is_needed;)
        is_needed = awaits_start(pass, records[i]);
    if (is_needed)
        need_queue_state(&pass->needs->queue, &producer, WORK_START, NULL, NULL);
    else
        free(TAKE_PTR(pass->needs->start_obstacle));
}

void needs_note_start_obstacle(struct needs *needs, const char *obstacle)
{
    if (strcmp(needs->requests.scope, PRODUCER) == 0)
        replace_copy(&needs->start_obstacle, obstacle);
}
