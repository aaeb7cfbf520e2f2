/* ha_shortage.c - a seed in which the remaining hosts cannot take all VMs. The real planner answers
 * the leader's check whether VMs would restart.
 *
 *   H13 No VM stays down while a less important VM of at least its size has been restarted.
 *   H14 A VM stays down after the failure of one host only if the check had predicted that a VM
 *       of this host would stay down. */
#include "proto/json_read.h"
#include "tests/sim/ha.h"

#define CHECKED_MS 30000 /* the leader has checked the cluster by then */
#define SETTLED_MS 120000

/* Each host has eight vCPUs and two VMs. All priorities differ. One size divides the other,
 * because the search does not always find a packing of other sizes that fills every host. */
void ha_shortage_make(struct sim *s)
{
    for (int vm = 0; vm < s->n_vms; vm++) {
        int other = (int)sim_between(s, 0, vm);
        s->vm_vcpus[vm] = sim_chance(s, 70000) ? 4 : 2;
        s->ha->vms[vm].priority = s->ha->vms[other].priority;
        s->ha->vms[other].priority = 10 * (unsigned)(vm + 1);
    }
}

void ha_shortage_predicted(struct sim *s, const json_t *shortfalls)
{
    for (int i = 0; i < s->n_hosts; i++)
        s->ha->hosts[i].is_at_risk =
            json_find_object_by_string(shortfalls, "host", s->hosts[i].name) != NULL;
}

static void check_priorities(struct sim *s, int down)
{
    const struct ha_sim_vm *vms = s->ha->vms;
    for (int vm = 0; vm < s->n_vms; vm++)
        if (vms[vm].restarts > 0 && vms[vm].priority < vms[down].priority &&
            s->vm_vcpus[vm] >= s->vm_vcpus[down])
            sim_fail(s, "invariant H13 is broken: %s is restarted, and %s stays down",
                     s->vm_names[vm], s->vm_names[down]);
}

/* One host fails, or all hosts lose power and one of them does not return. */
void ha_shortage_play(struct sim *s)
{
    bool is_power_cut = sim_chance(s, 50000);
    int dead = (int)sim_between(s, 0, s->n_hosts - 1);
    s->people.order = false;
    for (int vm = 0; vm < s->n_vms; vm++)
        SIM_TRACE(s, "%s has %u vCPUs and priority %u", s->vm_names[vm], s->vm_vcpus[vm],
                  s->ha->vms[vm].priority);
    sim_wait(s, CHECKED_MS);
    bool warned = s->ha->hosts[dead].is_at_risk;
    msec outage = sim_between(s, 10000, 30000);
    for (int i = 0; i < s->n_hosts; i++)
        if (i == dead || is_power_cut)
            ha_power_off(s, &s->hosts[i], i == dead ? HA_FOR_GOOD : outage);
    for (msec from = s->now; ha_first_down(s) >= 0 && s->now - from < SETTLED_MS && !s->failed;) {
        ha_confirm(s, dead);
        sim_wait(s, 3000);
    }
    for (int vm = 0; vm < s->n_vms; vm++) {
        if (ha_running_on(s, vm) >= 0)
            continue;
        s->counts->shortfalls++;
        check_priorities(s, vm);
        if (!is_power_cut && !warned)
            sim_fail(s, "invariant H14 is broken: %s stays down, and nobody was warned",
                     s->vm_names[vm]);
    }
    ha_power_on(s, &s->hosts[dead]);
    sim_wait(s, 5000);
}
