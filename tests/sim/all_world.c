/* all_world.c - rooms, sites, update programs, and what the agents' shells would do. */
#include "agent/core/state/hosts.h"
#include "tests/sim/all.h"

#define COOL_MILLICELSIUS 22000
#define HOT_MILLICELSIUS 35000
/* Air can be hot from here, and then strains its hosts for a while (docs/reference/thermal.md). */
#define WARM_MILLICELSIUS 27000
#define SETTLING_MS (11 * ALL_MINUTE_MS) /* ten samples, and the present minute */
#define HOTTEST_MILLICELSIUS 41000       /* just below the point at which servers switch off */
#define COOLING_PER_MINUTE 10000
#define REPLACE_VOTER_MS 90000    /* raft.replace_after_s; the default would outlast most faults */
#define HYPERVISOR_START_MS 40000 /* at most, after the agent's start */

static const char home_policy[] = "local P = policy { name = 'home', api = 2 }\n"
                                  "function P.prefer(c, vm, host)\n"
                                  "    if vm.tags.home == host.name then return 100 end\n"
                                  "end\n"
                                  "return P\n";

/* ---- the configuration ---- */

static void make_policies(struct sim *s)
{
    static const char *const optimisers[] = {"night_consolidation", "night_consolidation",
                                             "consolidation", "balance"};
    struct days_sim *days = s->days;
    bool needs_night = s->conf.all_scenario != NULL || s->all->has[WITH_SLEEPING_VOTER];
    int optimiser = needs_night ? 0 : all_draw(s, ARRAY_SIZE(optimisers));
    if (s->all->has[WITH_POLICIES])
        days_add_policy(days, optimisers[optimiser], NULL, DAYS_MANUAL);
    if (s->all->has[WITH_ROOMS])
        days_add_policy(days, "thermal_relief", NULL, DAYS_MANUAL);
    if (s->all->has[WITH_RULES])
        days_add_policy(days, "enforce_rules", NULL, DAYS_MANUAL);
    if (s->all->has[WITH_API_2])
        days_add_policy(days, "home", home_policy, DAYS_MANUAL);
    if (s->all->has[WITH_OFFICE])
        days_add_policy(days, ALL_OFFICE_POLICY, NULL, DAYS_MANUAL);
    days_add_policy(days, ADMIN_DRAIN_POLICY, NULL, DAYS_MANUAL);
}

void all_make_world(struct sim *s)
{
    static const char *const rooms[ALL_ROOMS] = {"room1", "room2"};
    s->days->wake_ms = all_between(s, 20000, 120000);
    s->all->has_slow_hypervisors = all_percent(s, 50);
    s->all->longest_migration = all_percent(s, 70) ? 40000 : 6000;
    for (int i = 0; i < ALL_ROOMS; i++)
        s->all->rooms[i].celsius = COOL_MILLICELSIUS;
    if (s->all->has[WITH_APPROVALS])
        all_draw_gates(s);
    make_policies(s);
    /* With the default of five voters, few hosts could enter standby. */
    bool keeps_three_voters =
        s->all->is_mostly_asleep || (s->all->has[WITH_STANDBY] && all_percent(s, 75));
    s->all->voters_wanted = keeps_three_voters || s->conf.all_scenario != NULL ? 3 : 0;
    for (int i = 0; i < s->n_hosts; i++) {
        struct sim_host *h = &s->hosts[i];
        skein__host_checks__init(&s->all->hosts[i].checks);
        h->own_capability.checks = &s->all->hosts[i].checks;
        h->conf.policies = s->days->names;
        h->conf.sources = s->days->policies;
        h->conf.n_sources = s->days->n_policies;
        h->conf.n_policies = s->days->n_policies - 1; /* the drain policy is not listed */
        h->conf.voters_patience = s->replaces ? REPLACE_VOTER_MS : 0;
        h->own_capability.failure_domain = (char *)rooms[i % ALL_ROOMS];
        h->own_capability.standby_allowed = s->all->has[WITH_STANDBY] && !all_is_witness(s, i);
        all_describe_host(s, i);
        if (s->all->has[WITH_HA] && s->conf.all_scenario == NULL && all_percent(s, 30))
            s->ha->hosts[i].bmc = all_is_witness(s, i) ? BMC_NONE : BMC_WORKS;
    }
    all_apply_defaults(s);
    s->all->sleeping_voter = -1;
    if (s->all->has[WITH_SLEEPING_VOTER])
        all_let_reserve_sleep(s);
    if (s->conf.all_scenario != NULL && s->conf.all_scenario->arrange != NULL)
        s->conf.all_scenario->arrange(s);
}

/* ---- facts ---- */

struct all_room *all_get_room(const struct sim *s, int host)
{
    return &s->all->rooms[host % ALL_ROOMS];
}

bool all_room_is_hot(const struct all_room *room)
{
    return room->rise > 0 && room->celsius >= HOT_MILLICELSIUS;
}

bool all_room_is_cool(const struct all_room *room)
{
    return room->celsius == COOL_MILLICELSIUS && room->settling_ms == 0 && room->reported_at == 0;
}

bool all_is_powered(const struct sim *s, int host)
{
    return !s->hosts[host].asleep && !s->ha->hosts[host].off;
}

bool all_is_well(const struct sim *s, int host)
{
    return s->now - s->all->hosts[host].unwell_at >= ALL_NOTICED_MS;
}

bool all_has_stable_leader(const struct sim *s)
{
    return s->now - s->all->leaderless_at >= ALL_NOTICED_MS;
}

bool all_is_frozen(const struct sim *s)
{
    return admin_freeze(state_admin(s->witness), all_wall(s)) != NULL;
}

bool all_is_ha_frozen(const struct sim *s)
{
    Skein__Freeze *const *freezes;
    for (size_t i = admin_freezes(state_admin(s->witness), &freezes); i-- > 0;)
        if (!freezes[i]->keeps_ha && (msec)freezes[i]->until_ms > all_wall(s))
            return true;
    return state_cluster_is_shut_down(s->witness);
}

bool all_is_open(const struct sim *s, int host)
{
    return admin_host_state(state_admin(s->witness), s->hosts[host].name) ==
           SKEIN__HOST_STATE__HOST_UP;
}

bool all_fallback_stops(const struct sim *s, int host, int vm)
{
    const Skein__HostAdmin *drain = admin_host(state_admin(s->witness), s->hosts[host].name);
    if (drain == NULL)
        return false;
    const char *own = admin_fallback_of(drain, s->uuids[vm]);
    const char *fallback = own != NULL ? own : drain->fallback;
    return fallback != NULL && !list_has_word("wait skip", ' ', fallback);
}

bool all_is_voter(const struct sim *s, int host)
{
    int voters[SIM_HOSTS_MAX];
    size_t n = electors_list(s, voters);
    return ARRAY_CONTAINS(voters, n, host);
}

int all_count_vms(const struct sim *s, int host)
{
    int n = 0;
    for (int vm = 0; vm < s->n_vms; vm++)
        n += ha_running_on(s, vm) == host;
    return n;
}

/* ---- time ---- */

static bool reaches_leader(const struct sim *s, int host)
{
    return s->agreement.leader >= 0 && agent_reachable(s, s->agreement.leader, host);
}

bool all_has_quorum(const struct sim *s)
{
    int voters[SIM_HOSTS_MAX];
    size_t n = electors_list(s, voters), n_reached = 0;
    for (size_t i = 0; i < n; i++)
        n_reached += reaches_leader(s, voters[i]);
    return n_reached > n / 2;
}

/* No agent can tell a standby from a fault that silences the host right after its announcement. */
static bool has_vanished_after_announcement(const struct sim *s, int host)
{
    Skein__HostPhase phase = host_record_phase(state_power(s->witness, s->hosts[host].name));
    return phase == HOST_PHASE(ENTERING_STANDBY) && !reaches_leader(s, host);
}

void all_advance_world(struct sim *s)
{
    struct all_sim *all = s->all;
    for (struct all_room *room = all->rooms; room < all->rooms + ALL_ROOMS; room++) {
        milli per_minute = room->rise > 0 ? room->rise : -COOLING_PER_MINUTE;
        room->celsius += per_minute * ALL_STEP_MS / ALL_MINUTE_MS;
        room->celsius = MIN(room->celsius, (milli)HOTTEST_MILLICELSIUS);
        room->celsius = MAX(room->celsius, (milli)COOL_MILLICELSIUS);
        room->settling_ms = MAX(room->settling_ms - ALL_STEP_MS, (msec)0);
        if (room->celsius >= WARM_MILLICELSIUS)
            room->settling_ms = SETTLING_MS;
    }
    if (!all_has_quorum(s) || all->term != s->agreement.term)
        all->leaderless_at = s->now;
    all->term = s->agreement.term;
    for (int i = 0; i < s->n_hosts; i++) {
        if (!reaches_leader(s, i) || s->hosts[i].libvirt_down_until > s->now)
            all->hosts[i].unwell_at = s->now;
        if (s->hosts[i].asleep || all_is_well(s, i))
            all->hosts[i].was_seen_awake = !s->hosts[i].asleep;
        if (all_is_well(s, i)) {
            all->hosts[i].is_joining = false;
            all->hosts[i].well_at = s->now;
        }
        if (s->hosts[i].libvirt_down_until <= s->now)
            all->hosts[i].ready_at = s->now;
        if (!all_is_powered(s, i))
            all->hosts[i].asleep_at = s->now;
        if (has_vanished_after_announcement(s, i)) {
            all->hosts[i].asleep_at = s->now;
            all->hosts[i].was_seen_awake = false;
        }
    }
}

/* ---- the machines ---- */

void all_start_vm(struct sim *s, int vm)
{
    const Skein__VmRecord *record = ha_vm(state_ha(s->witness), s->uuids[vm]);
    int home = -1;
    for (int i = 0; i < s->n_hosts; i++) {
        if (!s->doms[i][vm].present)
            continue;
        if (s->doms[i][vm].state != SKEIN__VM_STATE__VM_STOPPED)
            return;
        if (home < 0 || (record != NULL && text_is(record->host, s->hosts[i].name)))
            home = i;
    }
    if (home >= 0)
        ha_user_starts(s, home, vm);
}

void all_press_power_button(struct sim *s, int host)
{
    ha_power_on(s, &s->hosts[host]);
    days_boot(s, host);
}

void all_delay_hypervisor(struct sim *s, int host)
{
    if (s->all->has_slow_hypervisors && s->ha->ready)
        s->hosts[host].libvirt_down_until = s->now + sim_between(s, 0, HYPERVISOR_START_MS);
}

void all_note_domain(struct sim *s, int host, int vm, const struct dom *next)
{
    struct all_vm *v = &s->all->vms[vm];
    const struct dom *last = &s->doms[host][vm];
    bool ran = last->present && last->state == SKEIN__VM_STATE__VM_RUNNING;
    bool runs = next->present && next->state == SKEIN__VM_STATE__VM_RUNNING;
    if (ran != runs || (next->present && next->persistent && !last->present))
        v->ran_at[host] = s->now;
    if (runs)
        v->last_host = host;
    bool is_undefined = last->present && !next->present && v->is_deleted;
    if ((runs && !ran) || is_undefined)
        v->drain_stop = DRAIN_STOP_NONE;
    if (next->present && v->is_unborn)
        v->is_unborn = v->is_deleted = false;
}

void all_begin_migration(struct sim *s, struct migration *m)
{
    static const enum fate faults[] = {FATE_FAILS, FATE_FAILS, FATE_FAILS_SAYS_MOVED,
                                       FATE_MOVES_SAYS_FAILED};

    m->duration = sim_between(s, s->all->longest_migration / 4, s->all->longest_migration);
    if (m->by_hand)
        return;
    all_check_migration(s, m);
    if (s->now < s->all->migrations_fail_until)
        m->fate = faults[rng_below(&s->rng, ARRAY_SIZE(faults))];
}

static void reboot(struct sim *s, struct later *l)
{
    ha_power_off(s, &s->hosts[l->host], s->days->wake_ms / 2);
}

static Skein__RollAnswer run_update(struct sim *s, struct sim_host *h, const struct roll_task *task)
{
    struct all_host *host = &s->all->hosts[h->index];
    if (text_is(host->updated, task->roll) && s->now >= host->update_ends_at)
        return SKEIN__ROLL_ANSWER__ANSWER_YES;
    if (text_is(host->updated, task->roll))
        return SKEIN__ROLL_ANSWER__ANSWER_NOT_YET;
    if (task->not_now.code != ERR_OK) {
        SIM_TRACE(s, "%s cannot begin its update: %s", h->name, task->not_now.msg);
        return SKEIN__ROLL_ANSWER__ANSWER_NOT_YET;
    }
    SIM_TRACE(s, "%s runs its update", h->name);
    for (int vm = 0; vm < s->n_vms; vm++) {
        /* The agent cannot know of a VM that a user has only just started. */
        bool is_known = s->now - s->all->vms[vm].ran_at[h->index] >= ALL_NOTICED_MS;
        all_require(s, T_ROLL, ha_running_on(s, vm) != h->index || !is_known,
                    "%s is updated while %s runs on it", h->name, s->vm_names[vm]);
    }
    memcpy(host->updated, task->roll, sizeof host->updated);
    host->update_ends_at = s->now + sim_between(s, 5000, 20000);
    if (sim_chance(s, 50000))
        sim_later(s, 3000, h->index, reboot);
    return SKEIN__ROLL_ANSWER__ANSWER_NOT_YET;
}

void all_run_roll_task(struct sim *s, struct sim_host *h, const struct effect *e)
{
    struct roll_task task;
    Skein__RollSaid said = SKEIN__ROLL_SAID__INIT;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    memcpy(&task, e->data, sizeof task);
    CODEC_SET(&said, since_ms, task.since_ms);
    CODEC_SET(&said, answer, SKEIN__ROLL_ANSWER__ANSWER_YES); /* every host needs the update */
    if (task.works)
        said.answer = run_update(s, h, &task);
    if (task.works && task.not_now.code != ERR_OK &&
        !text_is(s->all->hosts[h->index].updated, task.roll))
        said.message = task.not_now.msg;
    frame.kind_case = SKEIN__FRAME__KIND_ROLL_SAID;
    frame.roll_said = &said;
    size_t len;
    _cleanup_(freep) uint8_t *bytes = codec_pack(&frame.base, &len);
    network_send(s->net, s->now, h->index, sim_host_index(s, e->key), bytes, len);
}
