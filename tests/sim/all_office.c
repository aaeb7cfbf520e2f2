/* all_office.c - the policy office_hours, which shuts some VMs down for a few minutes of each seed.
 *
 * The clock and the permits say whether a VM may be off, and the product's desired state does not.
 * Check T8 requires that the VM runs again afterwards, or that a finding names it. */
#include "tests/sim/all.h"

#define PERCENT_OF_VMS 50
#define EARLY_MS (15 * ALL_MINUTE_MS) /* the default of the policy's parameter "early" */

static int get_hour(msec wall)
{
    return (int)(wall % HA_DAY / DAYS_HOUR_MS);
}

static int get_minute(msec wall)
{
    return (int)(wall % DAYS_HOUR_MS / ALL_MINUTE_MS);
}

static void put_tag(const struct sim *s, json_t *values, int vm, const char *tag, json_t *value)
{
    _cleanup_(freep) char *key = xasprintf("tag.vm.%s/%s", s->uuids[vm], tag);
    json_object_set_new(values, key, value);
}

void all_set_office_hours(struct sim *s, uint64_t vms, int least_minutes, int most_minutes)
{
    msec minute = all_wall(s) - all_wall(s) % ALL_MINUTE_MS;
    json_t *values = json_object();
    for (int vm = 0; vm < s->n_vms; vm++) {
        struct all_vm *v = &s->all->vms[vm];
        if (!(vms & (UINT64_C(1) << vm)))
            continue;
        v->closes_at = minute + all_between(s, least_minutes, most_minutes) * ALL_MINUTE_MS;
        v->opens_at = v->closes_at + all_between(s, 2, 6) * ALL_MINUTE_MS;
        SIM_TRACE(s, "%s closes in %lld s, and opens in %lld s", s->vm_names[vm],
                  (long long)(v->closes_at - all_wall(s)) / 1000,
                  (long long)(v->opens_at - all_wall(s)) / 1000);
        msec begin = v->opens_at + EARLY_MS;
        put_tag(s, values, vm, "power_policy", json_string(ALL_OFFICE_POLICY));
        put_tag(s, values, vm, "hours",
                json_sprintf("mon-sun %02d:%02d-%02d:%02d", get_hour(begin), get_minute(begin),
                             get_hour(v->closes_at), get_minute(v->closes_at)));
    }
    all_send(s, json_pack("{s:s, s:o}", "type", "config-set", "values", values));
}

void all_draw_office_hours(struct sim *s)
{
    uint64_t vms = 1;
    for (int vm = 1; vm < s->n_vms; vm++)
        if (all_percent(s, PERCENT_OF_VMS))
            vms |= UINT64_C(1) << vm;
    all_set_office_hours(s, vms, 1, 8);
}

/* Returns the time by which the policy has acted on a change at this wall-clock time. */
static msec get_deadline(const struct sim *s, msec wall)
{
    msec leaderless_at = SIM_WALL + s->skipped + s->all->leaderless_at;
    return MAX(wall, leaderless_at) + ALL_NOTICED_MS + s->all->policy_delay;
}

void all_note_office_stop(struct sim *s, const struct plan *p, int vm)
{
    struct all_vm *v = &s->all->vms[vm];
    bool is_closed = all_wall(s) >= v->closes_at && all_wall(s) <= get_deadline(s, v->opens_at);
    all_require(s, T_OFFICE, v->closes_at != 0 && is_closed, "plan %s stops %s within its hours",
                p->body->id, s->vm_names[vm]);
    all_require(s, T_OFFICE, !v->works_late || ha_running_on(s, vm) < 0,
                "plan %s stops %s, which a user has started", p->body->id, s->vm_names[vm]);
    v->is_resting = true;
}

static bool is_in_touch(const struct sim *s, int host)
{
    return all_is_well(s, host) && all_has_stable_leader(s);
}

void all_note_office_start(struct sim *s, int vm, bool by_skein)
{
    struct all_vm *v = &s->all->vms[vm];
    if (v->is_resting && !by_skein)
        v->works_late = true;
    v->is_start_unreported = v->is_resting && by_skein;
    v->is_start_hidden = v->is_resting && !by_skein && !is_in_touch(s, v->last_host);
    v->is_resting = false;
}

/* docs/reference/policy-hooks.md, "Stopping and starting VMs" */
static bool is_kept_off_by_user(const struct sim *s, int vm)
{
    if (admin_hold(state_admin(s->witness), s->uuids[vm], all_wall(s)) != NULL)
        return true;
    return all_is_frozen(s) || library_get_policy_pause_command(state_library(s->witness)) != NULL;
}

/* Checks T17 and R2 judge such a plan. */
static bool is_start_under_way(const struct sim *s, int vm)
{
    FOR_EACH_PLAN (p, s->witness) {
        /* A user may turn a plan down between two steps of the simulation. */
        if (all_was_turned_down(p) && all_wall(s) - p->changed_at <= 2 * ALL_STEP_MS &&
            FIND_BY_TEXT(p->body->moves, p->body->n_moves, uuid, s->uuids[vm]) != NULL)
            return true;
        if (!all_plan_is_open(p))
            continue;
        if (all_find_open_action(s, p, vm) != NULL)
            return true;
        /* The hosts that the starts need are woken by a plan of their own. */
        bool starts_vms =
            text_is(p->body->policy, ALL_OFFICE_POLICY) || text_is(p->body->class, "start");
        if (starts_vms && p->body->has_wake)
            return true;
    }
    return false;
}

void all_advance_office(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        struct all_vm *v = &s->all->vms[vm];
        struct ha_sim_vm *guest = &s->ha->vms[vm];
        /* For the cluster, a start that a power loss has hidden has not happened. */
        if (v->is_start_unreported && ha_running_on(s, vm) < 0)
            v->is_resting = true;
        if (v->is_resting && (is_kept_off_by_user(s, vm) || is_start_under_way(s, vm)))
            v->kept_off_at = all_wall(s);
        /* Nobody can tell a user's shutdown from the one that the policy has requested. */
        if (ha_running_on(s, vm) >= 0 && is_in_touch(s, v->last_host))
            v->is_start_hidden = false;
        if (v->is_resting || (v->is_start_hidden && ha_running_on(s, vm) < 0))
            guest->start_requested = true;
        /* Switching the policy on again is a newer decision than the user's start. */
        if (guest->shut_down || !library_is_on(state_library(s->witness), ALL_OFFICE_POLICY))
            v->works_late = false;
    }
}

bool all_may_rest(const struct sim *s, int vm)
{
    const struct all_vm *v = &s->all->vms[vm];
    if (!v->is_resting)
        return false;
    msec due_at = MAX(v->opens_at, v->kept_off_at);
    /* The policy sees the VM again when its host returns. Until then, a finding is required. */
    if (all_is_well(s, v->last_host))
        due_at = MAX(due_at, SIM_WALL + s->skipped + s->all->hosts[v->last_host].unwell_at);
    return all_wall(s) <= get_deadline(s, due_at);
}
