/* days_run.c - one seed: the wake tests, and then an evening and an incident on each day. */
#include "tests/sim/days.h"

#define N_DAYS 2
#define STEP_MS 5000
#define EVALUATED_MS 40000 /* every policy has run, and its plan has begun */
#define SETTLE_MAX_MS 1800000
#define FAULTS_WITHIN_MS 120000
#define EVENING_HOUR 22

/* ---- time ---- */

static bool step(struct sim *s)
{
    sim_wait(s, STEP_MS);
    return s->ha->ready && days_check(s, STEP_MS);
}

static bool is_busy(const struct sim *s)
{
    FOR_EACH_PLAN (p, s->witness)
        if (plan_state_running(p->state) || p->state == SKEIN__PLAN_STATE__PLAN_APPROVED)
            return true;
    for (int i = 0; i < s->n_hosts; i++)
        if (s->days->hosts[i].is_booting || (s->hosts[i].node == NULL && !s->hosts[i].asleep))
            return true;
    return false;
}

/* Runs for at least `least`, and until no plan runs. Approves the waiting plans of the policy. */
static void settle(struct sim *s, msec least, const char *policy)
{
    for (msec began = s->now; !s->failed && (s->now - began < least || is_busy(s));) {
        FOR_EACH_PLAN (p, s->witness)
            if (plan_state_waits(p->state) && text_is(policy, p->body->policy))
                people_approve(s, p);
        step(s);
        if (s->now - began > SETTLE_MAX_MS)
            sim_fail(s, "invariant 9 is broken: the cluster does not come to rest");
    }
}

void days_skip_to_hour(struct sim *s, msec hour)
{
    msec time_of_day = (SIM_WALL + s->skipped + s->now) % HA_DAY;
    s->skipped += (hour * DAYS_HOUR_MS - time_of_day + HA_DAY) % HA_DAY;
    SIM_TRACE(s, "the time is %s", TIME_TEXT(SIM_WALL + s->skipped + s->now));
}

/* ---- the set-up ---- */

static void set_demand(struct sim *s, milli least, milli most)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        s->days->demand[vm] = sim_between(s, least, most);
}

void days_set_idle(struct sim *s)
{
    set_demand(s, 100, 500);
}

void days_start_vm(struct sim *s, int host, int vm)
{
    world_set(
        s, host, vm,
        (struct dom){.present = true, .persistent = true, .state = SKEIN__VM_STATE__VM_RUNNING});
}

static void set_up(struct sim *s)
{
    sim_wait(s, 10000);
    for (int i = s->n_voters; i < s->n_hosts; i++)
        people_command(s, json_pack("{s:s, s:s}", "type", "drill", "host", s->hosts[i].name));
    settle(s, 20000, "");
    for (int i = s->n_voters; i < s->n_hosts; i++) {
        const Skein__HostPower *power = state_power(s->witness, s->hosts[i].name);
        if (power == NULL || power->proof_ms == 0)
            sim_fail(s, "the set-up has failed: %s has not passed its wake test", s->hosts[i].name);
    }
    s->ha->is_disabled = !sim_chance(s, 70000);
    if (!s->ha->is_disabled)
        people_command(s, json_pack("{s:s, s:b}", "type", "ha-enable", "until_revoked", true));
    days_set_idle(s);
    for (int vm = 0; vm < s->n_vms; vm++)
        days_start_vm(s, s->days->hosts[vm % s->n_hosts].is_small ? 0 : vm % s->n_hosts, vm);
    days_sign_orders(s, DAYS_AUTOMATIC);
    settle(s, 10000, NULL);
    s->ha->ready = true;
}

/* ---- faults ---- */

static int draw_spare_host(struct sim *s)
{
    return (int)sim_between(s, s->n_voters, s->n_hosts - 1);
}

static int draw_host_with_vm(struct sim *s)
{
    int host = ha_running_on(s, (int)rng_below(&s->rng, (uint64_t)s->n_vms));
    return MAX(host, 0);
}

static void raise_load(struct sim *s, struct later *l _unused_)
{
    int host = draw_host_with_vm(s);
    SIM_TRACE(s, "the load rises");
    s->counts->spikes++;
    if (sim_chance(s, 75000)) {
        milli mean = sim_between(s, 1700, 2800);
        set_demand(s, mean - 500, mean + 500);
        return;
    }
    for (int vm = 0; vm < s->n_vms; vm++)
        if (ha_running_on(s, vm) == host)
            s->days->demand[vm] = sim_between(s, 2000, 3500);
}

static void break_fan(struct sim *s, struct later *l _unused_)
{
    int host = draw_host_with_vm(s);
    SIM_TRACE(s, "a fan of %s fails", s->hosts[host].name);
    s->days->hosts[host].extra_celsius = (int)sim_between(s, 25, 55);
}

static void restart_leader(struct sim *s, struct later *l _unused_)
{
    if (s->agreement.leader < 0)
        return;
    s->counts->leader_changes++;
    for (int i = 0; i < s->n_hosts; i++) /* the agent can be back before D3's next check */
        s->days->hosts[i].due_finding = NULL;
    agent_crash(s, &s->hosts[s->agreement.leader], sim_between(s, 1000, 20000));
}

static void confirm_failure(struct sim *s, struct later *l)
{
    ha_confirm(s, (int)l->a);
}

static void lose_host(struct sim *s, struct later *l _unused_)
{
    int host = draw_host_with_vm(s);
    ha_power_off(s, &s->hosts[host], HA_FOR_GOOD);
    if (sim_chance(s, 70000))
        sim_later(s, sim_between(s, 20000, 60000), -1, confirm_failure)->a = (uint64_t)host;
}

static void kill_vm(struct sim *s, struct later *l _unused_)
{
    ha_kill_vm(s, (int)rng_below(&s->rng, (uint64_t)s->n_vms));
}

static void draw_fault(struct sim *s, unsigned chance, msec within,
                       void (*fault)(struct sim *, struct later *))
{
    if (sim_chance(s, chance))
        sim_later(s, sim_between(s, 0, within), -1, fault);
}

static void break_bmc(struct sim *s)
{
    int host = draw_spare_host(s);
    s->days->hosts[host].bmc = sim_chance(s, 50000) ? DAYS_BMC_REFUSES : DAYS_BMC_IGNORES;
    SIM_TRACE(s, "the BMC of %s fails", s->hosts[host].name);
}

/* ---- a day ---- */

static void pass_calm_week(struct sim *s)
{
    unsigned due[SIM_HOSTS_MAX] = {0};
    for (int i = 0; i < s->n_hosts; i++)
        if (s->hosts[i].asleep && s->days->hosts[i].bmc == DAYS_BMC_WORKS)
            due[i] = s->days->hosts[i].n_boots + 1;
    s->skipped += 7 * HA_DAY;
    sim_wait(s, EVALUATED_MS);
    for (int i = 0; i < s->n_hosts; i++) {
        s->days->hosts[i].due_finding = NULL; /* a failed standby is reported for a day */
        s->counts->weekly_wakes += due[i] > 0;
        if (s->days->hosts[i].n_boots < due[i])
            sim_fail(s, "invariant D4 is broken: %s has slept for a week", s->hosts[i].name);
    }
}

static void play_evening(struct sim *s)
{
    days_skip_to_hour(s, EVENING_HOUR);
    for (int i = 0; i < s->n_hosts; i++)
        s->days->hosts[i].has_failed_today = false;
    days_sign_orders(s, DAYS_EXPIRING);
    if (sim_chance(s, 7000))
        break_bmc(s);
    if (sim_chance(s, 15000)) { /* the incident begins while the VMs are being packed */
        for (msec until = s->now + EVALUATED_MS; s->now < until && !is_busy(s);)
            step(s);
        return;
    }
    settle(s, EVALUATED_MS, s->days->modes[0] == DAYS_MANUAL ? s->days->names[0] : NULL);
    s->counts->healthy_evenings += days_health_is_ok(s);
    for (int i = 0; i < s->n_hosts; i++)
        s->counts->hosts_in_standby += s->hosts[i].asleep;
    if (sim_chance(s, 5000))
        pass_calm_week(s);
    else
        days_skip_to_hour(s, sim_between(s, 0, 10));
}

static void play_incident(struct sim *s)
{
    if (sim_chance(s, 30000))
        break_bmc(s);
    if (sim_chance(s, 7000))
        people_command(s, json_pack("{s:s, s:i}", "type", "freeze", "seconds", 3600));
    s->days->consolidation_fails = sim_chance(s, 10000);
    draw_fault(s, 90000, 10000, raise_load);
    draw_fault(s, 25000, 20000, break_fan);
    draw_fault(s, 15000, FAULTS_WITHIN_MS, lose_host);
    draw_fault(s, 8000, 20000, kill_vm);
    draw_fault(s, 30000, FAULTS_WITHIN_MS, restart_leader);
    draw_fault(s, 15000, 3 * (msec)FAULTS_WITHIN_MS, restart_leader);
    /* The incident lasts long enough for D1 to fail, even if a boot comes in between. */
    msec began = s->now, longest = 3 * s->days->wake_ms + EVALUATED_MS;
    for (bool suffers = true;
         !s->failed && s->now - began < longest && (suffers || s->now - began <= FAULTS_WITHIN_MS);)
        suffers = step(s);
}

static void repair(struct sim *s)
{
    days_set_idle(s);
    s->days->consolidation_fails = false;
    for (int i = 0; i < s->n_hosts; i++) {
        s->days->hosts[i].bmc = DAYS_BMC_WORKS;
        s->days->hosts[i].due_finding = NULL;
        s->days->hosts[i].extra_celsius = 0;
        ha_power_on(s, &s->hosts[i]);
    }
    while (s->frozen && !s->failed) {
        people_command(s, json_pack("{s:s}", "type", "unfreeze"));
        step(s);
    }
    settle(s, 15000, NULL);
    for (int vm = 0; vm < s->n_vms && ha_consent(state_ha(s->witness)) == NULL; vm++)
        for (int i = 0; i < s->n_hosts && ha_running_on(s, vm) < 0; i++)
            if (s->doms[i][vm].present && !s->hosts[i].asleep)
                days_start_vm(s, i, vm);
}

void days_run(struct sim *s)
{
    set_up(s);
    for (int day = 0; day < N_DAYS && !s->failed; day++) {
        if (day > 0)
            repair(s);
        play_evening(s);
        play_incident(s);
    }
    for (int vm = 0; vm < s->n_vms; vm++)
        SIM_TRACE(s, "%s on hv%d needs %lld millicores", s->vm_names[vm], ha_running_on(s, vm) + 1,
                  (long long)s->days->demand[vm]);
    FOR_EACH_PLAN (p, s->witness) {
        s->counts->wakes_by_leader += plan_class_is_wake(p->body->class);
        s->counts->reliefs += p->body->urgent && p->state == SKEIN__PLAN_STATE__PLAN_SUCCEEDED;
        SIM_TRACE(s, "plan %s (%s %s): %s: %s: %s", p->body->id, p->body->class, p->body->policy,
                  p->body->reason, plan_state_name(p->state), p->reason);
    }
}
