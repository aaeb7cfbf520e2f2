#include "agent/core/model/fleet.h"

#include "agent/core/fleet/history.h"
#include "agent/core/model/concurrency.h"
#include "agent/core/model/connectivity.h"
#include "agent/core/model/external.h"
#include "agent/core/model/file_params.h"
#include "agent/core/model/fleet_copies.h"
#include "agent/core/model/fleet_files.h"
#include "agent/core/model/fleet_writes.h"
#include "agent/core/model/learn.h"
#include "agent/core/model/reported.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/orders/storage.h"
#include "agent/core/plan/plan.h"
#include "agent/core/sites/sites.h"
#include "agent/core/state/backoff.h"
#include "agent/core/state/desired.h"
#include "agent/core/state/state.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/model/network.h"
#include "planner/core/model/settings.h"
#include "proto/base/names.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* Seeds that survive every JSON reader. */
#define SEED_MASK ((UINT64_C(1) << 48) - 1)
#define HOUR ((msec)3600000)

static void put_list(json_t *o, const char *key, json_t *list)
{
    if (json_array_size(list) > 0)
        json_object_set(o, key, list);
    json_decref(list);
}

/* Lists the migrations that hold a permit or are running. The fleet may lack a VM whose host failed
 * before it reported to this leader. */
static json_t *in_flight_list(const struct state *state, const struct fleet_model *fleet)
{
    json_t *list = json_array();
    FOR_EACH_PLAN (p, state) {
        for (size_t k = 0; k < p->body->n_moves; k++) {
            const struct plan_item *item = &p->items[k];
            if (!plan_state_running(p->state) || !plan_item_live(item) ||
                item->move->type != PLAN_MIGRATE)
                continue;
            const struct plan_move *m = item->move;
            if (fleet_find_vm(fleet, m->uuid) == NULL || fleet_find_host(fleet, m->to) == NULL)
                continue;
            json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s, s:s}", "vm", m->uuid,
                                                  "from", m->from, "to", m->to, "plan", p->body->id,
                                                  "action", m->id));
        }
    }
    return list;
}

/* Lists the plans that await approval. A policy proposes its plan again unless it finds a better
 * one, so that the plan does not change while a user reads it. */
static json_t *waiting_list(const struct state *state)
{
    json_t *list = json_array();
    FOR_EACH_PLAN (p, state) {
        const struct plan_body *body = p->body;
        if (p->state != SKEIN__PLAN_STATE__PLAN_PENDING_APPROVAL || body->policy[0] == '\0' ||
            plan_body_switches_power(body)) /* its moves alone would not be that plan */
            continue;
        json_t *moves = json_array();
        for (size_t k = 0; k < body->n_moves; k++)
            json_array_append_new(
                moves, json_pack("{s:s, s:s}", "vm", body->moves[k].uuid, "to", body->moves[k].to));
        json_array_append_new(list,
                              json_pack("{s:s, s:o}", "policy", body->policy, "moves", moves));
    }
    return list;
}

bool snapshot_counts_move(const struct plan *p, const struct plan_item *item,
                          const struct moment *now)
{
    Skein__ActionState state = plan_item_state(item);
    if (item->move->type != PLAN_MIGRATE)
        return false;
    if (state == SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
        return sat_sub(moment_world(now), (msec)in_world(now, item->report->ended_at_ms)) < HOUR;
    return plan_item_live(item) || (plan_state_running(p->state) && !plan_action_ended(state) &&
                                    p->state != SKEIN__PLAN_STATE__PLAN_CANCELLING);
}

/* Describes a migration. `ended` is its end time, or 0 if the action has not ended. */
static json_t *move_object(const struct plan *p, const struct plan_move *move, uint64_t ended)
{
    json_t *o = json_object();
    json_put_text(o, "policy", p->body->policy);
    json_put_text(o, "class", p->body->class);
    json_put_text(o, "from", move->from);
    json_put_text(o, "to", move->to);
    if (reported_time(ended) != QUANTITY_UNKNOWN)
        json_object_set_new(o, "at", canon_time(ended));
    return o;
}

/* Lists the migrations of the last hour, and those under way (without "at"), for the hourly limit.
 */
static json_t *moves_list(const struct state *state, const struct moment *now)
{
    json_t *list = json_array();
    FOR_EACH_PLAN (p, state)
        for (size_t k = 0; k < p->body->n_moves; k++) {
            const struct plan_item *item = &p->items[k];
            bool done = plan_item_state(item) == SKEIN__ACTION_STATE__ACTION_SUCCEEDED;
            uint64_t ended = done ? in_world(now, item->report->ended_at_ms) : 0;
            if (snapshot_counts_move(p, item, now))
                json_array_append_new(list, move_object(p, item->move, ended));
        }
    return list;
}

/* The migrations and starts that failed in the last hour, after all of their attempts. */
static json_t *failures_list(const struct state *state, const struct moment *now)
{
    json_t *list = json_array();
    FOR_EACH_PLAN (p, state)
        for (size_t k = 0; k < p->body->n_moves; k++) {
            const struct plan_item *item = &p->items[k];
            if (plan_item_state(item) != SKEIN__ACTION_STATE__ACTION_FAILED ||
                (item->move->type != PLAN_MIGRATE && item->move->type != PLAN_START))
                continue;
            uint64_t ended = in_world(now, item->report->ended_at_ms);
            if (sat_sub(moment_world(now), (msec)ended) < HOUR)
                json_array_append_new(list, move_object(p, item->move, ended));
        }
    return list;
}

json_t *fleet_describe_policy(const char *name, const Skein__PolicyVersion *v)
{
    json_t *item = json_pack("{s:s, s:s%}", "name", name, "source", v->source.data, v->source.len);
    if (item == NULL || v->n_hooks == 0)
        return item;
    for (size_t i = 0; i < v->n_hooks; i++)
        json_array_append_new(json_put_array(item, "hooks"), json_string(v->hooks[i]));
    json_put_flag(item, "guards", v->guards);
    return item;
}

/* Lists the source of each active policy that may affect other decisions than its own plans. */
static json_t *guards_list(const struct state *state)
{
    json_t *list = json_array();
    Skein__PolicyRecord *const *records;
    size_t n = state != NULL ? library_records(state_library(state), &records) : 0;
    for (size_t i = 0; i < n; i++) {
        const Skein__PolicyVersion *v = records[i]->active;
        if (v == NULL || records[i]->switched_to != NULL ||
            !policy_traits_affect_others(library_get_traits(v)))
            continue;
        json_array_append_new(list, fleet_describe_policy(records[i]->name, v));
    }
    return list;
}

/* Lets skein policy check run the same policies on a saved snapshot. */
static json_t *active_list(const struct state *state)
{
    json_t *list = json_array();
    Skein__PolicyRecord *const *records;
    size_t n = state != NULL ? library_records(state_library(state), &records) : 0;
    for (size_t i = 0; i < n; i++) {
        const Skein__PolicyVersion *v = records[i]->active;
        json_t *params = NULL;
        struct err ignored;
        if (v == NULL || records[i]->switched_to != NULL)
            continue;
        settings_read((const char *)v->source.data, v->source.len, &params, NULL, &ignored);
        json_array_append_new(list,
                              json_pack("{s:s, s:o*}", "name", records[i]->name, "params", params));
    }
    return list;
}

static bool policy_lets_reserve_sleep(const Skein__PolicyRecord *r, const struct state *state,
                                      const struct node_conf *conf)
{
    if (r->active == NULL || r->switched_to != NULL)
        return false;
    _cleanup_json_ json_t *stored = NULL;
    settings_read((const char *)r->active->source.data, r->active->source.len, &stored, NULL,
                  &(struct err){0});
    if (json_object_get(stored, "reserve") != NULL)
        return sleeping_reserve_is_requested(stored);
    return sleeping_reserve_is_requested(file_params_get(conf, state, r->name));
}

bool fleet_reserve_may_sleep(const struct state *state, const struct node_conf *conf)
{
    Skein__PolicyRecord *const *records = NULL;
    size_t n = state != NULL ? library_records(state_library(state), &records) : 0;
    for (size_t i = 0; i < n; i++)
        if (policy_lets_reserve_sleep(records[i], state, conf))
            return true;
    return false;
}

static json_t *limits_part(const struct view *view, const struct node_conf *conf)
{
    json_t *o = json_pack("{s:i, s:i, s:i, s:i}", "total", (int)conf->limit_total,
                          "inflow_per_host", (int)conf->limit_inflow, "outflow_per_host",
                          (int)conf->limit_outflow, "n_plus", 0);
    unsigned concurrency = concurrency_get_lowest_host_max(view, conf);
    if (concurrency > 0)
        json_put_integer(o, "drain_concurrency", concurrency);
    if (conf->limit_per_hour > 0)
        json_put_integer(o, "moves_per_hour", conf->limit_per_hour);
    if (conf->limit_gain > 0)
        json_object_set_new(o, "min_gain", canon_milli(conf->limit_gain));
    if (conf->limit_min_up_s > 0 && conf->limit_min_up_s != MODEL_MIN_UP_SECONDS)
        json_put_integer(o, "min_up_seconds", conf->limit_min_up_s);
    return o;
}

/* Adds the rules that users have defined. */
static void add_rules(json_t *list, const struct state *state, msec wall)
{
    Skein__Rule *const *rules;
    size_t n = state != NULL ? rulebook_rules(state_rulebook(state), &rules) : 0;
    for (size_t i = 0; i < n; i++) {
        json_t *rule = rulebook_get_effective_rule(rules[i], wall);
        if (rule != NULL)
            json_array_append_new(list, rule);
    }
}

static void add_start_back_offs(json_t *rules, const struct state *state, msec now)
{
    for (struct governed_cursor at = {0}; state_next_governed_vm(state, &at);) {
        msec until = state_get_start_retry_time(state, &at.desired);
        if (until <= now)
            continue;
        _cleanup_(freep) char *name =
            xasprintf(MODEL_BACK_OFF "the start of %.60s has failed, and is repeated at %s",
                      at.vm->name, TIME_TEXT(until));
        json_array_append_new(rules, json_pack("{s:s, s:s, s:s, s:[s]}", "name", name, "type",
                                               "keep", "enforcement", "must", "vms", at.vm->uuid));
    }
}

/* Also keeps a VM in place for a while after a failed migration. A refusal shows the rule's name.
 */
static json_t *rules_list(const struct state *state, msec now)
{
    json_t *list = json_array();
    add_rules(list, state, now);
    add_start_back_offs(list, state, now);
    struct backoff *items = NULL;
    size_t n = state != NULL ? setbacks(state, now, &items) : 0;
    for (size_t i = 0; i < n; i++) {
        const struct backoff *b = &items[i];
        _cleanup_(freep) char *name =
            xasprintf(MODEL_BACK_OFF "policies skip %.60s until %s, after %u failed migration%s",
                      b->vm, TIME_TEXT(b->until), b->failures, b->failures == 1 ? "" : "s");
        json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:[s]}", "name", name, "type",
                                              "keep", "enforcement", "must", "vms", b->uuid));
    }
    free(items);
    return list;
}

static void add_manager_rules(json_t *rules, const struct fleet_model *fleet,
                              const struct view *view)
{
    _cleanup_(text_index_done) struct text_index carried = {0};
    FOR_EACH_FLEET_VM (vm, fleet)
        if (vm->carrier != NULL)
            text_index_put(&carried, vm->uuid, 0);
    fleet_list_manager_rules(rules, view, &carried);
}

static void add_sleeping_reserve(json_t *limits, const struct state *state)
{
    _cleanup_(buf_done) struct buf protected_vms = {0};
    json_put_text(limits, "reserve", SLEEPING_RESERVE_VALUE);
    if (state == NULL)
        return;
    ha_list_protected(state_ha(state), &protected_vms);
    json_put_flag(limits, "restarts", protected_vms.len > 0);
}

static void add_terms(struct fleet_model *fleet, const struct view *view, const struct state *state,
                      const struct step *s)
{
    const struct node_conf *conf = s->conf;
    json_t *o = fleet->terms;
    json_put_text(o, "cluster", conf->cluster);
    json_put_text(o, "taken_at", TIME_TEXT(moment_world(&s->now)));
    json_t *rules = rules_list(state, s->now.wall);
    add_manager_rules(rules, fleet, view);
    put_list(o, "rules", rules);
    json_object_set_new(o, "in_flight", in_flight_list(state, fleet));
    json_object_set_new(o, "decision_state",
                        json_pack("{s:o, s:o}", "waiting", waiting_list(state), "moves",
                                  moves_list(state, &s->now)));
    put_list(json_object_get(o, "decision_state"), "failures", failures_list(state, &s->now));
    put_list(json_object_get(o, "decision_state"), "active", active_list(state));
    if (json_array_size(file_params_get_all(conf, state)) > 0)
        json_object_set_new(o, "policies", json_deep_copy(file_params_get_all(conf, state)));
    put_list(o, "guards", guards_list(state));
    _cleanup_json_ json_t *links = sites_links(state != NULL ? state_settings(state) : NULL);
    if (json_array_size(links) > 0) {
        _cleanup_json_ json_t *sites = sites_read(state_settings(state));
        sites_add_round_trips(sites, view, conf->host, links);
        json_object_set(o, "site_links", links);
    }
    json_object_set_new(o, "limits", limits_part(view, conf));
    if (fleet_reserve_may_sleep(state, conf))
        add_sleeping_reserve(json_object_get(o, "limits"), state);
    if (state != NULL)
        put_list(
            o, "movable_networks",
            names_split(settings_get(state_settings(state), NETWORK_MOVABLE_KEY), NAMES_COMMAS));
    if (state != NULL)
        json_put_text(o, "storage_local",
                      storage_local_disk_rule_to_string(
                          storage_get_local_disk_rule(state_settings(state), NULL)));
}

static void add_failed_arrivals(struct fleet_model *fleet, const struct state *state, msec wall)
{
    _cleanup_json_ json_t *counts = backoff_count_failed_arrivals(state, wall);
    JSON_EACH_MEMBER (name, count, counts) {
        struct model_host *host = fleet_find_host(fleet, name);
        if (host != NULL)
            host->failed_arrivals = json_integer_value(count);
    }
}

static void add_idle_times(struct fleet_model *fleet, const struct view *view)
{
    FOR_EACH_FLEET_VM (vm, fleet) {
        if (vm->state != VM_RUNNING || vm->uuid == NULL || vm->cpu_used_cores == QUANTITY_UNKNOWN)
            continue;
        if (vm->cpu_used_cores < MODEL_IDLE_MILLICORES)
            vm->idle_since = history_get_idle_since(view_get_history(view), vm->uuid);
    }
}

/* A VM that has crashed, or that was never seen running, has no stop time. */
static void add_stop_times(struct fleet_model *fleet, const struct state *state,
                           const struct moment *now)
{
    FOR_EACH_FLEET_VM (vm, fleet) {
        if (vm->state != VM_STOPPED || vm->uuid == NULL)
            continue;
        const Skein__VmRecord *record = ha_vm(state_ha(state), vm->uuid);
        if (record != NULL && record->stopped_ms != 0)
            vm->stopped_at = reported_time(in_world(now, record->stopped_ms));
    }
}

struct fleet_model *fleet_build(const struct view *view, const struct state *state,
                                const struct step *s, uint64_t seed)
{
    struct fleet_model *fleet = fleet_model_new();
    json_put_integer(fleet->terms, "seed", seed & SEED_MASK);
    fleet_add_hosts(fleet, view, state, s);
    fleet_add_vms(fleet, view, state, &s->now, NULL);
    add_idle_times(fleet, view);
    add_terms(fleet, view, state, s);
    learn_put(state, &s->now, fleet);
    connectivity_put_silent_guests(fleet, view, state, s->now.wall);
    if (state != NULL) {
        add_failed_arrivals(fleet, state, s->now.wall);
        add_stop_times(fleet, state, &s->now);
    }
    external_put(fleet, s->conf->external, s->now.mono);
    fleet_add_files(fleet, view);
    fleet_add_kept_copies(fleet, view, state, s);
    if (state != NULL)
        fleet_add_writes(fleet, state, &s->now);
    if (json_object_get(fleet->terms, "site_links") != NULL)
        fleet_add_disk_sizes(fleet, view);
    return fleet;
}

struct fleet_model *fleet_build_for_rules(const struct view *view, const struct state *state,
                                          const struct step *s)
{
    struct fleet_model *fleet = fleet_model_new();
    fleet_add_hosts(fleet, view, state, s);
    fleet_add_vms(fleet, view, state, &s->now, NULL);
    add_rules(json_put_array(fleet->terms, "rules"), state, s->now.wall);
    return fleet;
}
