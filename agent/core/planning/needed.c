#include "agent/core/planning/needed.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/model/snapshot.h"
#include "agent/core/planning/planning.h"
#include "agent/core/planning/power_log.h"
#include "agent/core/state/automation.h"
#include "agent/core/state/capacity.h"
#include "agent/core/state/hosts.h"
#include "planner/core/model/drain_fallback.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"

/* How long a host stays up for a refused placement, which the client is expected to retry. */
#define PLACEMENT_MS (5 * 60000)
#define FIRST_REPORT_MS 5000
/* After a host is restored, it stays up this long for the plan that migrates its VMs back. */
#define RETURN_MS 60000

#define DAY_MS (24 * 3600000)

static bool is_open(const struct plan *p)
{
    return !plan_state_ended(p->state) && p->state != SKEIN__PLAN_STATE__PLAN_RECOMMENDED;
}

static bool is_due(const struct plan_item *item)
{
    if (item->move->type == PLAN_PREPARE_COPY) /* it keeps no host awake */
        return false;
    return item->move->type != PLAN_STANDBY && !plan_action_ended(plan_item_state(item));
}

/* Returns true if the action does not keep its hosts up against an emergency power-down. */
static bool yields_to_emergency(const struct plan *p, const struct plan_item *item)
{
    return !plan_item_live(item) && work_of(p->body)->priority > work_get(WORK_EMERGENCY)->priority;
}

/* Returns true if the action needs its source to stay up although the VM is not running there. */
static bool needs_source(const struct plan_move *m)
{
    return m->type == PLAN_MIGRATE && m->how.mode == MIGRATE_OFFLINE;
}

/* Returns the rolling update if it is running and not paused, or NULL. */
static const Skein__Roll *active_roll(const struct step *s, const struct state *state)
{
    struct err held;
    if (roll_is_over(state_roll(state)) || state_roll_goes(state, s->now.wall, &held) < 0)
        return NULL;
    return state_roll(state);
}

static bool awaits_update(const Skein__RollHost *h)
{
    return h != NULL && h->stage < ROLL_STAGE(DONE) && !h->failed;
}

static bool awaits_return_plan(const struct step *s, const Skein__HostAdmin *h)
{
    return h != NULL && h->state == SKEIN__HOST_STATE__HOST_UP && h->n_departures > 0 &&
           s->now.wall - (msec)h->since_ms < RETURN_MS;
}

/* ---- snapshots ---- */

/* Returns the host if it can be woken, or else NULL. */
static struct model_host *find_wakeable(const struct fleet_model *fleet, const char *name)
{
    struct model_host *h = fleet_find_host(fleet, name);
    return h != NULL && h->can_wake == TRI_YES ? h : NULL;
}

static void mark(struct fleet_model *fleet, const char *host, const char *job)
{
    struct model_host *h = find_wakeable(fleet, host);
    if (h == NULL)
        return;
    /* The mark would wake the host, and add heat to a room without cooling. */
    bool sleeps_in_hot_air = h->state == HOST_STANDBY && h->thermal.air == THERMAL_AIR_HOT;
    if (!sleeps_in_hot_air)
        h->needed_for = job;
}

static void mark_for_action(struct fleet_model *fleet, const char *host, const struct plan *p,
                            const struct plan_item *item)
{
    const struct model_host *h = find_wakeable(fleet, host);
    bool is_in_emergency = h != NULL && h->thermal.justifies >= THERMAL_POWER_OFF;
    if (!is_in_emergency || !yields_to_emergency(p, item))
        mark(fleet, host, "plan");
}

static void mark_needs(const struct planning *planning, const struct step *s,
                       const struct state *state, struct fleet_model *fleet)
{
    const Skein__Roll *roll = active_roll(s, state);
    FOR_EACH_FLEET_HOST (h, fleet) {
        const char *host = h->name;
        if (reservations_host_standby_is_blocked(planning->reservations, host, s->now.mono))
            mark(fleet, host, "placement");
        if (awaits_return_plan(s, admin_host(state_admin(state), host)))
            mark(fleet, host, "plan");
    }
    FOR_EACH_PLAN_NEWEST_FIRST (p, state)
        for (size_t k = 0; is_open(p) && k < p->body->n_moves; k++) {
            const struct plan_move *m = p->items[k].move;
            /* If a policy's plan wakes a host, keep the host's "needed_for" value. Otherwise the
             * policy would no longer see a reason for the wake-up, and would drop its plan. */
            bool keeps_mark = m->type == PLAN_WAKE && p->body->policy[0] != '\0';
            if (is_due(&p->items[k]) && !keeps_mark)
                mark_for_action(fleet, m->to, p, &p->items[k]);
            if (is_due(&p->items[k]) && needs_source(m))
                mark_for_action(fleet, m->from, p, &p->items[k]);
        }
    for (size_t i = 0; roll != NULL && i < roll->n_hosts; i++)
        if (awaits_update(roll->hosts[i]))
            mark(fleet, roll->hosts[i]->host, "roll");
}

/* Records each host's most recent wake-up. */
static void mark_wakes(const struct step *s, const struct state *state, struct fleet_model *fleet)
{
    FOR_EACH_PLAN (p, state)
        for (size_t k = 0; k < p->body->n_moves; k++) {
            const struct plan_item *item = &p->items[k];
            struct model_host *h =
                item->move->type == PLAN_WAKE ? find_wakeable(fleet, item->move->to) : NULL;
            if (h == NULL || plan_item_state(item) != SKEIN__ACTION_STATE__ACTION_SUCCEEDED)
                continue;
            /* A plan that begins with standby is a wake test, which does not set "woken_at". */
            if (p->body->moves[0].type == PLAN_STANDBY) {
                h->woken_at = QUANTITY_UNKNOWN;
                continue;
            }
            h->woken_at = h->last_wake_proof;
            if (moment_world(&s->now) - hv_clock_at(&s->now.clock, p->changed_at) < DAY_MS)
                h->wakes_24h = MAX(h->wakes_24h, (int64_t)0) + 1;
        }
}

/* Someone who presses the power button needs the host for a while. */
static void mark_manual_wake(const struct step *s, const struct state *state, struct model_host *h)
{
    const Skein__HostPower *record = state_power(state, h->name);
    if (h->state != HOST_UP || h->can_wake != TRI_YES || record == NULL || record->status == NULL)
        return;
    if (record->asleep) /* the record is about to be corrected */
        h->woken_at = moment_world(&s->now);
    else if (record->since_ms > record->proof_ms && record->standby_failures == NULL)
        h->woken_at = hv_clock_at(&s->now.clock, (msec)record->since_ms);
}

void planning_add_host_power_info(const struct planning *planning, const struct step *s,
                                  const struct state *state, struct fleet_model *fleet)
{
    if (FIND_BY_VALUE(fleet->hosts, fleet->n_hosts, can_wake, TRI_YES) == NULL)
        return;
    _cleanup_(power_log_done) struct power_log log;
    power_log_init(&log, s, state);
    FOR_EACH_FLEET_HOST (h, fleet)
        if (h->can_wake == TRI_YES)
            h->woken_at = h->last_wake_proof;
    mark_needs(planning, s, state, fleet);
    mark_wakes(s, state, fleet);
    FOR_EACH_FLEET_HOST (h, fleet) {
        mark_manual_wake(s, state, h);
        if (h->can_wake != TRI_YES || h->state != HOST_STANDBY)
            continue;
        bool is_closed =
            admin_host_state(state_admin(state), h->name) != SKEIN__HOST_STATE__HOST_UP &&
            !text_is(h->needed_for, "roll");
        bool must_stay_off = state_check_power_on(state, h->name, NULL, &(struct err){0}) < 0;
        if (is_closed || must_stay_off || power_log_avoids_wake(power_log_get(&log, h->name), s))
            h->can_wake = TRI_NO;
    }
}

static bool has_stopping_fallback(const struct fleet_model *fleet)
{
    FOR_EACH_FLEET_HOST (h, fleet)
        if (h->state == HOST_DRAINING && drain_fallback_stops(h->drain_fallback))
            return true;
    FOR_EACH_FLEET_VM (vm, fleet)
        if (drain_fallback_stops(vm->drain_fallback))
            return true;
    return false;
}

void planning_mark_late_hosts(const struct step *s, const struct state *state,
                              struct fleet_model *fleet)
{
    if (!has_stopping_fallback(fleet))
        return;
    _cleanup_(power_log_done) struct power_log log;
    power_log_init(&log, s, state);
    FOR_EACH_FLEET_HOST (h, fleet) {
        bool is_open = admin_host_state(state_admin(state), h->name) == SKEIN__HOST_STATE__HOST_UP;
        const struct power_log_entry *entry = power_log_get(&log, h->name);
        bool may_be_late = entry->wakes.count <= 1 && power_log_avoids_wake(entry, s);
        if (h->state == HOST_STANDBY && is_open && may_be_late)
            h->state = HOST_OFFLINE;
    }
}

void planning_allow_wake_retests(const struct state *state, struct fleet_model *fleet)
{
    Skein__HostPower *const *records;
    for (size_t i = 0, n = state_powers(state, &records); i < n; i++) {
        if (records[i]->retest != SKEIN__WAKE_RETEST__RETEST_DUE)
            continue;
        struct model_host *h = fleet_find_host(fleet, records[i]->host);
        if (h == NULL || h->state != HOST_UP || h->standby_allowed != TRI_YES)
            continue;
        h->can_wake = TRI_YES;
    }
}

void planning_forbid_failed_standbys(const struct step *s, const struct state *state,
                                     struct fleet_model *fleet)
{
    _cleanup_(power_log_done) struct power_log log;
    power_log_init(&log, s, state);
    for (size_t i = 0; i < log.n_entries; i++) {
        struct model_host *h = fleet_find_host(fleet, log.entries[i].host);
        if (h == NULL || !power_log_avoids_standby(&log.entries[i], s))
            continue;
        h->standby_allowed = TRI_NO;
        h->stays_awake = "its last standby has failed";
    }
}

/* ---- checks for a single host ---- */

int planning_check_standby_conflict(const struct step *s, const struct state *state,
                                    const struct plan *p, const char *host, struct err *err)
{
    FOR_EACH_PLAN_NEWEST_FIRST (o, state) {
        for (size_t k = 0; o != p && is_open(o) && k < o->body->n_moves; k++) {
            const struct plan_move *m = o->items[k].move;
            if (work_kind_of(p->body) == WORK_EMERGENCY && yields_to_emergency(o, &o->items[k]))
                continue;
            if (is_due(&o->items[k]) && m->type != PLAN_WAKE &&
                (strcmp(m->to, host) == 0 || (needs_source(m) && strcmp(m->from, host) == 0)))
                return err_set(err, ERR_CONFLICT,
                               "%s stays awake, because plan %s needs it; try: %s", host,
                               o->body->id, SHELL("skein plan show %s", o->body->id));
        }
    }
    if (awaits_update(roll_host(active_roll(s, state), host)))
        return err_set(err, ERR_CONFLICT, "%s stays awake, because the rolling update needs it",
                       host);
    return 0;
}

/* If two plans are about to change the host's power state, the older plan goes first. */
int planning_check_wake_conflict(const struct state *state, const struct plan *p, const char *host,
                                 struct err *err)
{
    bool is_older = false;
    FOR_EACH_PLAN_NEWEST_FIRST (o, state) {
        is_older = is_older || o == p;
        for (size_t k = 0; o != p && plan_state_running(o->state) && k < o->body->n_moves; k++) {
            const struct plan_item *item = &o->items[k];
            bool is_next = is_older && o->state == SKEIN__PLAN_STATE__PLAN_ONGOING &&
                           item->move->step == plan_step(o) && is_due(item);
            if (plan_move_is_power(item->move) && strcmp(item->move->to, host) == 0 &&
                (plan_item_live(item) || is_next))
                return err_set(err, ERR_UNAVAILABLE,
                               "plan %s is still changing the power state of %s", o->body->id,
                               host);
        }
    }
    return 0;
}

bool planning_rolling_update_awaits_wakeup(const struct step *s, const struct view *view,
                                           const struct state *state)
{
    const Skein__Roll *roll = active_roll(s, state);
    for (size_t i = 0; roll != NULL && i < roll->n_hosts; i++)
        if (awaits_update(roll->hosts[i]) &&
            planning_host_is_in_standby(s, view, state, roll->hosts[i]->host))
            return true;
    return false;
}

bool planning_host_is_in_standby(const struct step *s, const struct view *view,
                                 const struct state *state, const char *host)
{
    return reports_judge_by_name(view, state, s, host) == CONDITION_ASLEEP;
}

/* Returns true if a host has woken for a placement but has not sent its first reports yet. */
static bool awaits_woken_host(const struct planning *planning, const struct step *s,
                              const struct view *view, const struct state *state)
{
    msec now = s->now.mono;
    bool awaits = false;
    for (size_t i = 0; i < view_count(view); i++) {
        const char *host = view_at(view, i)->name;
        if (!reservations_host_standby_is_blocked(planning->reservations, host, now) ||
            planning_host_is_in_standby(s, view, state, host))
            continue;
        if (reservations_host_standby_is_blocked(planning->reservations, host,
                                                 now + FIRST_REPORT_MS))
            reservations_block_host_standby(planning->reservations, host, now + FIRST_REPORT_MS);
        awaits = true;
    }
    return awaits;
}

/* Returns true if the standing order would approve a plan of its policy that wakes these hosts. */
static bool approves_wake(const struct step *s, const struct state *state,
                          const struct automation *a, const json_t *hosts)
{
    struct order o;
    struct err ignored;
    if (a->state < AUTOMATION_EXPIRING || a->moves_per_hour == 0 ||
        library_check_policy_may_run_plan(state_library(state), a->policy, "optimise", &ignored) <
            0 ||
        state_read_order(a->vote, &o, &ignored) < 0)
        return false;
    for (size_t i = 0; i < json_array_size(hosts); i++)
        if (!order_names_host(&o, json_string_value(json_array_get(hosts, i)) ?: ""))
            return false;
    return window_open(o.windows, o.n_windows, s->now.wall);
}

/* Returns true if a standing order approves the wake-up for one of the policies in `wake`. */
static bool wakes_automatically(const struct step *s, const struct state *state, const json_t *wake)
{
    _cleanup_(freep) struct automation *orders = NULL;
    if (admin_freeze(state_admin(state), s->now.wall) != NULL)
        return false;
    for (size_t i = automation_list(state, s->now.wall, &orders); i-- > 0;)
        if (json_list_contains(json_at(wake, "policies"), orders[i].policy) &&
            approves_wake(s, state, &orders[i], json_at(wake, "hosts")))
            return true;
    return false;
}

const char *planning_find_wake_obstacle(const struct step *s, const struct state *state)
{
    if (admin_freeze(state_admin(state), s->now.wall) != NULL)
        return "the freeze keeps hosts in standby";
    return NULL;
}

static bool leader_wakes_hosts(const struct step *s, const struct state *state, const json_t *hosts)
{
    JSON_EACH (item, hosts) {
        const char *host = or_empty(json_string_value(item));
        if (state_power(state, host) == NULL || text_is(state_get_standby_policy(state, host), ""))
            return false;
    }
    return json_array_size(hosts) > 0 && planning_find_wake_obstacle(s, state) == NULL;
}

void planning_wake_hosts_for_placement(const struct planning *planning, const struct step *s,
                                       const struct view *view, const struct state *state,
                                       json_t *wake)
{
    bool awaits = awaits_woken_host(planning, s, view, state);
    JSON_EACH (item, json_object_get(wake, "hosts")) {
        const char *host = json_string_value(item);
        if (host == NULL || state_power(state, host) == NULL) /* the worker is not trusted */
            continue;
        if (!awaits)
            reservations_block_host_standby(planning->reservations, host,
                                            s->now.mono + PLACEMENT_MS);
        const struct plan *p = state_find_wake_plan(state, host);
        if (p != NULL)
            json_object_update_new(wake, json_pack("{s:s, s:s}", "plan", p->body->id, "plan_state",
                                                   plan_state_name(p->state)));
    }
    bool is_automatic =
        leader_wakes_hosts(s, state, json_at(wake, "hosts")) || wakes_automatically(s, state, wake);
    json_object_set_new(wake, "automatic", json_boolean(is_automatic));
}
