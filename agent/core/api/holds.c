/* holds.c - lists the freezes, holds and exceptions that are in force. */
#include "agent/core/api/api_priv.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/state/backoff.h"
#include "planner/core/constraints/fit.h"
#include "planner/core/model/blocker.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"
#include "proto/local_hold.h"

json_t *api_show_freezes(const struct api_context *c)
{
    json_t *list = json_array();
    Skein__Freeze *const *freezes = NULL;
    size_t n_freezes = admin_freezes(state_admin(c->state), &freezes);
    for (size_t i = 0; i < n_freezes; i++) {
        Skein__Freeze *freeze = freezes[i];
        if ((msec)freeze->until_ms <= c->step->now.wall)
            continue;
        json_t *o = api_order_json(freeze->vote, freeze->since_ms);
        json_object_set_new(o, "id", json_string(freeze->id));
        json_object_set_new(o, "suspends_ha", json_boolean(!freeze->keeps_ha));
        json_object_set_new(o, "shutdown", json_boolean(freeze->shutdown));
        json_object_set_new(o, "until", canon_time(freeze->until_ms));
        json_array_append_new(list, o);
    }
    return json_pack("{s:o}", "freezes", list);
}

/* Appends and returns a row, which takes ownership of reason. `until` is 0 if it is unknown. */
static json_t *add_row(json_t *list, const json_t *vm, const char *source, msec until,
                       json_t *reason)
{
    json_t *row =
        json_pack("{s:s, s:s, s:s?, s:s, s:o, s:o?, s:n, s:n}", "vm",
                  text_or(vm, "name", text_of(vm, "uuid")), "uuid", text_of(vm, "uuid"), "host",
                  text_at(vm, "host"), "source", source, "until",
                  canon_time((uint64_t)MIN(until, TIME_MAX)), "reason", reason, "person", "since");
    json_array_append_new(list, row);
    return row;
}

/* Adds a row for each hold on the VM, with the source and the expiry time of the hold. */
static void add_holds(const struct api_context *c, const json_t *vm, json_t *list)
{
    const struct moment *now = &c->step->now;
    const struct admin *admin = state_admin(c->state);
    msec explained = moment_world(now), until = time_at(vm, "hold_until");
    if (text_at(vm, "hold_until") == NULL || until <= explained)
        return;
    const Skein__Hold *hold = admin_hold(admin, text_of(vm, "uuid"), now->wall);
    const Skein__VmDetail *detail = view_vm(c->view, text_of(vm, "uuid"), NULL);
    uint64_t metadata = 0;
    if (detail != NULL)
        metadata = MIN(admin_get_vm_hold_expiry_times(admin, detail, now->wall).metadata_ms,
                       (uint64_t)TIME_MAX);
    if ((msec)metadata > explained) {
        add_row(list, vm, "metadata", (msec)metadata,
                json_string("hold_until in the VM's libvirt metadata"));
        explained = (msec)metadata;
    }
    if (hold != NULL) {
        json_t *row = add_row(list, vm, "user", (msec)hold->until_ms, api_text(hold->vote->reason));
        json_object_set_new(row, "person", json_string(hold->vote->person));
        json_object_set_new(row, "since", canon_time(hold->since_ms));
        explained = MAX(explained, hv_clock_at(&now->clock, (msec)hold->until_ms));
    }
    if (until > explained)
        add_row(list, vm, "migration", until, json_string("a user has migrated the VM"));
}

/* Adds a row if the VM's cooldown has not ended. Pass the policy with the longest cooldown. */
static void add_cooldown(const struct api_context *c, const json_t *vm, const json_t *policy,
                         json_t *list)
{
    if (policy == NULL || text_at(vm, "last_move") == NULL)
        return;
    msec until = fit_get_cooldown_end(time_at(vm, "last_move"), number_at(vm, "moves_24h"),
                                      number_at(policy, "cooldown_ms"));
    if (until > moment_world(&c->step->now))
        add_row(list, vm, "cooldown", until,
                json_sprintf("the VM has migrated recently; policy %s has the longest cooldown",
                             text_of(policy, "name")));
}

static const json_t *longest_cooldown(const json_t *policies)
{
    const json_t *longest = NULL;
    JSON_EACH (policy, policies)
        if (number_at(policy, "cooldown_ms") > MAX(number_at(longest, "cooldown_ms"), (int64_t)0))
            longest = policy;
    return longest;
}

static void add_backup(const json_t *vm, json_t *list)
{
    const json_t *blockers = json_object_get(vm, "blockers");
    struct blocker b;
    JSON_EACH (item, blockers) {
        blocker_read(json_string_value(item), text_of(vm, "name"), &b);
        if (strcmp(b.code, "BACKUP") == 0)
            add_row(list, vm, "backup", local_hold_end(b.said), api_text(b.said));
    }
}

/* Gives each row from `first` on the members of the "release-all" command that ends it. A release
 * must stay in effect until the cooldown would have ended. */
static void add_release(const struct api_context *c, json_t *list, size_t first)
{
    const json_t *vm = json_array_get(list, first);
    _cleanup_json_ json_t *release =
        json_pack("{s:O, s:O}", "vm", json_at(vm, "vm"), "uuid", json_at(vm, "uuid"));
    for (size_t i = first; i < json_array_size(list); i++) {
        json_t *row = json_array_get(list, i);
        msec seconds = sat_sub(time_at(row, "until"), c->step->now.wall) / 1000 + 1;
        if (json_path_equals(row, "source", "cooldown") && seconds > ADMIN_RELEASE_MIN_S)
            json_put_integer(release, "seconds", MIN(seconds, (msec)ADMIN_HOLD_MAX_S));
        if (json_path_equals(row, "source", "metadata"))
            json_put_text(release, "metadata_until", text_at(row, "until"));
        /* Only the VM's host can end the hold of a backup. */
        json_object_set(row, "release",
                        json_path_equals(row, "source", "backup") ? json_null() : release);
    }
}

json_t *api_list_holds(const struct api_context *c, const json_t *vms)
{
    _cleanup_json_ json_t *duty = leader_status(c->duty);
    _cleanup_(freep) struct backoff *failed = NULL;
    const json_t *policy = longest_cooldown(json_object_get(duty, "policies"));
    size_t n_failed = setbacks(c->state, c->step->now.wall, &failed);
    json_t *list = json_array();
    JSON_EACH (vm, vms) {
        size_t first = json_array_size(list);
        add_holds(c, vm, list);
        add_cooldown(c, vm, policy, list);
        add_backup(vm, list);
        for (size_t k = 0; k < n_failed; k++)
            if (strcmp(failed[k].uuid, text_of(vm, "uuid")) == 0)
                add_row(list, vm, "failure", failed[k].until,
                        json_sprintf("failed migrations in a row: %u", failed[k].failures));
        if (json_array_size(list) > first)
            add_release(c, list, first);
    }
    return list;
}

/* Holds or exceptions. */
static json_t *holds_json(const struct api_context *c, Skein__Hold *const *holds, size_t n)
{
    json_t *list = json_array();
    for (size_t i = 0; i < n; i++) {
        const Skein__Hold *h = holds[i];
        if ((msec)h->until_ms <= c->step->now.wall)
            continue;
        json_t *o = api_order_json(h->vote, h->since_ms);
        json_object_set_new(o, "vm", json_string(h->vm));
        json_object_set_new(o, "uuid", json_string(h->uuid));
        json_object_set_new(o, "until", canon_time(h->until_ms));
        if (h->n_without > 0)
            api_put_signer(o, h->vote);
        for (size_t k = 0; k < h->n_without; k++)
            json_array_append_new(json_put_array(o, "without"), json_string(h->without[k]));
        json_array_append_new(list, o);
    }
    return list;
}

json_t *api_show_holds(const struct api_context *c)
{
    _cleanup_json_ json_t *vms = snapshot_vms(c->view, c->state, &c->step->now, NULL);
    Skein__Hold *const *holds;
    size_t n = admin_holds(state_admin(c->state), &holds);
    return json_pack("{s:o, s:o, s:o}", "holds", holds_json(c, holds, n), "all",
                     api_list_holds(c, vms), "hosts", api_list_host_holds(c));
}

json_t *api_show_exceptions(const struct api_context *c)
{
    Skein__Hold *const *exceptions;
    size_t n = admin_exceptions(state_admin(c->state), &exceptions);
    return json_pack("{s:o}", "exceptions", holds_json(c, exceptions, n));
}
