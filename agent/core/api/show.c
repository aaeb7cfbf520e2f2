/* api/show.c - hosts, VMs, plans and reports as JSON. */

#include "agent/core/api/api_priv.h"
#include "agent/core/api/ha.h"
#include "agent/core/api/obstacles.h"
#include "agent/core/api/plan_impact.h"
#include "agent/core/api/pools.h"
#include "agent/core/api/progress.h"
#include "agent/core/base/memory.h"
#include "agent/core/findings/plan_drift.h"
#include "agent/core/fleet/agent_versions.h"
#include "agent/core/fleet/remembered.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/model/fleet.h"
#include "agent/core/model/fleet_thermal.h"
#include "agent/core/model/learn.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/orders/freeze.h"
#include "agent/core/orders/storage.h"
#include "agent/core/orders/tags.h"
#include "agent/core/plan/plan.h"
#include "agent/core/planning/exported.h"
#include "agent/core/progress/arrivals.h"
#include "agent/core/sites/site_refusals.h"
#include "agent/core/sites/sites.h"
#include "agent/core/state/hosts.h"
#include "agent/core/state/later_plans.h"
#include "planner/core/model/fleet_json.h"
#include "proto/canon.h"
#include "proto/json_write.h"
#include "proto/trust_digest.h"

#define PLANS_LIMIT 100 /* of a list, when the caller names no limit */

bool api_leads(const struct api_context *c)
{
    return c->leader[0] != '\0' && strcmp(c->leader, c->step->conf->host) == 0;
}

json_t *api_text(const char *text)
{
    json_t *value = json_string(text);
    return value != NULL ? value : json_string("(not UTF-8)");
}

/* ---- the query ---- */

/* The value of key in "a=1&b=2" as a number from 1 to max; fallback when it is absent. */
static int query_number(const char *query, const char *key, size_t max, size_t fallback,
                        size_t *ret, struct err *err)
{
    size_t len = strlen(key);
    *ret = fallback;
    for (const char *p = query; *p != '\0';) {
        size_t part = strcspn(p, "&");
        if (part <= len || strncmp(p, key, len) != 0 || p[len] != '=')
            return err_set(err, ERR_INVALID, "query \"%.*s\": the only supported parameter is %s",
                           (int)part, p, key);
        char *end;
        unsigned long long v = strtoull(p + len + 1, &end, 10);
        if (p[len + 1] < '0' || p[len + 1] > '9' || end != p + part || v < 1 || v > max)
            return err_set(err, ERR_INVALID, "query \"%.*s\": expected a number from 1 to %zu",
                           (int)part, p, max);
        *ret = (size_t)v;
        p += part + (p[part] == '&');
    }
    return 0;
}

/* ---- hosts and VMs ---- */

/* A host that does not vote has only its own copy of the settings. */
const struct settings *api_settings(const struct api_context *c)
{
    const struct node_conf *conf = c->step->conf;
    return step_votes(conf, conf->host) ? state_settings(c->state) : conf->settings;
}

/* Adds what only the listing has to a host in the snapshot's format. */
static void add_host_status(const struct api_context *c, const struct view_host *host, json_t *o)
{
    const Skein__HostSummary *s = host->summary;
    msec silence = view_silence(host, c->step->now);
    bool own = strcmp(host->name, c->step->conf->host) == 0;
    view_put_contact(host, o);
    json_put_string(o, "version", agent_versions_get(host));
    if (host->capability != NULL)
        json_put_string(o, "api_url", host->capability->api_url);
    const Skein__HostStatus *status = state_host_status(c->state, host->name);
    if (status != NULL)
        json_put_string(o, "phase", host_phase_name(status->phase));
    json_put_flag(o, "planner", strcmp(host->name, c->leader) == 0);
    json_object_set_new(o, "age_seconds", silence < 0 ? json_null() : json_integer(silence / 1000));
    /* Only the leader receives changes of another host's pools, huge pages and tags. */
    json_put_flag(
        o, "stale",
        !own && (!api_leads(c) || !view_has_list(host) || !reports_are_recent(host, c->step)));
    int64_t recorded =
        remembered_count(c->state != NULL ? state_ha(c->state) : NULL, host, c->step->conf);
    if (recorded >= 0)
        json_put_integer(o, "vms", recorded);
    else if (s != NULL && s->has_vms)
        json_put_integer(o, "vms", s->vms);
    json_t *memory = json_object_get(o, "memory");
    if (s != NULL && s->has_memory_allocated_mib)
        json_put_integer(memory, "allocated_mib",
                         (json_int_t)MIN(s->memory_allocated_mib, (uint64_t)INT64_MAX));
    if (s != NULL && s->has_memory_total_mib && host->capability != NULL)
        json_put_integer(memory, "capacity_mib", memory_capacity_mib(s, host->capability));
    /* The last report before a standby counts the standby action itself. */
    if (json_path_equals(o, "state", "standby"))
        json_put_integer(o, "in_flight", 0);
    else if (s != NULL && s->has_in_flight)
        json_put_integer(o, "in_flight", s->in_flight);
    if (s != NULL && s->witness)
        json_object_set_new(o, "witness", json_true());
    enum tri responds = reports_get_hypervisor_state(s);
    if (responds != TRI_UNKNOWN)
        json_put_flag(o, "hypervisor_ok", responds == TRI_YES);
    if (s != NULL && s->has_trust)
        json_object_set_new(
            o, "trust",
            json_pack("{s:I, s:b}", "number", (json_int_t)s->trust, "renewed", s->renewed));
    if (s != NULL && s->has_trust_digest)
        json_object_set_new(json_object_get(o, "trust"), "digest",
                            json_sprintf(TRUST_DIGEST_FORMAT, s->trust_digest));
    if (host->capability != NULL)
        json_put_text(json_object_get(o, "trust"), "certificate_serial",
                      host->capability->certificate_serial);
}

int api_show_hosts(const struct api_context *c, const struct api_request *r, json_t **ret,
                   struct err *err)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
    FOR_EACH_VIEW_HOST (host, c->view)
        fleet_add_host(fleet, host, c->state, c->step);
    fleet_add_thermal(fleet, c->view, c->state, c->step);
    fleet_apply_host_settings(fleet, api_settings(c), c->state, c->step->now.wall);
    _cleanup_json_ json_t *list = fleet_hosts_to_json(fleet);
    JSON_EACH_AT (i, o, list)
        add_host_status(c, view_at(c->view, i), o);
    if (api_keep_fields(r->query, &list, err) < 0)
        return -(int)err->code;
    *ret = json_pack("{s:O}", "hosts", list);
    return 0;
}

/* While the cluster has no leader, the fleet lacks what only a leader knows. */
struct fleet_model *api_build_fleet(const struct api_context *c, const char *policy)
{
    if (c->state != NULL && c->duty != NULL && api_leads(c))
        return planning_export_fleet(leader_get_planning(c->duty), c->step, c->view, c->state,
                                     policy);
    struct fleet_model *fleet = fleet_build(c->view, c->state, c->step, step_random(c->step));
    if (c->state != NULL)
        fleet_add_alerts(fleet, c->state, policy, &c->step->now);
    return fleet;
}

int api_show_snapshot(const struct api_context *c, const struct api_request *r, json_t **ret,
                      struct err *err)
{
    _cleanup_(freep) char *policy = api_query_text(r->query, "policy");
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = api_build_fleet(c, policy);
    _cleanup_json_ json_t *snapshot = snapshot_json(fleet, c->view, c->step->now);
    _cleanup_(freep) char *site = api_query_text(r->query, "site");
    _cleanup_(freep) char *to_site = api_query_text(r->query, "to_site");
    if (site != NULL && to_site != NULL)
        json_object_set_new(snapshot, "site_refusals",
                            site_refusals(api_settings(c), c->view, site, to_site));
    if (api_keep_fields(r->query, &snapshot, err) < 0)
        return -(int)err->code;
    *ret = TAKE_PTR(snapshot);
    return 0;
}

static void add_host_if_unlisted(const struct api_context *c, const char *host, const char *only,
                                 json_t *names)
{
    bool is_selected = only == NULL || text_is(host, only);
    if (is_selected && fleet_may_omit_vms(c->view, c->state, c->step, host))
        json_array_append_new(names, json_string(host));
}

static json_t *list_hosts_with_unlisted_vms(const struct api_context *c, const char *only)
{
    json_t *names = json_array();
    if (!api_leads(c))
        return names;
    FOR_EACH_VIEW_HOST (host, c->view)
        add_host_if_unlisted(c, host->name, only, names);
    /* Right after this agent's start, a silent host is known only from its record. */
    Skein__HostPower *const *records;
    for (size_t i = 0, n = state_powers(c->state, &records); i < n; i++)
        if (view_find(c->view, records[i]->host) == NULL)
            add_host_if_unlisted(c, records[i]->host, only, names);
    return names;
}

/* Marks the VMs whose local disks storage.local allows a drain to copy. */
static void mark_copied_disks(const struct api_context *c, json_t *vms)
{
    const struct storage_job drain = {.class = "drain"};
    if (c->state == NULL)
        return;
    JSON_EACH (vm, vms) {
        if (json_integer_at_path(vm, "local_disk_mib") <= 0)
            continue;
        const Skein__VmDetail *detail;
        reports_recall_vm(view_find(c->view, text_of(vm, "host")), text_of(vm, "uuid"), &detail);
        enum storage_local rule = storage_get_local_disk_rule(state_settings(c->state), detail);
        if (storage_local_allows_copy(rule, &drain))
            json_object_set_new(vm, "drain_copies_disks", json_true());
    }
}

/* Every host tells its VMs to the planner; another agent knows its own alone: partial. */
int api_show_vms(const struct api_context *c, const struct api_request *r, json_t **ret,
                 struct err *err)
{
    _cleanup_(freep) char *host = api_query_text(r->query, "host");
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
    fleet_add_vms(fleet, c->view, c->state, &c->step->now, host);
    learn_put(c->state, &c->step->now, fleet);
    _cleanup_json_ json_t *vms = fleet_vms_to_json(fleet);
    api_mark_vms(c, vms);
    mark_copied_disks(c, vms);
    api_add_vm_disks(c, vms);
    if (api_keep_having(r->query, &vms, err) < 0 || api_keep_fields(r->query, &vms, err) < 0)
        return -(int)err->code;
    *ret = json_pack("{s:O, s:o, s:o, s:b}", "vms", vms, "arrivals",
                     arrivals_list(c->step, c->view, c->state, host), "unlisted_hosts",
                     list_hosts_with_unlisted_vms(c, host), "partial", !api_leads(c));
    return 0;
}

/* ---- moves under way ---- */

static json_t *progress_json(const Skein__Progress *p)
{
    json_t *o = json_object();

    const struct {
        const char *key;
        bool has;
        uint64_t value;
    } numbers[] = {
        {"percent", p->has_percent, p->percent},
        {"total_mib", p->has_total_mib, p->total_mib},
        {"remaining_mib", p->has_remaining_mib, p->remaining_mib},
        {"transferred_mib", p->has_transferred_mib, p->transferred_mib},
        {"iteration", p->has_iteration, p->iteration},
        {"throttle_percent", p->has_throttle_percent, p->throttle_percent},
        {"elapsed_ms", p->has_elapsed_ms, p->elapsed_ms},
    };

    for (size_t i = 0; i < ARRAY_SIZE(numbers); i++)
        if (numbers[i].has && numbers[i].value <= INT64_MAX)
            json_put_integer(o, numbers[i].key, numbers[i].value);
    if (p->has_dirty_milli_mib_s)
        json_object_set_new(o, "dirty_mib_s", canon_milli(p->dirty_milli_mib_s));
    if (p->has_bandwidth_milli_mib_s)
        json_object_set_new(o, "bandwidth_mib_s", canon_milli(p->bandwidth_milli_mib_s));
    json_put_string(o, "phase", p->phase);
    if (p->has_remaining_mib && p->has_bandwidth_milli_mib_s && p->bandwidth_milli_mib_s > 0 &&
        p->remaining_mib < INT64_MAX / 1000000)
        json_put_integer(o, "eta_ms",
                         (json_int_t)(p->remaining_mib * 1000000 / p->bandwidth_milli_mib_s));
    return o;
}

/* The log records only an action's permit and its end, but its progress shows that it runs. */
static const char *live_state_name(const struct plan_item *item, const Skein__Progress *progress)
{
    Skein__ActionState state = plan_item_state(item);
    if (state == SKEIN__ACTION_STATE__ACTION_PERMITTED && progress != NULL)
        state = SKEIN__ACTION_STATE__ACTION_RUNNING;
    return plan_action_name(state);
}

static json_t *flight_json(const struct api_context *c, const struct plan *plan,
                           const struct plan_item *item)
{
    const struct plan_move *m = item->move;
    const Skein__Progress *p =
        driver_progress_of(leader_get_driver(c->duty), plan->body->id, m->id);
    json_t *o = p != NULL ? progress_json(p) : json_object();
    json_object_update_new(o, json_pack("{s:s, s:s, s:s, s:s, s:s, s:s}", "plan", plan->body->id,
                                        "action", m->id, "vm", m->vm, "from", m->from, "to", m->to,
                                        "state", live_state_name(item, p)));
    if (plan_move_is_power(m))
        json_object_update_new(
            o, json_pack("{s:s, s:s}", "type", plan_action_type_name(m->type), "host", m->to));
    if (m->type == PLAN_PREPARE_COPY)
        json_object_set_new(o, "type", json_string(plan_action_type_name(m->type)));
    return o;
}

json_t *api_in_flight(const struct api_context *c)
{
    json_t *list = json_array();
    for (struct running_cursor at = {0}; state_next_running_item(c->state, &at);)
        if (plan_item_live(at.item))
            json_array_append_new(list, flight_json(c, at.plan, at.item));
    return list;
}

/* ---- plans ---- */

int api_show_plans(const struct api_context *c, const struct api_request *r, json_t **ret,
                   struct err *err)
{
    size_t limit;
    if (query_number(r->query, "limit", STATE_ENDED_MAX + STATE_OPEN_MAX, PLANS_LIMIT, &limit,
                     err) < 0)
        return -(int)err->code;
    struct plan *const *plans;
    size_t n = state_plans(c->state, &plans);
    json_t *list = json_array();
    for (size_t i = 0; i < MIN(n, limit); i++) { /* the newest first */
        json_t *summary = plan_summary(plans[n - 1 - i]);
        json_object_set_new(summary, "progress", api_get_plan_progress(c, plans[n - 1 - i]));
        json_array_append_new(list, summary);
    }
    *ret = json_pack("{s:o, s:I}", "plans", list, "total", (json_int_t)n);
    return 0;
}

static size_t count_matching(const struct state *state, const char *prefix)
{
    size_t found = 0;
    FOR_EACH_PLAN (p, state)
        found += strncmp(p->body->digest, prefix, strlen(prefix)) == 0;
    return found;
}

int api_find_plan(const struct api_context *c, const char *id, struct plan **ret, struct err *err)
{
    *ret = state_plan(c->state, id);
    if (*ret != NULL)
        return 0;
    size_t matching = count_matching(c->state, id);
    if (matching > 1)
        return err_set(err, ERR_CONFLICT,
                       "%zu plans begin with %s: give more digits of the plan ID", matching, id);
    return err_set(err, ERR_NOT_FOUND, "there is no plan \"%s\"; try: skein plan list", id);
}

/* What an approval's ticket has to look like to count for some rule; NULL: none is asked for. */
static const char *ticket_wanted(const struct gate_rules *rules, const struct plan_body *body,
                                 const struct gate_facts *facts)
{
    for (size_t i = 0; rules != NULL && i < rules->n; i++) {
        const struct gate_rule *rule = &rules->rules[i];
        bool counts = gate_rule_concerns(rule, body, facts) ||
                      FIND_BY_TEXT(body->asks, body->n_asks, approvers, rule->name) != NULL;
        if (counts && rule->ticket != NULL)
            return rule->ticket;
    }
    return NULL;
}

/* Returns {"until", "reason"} if a freeze or an approval rule delays the plan, or else null. */
static json_t *delay_json(const struct api_context *c, const struct plan *plan, bool is_approved,
                          const struct gate_rule *const *rules, size_t n)
{
    msec now = c->step->now.wall, until = now;
    const Skein__Freeze *freeze =
        admin_find_freeze_blocking_plan(state_admin(c->state), plan->body, now);
    const char *reason = NULL;
    if (plan_state_running(plan->state))
        return json_null();
    if (freeze != NULL && !freeze->shutdown) {
        until = (msec)freeze->until_ms;
        reason = "the cluster is frozen";
    }
    for (size_t i = 0; i < n && !is_approved; i++) {
        if (now + rules[i]->notice <= until)
            continue;
        until = now + rules[i]->notice;
        reason = "an approval rule has a notice period";
    }
    msec opens = gate_find_next_window(rules, n, until);
    if (opens > until)
        reason = "the time window of an approval rule is closed";
    if (reason == NULL)
        return json_null();
    return json_pack("{s:o, s:s}", "until", canon_time((uint64_t)opens), "reason", reason);
}

/* Lists the users who cannot approve the plan, because they have requested or ordered it. */
static json_t *list_barred_users(const struct gate_rules *rules, const struct gate_facts *facts,
                                 const struct plan *plan)
{
    json_t *names = json_array();
    if (plan->state != SKEIN__PLAN_STATE__PLAN_PENDING_APPROVAL || gate_one_person(rules, facts))
        return names;
    if (plan->put->request != NULL)
        json_array_append_new(names, json_string(plan->put->author));
    for (size_t i = 0; facts->orders != NULL && i < plan->body->n_moves; i++) {
        const Skein__Vote *order = admin_orderer(facts->orders, plan->body, &plan->body->moves[i]);
        if (order != NULL && !json_list_contains(names, order->person))
            json_array_append_new(names, json_string(order->person));
    }
    return names;
}

/* What the gate says now, by the rules that the voters agreed on, so that people see what is
 * missing: "0 of 1 approvals". */
static json_t *gate_json(const struct api_context *c, const struct plan *plan)
{
    struct gate_facts facts = state_gate_facts(c->state, plan);
    const struct gate_rules *rules = state_gates(c->state);
    struct gate_verdict verdict = {0};
    struct err err = {0};
    int rc = state_gate(c->state, plan, c->step->now.wall, &verdict, &err);
    bool open = rc == 0;
    struct admission obstacle = {0};
    if (open && !plan_state_ended(plan->state))
        driver_find_obstacle(leader_get_driver(c->duty), c->step, c->view, c->state, plan,
                             &obstacle);
    if (obstacle.verdict != ADMISSION_GO)
        rc = err_set(&err, obstacle.why.code, "%s", obstacle.why.msg);
    const char *blocker = obstacle.blocker != NULL ? obstacle.blocker->body->id : NULL;
    json_t *names = json_array();
    const struct gate_rule *concerned[GATES_MAX];
    size_t n = 0;
    for (size_t i = 0; rules != NULL && i < rules->n; i++) {
        if (!gate_rule_concerns(&rules->rules[i], plan->body, &facts))
            continue;
        json_array_append_new(names, json_string(rules->rules[i].name));
        concerned[n++] = &rules->rules[i];
    }
    return json_pack("{s:b, s:o*, s:b, s:i, s:i, s:b, s:o, s:s?, s:o, s:o, s:s*, s:s*, s:o}",
                     "open", open, "return", state_describe_return(c->state, plan), "later_plans",
                     true, "approvals", (int)verdict.approvals, "needed", (int)verdict.needed,
                     "one_person", gate_one_person(rules, &facts), "rules", names, "ticket",
                     ticket_wanted(rules, plan->body, &facts), "message",
                     rc == 0 ? json_null() : api_text(err.msg), "delay",
                     delay_json(c, plan, open, concerned, n), "obstacle", obstacle.code,
                     "blocked_by", blocker, "barred", list_barred_users(rules, &facts, plan));
}

static void add_transfers(const struct api_context *c, const struct plan *plan, json_t *doc)
{
    json_t *o = json_object();
    for (size_t i = 0; i < plan->body->n_moves; i++) {
        const char *action = plan->body->moves[i].id;
        const Skein__Progress *p =
            driver_progress_of(leader_get_driver(c->duty), plan->body->id, action);
        if (p == NULL || !plan_item_live(&plan->items[i]))
            continue;
        json_object_set_new(o, action, progress_json(p));
        JSON_EACH (result, json_object_get(doc, "results"))
            if (json_path_equals(result, "action", action))
                json_put_string(result, "state", live_state_name(&plan->items[i], p));
    }
    json_object_set_new(doc, "progress", o);
}

/* What has changed since the plan was made, as far as it affects the plan. */
static json_t *differences(const struct api_context *c, const struct plan *plan)
{
    json_t *list = plan_drift_facts(plan, c->view, state_admin(c->state), c->step->now.wall);
    _cleanup_json_ json_t *more =
        driver_objections(leader_get_driver(c->duty), c->step, c->view, c->state, plan);
    for (size_t i = 0; i < json_array_size(more) && json_array_size(list) < PLAN_DRIFT_MAX; i++)
        json_array_append(list, json_array_get(more, i));
    return list;
}

/* The start of a new VM has that VM's XML, which can contain secrets. */
static void withhold_definitions(json_t *doc)
{
    JSON_EACH (step, json_at(doc, "body.steps"))
        JSON_EACH (action, json_at(step, "actions"))
            if (json_object_del(action, "definition") == 0)
                json_put_flag(doc, "definitions_withheld", true);
}

int api_show_plan(const struct api_context *c, const struct api_request *r, json_t **ret,
                  struct err *err)
{
    struct plan *plan;
    if (api_find_plan(c, r->id, &plan, err) < 0)
        return -(int)err->code;
    json_t *o = plan_doc(plan);
    json_object_set_new(o, "impact", plan_impact(c, plan, json_at(o, "body")));
    add_transfers(c, plan, o);
    json_object_set_new(o, "plan_progress", api_get_plan_progress(c, plan));
    if (!plan_state_ended(plan->state))
        json_object_set_new(o, "gate", gate_json(c, plan));
    if (!plan_state_ended(plan->state) && !plan_state_running(plan->state))
        json_object_set_new(o, "differs", differences(c, plan));
    if (text_is(r->query, API_READ_ONLY))
        withhold_definitions(o);
    *ret = o;
    return 0;
}

int api_show_plan_report(const struct api_context *c, const struct api_request *r, json_t **ret,
                         struct err *err)
{
    struct plan *plan;
    if (api_find_plan(c, r->id, &plan, err) < 0)
        return -(int)err->code;
    *ret = plan_report(plan, &c->step->now.clock);
    return 0;
}

/* Of the newest plan of which something was carried out. */
int api_show_report(const struct api_context *c, const struct api_request *r _unused_, json_t **ret,
                    struct err *err)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, c->state)
        for (size_t k = 0; k < p->body->n_moves; k++)
            if (p->items[k].permit != NULL) {
                *ret = plan_report(p, &c->step->now.clock);
                return 0;
            }
    return err_set(err, ERR_NOT_FOUND, "no plan has been carried out yet; try: skein status");
}
