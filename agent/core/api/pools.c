#include "agent/core/api/pools.h"

#include "agent/core/fleet/reports.h"
#include "agent/core/storage/pool_usage.h"
#include "planner/core/model/pool_fault.h"
#include "proto/base/texts.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

/* Only the leader has current reports from other hosts. */
static bool is_current(const struct api_context *c, const struct view_host *host)
{
    if (host->capability == NULL)
        return false;
    if (strcmp(host->name, c->step->conf->host) == 0)
        return true;
    return api_leads(c) && reports_are_recent(host, c->step);
}

/* ---- health: one finding of each kind for a host ---- */

static void check_faults(const struct view_host *host, json_t *health)
{
    _cleanup_(buf_done) struct buf text = {0};
    size_t n = 0;
    for (size_t i = 0; i < host->capability->n_offers; i++) {
        struct pool_fault fault;
        if (!pool_fault_parse(host->capability->offers[i], &fault))
            continue;
        buf_addf(&text, "%sstorage pool %s on %s takes no disks: %s", n > 0 ? "; " : "", fault.pool,
                 host->name, fault.text);
        n++;
    }
    if (n == 0)
        return;
    api_add_finding(health, CHECK_POOL_UNUSABLE, host->name, api_text(text.data));
    health_set_extent(health, n);
}

/* Returns the host's instance of another host's shared pool, or NULL. */
static const Skein__Pool *find_shared(const struct view_host *host, const Skein__Pool *pool)
{
    const Skein__HostCapability *cap = host->capability;
    const Skein__Pool *namesake =
        FIND_POINTER_BY_TEXT(cap->storage, cap->n_storage, name, pool->name);
    return namesake != NULL && text_is(namesake->mount, pool->mount) ? namesake : NULL;
}

/* Returns false for a shared pool that an earlier host stands for. */
static bool sum_usage(const struct api_context *c, const struct view_host *host,
                      const Skein__Pool *pool, struct pool_usage *ret)
{
    if (pool->mount == NULL) {
        pool_usage_add_vms(ret, host->capability, pool, host->vms, host->n_vms);
        return true;
    }
    bool has_begun = false;
    FOR_EACH_VIEW_HOST (other, c->view) {
        const Skein__Pool *same = is_current(c, other) ? find_shared(other, pool) : NULL;
        if (same == NULL)
            continue;
        has_begun = has_begun || other == host;
        if (!has_begun && pool_usage_is_short(same))
            return false;
        pool_usage_add_vms(ret, other->capability, same, other->vms, other->n_vms);
    }
    return true;
}

static void add_size(struct buf *text, const char *before, int64_t mib)
{
    if (mib < 1024)
        buf_addf(text, "%s%lld MiB", before, (long long)mib);
    else
        buf_addf(text, "%s%.1f GiB", before, (double)mib / 1024);
}

static void describe_space(struct buf *text, const char *host, const Skein__Pool *pool,
                           const struct pool_usage *usage)
{
    buf_addf(text, "%sstorage pool %s on %s", pool->shared ? "shared " : "", pool->name, host);
    add_size(text, " has only ", sat_signed(pool->free_mib));
    add_size(text, " of ", sat_signed(pool->total_mib));
    buf_adds(text, " free");
    if (usage->growth_mib > 0)
        add_size(text, ", and its thin disks can grow by ", usage->growth_mib);
}

static void check_space(const struct api_context *c, const struct view_host *host, json_t *health)
{
    _cleanup_(buf_done) struct buf text = {0};
    size_t extent = 0;
    for (size_t i = 0; i < host->capability->n_storage; i++) {
        const Skein__Pool *pool = host->capability->storage[i];
        struct pool_usage usage = {0};
        if (pool->name == NULL || !pool_usage_is_short(pool))
            continue;
        if (!sum_usage(c, host, pool, &usage))
            continue;
        enum pool_fill fill = pool_usage_judge(pool, &usage);
        if (fill == POOL_FILL_OK)
            continue;
        if (text.len > 0)
            buf_adds(&text, "; ");
        describe_space(&text, host->name, pool, &usage);
        extent += fill;
    }
    if (extent == 0)
        return;
    api_add_finding(health, CHECK_POOL_FILLING, host->name, api_text(text.data));
    health_set_extent(health, extent);
}

void api_check_pools(const struct api_context *c, json_t *health)
{
    FOR_EACH_VIEW_HOST (host, c->view) {
        if (!is_current(c, host))
            continue;
        check_faults(host, health);
        check_space(c, host, health);
    }
}

/* ---- the VM list ---- */

static json_t *disk_json(const Skein__DiskImage *disk, const Skein__Pool *pool)
{
    struct pool_usage size = {0};
    pool_usage_add_disk(&size, disk);
    json_t *o = json_object();
    json_put_string(o, "target", disk->target);
    json_put_string(o, "path", disk->path);
    json_put_integer(o, "capacity_mib", size.capacity_mib);
    json_put_integer(o, "allocated_mib", size.allocated_mib);
    if (pool != NULL)
        json_put_string(o, "pool", pool->name);
    if (pool != NULL && pool->has_free_mib)
        json_put_integer(o, "pool_free_mib", sat_signed(pool->free_mib));
    return o;
}

static void add_disks(const Skein__HostCapability *host, const Skein__VmDetail *vm, json_t *o)
{
    _cleanup_json_ json_t *disks = json_array();
    struct pool_usage sum = {0};
    int64_t least_free = INT64_MAX;
    for (size_t i = 0; i < vm->n_disks; i++) {
        if (!pool_usage_counts(vm->disks[i]))
            continue;
        const Skein__Pool *pool = pool_usage_find_pool(host, vm->disks[i]);
        pool_usage_add_disk(&sum, vm->disks[i]);
        json_array_append_new(disks, disk_json(vm->disks[i], pool));
        if (pool != NULL && pool->has_free_mib)
            least_free = MIN(least_free, sat_signed(pool->free_mib));
    }
    if (json_array_size(disks) == 0)
        return;
    json_object_set(o, "disk_images", disks);
    json_put_integer(o, "disk_capacity_mib", sum.capacity_mib);
    json_put_integer(o, "disk_allocated_mib", sum.allocated_mib);
    if (least_free != INT64_MAX)
        json_put_integer(o, "pool_free_mib", least_free);
}

void api_add_vm_disks(const struct api_context *c, json_t *vms)
{
    JSON_EACH (o, vms) {
        const struct view_host *host = view_find(c->view, text_of(o, "host"));
        const Skein__VmDetail *vm;
        if (reports_recall_vm(host, text_of(o, "uuid"), &vm) == TRI_YES && host->capability != NULL)
            add_disks(host->capability, vm, o);
    }
}
