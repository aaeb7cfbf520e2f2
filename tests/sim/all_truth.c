/* all_truth.c - invariant T: what Skein reports as done or as well is so on the machines. */
#include "agent/core/ha/whole.h"
#include "tests/sim/all.h"

#define IN_FLIGHT_MS 45000 /* a migration that was permitted earlier can begin this late */
#define REPORTED_MS (2 * ALL_MINUTE_MS)

/* ---- restrictions ---- */

static void keep_since(const struct sim *s, msec *since, bool holds)
{
    if (!holds)
        *since = 0;
    else if (*since == 0)
        *since = s->now;
}

/* A host that was away may act on what it had confirmed before. */
static bool is_known_to(const struct sim *s, int host, msec since)
{
    return since != 0 && s->now - MAX(since, s->all->hosts[host].unwell_at) > IN_FLIGHT_MS;
}

void all_check_migration(struct sim *s, const struct migration *m)
{
    bool is_frozen = all_is_frozen(s) && is_known_to(s, m->from, s->all->frozen_since);
    bool is_closed = is_known_to(s, m->from, s->all->hosts[m->to].closed_since);
    all_require(s, T_RESTRICTION, !is_frozen && !is_closed, "%s migrates to %s despite a %s",
                s->vm_names[m->vm], s->hosts[m->to].name, is_frozen ? "freeze" : "cordon");
}

void all_check_wake(struct sim *s, int waker, int host)
{
    bool is_frozen = all_is_frozen(s) && is_known_to(s, waker, s->all->frozen_since);
    all_require(s, T_WAKE, !is_frozen, "%s wakes %s despite a freeze", s->hosts[waker].name,
                s->hosts[host].name);
    all_require(s, T_WAKE, !is_known_to(s, waker, s->all->hosts[host].removed_at),
                "%s wakes %s, which has been removed", s->hosts[waker].name, s->hosts[host].name);
}

void all_check_cancellations(struct sim *s)
{
    const struct plan *oldest = NULL;
    FOR_EACH_PLAN_NEWEST_FIRST (p, s->witness)
        if (p->state == ALL_PLAN(CANCELLING) && all_wall(s) - p->changed_at > s->all->cancel_ms)
            oldest = p;
    bool is_due = oldest != NULL && all_has_stable_leader(s);
    s->all->judged[T_CANCEL] |= is_due;
    if (!all_watch(&s->all->cancel_ms, is_due, ALL_STEP_MS, REPORTED_MS) || oldest == NULL)
        return;
    for (const struct plan_item *i = oldest->items; i < oldest->items + oldest->body->n_moves; i++)
        all_require(s, T_CANCEL, plan_action_ended(plan_item_state(i)),
                    "%s plan %s is still being cancelled, and its action for %s is %s",
                    oldest->body->class, oldest->body->id, i->move->vm,
                    plan_action_name(plan_item_state(i)));
}

/* ---- results ---- */

/* A result can be committed late, so any time since the plan was made counts. */
static bool has_taken_place(const struct sim *s, const struct plan *p, const struct plan_move *m)
{
    int host = sim_host_index(s, m->to);
    msec made_at = p->made_at - SIM_WALL - s->skipped - ALL_NOTICED_MS;
    if (m->type == PLAN_WAKE)
        return all_is_powered(s, host) || s->all->hosts[host].awake_at >= made_at;
    if (m->type == PLAN_STANDBY)
        return !all_is_powered(s, host) || s->all->hosts[host].asleep_at >= made_at;
    int vm = sim_vm_index(s, m->uuid);
    if (s->all->vms[vm].ran_at[host] >= made_at)
        return true;
    return (ha_running_on(s, vm) == host) != plan_move_stops(m);
}

static void check_result(struct sim *s, const struct plan *p, const struct plan_item *i)
{
    const struct plan_move *m = i->move;
    Skein__ActionState state = plan_item_state(i);
    bool has_failed = state == ALL_ACTION(FAILED) || state == ALL_ACTION(NEEDS_OPERATOR);
    if (has_failed && !plan_move_is_power(m)) {
        struct all_vm *v = &s->all->vms[sim_vm_index(s, m->uuid)];
        v->n_failures++;
        v->failed_at = s->now;
    }
    /* A power action is skipped if the host is said to be in the wanted state already. */
    if (state == ALL_ACTION(SUCCEEDED) || (state == ALL_ACTION(SKIPPED) && plan_move_is_power(m)))
        all_require(s, T_ACTION, has_taken_place(s, p, m),
                    "action %s of %s plan %s for %s is %s, but has not taken place: %s %s", m->id,
                    p->body->class, p->body->id, m->vm, plan_action_name(state),
                    or_empty(i->report->message), or_empty(i->report->evidence));
}

static void check_permit(struct sim *s, const struct plan *p, const struct plan_move *m)
{
    const struct all_room *room = all_get_room(s, sim_host_index(s, m->to));
    bool is_automatic = !list_has_word("user rollback drill recovery", ' ', p->body->class);
    bool enters_room =
        m->type == PLAN_MIGRATE && all_get_room(s, sim_host_index(s, m->from)) != room;
    bool adds_heat = m->type == PLAN_WAKE || enters_room;
    if (!is_automatic || !adds_heat)
        return;
    bool is_known = room->reported_at != 0 && s->now - room->reported_at > ALL_NOTICED_MS;
    all_require(s, T_HEAT, !all_room_is_hot(room) || !is_known,
                "%s plan %s (%s) %s %s, whose air is at %lld C", p->body->class, p->body->id,
                p->body->policy, m->type == PLAN_WAKE ? "wakes" : "moves a VM to", m->to,
                (long long)room->celsius / 1000);
}

static void check_cluster_stage(struct sim *s, const char *stage)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        struct all_vm *v = &s->all->vms[vm];
        int host = ha_running_on(s, vm);
        if (text_is(stage, "cluster.shutdown")) {
            v->is_parked |= host >= 0;
        } else if (text_is(stage, "cluster.down")) {
            all_require(s, T_CLUSTER, host < 0, "the cluster is down, but %s runs on hv%d",
                        s->vm_names[vm], host + 1);
        } else if (text_is(stage, "cluster.started")) {
            v->is_parked = false; /* check T8 takes over */
        }
    }
}

/* A VM that the cluster start has brought up may crash or be shut down like any other. */
static void note_started_vms(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms && !state_cluster_is_shut_down(s->witness); vm++) {
        if (!s->all->vms[vm].is_parked || ha_running_on(s, vm) < 0 || s->ha->vms[vm].is_stopping)
            continue;
        const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
        s->all->vms[vm].is_parked = record != NULL && record->parking != HA_PARKING(NONE);
    }
}

static void check_roll(struct sim *s, const Skein__Roll *roll)
{
    for (size_t i = 0; roll != NULL && i < roll->n_hosts; i++) {
        const char *name = roll->hosts[i]->host;
        if (roll->hosts[i]->stage == ROLL_STAGE(DONE))
            all_require(s, T_ROLL,
                        text_is(s->all->hosts[sim_host_index(s, name)].updated, roll->id),
                        "%s counts as updated, but has not run the program", name);
    }
}

void all_check_committed(struct sim *s, const struct state_change *change)
{
    keep_since(s, &s->all->frozen_since, all_is_frozen(s));
    for (int i = 0; i < s->n_hosts; i++)
        keep_since(s, &s->all->hosts[i].closed_since, !all_is_open(s, i));
    note_started_vms(s);
    if (change->kind == STATE_CLUSTER)
        check_cluster_stage(s, change->stage);
    if (change->kind == STATE_HA && change->ha == HA_ACKNOWLEDGE) /* users name one VM */
        s->all->vms[sim_vm_index(s, change->about)].is_given_up = true;
    if (change->kind == STATE_ROLL_STEP)
        check_roll(s, state_roll(s->witness));
    const struct plan *p = change->plan[0] != '\0' ? state_plan(s->witness, change->plan) : NULL;
    if (p == NULL)
        return;
    for (size_t k = 0; change->kind == STATE_PLAN_NEW && k < p->body->n_moves; k++) {
        const struct plan_move *m = &p->body->moves[k];
        SIM_TRACE(s, "committed: %s plan %s/%s, step %u: %s from %s to %s: %s", p->body->class,
                  p->body->id, m->id, m->step, m->vm, m->from, m->to, or_empty(m->reason));
    }
    const struct plan_item *i = plan_item(p, change->action);
    if (i != NULL && change->kind == STATE_REPORT && !change->repeated)
        check_result(s, p, i);
    if (i != NULL && change->kind == STATE_PERMIT)
        check_permit(s, p, i->move);
}

/* ---- skein hosts and skein status ---- */

static bool has_finding_with(const json_t *health, const char *key, const char *text)
{
    JSON_EACH (finding, health)
        if (!json_path_equals(finding, "severity", "info") &&
            strstr(text_of(finding, key), text) != NULL)
            return true;
    return false;
}

static const char *describe_power(const struct sim *s, int host)
{
    if (all_is_removed(s, host))
        return "has been removed";
    if (s->hosts[host].asleep)
        return "is in standby";
    return s->ha->hosts[host].off ? "has failed" : "is running";
}

static bool has_live_action(const struct sim *s, int type, const char *host)
{
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);)
        if ((int)at.item->move->type == type && plan_item_live(at.item) &&
            text_is(at.item->move->to, host))
            return true;
    return false;
}

static bool is_listed_truly(const struct sim *s, int index, const json_t *listed)
{
    const struct sim_host *h = &s->hosts[index];
    if (all_is_removed(s, index))
        return listed == NULL;
    if (listed == NULL)
        return s->all->hosts[index].is_joining;
    const char *state = text_of(listed, "state"), *phase = text_of(listed, "phase");
    if (text_is(phase, "entering-standby"))
        return has_live_action(s, PLAN_STANDBY, h->name);
    if (text_is(phase, "booting") && !has_live_action(s, PLAN_WAKE, h->name))
        return false;
    if (all_is_well(s, index))
        return text_is(phase, "on") && !list_has_word("standby offline", ' ', state);
    /* Nobody can know of a boot until the host has been in touch. */
    if (text_is(state, "standby") || text_is(phase, "standby"))
        return h->asleep || !s->all->hosts[index].was_seen_awake;
    return all_is_powered(s, index) || (text_is(state, "offline") && !text_is(phase, "on"));
}

static void check_host(struct sim *s, int index, const json_t *hosts, const json_t *health,
                       msec elapsed)
{
    struct all_host *host = &s->all->hosts[index];
    const struct sim_host *h = &s->hosts[index];
    const json_t *listed = json_find_object_by_string(hosts, "name", h->name);
    bool is_reported = has_finding_with(health, "message", h->name);
    if (all_watch(&host->listing_ms, !is_listed_truly(s, index, listed), elapsed, ALL_MINUTE_MS))
        all_require(s, T_HOSTS, false, "%s %s, but the host list shows: %s, in the phase %s",
                    h->name, describe_power(s, index), text_or(listed, "state", "nothing"),
                    text_or(listed, "phase", "none"));

    bool is_member = !all_is_removed(s, index) && !host->is_joining;
    bool has_failed = s->ha->hosts[index].off && host->was_seen_awake && all_is_open(s, index) &&
                      !state_cluster_is_shut_down(s->witness);
    if (all_watch(&host->finding_ms, is_member && has_failed && !is_reported, elapsed, REPORTED_MS))
        all_require(s, T_HEALTH, false, "%s has failed, but no finding names it", h->name);
}

static void check_room(struct sim *s, struct all_room *room, const json_t *health, msec elapsed)
{
    bool is_reported = has_finding_with(health, "code", "COOLING_FAILURE");
    int n_measuring = 0;
    for (int i = 0; i < s->n_hosts; i++)
        n_measuring += all_get_room(s, i) == room && all_is_well(s, i);
    if (is_reported && room->rise > 0 && room->reported_at == 0)
        room->reported_at = s->now;
    bool is_evident = all_room_is_hot(room) && (n_measuring > 1 || room->reported_at != 0);
    bool is_hidden = is_evident && !is_reported && !has_finding_with(health, "code", "HOT_INLET");
    if (all_watch(&room->finding_ms, is_hidden, elapsed, REPORTED_MS))
        all_require(s, T_HEALTH, false,
                    "a room with %d running hosts is at %lld C, but is %s reported", n_measuring,
                    (long long)room->celsius / 1000, room->reported_at != 0 ? "no longer" : "not");
}

static void check_vm(struct sim *s, int vm, const json_t *health, msec elapsed)
{
    struct all_vm *v = &s->all->vms[vm];
    bool is_wanted = !s->ha->vms[vm].shut_down && !v->is_given_up && !v->is_deleted;
    bool is_ok = !has_finding_with(health, "code", "");
    if (all_watch(&v->finding_ms, is_wanted && ha_running_on(s, vm) < 0 && is_ok, elapsed,
                  ALL_MINUTE_MS))
        all_require(s, T_HEALTH, false, "%s is down, but the health is OK", s->vm_names[vm]);
}

/* Returns a running VM that the host had time to report before any fault, or -1. */
static int find_known_vm(const struct sim *s, int host)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        bool is_known =
            s->all->hosts[host].well_at - s->all->vms[vm].ran_at[host] >= ALL_NOTICED_MS;
        if (is_known && ha_running_on(s, vm) == host)
            return vm;
    }
    return -1;
}

/* Users power a host off as soon as its drain has no VMs left. */
static void check_empty_host(struct sim *s, const json_t *drain)
{
    int host = sim_host_index(s, text_of(drain, "host"));
    bool is_drained = list_has_word("draining maintenance", ' ', text_of(drain, "state"));
    bool is_empty =
        json_array_size(json_at(drain, "vms")) == 0 && number_at(drain, "unlisted") == 0;
    if (!is_drained || !is_empty || all_is_open(s, host))
        return;
    int vm = find_known_vm(s, host);
    if (vm >= 0)
        all_require(s, T_EMPTY, false, "%s is reported as empty while %s runs on it",
                    s->hosts[host].name, s->vm_names[vm]);
    if (!all_is_well(s, host))
        return;
    for (const struct migration *m = s->migrations; m < s->migrations + s->n_vms; m++) {
        bool arrives = m->active && !m->aborted && !m->by_hand && m->to == host;
        all_require(s, T_EMPTY, !arrives, "%s is reported as empty while %s migrates to it",
                    s->hosts[host].name, s->vm_names[m->vm]);
    }
}

static bool has_migration_to_closed_host(const struct sim *s)
{
    for (const struct migration *m = s->migrations; m < s->migrations + s->n_vms; m++)
        if (m->active && !all_is_open(s, m->to))
            return true;
    return false;
}

static bool has_vm_on_faulty_closed_host(const struct sim *s)
{
    for (int host = 0; host < s->n_hosts; host++)
        if (!all_is_well(s, host) && !all_is_open(s, host) && find_known_vm(s, host) >= 0)
            return true;
    return false;
}

void all_check_drains(struct sim *s)
{
    bool may_seem_empty = has_migration_to_closed_host(s) || has_vm_on_faulty_closed_host(s);
    if (!may_seem_empty || !all_has_stable_leader(s))
        return;
    s->all->judged[T_EMPTY] = true;
    _cleanup_json_ json_t *drains = all_get(s, "/v1/maintenance");
    JSON_EACH (drain, json_at(drains, "hosts"))
        check_empty_host(s, drain);
}

void all_check_listings(struct sim *s, msec elapsed)
{
    if (!all_has_stable_leader(s))
        return;
    _cleanup_json_ json_t *hosts = all_get(s, "/v1/hosts");
    _cleanup_json_ json_t *status = days_get_status(s);
    const json_t *health = json_at(status, "health");
    if (hosts == NULL || status == NULL)
        return;
    s->all->judged[T_HOSTS] = s->all->judged[T_HEALTH] = true;
    for (int i = 0; i < s->n_hosts; i++)
        check_host(s, i, json_at(hosts, "hosts"), health, elapsed);
    for (int i = 0; i < ALL_ROOMS; i++)
        check_room(s, &s->all->rooms[i], health, elapsed);
    for (int vm = 0; vm < s->n_vms; vm++)
        check_vm(s, vm, health, elapsed);
}
