#include "agent/core/saving/local_disks.h"

#include "planner/core/constraints/copy_rule.h"
#include "planner/core/constraints/lower.h"
#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/standby_bound.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define SLOW_LINK_MBPS 1000 /* assumed for a host that reports no speed */
#define MEGABITS_PER_MIB 8.4

static int64_t sum_disk_mib(const struct model *m, const struct model_host *h)
{
    int64_t mib = 0;
    for (int i = 0; i < h->n_vms; i++)
        if (vm_takes_resources(&m->vms[h->vms[i]]))
            mib = sat_add(mib, known_or_zero(m->vms[h->vms[i]].local_disk_mib));
    return mib;
}

static double estimate_seconds(const struct model_host *h, int64_t mib)
{
    int64_t mbps = h->migration_mbps > 0 ? h->migration_mbps : h->interface_mbps;
    return (double)mib * MEGABITS_PER_MIB / (double)(mbps > 0 ? mbps : SLOW_LINK_MBPS);
}

bool power_local_disks_need_consent(const struct model *m)
{
    return m->storage_local == STORAGE_LOCAL_UNSET || m->storage_local == STORAGE_LOCAL_DRAIN;
}

json_t *power_local_disks_list(const struct model *m, const struct installation *how)
{
    if (m->n_hosts == 0 || !power_local_disks_need_consent(m))
        return NULL;
    _cleanup_(installed_draft_done) struct model after = installed_draft(m);
    after.storage_local = STORAGE_LOCAL_POWER;
    installed_assume(&after, how);
    if (standby_compute_bound(&after, 0, m->limits.n_plus) == 0)
        return NULL;

    _cleanup_json_ json_t *names = json_array();
    int64_t mib = 0;
    double seconds = 0;
    for (int h = 0; h < m->n_hosts; h++) {
        if (standby_find_obstacle(&after.hosts[h]) != STANDBY_POSSIBLE)
            continue;
        if (!sleeping_reserve_host_has_pinned_vm(m, h, NULL) ||
            sleeping_reserve_host_has_pinned_vm(&after, h, NULL))
            continue;
        json_array_append_new(names, json_string(after.hosts[h].name));
        mib = sat_add(mib, sum_disk_mib(m, &after.hosts[h]));
        seconds += estimate_seconds(&after.hosts[h], sum_disk_mib(m, &after.hosts[h]));
    }
    if (json_array_size(names) == 0)
        return NULL;
    return json_pack("{s:O, s:I, s:I}", "hosts", names, "gib",
                     (json_int_t)(sat_add(mib, 1023) / 1024), "seconds", (json_int_t)seconds + 1);
}

char *power_local_disks_describe(const json_t *disks)
{
    _cleanup_(freep) char *names = json_join(json_at(disks, "hosts"), ", ");
    long long minutes = (long long)(json_integer_at_path(disks, "seconds") + 59) / 60;
    return xasprintf("Emptying %s copies up to %lld GiB the first time, in about %lld minute%s.",
                     names, (long long)json_integer_at_path(disks, "gib"), minutes,
                     minutes == 1 ? "" : "s");
}

bool power_local_disks_are_copied(const struct model *m)
{
    for (int v = 0; v < m->n_vms; v++)
        if (vm_takes_resources(&m->vms[v]) && copy_rule_allows_copy_to_save_power(m, v))
            return true;
    return false;
}
