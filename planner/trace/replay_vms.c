/* replay_vms.c - VMs that start, stop and change their memory use during a replay. */
#include <math.h>

#include "planner/trace/replay_parts.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* What a host has left for further VMs. */
struct capacity {
    double mib, vcpus;
};

static void subtract_vm(struct capacity *left, const struct fleet_vm *vm)
{
    left->mib -= vm->memory_mib;
    left->vcpus -= vm->vcpus;
}

static struct capacity *find_capacities(const struct replay *r)
{
    struct capacity *left = xcalloc((size_t)r->t->n_hosts + 1, sizeof *left);
    for (int h = 0; h < r->t->n_hosts; h++)
        left[h] = (struct capacity){r->hosts[h].capacity_mib, r->hosts[h].capacity_vcpus};
    for (const struct fleet_vm *vm = r->vms; vm < r->vms + r->t->n_vms; vm++)
        if (vm->is_active && vm->host >= 0)
            subtract_vm(&left[vm->host], vm);
    for (const struct fleet_act *a = r->acts; a < r->acts + r->n_acts; a++)
        if (a->type == PLAN_MIGRATE)
            subtract_vm(&left[a->to], &r->vms[a->vm]);
    return left;
}

static bool can_start(const struct replay *r, const struct fleet_vm *vm, int host,
                      struct capacity left)
{
    bool is_in_service = fleet_get_host_state(r, host) == HOST_UP;
    return is_in_service && left.mib >= vm->memory_mib && left.vcpus >= vm->vcpus;
}

static bool is_tied_to_host(const struct fleet_vm *vm)
{
    return json_array_size(json_at(vm->doc, "blockers")) > 0 ||
           json_array_size(json_at(vm->doc, "devices")) > 0 ||
           number_at(vm->doc, "local_disk_mib") > 0;
}

/* Prefers running hosts. Among equals, it prefers the VM's last host, and then free memory. */
static int choose_host(const struct replay *r, const struct fleet_vm *vm,
                       const struct capacity *left)
{
    static const enum fleet_power order[] = {FLEET_ON, FLEET_WAKING, FLEET_STANDBY};

    if (vm->host >= 0 && is_tied_to_host(vm))
        return vm->host;
    for (size_t i = 0; i < ARRAY_SIZE(order); i++) {
        int best = -1;
        for (int h = 0; h < r->t->n_hosts; h++) {
            if (r->hosts[h].power != order[i] || !can_start(r, vm, h, left[h]))
                continue;
            if (h == vm->host)
                return h;
            if (best < 0 || left[h].mib > left[best].mib)
                best = h;
        }
        if (best >= 0)
            return best;
    }
    return vm->host; /* the trace shows that it did run */
}

static void set_active(struct replay *r, struct fleet_vm *vm, bool is_active)
{
    vm->is_active = is_active;
    json_object_del(fleet_edit_vm(vm), "stopped_by");
    json_object_del(fleet_edit_vm(vm), "stopped_at");
    if (!is_active)
        json_put_string(fleet_edit_vm(vm), "stopped_at", TIME_TEXT(r->now));
    json_put_string(fleet_edit_vm(vm), "state", is_active ? "running" : "stopped");
    if (vm->host >= 0)
        r->hosts[vm->host].used_mib += is_active ? vm->used_mib : -vm->used_mib;
    r->overlapped = true;
}

static void log_power_change(struct replay *r, const struct fleet_vm *vm,
                             enum plan_action_type type, const char *policy)
{
    const char *name = text_or(vm->doc, "name", fleet_vm_id(r, (int)(vm - r->vms)));
    struct replay_power_change change = {
        .at = r->now, .type = type, .host = vm->host, .vm_name = name, .policy = policy};
    ARRAY_APPEND(r->power_changes, r->n_power_changes, r->cap_power_changes, change);
}

void fleet_stop_vm(struct replay *r, struct fleet_vm *vm, const char *policy, bool is_final)
{
    if (!vm->is_active)
        return;
    set_active(r, vm, false);
    vm->switched = FLEET_STOPPED;
    vm->stopped_by = policy;
    vm->n_stops++;
    if (!is_final)
        json_put_string(fleet_edit_vm(vm), "stopped_by", policy);
    r->totals.shutdowns++;
    log_power_change(r, vm, PLAN_SHUTDOWN, policy);
}

void replay_retire_vm(struct replay *r, const char *id)
{
    int vm = fleet_vm_named(r, id, NULL);
    if (vm >= 0)
        json_object_del(fleet_edit_vm(&r->vms[vm]), "stopped_by");
}

void fleet_start_vm(struct replay *r, struct fleet_vm *vm, const char *policy)
{
    if (vm->is_active)
        return;
    set_active(r, vm, true);
    vm->switched = FLEET_STARTED;
    r->totals.starts++;
    log_power_change(r, vm, PLAN_START, policy);
}

static void start_vm(struct replay *r, struct fleet_vm *vm, struct capacity *left)
{
    vm->host = choose_host(r, vm, left);
    if (vm->host < 0)
        return;
    /* The trace fixes the time of the start, so the host has booted just before. */
    fleet_change_power(r, &r->hosts[vm->host], FLEET_WAKING, NULL);
    r->hosts[vm->host].power = FLEET_ON;
    subtract_vm(&left[vm->host], vm);
    set_active(r, vm, true);
}

void fleet_set_vm_memory(struct replay *r, struct fleet_vm *vm, double used_mib)
{
    if (vm->is_active && vm->host >= 0)
        r->hosts[vm->host].used_mib += used_mib - vm->used_mib;
    vm->used_mib = used_mib;
}

/* A load shows that the VM ran, so it was restarted elsewhere or never was on this host. */
static bool needs_restart(const struct replay *r, const struct fleet_vm *vm, milli used)
{
    return used > 0 && !vm->moving && vm->host >= 0 && fleet_is_offline(r, vm->host);
}

void fleet_follow_vms(struct replay *r)
{
    const struct trace *t = r->t;
    _cleanup_(freep) struct capacity *left = NULL;
    for (int v = 0; v < t->n_vms; v++) {
        struct fleet_vm *vm = &r->vms[v];
        size_t cell = trace_cell(t, r->sample, v);
        bool stops = t->used[cell] == QUANTITY_UNKNOWN || needs_restart(r, vm, t->used[cell]);
        if (vm->switched == FLEET_STARTED && t->used[cell] != QUANTITY_UNKNOWN)
            vm->switched = FLEET_AS_RECORDED;
        if (vm->is_active && stops && vm->switched == FLEET_AS_RECORDED)
            set_active(r, vm, false);
        if (t->memory_mib != NULL && t->memory_mib[cell] > 0) {
            fleet_set_vm_memory(r, vm, t->memory_mib[cell]);
            vm->values[VM_VALUE(memory_used_mib)] = 1000 * llround(vm->used_mib);
        }
    }
    for (int v = 0; v < t->n_vms; v++) {
        if (r->vms[v].is_active || t->used[trace_cell(t, r->sample, v)] == QUANTITY_UNKNOWN)
            continue;
        if (r->vms[v].switched == FLEET_STOPPED)
            continue;
        if (left == NULL)
            left = find_capacities(r);
        start_vm(r, &r->vms[v], left);
    }
}
