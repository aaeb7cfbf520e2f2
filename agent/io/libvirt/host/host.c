#include "agent/io/libvirt/host/host.h"

#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agent/io/definition/networks.h"
#include "agent/io/host/network/links.h"
#include "agent/io/host/network/ovs.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/qemu_build.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/libvirt/host/pool_faults.h"
#include "agent/io/libvirt/host/pool_list.h"
#include "agent/io/libvirt/libvirt.h"
#include "agent/io/libvirt/storage/kept_space.h"
#include "agent/io/libvirt/vm/state.h"
#include "planner/core/constraints/physical_memory.h"
#include "planner/core/model/pool_fault.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/base/order.h"
#include "proto/base/tidy.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "proto/json_read.h"

#define CELLS_MAX 256
#define MOUNTS_MAX 64
#define NETWORKS_MAX 512
#define RECENT_SLOTS 32
#define RECENT_MS 5000

void host_capability_drop(Skein__HostCapability **p)
{
    skein__host_capability__free_unpacked(TAKE_PTR(*p), NULL);
}

/* ---- what stays ---- */

static char *version_text(unsigned long v)
{
    return xasprintf("%lu.%lu.%lu", v / 1000000, v / 1000 % 1000, v % 1000);
}

static void read_versions(virConnectPtr conn, Skein__HostCapability *cap)
{
    unsigned long version;
    if (virConnectGetVersion(conn, &version) == 0)
        cap->qemu = version_text(version);
    if (virConnectGetLibVersion(conn, &version) == 0)
        cap->libvirt = version_text(version);
}

/* host-model's <cpu> lists only what differs from its model: libvirt spells it out. */
static void read_cpu_features(virConnectPtr conn, const struct caps_xml *c, const char *type,
                              const char *cpu, Skein__HostCapability *cap)
{
    const char *cpus[] = {cpu};
    struct err err;
    _cleanup_(freep) char *full = virConnectBaselineHypervisorCPU(
        conn, c->emulator, c->arch, NULL, type, cpus, 1, VIR_CONNECT_BASELINE_CPU_EXPAND_FEATURES);
    if (full == NULL) {
        libvirt_error(&err, "cannot read the host's CPU features");
        log_debug("%s", err.msg);
    }
    if (cpu_xml_parse(full != NULL ? full : cpu, cap, &err) < 0)
        log_warn("%s", err.msg);
}

static void forget_models(Skein__HostCapability *cap)
{
    texts_free(TAKE_PTR(cap->usable_models), cap->n_usable_models);
    cap->n_usable_models = 0;
}

/* There are machines with a /dev/kvm that cannot run the simplest 64-bit model (nested in something
 * that is not quite a processor). Guests there are emulated: that is what counts then. */
static bool kvm_is_real(const char *domain_capabilities, const Skein__HostCapability *cap)
{
    if (strstr(domain_capabilities, ">qemu64<") == NULL && cap->n_usable_models > 0)
        return true; /* a QEMU that was built without this model */
    return strcmp(cap->arch, "x86_64") != 0 ||
           texts_contain_n(cap->usable_models, cap->n_usable_models, "qemu64");
}

/* Those who may only read are not told what QEMU makes of the processor, but what it is. */
static void read_cpu_itself(virConnectPtr conn, const struct caps_xml *c,
                            Skein__HostCapability *cap)
{
    const char *cpus[] = {c->cpu};
    struct err err;
    _cleanup_(freep) char *full =
        c->cpu != NULL
            ? virConnectBaselineCPU(conn, cpus, 1, VIR_CONNECT_BASELINE_CPU_EXPAND_FEATURES)
            : NULL;
    if (full != NULL && cpu_xml_parse(full, cap, &err) < 0)
        log_warn("%s", err.msg);
}

/* Drivers without domain capabilities state no models: then only equal models fit. */
static int read_domain_capabilities(virConnectPtr conn, const struct caps_xml *c,
                                    Skein__HostCapability *cap, struct err *err)
{
    static const char *const types[] = {"kvm", "qemu"};
    for (size_t i = c->kvm ? 0 : 1; i < ARRAY_SIZE(types); i++) {
        _cleanup_(freep) char *cpu = NULL;
        _cleanup_(freep) char *text =
            virConnectGetDomainCapabilities(conn, c->emulator, c->arch, NULL, types[i], 0);
        if (text == NULL && virGetLastErrorCode() == VIR_ERR_OPERATION_DENIED) {
            read_cpu_itself(conn, c, cap);
            return 0;
        }
        if (text == NULL)
            return virGetLastErrorCode() == VIR_ERR_NO_SUPPORT
                       ? 0
                       : libvirt_error(err, "cannot read the domain capabilities");
        if (domcaps_xml_parse(text, cap, &cpu, err) < 0)
            return -(int)err->code;
        if (i == 0 && !kvm_is_real(text, cap)) {
            forget_models(cap);
            continue;
        }
        if (cpu != NULL)
            read_cpu_features(conn, c, types[i], cpu, cap);
        break;
    }
    return 0;
}

int host_capability(virConnectPtr conn, bool is_local, Skein__HostCapability **ret, struct err *err)
{
    _cleanup_(freep) char *text = virConnectGetCapabilities(conn);
    if (text == NULL)
        return libvirt_error(err, "cannot read the host's capabilities");
    _cleanup_(host_capability_drop) Skein__HostCapability *cap =
        codec_new_message(&skein__host_capability__descriptor);
    struct caps_xml c = {0};
    uint32_t page_kib = (uint32_t)(sysconf(_SC_PAGESIZE) / 1024);
    int rc = caps_xml_parse(text, page_kib, cap, &c, err);
    if (rc == 0)
        rc = read_domain_capabilities(conn, &c, cap, err);
    if (rc == 0 && is_local && c.emulator != NULL)
        qemu_build_offer_features(c.emulator, cap);
    caps_xml_done(&c);
    if (rc < 0)
        return rc;
    read_versions(conn, cap);
    *ret = TAKE_PTR(cap);
    return 0;
}

/* ---- results that the checks of concurrent migrations share ---- */

static pthread_mutex_t recent_lock = PTHREAD_MUTEX_INITIALIZER;

static struct {
    char *key;
    Skein__HostCapability *cap;
    msec expires_at;
} recent[RECENT_SLOTS];

static bool recent_get(const char *key, Skein__HostCapability **ret)
{
    *ret = NULL;
    pthread_mutex_lock(&recent_lock);
    for (size_t i = 0; i < RECENT_SLOTS && *ret == NULL && key != NULL; i++)
        if (text_is(recent[i].key, key) && clock_mono() < recent[i].expires_at)
            *ret = CODEC_COPY(recent[i].cap);
    pthread_mutex_unlock(&recent_lock);
    return *ret != NULL;
}

/* A host's capability takes about 20 KB. The caller holds the lock. */
static void recent_drop_expired(void)
{
    for (size_t i = 0; i < RECENT_SLOTS; i++) {
        if (clock_mono() < recent[i].expires_at)
            continue;
        free(TAKE_PTR(recent[i].key));
        host_capability_drop(&recent[i].cap);
    }
}

static void recent_put(const char *key, const Skein__HostCapability *cap)
{
    static size_t next;
    pthread_mutex_lock(&recent_lock);
    recent_drop_expired();
    size_t i = next++ % RECENT_SLOTS;
    replace_copy(&recent[i].key, key);
    host_capability_drop(&recent[i].cap);
    recent[i].cap = CODEC_COPY(cap);
    recent[i].expires_at = clock_mono() + RECENT_MS;
    pthread_mutex_unlock(&recent_lock);
}

int host_recent_capability(virConnectPtr conn, Skein__HostCapability **ret, struct err *err)
{
    _cleanup_(freep) char *uri = virConnectGetURI(conn);
    if (recent_get(uri, ret))
        return 0;
    if (host_capability(conn, false, ret, err) < 0)
        return -(int)err->code;
    recent_put(uri, *ret);
    return 0;
}

Skein__HostCapability *host_expand_guest_cpu(virConnectPtr conn, const struct domain_xml *d)
{
    const char *cpus[] = {d->cpu};
    struct err err;
    _cleanup_(host_capability_drop) Skein__HostCapability *cpu = NULL;
    _cleanup_(freep) char *uri = virConnectGetURI(conn), *key = NULL;
    if (uri != NULL)
        key = xasprintf("%s %s %s %s %s", uri, or_empty(d->emulator), or_empty(d->vm->arch),
                        d->type, d->cpu);
    if (recent_get(key, &cpu))
        return TAKE_PTR(cpu);
    _cleanup_(freep) char *full =
        virConnectBaselineHypervisorCPU(conn, d->emulator, d->vm->arch, NULL, d->type, cpus, 1,
                                        VIR_CONNECT_BASELINE_CPU_EXPAND_FEATURES);
    cpu = codec_new_message(&skein__host_capability__descriptor);
    if (full == NULL || cpu_xml_parse(full, cpu, &err) < 0)
        return NULL;
    recent_put(key, cpu);
    return TAKE_PTR(cpu);
}

/* ---- pools ---- */

char *host_follow(const struct host_pools *pools, const char *path)
{
    if (pools->far || path[0] != '/' || mounts_is_on_hung_fuse(pools->mounts, path))
        return xstrdup(path);
    return probe_follow(pools->mounts, path);
}

static bool find_shared_mount(const struct host_pools *pools, const struct pool_xml *p,
                              struct probe_mount *ret)
{
    _cleanup_(freep) char *real = host_follow(pools, p->path);
    return p->path[0] == '/' && probe_mount_of(pools->mounts, real, ret) && ret->shared;
}

struct space_query {
    char path[PATH_MAX];
    struct statvfs fs;
    bool is_known;
};

static void query_space(void *data)
{
    struct space_query *q = data;
    q->is_known = statvfs(q->path, &q->fs) == 0;
}

/* Asks the file system itself if possible, because libvirt's figures are as old as the pool's last
 * refresh. After one mount has timed out, *may_wait is false, so that the waits do not add up. */
static void pool_space(const struct listed_pool *pool, const struct host_pools *pools,
                       const struct pool_xml *xml, bool *may_wait, Skein__Pool *out)
{
    struct space_query q = {0};
    snprintf(q.path, sizeof q.path, "%s", xml->path);
    bool is_own_directory = !pools->far && pool_holds_files(xml);
    bool may_ask = is_own_directory && (*may_wait || !out->shared);
    if (may_ask && !mounts_is_on_hung_fuse(pools->mounts, q.path)) {
        bool has_answered = mounts_call(pools->mounts, q.path, query_space, &q, sizeof q);
        *may_wait = *may_wait && has_answered;
    }
    if (q.is_known) {
        out->free_mib = (uint64_t)q.fs.f_bavail * q.fs.f_frsize >> 20;
        out->total_mib = (uint64_t)q.fs.f_blocks * q.fs.f_frsize >> 20;
    } else if (pool->has_info) {
        out->free_mib = pool->info.available >> 20;
        out->total_mib = pool->info.capacity >> 20;
    } else {
        return;
    }
    out->has_free_mib = out->has_total_mib = out->free_mib <= out->total_mib;
}

/* mount is the shared file system that holds the storage, or NULL. */
static Skein__Pool *add_storage(Skein__HostCapability *cap, const char *name, bool shared,
                                const struct probe_mount *mount)
{
    char identity[CODEC_NAME_MAX + 1];
    Skein__Pool *p =
        ARRAY_PUSH(cap->storage, cap->n_storage, codec_new_message(&skein__pool__descriptor));
    p->name = xstrdup(name);
    CODEC_SET(p, shared, shared);
    if (mount == NULL)
        return p;
    probe_mount_identity(mount, identity, sizeof identity);
    if (identity[0] == '\0' || !codec_text_ok(identity, CODEC_NAME_MAX))
        return p;
    p->mount = xstrdup(identity);
    if (probe_mount_identity_by_address(mount, identity, sizeof identity) &&
        codec_text_ok(identity, CODEC_NAME_MAX))
        p->mount_by_address = xstrdup(identity);
    return p;
}

static void add_fault(Skein__HostCapability *cap, const char *pool, const char *fault)
{
    _cleanup_(freep) char *text = xasprintf(POOL_FAULT_PREFIX "%s/%s", pool, fault);
    _cleanup_(freep) char *offer = text_label(text, CODEC_NAME_MAX);
    strings_add(&cap->offers, &cap->n_offers, offer);
}

static void add_pool(const struct listed_pool *pool, Skein__HostCapability *cap,
                     struct host_pools *pools, bool *may_wait)
{
    static const char *const shared_types[] = {"netfs", "rbd",          "gluster",
                                               "iscsi", "iscsi-direct", NULL};
    struct probe_mount mount;
    struct err err = {0};
    struct host_pool p = {0};
    if (pool_xml_parse(pool->xml, &p.xml, &err) < 0) {
        log_warn("%s", err.msg);
        return;
    }
    bool is_mounted = find_shared_mount(pools, &p.xml, &mount);
    p.shared = is_mounted || texts_contain(shared_types, p.xml.type);
    if (!pools->far)
        p.fault = pool_faults_check(pools->mounts, pool, &p.xml);
    ARRAY_PUSH(pools->items, pools->n, p);
    Skein__Pool *out = add_storage(cap, p.xml.name, p.shared, is_mounted ? &mount : NULL);
    if (p.fault != NULL) /* the space may be that of another file system */
        add_fault(cap, p.xml.name, p.fault);
    else
        pool_space(pool, pools, &p.xml, may_wait, out);
    out->has_no_holes = out->no_holes =
        !pools->far && is_mounted && !mounts_punch_holes(pools->mounts, p.xml.path);
}

/* Shared file systems that VMs' files may be on, with or without a pool. They are named by where
 * they are mounted. Their free space is not asked for: a dead server must not hang us. */
void host_add_mounts(const char *mounts, Skein__HostCapability *cap)
{
    static const char *const of_containers[] = {"/var/lib/kubelet/", "/var/lib/docker/",
                                                "/var/lib/containers/", "/run/"};
    size_t n = 0;
    const char *at = mounts;
    for (struct probe_mount m, top; n < MOUNTS_MAX && probe_mount_next(&at, &m);) {
        bool wanted = m.shared && codec_text_ok(m.target, CODEC_NAME_MAX) &&
                      probe_mount_of(mounts, m.target, &top) && top.shared;
        for (size_t i = 0; i < ARRAY_SIZE(of_containers); i++)
            wanted = wanted && strncmp(m.target, of_containers[i], strlen(of_containers[i])) != 0;
        for (size_t i = 0; wanted && i < cap->n_storage; i++)
            wanted = strcmp(cap->storage[i]->name, m.target) != 0;
        if (!wanted)
            continue;
        add_storage(cap, m.target, true, &m);
        n++;
    }
}

DEFINE_TEXT_ORDER(compare_pools, Skein__Pool *, ->name)

static void add_lost_pools(const struct pool_list *list, Skein__HostCapability *cap)
{
    _cleanup_json_ json_t *lost = pool_faults_find_lost(list);
    JSON_EACH_MEMBER (name, fault, lost)
        add_fault(cap, name, json_string_value(fault));
}

/* Kept copies give way to anything else, so their space counts as free. */
static void add_kept_space(const struct host_pools *pools, Skein__HostCapability *cap)
{
    for (const struct host_pool *p = pools->items; p < pools->items + pools->n; p++) {
        Skein__Pool *out = FIND_POINTER_BY_TEXT(cap->storage, cap->n_storage, name, p->xml.name);
        if (out->has_free_mib)
            out->free_mib += MIN(kept_space_count_mib(pools, p), out->total_mib - out->free_mib);
    }
}

static int read_pools(virConnectPtr conn, Skein__HostCapability *cap, struct host_pools *pools,
                      struct err *err)
{
    _cleanup_(pool_list_done) struct pool_list list = {0};
    struct err ignored; /* a survey continues without the pools */
    if (pools->far)
        pool_list_read(conn, &list, &ignored);
    else if (pool_list_get(conn, &list, err) < 0)
        return -(int)err->code;
    bool may_wait = true;
    for (size_t i = 0; i < list.n; i++)
        add_pool(&list.items[i], cap, pools, &may_wait);
    add_kept_space(pools, cap);
    if (!pools->far && !list.is_stale)
        add_lost_pools(&list, cap);
    return 0;
}

void host_pools_done(struct host_pools *pools)
{
    for (size_t i = 0; i < pools->n; i++) {
        pool_xml_done(&pools->items[i].xml);
        free(pools->items[i].fault);
    }
    free(pools->items);
    free(pools->mounts);
    *pools = (struct host_pools){0};
}

/* ---- networks, memory ---- */

static void add_network(Skein__HostCapability *cap, const char *name)
{
    if (name != NULL && cap->n_networks < NETWORKS_MAX && codec_text_ok(name, CODEC_NAME_MAX))
        strings_add(&cap->networks, &cap->n_networks, name);
}

static void add_own_links(Skein__HostCapability *cap)
{
    size_t n;
    _cleanup_(freep) struct link *links = links_read(&n);
    for (size_t i = 0; i < n; i++)
        if (link_is_bridge(&links[i]) || link_is_card(&links[i]))
            add_network(cap, links[i].name);
    ovs_read_uplinks(links, n);
    networks_add_links(cap, links, n);
}

/* Another host's bridges and cards, where its libvirt knows them. */
static void add_far_links(virConnectPtr conn, Skein__HostCapability *cap)
{
    LIBVIRT_EACH (virInterface, link, virConnectListAllInterfaces, conn,
                  VIR_CONNECT_LIST_INTERFACES_ACTIVE) {
        const char *name = virInterfaceGetName(link);
        if (name != NULL && strcmp(name, "lo") != 0 && strncmp(name, "vnet", 4) != 0)
            add_network(cap, name);
    }
}

static int read_networks(virConnectPtr conn, bool far, Skein__HostCapability *cap, struct err *err)
{
    LIBVIRT_LIST(virNetwork, list, virConnectListAllNetworks, conn,
                 VIR_CONNECT_LIST_NETWORKS_ACTIVE);
    if (list.n < 0 && !far && virGetLastErrorCode() != VIR_ERR_NO_SUPPORT)
        return libvirt_error(err, "cannot list the networks");
    for (int i = 0; i < list.n; i++)
        add_network(cap, virNetworkGetName(list.items[i]));
    if (far)
        add_far_links(conn, cap);
    else
        add_own_links(cap);
    strings_sort(cap->networks, cap->n_networks);
    return 0;
}

/* Nodes may be numbered with gaps, for which libvirt returns an error. */
static void offer_node_pages(virConnectPtr conn, unsigned size, Skein__HostCapability *cap)
{
    size_t found = 0;
    for (int node = 0; node < 64 && found < cap->n_numa; node++) {
        unsigned long long count;
        if (virNodeGetFreePages(conn, 1, &size, node, 1, &count, 0) != 1) {
            if (node == 0 || cap->n_numa == 1)
                return;
            continue;
        }
        _cleanup_(freep) char *line = xasprintf(OFFER_FREE_PAGES ":%u %d %llu", size, node, count);
        strings_add(&cap->offers, &cap->n_offers, line);
        found++;
    }
}

void host_free_pages(virConnectPtr conn, Skein__HostCapability *cap)
{
    for (size_t i = 0; i < cap->n_hugepages; i++) {
        Skein__HugePages *h = cap->hugepages[i];
        unsigned size = h->size_kib;
        unsigned long long count = 0;
        h->has_free = virNodeGetFreePages(conn, 1, &size, -1, 1, &count, 0) == 1;
        h->total = MAX(h->total, (uint64_t)count); /* pages were added since the total was read */
        h->free = h->has_free ? count : 0;
        offer_node_pages(conn, size, cap);
    }
}

/* A node that says it has more free than it has is not believed, and then none is. */
static void read_cells(virConnectPtr conn, Skein__HostCapability *cap)
{
    unsigned long long free_bytes[CELLS_MAX];
    int n = cap->n_numa <= CELLS_MAX
                ? virNodeGetCellsFreeMemory(conn, free_bytes, 0, (int)cap->n_numa)
                : -1;
    bool believed = n == (int)cap->n_numa;
    for (int i = 0; believed && i < n; i++)
        believed = cap->numa[i]->has_memory_mib && free_bytes[i] >> 20 <= cap->numa[i]->memory_mib;
    for (size_t i = 0; believed && i < cap->n_numa; i++)
        CODEC_SET(cap->numa[i], free_mib, free_bytes[i] >> 20);
}

char *host_name(virConnectPtr conn)
{
    _cleanup_(freep) char *name = virConnectGetHostname(conn);
    return name != NULL && codec_text_ok(name, CODEC_NAME_MAX) ? TAKE_PTR(name) : NULL;
}

int host_storage(virConnectPtr conn, const char *far_mounts, Skein__HostCapability *cap,
                 struct host_pools *ret, struct err *err)
{
    struct host_pools pools = {.far = far_mounts != NULL};
    pools.mounts = pools.far ? xstrdup(far_mounts) : probe_mounts();
    if (pools.mounts == NULL)
        pools.mounts = xstrdup("");
    if (read_pools(conn, cap, &pools, err) < 0) {
        host_pools_done(&pools);
        return -(int)err->code;
    }
    host_add_mounts(pools.mounts, cap);
    ARRAY_SORT(cap->storage, cap->n_storage, compare_pools);
    *ret = pools;
    return 0;
}

int host_pools_read(virConnectPtr conn, struct host_pools *ret, struct err *err)
{
    _cleanup_(host_capability_drop) Skein__HostCapability *cap =
        codec_new_message(&skein__host_capability__descriptor);
    return host_storage(conn, NULL, cap, ret, err);
}

int host_resources(virConnectPtr conn, const char *far_mounts, Skein__HostCapability *cap,
                   struct host_pools *ret, struct err *err)
{
    if (read_networks(conn, far_mounts != NULL, cap, err) < 0)
        return -(int)err->code;
    host_free_pages(conn, cap);
    read_cells(conn, cap);
    if (host_storage(conn, far_mounts, cap, ret, err) < 0)
        return -(int)err->code;
    host_offers_with_pools(conn, ret, cap);
    if (far_mounts == NULL) {
        host_offers_own(ret, cap);
        contents_offer_own(conn, ret, cap);
    }
    strings_sort(cap->offers, cap->n_offers);
    return 0;
}

/* False: this driver has no such statistics. */
static bool memory_stats(virConnectPtr conn, struct host_memory *ret)
{
    /* libvirt 12.3 adds the field "available", which overlaps with these. */
    static const char *const reclaimable[] = {VIR_NODE_MEMORY_STATS_FREE,
                                              VIR_NODE_MEMORY_STATS_BUFFERS,
                                              VIR_NODE_MEMORY_STATS_CACHED, NULL};
    virNodeMemoryStats stats[16];
    int n = 0;
    if (virNodeGetMemoryStats(conn, VIR_NODE_MEMORY_STATS_ALL_CELLS, NULL, &n, 0) < 0 || n <= 0 ||
        n > (int)ARRAY_SIZE(stats) ||
        virNodeGetMemoryStats(conn, VIR_NODE_MEMORY_STATS_ALL_CELLS, stats, &n, 0) < 0)
        return false;
    for (int i = 0; i < n; i++) {
        if (strcmp(stats[i].field, VIR_NODE_MEMORY_STATS_TOTAL) == 0)
            ret->total_mib = stats[i].value >> 10;
        else if (texts_contain(reclaimable, stats[i].field))
            ret->available_mib += stats[i].value >> 10;
    }
    return true;
}

int host_memory(virConnectPtr conn, bool local, struct host_memory *ret, struct err *err)
{
    struct host_memory m = {0};
    if (!memory_stats(conn, &m)) {
        virNodeInfo info;
        if (virNodeGetInfo(conn, &info) < 0)
            return libvirt_error(err, "cannot read the host's memory size");
        m.total_mib = info.memory >> 10;
        m.available_mib = virNodeGetFreeMemory(conn) >> 20;
    }
    int64_t exact = local ? probe_available_mib() : QUANTITY_UNKNOWN;
    if (exact != QUANTITY_UNKNOWN)
        m.available_mib = (uint64_t)exact;
    m.available_mib = MIN(m.available_mib, m.total_mib);
    *ret = m;
    return 0;
}

/* ---- disks ---- */

bool host_pool_has_path(const struct pool_xml *pool, const char *path)
{
    size_t n = strlen(pool->path);
    return path != NULL && n > 1 && strncmp(path, pool->path, n) == 0 && path[n] == '/';
}

static const struct host_pool *pool_of(const struct host_pools *pools,
                                       const struct domain_disk *disk)
{
    const struct host_pool *best = NULL;
    for (size_t i = 0; i < pools->n; i++) {
        const struct host_pool *p = &pools->items[i];
        bool match = false;
        if (disk->kind == DISK_VOLUME) {
            match = disk->pool != NULL && strcmp(p->xml.name, disk->pool) == 0;
        } else if (disk->kind == DISK_NETWORK) {
            _cleanup_(freep) char *source = xasprintf("%s:%s", p->xml.type, p->xml.source);
            match = disk->source != NULL && strcmp(source, disk->source) == 0;
        } else {
            match = host_pool_has_path(&p->xml, disk->path);
        }
        if (match && (best == NULL || strlen(p->xml.path) > strlen(best->xml.path)))
            best = p;
    }
    return best;
}

void host_disk_place(const struct host_pools *pools, const struct domain_disk *disk, char *name,
                     size_t size, bool *ret_shared)
{
    const struct host_pool *pool = pool_of(pools, disk);
    struct probe_mount mount;
    const char *path = disk->real != NULL ? disk->real : disk->path;
    bool mounted = disk->kind == DISK_FILE && path != NULL &&
                   probe_mount_of(pools->mounts, path, &mount) && mount.shared &&
                   codec_text_ok(mount.target, CODEC_NAME_MAX);
    name[0] = '\0';
    *ret_shared = disk->kind == DISK_NETWORK;
    if (disk->device != NULL && disk->device->shared) {
        snprintf(name, size, "%s", disk->device->id);
        *ret_shared = true;
    } else if (pool != NULL && (pool->shared || !mounted)) { /* else it is mounted below the pool */
        snprintf(name, size, "%s", pool->xml.name);
        *ret_shared = pool->shared;
    } else if (disk->kind == DISK_VOLUME) {
        snprintf(name, size, "%s", disk->pool != NULL ? disk->pool : "");
    } else if (mounted) {
        snprintf(name, size, "%s", mount.target);
        *ret_shared = true;
    }
}

const char *host_get_disk_image_display_name(const struct domain_disk *disk,
                                             char place[CODEC_NAME_MAX + 1])
{
    const char *pool = disk->source != NULL ? disk->source : disk->pool;
    if (disk->path != NULL)
        return disk->path;
    if (pool == NULL)
        return place;
    if (disk->volume == NULL)
        return pool;
    snprintf(place, CODEC_NAME_MAX + 1, "%s/%s", pool, disk->volume);
    return place;
}

/* QEMU locks image files and block devices itself; but of a block device only this host's kernel
 * knows. Network disks have no lock: RBD's exclusive lock is handed back and forth between live
 * clients, so it does not stop a second writer. */
bool host_disk_locked(const struct domain_xml *d, const struct domain_disk *disk)
{
    if (disk->readonly || disk->shareable || d->locked_by_lease)
        return true;
    if (disk->device != NULL && disk->device->shared)
        return disk->device_locked;
    return disk->kind != DISK_NETWORK;
}

bool host_disk_unnamed(const struct domain_disk *disk)
{
    return disk->device != NULL && disk->device->shared && disk->device->id[0] == '\0';
}

uint64_t host_disk_mib(const struct domain_disk *disk)
{
    struct stat st;
    uint64_t bytes = 0;
    if (disk->bytes != 0)
        bytes = disk->bytes;
    else if (disk->device != NULL)
        bytes = disk->device->sectors * 512;
    else if (disk->path != NULL && stat(disk->path, &st) == 0 && S_ISREG(st.st_mode))
        bytes = (uint64_t)st.st_size;
    return MAX(bytes >> 20, UINT64_C(1));
}
