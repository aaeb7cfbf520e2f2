/* replay_cloudsim.c - a replay's figures as CloudSim 3.0.3 counts them, so that they can stand
 * beside published ones. It follows PowerDatacenter, HostDynamicWorkload,
 * VmSchedulerTimeSharedOverSubscription and examples/power/Helper, also where they surprise:
 *
 * - Hosts are looked at with each sample and whenever a migration ends. What VMs ask for and get
 *   holds until the next look; power runs in a line from one look to the next.
 * - A host that gave nothing at the look before draws nothing.
 * - A VM that moves gets nine tenths on its source. Its destination is asked for all of it and
 *   gives a tenth, so it counts as overloaded meanwhile.
 * - A VM that asks for nothing at a look (two samples of 0 in a row) has "completed", and is gone
 *   for the rest of the day. */
#include "planner/trace/planetlab_model.h"
#include "planner/trace/replay_parts.h"

#define MOVING_GETS 0.9
#define ARRIVING_GETS 0.1

static double asked(const struct replay *r, int vm)
{
    return cloudsim_asked(r->t, vm, r->now);
}

static bool is_under_way(const struct fleet_act *a)
{
    return a->type == PLAN_MIGRATE && a->ends >= 0;
}

static double given(const struct replay *r, int vm, int host, double share)
{
    return cloudsim_given(host, asked(r, vm), share, r->hosts[host].look.wanted);
}

static void count_wanted(struct replay *r)
{
    for (int h = 0; h < r->t->n_hosts; h++)
        r->hosts[h].look = (struct fleet_look){0};
    for (int v = 0; v < r->t->n_vms; v++) {
        int h = r->vms[v].host;
        if (h >= 0)
            r->hosts[h].look.wanted += planetlab_capped(h, asked(r, v));
    }
    for (const struct fleet_act *a = r->acts; a < r->acts + r->n_acts; a++)
        if (is_under_way(a))
            r->hosts[a->to].look.wanted += planetlab_capped(a->to, asked(r, a->vm)) * ARRIVING_GETS;
}

/* Share each host out among its VMs, as things are now. */
static void look(struct replay *r)
{
    count_wanted(r);
    r->rates = (struct replay_totals){0};
    for (int v = 0; v < r->t->n_vms; v++) {
        const struct fleet_vm *vm = &r->vms[v];
        if (vm->host < 0)
            continue;
        double wants = asked(r, v), gets = given(r, v, vm->host, vm->moving ? MOVING_GETS : 1);
        r->hosts[vm->host].look.asked += wants;
        r->hosts[vm->host].look.given += vm->moving ? gets / MOVING_GETS : gets;
        r->rates.asked += wants / CLOUDSIM_CORE;
        *(vm->moving ? &r->rates.unmet_moving : &r->rates.unmet) += (wants - gets) / CLOUDSIM_CORE;
    }
    for (const struct fleet_act *a = r->acts; a < r->acts + r->n_acts; a++)
        if (is_under_way(a)) {
            r->hosts[a->to].look.asked += asked(r, a->vm);
            r->hosts[a->to].look.given += given(r, a->vm, a->to, ARRIVING_GETS);
        }
    for (int h = 0; h < r->t->n_hosts; h++) {
        const struct fleet_look *l = &r->hosts[h].look;
        r->rates.active_s += l->given > 0;
        r->rates.overloaded_s += l->given > 0 && l->given < l->asked;
    }
}

/* Half of the energy of the time between two looks is by the first, half by the second. */
static void add_half(struct replay *r, const bool *on, double seconds)
{
    for (int h = 0; h < r->t->n_hosts; h++)
        if (on[h])
            r->totals.joules += planetlab_watts(h, r->hosts[h].look.given) * seconds / 2;
}

void cloudsim_pass(struct replay *r, msec until)
{
    double seconds = (double)(until - r->now) / 1000;
    bool on[PLANETLAB_HOSTS];
    look(r);
    r->totals.asked += r->rates.asked * seconds;
    r->totals.unmet += r->rates.unmet * seconds;
    r->totals.unmet_moving += r->rates.unmet_moving * seconds;
    r->totals.active_s += r->rates.active_s * seconds;
    r->totals.overloaded_s += r->rates.overloaded_s * seconds;
    for (int h = 0; h < r->t->n_hosts; h++)
        on[h] = r->hosts[h].look.given > 0;
    add_half(r, on, seconds);
    r->now = until;
    look(r);
    add_half(r, on, seconds);
}

static bool is_to_move(const struct replay *r, int vm)
{
    return FIND_BY_VALUE(r->acts, r->n_acts, vm, vm) != NULL;
}

void cloudsim_end_idle(struct replay *r)
{
    for (int v = 0; v < r->t->n_vms; v++)
        if (r->vms[v].host >= 0 && asked(r, v) <= 0 && !is_to_move(r, v)) {
            r->vms[v].host = -1;
            r->vms[v].gone = true;
            r->totals.vms_gone++;
        }
}
