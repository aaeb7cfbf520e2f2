#include "planner/trace/unrest.h"

#include "planner/trace/replay_parts.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define HOUR_MS ((msec)3600000)
/* A VM can return once when a schedule's window opens, and once when it closes. */
#define RETURNS_MAX 2
#define BUSY_HOURS_PERCENT 75
#define STOPS_MAX 4 /* a schedule can have several breaks in a day */

/* Keeps the names sorted, so that equal sets read alike. */
static void add_policy(json_t *names, const struct replay_move *move)
{
    const char *policy = or_empty(move->policy);
    size_t at = 0;
    JSON_EACH (name, names)
        at += strcmp(json_string_value(name), policy) < 0;
    if (!json_list_contains(names, policy))
        json_array_insert_new(names, at, json_string(policy));
}

/* Counts the VM's moves to any host that it has left before, which also finds longer cycles. */
static int count_returns(const struct replay *r, int vm, json_t *policies)
{
    _cleanup_(freep) bool *has_left = xcalloc((size_t)r->t->n_hosts, sizeof *has_left);
    int n = 0;
    for (size_t i = 0; i < r->n_log; i++) {
        const struct replay_move *move = &r->log[i];
        if (move->vm != vm)
            continue;
        if (has_left[move->to]) {
            add_policy(policies, move);
            n++;
        }
        has_left[move->from] = true;
    }
    return n;
}

/* Gives one example for each set of policies. */
static void find_cycles(const struct replay *r, json_t *found)
{
    _cleanup_json_ json_t *reported = json_object();
    for (int v = 0; v < r->t->n_vms; v++) {
        if (r->vms[v].moves_24h <= RETURNS_MAX)
            continue;
        _cleanup_json_ json_t *policies = json_array();
        int returns = count_returns(r, v, policies);
        _cleanup_(freep) char *names = json_join(policies, " and ");
        if (returns <= RETURNS_MAX || json_object_get(reported, names) != NULL)
            continue;
        json_object_set_new(reported, names, json_true());
        json_array_append_new(
            found,
            json_sprintf("%s %s migrations: %s returns %d times to a host that it has left", names,
                         json_array_size(policies) > 1 ? "undo each other's" : "undoes its own",
                         text_or(r->vms[v].doc, "name", fleet_vm_id(r, v)), returns));
    }
}

/* In a large cluster, a conflict can move other VMs each time. */
static void find_endless_moves(const struct replay *r, json_t *found)
{
    _cleanup_json_ json_t *policies = json_array();
    int hours = (int)((r->now - r->t->at[0]) / HOUR_MS), busy = 0, last = -1;
    for (size_t i = 0; i < r->n_log; i++) {
        int hour = (int)((r->log[i].at - r->t->at[0]) / HOUR_MS);
        busy += hour != last;
        last = hour;
        if (hour >= hours - 2)
            add_policy(policies, &r->log[i]);
    }
    if (json_array_size(policies) == 0 || busy * 100 <= hours * BUSY_HOURS_PERCENT)
        return;
    _cleanup_(freep) char *names = json_join(policies, " and ");
    json_array_append_new(
        found, json_sprintf("VMs migrate in %d of %d hours, and the migrations of %s do not end",
                            MIN(busy, hours), hours, names));
}

/* After its second wake-up in a day, a host stays up, so such a conflict only seems to end. */
static void find_undone_standby(const struct replay *r, json_t *found)
{
    for (const struct fleet_host *h = r->hosts; h < r->hosts + r->t->n_hosts; h++) {
        if (h->undone.by == NULL)
            continue;
        json_array_append_new(
            found, json_sprintf("%s wakes %s within an hour after %s has put it into standby",
                                h->undone.by, h->name, h->undone.of));
        return;
    }
}

static void find_power_cycles(const struct replay *r, json_t *found)
{
    for (int v = 0; v < r->t->n_vms; v++) {
        const struct fleet_vm *vm = &r->vms[v];
        if (vm->n_stops <= STOPS_MAX)
            continue;
        json_array_append_new(found, json_sprintf("%s stops and starts %s %d times", vm->stopped_by,
                                                  text_or(vm->doc, "name", fleet_vm_id(r, v)),
                                                  vm->n_stops));
        return;
    }
}

json_t *unrest_find(const struct replay *r)
{
    json_t *found = json_array();
    find_cycles(r, found);
    if (json_array_size(found) == 0)
        find_endless_moves(r, found);
    find_undone_standby(r, found);
    find_power_cycles(r, found);
    return found;
}
