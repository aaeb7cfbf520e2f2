/* libvirt/observe.c - the host and its VMs.
 *
 * One call brings the numbers of all domains. What a domain's XML says is kept: it is fetched when
 * an event says that it changed, when the domain is another life of the VM, and now and then in
 * case an event was lost. One observation runs at a time; a second one waits a
 * little for it. One that hangs is given up together with its observer, and the next begins anew.
 */
#include <stdio.h>
#include <time.h>

#include "agent/core/base/hv_needs.h"
#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/cpu_rate.h"
#include "agent/io/host/host_load.h"
#include "agent/io/host/last_run.h"
#include "agent/io/host/links.h"
#include "agent/io/host/mounts.h"
#include "agent/io/host/probe.h"
#include "agent/io/libvirt/backup.h"
#include "agent/io/libvirt/definition.h"
#include "agent/io/libvirt/disks.h"
#include "agent/io/libvirt/edits.h"
#include "agent/io/libvirt/host.h"
#include "agent/io/libvirt/libvirt.h"
#include "agent/io/libvirt/state.h"
#include "agent/io/libvirt/vm_load.h"
#include "proto/base/clock.h"
#include "proto/base/hash.h"
#include "proto/base/log.h"
#include "proto/base/order.h"
#include "proto/base/sorted.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"

#define PATIENCE 3000            /* of an observation with one that runs already */
#define XML_ROUNDS 30            /* observations until a domain's XML is fetched again; spread */
#define RECHECK_ROUNDS 3         /* likewise, for a VM that is blocked by a job or by snapshots */
#define RESOURCE_PERIOD 15000    /* pools and networks change rarely, and cost a call each */
#define CAPABILITY_PERIOD 600000 /* an upgrade of QEMU is found by then */
#define DIRTY_MAX 256
#define DIRTY_APART 500    /* between the starts of two dirty rate measurements */
#define QEMU_OWN_MIB 40ull /* of its resident memory is not the guest's */

/* What is kept of a domain from one observation to the next. */
struct known {
    char uuid[UUID_SIZE];
    struct domain_xml xml; /* vm NULL: not fetched, or not to be understood */
    bool fetch;            /* the XML is out of date */
    unsigned id;           /* libvirt's number of this life; UINT_MAX while not running */
    bool was_running;      /* here: it cannot be incoming any more */
    bool run_noted;        /* this run of the domain has been recorded (host/last_run.h) */
    bool leaving;          /* a migration began, and has not been seen to end */
    bool autostart, persistent;
    char unreadable[128]; /* why its definition cannot be read; "" */
    uint32_t vcpus;       /* as libvirt reports them, if the definition cannot be read */
    uint64_t memory_mib;
    uint64_t round;     /* of the last observation that saw it */
    uint64_t xml_round; /* when its XML was fetched */
    uint64_t stamp;     /* see disks_outdated() */
    struct cpu_rate cpu;
    struct vm_load load;
    char warned[256]; /* the last warning about its metadata that was logged */
};

struct news {
    char uuid[UUID_SIZE];
    bool leaves;
};

struct observer {
    pthread_mutex_t lock;
    pthread_cond_t ended; /* no longer busy */
    unsigned refs;
    bool busy, forget_all;
    struct news dirty[DIRTY_MAX];
    size_t n_dirty;

    /* of the one observation that runs */
    struct known *vms; /* sorted by UUID */
    size_t n_vms, cap_vms;
    uint64_t round;
    Skein__HostCapability *capability; /* what stays */
    Skein__HostCapability *current;    /* and what does not */
    struct host_pools pools;
    struct host_devices devices;
    struct pacemaker pacemaker;
    struct leftovers_cache leftovers;
    struct host_load load;
    struct counter_rate load_clock; /* paces the sampling of the VMs' loads */
    bool local, samples_load;
    const char *state_dir; /* borrowed from struct libvirt; or NULL */
    msec dirty_at;         /* when the last dirty rate measurement of any VM began */
    msec capability_at, resources_at;
    uint64_t contents_stamp; /* when current was read */
    int64_t huge_pools_kib;  /* when capability was read */
};

struct observer *observer_new(void)
{
    struct observer *o = xcalloc(1, sizeof *o);
    pthread_condattr_t attr;
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&o->ended, &attr);
    pthread_condattr_destroy(&attr);
    pthread_mutex_init(&o->lock, NULL);
    o->refs = 1;
    return o;
}

void observer_unref(struct observer *o)
{
    pthread_mutex_lock(&o->lock);
    bool last = --o->refs == 0;
    pthread_mutex_unlock(&o->lock);
    if (!last)
        return;
    for (size_t i = 0; i < o->n_vms; i++)
        domain_xml_done(&o->vms[i].xml);
    free(o->vms);
    host_capability_drop(&o->capability);
    host_capability_drop(&o->current);
    host_pools_done(&o->pools);
    host_devices_done(&o->devices);
    pacemaker_done(&o->pacemaker);
    leftovers_cache_done(&o->leftovers);
    pthread_cond_destroy(&o->ended);
    pthread_mutex_destroy(&o->lock);
    free(o);
}

bool observer_is_busy(struct observer *o)
{
    pthread_mutex_lock(&o->lock);
    bool busy = o->busy;
    pthread_mutex_unlock(&o->lock);
    return busy;
}

static struct observer *observer_get(struct libvirt *lv)
{
    pthread_mutex_lock(&lv->lock);
    struct observer *o = lv->observer;
    pthread_mutex_lock(&o->lock);
    o->refs++;
    pthread_mutex_unlock(&o->lock);
    pthread_mutex_unlock(&lv->lock);
    return o;
}

void libvirt_forget(struct libvirt *lv, const char *uuid, bool leaves)
{
    struct observer *o = observer_get(lv);
    pthread_mutex_lock(&o->lock);
    if (uuid == NULL || o->n_dirty == DIRTY_MAX) {
        o->forget_all = true;
    } else {
        struct news *news = &o->dirty[o->n_dirty++];
        memcpy(news->uuid, uuid, UUID_SIZE);
        news->leaves = leaves;
    }
    pthread_mutex_unlock(&o->lock);
    observer_unref(o);
}

/* ---- what is known of the domains ---- */

static struct known *known_find(struct observer *o, const char *uuid, bool add)
{
    size_t low = LOWER_BOUND(i, o->n_vms, strcmp(o->vms[i].uuid, uuid) < 0);
    if (low < o->n_vms && strcmp(o->vms[low].uuid, uuid) == 0)
        return &o->vms[low];
    if (!add)
        return NULL;
    ARRAY_INSERT(o->vms, o->n_vms, o->cap_vms, low, (struct known){.fetch = true});
    memcpy(o->vms[low].uuid, uuid, UUID_SIZE);
    return &o->vms[low];
}

/* A port of its own was taken or given back with this life of it: others are to hear of it now. */
static void known_note_ports(struct observer *o, const struct known *k)
{
    for (size_t i = 0; k->xml.vm != NULL && i < k->xml.vm->n_needs; i++)
        if (strncmp(k->xml.vm->needs[i], "vacant@", 7) == 0)
            o->resources_at = 0;
}

static void known_forget_absent(struct observer *o)
{
    size_t kept = 0;
    for (size_t i = 0; i < o->n_vms; i++) {
        if (o->vms[i].round == o->round) {
            o->vms[kept++] = o->vms[i];
            continue;
        }
        known_note_ports(o, &o->vms[i]);
        last_run_delete(o->state_dir, o->vms[i].uuid);
        domain_xml_done(&o->vms[i].xml);
    }
    o->n_vms = kept;
}

/* Locked. What events have said since the last time. */
static void take_news(struct observer *o)
{
    for (size_t i = 0; i < o->n_dirty; i++) {
        struct known *k = known_find(o, o->dirty[i].uuid, false);
        if (k == NULL)
            continue;
        k->fetch = true;
        k->leaving |= o->dirty[i].leaves;
    }
    for (size_t i = 0; i < o->n_vms && o->forget_all; i++)
        o->vms[i].fetch = true;
    if (o->forget_all) /* the daemon may be another one than before */
        o->capability_at = o->resources_at = 0;
    o->n_dirty = 0;
    o->forget_all = false;
}

/* False: another observation runs and does not end. */
static bool observer_begin(struct observer *o)
{
    msec end = clock_mono() + PATIENCE;
    struct timespec until = {.tv_sec = end / 1000, .tv_nsec = end % 1000 * 1000000};
    pthread_mutex_lock(&o->lock);
    while (o->busy && pthread_cond_timedwait(&o->ended, &o->lock, &until) == 0)
        ;
    bool mine = !o->busy;
    if (mine) {
        o->busy = true;
        o->round++;
        take_news(o);
    }
    pthread_mutex_unlock(&o->lock);
    return mine;
}

static void observer_end(struct observer *o)
{
    pthread_mutex_lock(&o->lock);
    o->busy = false;
    pthread_cond_signal(&o->ended);
    pthread_mutex_unlock(&o->lock);
}

/* ---- the host ---- */

/* The total size of this host's huge page pools, or 0 if the kernel does not report it. */
static int64_t read_huge_pools_kib(void)
{
    static const char key[] = "\nHugetlb:";
    _cleanup_(freep) char *meminfo = probe_read_text("/proc/meminfo");
    const char *at = meminfo != NULL ? strstr(meminfo, key) : NULL;
    return at != NULL ? strtoll(at + sizeof key - 1, NULL, 10) : 0;
}

static int refresh_host(const struct libvirt *lv, struct observer *o, virConnectPtr conn,
                        struct err *err)
{
    const char *far_mounts = lv->far_mounts;
    msec now = clock_mono();
    int64_t huge_pools_kib = far_mounts == NULL ? read_huge_pools_kib() : 0;
    if (o->capability == NULL || o->capability_at == 0 || huge_pools_kib != o->huge_pools_kib ||
        now - o->capability_at >= CAPABILITY_PERIOD) {
        Skein__HostCapability *fresh;
        if (host_capability(conn, &fresh, err) < 0)
            return -(int)err->code;
        if (o->local) /* measured only once, so that the capability does not keep changing */
            CODEC_SET(fresh, zstd_mib_s,
                      o->capability != NULL ? o->capability->zstd_mib_s : probe_zstd_mib_s());
        host_capability_drop(&o->capability);
        o->capability = fresh;
        o->capability_at = now;
        o->huge_pools_kib = huge_pools_kib;
        o->resources_at = 0;
    }
    uint64_t stamp = far_mounts == NULL ? contents_stamp(&o->pools) : 0;
    if (stamp != o->contents_stamp)
        o->resources_at = 0;
    o->contents_stamp = stamp;
    if (o->current != NULL && o->resources_at != 0 && now - o->resources_at < RESOURCE_PERIOD)
        return 0;
    _cleanup_(host_capability_drop) Skein__HostCapability *cap = CODEC_COPY(o->capability);
    struct host_pools pools = {0};
    if (far_mounts == NULL)
        host_offer_busy_ports(NULL, cap);
    if (host_resources(conn, far_mounts, cap, &pools, err) < 0)
        return -(int)err->code;
    if (far_mounts == NULL) {
        host_devices_read(&o->devices, now);
        pacemaker_read(&o->pacemaker);
    }
    host_add_devices(&o->devices, cap);
    cap->interface_mbps = o->local && lv->migration_ip != NULL ? links_mbps(lv->migration_ip) : 0;
    cap->has_interface_mbps = cap->interface_mbps > 0;
    host_pools_done(&o->pools);
    o->pools = pools;
    host_capability_drop(&o->current);
    o->current = TAKE_PTR(cap);
    o->resources_at = now;
    return 0;
}

bool libvirt_is_local(const struct libvirt *lv)
{
    return lv->far_mounts == NULL && strstr(lv->uri, ":///") != NULL &&
           strncmp(lv->uri, "test:", 5) != 0;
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

/* ---- one domain ---- */

static void known_warn(struct known *k)
{
    if (strcmp(k->warned, k->xml.warning) != 0 && k->xml.warning[0] != '\0')
        log_warn("VM \"%s\": %s", k->xml.vm->name, k->xml.warning);
    memcpy(k->warned, k->xml.warning, sizeof k->warned);
}

/* Its size is needed all the same: a host refuses all arrivals while it has a VM of unknown size.
 */
static void note_unreadable(struct known *k, virDomainPtr dom, const struct err *why)
{
    virDomainInfo info = {0};
    virDomainGetInfo(dom, &info);
    k->vcpus = info.nrVirtCpu;
    k->memory_mib = (info.maxMem + 1023) / 1024;
    snprintf(k->unreadable, sizeof k->unreadable, "%.127s", why->msg);
}

static void known_fetch(struct observer *o, struct known *k, virDomainPtr dom)
{
    struct err err = {0};
    struct domain_xml xml = {0};
    int autostart = 0, persistent = virDomainIsPersistent(dom);
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, 0);
    if (text == NULL)
        return; /* it vanishes just now, or the next round will tell */
    if (persistent > 0)
        virDomainGetAutostart(dom, &autostart);
    if (domain_xml_parse(text, &xml, &err) < 0 && strcmp(k->warned, err.msg) != 0) {
        log_warn("VM %s: %s", k->uuid, err.msg);
        snprintf(k->warned, sizeof k->warned, "%s", err.msg);
    }
    if (o->pools.far)
        host_size_disks(dom, &xml);
    else
        host_find_devices(virDomainGetConnect(dom), &xml);
    libvirt_describe(dom, text, o->current, &o->pools, &xml);
    if (xml.vm != NULL && xml.vm->manager == NULL && !o->pools.far)
        libvirt_digest_definition(dom, text, xml.vm);
    if (xml.vm == NULL)
        note_unreadable(k, dom, &err);
    else if (xml.active && xml.vm->manager == NULL)
        state_describe_job(dom, xml.vm);
    domain_xml_done(&k->xml);
    k->xml = xml;
    k->persistent = persistent > 0;
    k->autostart = autostart != 0;
    k->fetch = false;
    k->xml_round = o->round;
    if (k->xml.vm != NULL)
        known_warn(k);
}

static void known_refresh(struct observer *o, struct known *k, virDomainPtr dom, int state)
{
    unsigned id = virDomainGetID(dom);
    bool active = id != (unsigned)-1;
    uint64_t spread = (uint64_t)(unsigned char)k->uuid[0] % 8;
    bool anew = id != k->id;
    if (anew) {
        known_note_ports(o, k);
        k->fetch = true;
        k->was_running = k->run_noted = false;
        k->cpu = (struct cpu_rate){0};
        k->load = (struct vm_load){0};
        k->id = id;
    }
    /* No event reports the end of a job, or that a snapshot was deleted as the remedy asks. */
    if (k->xml.vm != NULL && o->round % RECHECK_ROUNDS == 0 &&
        (state_is_blocked_by(k->xml.vm, FIT_SNAPSHOTS) ||
         state_is_blocked_by(k->xml.vm, FIT_BACKUP) ||
         state_is_blocked_by(k->xml.vm, FIT_JOB_RUNS)))
        k->fetch = true;
    if (!o->pools.far && disks_outdated(virDomainGetName(dom), k->xml.vm, &k->stamp))
        k->fetch = true;
    if (k->fetch || o->round - k->xml_round >= XML_ROUNDS + spread)
        known_fetch(o, k, dom);
    if (anew)
        known_note_ports(o, k);
    if (active && state == VIR_DOMAIN_RUNNING)
        k->was_running = true;
}

/* Only the destination refuses to speak of a migration's statistics; asked for a domain that never
 * ran here and is paused as one that arrives. */
static bool is_incoming(const struct known *k, virDomainPtr dom, int state, int reason)
{
    struct hv_seen seen;
    if (k->was_running || !libvirt_maybe_incoming(state, reason))
        return false;
    return libvirt_seen(dom, &seen, NULL) == 0 && seen.state == SKEIN__VM_STATE__VM_INCOMING;
}

/* Asked only of those whose migration was seen to begin: a QEMU that hangs keeps nobody waiting. */
static bool is_leaving(struct known *k, virDomainPtr dom)
{
    struct hv_seen seen;
    k->leaving = k->leaving && libvirt_seen(dom, &seen, NULL) == 0 && seen.job;
    return k->leaving;
}

static void fill_disks(const struct observer *o, const struct known *k, Skein__VmDetail *vm)
{
    uint64_t local = 0;
    for (size_t i = 0; i < k->xml.n_disks; i++) {
        char name[CODEC_NAME_MAX + 1];
        bool shared;
        const struct domain_disk *disk = &k->xml.disks[i];
        host_disk_place(&o->pools, disk, name, sizeof name, &shared);
        if (disk->medium && !shared) /* a need by itself: definition/needs.c */
            continue;
        if (name[0] != '\0')
            strings_add(&vm->storage, &vm->n_storage, name);
        if (!shared)
            local += host_disk_mib(disk);
        else if (!host_disk_locked(&k->xml, disk))
            vm->has_unlocked = vm->unlocked = 1;
        if (host_disk_unnamed(disk))
            xml_add_blocker(vm, "DEVICE_UNNAMED", DEVICE_NAME_REMEDY,
                            "disk %s is on a shared device that has no unique identifier",
                            disk->target != NULL ? disk->target : "?");
    }
    host_tell_devices(&k->xml, vm);
    strings_sort(vm->storage, vm->n_storage);
    CODEC_SET(vm, local_disk_mib, local);
    disks_refresh(&o->pools, vm);
}

/* QEMU measures the dirty rate only on request. Each measurement takes one second. */
static void measure_dirty(struct observer *o, struct known *k, const virDomainStatsRecord *r,
                          int state)
{
    msec now = clock_mono();
    bool due = vm_load_read_dirty_rate(&k->load, r, now);
    /* A VM's first measurement skips the DIRTY_APART delay, as drains need every VM's rate. */
    bool has_turn =
        now - o->dirty_at >= DIRTY_APART || (k->load.dirty_interval == 0 && k->cpu.known);
    if (!due || o->pools.far || state != VIR_DOMAIN_RUNNING || k->leaving || !has_turn)
        return;
    virDomainJobInfo job;
    if (virDomainGetJobInfo(r->dom, &job) < 0 || job.type != VIR_DOMAIN_JOB_NONE)
        return; /* the measurement would wait up to 30 s for a migration or a save to end */
    o->dirty_at = now;
    vm_load_schedule_dirty_rate(&k->load, now); /* even if QEMU refuses the request */
    virDomainStartDirtyRateCalc(r->dom, 1, 0);
}

static void fill_numbers(const struct known *k, const virDomainStatsRecord *r, Skein__VmDetail *vm)
{
    unsigned vcpus;
    unsigned long long kib;
    if (virTypedParamsGetUInt(r->params, r->nparams, "vcpu.current", &vcpus) == 1 && vcpus > 0 &&
        vm->has_vcpus)
        vm->vcpus = vcpus;
    if (vm->hugepages_kib > 0 && vm->state != SKEIN__VM_STATE__VM_STOPPED) {
        vm->has_memory_used_mib = 1; /* huge pages are reserved in full, and are not in the RSS */
        vm->memory_used_mib = vm->memory_mib;
    } else if (virTypedParamsGetULLong(r->params, r->nparams, "balloon.rss", &kib) == 1) {
        CODEC_SET(vm, memory_used_mib, MAX(kib >> 10, QEMU_OWN_MIB + 1) - QEMU_OWN_MIB);
    }
    vm->has_cpu_used_millicores = k->cpu.known;
    vm->cpu_used_millicores = cpu_rate_millicores(&k->cpu);
    vm_load_fill(&k->load, vm);
}

/* A definition that we cannot read still is a VM that is here. */
static Skein__VmDetail *detail_unreadable(const struct known *k, virDomainPtr dom)
{
    Skein__VmDetail *vm = codec_new_message(&skein__vm_detail__descriptor);
    const char *name = virDomainGetName(dom);
    _cleanup_(freep) char *why = text_label(k->unreadable, CODEC_NAME_MAX);
    vm->uuid = xstrdup(k->uuid);
    vm->name = text_label(name != NULL && *name != '\0' ? name : k->uuid, CODEC_NAME_MAX);
    vm->has_vcpus = vm->has_memory_mib = k->vcpus > 0 && k->memory_mib > 0;
    vm->vcpus = k->vcpus;
    vm->memory_mib = k->memory_mib;
    xml_add_blocker(vm, "BLOCKED", "check the definition (virsh dumpxml {vm})",
                    "the VM's definition cannot be read (%s)",
                    why[0] != '\0' ? why : "libvirt is not responding");
    return vm;
}

/* Records the time of each VM start. For a stopped VM, sets last_run_ms from that record. */
static void fill_last_run(const struct observer *o, struct known *k, Skein__VmDetail *vm)
{
    bool runs = vm->state == SKEIN__VM_STATE__VM_RUNNING || vm->paused_by_user;
    if (runs && !k->run_noted) {
        last_run_record_vm_running_now(o->state_dir, k->uuid);
        k->run_noted = true;
    } else if (vm->state == SKEIN__VM_STATE__VM_STOPPED) {
        vm->last_run_ms = (uint64_t)last_run_get_time(o->state_dir, k->uuid);
        vm->has_last_run_ms = vm->last_run_ms > 0;
    }
}

static Skein__VmDetail *detail_make(struct observer *o, struct known *k,
                                    const virDomainStatsRecord *r, int state, int reason)
{
    Skein__VmDetail *vm;
    if (k->xml.vm != NULL)
        vm = CODEC_COPY(k->xml.vm);
    else
        vm = detail_unreadable(k, r->dom);
    vm->has_state = state != VIR_DOMAIN_NOSTATE;
    vm->state = libvirt_vm_state(state, reason, is_incoming(k, r->dom, state, reason));
    vm->has_migrated = state == VIR_DOMAIN_RUNNING && reason == VIR_DOMAIN_RUNNING_MIGRATED;
    vm->migrated = vm->has_migrated;
    vm->has_in_transition = vm->in_transition =
        state == VIR_DOMAIN_SHUTDOWN ||
        (state == VIR_DOMAIN_RUNNING &&
         (reason == VIR_DOMAIN_RUNNING_POSTCOPY || reason == VIR_DOMAIN_RUNNING_POSTCOPY_FAILED));
    vm->has_leaving = vm->leaving = is_leaving(k, r->dom);
    vm->has_crashed = vm->crashed =
        state == VIR_DOMAIN_SHUTOFF && reason == VIR_DOMAIN_SHUTOFF_CRASHED;
    vm->has_paused_by_io_error = vm->paused_by_io_error =
        state == VIR_DOMAIN_PAUSED && reason == VIR_DOMAIN_PAUSED_IOERROR;
    CODEC_SET(vm, persistent, k->persistent);
    CODEC_SET(vm, autostart, k->autostart);
    vm->has_paused_by_user = vm->paused_by_user = libvirt_paused_by_user(state, reason);
    if (vm->manager == NULL && texts_contain_n(o->pacemaker.vms, o->pacemaker.n, vm->name))
        vm->manager = xstrdup("Pacemaker");
    if (vm->manager != NULL) { /* so that older agents leave it alone, too */
        _cleanup_(freep) char *text = xasprintf("the VM is managed by %s", vm->manager);
        strings_add(&vm->blockers, &vm->n_blockers, text);
    }
    contents_require(o->current, vm);
    fill_disks(o, k, vm);
    backup_drop_other_blockers_if_active(vm);
    fill_last_run(o, k, vm);
    fill_numbers(k, r, vm);
    return vm;
}

/* ---- all domains ---- */

static int get_stats(virConnectPtr conn, bool interfaces, virDomainStatsRecordPtr **ret,
                     struct err *err)
{
    unsigned groups = VIR_DOMAIN_STATS_STATE | VIR_DOMAIN_STATS_CPU_TOTAL |
                      VIR_DOMAIN_STATS_BALLOON | VIR_DOMAIN_STATS_VCPU | VIR_DOMAIN_STATS_DIRTYRATE;
    if (interfaces)
        groups |= VIR_DOMAIN_STATS_INTERFACE;
    int n =
        virConnectGetAllDomainStats(conn, groups, ret, VIR_CONNECT_GET_ALL_DOMAINS_STATS_NOWAIT);
    if (n < 0 && virGetLastErrorCode() == VIR_ERR_INVALID_ARG) /* drivers without NOWAIT */
        n = virConnectGetAllDomainStats(conn, groups, ret, 0);
    return n >= 0 ? n : libvirt_error(err, "the VMs' statistics");
}

static Skein__VmDetail *observe_domain(struct observer *o, const virDomainStatsRecord *r,
                                       msec sampled_at)
{
    char uuid[VIR_UUID_STRING_BUFLEN];
    int state = VIR_DOMAIN_NOSTATE, reason = 0;
    unsigned long long ns;
    if (virDomainGetUUIDString(r->dom, uuid) < 0 || !uuid_is_valid(uuid))
        return NULL;
    virTypedParamsGetInt(r->params, r->nparams, "state.state", &state);
    virTypedParamsGetInt(r->params, r->nparams, "state.reason", &reason);
    struct known *k = known_find(o, uuid, true);
    k->round = o->round;
    known_refresh(o, k, r->dom, state);
    if (virTypedParamsGetULLong(r->params, r->nparams, "cpu.time", &ns) == 1)
        cpu_rate_add(&k->cpu, (int64_t)(ns / 1000), sampled_at);
    if (o->samples_load && k->id != (unsigned)-1)
        vm_load_sample(&k->load, r, state == VIR_DOMAIN_RUNNING && !k->leaving, o->local,
                       sampled_at);
    measure_dirty(o, k, r, state);
    return detail_make(o, k, r, state, reason);
}

DEFINE_TEXT_ORDER(compare_vms, Skein__VmDetail *, ->uuid)

/* What guests use is what is known of them; nothing while nothing is known of those that run. */
static void sum_up(Skein__HostDetail *detail)
{
    Skein__HostSummary *s = detail->summary;
    uint64_t used = 0;
    size_t active = 0, arriving = 0, measured = 0;
    for (size_t i = 0; i < detail->n_vms; i++) {
        const Skein__VmDetail *vm = detail->vms[i];
        active += vm->state != SKEIN__VM_STATE__VM_STOPPED;
        arriving += vm->state == SKEIN__VM_STATE__VM_INCOMING; /* it runs where it comes from */
        measured += vm->has_cpu_used_millicores != 0;
        used += vm->has_cpu_used_millicores ? vm->cpu_used_millicores : 0;
    }
    CODEC_SET(s, vms, (uint32_t)(active - arriving));
    s->has_used_millicores = measured > 0 || active == 0;
    s->used_millicores = s->has_used_millicores ? (uint32_t)MIN(used, UINT32_MAX) : 0;
}

/* No event reports a change of the autostart flag. */
static void refresh_autostart(struct observer *o, virConnectPtr conn, Skein__HostDetail *detail)
{
    LIBVIRT_LIST(virDomain, list, virConnectListAllDomains, conn,
                 VIR_CONNECT_LIST_DOMAINS_AUTOSTART);
    for (size_t i = 0; list.n >= 0 && i < detail->n_vms; i++)
        detail->vms[i]->autostart = 0;
    for (int k = 0; k < list.n; k++) {
        char uuid[VIR_UUID_STRING_BUFLEN] = "";
        virDomainGetUUIDString(list.items[k], uuid);
        for (size_t i = 0; i < detail->n_vms; i++)
            if (strcmp(detail->vms[i]->uuid, uuid) == 0)
                detail->vms[i]->autostart = 1;
    }
    for (size_t i = 0; i < detail->n_vms; i++)
        known_find(o, detail->vms[i]->uuid, true)->autostart = detail->vms[i]->autostart;
}

static int observe_domains(struct observer *o, virConnectPtr conn, Skein__HostDetail *detail,
                           struct err *err)
{
    virDomainStatsRecordPtr *records = NULL;
    o->samples_load = counter_rate_is_due(&o->load_clock, clock_mono());
    if (o->samples_load)
        counter_rate_add(&o->load_clock, 0, clock_mono());
    int n = get_stats(conn, o->samples_load, &records, err);
    msec sampled_at = clock_mono(); /* fetching the definitions afterwards can take seconds */
    if (n < 0)
        return n;
    detail->vms = xcalloc((size_t)n, sizeof *detail->vms);
    for (int i = 0; i < n; i++) {
        Skein__VmDetail *vm = observe_domain(o, records[i], sampled_at);
        if (vm != NULL)
            detail->vms[detail->n_vms++] = vm;
    }
    virDomainStatsRecordListFree(records);
    refresh_autostart(o, conn, detail);
    known_forget_absent(o);
    ARRAY_SORT(detail->vms, detail->n_vms, compare_vms);
    sum_up(detail);
    return 0;
}

static void detail_drop(Skein__HostDetail **p)
{
    skein__host_detail__free_unpacked(TAKE_PTR(*p), NULL);
}

static int observe(struct libvirt *lv, struct observer *o, virConnectPtr conn,
                   Skein__HostDetail **ret, struct err *err)
{
    _cleanup_(detail_drop) Skein__HostDetail *detail =
        codec_new_message(&skein__host_detail__descriptor);
    detail->summary = codec_new_message(&skein__host_summary__descriptor);
    o->local = libvirt_is_local(lv);
    o->state_dir = lv->state_dir;
    edits_save_xml_edits_of_migrating_vms(lv, conn);
    if (o->local)
        host_load_read(&o->load, clock_mono(), detail->summary);
    if (refresh_host(lv, o, conn, err) < 0 || fill_host(lv, conn, detail->summary, err) < 0 ||
        observe_domains(o, conn, detail, err) < 0)
        return -(int)err->code;
    if (virConnectIsAlive(conn) ==
        0) /* what was asked since then has no answer, and looks absent */
        return err_set(err, ERR_UNAVAILABLE,
                       "the connection to libvirtd was lost while reading the host's state");
    for (size_t i = 0; i < detail->n_vms; i++)
        backup_abort_conflicting_migration(lv, conn, detail->vms[i]);
    detail->capability = CODEC_COPY(o->current);
    if (libvirt_is_local(lv))
        leftovers_observe(conn, &o->pools, &o->leftovers, detail);
    if (lv->sensors != NULL)
        sensors_tell_curve(lv->sensors, detail);
    if (lv->far_mounts != NULL)
        detail->summary->host = host_name(conn);
    *ret = TAKE_PTR(detail);
    return 0;
}

int libvirt_observe(struct hypervisor *hv, Skein__HostDetail **ret,
                    struct hv_clock *ret_clock _unused_, struct err *err)
{
    struct libvirt *lv = (struct libvirt *)hv;
    _cleanup_call_ struct libvirt_call call = {0};
    _cleanup_(freep) char *mounts = libvirt_is_local(lv) ? probe_mounts() : NULL;
    if (mounts != NULL)
        mounts_poll(mounts);
    int rc = libvirt_begin(lv, &call, err);
    if (rc < 0)
        return rc;
    struct observer *o = observer_get(lv);
    if (observer_begin(o)) {
        rc = observe(lv, o, call.conn, ret, err);
        observer_end(o);
    } else {
        rc = err_set(err, ERR_UNAVAILABLE, "an earlier query of the host's state has not finished");
    }
    observer_unref(o);
    return rc;
}
