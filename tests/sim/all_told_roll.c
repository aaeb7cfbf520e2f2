/* all_told_roll.c - whether a rolling update has a true reason to wait for its next host, or to
 * stop (docs/how-to/rolling-updates.md). In doubt, a host counts as one that cannot be updated. */
#include "tests/sim/all_told.h"

#define BEARABLE_LOAD_PCT 95 /* of the remaining CPUs; the margin covers the measurement */

static bool was_unwell_lately(const struct sim *s, int host)
{
    return s->now - s->all->hosts[host].unwell_at <= ALL_NOTICED_MS + 2 * ALL_STEP_MS;
}

static bool stays_up(const struct sim *s, int host)
{
    return !all_is_removed(s, host) && !was_unwell_lately(s, host) &&
           !admin_drains(state_admin(s->witness), s->hosts[host].name);
}

/* Returns true if a VM of the host waits for a cluster start, or is shut off and on hold. */
static bool has_waiting_vm(const struct sim *s, int host)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        const struct dom *dom = &s->doms[host][vm];
        if (!dom->present)
            continue;
        if (s->all->vms[vm].is_parked)
            return true;
        if (dom->state == SKEIN__VM_STATE__VM_STOPPED &&
            admin_hold(state_admin(s->witness), s->uuids[vm], all_wall(s)) != NULL)
            return true;
    }
    return false;
}

/* docs/how-to/power-management.md, "What keeps a host up": the host may be needed for a VM
 * or the quorum, or be the last one that can wake another host. */
static bool may_have_duty(const struct sim *s, int host)
{
    if (has_waiting_vm(s, host))
        return true;
    int n_voters = 0, n_other_voters = 0;
    bool has_sleeper = false, has_other_waker = false;
    for (int i = 0; i < s->n_hosts; i++) {
        n_voters += all_is_voter(s, i);
        if (i == host || all_is_removed(s, i))
            continue;
        has_sleeper |= s->hosts[i].asleep;
        if (!stays_up(s, i))
            continue;
        n_other_voters += all_is_voter(s, i);
        has_other_waker |= text_is(s->hosts[i].own_capability.power, "command");
    }
    if (has_sleeper && !has_other_waker)
        return true;
    return all_is_voter(s, host) && 2 * n_other_voters <= n_voters;
}

static bool can_others_carry_load(const struct sim *s, int host)
{
    milli demand = 0, supply = 0;
    for (int i = 0; i < s->n_hosts; i++) {
        demand += days_get_demand(s, i);
        if (i != host && all_serves(s, i) && all_is_well(s, i) && all_is_open(s, i))
            supply += DAYS_HOST_MILLICORES;
    }
    return demand * 100 <= supply * BEARABLE_LOAD_PCT;
}

static bool can_be_updated(const struct sim *s, int host)
{
    if (all_roll_may_lack_reserve(s, host))
        return false;
    if (was_unwell_lately(s, host) || may_have_duty(s, host) || !can_others_carry_load(s, host))
        return false;
    return all_can_empty(s, host);
}

bool all_roll_is_hindered(const struct sim *s)
{
    const Skein__Roll *roll = state_roll(s->witness);
    if (roll_is_over(roll))
        return true;
    /* The hosts that are being drained come first. */
    bool is_draining = roll_count(roll, ROLL_STAGE(DRAINS)) > 0;
    Skein__RollStage next = is_draining ? ROLL_STAGE(DRAINS) : ROLL_STAGE(WAITS);
    for (size_t i = 0; i < roll->n_hosts; i++)
        if (roll->hosts[i]->stage == next &&
            can_be_updated(s, sim_host_index(s, roll->hosts[i]->host)))
            return false;
    return true;
}

/* ---- the reasons for a stop ---- */

static bool says(const Skein__Roll *roll, const char *words)
{
    return strstr(roll->reason, words) != NULL;
}

/* Returns the host with whose name the reason begins, or NULL. */
static const Skein__RollHost *find_blamed_host(const Skein__Roll *roll)
{
    for (size_t i = 0; i < roll->n_hosts; i++) {
        const char *name = roll->hosts[i]->host;
        if (starts_with(roll->reason, name) && roll->reason[strlen(name)] == ' ')
            return roll->hosts[i];
    }
    return NULL;
}

static bool had_vm_lately(const struct sim *s, int host)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        const struct migration *m = &s->migrations[vm];
        if (ha_running_on(s, vm) == host || (m->active && m->to == host))
            return true;
        if (s->now - s->all->vms[vm].ran_at[host] <= ALL_NOTICED_MS)
            return true;
    }
    return false;
}

bool all_is_true_roll_stop(const struct sim *s, msec hindered_at)
{
    const Skein__Roll *roll = state_roll(s->witness);
    const Skein__RollHost *blamed = find_blamed_host(roll);
    if (says(roll, "signature has expired"))
        return (msec)roll->vote->expires_at_ms <= all_wall(s);
    if (says(roll, "cannot be emptied"))
        return s->now - hindered_at <= ALL_NOTICED_MS;
    if (blamed == NULL)
        return false;

    int host = sim_host_index(s, blamed->host);
    if (says(roll, "by a user during its update"))
        return !admin_is_taken(state_admin(s->witness), blamed->host, roll->id);
    if (says(roll, "could not be drained"))
        return had_vm_lately(s, host) || was_unwell_lately(s, host) || may_have_duty(s, host);
    if (says(roll, "did not become healthy")) {
        if (had_vm_lately(s, host)) /* the program does not begin then */
            return true;
        if (says(roll, "a migration is still in progress") &&
            all_has_unconcluded_action(s, blamed->host))
            return true;
        msec busy_at = MAX(s->all->hosts[host].unwell_at, s->all->hosts[host].update_ends_at);
        return s->now - busy_at <= state_roll_terms(s->witness)->settle + ALL_NOTICED_MS;
    }
    /* The simulated program never fails, so the other reasons need an absent host. */
    return was_unwell_lately(s, host);
}
