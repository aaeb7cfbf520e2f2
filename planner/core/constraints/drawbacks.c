#include "planner/core/constraints/drawbacks.h"

#include "planner/core/constraints/fit_files.h"
#include "planner/core/constraints/fit_network.h"
#include "planner/core/constraints/passthrough.h"
#include "planner/core/model/cpu_list.h"
#include "planner/core/model/libvirt_hook.h"
#include "planner/core/model/network.h"
#include "proto/base/format.h"
#include "proto/base/texts.h"
#include "proto/base/units.h"
#include "proto/base/util.h"

/* A missing hook can cut a guest off, whereas a failed migration only costs time. */
enum {
    RANK_HOOK_DIFFERS = 1,
    RANK_CPU_BEHAVIOUR = 1,
    RANK_POOL_OVERCOMMITTED = 1,
    RANK_POOL_TIGHT = 2, /* see TIGHT_POOL_FACTOR */
    RANK_FAILURE = 2,    /* for each one, so that a drain tries all hosts in turn */
    RANK_SHARED_CPU = 3,
    RANK_DOUBT = 3,
    RANK_FORWARDING_DELAY = 4,
    RANK_HOOK_MISSING = 5,
    FAILURES_COUNTED = 8
};

/* A pool is tight if its thin disks can grow by this many times its usable space. Few guests fill
 * their disks, so a pool that is only a little overcommitted is much safer. */
#define TIGHT_POOL_FACTOR 4

struct review {
    const struct model *m;
    const struct model_vm *vm;
    const struct model_host *from, *to;
    bool must_leave;
    drawback_found found; /* NULL: only the rank is needed */
    void *arg;
    int rank;
};

__attribute__((format(printf, 4, 5))) static void add(struct review *r, int rank,
                                                      enum fit_code code, const char *fmt, ...)
{
    r->rank += rank;
    if (r->found == NULL)
        return;
    char text[4 * FIT_TEXT_MAX]; /* three names fit, so that no character is cut in half */
    FORMAT_ARGS(text, sizeof text, fmt);
    r->found(r->arg, code, text);
}

/* A script often contains its host's name or address, so a VM that could stay ignores that. */
static void review_hooks(struct review *r)
{
    for (int i = 0; i < r->from->hooks.n && r->to->hooks.known && r->must_leave; i++) {
        const char *hook = r->from->hooks.items[i];
        int length = libvirt_hook_get_name_length(hook);
        if (libvirt_hook_is_missing(r->to, hook))
            add(r, RANK_HOOK_MISSING, FIT_HOOKS_DIFFER, "%s lacks the libvirt hook %.*s of %s",
                r->to->name, length, hook, r->from->name);
        else if (!model_list_has(&r->to->hooks, hook))
            add(r, RANK_HOOK_DIFFERS, FIT_HOOKS_DIFFER,
                "the libvirt hook %.*s differs between %s and %s", length, hook, r->from->name,
                r->to->name);
    }
}

/* Returns a CPU that is dedicated to both VMs, or a negative number. */
static long find_contested_cpu(const struct model_vm *vm, const struct model_vm *other)
{
    if (other->id == vm->id || !vm_takes_resources(other))
        return -1;
    return cpu_list_find_common(other->dedicated_cpus, vm->dedicated_cpus);
}

/* Counts the VMs that share the VM's dedicated CPUs on its own host, up to the limit. */
static int count_rivals(const struct model *m, const struct model_vm *vm, int limit)
{
    const struct model_host *host = &m->hosts[vm->host];
    int n = 0;
    for (int i = 0; i < host->n_vms && n < limit; i++)
        n += find_contested_cpu(vm, &m->vms[host->vms[i]]) >= 0;
    return n;
}

/* VMs from one template have the same pins, which then dedicate nothing. A single pair does not
 * show that, because a drain may have brought it together as a last resort. */
static bool is_sharing_usual(const struct review *r, const struct model_vm *other)
{
    int rivals = count_rivals(r->m, r->vm, 2);
    return rivals == 2 || (rivals == 1 && count_rivals(r->m, other, 1) == 1);
}

static void review_pins(struct review *r)
{
    for (int i = 0; r->vm->dedicated_cpus != NULL && i < r->to->n_vms; i++) {
        const struct model_vm *other = &r->m->vms[r->to->vms[i]];
        long cpu = find_contested_cpu(r->vm, other);
        if (cpu < 0 || (!r->must_leave && is_sharing_usual(r, other)))
            continue;
        add(r, RANK_SHARED_CPU, FIT_PINNING,
            "CPU %ld of host %s is dedicated to VM %s, and this VM is pinned to the same CPU", cpu,
            r->to->name, vm_label(other));
        return;
    }
}

static void review_bridges(struct review *r)
{
    for (int i = 0; i < r->vm->networks.n && r->vm->state == VM_RUNNING; i++) {
        const struct model_network *network = network_find(r->to, r->vm->networks.items[i]);
        if (network == NULL || network->blocked_s <= NETWORK_BLOCKED_TOLERATED_S)
            continue;
        add(r, RANK_FORWARDING_DELAY, FIT_FORWARDING_DELAY,
            "spanning tree (STP) on network %s of %s keeps an arriving guest unreachable for up to "
            "%d s",
            network->name, r->to->name, (int)network->blocked_s);
        return;
    }
}

static bool are_different(const char *a, const char *b)
{
    return a != NULL && b != NULL && a != b; /* interned */
}

/* An older version is refused (passthrough.h). A newer one has all of the CPU's features, but they
 * do not show every difference. */
static void review_passthrough(struct review *r)
{
    if (!passthrough_applies(r->vm) || !vm_can_migrate_live(r->vm))
        return;
    bool has_other_qemu = are_different(r->from->qemu, r->to->qemu);
    if (has_other_qemu ||
        are_different(passthrough_find_microcode(r->from), passthrough_find_microcode(r->to)))
        add(r, RANK_CPU_BEHAVIOUR, FIT_CPU_MODEL,
            "%s and %s have different %s versions, which can crash a guest that has its host's CPU "
            "(host-passthrough)",
            r->from->name, r->to->name, has_other_qemu ? "QEMU" : "microcode");
}

static void review_failures(struct review *r)
{
    int64_t n = r->to->failed_arrivals;
    if (n > 0 && r->must_leave)
        add(r, RANK_FAILURE * (int)MIN(n, (int64_t)FAILURES_COUNTED), FIT_MAY_NOT_RECEIVE,
            "the last migration of any VM to %s failed", r->to->name);
}

static int64_t growth_in_directory_mib(const struct model_vm *vm, const char *directory)
{
    int64_t mib = 0;
    for (const struct model_file *file = vm->files; file < vm->files + vm->n_files; file++)
        if (file->directory == directory && file->growth_mib > 0)
            mib = sat_add(mib, file->growth_mib);
    return mib;
}

/* Compares the space that the copies leave in the file's pool with the growth of all disks in it.
 * Returns true if that is a drawback. */
static bool review_pool(struct review *r, const struct model_file *file)
{
    const struct model_storage *pool = fit_files_find_pool(file, r->to);
    if (pool == NULL || pool->free_mib == QUANTITY_UNKNOWN)
        return false;
    int64_t left = fit_pool_usable_mib(pool);
    int64_t growth = growth_in_directory_mib(r->vm, file->directory);
    for (int i = 0; i < r->vm->n_files; i++)
        if (r->vm->files[i].directory == file->directory)
            left = MAX(sat_sub(left, r->vm->files[i].mib), (int64_t)0);
    for (int i = 0; i < r->to->n_vms; i++)
        growth =
            sat_add(growth, growth_in_directory_mib(&r->m->vms[r->to->vms[i]], file->directory));
    if (growth <= left)
        return false;
    add(r, growth / TIGHT_POOL_FACTOR >= left ? RANK_POOL_TIGHT : RANK_POOL_OVERCOMMITTED,
        FIT_STORAGE_SPACE,
        "the thin disks in pool %s on %s can grow by more than its free space after the copy",
        pool->name, r->to->name);
    return true;
}

/* Only a plan that may overcommit a pool (lower_pools.h) gets this far. */
static void review_growth(struct review *r)
{
    for (int i = 0; i < r->vm->n_files && r->must_leave; i++)
        if (r->vm->files[i].read_only != TRI_YES && review_pool(r, &r->vm->files[i]))
            return;
}

static int review(struct review r)
{
    if (r.vm->host == MODEL_NONE || r.to == &r.m->hosts[r.vm->host])
        return 0;
    r.from = &r.m->hosts[r.vm->host];
    bool is_migration = !fit_network_source_is_absent(r.from);
    if (is_migration)
        review_failures(&r);
    if (r.vm->carried) /* a manager connects, wires and pins its VMs itself */
        return r.rank;
    if (is_migration && r.to->may_not_receive != NULL)
        add(&r, RANK_DOUBT, FIT_MAY_NOT_RECEIVE, "migrations to %s may fail: %s", r.to->name,
            r.to->may_not_receive);
    if (is_migration) {
        review_bridges(&r);
        review_passthrough(&r);
    }
    review_hooks(&r);
    review_pins(&r);
    review_growth(&r);
    return r.rank;
}

int drawbacks_rank(const struct model *m, int vm, int host, bool must_leave)
{
    return review((struct review){
        .m = m, .vm = &m->vms[vm], .to = &m->hosts[host], .must_leave = must_leave});
}

int drawbacks_rank_growth(const struct model *m, int vm, int host)
{
    struct review r = {.m = m, .vm = &m->vms[vm], .to = &m->hosts[host], .must_leave = true};
    if (r.vm->host != host)
        review_growth(&r);
    return r.rank;
}

void drawbacks_list(const struct model *m, int vm, int host, drawback_found found, void *arg)
{
    review((struct review){.m = m,
                           .vm = &m->vms[vm],
                           .to = &m->hosts[host],
                           .must_leave = true,
                           .found = found,
                           .arg = arg});
}

static void refuse(void *ret, enum fit_code code, const char *text)
{
    fit_refuse(ret, code, "%s", text);
}

enum fit_code drawbacks_check_optional_move(const struct model *m, int vm, int host,
                                            struct fit_refusal *ret)
{
    struct fit_refusal why = {.code = FIT_OK};
    review((struct review){
        .m = m, .vm = &m->vms[vm], .to = &m->hosts[host], .found = refuse, .arg = &why});
    if (ret != NULL && why.code != FIT_OK)
        *ret = why;
    return why.code;
}

static bool has_mixed_versions(const struct model *m)
{
    const char *qemu = NULL, *microcode = NULL;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        const char *own = passthrough_find_microcode(h);
        if (are_different(qemu, h->qemu) || are_different(microcode, own))
            return true;
        qemu = qemu != NULL ? qemu : h->qemu;
        microcode = microcode != NULL ? microcode : own;
    }
    return false;
}

bool drawbacks_are_possible(const struct model *m)
{
    int n_compared = has_mixed_versions(m) ? m->n_vms : 0;
    for (int v = 0; v < n_compared; v++)
        if (passthrough_applies(&m->vms[v]))
            return true;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++) {
        if (h->hooks.n > 0 || h->may_not_receive != NULL || h->failed_arrivals > 0)
            return true;
        for (int i = 0; i < h->n_connectivity; i++)
            if (h->connectivity[i].blocked_s > NETWORK_BLOCKED_TOLERATED_S)
                return true;
    }
    return false;
}
