#include "planner/core/constraints/physical_memory.h"

#include <inttypes.h>

#include "planner/core/model/arrival_memory.h"
#include "proto/base/util.h"

struct pages {
    int64_t kib, count;
    uint64_t where; /* a node, or a mask of nodes */
};

/* "KIND:KIB WHERE COUNT", with WHERE in this base. */
static bool read_pages(const char *line, const char *kind, int base, struct pages *ret)
{
    size_t n = strlen(kind);
    char *end;
    if (strncmp(line, kind, n) != 0 || line[n] != ':')
        return false;
    ret->kib = strtoll(line + n + 1, &end, 10);
    ret->where = strtoull(end, &end, base);
    ret->count = strtoll(end, &end, 10);
    return *end == '\0' && ret->kib > 0 && ret->count >= 0;
}

enum fit_code physical_check_node_pages(const struct model_vm *vm, const struct model_host *h,
                                        const struct model_need *need, struct fit_refusal *ret)
{
    struct pages wanted, offered;
    int64_t available = 0;
    bool reported = false;
    if (vm->state == VM_STOPPED || !read_pages(need->offer, NEED_NODE_PAGES, 16, &wanted))
        return FIT_OK;
    for (int i = 0; i < h->offers.n; i++) {
        if (!read_pages(h->offers.items[i], OFFER_FREE_PAGES, 10, &offered) ||
            offered.kib != wanted.kib)
            continue;
        reported = true;
        if (offered.where < 64 && (wanted.where >> offered.where & 1) != 0)
            available = sat_add(available, offered.count);
    }
    if (!reported || available >= wanted.count)
        return FIT_OK;
    _cleanup_(buf_done) struct buf nodes = {0};
    buf_adds(&nodes, "");
    for (unsigned node = 0; node < 64; node++)
        if ((wanted.where >> node & 1) != 0)
            buf_addf(&nodes, "%s%u", nodes.len > 0 ? "," : "", node);
    fit_refuse(ret, FIT_HUGEPAGES,
               "%s needs %" PRId64 " huge pages of %" PRId64
               " KiB on NUMA node %s, but %s has %" PRId64 " free there",
               vm_label(vm), wanted.count, wanted.kib, nodes.data, h->name, available);
    return fit_relax(ret, FIT_HUGEPAGES, "hugepages", wanted.count - available, NULL,
                     "add %" PRId64 " huge pages on NUMA node %s of %s", wanted.count - available,
                     nodes.data, h->name);
}

/* INT64_MAX if the host does not overcommit, or its memory use is not known. */
static int64_t available_mib(const struct model_host *h)
{
    bool known = h->total_mib != QUANTITY_UNKNOWN && h->used_mib != QUANTITY_UNKNOWN;
    return known && h->memory_overcommit > 1000 ? MAX(h->total_mib - h->used_mib, 0) : INT64_MAX;
}

int64_t physical_memory_get_vm_resident_mib(const struct model_vm *vm)
{
    if (!vm_takes_resources(vm) || fit_hugepages(vm) > 0)
        return 0;
    return MAX(MIN(vm->memory_used_mib, vm->memory_mib), 0);
}

int64_t physical_memory_get_vm_arrival_mib(const struct model_vm *vm)
{
    if (!vm_takes_resources(vm) || fit_hugepages(vm) > 0)
        return 0;
    return arrival_memory_mib(physical_memory_get_vm_resident_mib(vm), vm->memory_growth_mib,
                              MAX(vm->memory_mib, 0));
}

/* The memory that is neither reserved for the host nor in a huge page pool. */
static int64_t unreserved_mib(const struct model_host *h)
{
    int64_t rest = sat_sub(h->total_mib, h->reserved_mib);
    for (int i = 0; i < h->n_hugepages; i++)
        rest =
            sat_sub(rest, sat_mul(MAX(h->hugepages[i].total, 0), h->hugepages[i].size_kib) / 1024);
    return rest;
}

int64_t physical_memory_get_host_capacity_mib(const struct model_host *h, int64_t resident_mib)
{
    if (available_mib(h) == INT64_MAX)
        return INT64_MAX;
    /* VMs that have already grown into the reserve may stay. */
    int64_t limit = MIN(MAX(unreserved_mib(h), resident_mib), h->total_mib);
    return MIN(sat_add(available_mib(h), resident_mib), limit);
}

enum fit_code physical_memory_set_shortage_refusal(const struct model_vm *vm,
                                                   const struct model_host *h, int64_t available,
                                                   struct fit_refusal *ret)
{
    int64_t used = physical_memory_get_vm_arrival_mib(vm);
    const char *verb = used > physical_memory_get_vm_resident_mib(vm) ? "would use" : "uses";
    fit_refuse(ret, FIT_MEMORY,
               "%s %s %" PRId64 " MiB of memory, but %s has only %" PRId64
               " MiB of physical memory available",
               vm_label(vm), verb, used, h->name, MAX(available, 0));
    return fit_relax(ret, FIT_MEMORY, "memory_mib", used - available, NULL,
                     "free %" PRId64 " MiB on %s", used - available, h->name);
}

enum fit_code physical_check_resident(const struct model_vm *vm, const struct model_host *h,
                                      struct fit_refusal *ret)
{
    if (physical_memory_get_vm_arrival_mib(vm) <= available_mib(h))
        return FIT_OK;
    return physical_memory_set_shortage_refusal(vm, h, available_mib(h), ret);
}

int64_t physical_least_available_mib(const struct model *m)
{
    int64_t least = INT64_MAX;
    for (int h = 0; h < m->n_hosts; h++)
        least = MIN(least, available_mib(&m->hosts[h]));
    return least;
}
