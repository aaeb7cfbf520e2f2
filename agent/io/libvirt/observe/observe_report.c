/* observe_report.c - builds the result of an observation from what is known about the domains. */
#include "agent/core/base/health.h"
#include "agent/core/base/memory.h"
#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/last_run.h"
#include "agent/io/host/probe.h"
#include "agent/io/libvirt/observe/observer.h"
#include "agent/io/libvirt/storage/likeness.h"
#include "agent/io/libvirt/vm/backup.h"
#include "agent/io/libvirt/vm/boot_files.h"
#include "agent/io/libvirt/vm/state.h"
#include "planner/core/model/arrival_memory.h"
#include "planner/core/model/cpu_list.h"
#include "proto/base/clock.h"
#include "proto/base/tidy.h"

#define SWAP_STEP_MIB 64     /* so that paging does not change every report */
#define BUSY_AFTER_MS 300000 /* a shorter start or exit of a large VM is no finding */
#define UNMEASURED_MAX 32    /* with more unmeasured VMs, the host's load would be understated */
#define FINDINGS_MAX 64

/* ---- the description ---- */

static void fill_disks(const struct host_pools *pools, const struct domain_xml *xml,
                       Skein__VmDetail *vm)
{
    uint64_t local = 0;
    for (size_t i = 0; i < xml->n_disks; i++) {
        char name[CODEC_NAME_MAX + 1];
        bool shared;
        const struct domain_disk *disk = &xml->disks[i];
        host_disk_place(pools, disk, name, sizeof name, &shared);
        if (disk->medium && !shared) /* a need by itself: definition/needs.c */
            continue;
        if (name[0] != '\0')
            strings_add(&vm->storage, &vm->n_storage, name);
        if (!shared)
            local += host_disk_mib(disk);
        else if (!host_disk_locked(xml, disk))
            vm->has_unlocked = vm->unlocked = 1;
        if (host_disk_unnamed(disk))
            xml_add_blocker(vm, "DEVICE_UNNAMED", DEVICE_NAME_REMEDY,
                            "disk %s is on a shared device that has no unique identifier",
                            disk->target != NULL ? disk->target : "?");
    }
    host_tell_devices(xml, vm);
    strings_sort(vm->storage, vm->n_storage);
    CODEC_SET(vm, local_disk_mib, local);
    disks_refresh(pools, vm);
}

static void fill_manager(const struct observer *o, Skein__VmDetail *vm)
{
    if (vm->manager == NULL && texts_contain_n(o->pacemaker.vms, o->pacemaker.n, vm->name))
        vm->manager = xstrdup("Pacemaker");
    if (vm->manager != NULL) {
        _cleanup_(freep) char *text = xasprintf("the VM is managed by %s", vm->manager);
        strings_add(&vm->blockers, &vm->n_blockers, text);
    }
}

void observer_refresh_detail(const struct observer *o, struct known_domain *k)
{
    skein__vm_detail__free_unpacked(TAKE_PTR(k->detail), NULL);
    if (!k->description.is_complete || k->description.xml.vm == NULL)
        return;
    Skein__VmDetail *vm = k->detail = CODEC_COPY(k->description.xml.vm);
    vm->state = libvirt_vm_state(k->state, k->reason, k->is_incoming);
    fill_manager(o, vm);
    contents_require(o->facts->capability, vm);
    boot_files_require_checksums(vm);
    fill_disks(&o->facts->pools, &k->description.xml, vm);
    likeness_describe(o->facts->capability, vm);
}

/* A domain whose definition cannot be read still occupies the host. */
static Skein__VmDetail *describe_unreadable(const struct observer *o, const struct known_domain *k)
{
    const struct description *d = &k->description;
    Skein__VmDetail *vm = codec_new_message(&skein__vm_detail__descriptor);
    _cleanup_(freep) char *why = text_label(d->unreadable, CODEC_NAME_MAX);
    vm->uuid = xstrdup(k->uuid);
    vm->name = text_label(k->name[0] != '\0' ? k->name : k->uuid, CODEC_NAME_MAX);
    vm->has_vcpus = vm->has_memory_mib = d->vcpus > 0 && d->memory_mib > 0;
    vm->vcpus = d->vcpus;
    vm->memory_mib = d->memory_mib;
    xml_add_blocker(vm, "BLOCKED", "check the definition (virsh dumpxml {vm})",
                    "the VM's definition cannot be read (%s)",
                    why[0] != '\0' ? why : "libvirt is not responding");
    fill_manager(o, vm);
    return vm;
}

static Skein__VmDetail *describe_pending(const struct observer *o, const struct known_domain *k)
{
    /* The full description may lift an obstacle, for which a drain would otherwise stop the VM. */
    Skein__VmDetail parsed = *k->description.xml.vm;
    parsed.n_blockers = parsed.n_devices = 0;
    Skein__VmDetail *vm = CODEC_COPY(&parsed);
    CODEC_SET(vm, pending, 1);
    fill_manager(o, vm);
    return vm;
}

const char *observer_find_hung_pool(const struct observer *o, const struct known_domain *k)
{
    const struct domain_xml *xml = &k->description.xml;
    for (size_t i = 0; i < xml->n_disks; i++)
        if (xml->disks[i].pool != NULL &&
            texts_contain_n(o->hung_pools, o->n_hung_pools, xml->disks[i].pool))
            return xml->disks[i].pool;
    return NULL;
}

static void add_temporary_blocker(const struct observer *o, const struct known_domain *k,
                                  Skein__VmDetail *vm)
{
    const char *pool = observer_find_hung_pool(o, k);
    if (pool != NULL)
        xml_add_blocker(vm, "STORAGE_HUNG", "check the server or the device behind the pool",
                        "storage pool %s does not respond", pool);
    else if (k->is_unresponsive)
        xml_add_blocker(vm, "UNKNOWN_VM_STATE",
                        "check its storage and its QEMU process (virsh domcontrol {vm})",
                        "its QEMU process does not respond");
    else if (vm->pending)
        xml_add_blocker(vm, "UNKNOWN_VM_STATE", "try again shortly",
                        "its host has not examined its disks and devices yet");
}

/* ---- state and load ---- */

static bool has_crashed(const struct observer *o, const struct known_domain *k)
{
    if (k->state != VIR_DOMAIN_SHUTOFF)
        return false;
    /* virsh destroy also sends a signal, but leaves another reason. */
    if (k->reason == VIR_DOMAIN_SHUTOFF_SHUTDOWN)
        return observer_was_terminated(o, k->uuid);
    /* DAEMON: a restarted libvirtd has killed a QEMU that it could not take over. */
    return k->reason == VIR_DOMAIN_SHUTOFF_CRASHED || k->reason == VIR_DOMAIN_SHUTOFF_DAEMON;
}

static void fill_state(const struct observer *o, const struct known_domain *k, Skein__VmDetail *vm)
{
    int state = k->state, reason = k->reason;
    vm->has_state = state != VIR_DOMAIN_NOSTATE;
    vm->state = libvirt_vm_state(state, reason, k->is_incoming);
    vm->has_migrated = state == VIR_DOMAIN_RUNNING && reason == VIR_DOMAIN_RUNNING_MIGRATED;
    vm->migrated = vm->has_migrated;
    vm->has_in_transition = vm->in_transition =
        state == VIR_DOMAIN_SHUTDOWN ||
        (state == VIR_DOMAIN_RUNNING &&
         (reason == VIR_DOMAIN_RUNNING_POSTCOPY || reason == VIR_DOMAIN_RUNNING_POSTCOPY_FAILED));
    vm->has_leaving = vm->leaving = k->is_leaving;
    vm->has_crashed = vm->crashed = has_crashed(o, k);
    vm->has_paused_by_io_error = vm->paused_by_io_error =
        state == VIR_DOMAIN_PAUSED && reason == VIR_DOMAIN_PAUSED_IOERROR;
    CODEC_SET(vm, persistent, k->description.persistent);
    CODEC_SET(vm, autostart, k->autostart);
    vm->has_paused_by_user = vm->paused_by_user = libvirt_paused_by_user(state, reason);
}

static void fill_measurements(const struct measurements *m, Skein__VmDetail *vm)
{
    if (m->vcpus > 0 && vm->has_vcpus)
        vm->vcpus = m->vcpus;
    /* Huge pages are reserved in full, and are not in the resident set. */
    if (vm->hugepages_kib > 0 && vm->state != SKEIN__VM_STATE__VM_STOPPED)
        CODEC_SET(vm, memory_used_mib, vm->memory_mib);
    else if (m->rss_kib > 0)
        CODEC_SET(vm, memory_used_mib, MAX(m->rss_kib >> 10, QEMU_OWN_MIB + 1ULL) - QEMU_OWN_MIB);
    if (m->rss_kib > 0 && vm->hugepages_kib == 0) {
        uint64_t swapped =
            (m->load.swapped_mib + SWAP_STEP_MIB - 1) / SWAP_STEP_MIB * SWAP_STEP_MIB;
        CODEC_SET(vm, memory_growth_mib, vm->small_pages ? vm->memory_mib : swapped);
    }
    vm->has_cpu_used_millicores = m->cpu.known;
    vm->cpu_used_millicores = cpu_rate_millicores(&m->cpu);
    vm_load_fill(&m->load, vm);
}

/* Records the time of each VM start. For a stopped VM, sets last_run_ms from that record. */
static void fill_last_run(const struct observer *o, struct known_domain *k, Skein__VmDetail *vm)
{
    bool runs = vm->state == SKEIN__VM_STATE__VM_RUNNING || vm->paused_by_user;
    if (runs && !k->run_noted) {
        last_run_record_vm_running_now(o->lv->state_dir, k->uuid);
        k->run_noted = true;
    } else if (vm->state == SKEIN__VM_STATE__VM_STOPPED) {
        vm->last_run_ms = (uint64_t)last_run_get_time(o->lv->state_dir, k->uuid);
        vm->has_last_run_ms = vm->last_run_ms > 0;
    }
}

static Skein__VmDetail *report_domain(const struct observer *o, struct known_domain *k)
{
    Skein__VmDetail *vm;
    if (k->detail != NULL)
        vm = CODEC_COPY(k->detail);
    else if (k->description.xml.vm != NULL)
        vm = describe_pending(o, k);
    else
        vm = describe_unreadable(o, k);
    /* While the list hangs, a change such as a new disk may stay unread for minutes. */
    if (o->partial_since != 0 && k->need == DESCRIBE_CHANGED && !k->is_leaving)
        CODEC_SET(vm, pending, 1);
    fill_state(o, k, vm);
    add_temporary_blocker(o, k, vm);
    backup_drop_other_blockers_if_active(vm);
    fill_last_run(o, k, vm);
    fill_measurements(&k->measured, vm);
    return vm;
}

/* ---- the host ---- */

static void sum_up(Skein__HostDetail *detail)
{
    Skein__HostSummary *s = detail->summary;
    uint64_t used = 0;
    size_t active = 0, arriving = 0, measured = 0;
    for (size_t i = 0; i < detail->n_vms; i++) {
        const Skein__VmDetail *vm = detail->vms[i];
        active += vm->state != SKEIN__VM_STATE__VM_STOPPED;
        arriving += vm->state == SKEIN__VM_STATE__VM_INCOMING; /* it still runs on its source */
        measured += vm->has_cpu_used_millicores != 0;
        used += vm->has_cpu_used_millicores ? vm->cpu_used_millicores : 0;
    }
    CODEC_SET(s, vms, (uint32_t)(active - arriving));
    s->has_used_millicores = active == 0 || (measured > 0 && active <= measured + UNMEASURED_MAX);
    s->used_millicores = s->has_used_millicores ? (uint32_t)MIN(used, UINT32_MAX) : 0;
}

/* Without KSM, the agent derives the host's own use from the other figures. */
static void report_own_use(Skein__HostDetail *detail)
{
    uint64_t merged_mib = probe_merged_mib();
    if (merged_mib > 0)
        CODEC_SET(detail->summary, memory_reserved_mib, memory_own_use_mib(detail, merged_mib));
}

static void add_finding(Skein__HostCapability *cap, const struct health_check *check,
                        const char *kind, const char *name, const char *problem)
{
    if (cap->n_unresponsive == FINDINGS_MAX)
        return;
    Skein__HostFinding *f = codec_new_message(&skein__host_finding__descriptor);
    f->code = xstrdup(check->code);
    f->about = text_label(name, CODEC_NAME_MAX);
    f->message = xasprintf("%s %s %s", kind, f->about, problem);
    ARRAY_PUSH(cap->unresponsive, cap->n_unresponsive, f);
}

/* Both hosts report this, because libvirt may be down on one of them. */
static bool is_in_broken_postcopy(const struct known_domain *k)
{
    if (k->state == VIR_DOMAIN_PAUSED)
        return k->reason == VIR_DOMAIN_PAUSED_POSTCOPY_FAILED;
    return k->state == VIR_DOMAIN_RUNNING && k->reason == VIR_DOMAIN_RUNNING_POSTCOPY_FAILED;
}

static const char *get_occupied_cpus(const Skein__VmDetail *vm)
{
    return vm->state == SKEIN__VM_STATE__VM_RUNNING ? vm->dedicated_cpus : NULL;
}

/* Reports the VM if it shares a dedicated CPU with an earlier VM of the list. */
static void report_shared_cpu(Skein__HostDetail *detail, size_t index)
{
    const char *cpus = get_occupied_cpus(detail->vms[index]);
    for (size_t i = 0; cpus != NULL && i < index; i++) {
        long cpu = cpu_list_find_common(get_occupied_cpus(detail->vms[i]), cpus);
        if (cpu < 0)
            continue;
        _cleanup_(freep) char *problem =
            xasprintf("and VM %s are both pinned to CPU %ld", detail->vms[i]->name, cpu);
        add_finding(detail->capability, health_check(CHECK_CPUS_SHARED), "VM",
                    detail->vms[index]->name, problem);
        return;
    }
}

void observer_report(const struct observer *o, Skein__HostDetail *detail)
{
    Skein__HostCapability *cap = detail->capability = CODEC_COPY(o->facts->capability);
    /* The errors come first, because the number of findings is limited. */
    for (size_t i = 0; i < o->n_domains; i++)
        if (!o->domains[i]->is_gone && is_in_broken_postcopy(o->domains[i]))
            add_finding(cap, health_check(CHECK_VM_STALLED), "VM", o->domains[i]->name,
                        "is stalled, because its post-copy migration has lost its connection");
    for (size_t i = 0; i < o->n_hung_pools; i++) {
        add_finding(cap, health_check(CHECK_POOL_UNRESPONSIVE), "storage pool", o->hung_pools[i],
                    "does not respond");
        xml_add_host_feature(cap, "hung", o->hung_pools[i]);
    }
    detail->vms = xcalloc(o->n_domains + 1, sizeof(Skein__VmDetail *));
    for (size_t i = 0; i < o->n_domains; i++) {
        struct known_domain *k = o->domains[i];
        if (!k->is_gone)
            detail->vms[detail->n_vms++] = report_domain(o, k);
        if (k->is_unresponsive)
            add_finding(cap, health_check(CHECK_VM_UNRESPONSIVE), "the QEMU process of VM", k->name,
                        "does not respond");
    }
    for (size_t i = 0; i < detail->n_vms; i++)
        report_shared_cpu(detail, i);
    sum_up(detail);
    if (libvirt_is_local(o->lv))
        report_own_use(detail);
    detail->has_partial = detail->partial = o->partial_since != 0;
    if (detail->partial && clock_mono() - o->partial_since >= BUSY_AFTER_MS)
        CODEC_SET(detail->summary, hypervisor_busy, 1);
}
