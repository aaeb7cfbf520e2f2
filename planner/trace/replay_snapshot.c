/* replay_snapshot.c - the fleet of a replay as a snapshot: what the trace and the plans have
 * changed is written into the first snapshot's document, the rest stays as it was. */
#include <math.h>

#include "planner/core/model/model.h"
#include "planner/trace/measured.h"
#include "planner/trace/replay_parts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define DAY 86400000

static json_t *part(json_t *o, const char *key)
{
    json_t *p = json_object_get(o, key);
    if (!json_is_object(p))
        json_object_set_new(o, key, p = json_object());
    return json_object_get(o, key);
}

static json_t *real(double v)
{
    return canon_milli((int64_t)llround(v * 1000));
}

static json_t *time_of(msec wall)
{
    if (wall == QUANTITY_UNKNOWN)
        return json_null();
    return json_string(TIME_TEXT(wall));
}

/* A state that an operator set (cordoned, draining) applies only while the host is awake. As in a
 * real cluster, a host that is waking stays in standby until it is up. */
static void set_state(const struct replay *r, struct fleet_host *h)
{
    enum host_state state = fleet_get_host_state(r, (int)(h - r->hosts));
    if (h->power != FLEET_ON && state != HOST_OFFLINE)
        state = HOST_STANDBY;
    json_object_set_new(h->doc, "state", json_string(host_state_name(state)));
}

/* Replaces the "external" member of a snapshot ("cluster"), a host ("hosts") or a VM ("vms") by
 * that of the sample. id is the host's name or the VM's identifier, and "" for the cluster. */
static void set_external(const struct replay *r, const char *kind, const char *id, json_t *object)
{
    if (r->t->external == NULL)
        return;
    const json_t *all = json_array_get(r->t->external, (size_t)MIN(r->sample, r->t->n_samples - 1));
    const json_t *values = json_object_get(json_object_get(all, kind), id);
    if (values != NULL)
        json_object_set_new(object, "external", json_deep_copy(values));
    else
        json_object_del(object, "external");
}

static void set_host(const struct replay *r, struct fleet_host *h)
{
    double total_mib = json_number_value(json_at(h->doc, "memory.total_mib"));
    set_state(r, h);
    set_external(r, "hosts", h->name, h->doc);
    if (!isnan(h->used_mib) && total_mib > 0)
        json_object_set_new(part(h->doc, "memory"), "used_mib",
                            json_integer(llround(MIN(MAX(h->used_mib, 0.0), total_mib))));
    json_object_set_new(h->doc, "observed_at", time_of(r->now));
    if (fleet_get_host_state(r, (int)(h - r->hosts)) == HOST_OFFLINE)
        json_object_set_new(h->doc, "last_failure", time_of(r->now));
    json_object_set_new(part(h->doc, "cpu"), "used_cores", real(MIN(h->asked, h->cores)));
    if (h->asked > 0)
        json_object_set_new(part(h->doc, "pressure"), "cpu",
                            real(measured_get_cpu_pressure(r, (int)(h - r->hosts))));
    if (h->woken_at > 0) {
        int wakes = (r->now - h->woken_at < DAY) + (r->now - h->woken_before < DAY);
        json_object_set_new(part(h->doc, "power"), "woken_at", time_of(h->woken_at));
        json_object_set_new(part(h->doc, "power"), "wakes_24h", json_integer(wakes));
    } else { /* drop the recorded count, which would never expire in a replay */
        json_object_del(json_object_get(h->doc, "power"), "wakes_24h");
    }
    if (h->has_curve)
        json_object_set_new(part(h->doc, "power"), "watts", real(h->watts));
    if (!isnan(h->celsius_per_watt) && !isnan(h->celsius))
        json_object_set_new(part(h->doc, "temperature"), "cpu_celsius", real(h->celsius));
    /* The recorded state would never change, so the planner derives it from the replayed values. */
    json_object_del(h->doc, "thermal");
    json_object_del(json_object_get(h->doc, "temperature"), "throttled_percent");
    json_object_del(json_object_get(h->doc, "temperature"), "fan_percent");
    if (!isnan(h->trend))
        json_object_set_new(part(h->doc, "temperature"), "trend_celsius_per_min", real(h->trend));
}

static void set_vm_place(const struct replay *r, struct fleet_vm *vm)
{
    bool has_moved = vm->last_move != QUANTITY_UNKNOWN;
    int moves_24h = has_moved && r->now - vm->last_move < DAY ? vm->moves_24h : 0;
    bool is_written = vm->host == vm->written.host && vm->last_move == vm->written.last_move &&
                      moves_24h == vm->written.moves_24h;
    if (is_written && vm->text.len > 0)
        return;
    vm->written.host = vm->host;
    vm->written.last_move = vm->last_move;
    vm->written.moves_24h = moves_24h;
    json_t *doc = fleet_edit_vm(vm);
    json_object_set_new(doc, "host",
                        vm->host >= 0 ? json_string(r->hosts[vm->host].name) : json_null());
    if (!has_moved)
        return;
    json_object_set_new(doc, "last_move", time_of(vm->last_move));
    json_object_set_new(doc, "previous_host",
                        vm->left >= 0 ? json_string(r->hosts[vm->left].name) : json_null());
    json_object_set_new(doc, "moves_24h", json_integer(moves_24h));
}

/* A VM that is idle from the start keeps the time that the first snapshot gives. */
static void set_vm_idle_time(const struct replay *r, struct fleet_vm *vm, bool is_idle)
{
    if (is_idle == vm->written.is_idle && vm->text.len > 0)
        return;
    vm->written.is_idle = is_idle;
    json_t *doc = fleet_edit_vm(vm);
    if (!is_idle)
        json_object_del(doc, "idle_since");
    else if (text_at(doc, "idle_since") == NULL)
        json_object_set_new(doc, "idle_since", time_of(r->now));
}

static void set_vm(const struct replay *r, struct fleet_vm *vm, int v)
{
    double asked = replay_vm_asked(r, v), got = asked;
    const struct fleet_host *h = vm->host >= 0 ? &r->hosts[vm->host] : NULL;
    if (h != NULL && h->asked > h->cores)
        got = asked * h->cores / h->asked;
    vm->values[VM_VALUE(cpu_used_cores)] = llround(got * 1000);
    set_vm_place(r, vm);
    set_vm_idle_time(r, vm, vm->is_active && llround(asked * 1000) < MODEL_IDLE_MILLICORES);
}

static void set_vm_externals(struct replay *r)
{
    const json_t *all = json_array_get(r->t->external, (size_t)MIN(r->sample, r->t->n_samples - 1));
    const json_t *of_vms = json_object_get(all, "vms");
    if (of_vms == r->vm_externals || json_equal(of_vms, r->vm_externals))
        return;
    r->vm_externals = of_vms;
    for (struct fleet_vm *vm = r->vms; vm < r->vms + r->t->n_vms; vm++)
        set_external(r, "vms", vm->id, fleet_edit_vm(vm));
}

static void set_moves(struct replay *r)
{
    json_t *list = json_array();
    for (size_t i = r->n_log; i-- > 0 && r->now - r->log[i].at < 3600000;) {
        json_t *move = json_copy(json_array_get(r->movers, (size_t)r->log[i].mover));
        json_object_set_new(move, "from", json_string(r->hosts[r->log[i].from].name));
        json_object_set_new(move, "to", json_string(r->hosts[r->log[i].to].name));
        json_object_set_new(move, "at", time_of(r->log[i].at));
        json_array_append_new(list, move);
    }
    json_object_set_new(part(r->doc, "decision_state"), "moves", list);
}

static void set_in_flight(struct replay *r)
{
    json_t *list = json_array();
    for (const struct fleet_act *a = r->acts; a < r->acts + r->n_acts; a++)
        if (a->type == PLAN_MIGRATE && a->ends >= 0 && !a->is_offline)
            json_array_append_new(list, json_pack("{s:s, s:s}", "vm", fleet_vm_id(r, a->vm), "to",
                                                  r->hosts[a->to].name));
    if (json_array_size(list) > 0 || json_object_get(r->doc, "in_flight") != NULL)
        json_object_set(r->doc, "in_flight", list);
    json_decref(list);
}

void replay_put_named(struct replay *r, const char *list, json_t *entry)
{
    if (!json_is_array(json_object_get(r->doc, list)))
        json_object_set_new(r->doc, list, json_array());
    JSON_EACH (old, json_object_get(r->doc, list)) {
        if (!json_equal(json_object_get(old, "name"), json_object_get(entry, "name")))
            continue;
        json_object_update_recursive(old, entry);
        json_decref(entry);
        return;
    }
    json_array_append_new(json_object_get(r->doc, list), entry);
}

int replay_snapshot(struct replay *r, char **ret, size_t *ret_len, struct err *err)
{
    fleet_count(r);
    json_object_set_new(r->doc, "taken_at", time_of(r->now));
    for (int h = 0; h < r->t->n_hosts; h++)
        set_host(r, &r->hosts[h]);
    for (int v = 0; v < r->t->n_vms; v++)
        if (!r->vms[v].gone)
            set_vm(r, &r->vms[v], v);
    set_vm_externals(r);
    fleet_update_disks(r);
    past_put(r, part(r->doc, "history"));
    set_external(r, "cluster", "", r->doc);
    json_t *week = profile_json(&r->profile);
    if (week != NULL)
        json_object_set_new(part(r->doc, "history"), "week", week);
    set_moves(r);
    set_in_flight(r);
    _cleanup_(buf_done) struct buf text = {0};
    if (replay_write_text(r, &text, err) < 0)
        return -(int)err->code;
    if (ret_len != NULL)
        *ret_len = text.len;
    *ret = buf_take(&text);
    return 0;
}
