/* execution/bandwidth.c - shares a host's limit and a link's budget among migrations. */
#include "agent/core/execution/action.h"
#include "agent/core/storage/disk_check.h"
#include "planner/core/model/sites.h"

static bool sends_shaped_data(const struct action *a)
{
    return a->state == EXEC_RUNNING && a->progress.shaped && a->progress.total_mib > 0;
}

/* One for each copied disk, and one for the memory. The memory's share is unused during the disk
 * copy, which lets the other migration empty its socket sooner at the switchover. */
static uint32_t count_connections(const struct exec *e, const struct action *a,
                                  const struct step *s)
{
    const Skein__VmDetail *vm;
    uint32_t n = 1;
    if (action_recall_vm(e, a, s, &vm) != TRI_YES) /* a copy has at least one disk */
        return n + (a->move.how.storage != MIGRATE_STORAGE_NONE);
    for (size_t i = 0; i < vm->n_disks; i++)
        n += disk_is_copied(vm->disks[i], &a->move.how);
    return n;
}

/* A shaper gives each connection an equal share. QEMU must not send the memory faster than that,
 * because the excess would wait in the socket and prolong the downtime. Another migration counts
 * from its start, so that the lower limit is in force before its first data. */
static uint32_t planned_bandwidth(const struct exec *e, const struct action *a,
                                  const struct step *s)
{
    const struct migration_choice *how = &a->move.how;
    uint32_t connections = 1;
    for (size_t i = 0; sends_shaped_data(a) && i < e->n; i++) {
        const struct action *other = e->actions[i];
        if (other != a && other->state == EXEC_RUNNING &&
            other->move.how.link_mbps == how->link_mbps)
            connections += count_connections(e, other, s);
    }
    if (connections == 1)
        return how->bandwidth_mib_s;
    return MIN(how->bandwidth_mib_s, MAX(site_budget_mib_s(how->link_mbps) / connections, 1u));
}

bool bandwidth_update_share(const struct exec *e, struct action *a, const struct step *s)
{
    uint32_t limit = s->conf->limit_mib_s, planned = planned_bandwidth(e, a, s);
    uint32_t had = a->move.bandwidth_mib_s;
    if (limit > 0) {
        uint32_t n = exec_moved_by_hand(e, s);
        for (size_t i = 0; i < e->n; i++)
            n += e->actions[i]->type == PLAN_MIGRATE &&
                 (e->actions[i]->state == EXEC_RUNNING || e->actions[i]->state == EXEC_ADOPTED);
        uint32_t part = limit / MAX(n, 1u), excess = migration_multifd_excess_mib_s(&a->move.how);
        /* The disks are copied first, and keep the limit with which their copy started. */
        if (a->move.how.storage != MIGRATE_STORAGE_NONE && a->progress.iteration == 0)
            excess = 0;
        part = part > excess ? part - excess : 1;
        a->move.bandwidth_mib_s = planned == 0 ? part : MIN(planned, part);
    } else if (sends_shaped_data(a)) {
        a->move.bandwidth_mib_s = planned;
    }
    return a->move.bandwidth_mib_s != had;
}

void bandwidth_choose_initial(const struct exec *e, struct action *a, const struct step *s)
{
    /* The planner applies the same rule, but the limit may have changed since then. */
    if (!migration_can_keep_limit(&a->move.how, s->conf->limit_mib_s, s->conf->limit_outflow))
        a->move.how.zstd_level = 0;
    bandwidth_update_share(e, a, s);
}

/* When the data begins, libvirt replaces a share that was set in the meantime.
 * Between sites, libvirt starts with the limit for one disk. Once the disk copies run, a new limit
 * affects only the memory. It is set again when the memory starts, in case that call failed. */
bool bandwidth_must_be_set_again(const struct action *a, const struct step *s,
                                 const struct hv_progress *now)
{
    bool copies = a->move.how.between_sites && a->move.how.storage != MIGRATE_STORAGE_NONE;
    bool data_begins = a->progress.total_mib == 0 && now->total_mib > 0;
    bool memory_begins = a->progress.iteration == 0 && now->iteration > 0;
    return (data_begins && s->conf->limit_mib_s > 0) ||
           (copies && (memory_begins || (data_begins && now->shaped)));
}
