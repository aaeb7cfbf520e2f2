/* observe_host.c - the host's own part of an observation: its capability, load and files. */
#include "agent/io/config/libvirt_conf.h"
#include "agent/io/host/network/links.h"
#include "agent/io/host/probe.h"
#include "agent/io/libvirt/host/pool_list.h"
#include "agent/io/libvirt/host/reception.h"
#include "agent/io/libvirt/migration/edits.h"
#include "agent/io/libvirt/observe/observer.h"
#include "agent/io/libvirt/vm/state.h"
#include "planner/core/model/pool_fault.h"
#include "proto/base/clock.h"
#include "proto/base/texts.h"

#define RESOURCE_PERIOD 15000    /* pools and networks change rarely, and cost a call each */
#define CAPABILITY_PERIOD 600000 /* an upgrade of QEMU is found by then */
#define SUSPENSION_LEAST_MS 500
#define EDITS_TIMEOUT_MS 500
#define LEFTOVERS_TIMEOUT_MS 2000

struct host_facts *host_facts_ref(struct host_facts *facts)
{
    facts->refs++;
    return facts;
}

void host_facts_unref(struct host_facts *facts)
{
    if (facts == NULL || --facts->refs > 0)
        return;
    host_capability_drop(&facts->capability);
    host_pools_done(&facts->pools);
    free(facts);
}

/* ---- capability and load ---- */

/* The total size of this host's huge page pools, or 0 if the kernel does not report it. */
static int64_t read_huge_pools_kib(void)
{
    static const char key[] = "\nHugetlb:";
    _cleanup_(freep) char *meminfo = probe_read_text("/proc/meminfo");
    const char *at = meminfo != NULL ? strstr(meminfo, key) : NULL;
    return at != NULL ? strtoll(at + sizeof key - 1, NULL, 10) : 0;
}

static char *list_shared_mounts(const char *mounts)
{
    struct buf list = {0};
    for (struct probe_mount m; probe_mount_next(&mounts, &m);)
        if (m.shared)
            buf_addf(&list, "%s %s\n", m.source, m.target);
    return buf_take(&list);
}

static bool have_shared_mounts_changed(const struct host_facts *facts)
{
    if (facts == NULL || facts->pools.far)
        return false;
    _cleanup_(freep) char *mounts = probe_mounts();
    _cleanup_(freep) char *now = list_shared_mounts(or_empty(mounts));
    _cleanup_(freep) char *before = list_shared_mounts(facts->pools.mounts);
    return strcmp(now, before) != 0;
}

static bool has_pool_mount_changed(const struct host_facts *facts)
{
    if (facts == NULL || facts->pools.far)
        return false;
    _cleanup_(freep) char *mounts = probe_mounts();
    if (mounts == NULL || strcmp(mounts, facts->pools.mounts) == 0)
        return false;
    for (size_t i = 0; i < facts->pools.n; i++) {
        struct probe_mount before = {0}, now = {0};
        probe_mount_of(facts->pools.mounts, facts->pools.items[i].xml.path, &before);
        probe_mount_of(mounts, facts->pools.items[i].xml.path, &now);
        if (strcmp(before.target, now.target) != 0 || strcmp(before.source, now.source) != 0)
            return true;
    }
    return false;
}

static bool has_pool_fault(const struct host_facts *facts)
{
    for (size_t i = 0; facts != NULL && i < facts->capability->n_offers; i++)
        if (starts_with(facts->capability->offers[i], POOL_FAULT_PREFIX))
            return true;
    return false;
}

/* An obstacle refuses migrations, so its end must not wait for the next period. */
static bool has_obstacle_ended(const struct host_facts *facts)
{
    const Skein__Reception *before = facts != NULL ? facts->capability->reception : NULL;
    if (before == NULL || before->obstacle == NULL)
        return false;
    _cleanup_(freep) char *obstacle = reception_find_obstacle(LIBVIRT_CONF_DIRECTORY);
    return obstacle == NULL;
}

static int refresh_host(struct observer *o, virConnectPtr conn, struct err *err)
{
    const struct libvirt *lv = o->lv;
    bool local = libvirt_is_local(lv);
    const char *far_mounts = lv->far_mounts;
    msec now = clock_mono();
    int64_t huge_pools_kib = far_mounts == NULL ? read_huge_pools_kib() : 0;
    if (o->capability == NULL || o->capability_at == 0 || huge_pools_kib != o->huge_pools_kib ||
        now - o->capability_at >= CAPABILITY_PERIOD) {
        Skein__HostCapability *fresh;
        if (host_capability(conn, local, &fresh, err) < 0)
            return -(int)err->code;
        if (local) /* measured only once, so that the capability does not keep changing */
            CODEC_SET(fresh, zstd_mib_s,
                      o->capability != NULL ? o->capability->zstd_mib_s : probe_zstd_mib_s());
        host_capability_drop(&o->capability);
        o->capability = fresh;
        o->capability_at = now;
        o->huge_pools_kib = huge_pools_kib;
        o->facts_at = 0;
    }
    uint64_t stamp = far_mounts == NULL && o->facts != NULL ? contents_stamp(&o->facts->pools) : 0;
    if (stamp != o->contents_stamp || has_obstacle_ended(o->facts))
        o->facts_at = 0;
    o->contents_stamp = stamp;
    /* An admin who has repaired a pool should not have to wait for the next period. */
    if (has_pool_fault(o->facts) || has_pool_mount_changed(o->facts))
        o->facts_at = 0;
    /* The period does not pass during a suspension, after which the host is compared. */
    msec suspended_ms = clock_since_power() - clock_mono();
    if (suspended_ms - o->suspended_ms >= SUSPENSION_LEAST_MS)
        o->facts_at = 0;
    if (have_shared_mounts_changed(o->facts)) {
        o->facts_at = 0;
        o->mounts_changed_in = o->round;
    }
    if (o->facts != NULL && o->facts_at != 0 && now - o->facts_at < RESOURCE_PERIOD)
        return 0;
    _cleanup_(host_capability_drop) Skein__HostCapability *cap = CODEC_COPY(o->capability);
    struct host_pools pools = {0};
    if (far_mounts == NULL)
        host_offer_busy_ports(NULL, cap);
    if (local) /* before the next call, which fails if the listener is gone with its daemon */
        cap->reception = reception_read(LIBVIRT_CONF_DIRECTORY);
    if (host_resources(conn, far_mounts, cap, &pools, err) < 0)
        return -(int)err->code;
    if (far_mounts == NULL) {
        host_devices_read(&o->devices, now);
        pacemaker_read(&o->pacemaker);
    }
    host_add_devices(&o->devices, cap);
    cap->interface_mbps = local && lv->migration_ip != NULL ? links_mbps(lv->migration_ip) : 0;
    cap->has_interface_mbps = cap->interface_mbps > 0;
    host_facts_unref(o->facts);
    o->facts = host_facts_ref(xcalloc(1, sizeof *o->facts));
    o->facts->pools = pools;
    o->facts->capability = TAKE_PTR(cap);
    o->facts_at = now;
    o->suspended_ms = suspended_ms;
    return 0;
}

static int fill_host(struct libvirt *lv, virConnectPtr conn, Skein__HostSummary *s, struct err *err)
{
    virNodeInfo node;
    struct host_memory memory;
    struct sensors_reading reading;
    bool local = libvirt_is_local(lv);
    if (virNodeGetInfo(conn, &node) < 0)
        return libvirt_error(err, "the host's processors");
    if (host_memory(conn, local, &memory, err) < 0)
        return -(int)err->code;
    CODEC_SET(s, observed_at_ms, (uint64_t)clock_wall());
    CODEC_SET(s, hypervisor_ok, 1);
    s->has_cores = node.cpus > 0;
    s->cores = node.cpus;
    s->has_memory_total_mib = s->has_memory_used_mib = memory.total_mib > 0;
    s->memory_total_mib = memory.total_mib;
    s->memory_used_mib = memory.total_mib - memory.available_mib;
    if (lv->sensors != NULL) {
        sensors_read(lv->sensors, &reading);
        sensors_tell(&reading, s);
    }
    return 0;
}

int observe_host(struct observer *o, virConnectPtr conn, Skein__HostSummary *summary,
                 struct err *err)
{
    if (libvirt_is_local(o->lv))
        host_load_read(&o->load, clock_mono(), summary);
    if (refresh_host(o, conn, err) < 0 || fill_host(o->lv, conn, summary, err) < 0)
        return -(int)err->code;
    if (o->lv->far_mounts != NULL)
        summary->host = host_name(conn);
    texts_free(o->hung_pools, o->n_hung_pools);
    o->hung_pools = pool_list_find_hung(conn, &o->n_hung_pools);
    return 0;
}

/* ---- edits of migrating VMs ---- */

static int save_edits(const struct libvirt_call *call, void *data _unused_,
                      struct err *err _unused_)
{
    edits_save_xml_edits_of_migrating_vms(call->lv, call->conn);
    return 0;
}

void observe_edits(struct observer *o)
{
    static const struct query_type type = {save_edits, free};
    if (query_wait(&o->edits_query, 0))
        query_close(&o->edits_query);
    if (query_is_open(&o->edits_query))
        return;
    query_start(&o->edits_query, o->lv, &type, NULL);
    query_wait(&o->edits_query, observer_wait_until(o, EDITS_TIMEOUT_MS));
}

/* ---- files that no VM uses ---- */

struct file_scan {
    struct host_facts *facts;
    Skein__HostDetail *detail;
    struct leftovers_cache result;
};

static int run_scan(const struct libvirt_call *call, void *data, struct err *err _unused_)
{
    struct file_scan *scan = data;
    leftovers_scan(call, &scan->facts->pools, scan->detail, &scan->result);
    return 0;
}

static void drop_scan(void *data)
{
    struct file_scan *scan = data;
    host_facts_unref(scan->facts);
    skein__host_detail__free_unpacked(scan->detail, NULL);
    leftovers_cache_done(&scan->result);
    free(scan);
}

static void collect_scan(struct observer *o, msec until)
{
    if (!query_wait(&o->leftovers_query, until))
        return;
    struct file_scan *scan = query_result(&o->leftovers_query, NULL);
    if (scan != NULL) {
        leftovers_cache_done(&o->leftovers);
        o->leftovers = scan->result;
        scan->result = (struct leftovers_cache){0};
    }
    query_close(&o->leftovers_query);
}

void observe_leftovers(struct observer *o, Skein__HostDetail *detail)
{
    static const struct query_type type = {run_scan, drop_scan};
    collect_scan(o, 0);
    if (!query_is_open(&o->leftovers_query) && !detail->partial &&
        leftovers_scan_is_due(&o->leftovers)) {
        const struct file_scan scan = {.facts = host_facts_ref(o->facts),
                                       .detail = CODEC_COPY(detail),
                                       .result.retried_at = o->leftovers.retried_at};
        query_start(&o->leftovers_query, o->lv, &type, xmemdup(&scan, sizeof scan));
        collect_scan(o, observer_wait_until(o, LEFTOVERS_TIMEOUT_MS));
    }
    leftovers_report(&o->facts->pools, &o->leftovers, detail->capability);
}

void observe_host_done(struct observer *o)
{
    query_close(&o->leftovers_query);
    query_close(&o->edits_query);
    host_capability_drop(&o->capability);
    host_facts_unref(o->facts);
    host_devices_done(&o->devices);
    pacemaker_done(&o->pacemaker);
    leftovers_cache_done(&o->leftovers);
    texts_free(o->hung_pools, o->n_hung_pools);
}
