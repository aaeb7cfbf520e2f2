/* all_feasible.c - decides whether a VM can move, and whether some host can take it.
 *
 * The machines and the users' commands decide, not the planner. Each restriction names the page
 * that documents it. */
#include "agent/core/sites/sites.h"
#include "tests/sim/all_placement.h"
#include "tests/sim/all_told.h"

/* A host is fit up to 80 %. The margin covers the measurement. */
#define ROOMY_MILLICORES (DAYS_HOST_MILLICORES * 75 / 100)
#define MAKE_ROOM_BACKOFF_MS (10 * ALL_MINUTE_MS)

/* ---- the VM and its destination ---- */

/* docs/how-to/troubleshooting.md: Skein migrates neither copy of a VM that is active twice. */
static bool has_second_copy(const struct sim *s, int vm)
{
    for (int host = 0; host < s->n_hosts; host++)
        if (s->doms[host][vm].paused_by_user && ha_running_on(s, vm) >= 0)
            return true;
    return false;
}

/* docs/how-to/storage.md, "Local disks" */
static bool may_copy_disk(const struct sim *s, const char *class)
{
    const char *rule = settings_get(state_settings(s->witness), "storage.local");
    if (text_is(class, "restore"))
        return !text_is(rule, "stay");
    if (text_is(class, "drain"))
        return text_is(rule, "drain") || text_is(rule, "always");
    return text_is(rule, "always");
}

bool all_can_move_as(const struct sim *s, int vm, const char *class)
{
    if (has_second_copy(s, vm))
        return false;
    if (s->all->vms[vm].kind == KIND_LOCAL_DISK)
        return may_copy_disk(s, class);
    return s->all->vms[vm].kind == KIND_SHARED_DISK;
}

bool all_can_move(const struct sim *s, int vm)
{
    return all_can_move_as(s, vm, "drain");
}

/* docs/how-to/stop-skein.md: a keep rule, or a run-on rule with only this host. */
static bool is_pinned(const struct sim *s, int vm, int host)
{
    JSON_EACH (rule, s->all->rules) {
        const json_t *vms = json_at(rule, "vms"), *hosts = json_at(rule, "hosts");
        if (vms != NULL ? !json_list_contains(vms, s->uuids[vm]) : !s->ha->vms[vm].is_gold)
            continue;
        if (json_path_equals(rule, "type", "keep"))
            return true;
        if (json_path_equals(rule, "type", "run-on") && json_array_size(hosts) == 1 &&
            json_list_contains(hosts, s->hosts[host].name))
            return true;
    }
    return false;
}

/* A site drain may always copy disks (docs/how-to/storage.md). */
bool all_must_stay(const struct sim *s, int vm, int host)
{
    const char *copies = settings_get(state_settings(s->witness), "storage.local");
    if (s->all->vms[vm].kind == KIND_IMMOVABLE || is_pinned(s, vm, host))
        return true;
    if (s->all->vms[vm].kind != KIND_LOCAL_DISK || all_is_in_site_drain(s, host))
        return false;
    return copies == NULL || text_is(copies, "stay");
}

bool all_is_in_site_drain(const struct sim *s, int host)
{
    if (!all_is_remote(s, host))
        return false;
    _cleanup_json_ json_t *drains = sites_drains(s->witness, all_wall(s));
    return json_object_size(drains) > 0;
}

static bool is_restart(const struct all_work *work)
{
    return text_is(work->class, "recovery");
}

/* A user has named the destination. */
static bool is_request(const struct all_work *work)
{
    return work->plan != NULL && list_has_word("user rollback", ' ', work->class);
}

struct load {
    int n_vms;
    milli demand;
};

/* Returns the host's load without the work's own VM. */
static struct load project_load(const struct sim *s, const struct all_work *work, int host)
{
    struct load load = {all_count_vms(s, host), days_get_demand(s, host)};
    /* Open plans reserve capacity against work that is not more urgent. */
    FOR_EACH_PLAN (p, s->witness) {
        if (!all_plan_is_open(p) || all_get_priority(p->body) < work->priority)
            continue;
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            if (p == work->plan || plan_move_is_power(i->move) ||
                plan_action_ended(plan_item_state(i)))
                continue;
            int vm = sim_vm_index(s, i->move->uuid);
            if (vm == work->vm || !text_is(i->move->to, s->hosts[host].name))
                continue;
            /* A restart ignores a mere reservation (docs/concepts/placement.md, "Reservations"). */
            if (is_restart(work) && text_is(p->body->class, "thermal") && !plan_item_live(i))
                continue;
            load.n_vms++;
            load.demand += s->days->demand[vm];
        }
    }
    return load;
}

/* Necessary work also uses a busy host (docs/concepts/placement.md, "Fit destinations"). */
static bool has_cpu(const struct sim *s, const struct all_work *work, int host, milli added)
{
    if (work->priority >= PRIORITY_PROTECT || is_request(work))
        return true;
    return project_load(s, work, host).demand + added <= ROOMY_MILLICORES;
}

static bool has_capacity(const struct sim *s, const struct all_work *work, int host)
{
    return project_load(s, work, host).n_vms < ALL_VMS_PER_HOST &&
           has_cpu(s, work, host, s->days->demand[work->vm]);
}

/* docs/concepts/placement.md, "Fit destinations" */
static bool is_cool_enough(const struct sim *s, const struct all_work *work, int host)
{
    if (is_restart(work) || is_request(work))
        return true;
    struct all_room room = *all_get_room(s, host);
    if (work->priority == PRIORITY_EMERGENCY) /* it does not wait until past heat has settled */
        room.settling_ms = 0;
    return all_room_is_cool(&room);
}

/* A migration or a restart replaces an old definition (docs/reference/vm-inventory.md). */
static bool has_copy_in_the_way(const struct sim *s, int vm, int host)
{
    const struct dom *dom = &s->doms[host][vm];
    return dom->present && dom->state != SKEIN__VM_STATE__VM_STOPPED;
}

/* Judges everything but the host's power, its capacity and the placement rules. */
static bool is_suitable(const struct sim *s, const struct all_work *work, int host)
{
    if (all_is_witness(s, host) || !all_is_open(s, host) || has_copy_in_the_way(s, work->vm, host))
        return false;
    /* A site that is being drained is closed to policies (docs/concepts/sites.md). */
    if (!is_request(work) && !is_restart(work) && all_is_in_site_drain(s, host))
        return false;
    return is_cool_enough(s, work, host) && !all_gates_close_host(s, work->class, work->vm, host);
}

static bool fits(const struct sim *s, const struct all_work *work, int host)
{
    return is_suitable(s, work, host) && all_rules_allow(s, work->vm, host) &&
           has_capacity(s, work, host);
}

bool all_can_take(const struct sim *s, const struct all_work *work, int host)
{
    return all_is_well(s, host) && fits(s, work, host);
}

static bool has_unfinished_wake(const struct sim *s, int host)
{
    FOR_EACH_PLAN (p, s->witness)
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
            if (i->move->type == PLAN_WAKE && text_is(i->move->to, s->hosts[host].name) &&
                plan_item_state(i) != ALL_ACTION(SUCCEEDED))
                return true;
    return false;
}

/* Drains and restarts wake the hosts that they need (docs/concepts/power.md). Check P10 judges what
 * follows a wake-up that is slow or has failed. */
static bool can_wake_for(const struct sim *s, const struct all_work *work, int host)
{
    if (!s->hosts[host].asleep || !list_has_word("drain recovery", ' ', work->class))
        return false;
    const Skein__HostPower *record = state_power(s->witness, s->hosts[host].name);
    if (record == NULL || !record->asleep || record->proof_ms == 0 || all_is_removed(s, host))
        return false;
    if (s->days->hosts[host].is_booting)
        return false;
    if (s->days->hosts[host].bmc != DAYS_BMC_WORKS || all_is_frozen(s))
        return false;
    return all_room_is_cool(all_get_room(s, host)) && !has_unfinished_wake(s, host);
}

/* Work waits for a booting host that can serve it, rather than for the boot of a further one. */
static bool awaits_boot(const struct sim *s, const struct all_work *work, int source)
{
    for (int i = 0; i < s->n_hosts; i++) {
        if (!s->days->hosts[i].is_booting || all_is_remote(s, i) != all_is_remote(s, source))
            continue;
        if (fits(s, work, i))
            return true;
    }
    return false;
}

static bool is_available(const struct sim *s, const struct all_work *work, int source, int host)
{
    if (all_is_remote(s, host) != all_is_remote(s, source))
        return false;
    if (all_is_well(s, host))
        return true;
    return can_wake_for(s, work, host) && !awaits_boot(s, work, source);
}

/* ---- several VMs together ---- */

/* Judges everything but the placement rules and the memory, which other VMs can free. */
static uint64_t list_destinations(const struct sim *s, const struct all_work *work, int source)
{
    uint64_t hosts = 0;
    for (int i = 0; i < s->n_hosts; i++)
        if (is_available(s, work, source, i) && is_suitable(s, work, i) &&
            has_cpu(s, work, i, s->days->demand[work->vm]))
            hosts |= ALL_BIT(i);
    return hosts;
}

/* docs/concepts/policies.md, "Manual placement". No plan has a result for a virsh migration. */
static bool was_moved_by_hand(const struct sim *s, int vm)
{
    msec age = s->now - s->vm_moved_at[vm], last;
    if (s->vm_moved_at[vm] == 0 || age > DAYS_HOUR_MS)
        return false;
    msec since = all_wall(s) - age - ALL_NOTICED_MS;
    return all_count_results(s, vm, ALL_ACTION(SUCCEEDED), since, &last) == 0;
}

static bool has_open_plan_of(const struct sim *s, const char *classes)
{
    FOR_EACH_PLAN (p, s->witness)
        if (all_plan_is_open(p) && list_has_word(classes, ' ', p->body->class))
            return true;
    return false;
}

/* Drains, evacuations and restarts move other VMs to make room, unless those are held
 * (docs/reference/shipped-policies.md, docs/concepts/high-availability.md). */
static bool may_make_room(const struct sim *s, const struct all_work *work, int vm)
{
    if (!list_has_word("drain thermal recovery", ' ', work->class))
        return false;
    if (all_may_be_held(s, vm) || was_moved_by_hand(s, vm))
        return false;
    /* The policy's cooldown applies, which doubles with each of a VM's recent migrations. */
    if (text_is(work->class, "thermal"))
        return s->vm_moved_at[vm] == 0;
    if (!is_restart(work))
        return true;
    /* An open plan may be making room already. */
    if (has_open_plan_of(s, "recovery make-room"))
        return false;
    msec failed_at = s->all->vms[vm].failed_at;
    if (failed_at != 0 && s->now - failed_at < MAKE_ROOM_BACKOFF_MS)
        return false;
    return s->all->vms[vm].kind == KIND_SHARED_DISK;
}

/* For the running VMs. Those on the source may move as part of the work itself. */
static void offer_destinations(const struct sim *s, const struct all_work *work, int source,
                               struct all_problem *p)
{
    const char *class = is_restart(work) ? "make-room" : work->class;
    for (int vm = 0; vm < s->n_vms; vm++) {
        const struct all_work part = {vm, class, work->priority, NULL};
        int host = ha_running_on(s, vm);
        if (host < 0 || (p->unsettled & ALL_BIT(vm)) || !all_can_move(s, vm))
            continue;
        if ((host != source || is_restart(work)) && !may_make_room(s, work, vm))
            continue;
        if (!all_may_migrate(s, &part))
            continue;
        p->destinations[vm] = list_destinations(s, &part, host);
        for (int i = 0; is_restart(work) && i < s->n_hosts; i++)
            if (!all_room_is_cool(all_get_room(s, i)))
                p->destinations[vm] &= ~ALL_BIT(i);
    }
}

/* docs/concepts/high-availability.md: the VMs of an affinity rule restart together, and a VM waits
 * for the one that it depends on. Returns false if that one is not going to run. */
static bool add_companions(const struct sim *s, const struct all_work *work, int source,
                           struct all_problem *p)
{
    for (int pass = 0; pass < p->n_rules; pass++) {
        for (const struct all_rule *rule = p->rules; rule < p->rules + p->n_rules; rule++) {
            uint64_t leading = rule->dependent != 0 ? rule->dependent : rule->vms;
            if (rule->type != ALL_RULE_TOGETHER || !(leading & p->homeless))
                continue;
            for (int vm = 0; vm < s->n_vms; vm++) {
                if (!(rule->vms & ~p->homeless & ALL_BIT(vm)) || ha_running_on(s, vm) >= 0)
                    continue;
                const struct all_work part = {vm, work->class, work->priority, NULL};
                if (all_awaits_restart(s, vm)) {
                    p->homeless |= ALL_BIT(vm);
                    p->destinations[vm] = list_destinations(s, &part, source);
                } else if (rule->dependent != 0) {
                    return false;
                }
            }
        }
    }
    return true;
}

/* The VMs have the same size, so moving other VMs helps only if rules are in the way. */
static bool fits_with_other_moves(const struct sim *s, const struct all_work *work, int source)
{
    struct all_problem p;
    if (json_array_size(s->all->rules) == 0 || !all_read_problem(s, 0, &p))
        return false;
    p.homeless = ALL_BIT(work->vm);
    uint64_t hosts = list_destinations(s, work, source);
    if (hosts == 0 || (p.unsettled & p.homeless))
        return false;
    offer_destinations(s, work, source, &p);
    p.destinations[work->vm] = hosts;
    if (is_restart(work) && !add_companions(s, work, source, &p))
        return false;
    return all_solve(&p, NULL);
}

bool all_has_destination(const struct sim *s, const struct all_work *work, int source)
{
    for (int i = 0; i < s->n_hosts; i++)
        if (is_available(s, work, source, i) && fits(s, work, i))
            return true;
    return fits_with_other_moves(s, work, source);
}

bool all_can_take_group(const struct sim *s, const struct all_work *work, int host)
{
    if (!all_rules_select(s, work->vm) || !all_is_well(s, host))
        return false;
    uint64_t planned = 0;
    for (int vm = 0; vm < s->n_vms; vm++) {
        const struct all_work part = {vm, work->class, work->priority, work->plan};
        const struct plan_item *i = all_find_open_action(s, work->plan, vm);
        if (i == NULL || !text_is(i->move->to, s->hosts[host].name))
            continue;
        if (all_may_migrate(s, &part) && is_suitable(s, &part, host) &&
            has_capacity(s, &part, host))
            planned |= ALL_BIT(vm);
    }
    struct all_problem p;
    if (!all_read_problem(s, planned, &p))
        return false;
    for (int vm = 0; vm < s->n_vms; vm++)
        p.destinations[vm] = planned & ALL_BIT(vm) ? ALL_BIT(host) : 0;
    p.homeless = ALL_BIT(work->vm);
    return all_solve(&p, NULL);
}

bool all_can_take_all(const struct sim *s, const struct all_work *work, uint64_t vms, int host)
{
    struct all_problem p;
    milli demand = 0;
    if (!all_is_well(s, host) || !all_read_problem(s, 0, &p) || (p.unsettled & vms))
        return false;
    for (int vm = 0; vm < s->n_vms; vm++) {
        const struct all_work part = {vm, work->class, work->priority, NULL};
        if (!(vms & ALL_BIT(vm)) || !is_suitable(s, &part, host))
            continue;
        p.destinations[vm] = ALL_BIT(host);
        demand += s->days->demand[vm];
    }
    p.homeless = vms;
    return has_cpu(s, work, host, demand) && all_solve(&p, NULL);
}

/* docs/how-to/rolling-updates.md, "Preview the rolling update" */
static bool is_stopped_for_update(const struct sim *s, int vm, int host)
{
    const struct all_work work = {vm, "drain", PRIORITY_PROTECT, NULL};
    const struct fallbacks *fallbacks = &state_roll_terms(s->witness)->fallbacks;
    const char *fallback = fallbacks->all;
    for (size_t i = 0; i < fallbacks->n; i++)
        if (text_is(fallbacks->vms[i].uuid, s->uuids[vm]))
            fallback = fallbacks->vms[i].what;
    return list_has_word("restart shutdown suspend", ' ', fallback) && all_must_stay(s, vm, host) &&
           all_may_migrate(s, &work);
}

bool all_can_empty(const struct sim *s, int host)
{
    const struct all_work work = {.class = "drain", .priority = PRIORITY_PROTECT};
    struct all_problem p;
    if (!all_read_problem(s, 0, &p))
        return false;
    offer_destinations(s, &work, host, &p);
    p.homeless = p.start.on[host];
    for (int vm = 0; vm < s->n_vms; vm++) {
        p.destinations[vm] &= ~ALL_BIT(host);
        /* Such a VM stops only after the migrations, so the rules still count it. */
        if ((p.homeless & ALL_BIT(vm)) && is_stopped_for_update(s, vm, host))
            p.homeless &= ~ALL_BIT(vm);
    }
    return all_solve(&p, NULL);
}

/* Only the capacity of the VMs' own site counts (docs/concepts/sites.md). */
static bool may_site_lack_reserve(const struct sim *s, bool is_remote, int host)
{
    const struct all_work work = {.class = "drain", .priority = PRIORITY_PROTECT};
    int n_failures = (int)state_roll_terms(s->witness)->n_plus, n_vms = 0;
    uint64_t hosts = 0;
    for (int i = 0; i < s->n_hosts; i++) {
        if (all_is_witness(s, i) || all_is_remote(s, i) != is_remote)
            continue;
        n_vms += all_count_vms(s, i);
        if (i == host || !all_is_open(s, i) || !all_room_is_cool(all_get_room(s, i)))
            continue;
        if (all_is_well(s, i) || can_wake_for(s, &work, i))
            hosts |= ALL_BIT(i);
    }
    bool is_own_site = all_is_remote(s, host) == is_remote;
    if (!is_own_site && n_vms == 0)
        return false;
    int n_survivors = all_count_bits(hosts) - n_failures;
    if (n_survivors <= 0 || n_vms > n_survivors * ALL_VMS_PER_HOST)
        return true;
    if (json_array_size(s->all->rules) == 0)
        return false;
    struct all_problem p;
    if (!all_read_problem(s, 0, &p))
        return true;
    if (!is_own_site)
        p.start.on[host] = 0; /* its VMs stay in their site */
    return !all_keeps_reserve(&p, host, hosts, n_failures);
}

/* docs/reference/cli.md, "skein roll start": the whole cluster must keep the reserve, so it binds
 * every drain while the update has a host out of service. */
bool all_roll_may_lack_reserve(const struct sim *s, int host)
{
    const Skein__Roll *roll = state_roll(s->witness);
    if (roll_is_over(roll) || state_roll_terms(s->witness)->n_plus == 0)
        return false;
    bool has_host_out =
        roll_count(roll, ROLL_STAGE(DRAINS)) + roll_count(roll, ROLL_STAGE(WORKS)) > 0;
    if (!has_host_out && roll_host(roll, s->hosts[host].name) == NULL)
        return false;
    return may_site_lack_reserve(s, false, host) || may_site_lack_reserve(s, true, host);
}
