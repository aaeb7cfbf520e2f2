/* ha_run.c - one seed with high availability: the set-up, random faults, and the recovery. */
#include "agent/core/ha/failures.h"
#include "agent/core/state/fence.h"
#include "tests/sim/ha.h"

#define SETUP_MS 900000    /* for each of its steps */
#define RECOVERY_MS 900000 /* after the last fault */
/* A host whose wake action has failed is tried again after ten minutes, and may fail again. */
#define RECOVERY_WITH_STANDBY_MS 3000000
#define CONFIRM_MARGIN_MS (HA_DAY + 3600000) /* as in skein ha confirm */
#define EPILOGUE_MS 20000
#define OPERATOR_EVERY_MS 3000
#define OPERATOR_AFTER_MS 40000 /* the voters have a quorum again by then */

/* ---- the operator ---- */

static const struct ha *inventory(const struct sim *s)
{
    return state_ha(s->witness);
}

void ha_confirm(struct sim *s, int host)
{
    const Skein__HostRecord *h = ha_host(inventory(s), s->hosts[host].name);
    if (s->ha->hosts[host].off && ha_is_lost(h) && !ha_is_proven_lost(h))
        people_command_around(s,
                              json_pack("{s:s, s:s, s:I}", "type", "ha-confirm", "host", h->host,
                                        "loss", (json_int_t)h->loss),
                              CONFIRM_MARGIN_MS);
}

/* skein status has a finding that asks the operator to restart the VM. */
static bool waits_for_operator(const struct sim *s, int vm)
{
    struct err err;
    const Skein__VmRecord *record = ha_vm(inventory(s), s->uuids[vm]);
    if (record == NULL || ha_running_on(s, vm) >= 0)
        return false;
    if (record->state == HA_RECORD(INTERRUPTED))
        return ha_check_restart(inventory(s), record, &err) == -ERR_DENIED;
    return record->state == HA_RECORD(CRASHED) || ha_get_vm_fault(record) == HA_FAULT(PANIC);
}

static void release_waiting_vms(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        if (!waits_for_operator(s, vm))
            continue;
        ha_check_waits(s, vm);
        people_command(s, json_pack("{s:s, s:[s]}", "type", "ha-restart", "uuids", s->uuids[vm]));
    }
}

/* ---- the set-up ---- */

static void wait_for(struct sim *s, const char *what, bool (*is_done)(struct sim *, int), int host)
{
    msec until = s->now + SETUP_MS;
    while (!s->failed && !is_done(s, host) && s->now < until)
        sim_wait(s, 200);
    if (!s->failed && !is_done(s, host))
        sim_fail(s, "the set-up has failed: %s", what);
}

static bool enable(struct sim *s, int host _unused_)
{
    if (ha_consent(inventory(s)) != NULL)
        return true;
    json_t *command =
        json_pack("{s:s, s:b, s:[s, s, s], s:i}", "type", "ha-enable", "until_revoked", true,
                  "fencers", "hv1", "hv2", "hv3", "fences_per_hour", (int)s->ha->fences_per_hour);
    /* Most drawn faults end before the default timeout, which only the scenarios use. */
    if (s->conf.scenario == NULL)
        json_object_set_new(command, "fence_timeout_s", json_integer(7));
    people_command(s, command);
    sim_wait(s, 1000);
    return false;
}

static bool drill(struct sim *s, int host)
{
    if (fence_drill_is_open(state_fence_drill(s->witness), SIM_WALL + s->now))
        return false;
    if (state_fence_verified(s->witness, s->hosts[host].name))
        return true;
    people_command(s, json_pack("{s:s, s:s}", "type", "ha-drill", "host", s->hosts[host].name));
    sim_wait(s, 1000);
    return false;
}

static bool all_are_protected(struct sim *s, int host _unused_)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        const Skein__VmRecord *record = ha_vm(inventory(s), s->uuids[vm]);
        if (record == NULL || !record->protect || record->state != HA_RECORD(RUNNING))
            return false;
    }
    return true;
}

static bool set_on_panic(struct sim *s, int host _unused_)
{
    if (ha_read_vm_failure_settings(state_settings(s->witness)).restarts_panicked)
        return true;
    people_command(
        s, json_pack("{s:s, s:{s:s}}", "type", "config-set", "values", HA_ON_PANIC_KEY, "restart"));
    sim_wait(s, 1000);
    return false;
}

static bool others_are_in_standby(struct sim *s, int host _unused_)
{
    struct plan *const *plans;
    bool done = true;
    for (size_t i = state_plans(s->witness, &plans); i-- > 0;) {
        const struct plan_body *body = plans[i]->body;
        if (plans[i]->state == SKEIN__PLAN_STATE__PLAN_PENDING_APPROVAL)
            people_command(s, json_pack("{s:s, s:s, s:s}", "type", "approve", "plan", body->id,
                                        "digest", body->digest));
        done = done && plan_state_ended(plans[i]->state);
    }
    for (int i = s->n_voters; i < s->n_hosts; i++)
        done = done && s->hosts[i].asleep;
    return done;
}

/* One of the hosts in standby does not wake. */
static void enter_standby(struct sim *s)
{
    s->counts->standby_runs++;
    s->ha->enters_standby = true;
    wait_for(s, "a host does not enter standby", others_are_in_standby, 0);
    s->ha->enters_standby = false;
    s->ha->hosts[sim_between(s, s->n_voters, s->n_hosts - 1)].never_wakes = true;
}

static bool uses_standby(struct sim *s)
{
    if (s->conf.scenario != NULL)
        return s->conf.scenario->standby;
    return s->n_voters == 3 && s->n_hosts >= 5 && !s->replaces && sim_chance(s, 50000);
}

static void set_up(struct sim *s)
{
    bool standby = s->ha->uses_standby = uses_standby(s);
    bool is_drawn = s->conf.scenario == NULL && !s->conf.quiet;
    s->ha->is_short = is_drawn && !standby && sim_chance(s, 10000);
    s->ha->has_order = is_drawn && !s->ha->is_short && sim_chance(s, 50000);
    bool devices = s->conf.scenario != NULL || sim_chance(s, 70000);
    s->ha->fences_per_hour = s->conf.scenario != NULL || sim_chance(s, 50000) ? 1 : 3;
    for (int i = 0; i < s->n_hosts; i++)
        s->ha->hosts[i].bmc = devices ? BMC_WORKS : BMC_NONE;
    sim_wait(s, 3000);
    wait_for(s, "high availability is not enabled", enable, 0);
    for (int i = 0; devices && i < s->n_hosts; i++)
        wait_for(s, "a fence drill does not pass", drill, i);
    s->ha->restarts_panicked = sim_chance(s, 50000);
    if (s->ha->restarts_panicked)
        wait_for(s, "a setting is not accepted", set_on_panic, 0);
    if (standby)
        enter_standby(s);
    if (s->ha->is_short)
        ha_shortage_make(s);
    for (int vm = 0; vm < s->n_vms; vm++) {
        s->ha->vms[vm].autostart = sim_chance(s, 50000);
        if (standby)
            s->vm_vcpus[vm] = 2; /* the VMs need three hosts */
        world_set(s, vm % (standby ? s->n_voters : s->n_hosts), vm,
                  (struct dom){
                      .present = true, .persistent = true, .state = SKEIN__VM_STATE__VM_RUNNING});
    }
    wait_for(s, "a VM is not protected", all_are_protected, 0);
    sim_wait(s, 10000); /* every agent has heard from every host again */
    s->ha->ready = true;
    s->counts->power_losses -= devices ? (uint64_t)s->n_hosts : 0;
}

/* ---- random faults, in addition to those of faults.c ---- */

struct ha_rates { /* in 100000 for each tick */
    unsigned power, hang, site, isolate, bmc, shutdown, start, migrate, confirm;
    unsigned staged, kill, panic, clock;
};

static int some_host(struct sim *s)
{
    return (int)rng_below(&s->rng, (uint64_t)s->n_hosts);
}

static int some_vm(struct sim *s)
{
    return (int)rng_below(&s->rng, (uint64_t)s->n_vms);
}

/* Preferably a host that is migrating or restarting a VM. */
static int busy_host(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        const Skein__VmRecord *record = ha_vm(inventory(s), s->uuids[vm]);
        if (s->migrations[vm].active && sim_chance(s, 60000))
            return sim_chance(s, 50000) ? s->migrations[vm].from : s->migrations[vm].to;
        if (record != NULL && record->state == HA_RECORD(INTERRUPTED) && record->n_holders > 0 &&
            sim_chance(s, 60000)) {
            s->counts->deaths_in_recovery++;
            return sim_host_index(s, record->holders[0]->host);
        }
    }
    return some_host(s);
}

static bool is_recovering(const struct sim *s)
{
    Skein__VmRecord *const *down;
    return ha_down_vms(inventory(s), &down) > 0;
}

static void lose_site(struct sim *s)
{
    s->counts->site_losses++;
    for (int i = 0; i < s->n_hosts; i++)
        ha_power_off(s, &s->hosts[i], sim_between(s, 3000, 40000));
}

static void battery_runs_out(struct sim *s, struct later *l)
{
    if (s->faults)
        ha_power_off(s, &s->hosts[l->a], MAX((msec)l->b - s->now, (msec)1000));
}

/* The batteries run out in turn, and the power returns for all hosts together. */
static void lose_site_in_stages(struct sim *s)
{
    int first = some_host(s);
    msec step = sim_between(s, 1000, 20000);
    s->counts->staged_cuts++;
    for (int i = 0; i < s->n_hosts; i++) {
        struct later *l = sim_later(s, i * step, -1, battery_runs_out);
        l->a = (uint64_t)((first + i) % s->n_hosts);
        l->b = (uint64_t)(s->now + s->n_hosts * step + sim_between(s, 0, 20000));
    }
}

static void break_clock(struct sim *s, int host)
{
    static const msec errors[] = {10000, 3600000, HA_DAY};
    msec most = errors[rng_below(&s->rng, ARRAY_SIZE(errors))];
    ha_set_clock(s, host, sim_between(s, -most, most));
}

static void add_vm_and_clock_faults(struct sim *s, const struct ha_rates *r)
{
    if (sim_chance(s, r->staged))
        lose_site_in_stages(s);
    if (sim_chance(s, r->kill)) /* the first VM keeps crashing */
        ha_kill_vm(s, sim_chance(s, 60000) ? 0 : some_vm(s));
    if (sim_chance(s, r->panic))
        ha_panic_vm(s, some_vm(s));
    for (int i = 0; r->clock != 0 && i < s->n_hosts; i++)
        if (sim_chance(s, s->ha->hosts[i].off ? 20 * r->clock : r->clock))
            break_clock(s, i);
}

static void break_bmc(struct sim *s, bool says_off)
{
    static const enum bmc_kind kinds[] = {BMC_WORKS, BMC_DEAD, BMC_IGNORES_OFF};
    struct ha_sim_host *h = &s->ha->hosts[some_host(s)];
    if (h->bmc != BMC_NONE)
        h->bmc = says_off ? BMC_SAYS_OFF : kinds[rng_below(&s->rng, ARRAY_SIZE(kinds))];
}

static void add_faults(struct sim *s, const struct ha_rates *r, bool miswired)
{
    if (sim_chance(s, is_recovering(s) || world_migrating(s) ? 4 * r->power : r->power))
        ha_power_off(s, &s->hosts[busy_host(s)],
                     sim_chance(s, 40000) ? HA_FOR_GOOD : sim_between(s, 1000, 30000));
    if (sim_chance(s, r->hang))
        ha_hang(s, &s->hosts[busy_host(s)], sim_between(s, 2000, 60000));
    if (sim_chance(s, r->isolate))
        ha_isolate(s, some_host(s), sim_between(s, 5000, 60000));
    if (sim_chance(s, r->site))
        lose_site(s);
    if (sim_chance(s, r->bmc))
        break_bmc(s, miswired);
    if (sim_chance(s, r->shutdown))
        ha_user_shuts_down(s, some_vm(s));
    if (sim_chance(s, r->start))
        ha_user_starts(s, some_host(s), some_vm(s));
    if (sim_chance(s, r->migrate))
        world_move_by_hand(s, some_vm(s), some_host(s));
    if (sim_chance(s, r->confirm))
        ha_confirm(s, some_host(s));
    if (sim_chance(s, 200))
        ha_power_on(s, &s->hosts[some_host(s)]);
    if (sim_chance(s, r->hang)) /* only the agent stops, for longer than in faults.c */
        agent_crash(s, &s->hosts[some_host(s)], sim_between(s, 10000, 40000));
}

/* VMs move after the backup. When the state is lost, hosts may be off or cut off, so that a VM runs
 * on a host that the restored voters have not heard from. */
static void lose_state(struct sim *s)
{
    ha_lose_state(s);
    for (int i = 0; i < s->n_hosts; i++) {
        if (!s->hosts[i].voter && sim_chance(s, 50000))
            ha_isolate(s, i, sim_between(s, 20000, 90000));
        else if (sim_chance(s, 50000))
            ha_power_off(s, &s->hosts[i], sim_between(s, 3000, 20000));
    }
}

static void add_state_faults(struct sim *s, msec loses_at)
{
    if (s->ha->backup == NULL || (s->now < loses_at && sim_chance(s, 200)))
        ha_back_up(s);
    if (s->now < loses_at && sim_chance(s, 5000))
        world_move_by_hand(s, some_vm(s), some_host(s));
    if (s->now >= loses_at && s->ha->state_lost_at == 0)
        lose_state(s);
    if (sim_chance(s, 3000))
        ha_restore_backup(s);
}

static unsigned sometimes(struct sim *s, unsigned rate)
{
    return sim_chance(s, 60000) ? rate : 0;
}

/* A device that reports "off" for a running host is detected only while the host's libvirt answers.
 * Those seeds therefore have no fault that silences libvirt. */
static void play_faults(struct sim *s)
{
    bool miswired = sim_chance(s, 8000);
    struct ha_rates rates = {.power = sometimes(s, 400),
                             .hang = sometimes(s, 200),
                             .site = sometimes(s, 40),
                             .isolate = sometimes(s, 200),
                             .bmc = sometimes(s, 500),
                             .shutdown = sometimes(s, 1000),
                             .start = sometimes(s, 20000),
                             .migrate = sometimes(s, 3000),
                             .confirm = sometimes(s, 10000),
                             .staged = sometimes(s, 60),
                             .kill = sometimes(s, 1500),
                             .panic = sometimes(s, 200),
                             .clock = sim_chance(s, 35000) ? 100 : 0};
    faults_make(s);
    s->rates.power = s->rates.bad_fate = 0;
    if (rates.clock != 0) /* faults.c would correct the other clocks */
        s->rates.jump = 0;
    s->ha->start_failures = sometimes(s, 20000);
    for (int i = sim_chance(s, 30000) ? s->n_hosts : 0; i > 0; i--)
        break_bmc(s, false);
    if (miswired) {
        rates = (struct ha_rates){.bmc = 2000};
        s->rates = (struct sim_rates){.crash = 2000};
    }
    s->faults = true;
    s->people_rest = false;
    msec until = s->now + (s->conf.chaos != 0 ? s->conf.chaos : sim_between(s, 20000, 120000));
    /* An operator must name new voters if they had changed, and signs with a correct clock. */
    bool can_restore = !s->replaces && !s->ha->uses_standby && !miswired && rates.clock == 0;
    msec loses_at = can_restore && sim_chance(s, 40000) ? sim_between(s, s->now, until) : 0;
    while (!s->failed && s->now < until) {
        if (loses_at != 0)
            add_state_faults(s, loses_at);
        add_faults(s, &rates, miswired);
        add_vm_and_clock_faults(s, &rates);
        sim_wait(s, 100);
    }
}

/* ---- the recovery ---- */

/* The Raft model cannot finish a change of voters without the hosts that have applied it. */
static bool has_quorum_without(const struct sim *s, int host)
{
    int voters[SIM_HOSTS_MAX];
    size_t n = electors_list(s, voters), able = 0;
    for (size_t i = 0; i < n; i++)
        able += voters[i] != host && electors_know(s, &s->hosts[voters[i]]) &&
                !s->hosts[voters[i]].fresh;
    return able > n / 2;
}

/* An empty state begins only with all voters, so the operator replaces a voter that has failed. */
static bool may_stay_off(const struct sim *s, int host)
{
    return has_quorum_without(s, host) && !(s->hosts[host].voter && ha_is_state_lost(s));
}

/* One host that is off stays off. Its VMs need a proof. */
static int end_faults(struct sim *s)
{
    int dead = -1;
    for (int i = 0; i < s->n_hosts; i++)
        if (s->ha->hosts[i].off && may_stay_off(s, i) && (dead < 0 || sim_chance(s, 50000)))
            dead = i;
    msec errors[SIM_HOSTS_MAX];
    for (int i = 0; i < s->n_hosts; i++)
        errors[i] = s->hosts[i].skew;
    faults_end(s);
    s->people_rest = true;
    for (int i = 0; i < s->n_hosts; i++) {
        s->hosts[i].hung_until = 0;
        if (s->ha->clocks_were_wrong)
            s->hosts[i].skew = errors[i];
    }
    if (dead >= 0)
        s->hosts[dead].power_until = s->hosts[dead].libvirt_down_until = HA_FOR_GOOD;
    return dead;
}

static bool can_be_fenced(const struct sim *s, int host)
{
    enum bmc_kind bmc = s->ha->hosts[host].bmc;
    return (bmc == BMC_WORKS || bmc == BMC_IGNORES_OFF) &&
           state_fence_verified(s->witness, s->hosts[host].name);
}

static void tend_hosts(struct sim *s, int dead)
{
    for (int i = 0; i < s->n_hosts; i++)
        if (i != dead) /* a power-off may have been under way */
            ha_power_on(s, &s->hosts[i]);
    if (dead >= 0 && !can_be_fenced(s, dead))
        ha_confirm(s, dead);
    ha_restore_backup(s);
}

/* The first VM that Skein must restart without a further command; -1: none. Wrong clocks can keep
 * the users from lifting a freeze or a cordon. */
static int first_due(const struct sim *s)
{
    bool is_restricted = s->frozen;
    for (int i = 0; i < s->n_hosts; i++)
        is_restricted = is_restricted || s->hosts[i].closed;
    for (int vm = 0; !is_restricted && vm < s->n_vms; vm++)
        if (!s->ha->vms[vm].shut_down && ha_running_on(s, vm) < 0 && !waits_for_operator(s, vm))
            return vm;
    return -1;
}

static msec recovery_ms(const struct sim *s)
{
    return s->ha->uses_standby ? RECOVERY_WITH_STANDBY_MS : RECOVERY_MS;
}

static void recover_with_wrong_clocks(struct sim *s, int dead)
{
    for (msec from = s->now; !s->failed && first_due(s) >= 0 && s->now - from < recovery_ms(s);) {
        tend_hosts(s, dead);
        sim_wait(s, OPERATOR_EVERY_MS);
    }
    if (first_due(s) >= 0)
        sim_fail(s, "invariant H8 is broken: %s does not run again while the clocks are wrong",
                 s->vm_names[first_due(s)]);
    for (int i = 0; i < s->n_hosts; i++)
        s->hosts[i].skew = 0;
}

static void recover(struct sim *s)
{
    int dead = end_faults(s);
    if (s->ha->clocks_were_wrong)
        recover_with_wrong_clocks(s, dead);
    msec from = s->now, quiet_since = s->now;
    /* Random crashes rarely reach the restart limit, so a crash loop outlasts the other faults. */
    unsigned last_crash =
        s->ha->vms[0].crashes >= 3 ? s->ha->vms[0].crashes + HA_CRASH_RESTARTS : 0;
    while (!s->failed && s->now - quiet_since < EPILOGUE_MS && s->now - from < recovery_ms(s)) {
        tend_hosts(s, dead);
        if (s->ha->vms[0].crashes < last_crash && ha_running_on(s, 0) >= 0) {
            ha_kill_vm(s, 0);
            quiet_since = s->now;
        }
        if (s->now - from >= OPERATOR_AFTER_MS)
            release_waiting_vms(s);
        sim_wait(s, OPERATOR_EVERY_MS);
        if (ha_first_down(s) >= 0 || ha_is_state_lost(s))
            quiet_since = s->now;
    }
    if (ha_is_state_lost(s))
        sim_fail(s, "invariant H7 is broken: the backup cannot be restored");
    int vm = ha_first_down(s);
    const Skein__VmRecord *record = vm >= 0 ? ha_vm(inventory(s), s->uuids[vm]) : NULL;
    if (vm >= 0)
        sim_fail(s, "invariant H7 is broken: %s does not run again; its record is %s on %s%s",
                 s->vm_names[vm], record != NULL ? ha_state_name(record->state) : "missing",
                 record != NULL ? record->host : "no host",
                 record != NULL && record->n_holders > 0 ? ", with a holder" : "");
    ha_check_recorded(s);
}

/* Voters that have applied the same entries have the same image, also after a snapshot. */
static void compare_images(struct sim *s)
{
    size_t len, own_len;
    Skein__StateImage *image = state_image(s->witness);
    _cleanup_(freep) uint8_t *expected = codec_pack(&image->base, &len);
    skein__state_image__free_unpacked(image, NULL);
    for (int i = 0; i < s->n_hosts; i++) {
        const struct sim_host *h = &s->hosts[i];
        if (h->node == NULL || !h->voter || h->applied != s->agreement.n_log)
            continue;
        _cleanup_(freep) uint8_t *own = node_image(h->node, &own_len);
        if (own_len != len || memcmp(own, expected, len) != 0)
            sim_fail(s, "invariant 11 is broken: %s has another state", h->name);
    }
}

void ha_run(struct sim *s)
{
    set_up(s);
    if (s->failed)
        return;
    if (s->conf.scenario != NULL)
        s->conf.scenario->play(s);
    else if (s->ha->is_short)
        ha_shortage_play(s);
    else if (!s->conf.quiet)
        play_faults(s);
    recover(s);
    compare_images(s);
}
