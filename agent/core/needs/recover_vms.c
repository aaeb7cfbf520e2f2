/* needs/recover_vms.c - selects the VMs of a recovery round. */
#include "agent/core/fleet/remembered.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/needs/recover_priv.h"
#include "agent/core/state/cluster.h"

#define RETURNING_MS 8000 /* a VM waits this long for its own host */
/* The inventory may mark the VMs of a rebooted host as down this long after the reboot. */
#define UNRECORDED_MS 30000
#define EXPECTED_MS 300000   /* how long capacity is kept for the VMs of an unreachable host */
#define HOME_KEPT_MS 3600000 /* after a VM is down this long, check that it still fits its host */
#define PRIORITY_DEFAULT 50  /* as in the planner's model */

/* Returns NULL if the VM has no usable definition, or if its priority does not exceed `above`. */
static struct restart_vm *add_vm_above(struct recovery_round *r, const Skein__VmRecord *record,
                                       int64_t above)
{
    _cleanup_(decoded_freep) ProtobufCMessage *m = NULL;
    struct err err;
    if (record == NULL || record->definition == NULL ||
        host_signed_reader_peek(&r->reader, record->definition, &skein__vm_definition__descriptor,
                                &m, &err) < 0)
        return NULL;
    struct restart_vm vm = {.record = record, .definition = (Skein__VmDefinition *)m};
    if (vm.definition->vm == NULL || recovery_get_vm_priority(&vm) <= above)
        return NULL;
    vm.definition = arena_copy_message(&r->arena, m);
    return ARRAY_APPEND(r->vms, r->n_vms, r->cap_vms, vm);
}

static struct restart_vm *add_vm(struct recovery_round *r, const Skein__VmRecord *record)
{
    return add_vm_above(r, record, -1);
}

/* A host that has rebooted takes its own VMs back, as it would with autostart. */
static bool can_stay(const struct recovery_round *r, const struct restart_vm *vm)
{
    const char *name = vm->record->host;
    const struct view_host *h = view_find(r->view, name);
    return reports_hypervisor_works(h, r->s) &&
           h->summary->state <= SKEIN__HOST_STATE__HOST_CORDONED &&
           admin_host_state(state_admin(r->state), name) <= SKEIN__HOST_STATE__HOST_CORDONED &&
           !ha_is_lost(ha_host(state_ha(r->state), name)) &&
           json_object_get(vm->excluded, name) == NULL;
}

/* A host's statement can reach the leader before the news that the host is up again. */
static bool home_is_returning(const struct recovery_round *r, const struct restart_vm *vm)
{
    const char *name = vm->record->host;
    const struct view_host *h = view_find(r->view, name);
    bool is_seen = reports_hypervisor_works(h, r->s);
    return !is_seen && h != NULL && !ha_is_lost(ha_host(state_ha(r->state), name)) &&
           json_object_get(vm->excluded, name) == NULL;
}

/* Returns {host: wall time} of the last HA action that placed another host's VM on each host. */
static json_t *list_filled_hosts(const struct recovery_round *r)
{
    json_t *hosts = json_object();
    FOR_EACH_PLAN (p, r->state) {
        for (size_t k = 0; work_of(p->body)->approval == APPROVAL_HA && k < p->body->n_moves; k++) {
            const struct plan_move *m = &p->body->moves[k];
            msec known = json_integer_value(json_object_get(hosts, m->to));
            if (m->type != PLAN_WAKE && !plan_move_restarts_in_place(m))
                json_object_set_new(hosts, m->to, json_integer(MAX(known, p->changed_at)));
        }
    }
    return hosts;
}

/* Returns true if the capacity of the VM's own host must be checked, which is only needed if other
 * VMs may have arrived there since this VM went down. */
static bool must_fit(const struct recovery_round *r, const json_t *filled,
                     const Skein__VmRecord *vm)
{
    const json_t *at = json_object_get(filled, vm->host);
    return (at != NULL && json_integer_value(at) + UNRECORDED_MS >= (msec)vm->down_since_ms) ||
           !recovery_time_is_recent(r, (msec)vm->down_since_ms, HOME_KEPT_MS);
}

void recovery_add_vms_to_restart(struct recovery_round *r)
{
    msec since = r->needs->recovery.returning_since != 0 ? r->needs->recovery.returning_since
                                                         : r->s->now.mono;
    _cleanup_json_ json_t *filled = list_filled_hosts(r);
    r->needs->recovery.returning_since = 0;
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_down_vms(state_ha(r->state), &vms);
    for (size_t i = 0; i < n_vms; i++) {
        Skein__VmRecord *down = vms[i];
        struct restart_vm *vm = recovery_vm_needs_restart(r, down) ? add_vm(r, down) : NULL;
        if (vm == NULL)
            continue;
        vm->excluded = recovery_list_hosts_to_avoid(r, down);
        if (json_object_size(vm->excluded) == 0)
            json_decref(TAKE_PTR(vm->excluded));
        vm->unwanted = json_object_get(r->vetoes, down->uuid);
        if (can_stay(r, vm))
            vm->host = xstrdup(down->host);
        vm->must_fit = must_fit(r, filled, down);
        if (!home_is_returning(r, vm))
            continue;
        r->needs->recovery.returning_since = since;
        /* While the VM's own host is coming back, keep capacity for the VM but do not start it. */
        vm->expected = r->s->now.mono - since < RETURNING_MS;
    }
}

/* Returns true if the VM has started on its destination, which has not listed its VMs since. */
static bool is_started_but_unlisted(const struct recovery_round *r,
                                    const struct recovery_attempt *a, const Skein__VmRecord *record)
{
    const char *to = a->item->move->to;
    if (plan_item_state(a->item) != SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
        return false;
    if (record == NULL || ha_holder(record, to) == NULL)
        return false;
    const struct view_host *host = view_find(r->view, to);
    if (remembered_is_away(host))
        return false; /* the inventory answers for such a host */
    return !reports_has_listed_vms(host, reports_since_wall(r->s, a->ended));
}

void recovery_account_for_starting_vms(struct recovery_round *r)
{
    const char *last = "";
    for (size_t i = 0; i < r->n_attempts; i++) {
        const struct recovery_attempt *a = &r->attempts[i];
        const struct plan_move *m = a->item->move;
        const Skein__VmRecord *record = ha_vm(state_ha(r->state), m->uuid);
        bool is_new = is_started_but_unlisted(r, a, record);
        struct restart_vm *vm =
            (a->open || is_new) && strcmp(m->uuid, last) != 0 && view_find(r->view, m->to) != NULL
                ? add_vm(r, record)
                : NULL;
        if (vm == NULL)
            continue;
        vm->host = xstrdup(m->to);
        vm->planned = true;
        last = m->uuid;
    }
}

json_t *recovery_list_vms_of_cluster_start(const struct recovery_round *r)
{
    json_t *uuids = json_object();
    if (state_get_cluster_shutdown_or_start(r->state) == NULL)
        return uuids;
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_vms(state_ha(r->state), &vms);
    for (size_t i = 0; i < n_vms; i++)
        if (!vms[i]->protect && state_vm_starts_with_cluster(r->state, vms[i]))
            json_object_set_new(uuids, vms[i]->uuid, json_true());
    return uuids;
}

uint32_t recovery_get_vm_priority(const struct restart_vm *vm)
{
    const Skein__VmDetail *detail = vm->definition->vm;
    return detail->has_priority ? detail->priority : PRIORITY_DEFAULT;
}

/* Returns true if the VM is probably down although the inventory does not show that yet, because
 * its host has just rebooted or become unreachable. */
static bool may_be_down(const struct recovery_round *r, const Skein__VmRecord *vm)
{
    const struct view_host *h = view_find(r->view, vm->host);
    bool is_new_leader = r->s->now.mono - r->needs->term->began < EXPECTED_MS;
    if (!remembered_host(h, r->needs->term->conf)) {
        const Skein__VmDetail *seen = NULL;
        if (reports_find_vm(h, r->s, vm->uuid, REPORTS_ANY_TIME, &seen) != TRI_YES)
            return is_new_leader;
        return seen->state == SKEIN__VM_STATE__VM_STOPPED;
    }
    if (h == NULL)
        return is_new_leader;
    msec silence = view_silence(h, r->s->now);
    return !view_agent_was_stopped(h) && (is_new_leader || (silence >= 0 && silence < EXPECTED_MS));
}

/* Recognises a healthy host without looking up each of its VMs. */
static bool runs_all_its_vms(const struct recovery_round *r, const char *host)
{
    const struct view_host *h = view_find(r->view, host);
    Skein__VmRecord *const *records;
    if (remembered_host(h, r->needs->term->conf) ||
        h->n_vms < ha_vms_of(state_ha(r->state), host, &records))
        return false;
    for (size_t i = 0; i < h->n_vms; i++)
        if (!view_vm_is_running(h, i))
            return false;
    return true;
}

static void add_expected_of_host(struct recovery_round *r, const char *host, int64_t above)
{
    if (runs_all_its_vms(r, host))
        return;
    Skein__VmRecord *const *vms = NULL;
    size_t n_vms = ha_vms_of(state_ha(r->state), host, &vms);
    for (size_t i = 0; i < n_vms; i++) {
        Skein__VmRecord *record = vms[i];
        if (!record->protect || record->state != HA_RECORD(RUNNING) || record->n_holders != 1 ||
            strcmp(record->host, host) != 0 || !may_be_down(r, record))
            continue;
        size_t first, end = recovery_find_vm_restart_attempts(r, record->uuid, &first);
        bool is_listed = false; /* the VM is already listed as being started */
        for (size_t k = 0; first < end && k < r->n_vms; k++)
            is_listed = is_listed || strcmp(r->vms[k].record->uuid, record->uuid) == 0;
        struct restart_vm *vm = is_listed ? NULL : add_vm_above(r, record, above);
        if (vm != NULL)
            vm->expected = true;
    }
}

json_t *recovery_list_vms_at_risk(const struct needs *needs, const struct view *view,
                                  const struct state *state)
{
    json_t *uuids = json_object();
    Skein__VmRecord *const *all_vms = NULL;
    size_t n_all_vms = ha_down_vms(state_ha(state), &all_vms);
    for (size_t i = 0; i < n_all_vms; i++)
        if (all_vms[i]->definition != NULL)
            json_object_set_new(uuids, all_vms[i]->uuid, json_true());
    Skein__HostRecord *const *hosts = NULL;
    size_t n_hosts = ha_hosts(state_ha(state), &hosts);
    for (size_t k = 0; k < n_hosts; k++) {
        Skein__HostRecord *host = hosts[k];
        const struct view_host *h = view_find(view, host->host);
        if (strcmp(host->host, needs->term->conf->host) == 0 || (h != NULL && view_reachable(h)))
            continue;
        Skein__VmRecord *const *vms = NULL;
        size_t n_vms = ha_vms_of(state_ha(state), host->host, &vms);
        for (size_t i = 0; i < n_vms; i++) {
            Skein__VmRecord *vm = vms[i];
            if (vm->protect && vm->state == HA_RECORD(RUNNING) && ha_holder(vm, host->host) != NULL)
                json_object_set_new(uuids, vm->uuid, json_true());
        }
    }
    return uuids;
}

void recovery_add_vms_at_risk(struct recovery_round *r, const json_t *uuids)
{
    _cleanup_json_ json_t *missing = json_deep_copy(uuids);
    for (size_t i = 0; i < r->n_vms; i++)
        json_object_del(missing, r->vms[i].record->uuid);
    JSON_EACH_MEMBER (uuid, unused, missing) {
        struct restart_vm *vm = add_vm(r, ha_vm(state_ha(r->state), uuid));
        if (vm != NULL)
            vm->expected = true;
    }
}

static int by_priority(const void *a, const void *b)
{
    const struct restart_vm *x = a, *y = b;
    if (recovery_get_vm_priority(x) != recovery_get_vm_priority(y))
        return recovery_get_vm_priority(x) > recovery_get_vm_priority(y) ? -1 : 1;
    int order = strcmp(x->record->uuid, y->record->uuid);
    return order != 0 ? order : x->planned - y->planned;
}

void recovery_sort_vms_by_priority(struct recovery_round *r)
{
    if (r->n_vms > 1)
        qsort(r->vms, r->n_vms, sizeof *r->vms, by_priority);
}

void recovery_add_vms_of_just_failed_hosts(struct recovery_round *r)
{
    uint32_t lowest = UINT32_MAX;
    for (size_t i = 0; i < r->n_vms; i++)
        if (!r->vms[i].planned && !r->vms[i].expected)
            lowest = MIN(lowest, recovery_get_vm_priority(&r->vms[i]));
    Skein__HostRecord *const *hosts = NULL;
    size_t n_hosts = ha_hosts(state_ha(r->state), &hosts);
    for (size_t k = 0; k < n_hosts; k++)
        add_expected_of_host(r, hosts[k]->host, lowest);
}
