/* all_faults.c - the faults, and what users do to VMs and hosts without Skein.
 * Unlike those of faults.c, they are rare and long, so that progress can be judged in between. */
#include "tests/sim/all.h"

#define CALM_WEIGHT 1500 /* a fault's probability per step is its weight divided by this */
#define BUSY_WEIGHT 700  /* the divisor during an action or a burst, when faults harm most */
#define OVERLOAD_PERCENT 140

/* Returns a random action that has a permit, or NULL. */
static const struct plan_move *draw_live_action(struct sim *s)
{
    const struct plan_move *drawn = NULL;
    int n = 0;
    for (struct running_cursor at = {0}; state_next_running_item(s->witness, &at);)
        if (plan_item_live(at.item) && all_draw(s, ++n) == 0)
            drawn = at.item->move;
    return drawn;
}

/* Returns a random host in service that a user has cordoned or drained, or NULL. */
static struct sim_host *draw_closed_host(struct sim *s)
{
    struct sim_host *drawn = NULL;
    for (int i = 0, n = 0; i < s->n_hosts; i++) {
        if (!all_serves(s, i) || all_is_open(s, i))
            continue;
        if (all_draw(s, ++n) == 0)
            drawn = &s->hosts[i];
    }
    return drawn;
}

/* Faults prefer the hosts that Skein or a user is working on. */
static struct sim_host *draw_victim(struct sim *s)
{
    const struct plan_move *m = draw_live_action(s);
    if (m != NULL && all_percent(s, 75))
        return &s->hosts[sim_host_index(s, all_percent(s, 50) ? m->from : m->to)];
    struct sim_host *closed = draw_closed_host(s);
    if (closed != NULL && all_percent(s, 50))
        return closed;
    return &s->hosts[all_draw(s, s->n_hosts)];
}

static int draw_vm(struct sim *s)
{
    const struct plan_move *m = draw_live_action(s);
    if (m == NULL || plan_move_is_power(m) || all_percent(s, 50))
        return all_draw(s, s->n_vms);
    return sim_vm_index(s, m->uuid);
}

/* Little can be judged without a quorum, so a fault beside another one is mostly short. */
static msec draw_duration(struct sim *s)
{
    unsigned percent_long = 70;
    for (int i = 0; i < s->n_hosts; i++)
        if (!s->hosts[i].asleep && !all_is_removed(s, i) && !all_stays_off(s, i) &&
            !all_is_well(s, i))
            percent_long = 10;
    if (all_percent(s, percent_long))
        return all_between(s, 3 * ALL_MINUTE_MS, 10 * ALL_MINUTE_MS);
    return all_between(s, 3000, 40000);
}

/* ---- hosts, agents and the network ---- */

static void cut_power(struct sim *s)
{
    struct sim_host *h = draw_victim(s);
    ha_power_off(s, h, draw_duration(s));
}

/* Depending on its firmware, a host in standby boots when the power returns. */
static void cut_all_power(struct sim *s)
{
    for (int i = 0; i < s->n_hosts; i++) {
        ha_power_off(s, &s->hosts[i], all_between(s, 10000, 40000));
        if (all_percent(s, 50))
            days_boot(s, i);
    }
}

static void hang_host(struct sim *s)
{
    struct sim_host *h = draw_victim(s);
    ha_hang(s, h, draw_duration(s));
}

static void switch_host_on(struct sim *s)
{
    days_boot(s, all_draw(s, s->n_hosts));
}

static void stop_agent(struct sim *s)
{
    struct sim_host *h = draw_victim(s);
    agent_crash(s, h, draw_duration(s));
}

static void restart_leader(struct sim *s)
{
    if (s->agreement.leader >= 0)
        agent_crash(s, &s->hosts[s->agreement.leader], all_between(s, 3000, 20000));
}

static void restart_all_agents(struct sim *s)
{
    for (int i = 0; i < s->n_hosts; i++)
        agent_crash(s, &s->hosts[i], all_between(s, 3000, 8000));
}

static void stop_libvirt(struct sim *s)
{
    struct sim_host *h = draw_victim(s);
    msec until = s->now + draw_duration(s);
    SIM_TRACE(s, "%s: libvirt stops for %lld ms", h->name, (long long)(until - s->now));
    if (h->libvirt_down_until <= s->now) /* it may have returned since the last step */
        s->all->hosts[h->index].ready_at = s->now;
    h->libvirt_down_until = MAX(h->libvirt_down_until, until);
}

static void isolate_host(struct sim *s)
{
    struct sim_host *h = draw_victim(s);
    msec duration = draw_duration(s);
    SIM_TRACE(s, "%s is isolated for %lld ms", h->name, (long long)duration);
    ha_isolate(s, h->index, duration);
}

static void separate_rooms(struct sim *s)
{
    msec until = s->now + all_between(s, 5000, 2 * ALL_MINUTE_MS);
    SIM_TRACE(s, "the rooms are separated for %lld ms", (long long)(until - s->now));
    for (int a = 0; a < s->n_hosts; a++)
        for (int b = 0; b < s->n_hosts; b++)
            if (all_get_room(s, a) != all_get_room(s, b))
                network_cut(s->net, a, b, until);
}

static void break_bmc(struct sim *s)
{
    int host = all_draw(s, s->n_hosts);
    SIM_TRACE(s, "the BMC of %s fails", s->hosts[host].name);
    s->days->hosts[host].bmc = all_percent(s, 50) ? DAYS_BMC_REFUSES : DAYS_BMC_IGNORES;
}

static void break_migrations(struct sim *s)
{
    s->all->migrations_fail_until = s->now + all_between(s, 10000, 2 * ALL_MINUTE_MS);
}

static void break_cooling(struct sim *s)
{
    for (int i = 0; i < ALL_ROOMS; i++)
        if (s->all->rooms[i].rise > 0)
            return;
    int room = all_draw(s, ALL_ROOMS);
    SIM_TRACE(s, "room%d loses its cooling", room + 1);
    s->all->rooms[room].rise = all_between(s, 2000, 3000);
}

/* ---- guests ---- */

static void change_load(struct sim *s)
{
    milli most = all_percent(s, 60) ? 2800 : 500;
    SIM_TRACE(s, "each VM needs up to %lld millicores", (long long)most);
    for (int vm = 0; vm < s->n_vms; vm++)
        s->days->demand[vm] = all_between(s, most / 3, most);
}

void all_overload_running_hosts(struct sim *s)
{
    milli capacity = 0;
    int n_running = 0;
    for (int i = 0; i < s->n_hosts; i++) {
        n_running += all_count_vms(s, i);
        if (all_serves(s, i) && all_is_powered(s, i))
            capacity += DAYS_HOST_MILLICORES;
    }
    milli each =
        MIN(capacity * OVERLOAD_PERCENT / 100 / MAX(n_running, 1), (milli)s->vm_vcpus[0] * 1000);
    SIM_TRACE(s, "each VM needs %lld millicores", (long long)each);
    for (int vm = 0; vm < s->n_vms; vm++)
        s->days->demand[vm] = each;
}

/* The morning comes while some hosts are in standby. */
static void end_night(struct sim *s)
{
    for (int i = 0; i < s->n_hosts; i++) {
        if (s->hosts[i].asleep && !s->days->hosts[i].is_booting) {
            all_overload_running_hosts(s);
            return;
        }
    }
}

static void kill_vm(struct sim *s)
{
    ha_kill_vm(s, draw_vm(s));
}

static void panic_vm(struct sim *s)
{
    ha_panic_vm(s, draw_vm(s));
}

static void shut_vm_down(struct sim *s)
{
    ha_user_shuts_down(s, draw_vm(s));
}

/* Guests ignore the power button while they boot, or behind a locked screen. */
static void deafen_guests(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms; vm++)
        if (all_percent(s, 50))
            s->ha->vms[vm].deaf_until = s->now + sim_between(s, 10000, 3 * ALL_MINUTE_MS);
}

static void start_stopped_vms(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms && !state_cluster_is_shut_down(s->witness); vm++)
        if (s->ha->vms[vm].shut_down && !s->all->vms[vm].is_deleted && !s->all->vms[vm].is_spare)
            all_start_vm(s, vm);
}

/* Whatever has stopped the VM: a user, a drain, a crash or the failure of its host. */
static void start_vm_with_virsh(struct sim *s)
{
    int vm = draw_vm(s);
    if (!state_cluster_is_shut_down(s->witness) && !s->all->vms[vm].is_deleted &&
        !s->all->vms[vm].is_spare)
        all_start_vm(s, vm);
}

static void migrate_vm_with_virsh(struct sim *s)
{
    int vm = draw_vm(s), to = all_draw(s, s->n_hosts), from = ha_running_on(s, vm);
    /* The user keeps to the rules, and to the orders for the hosts. */
    if (vm < ALL_RULED_VMS || from < 0 || s->all->vms[vm].kind != KIND_SHARED_DISK)
        return;
    if (!all_is_well(s, from) || !all_is_well(s, to) || !all_serves(s, to) || !all_is_open(s, to))
        return;
    const struct all_work work = {vm, "user", PRIORITY_REQUEST, NULL};
    if (state_get_cluster_shutdown_or_start(s->witness) == NULL && all_can_take(s, &work, to))
        world_move_by_hand(s, vm, to);
}

static void delete_vm(struct sim *s)
{
    int vm = draw_vm(s), host = ha_running_on(s, vm);
    if (vm < ALL_RULED_VMS || host < 0 || s->hosts[host].libvirt_down_until > s->now)
        return;
    SIM_TRACE(s, "a user deletes %s", s->vm_names[vm]);
    world_abort_migration(s, vm);
    ha_user_shuts_down(s, vm);
    world_set(s, host, vm, (struct dom){0});
    s->all->vms[vm].is_deleted = true;
}

static void create_vm(struct sim *s)
{
    int vm = 0, host = all_draw(s, s->n_hosts);
    while (vm < s->n_vms && !s->all->vms[vm].is_unborn)
        vm++;
    if (vm == s->n_vms || !all_serves(s, host) || !all_is_well(s, host) || !all_is_open(s, host))
        return;
    if (state_get_cluster_shutdown_or_start(s->witness) != NULL)
        return;
    SIM_TRACE(s, "a user creates %s", s->vm_names[vm]);
    world_set(
        s, host, vm,
        (struct dom){.present = true, .persistent = true, .state = SKEIN__VM_STATE__VM_STOPPED});
    ha_user_starts(s, host, vm);
}

/* ---- drawing ---- */

static const struct {
    enum all_feature feature;
    int weight;
    void (*inject)(struct sim *s);
} faults[] = {
    {WITH_HOST_FAULTS, 7, cut_power},
    {WITH_HOST_FAULTS, 1, cut_all_power},
    {WITH_HOST_FAULTS, 1, hang_host},
    {WITH_STANDBY, 5, switch_host_on},
    {WITH_STANDBY, 2, all_switch_host_off},
    {WITH_REMOVALS, 8, all_remove_host},
    {WITH_REMOVALS, 14, all_add_removed_host},
    {WITH_AGENT_FAULTS, 3, stop_agent},
    {WITH_AGENT_FAULTS, 2, restart_leader},
    {WITH_AGENT_FAULTS, 3, restart_all_agents},
    {WITH_AGENT_FAULTS, 7, stop_libvirt},
    {WITH_PARTITIONS, 4, isolate_host},
    {WITH_PARTITIONS, 1, separate_rooms},
    {WITH_JOB_FAULTS, 6, break_bmc},
    {WITH_JOB_FAULTS, 6, break_migrations},
    {WITH_ROOMS, 30, break_cooling},
    {WITH_LOAD, 7, change_load},
    {WITH_LOAD, 40, end_night},
    {WITH_GUESTS, 6, kill_vm},
    {WITH_GUESTS, 3, panic_vm},
    {WITH_GUESTS, 3, shut_vm_down},
    {WITH_GUESTS, 5, deafen_guests},
    {WITH_GUESTS, 5, start_stopped_vms},
    {WITH_GUESTS, 3, delete_vm},
    {WITH_GUESTS, 8, start_vm_with_virsh},
    {WITH_GUESTS, 8, migrate_vm_with_virsh},
    {WITH_VM_KINDS, 4, create_vm},
    {WITH_VM_KINDS, 3, delete_vm},
    {WITH_BURSTS, 25, all_draw_burst},
};

void all_draw_fault(struct sim *s)
{
    bool is_busy = draw_live_action(s) != NULL || s->all->scripts != 0;
    int lot = all_draw(s, is_busy ? BUSY_WEIGHT : CALM_WEIGHT);
    for (size_t i = 0; i < ARRAY_SIZE(faults) && lot >= 0; i++) {
        lot -= faults[i].weight;
        if (lot < 0 && s->all->has[faults[i].feature])
            faults[i].inject(s);
    }
}

void all_heal(struct sim *s)
{
    faults_end(s);
    s->all->migrations_fail_until = 0;
    for (int i = 0; i < s->n_hosts; i++) {
        s->hosts[i].hung_until = 0;
        if (s->ha->hosts[i].off && all_stays_off(s, i))
            s->hosts[i].power_until = s->hosts[i].libvirt_down_until = HA_FOR_GOOD;
        s->days->hosts[i].bmc = DAYS_BMC_WORKS;
        all_get_room(s, i)->rise = 0;
    }
    days_set_idle(s);
}
