/* maintenance.c - shows the hosts in maintenance, and the progress of their drains. */
#include "agent/core/api/api_priv.h"
#include "agent/core/api/desired.h"
#include "agent/core/api/power.h"
#include "agent/core/api/progress.h"
#include "agent/core/fleet/occupancy.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/model/fleet.h"
#include "agent/core/model/held_vms.h"
#include "agent/core/needs/drains.h"
#include "agent/core/plan/plan.h"
#include "agent/core/progress/arrivals.h"
#include "agent/core/progress/drains.h"
#include "planner/core/constraints/fit.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

static json_t *vms_json(const struct view_host *host)
{
    json_t *list = json_array();
    for (size_t i = 0; host != NULL && i < host->n_vms; i++)
        if (needs_drain_must_move(host->vms[i]))
            json_array_append_new(list, json_pack("{s:s, s:s}", "vm", host->vms[i]->name, "uuid",
                                                  host->vms[i]->uuid));
    return list;
}

static json_int_t unlisted_vms(const struct api_context *c, const char *name, size_t n_listed,
                               size_t n_arriving)
{
    if (n_listed > 0)
        return 0;
    /* An arriving VM keeps the drain open, so none has to be assumed until the host reports. */
    if (n_arriving > 0)
        return (json_int_t)occupancy_count_vms_since(c->view, c->state, c->step, name, 0);
    return (json_int_t)occupancy_count_vms(c->view, c->state, c->step, name);
}

/* A leftover definition of a VM that runs elsewhere is not listed. */
static json_t *shut_off_json(const struct api_context *c, const struct view_host *host)
{
    json_t *list = json_array();
    for (size_t i = 0; host != NULL && i < host->n_vms; i++) {
        const Skein__VmDetail *vm = host->vms[i];
        if (!vm->has_state || !view_counts(vm) || needs_drain_must_move(vm) || vm->name == NULL ||
            vm->uuid == NULL)
            continue;
        const Skein__VmDetail *counted = view_vm(c->view, vm->uuid, NULL);
        if (counted == NULL || !needs_drain_must_move(counted))
            json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:b}", "vm", vm->name, "uuid",
                                                  vm->uuid, "host", host->name, "autostart",
                                                  vm->autostart));
    }
    api_add_desired(c, list);
    return list;
}

size_t api_host_vms(const struct api_context *c, const char *host)
{
    return occupancy_count_vms(c->view, c->state, c->step, host);
}

static json_t *away_json(const struct api_context *c, const Skein__HostAdmin *r)
{
    json_t *list = json_array();
    if (r->n_departures == 0)
        return list;
    _cleanup_json_ json_t *held = fleet_list_held_departures(c->view, c->state, &c->step->now, r);
    for (size_t i = 0; i < r->n_departures; i++) {
        const char *uuid = r->departures[i]->uuid;
        json_array_append_new(list, json_pack("{s:s, s:s, s:O*}", "vm", r->departures[i]->vm,
                                              "uuid", uuid, "held", json_object_get(held, uuid)));
    }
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

/* Of the drain's plans: those that have not ended, and what they or the newest one refused. */
static json_t *plans_json(const struct api_context *c, const char *host, json_t *blocked,
                          const json_t *vms)
{
    json_t *list = json_array();
    bool read = false;
    FOR_EACH_PLAN_NEWEST_FIRST (p, c->state) {
        if (strcmp(p->body->policy, planning_get_drain_policy(leader_get_planning(c->duty))) != 0 ||
            plan_state_ended(p->state))
            continue;
        bool drains_host = FIND_BY_TEXT(p->body->moves, p->body->n_moves, from, host) != NULL;
        if (drains_host)
            json_array_append_new(list, plan_summary(p));
        if (drains_host || !read) {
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
        if (!text_is(text_at(policy, "name"),
                     planning_get_drain_policy(leader_get_planning(c->duty))))
            continue;
        add_blocked(blocked, json_object_get(policy, "refused"), vms);
        json_object_set(o, "outcome", json_object_get(policy, "outcome"));
    }
}

static void block_without_hypervisor(json_t *blocked, const char *vm, const char *host)
{
    json_array_append_new(blocked,
                          json_pack("{s:s, s:s, s:o}", "vm", vm, "code",
                                    fit_code_name(FIT_SOURCE_STATE), "message",
                                    json_sprintf("the hypervisor on %s is not responding", host)));
}

/* The drain's policy does not see this host, so it refuses none of its VMs. */
static void add_vms_without_hypervisor(const struct api_context *c, const struct view_host *host,
                                       json_t *blocked, const json_t *vms)
{
    if (host == NULL || reports_judge(host, c->state, c->step) != CONDITION_HYPERVISOR_SILENT)
        return;
    JSON_EACH (vm, vms)
        block_without_hypervisor(blocked, text_of(vm, "vm"), host->name);
    if (json_array_size(vms) > 0)
        return;
    /* A leader that was elected after the failure knows the VMs only from the inventory. */
    Skein__VmRecord *const *records = NULL;
    for (size_t i = 0, n = ha_vms_of(state_ha(c->state), host->name, &records); i < n; i++)
        if (records[i]->state == HA_RECORD(RUNNING) && text_is(records[i]->host, host->name))
            block_without_hypervisor(blocked, records[i]->name, host->name);
}

static bool will_migrate(const struct api_context *c, const char *vm)
{
    FOR_EACH_PLAN (p, c->state) {
        if (plan_state_ended(p->state) || work_kind_of(p->body) != WORK_DRAIN)
            continue;
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            if (i->move->type != PLAN_MIGRATE || plan_action_ended(plan_item_state(i)))
                continue;
            if (text_is(i->move->vm, vm))
                return true;
        }
    }
    return false;
}

/* The plan of one group of VMs refuses the VMs that the plan of another group is to migrate. */
static void drop_planned_vms(const struct api_context *c, json_t *blocked)
{
    for (size_t i = json_array_size(blocked); i-- > 0;) {
        const json_t *refusal = json_array_get(blocked, i);
        if (json_path_equals(refusal, "code", fit_code_name(FIT_SOURCE_STATE)))
            continue; /* this also stops the planned migration */
        if (will_migrate(c, text_of(refusal, "vm")))
            json_array_remove(blocked, i);
    }
}

static const char *find_awaited_voter(const struct api_context *c, const char *host)
{
    const struct progress_context context = api_get_progress_context(c);
    if (!admin_drains(state_admin(c->state), host))
        return NULL;
    return progress_find_awaited_voter(&context, host);
}

/* The wake-up of a voter counts too, because the clients of 0.6.0 decide from this number. */
static size_t count_moving(const struct api_context *c, const char *host)
{
    size_t n = find_awaited_voter(c, host) != NULL;
    for (struct running_cursor at = {0}; state_next_running_item(c->state, &at);) {
        const struct plan_move *m = at.item->move;
        n += plan_item_live(at.item) && (text_is(m->from, host) || text_is(m->to, host));
    }
    return n;
}

/* A drain has to move these VMs too, and every client takes a host without VMs to be empty. */
static void add_arrivals(const struct api_context *c, const char *host, json_t *vms)
{
    _cleanup_json_ json_t *arrivals = arrivals_list(c->step, c->view, c->state, host);
    JSON_EACH (vm, arrivals)
        json_array_append_new(vms, json_pack("{s:s, s:s, s:b}", "vm", text_of(vm, "vm"), "uuid",
                                             text_of(vm, "uuid"), "arrives", true));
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

static bool is_offline(const struct api_context *c, const struct view_host *host)
{
    return host == NULL || fleet_host_state(host, c->state, c->step) == HOST_OFFLINE;
}

static void add_progress(const struct api_context *c, const Skein__HostAdmin *r, json_t *o)
{
    const struct progress_context context = api_get_progress_context(c);
    json_t *progress = json_null(), *warnings = json_array();
    if (admin_drains(state_admin(c->state), r->host)) {
        progress = api_get_progress(c, "drain", r->host);
        progress_add_drain_warnings(&context, r->host, warnings);
    } else if (r->state == SKEIN__HOST_STATE__HOST_UP) {
        progress = api_get_progress(c, "restore", r->host);
    }
    json_object_set_new(o, "progress", progress);
    json_object_set_new(o, "warnings", warnings);
}

static json_t *host_json(const struct api_context *c, const Skein__HostAdmin *r)
{
    const struct view_host *host = view_find(c->view, r->host);
    json_t *o = api_order_json(r->vote, r->since_ms);
    json_t *blocked = json_array(), *vms = vms_json(host);
    json_object_set_new(o, "host", json_string(r->host));
    json_object_set_new(o, "state", json_string(admin_state_name(r->state)));
    json_object_set_new(o, "vms", vms);
    json_object_set_new(o, "hypervisor_silent",
                        json_boolean(reports_hypervisor_is_down(host, c->step)));
    json_object_set_new(
        o, "confirmed",
        json_boolean(occupancy_has_report_since(host, c->step, sat_signed(r->since_ms))));
    json_object_set_new(o, "offline", json_boolean(is_offline(c, host)));
    json_object_set_new(o, "shut_off", shut_off_json(c, host));
    json_object_set_new(o, "moving", json_integer((json_int_t)count_moving(c, r->host)));
    json_put_text(o, "awaited_voter", find_awaited_voter(c, r->host));
    json_object_set_new(o, "away", away_json(c, r));
    json_put_flag(o, "wake_test_unfinished", api_wake_test_is_unfinished(c->state, r->host));
    json_object_set_new(o, "deadline", canon_time(r->has_deadline_ms ? r->deadline_ms : 0));
    json_object_set_new(o, "concurrency",
                        r->has_concurrency ? json_integer(r->concurrency) : json_null());
    json_object_set_new(o, "fallback",
                        r->fallback != NULL ? json_string(r->fallback) : json_null());
    json_object_set_new(o, "fallbacks", fallbacks_json(r));
    if (admin_drains(state_admin(c->state), r->host))
        add_vms_without_hypervisor(c, host, blocked, vms);
    json_object_set_new(o, "plans", plans_json(c, r->host, blocked, vms));
    add_outcome(c, o, blocked, vms);
    drop_planned_vms(c, blocked);
    json_object_set_new(o, "blocked", blocked);
    size_t n_listed = json_array_size(vms);
    if (admin_drains(state_admin(c->state), r->host))
        add_arrivals(c, r->host, vms);
    size_t n_arriving = json_array_size(vms) - n_listed;
    json_put_integer(o, "unlisted", unlisted_vms(c, r->host, n_listed, n_arriving));
    add_progress(c, r, o);
    return o;
}

json_t *api_show_maintenance(const struct api_context *c)
{
    json_t *list = json_array();
    Skein__HostAdmin *const *hosts = NULL;
    size_t n_hosts = admin_hosts(state_admin(c->state), &hosts);
    for (size_t i = 0; i < n_hosts; i++)
        json_array_append_new(list, host_json(c, hosts[i]));
    return json_pack("{s:o, s:s}", "hosts", list, "policy",
                     planning_get_drain_policy(leader_get_planning(c->duty)));
}
