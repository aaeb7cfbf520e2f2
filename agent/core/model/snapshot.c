#include "agent/core/model/snapshot_priv.h"
#include "agent/core/model/snapshot_text.h"

#include "agent/core/model/concurrency.h"
#include "agent/core/model/connectivity.h"
#include "agent/core/model/external.h"
#include "agent/core/model/learn.h"
#include "agent/core/orders/storage.h"
#include "agent/core/orders/tags.h"
#include "agent/core/plan/plan.h"
#include "agent/core/sites/sites.h"
#include "agent/core/state/backoff.h"
#include "agent/core/state/state.h"
#include "planner/core/model/model.h"
#include "planner/core/model/network.h"
#include "planner/core/model/rekey.h"
#include "proto/base/names.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* Seeds that survive every JSON reader. */
#define SEED_MASK ((UINT64_C(1) << 48) - 1)
#define HOUR ((msec)3600000)

/* ---- hosts ---- */

const char *snapshot_host_state_name(Skein__HostState state)
{
    static const char *const names[] = {
        [SKEIN__HOST_STATE__HOST_UP] = "up",
        [SKEIN__HOST_STATE__HOST_CORDONED] = "cordoned",
        [SKEIN__HOST_STATE__HOST_DRAINING] = "draining",
        [SKEIN__HOST_STATE__HOST_MAINTENANCE] = "maintenance",
        [SKEIN__HOST_STATE__HOST_QUARANTINE] = "quarantine",
        [SKEIN__HOST_STATE__HOST_STANDBY] = "standby",
        [SKEIN__HOST_STATE__HOST_OFFLINE] = "offline",
    };
    return (size_t)state < ARRAY_SIZE(names) ? names[state] : NULL;
}

json_t *snapshot_cpu(const Skein__HostSummary *s, const Skein__HostCapability *c,
                     const json_t *like)
{
    json_t *o = json_object();
    if (s != NULL) {
        put_number(o, "cores", s->has_cores, s->cores);
        put_milli(o, "overcommit", s->has_cpu_overcommit_milli, s->cpu_overcommit_milli);
    }
    if (c != NULL) {
        put_text(o, "model", c->cpu_model);
        share_texts(o, like, "features", c->cpu_features, c->n_cpu_features);
        share_texts(o, like, "usable_models", c->usable_models, c->n_usable_models);
    }
    return o;
}

static json_t *memory_part(const Skein__HostSummary *s)
{
    json_t *o = json_object();
    put_number(o, "total_mib", s->has_memory_total_mib, s->memory_total_mib);
    put_number(o, "reserved_mib", s->has_memory_reserved_mib, s->memory_reserved_mib);
    put_milli(o, "overcommit", s->has_memory_overcommit_milli, s->memory_overcommit_milli);
    return o;
}

static void put_metrics(json_t *o, const Skein__HostSummary *s)
{
#define X(member, wire, type, group, key, ...)                                                     \
    put_metric(o, #group, #key, METRIC_GET(s, wire), METRIC_SCALE_##type);
    HOST_METRICS(X)
#undef X
}

static json_t *power_part(const Skein__HostCapability *c)
{
    enum { CURVE_POINTS = 11 };

    json_t *o = json_object();
    if (c == NULL)
        return o;
    if (c->n_curve_milliwatts == CURVE_POINTS) {
        json_t *curve = json_array();
        for (size_t i = 0; i < CURVE_POINTS; i++)
            json_array_append_new(curve, canon_milli(c->curve_milliwatts[i]));
        json_object_set_new(o, "curve_watts", curve);
    }
    put_bool(o, "standby_allowed", c->has_standby_allowed, c->standby_allowed);
    return o;
}

/* That it wakes counts when it was seen. One that sleeps is tried in any case. */
static void put_wake(json_t *o, const Skein__HostCapability *c, const Skein__HostPower *p,
                     const struct moment *now)
{
    bool known = c != NULL && c->has_can_wake;
    bool proven = p != NULL && (p->proof_ms != 0 || p->asleep);
    put_bool(o, "can_wake", known, known && c->can_wake && proven);
    put_time(o, "last_wake_proof", p != NULL && p->proof_ms != 0,
             p != NULL ? in_world(now, p->proof_ms) : 0);
}

/* Did the hypervisor tell? Then it is known, too, of what it has none. */
static bool is_observed(const Skein__HostCapability *c)
{
    return c->arch != NULL;
}

static void put_hugepages(json_t *o, const Skein__HostCapability *c)
{
    json_t *list = json_array();
    for (size_t i = 0; i < c->n_hugepages; i++) {
        const Skein__HugePages *p = c->hugepages[i];
        bool again = false;
        for (size_t k = 0; k < i; k++)
            again = again || c->hugepages[k]->size_kib == p->size_kib;
        if (p->size_kib == 0 || again)
            continue;
        json_t *item = json_object();
        put_number(item, "size_kib", true, p->size_kib);
        put_number(item, "total", p->has_total, p->total);
        put_number(item, "free", p->has_free, p->free);
        json_array_append_new(list, item);
    }
    if (json_array_size(list) > 0 || is_observed(c))
        json_object_set(o, "hugepages", list);
    json_decref(list);
}

static void put_numa(json_t *o, const Skein__HostCapability *c)
{
    if (c->n_numa == 0)
        return;
    json_t *list = json_array();
    for (size_t i = 0; i < c->n_numa; i++) {
        json_t *item = json_object();
        put_number(item, "cores", c->numa[i]->has_cores, c->numa[i]->cores);
        put_number(item, "memory_mib", c->numa[i]->has_memory_mib, c->numa[i]->memory_mib);
        put_number(item, "free_mib", c->numa[i]->has_free_mib, c->numa[i]->free_mib);
        json_array_append_new(list, item);
    }
    json_object_set_new(o, "numa", list);
}

static bool pool_named_before(const Skein__HostCapability *c, size_t i)
{
    for (size_t k = 0; k < i; k++)
        if (c->storage[k]->name != NULL && strcmp(c->storage[k]->name, c->storage[i]->name) == 0)
            return true;
    return false;
}

static void put_networks(json_t *o, const Skein__HostCapability *c)
{
    if (c->n_networks == 0 && is_observed(c))
        json_object_set_new(o, "networks", json_array());
    else
        put_texts(o, "networks", c->networks, c->n_networks);
}

static void put_storage(json_t *o, const Skein__HostCapability *c)
{
    json_t *list = json_array();
    bool sorted = true; /* as agents send them, up to a thousand: none stands there twice */
    for (size_t i = 0; i < c->n_storage; i++) {
        const Skein__Pool *p = c->storage[i];
        if (p->name == NULL || p->name[0] == '\0') {
            sorted = false;
            continue;
        }
        sorted = sorted && (i == 0 || strcmp(c->storage[i - 1]->name, p->name) < 0);
        if (!sorted && pool_named_before(c, i))
            continue;
        json_t *item = json_object();
        put_text(item, "name", p->name);
        put_bool(item, "shared", p->has_shared, p->shared);
        put_number(item, "free_mib", p->has_free_mib, p->free_mib);
        put_number(item, "total_mib", p->has_total_mib, p->total_mib);
        put_text(item, "mount", p->mount);
        json_array_append_new(list, item);
    }
    if (json_array_size(list) > 0 || is_observed(c))
        json_object_set(o, "storage", list);
    json_decref(list);
}

void snapshot_put_capability(json_t *o, const Skein__HostCapability *c, const json_t *like)
{
    put_text(o, "failure_domain", c->failure_domain);
    put_tags(o, c->tags, c->n_tags);
    if (c->managed != NULL && c->managed->member)
        put_text(o, "carrier", c->managed->manager);
    put_hugepages(o, c);
    put_numa(o, c);
    put_storage(o, c);
    put_networks(o, c);
    connectivity_put(o, c);
    share_texts(o, like, "offers", c->offers, c->n_offers);
    put_number(o, "migration_mbps", c->has_migration_mbps, c->migration_mbps);
    put_number(o, "interface_mbps", c->has_interface_mbps, c->interface_mbps);
    put_number(o, "migration_limit_mib_s", c->has_migration_limit_mib_s, c->migration_limit_mib_s);
    put_bool(o, "counts_tls_records", c->has_speaks && c->speaks < VIEW_SPEAKS_REKEY, false);
    put_number(o, "zstd_mib_s", c->zstd_mib_s > 0, c->zstd_mib_s);
    put_text(o, "arch", c->arch);
    share_texts(o, like, "machines", c->machines, c->n_machines);
    put_text(o, "qemu", c->qemu);
    put_text(o, "libvirt", c->libvirt);
    put_text(o, "host_uuid", c->hypervisor_uuid);
    put_text(o, "lock_manager", c->lock_manager);
    put_texts(o, "saved_images", c->saved_images, c->n_saved_images);
}

/* Heard of lately, and nobody has buried it since. */
static bool is_here(const struct view_host *host, const struct step *s)
{
    return view_fresh(host, s->now, s->conf->stale_after) && (!host->gone || view_linked(host));
}

bool snapshot_sleeps(const struct view_host *host, const struct state *state, const struct step *s)
{
    if (is_here(host, s))
        return false;
    if (host->summary != NULL)
        return host->summary->has_state && host->summary->state == SKEIN__HOST_STATE__HOST_STANDBY;
    const Skein__HostPower *p = state != NULL ? state_power(state, host->name) : NULL;
    return p != NULL && p->asleep;
}

/* Is this a state that people order? */
static bool is_ordered(const Skein__HostSummary *summary)
{
    return summary != NULL && summary->has_state &&
           (summary->state == SKEIN__HOST_STATE__HOST_CORDONED ||
            summary->state == SKEIN__HOST_STATE__HOST_DRAINING ||
            summary->state == SKEIN__HOST_STATE__HOST_MAINTENANCE);
}

/* What people ordered of it counts, whatever it says of itself: it may not know yet. Offline is
 * offline. */
static const char *state_text(const struct view_host *host, const struct state *state,
                              const struct step *s)
{
    if (!is_here(host, s))
        return snapshot_sleeps(host, state, s) ? "standby" : "offline";
    if (host->cloned)
        return "quarantine";
    const Skein__HostAdmin *admin =
        state != NULL ? admin_host(state_admin(state), host->name) : NULL;
    if (admin != NULL && admin->state != SKEIN__HOST_STATE__HOST_UP)
        return admin_state_name(admin->state);
    if (host->summary == NULL || !host->summary->has_state)
        return NULL;
    const char *text = snapshot_host_state_name(host->summary->state);
    if (is_ordered(host->summary) && step_votes(s->conf, s->conf->host))
        text = "up"; /* a voter knows of every order: that one was taken back */
    return text != NULL && strcmp(text, "up") == 0 && host->summary->closed ? "cordoned" : text;
}

/* A woken host's agent reports before its hypervisor responds, so the host's size is unknown. */
static bool awaits_hypervisor_after_wake(const struct view_host *host, const struct state *state)
{
    if (host->summary == NULL || !host->summary->has_hypervisor_ok || host->summary->hypervisor_ok)
        return false;
    const struct plan *p = state_find_wake_plan(state, host->name);
    return p != NULL && plan_state_running(p->state);
}

static json_t *host_like(const struct view_host *host, const json_t *like,
                         const struct state *state, const struct step *s)
{
    const Skein__HostPower *sleep = state != NULL ? state_power(state, host->name) : NULL;
    const Skein__HostDetail *kept = sleep != NULL && sleep->asleep ? sleep->detail : NULL;
    const struct view_host unseen = {.name = host->name};
    if (kept != NULL && awaits_hypervisor_after_wake(host, state))
        host = &unseen; /* the host stays in standby, so that placements keep waiting for it */
    const Skein__HostSummary *summary =
        host->summary == NULL && kept != NULL ? kept->summary : host->summary;
    const Skein__HostCapability *capability =
        host->capability == NULL && kept != NULL ? kept->capability : host->capability;
    json_t *o = json_object();
    put_text(o, "name", host->name);
    put_bool(o, "voter", true, step_votes(s->conf, host->name));
    put_text(o, "state", state_text(host, state, s));
    const Skein__HostAdmin *order =
        state != NULL ? admin_host(state_admin(state), host->name) : NULL;
    if (order != NULL && order->state == SKEIN__HOST_STATE__HOST_DRAINING)
        put_text(o, "drain_fallback", order->fallback);
    put_part(o, "cpu", snapshot_cpu(summary, capability, json_object_get(like, "cpu")));
    json_t *power = power_part(capability);
    put_wake(power, capability, sleep, &s->now);
    put_part(o, "power", power);
    if (summary != NULL) {
        put_time(o, "observed_at", summary->has_observed_at_ms,
                 in_world(&s->now, summary->observed_at_ms));
        put_number(o, "incarnation", summary->has_incarnation, summary->incarnation);
        put_part(o, "memory", memory_part(summary));
        put_metrics(o, summary);
    }
    if (capability != NULL)
        snapshot_put_capability(o, capability, like);
    else
        put_text(o, "failure_domain", host->failure_domain);
    return o;
}

json_t *snapshot_host(const struct view_host *host, const struct state *state, const struct step *s)
{
    return host_like(host, NULL, state, s);
}

/* ---- the whole ---- */

static json_t *hosts_list(const struct view *view, const struct state *state, const struct step *s)
{
    json_t *list = json_array(), *last = NULL;
    Skein__HostPower *const *powers;
    FOR_EACH_VIEW_HOST (host, view)
        if (host->summary == NULL || !host->summary->witness)
            json_array_append_new(list, last = host_like(host, last, state, s));
    /* Those that sleep since before this agent knew anybody. */
    for (size_t i = state != NULL ? state_powers(state, &powers) : 0; i-- > 0;) {
        const struct view_host unseen = {.name = powers[i]->host};
        if (powers[i]->asleep && view_find(view, powers[i]->host) == NULL)
            json_array_append_new(list, snapshot_host(&unseen, state, s));
    }
    if (state != NULL) {
        tags_add_to_list(state_settings(state), TAG_HOST, list);
        sites_add_to_hosts(state_settings(state), state, s->now.wall, list);
    }
    return list;
}

/* Of the VMs and hosts that are listed. Where a VM is whose host died before this planner heard of
 * it, only its move's end will tell. */
static json_t *in_flight_list(const struct state *state, const json_t *hosts, const json_t *vms)
{
    json_t *list = json_array();
    FOR_EACH_PLAN (p, state) {
        for (size_t k = 0; k < p->body->n_moves; k++) {
            const struct plan_item *item = &p->items[k];
            if (!plan_state_running(p->state) || !plan_item_live(item) ||
                item->move->type != PLAN_MIGRATE)
                continue;
            const struct plan_move *m = item->move;
            if (json_find_object_by_string(vms, "uuid", m->uuid) == NULL ||
                json_find_object_by_string(hosts, "name", m->to) == NULL)
                continue;
            json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s, s:s}", "vm", m->uuid,
                                                  "from", m->from, "to", m->to, "plan", p->body->id,
                                                  "action", m->id));
        }
    }
    return list;
}

/* What each policy has proposed and nobody has answered yet: it is proposed again while it is as
 * good as what a new search finds, so that a plan does not change under its approver's eyes. */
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
    put_text(o, "policy", p->body->policy);
    put_text(o, "class", p->body->class);
    put_text(o, "from", move->from);
    put_text(o, "to", move->to);
    put_time(o, "at", true, ended);
    return o;
}

/* What moved in the last hour, and what is on its way (without "at"): policies may move so many VMs
 * an hour. */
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

/* The active policies whose filters are asked about others' plans, with their texts: everything
 * that a plan depends on is in its snapshot. Which of them do, only Lua can tell: those that say
 * the word.
 */
static json_t *guards_list(const struct state *state)
{
    json_t *list = json_array();
    Skein__PolicyRecord *const *records;
    size_t n = state != NULL ? library_records(state_library(state), &records) : 0;
    for (size_t i = 0; i < n; i++) {
        const Skein__PolicyVersion *v = records[i]->active;
        if (v == NULL || records[i]->switched_to != NULL ||
            memmem(v->source.data, v->source.len, "guards", 6) == NULL)
            continue;
        json_t *source = json_stringn((const char *)v->source.data, v->source.len);
        if (source != NULL)
            json_array_append_new(
                list, json_pack("{s:s, s:o}", "name", records[i]->name, "source", source));
    }
    return list;
}

static json_t *limits_part(const struct view *view, const struct node_conf *conf)
{
    json_t *o = json_pack("{s:i, s:i, s:i, s:i}", "total", (int)conf->limit_total,
                          "inflow_per_host", (int)conf->limit_inflow, "outflow_per_host",
                          (int)conf->limit_outflow, "n_plus", 0);
    unsigned concurrency = concurrency_get_lowest_host_max(view, conf);
    put_number(o, "drain_concurrency", concurrency > 0, concurrency);
    put_number(o, "moves_per_hour", conf->limit_per_hour > 0, conf->limit_per_hour);
    put_milli(o, "min_gain", conf->limit_gain > 0, conf->limit_gain);
    put_number(o, "min_up_seconds",
               conf->limit_min_up_s > 0 && conf->limit_min_up_s != MODEL_MIN_UP_SECONDS,
               conf->limit_min_up_s);
    return o;
}

/* What people gave. Each was read as JSON before it came in. */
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

/* And VMs whose last move failed stay for a while. The rules' names are what a refusal shows. */
static json_t *rules_list(const struct state *state, msec now)
{
    json_t *list = json_array();
    add_rules(list, state, now);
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

static json_t *begin(const struct view *view, const struct state *state, const struct step *s,
                     uint64_t seed, bool as_text)
{
    const struct node_conf *conf = s->conf;
    json_t *o = json_object();
    put_text(o, "schema", SNAPSHOT_SCHEMA);
    put_text(o, "cluster", conf->cluster);
    put_text(o, "taken_at", TIME_TEXT(moment_world(&s->now)));
    put_number(o, "seed", true, seed & SEED_MASK);
    json_t *hosts = hosts_list(view, state, s);
    learn_put(state, &s->now, NULL, hosts);
    connectivity_put_silent_guests(hosts, view, s->now.wall);
    json_object_set_new(o, "hosts", hosts);
    external_put(o, conf->external, s->now.mono);
    _cleanup_json_ json_t *links = sites_links(state != NULL ? state_settings(state) : NULL);
    _cleanup_json_ json_t *vms =
        snapshot_put_vms(o, view, state, s, json_array_size(links) > 0, as_text);
    json_t *rules = rules_list(state, s->now.wall);
    snapshot_add_manager_rules(rules, view, vms);
    put_list(o, "rules", rules);
    json_object_set_new(o, "in_flight", in_flight_list(state, hosts, vms));
    json_object_set_new(o, "decision_state",
                        json_pack("{s:o, s:o}", "waiting", waiting_list(state), "moves",
                                  moves_list(state, &s->now)));
    put_list(json_object_get(o, "decision_state"), "failures", failures_list(state, &s->now));
    if (json_array_size(conf->policy_params) > 0)
        json_object_set_new(o, "policies", json_deep_copy(conf->policy_params));
    put_list(o, "guards", guards_list(state));
    if (json_array_size(links) > 0) {
        _cleanup_json_ json_t *sites = sites_read(state_settings(state));
        sites_add_round_trips(sites, view, conf->host, links);
        json_object_set(o, "site_links", links);
    }
    json_object_set_new(o, "limits", limits_part(view, conf));
    if (state != NULL)
        put_list(
            o, "movable_networks",
            names_split(settings_get(state_settings(state), NETWORK_MOVABLE_KEY), NAMES_COMMAS));
    if (state != NULL)
        put_text(o, "storage_local",
                 storage_local_disk_rule_to_string(
                     storage_get_local_disk_rule(state_settings(state), NULL)));
    return o;
}

json_t *snapshot_begin(const struct view *view, const struct state *state, const struct step *s,
                       uint64_t seed)
{
    return begin(view, state, s, seed, false);
}

json_t *snapshot_begin_for_text(const struct view *view, const struct state *state,
                                const struct step *s, uint64_t seed)
{
    return begin(view, state, s, seed, true);
}

json_t *snapshot_build_for_placement_rules(const struct view *view, const struct state *state,
                                           const struct step *s)
{
    json_t *rules = json_array();
    add_rules(rules, state, s->now.wall);
    return json_pack("{s:o, s:o, s:o}", "hosts", hosts_list(view, state, s), "vms",
                     snapshot_vms(view, state, &s->now, NULL), "rules", rules);
}

json_t *snapshot_make(const struct view *view, const struct state *state, const struct step *s,
                      uint64_t seed)
{
    json_t *o = snapshot_begin(view, state, s, seed);
    json_object_set_new(o, "history", view_history(view, s->now));
    return o;
}
