#include "planner/core/constraints/disk_writes.h"

#include "planner/core/model/kept_copies.h"
#include "planner/core/model/write_budget.h"
#include "proto/base/util.h"

static int64_t get_local_mib(const struct model *m, const struct model_vm *vm)
{
    if (vm->local_disk_mib <= 0 || vm->host == MODEL_NONE)
        return 0;
    return fit_has_local_disk(vm, &m->hosts[vm->host]) ? vm->local_disk_mib : 0;
}

int64_t disk_writes_get_mib(const struct model *m, int vm, int host)
{
    int64_t mib = get_local_mib(m, &m->vms[vm]);
    return mib > 0 ? MAX(mib - kept_copies_vm_mib(&m->vms[vm], &m->hosts[host]), (int64_t)0) : 0;
}

int64_t disk_writes_get_least_mib(const struct model *m, int vm)
{
    int64_t mib = get_local_mib(m, &m->vms[vm]);
    return mib > 0 ? MAX(mib - kept_copies_best_mib(&m->vms[vm]), (int64_t)0) : 0;
}

static int64_t get_room_mib(const struct model *m, int host)
{
    return write_budget_get_room_mib(m->limits.write_budget_gib, m->hosts[host].written_mib);
}

static long long to_gib(int64_t mib)
{
    return (MAX(mib, (int64_t)0) + 512) / 1024;
}

/* Suggests the budget that would cover the missing data on one host. */
static enum fit_code suggest_budget(const struct model *m, int64_t missing_mib,
                                    struct fit_refusal *ret)
{
    int64_t more = missing_mib / ((int64_t)WRITE_BUDGET_DAYS * 1024) + 1;
    long long gib = sat_add(m->limits.write_budget_gib, more);
    return fit_relax(ret, FIT_WRITE_BUDGET, NULL, QUANTITY_UNKNOWN, NULL,
                     "raise the budget (skein config set " WRITE_BUDGET_KEY " %lld)", gib);
}

enum fit_code disk_writes_check(const struct model *m, int host, int64_t mib,
                                struct fit_refusal *ret)
{
    int64_t room = get_room_mib(m, host);
    if (mib == 0 || mib <= room)
        return FIT_OK;
    fit_refuse(ret, FIT_WRITE_BUDGET,
               "%s would receive %lld GiB of disk data, but its write budget leaves %lld GiB",
               m->hosts[host].name, to_gib(mib), to_gib(room));
    return suggest_budget(m, mib - room, ret);
}

enum fit_code disk_writes_check_emptying(const struct model *m, int host, struct fit_refusal *ret)
{
    const struct model_host *h = &m->hosts[host];
    int64_t mib = 0, room = 0, n_others = 0;
    for (int i = 0; i < h->n_vms; i++)
        if (vm_takes_resources(&m->vms[h->vms[i]]))
            mib = sat_add(mib, disk_writes_get_least_mib(m, h->vms[i]));
    if (mib == 0)
        return FIT_OK;
    for (int other = 0; other < m->n_hosts && room < mib; other++) {
        if (other == host || m->hosts[other].state != HOST_UP)
            continue;
        room = sat_add(room, MAX(get_room_mib(m, other), (int64_t)0));
        n_others++;
    }
    if (room < mib && n_others > 0) {
        fit_refuse(ret, FIT_WRITE_BUDGET,
                   "emptying %s would write %lld GiB of disk data, but the write budgets of the "
                   "other hosts leave %lld GiB",
                   h->name, to_gib(mib), to_gib(room));
        return suggest_budget(m, (mib - room) / n_others, ret);
    }
    if (get_room_mib(m, host) > 0)
        return FIT_OK;
    fit_refuse(ret, FIT_WRITE_BUDGET,
               "%s has used up its write budget, so its VMs could not return when it wakes",
               h->name);
    return suggest_budget(m, -get_room_mib(m, host), ret);
}
