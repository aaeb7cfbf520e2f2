/* ha_run.c - one seed with high availability: the set-up, random faults, and the recovery. */
#include "agent/core/state/fence.h"
#include "tests/sim/ha.h"

#define SETUP_MS 120000 /* for each of its steps */
#define RECOVERY_MS                                                                                \
    900000 /* after the last fault; it covers a drain that people have not ended                   \
            */
#define EPILOGUE_MS 20000
#define OPERATOR_EVERY_MS 3000

/* ---- the operator ---- */

static const struct ha *inventory(const struct sim *s)
{
    return state_ha(s->witness);
}

void ha_confirm(struct sim *s, int host)
{
    const Skein__HostRecord *h = ha_host(inventory(s), s->hosts[host].name);
    if (s->ha->hosts[host].off && ha_is_lost(h) && !ha_is_proven_lost(h))
        people_command(s, json_pack("{s:s, s:s, s:I}", "type", "ha-confirm", "host", h->host,
                                    "loss", (json_int_t)h->loss));
}

/* A VM that was interrupted repeatedly waits for this. */
static void release_waiting_vms(struct sim *s)
{
    struct err err;
    for (int vm = 0; vm < s->n_vms; vm++) {
        const Skein__VmRecord *record = ha_vm(inventory(s), s->uuids[vm]);
        if (record != NULL && ha_check_restart(inventory(s), record, &err) == -ERR_DENIED)
            people_command(s,
                           json_pack("{s:s, s:[s]}", "type", "ha-restart", "uuids", record->uuid));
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
    people_command(s, json_pack("{s:s, s:b, s:[s, s, s], s:i}", "type", "ha-enable",
                                "until_revoked", true, "fencers", "hv1", "hv2", "hv3",
                                "fences_per_hour", (int)s->ha->fences_per_hour));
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

static void set_up(struct sim *s)
{
    bool devices = s->conf.scenario != NULL || sim_chance(s, 70000);
    s->ha->fences_per_hour = s->conf.scenario != NULL || sim_chance(s, 50000) ? 1 : 3;
    for (int i = 0; i < s->n_hosts; i++)
        s->ha->hosts[i].bmc = devices ? BMC_WORKS : BMC_NONE;
    sim_wait(s, 3000);
    wait_for(s, "high availability is not enabled", enable, 0);
    for (int i = 0; devices && i < s->n_hosts; i++)
        wait_for(s, "a fence drill does not pass", drill, i);
    for (int vm = 0; vm < s->n_vms; vm++) {
        s->ha->vms[vm].autostart = sim_chance(s, 50000);
        world_set(s, vm % s->n_hosts, vm,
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
                             .confirm = sometimes(s, 10000)};
    faults_make(s);
    s->rates.power = s->rates.bad_fate = 0;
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
    while (!s->failed && s->now < until) {
        add_faults(s, &rates, miswired);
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

/* One host that is off stays off. Its VMs need a proof. */
static int end_faults(struct sim *s)
{
    int dead = -1;
    for (int i = 0; i < s->n_hosts; i++)
        if (s->ha->hosts[i].off && has_quorum_without(s, i) && (dead < 0 || sim_chance(s, 50000)))
            dead = i;
    faults_end(s);
    s->people_rest = true;
    for (int i = 0; i < s->n_hosts; i++)
        s->hosts[i].hung_until = 0;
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

static void recover(struct sim *s)
{
    int dead = end_faults(s);
    msec from = s->now, quiet_since = s->now;
    while (!s->failed && s->now - quiet_since < EPILOGUE_MS && s->now - from < RECOVERY_MS) {
        for (int i = 0; i < s->n_hosts; i++)
            if (i != dead) /* a power-off may have been under way */
                ha_power_on(s, &s->hosts[i]);
        if (dead >= 0 && !can_be_fenced(s, dead))
            ha_confirm(s, dead);
        release_waiting_vms(s);
        sim_wait(s, OPERATOR_EVERY_MS);
        if (ha_first_down(s) >= 0)
            quiet_since = s->now;
    }
    int vm = ha_first_down(s);
    const Skein__VmRecord *record = vm >= 0 ? ha_vm(inventory(s), s->uuids[vm]) : NULL;
    if (vm >= 0)
        sim_fail(s, "invariant H7 is broken: %s does not run again; its record is %s on %s%s",
                 s->vm_names[vm], record != NULL ? ha_state_name(record->state) : "missing",
                 record != NULL ? record->host : "no host",
                 record != NULL && record->n_holders > 0 ? ", with a holder" : "");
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
    else if (!s->conf.quiet)
        play_faults(s);
    recover(s);
    compare_images(s);
}
