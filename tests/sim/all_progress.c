/* all_progress.c - invariant P: approved, feasible work starts within a minute, unless a user's
 * restriction or work of at least equal priority holds something that it needs.
 *
 * The machines decide what is feasible and what is work, not the leader. An action that only waits
 * for a dead host is therefore no excuse. In doubt, work counts as infeasible. */
#include "agent/core/sites/sites.h"
#include "tests/sim/all.h"

#define ROOMY_VMS 8 /* a host with at most this many VMs has memory and vCPUs for another */
#define ROOMY_MILLICORES (DAYS_HOST_MILLICORES * 60 / 100)
#define HOURLY_MOVES 10      /* the lowest default of limits.moves_per_hour */
#define BREAKER_AFTER 5      /* independent failures may stop all but emergencies */
#define BACKOFF_DOUBLINGS 6u /* from a minute to an hour */
#define DETECTION_MS (2 * ALL_MINUTE_MS)

/* A coarser form of docs/reference/plan-classes.md, kept independent of the product's table. */
enum priority {
    PRIORITY_OPTIMISE,
    PRIORITY_REQUEST,
    PRIORITY_PROTECT,
    PRIORITY_EMERGENCY,
};

static enum priority get_priority(const struct plan_body *body)
{
    if (body->emergency || list_has_word("recovery make-room wake", ' ', body->class))
        return PRIORITY_EMERGENCY;
    if (list_has_word("safety drain thermal", ' ', body->class))
        return PRIORITY_PROTECT;
    return text_is(body->class, "optimise") ? PRIORITY_OPTIMISE : PRIORITY_REQUEST;
}

/* ---- excuses ---- */

static const struct plan_item *find_open_action(const struct sim *s, const struct plan *p, int vm)
{
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
        if (text_is(i->move->uuid, s->uuids[vm]) && !plan_action_ended(plan_item_state(i)))
            return i;
    return NULL;
}

/* Another plan is already waking the host that this action would wake. */
static bool follows_wake(const struct sim *s, const struct plan_item *i)
{
    if (i->move->type != PLAN_WAKE || plan_item_state(i) != ALL_ACTION(PENDING))
        return false;
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);)
        if (plan_item_live(at.item) && plan_move_same_subject(at.item->move, i->move))
            return true;
    return false;
}

static bool is_at_work(const struct sim *s, const struct plan_item *i)
{
    if (!plan_item_live(i))
        return follows_wake(s, i);
    if (plan_move_is_power(i->move)) /* only a timeout can tell a slow boot from a failed one */
        return true;
    return all_is_well(s, sim_host_index(s, i->move->from)) &&
           all_is_well(s, sim_host_index(s, i->move->to));
}

static bool waits_for_users(const struct sim *s, const struct plan *p)
{
    struct err err;
    if (p->state == ALL_PLAN(PENDING_APPROVAL) || p->state == ALL_PLAN(PAUSED))
        return true;
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
        if (state_gate_canary(s->witness, p, i, all_wall(s), &err) < 0)
            return true;
    return state_gate_when(s->witness, p, all_wall(s), &err) < 0;
}

static bool is_open(const struct plan *p)
{
    return !plan_state_ended(p->state) && p->state != ALL_PLAN(RECOMMENDED);
}

/* A drain or an evacuation also stands for the VMs that have arrived since it was planned. */
static bool concerns(const struct sim *s, const struct plan *p, int vm)
{
    int host = ha_running_on(s, vm);
    for (size_t i = 0; text_is(p->body->class, "drain") && i < p->body->n_moves; i++)
        if (sim_host_index(s, p->body->moves[i].from) == host)
            return true;
    bool is_evacuated = p->body->emergency && host >= 0 && all_get_room(s, host)->rise > 0;
    return is_evacuated || find_open_action(s, p, vm) != NULL;
}

static bool is_outranked(const struct sim *s, int vm, enum priority priority)
{
    FOR_EACH_PLAN (p, s->witness) {
        if (!is_open(p) || get_priority(p->body) < priority)
            continue;
        if (concerns(s, p, vm) && waits_for_users(s, p))
            return true;
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
            if (is_at_work(s, i))
                return true;
    }
    return false;
}

/* Nobody may touch a VM whose migration may have ended on a host that could still be running. */
static bool has_unknown_place(const struct sim *s, int vm)
{
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);) {
        const struct plan_move *m = at.item->move;
        if (!plan_item_live(at.item) || !text_is(m->uuid, s->uuids[vm]))
            continue;
        const char *const ends[] = {m->from, m->to};
        for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
            const Skein__HostRecord *host = ha_host(state_ha(s->witness), ends[i]);
            bool is_proven_off = ha_is_lost(host) && ha_is_proven_lost(host);
            if (!all_is_well(s, sim_host_index(s, ends[i])) && !is_proven_off)
                return true;
        }
    }
    return false;
}

static bool is_backing_off(const struct sim *s, int vm)
{
    const struct all_vm *v = &s->all->vms[vm];
    return v->n_failures > 0 &&
           s->now - v->failed_at < ALL_MINUTE_MS << MIN(v->n_failures - 1, BACKOFF_DOUBLINGS);
}

/* An emergency passes the breaker, and its back-off does not grow. */
static bool rests_after_failure(const struct sim *s, int vm, enum priority priority)
{
    if (priority >= PRIORITY_EMERGENCY)
        return is_backing_off(s, vm) && s->now - s->all->vms[vm].failed_at < ALL_MINUTE_MS;
    return is_backing_off(s, vm) || s->all->n_injected_failures >= BREAKER_AFTER;
}

static bool may_migrate(const struct sim *s, int vm, enum priority priority)
{
    int host = ha_running_on(s, vm);
    if (host < 0 || !all_is_well(s, host) || s->migrations[vm].active)
        return false;
    bool is_ruled = s->all->has[WITH_RULES] && vm < ALL_RULED_VMS;
    bool is_held = admin_hold(state_admin(s->witness), s->uuids[vm], all_wall(s)) != NULL;
    if (all_is_frozen(s) || is_ruled || is_held || has_unknown_place(s, vm))
        return false;
    return !rests_after_failure(s, vm, priority) && !is_outranked(s, vm, priority);
}

static bool is_in_site_drain(const struct sim *s, int host)
{
    if (!all_is_remote(s, host))
        return false;
    _cleanup_json_ json_t *drains = sites_drains(s->witness, all_wall(s));
    return json_object_size(drains) > 0;
}

static bool can_take(const struct sim *s, int host, int vm)
{
    bool has_capacity = all_count_vms(s, host) <= ROOMY_VMS &&
                        days_get_demand(s, host) + s->days->demand[vm] <= ROOMY_MILLICORES;
    bool is_fit = all_is_well(s, host) && all_room_is_cool(all_get_room(s, host));
    bool is_allowed = all_is_open(s, host) && !is_in_site_drain(s, host);
    return has_capacity && is_fit && is_allowed && !s->doms[host][vm].present;
}

static bool has_destination(const struct sim *s, int vm, int source)
{
    for (int i = 0; i < s->n_hosts; i++)
        if (all_is_remote(s, i) == all_is_remote(s, source) && can_take(s, i, vm))
            return true;
    return false;
}

/* ---- the verdict ---- */

static void describe_plan(const struct sim *s, const struct plan *p, int vm, struct buf *text)
{
    buf_addf(text, "; %s plan %s is %s", p->body->class, p->body->id, plan_state_name(p->state));
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
        const struct plan_move *m = i->move;
        bool are_well =
            all_is_well(s, sim_host_index(s, m->from)) && all_is_well(s, sim_host_index(s, m->to));
        bool is_stuck = !are_well && !plan_action_ended(plan_item_state(i));
        if (text_is(m->uuid, s->uuids[vm]) || is_stuck)
            buf_addf(text, ", %s %s%s", m->vm, plan_action_name(plan_item_state(i)),
                     is_stuck ? " (host away)" : "");
    }
}

static void judge(struct sim *s, enum all_check check, int vm, msec *clock, bool is_due)
{
    /* A policy's work is approved only after its next evaluation. */
    bool needs_policy = check == P_DRAIN || check == P_EVACUATION;
    msec limit = ALL_MINUTE_MS + (needs_policy ? s->hosts[0].conf.evaluate_every : 0);
    s->all->judged[check] |= is_due;
    if (!all_watch(clock, is_due && all_has_stable_leader(s), ALL_STEP_MS, limit))
        return;
    _cleanup_(buf_done) struct buf text = {0};
    buf_addf(&text, "%s has waited for %lld s", s->vm_names[vm], (long long)limit / 1000);
    _cleanup_json_ json_t *status = days_get_status(s);
    if (json_find_object_by_string(json_at(status, "health"), "code", "SKEIN_BREAKER_OPEN") != NULL)
        buf_adds(&text, "; the breaker is open");
    if (is_backing_off(s, vm))
        buf_adds(&text, "; its last migration has failed");
    FOR_EACH_PLAN (p, s->witness)
        if (is_open(p))
            describe_plan(s, p, vm, &text);
    all_require(s, check, false, "%s", text.data);
}

/* ---- the kinds of work ---- */

static bool may_exceed_hourly_limit(const struct sim *s, const struct plan *p)
{
    if (p->body->policy[0] == '\0' || p->body->urgent || text_is(p->body->class, "drain"))
        return false;
    size_t n = 0;
    FOR_EACH_PLAN (other, s->witness)
        n += other->body->n_moves;
    return p->state == ALL_PLAN(APPROVED) && n > HOURLY_MOVES;
}

static bool has_due_migration(const struct sim *s, const struct plan *p, int vm)
{
    if (p->state != ALL_PLAN(APPROVED) && p->state != ALL_PLAN(ONGOING))
        return false;
    const struct plan_item *i = find_open_action(s, p, vm);
    if (i == NULL || i->move->type != PLAN_MIGRATE || may_exceed_hourly_limit(s, p))
        return false;
    return ha_running_on(s, vm) == sim_host_index(s, i->move->from) &&
           can_take(s, sim_host_index(s, i->move->to), vm) &&
           may_migrate(s, vm, get_priority(p->body));
}

static void check_plans(struct sim *s, int vm)
{
    bool is_due = false, is_calm = true;
    int n_open = 0;
    FOR_EACH_PLAN (p, s->witness) {
        n_open += is_open(p);
        is_due = is_due || has_due_migration(s, p, vm);
        is_calm = is_calm && plan_count(p, ALL_ACTION(FAILED)) == 0;
    }
    for (int i = 0; i < s->n_hosts; i++)
        is_calm = is_calm && all_is_well(s, i);
    judge(s, P_LONE_PLAN, vm, &s->all->vms[vm].lone_plan_ms, is_due && is_calm && n_open == 1);
    judge(s, P_PLAN, vm, &s->all->vms[vm].plan_ms, is_due);
}

/* A user who has stopped the policy, or has turned down its plan, has withheld the approval. */
static bool is_policy_allowed(const struct sim *s, const char *policy, const char *class)
{
    struct err err;
    FOR_EACH_PLAN_NEWEST_FIRST (p, s->witness) {
        if (!text_is(p->body->policy, policy))
            continue;
        for (size_t i = 0; i < p->n_votes; i++)
            if (plan_state_ended(p->state) &&
                list_has_word("reject cancel", ' ', p->votes[i]->verdict))
                return false;
        if (p->state == ALL_PLAN(PENDING_APPROVAL))
            return false;
        break;
    }
    return library_check_policy_may_run_plan(state_library(s->witness), policy, class, &err) == 0;
}

static bool is_drain_due(const struct sim *s, int vm, int host)
{
    Skein__HostState state = admin_host_state(state_admin(s->witness), s->hosts[host].name);
    if (state != SKEIN__HOST_STATE__HOST_DRAINING)
        return false;
    return is_policy_allowed(s, ADMIN_DRAIN_POLICY, "drain") &&
           may_migrate(s, vm, PRIORITY_PROTECT) && has_destination(s, vm, host);
}

static bool is_evacuation_due(const struct sim *s, int vm, int host)
{
    if (!all_room_is_hot(all_get_room(s, host)))
        return false;
    /* Restarted agents need a few readings to see a rise. Check T8 limits that time. */
    if (all_get_room(s, host)->reported_at == 0 && s->now - s->all->leaderless_at < DETECTION_MS)
        return false;
    /* Other work that empties the room serves the evacuation. */
    for (const struct migration *m = s->migrations; m < s->migrations + s->n_vms; m++)
        if (m->active && all_get_room(s, m->from) == all_get_room(s, host) &&
            all_room_is_cool(all_get_room(s, m->to)))
            return false;
    return is_policy_allowed(s, "thermal_relief", "thermal") &&
           may_migrate(s, vm, PRIORITY_EMERGENCY) && has_destination(s, vm, host);
}

static bool is_restart_due(const struct sim *s, int vm)
{
    struct err err;
    const struct ha *ha = state_ha(s->witness);
    const Skein__VmRecord *record = ha_vm(ha, s->uuids[vm]);
    if (record == NULL || record->state != HA_RECORD(INTERRUPTED) || all_is_frozen(s))
        return false;
    return ha_check_restart(ha, record, &err) == 0 && !is_outranked(s, vm, PRIORITY_EMERGENCY) &&
           has_destination(s, vm, sim_host_index(s, record->host));
}

static bool is_cluster_step_due(const struct sim *s, int vm, int host)
{
    const Skein__ClusterPower *power = state_get_cluster_shutdown_or_start(s->witness);
    const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
    if (power == NULL || record == NULL || !s->all->vms[vm].is_parked)
        return false;
    if (power->stage != POWER_STAGE(STARTING))
        return host >= 0 && all_is_well(s, host);
    FOR_EACH_PLAN (p, s->witness)
        if (p->state == ALL_PLAN(PAUSED) && find_open_action(s, p, vm) != NULL)
            return false;
    int home = sim_host_index(s, record->host);
    bool is_stopped = host < 0 && record->n_holders == 0 &&
                      s->doms[home][vm].state == SKEIN__VM_STATE__VM_STOPPED;
    return is_stopped && all_is_well(s, home) && all_is_open(s, home) && !all_is_frozen(s);
}

static void check_voter(struct sim *s, int host)
{
    bool has_successor = false;
    for (int i = 0; i < s->n_hosts; i++) {
        bool can_wake =
            s->hosts[i].asleep && s->days->hosts[i].bmc == DAYS_BMC_WORKS && !all_is_removed(s, i);
        bool is_suitable =
            all_is_open(s, i) && !is_in_site_drain(s, i) && all_room_is_cool(all_get_room(s, i));
        if (!all_is_voter(s, i) && is_suitable && (all_is_well(s, i) || can_wake))
            has_successor = true;
    }
    bool is_dead = all_is_voter(s, host) && !all_is_powered(s, host) && all_is_open(s, host);
    bool is_due = is_dead && has_successor && all_has_stable_leader(s) && !all_is_frozen(s);
    msec limit = s->hosts[0].conf.voters_patience + s->days->wake_ms + ALL_MINUTE_MS;
    s->all->judged[P_VOTER] |= is_due;
    if (all_watch(&s->all->hosts[host].voter_ms, is_due, ALL_STEP_MS, limit))
        all_require(s, P_VOTER, false, "%s is off, and still a voter after %lld s",
                    s->hosts[host].name, (long long)limit / 1000);
}

void all_check_progress(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        struct all_vm *v = &s->all->vms[vm];
        int host = ha_running_on(s, vm);
        check_plans(s, vm);
        judge(s, P_DRAIN, vm, &v->drain_ms, host >= 0 && is_drain_due(s, vm, host));
        judge(s, P_EVACUATION, vm, &v->evacuation_ms, host >= 0 && is_evacuation_due(s, vm, host));
        judge(s, P_RESTART, vm, &v->restart_ms, host < 0 && is_restart_due(s, vm));
        judge(s, P_CLUSTER, vm, &v->cluster_ms, is_cluster_step_due(s, vm, host));
    }
    for (int i = 0; s->replaces && i < s->n_hosts; i++)
        check_voter(s, i);
}

/* The action was still open when the leader planned the request. */
static bool has_just_released(const struct sim *s, const struct plan *p, int vm)
{
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
        if (text_is(i->move->uuid, s->uuids[vm]) && plan_action_ended(plan_item_state(i)))
            return all_wall(s) - (msec)i->report->ended_at_ms <= 2 * ALL_STEP_MS;
    return false;
}

void all_check_refusal(struct sim *s, const json_t *command, const json_t *answer)
{
    if (!json_path_equals(command, "type", "migrate") || answer == NULL)
        return;
    int vm = sim_vm_index(s, text_of(command, "uuid"));
    _cleanup_(freep) char *refusal = json_dumps(answer, JSON_COMPACT);
    FOR_EACH_PLAN (p, s->witness) {
        if (!is_open(p) || strstr(refusal, p->body->id) == NULL)
            continue;
        const struct plan_item *i = find_open_action(s, p, vm);
        bool holds = i != NULL && (plan_item_live(i) || get_priority(p->body) >= PRIORITY_REQUEST);
        _cleanup_(buf_done) struct buf text = {0};
        describe_plan(s, p, vm, &text);
        all_require(s, P_REQUEST, holds || has_just_released(s, p, vm),
                    "the migration of %s is refused%s", s->vm_names[vm], text.data);
    }
}
