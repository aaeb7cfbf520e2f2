/* api/orders.c - what people have ordered, as JSON: hosts that are not up and how far their drains
 * are, freezes, holds, standing orders, rules. Answered by the planner, which knows every VM. */
#include "agent/core/api/api_priv.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/orders/tags.h"
#include "agent/core/plan/plan.h"
#include "agent/core/state/backoff.h"
#include "agent/core/state/scheduled_drains.h"
#include "planner/core/constraints/fit.h"
#include "planner/core/model/blocker.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"
#include "proto/local_hold.h"

static json_t *order_json(const Skein__Vote *v, uint64_t since)
{
    return json_pack("{s:s, s:s, s:o}", "person", v->person, "reason", v->reason, "since",
                     canon_time(since));
}

/* ---- drains ---- */

/* Does this VM run here as far as is known, so that the host is not empty? */
static bool runs(const Skein__VmDetail *vm)
{
    return view_counts(vm) && vm->has_state && vm->state != SKEIN__VM_STATE__VM_STOPPED &&
           vm->state != SKEIN__VM_STATE__VM_CRASHED;
}

static json_t *vms_json(const struct view_host *host)
{
    json_t *list = json_array();
    for (size_t i = 0; host != NULL && i < host->n_vms; i++)
        if (runs(host->vms[i]) && host->vms[i]->name != NULL && host->vms[i]->uuid != NULL)
            json_array_append_new(list, json_pack("{s:s, s:s}", "vm", host->vms[i]->name, "uuid",
                                                  host->vms[i]->uuid));
    return list;
}

/* A new leader has a host's summary before it has the host's VMs. That happens whenever the
 * leader's own host is drained, and the host must not seem empty then. */
static json_int_t unlisted_vms(const struct view_host *host, const json_t *vms)
{
    if (host == NULL || host->summary == NULL || !view_reachable(host) || json_array_size(vms) > 0)
        return 0;
    json_int_t n = host->summary->vms; /* includes crashed VMs, which a drain leaves alone */
    for (size_t i = 0; i < host->n_vms; i++)
        n -= host->vms[i]->state == SKEIN__VM_STATE__VM_CRASHED;
    return MAX(n, 0);
}

/* A leftover definition of a VM that runs elsewhere is not listed. */
static json_t *shut_off_json(const struct view *view, const struct view_host *host)
{
    json_t *list = json_array();
    for (size_t i = 0; host != NULL && i < host->n_vms; i++) {
        const Skein__VmDetail *vm = host->vms[i];
        if (!vm->has_state || !view_counts(vm) || runs(vm) || vm->name == NULL || vm->uuid == NULL)
            continue;
        const Skein__VmDetail *counted = view_vm(view, vm->uuid, NULL);
        if (counted == NULL || !runs(counted))
            json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:b}", "vm", vm->name, "uuid",
                                                  vm->uuid, "host", host->name, "autostart",
                                                  vm->autostart));
    }
    return list;
}

size_t api_host_vms(const struct api_context *c, const char *host)
{
    size_t n = 0;
    const struct view_host *h = view_find(c->view, host);
    for (size_t i = 0; h != NULL && i < h->n_vms; i++)
        n += runs(h->vms[i]);
    return n;
}

static json_t *away_json(const Skein__HostAdmin *r)
{
    json_t *list = json_array();
    for (size_t i = 0; i < r->n_departures; i++)
        json_array_append_new(list, json_pack("{s:s, s:s}", "vm", r->departures[i]->vm, "uuid",
                                              r->departures[i]->uuid));
    return list;
}

/* The refusals of one list that concern VMs of this host, each VM once. */
static void add_blocked(json_t *blocked, const json_t *refused, const json_t *vms)
{
    JSON_EACH (one, refused) {
        const char *name = text_at(one, "vm");
        if (json_find_object_by_string(vms, "vm", name) != NULL &&
            json_find_object_by_string(blocked, "vm", name) == NULL)
            json_array_append(blocked, one);
    }
}

/* Of the drain's plans: those that have not ended, and what the newest one refused. */
static json_t *plans_json(const struct api_context *c, const char *host, json_t *blocked,
                          const json_t *vms)
{
    json_t *list = json_array();
    bool read = false;
    FOR_EACH_PLAN_NEWEST_FIRST (p, c->state) {
        if (strcmp(p->body->policy, leader_get_drain_policy(c->duty)) != 0 ||
            plan_state_ended(p->state))
            continue;
        if (FIND_BY_TEXT(p->body->moves, p->body->n_moves, from, host) != NULL)
            json_array_append_new(list, plan_summary(p));
        if (!read) {
            _cleanup_json_ json_t *doc = plan_doc(p);
            const json_t *body = json_object_get(doc, "body");
            add_blocked(blocked, json_object_get(body, "refused"), vms);
            read = true;
        }
    }
    return list;
}

/* What the drains' policy said last, when it found nothing to move. */
static void add_outcome(const struct api_context *c, json_t *o, json_t *blocked, const json_t *vms)
{
    _cleanup_json_ json_t *duty = leader_status(c->duty);
    JSON_EACH (policy, json_object_get(duty, "policies")) {
        if (!text_is(text_at(policy, "name"), leader_get_drain_policy(c->duty)))
            continue;
        add_blocked(blocked, json_object_get(policy, "refused"), vms);
        json_object_set(o, "outcome", json_object_get(policy, "outcome"));
    }
}

static size_t count_moving(const struct api_context *c, const char *host)
{
    size_t n = 0;
    FOR_EACH_RUNNING_ITEM (p, item, c->state)
        n += plan_item_live(item) && strcmp(item->move->from, host) == 0;
    return n;
}

/* [{"vm", "uuid", "fallback"}]: of single VMs. */
static json_t *fallbacks_json(const Skein__HostAdmin *r)
{
    json_t *list = json_array();
    for (size_t i = 0; i < r->n_fallbacks; i++)
        json_array_append_new(list, json_pack("{s:s, s:s, s:s}", "vm", r->fallbacks[i]->vm, "uuid",
                                              r->fallbacks[i]->uuid, "fallback",
                                              r->fallbacks[i]->fallback));
    return list;
}

static json_t *host_json(const struct api_context *c, const Skein__HostAdmin *r)
{
    const struct view_host *host = view_find(c->view, r->host);
    json_t *o = order_json(r->vote, r->since_ms);
    json_t *blocked = json_array(), *vms = vms_json(host);
    json_object_set_new(o, "host", json_string(r->host));
    json_object_set_new(o, "state", json_string(admin_state_name(r->state)));
    json_object_set_new(o, "vms", vms);
    json_object_set_new(o, "unlisted", json_integer(unlisted_vms(host, vms)));
    json_object_set_new(o, "shut_off", shut_off_json(c->view, host));
    json_object_set_new(o, "moving", json_integer((json_int_t)count_moving(c, r->host)));
    json_object_set_new(o, "away", away_json(r));
    json_object_set_new(o, "deadline", canon_time(r->has_deadline_ms ? r->deadline_ms : 0));
    json_object_set_new(o, "concurrency",
                        r->has_concurrency ? json_integer(r->concurrency) : json_null());
    json_object_set_new(o, "fallback",
                        r->fallback != NULL ? json_string(r->fallback) : json_null());
    json_object_set_new(o, "fallbacks", fallbacks_json(r));
    json_object_set_new(o, "plans", plans_json(c, r->host, blocked, vms));
    add_outcome(c, o, blocked, vms);
    json_object_set_new(o, "blocked", blocked);
    return o;
}

json_t *api_show_maintenance(const struct api_context *c)
{
    json_t *list = json_array();
    FOR_EACH_OF (Skein__HostAdmin, host, admin_hosts, state_admin(c->state))
        json_array_append_new(list, host_json(c, host));
    return json_pack("{s:o, s:s}", "hosts", list, "policy", leader_get_drain_policy(c->duty));
}

/* ---- freezes and holds: those in force ---- */

json_t *api_show_freezes(const struct api_context *c)
{
    json_t *list = json_array();
    FOR_EACH_OF (Skein__Freeze, freeze, admin_freezes, state_admin(c->state)) {
        if ((msec)freeze->until_ms <= c->step->now.wall)
            continue;
        json_t *o = order_json(freeze->vote, freeze->since_ms);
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
                json_sprintf("policy %s waits after a migration", text_of(policy, "name")));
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

/* Returns a new list of all holds and cooldowns. */
static json_t *list_all_holds(const struct api_context *c)
{
    _cleanup_json_ json_t *vms = snapshot_vms(c->view, c->state, &c->step->now, NULL);
    _cleanup_json_ json_t *duty = leader_status(c->duty);
    _cleanup_(freep) struct backoff *failed = NULL;
    const json_t *policy = longest_cooldown(json_object_get(duty, "policies"));
    size_t n_failed = setbacks(c->state, c->step->now.wall, &failed);
    json_t *list = json_array();
    JSON_EACH (vm, vms) {
        add_holds(c, vm, list);
        add_cooldown(c, vm, policy, list);
        add_backup(vm, list);
        for (size_t k = 0; k < n_failed; k++)
            if (strcmp(failed[k].uuid, text_of(vm, "uuid")) == 0)
                add_row(list, vm, "failure", failed[k].until,
                        json_sprintf("failed migrations in a row: %u", failed[k].failures));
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
        json_t *o = order_json(h->vote, h->since_ms);
        json_object_set_new(o, "vm", json_string(h->vm));
        json_object_set_new(o, "uuid", json_string(h->uuid));
        json_object_set_new(o, "until", canon_time(h->until_ms));
        for (size_t k = 0; k < h->n_without; k++)
            json_array_append_new(json_put_array(o, "without"), json_string(h->without[k]));
        json_array_append_new(list, o);
    }
    return list;
}

json_t *api_show_holds(const struct api_context *c)
{
    Skein__Hold *const *holds;
    size_t n = admin_holds(state_admin(c->state), &holds);
    return json_pack("{s:o, s:o}", "holds", holds_json(c, holds, n), "all", list_all_holds(c));
}

json_t *api_show_exceptions(const struct api_context *c)
{
    Skein__Hold *const *exceptions;
    size_t n = admin_exceptions(state_admin(c->state), &exceptions);
    return json_pack("{s:o}", "exceptions", holds_json(c, exceptions, n));
}

/* ---- standing orders ---- */

static json_t *standing_json(const struct state *state, const Skein__Vote *v)
{
    json_t *command = json_loadb((const char *)v->command.data, v->command.len, 0, NULL);
    struct order order;
    struct err err;
    json_t *o = state_read_order(v, &order, &err) < 0 /* a roll does not spell these out */
                    ? json_object()
                    : json_pack("{s:s, s:s, s:i}", "name", order.name, "policy", order.policy,
                                "moves_per_hour", (int)order.moves_per_hour);
    static const char *const keys[] = {"name",     "policy",      "policy_digest",  "classes",
                                       "hosts",    "max_actions", "moves_per_hour", "windows",
                                       "rollback", "alerts_from", "until_revoked",  "site",
                                       "to_site",  "wave_size",   "together",       "start_at"};
    JSON_COPY_MEMBERS(o, command, keys);
    if (json_object_get(o, "start_at") != NULL)
        json_object_set_new(o, "started",
                            json_boolean(state_scheduled_drain_has_started(state, v)));
    json_object_set_new(o, "certificate", plan_signer(v));
    json_object_set_new(o, "id", json_stringn(v->key, MIN(strlen(v->key), (size_t)12)));
    json_object_set_new(o, "digest", json_string(v->key));
    json_object_set_new(o, "person", json_string(v->person));
    json_object_set_new(o, "reason", json_string(v->reason));
    json_object_set_new(o, "since", canon_time(v->at_ms));
    json_object_set_new(o, "expires_at", canon_time(v->expires_at_ms));
    json_decref(command);
    return o;
}

json_t *api_show_orders(const struct api_context *c)
{
    json_t *list = json_array();
    FOR_EACH_OF (Skein__Vote, order, state_orders, c->state)
        if ((msec)order->expires_at_ms > c->step->now.wall)
            json_array_append_new(list, standing_json(c->state, order));
    api_mark_orders(c, list);
    return json_pack("{s:o}", "orders", list);
}

/* ---- rules ---- */

/* The VMs' names beside the rule's UUIDs; null for one that is not known. */
static json_t *names_of(const struct api_context *c, const json_t *uuids)
{
    json_t *list = json_array();
    JSON_EACH (uuid, uuids) {
        const Skein__VmDetail *vm = view_vm(c->view, json_string_value(uuid), NULL);
        json_array_append_new(list,
                              vm != NULL && vm->name != NULL ? json_string(vm->name) : json_null());
    }
    return list;
}

static void put_rule_state(const struct api_context *c, const Skein__Rule *r, json_t *o)
{
    const char *suspension = rulebook_get_rule_suspension_mode(r, c->step->now.wall),
               *word = "unknown";
    const char *mode = suspension != NULL ? suspension : text_or(o, "rule.enforcement", "must");
    const json_t *state = leader_get_rule_state(c->duty, r->name);
    if (strcmp(mode, "off") == 0)
        word = "off";
    else if (state != NULL)
        word = json_path_is_true(state, "violated") ? "violated" : "holds";
    json_object_update_new(o, json_pack("{s:s, s:o, s:s, s:s?}", "mode", mode, "until",
                                        canon_time(suspension != NULL ? r->suspended_until_ms : 0),
                                        "state", word, "message",
                                        text_or(state, "message", text_at(state, "no_spare"))));
}

json_t *api_show_rules(const struct api_context *c)
{
    json_t *list = json_array();
    FOR_EACH_OF (Skein__Rule, record, rulebook_rules, state_rulebook(c->state)) {
        json_t *rule = json_loadb((const char *)record->rule.data, record->rule.len, 0, NULL);
        json_t *o = order_json(record->vote, record->vote->at_ms);
        json_object_set_new(o, "vms", names_of(c, json_object_get(rule, "vms")));
        json_object_set_new(o, "name", json_string(record->name));
        json_object_set_new(o, "rule", rule);
        put_rule_state(c, record, o);
        json_array_append_new(list, o);
    }
    return json_pack("{s:o}", "rules", list);
}
