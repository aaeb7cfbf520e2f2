/* needs/recover_attempts.c - derives constraints on a VM's restart from earlier attempts. */
#include "agent/core/ha/desired.h"
#include "agent/core/ha/failures.h"
#include "agent/core/needs/recover_priv.h"
#include "agent/core/state/starts.h"
#include "proto/base/sorted.h"

#define AVOID_FIRST_MS 2000 /* doubles with each failure of a VM on the same host */
#define AVOID_DOUBLINGS 6

static int by_uuid_and_time(const void *a, const void *b)
{
    const struct recovery_attempt *x = a, *y = b;
    int order = strcmp(x->item->move->uuid, y->item->move->uuid);
    return order != 0 ? order : (x->ended > y->ended) - (x->ended < y->ended);
}

/* Returns when the action ended. If the time that the destination reported is implausible, returns
 * the time of the plan's last state change instead. */
static msec end_of(const struct recovery_round *r, const struct plan *p,
                   const struct plan_item *item)
{
    msec reported = item->report != NULL ? (msec)item->report->ended_at_ms : 0;
    msec latest = plan_state_ended(p->state) ? p->changed_at : r->s->now.wall;
    return reported >= p->made_at && reported <= latest ? reported : p->changed_at;
}

void recovery_collect_restart_attempts(struct recovery_round *r)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, r->state) {
        for (size_t k = 0; work_kind_of(p->body) == WORK_RECOVERY && k < p->body->n_moves; k++) {
            const struct plan_item *item = &p->items[k];
            ARRAY_RESERVE(r->attempts, r->cap_attempts, r->n_attempts + 1);
            r->attempts[r->n_attempts++] = (struct recovery_attempt){
                .item = item,
                .open = !plan_state_ended(p->state) && !plan_action_ended(plan_item_state(item)),
                .planned = p->made_at,
                .ended = end_of(r, p, item)};
        }
    }
    ARRAY_SORT(r->attempts, r->n_attempts, by_uuid_and_time);
}

size_t recovery_find_vm_restart_attempts(const struct recovery_round *r, const char *uuid,
                                         size_t *ret)
{
    size_t low = LOWER_BOUND(i, r->n_attempts, strcmp(r->attempts[i].item->move->uuid, uuid) < 0);
    size_t high = low;
    while (high < r->n_attempts && strcmp(r->attempts[high].item->move->uuid, uuid) == 0)
        high++;
    *ret = low;
    return high;
}

bool recovery_vm_needs_restart(const struct recovery_round *r, const Skein__VmRecord *vm)
{
    if (state_choose_start_method(r->state, vm, r->s->now.wall) != START_METHOD_RECOVERY)
        return false;
    for (size_t i, end = recovery_find_vm_restart_attempts(r, vm->uuid, &i); i < end; i++)
        if (r->attempts[i].open)
            return false;
    return true;
}

/* A request resets the attempts. For example, a cluster start follows the starts that the shutdown
 * refused. The leader cancels some of those before they have a permit. */
static bool precedes_request(const struct recovery_round *r, const struct recovery_attempt *a,
                             const Skein__VmRecord *vm)
{
    if (vm->n_interruptions == 0)
        return false;
    const Skein__VmInterruption *last = vm->interruptions[vm->n_interruptions - 1];
    bool is_requested = last->proof == HA_PROOF(REQUEST) && (msec)last->at_ms <= r->s->now.wall;
    return is_requested && a->planned < (msec)last->at_ms;
}

/* An attempt that a leader change has voided says nothing about its host. */
static bool counts_as_failure(const struct recovery_round *r, const struct recovery_attempt *a,
                              const Skein__VmRecord *vm)
{
    const Skein__ActionReport *report = a->item->report;
    bool is_stale =
        report != NULL && report->code != NULL && err_from_name(report->code) == ERR_STALE;
    bool is_of_this_term =
        a->item->permit != NULL && a->item->permit->term == r->needs->term->number;
    return a->item->move->down_since == (msec)vm->down_since_ms && (!is_stale || is_of_this_term);
}

bool recovery_time_is_recent(const struct recovery_round *r, msec at, msec period)
{
    return at <= r->s->now.wall && r->s->now.wall - at < period;
}

json_t *recovery_list_hosts_to_avoid(const struct recovery_round *r, const Skein__VmRecord *vm)
{
    json_t *hosts = json_object();
    _cleanup_json_ json_t *failures = json_object();
    /* Avoid the host on which the VM keeps crashing, but only for a limited time. */
    if (ha_vm_is_down_after_crash(vm) &&
        vm->n_crashes_ms > ha_read_vm_failure_settings(state_settings(r->state)).crash_restarts &&
        recovery_time_is_recent(r, (msec)vm->down_since_ms,
                                (msec)AVOID_FIRST_MS << AVOID_DOUBLINGS))
        json_object_set_new(hosts, vm->host,
                            json_sprintf("the VM has crashed %zu times within an hour, last on %s",
                                         vm->n_crashes_ms, vm->host));
    for (size_t i, end = recovery_find_vm_restart_attempts(r, vm->uuid, &i); i < end; i++) {
        const struct recovery_attempt *a = &r->attempts[i];
        const Skein__ActionReport *report = a->item->report;
        const char *host = a->item->move->to;
        if (!counts_as_failure(r, a, vm) || precedes_request(r, a, vm))
            continue;
        json_int_t before = json_integer_value(json_object_get(failures, host));
        if (report != NULL && report->code != NULL &&
            err_from_name(report->code) == ERR_INCOMPATIBLE)
            before =
                MAX(before, (json_int_t)AVOID_DOUBLINGS - 1); /* only an operator can fix that */
        json_object_set_new(failures, host, json_integer(before + 1));
        if (recovery_time_is_recent(r, a->ended,
                                    (msec)AVOID_FIRST_MS << MIN(before, AVOID_DOUBLINGS)))
            json_object_set_new(hosts, host,
                                json_sprintf("the last start on %s failed: %s", host,
                                             report != NULL && report->message != NULL
                                                 ? report->message
                                                 : "its plan ended"));
    }
    return hosts;
}

json_t *recovery_format_restart_reason(const struct recovery_round *r, const Skein__VmRecord *vm)
{
    const Skein__VmInterruption *last =
        vm->n_interruptions > 0 ? vm->interruptions[vm->n_interruptions - 1] : NULL;
    const char *host = last != NULL ? last->host : vm->host;
    const Skein__HostRecord *h = ha_host(state_ha(r->state), host);
    const char *by = h != NULL && h->proof != NULL && h->proof->by != NULL ? h->proof->by : "?";
    Skein__ProofKind proof = last != NULL ? last->proof : HA_PROOF(REQUEST);
    if (ha_vm_is_down_after_crash(vm))
        return json_sprintf("%s reported that the VM has crashed", vm->host);
    if (last == NULL)
        return json_sprintf("the VM was interrupted on %s, and no host holds it", host);
    if (proof == HA_PROOF(REBOOT))
        return json_sprintf("%s reported that it has rebooted and does not run the VM", host);
    if (proof == HA_PROOF(OPERATOR))
        return json_sprintf("%s confirmed that %s is powered off", by, host);
    if (proof == HA_PROOF(FENCE))
        return json_sprintf("%s verified with a fence device that %s is fenced", by, host);
    if (proof == HA_PROOF(LEASE))
        return json_sprintf("%s is lost, and a storage lease guards the VM", host);
    if (vm->desired != NULL && vm->desired->source != DECIDED_BY(USER))
        return json_string("the VM is due to start again, and no host holds it");
    return json_string("an operator requested the restart, and no host holds the VM");
}
