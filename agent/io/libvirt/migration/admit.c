/* admit.c - may a VM arrive? What the destination checks before it reserves. */

#include "agent/core/base/hv_needs.h"
#include "agent/core/base/memory.h"
#include "agent/core/model/judge.h"
#include "agent/core/storage/verbatim.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/host/pool_refresh.h"
#include "agent/io/libvirt/libvirt.h"
#include "agent/io/libvirt/storage/arrival.h"
#include "agent/io/libvirt/storage/disks.h"
#include "planner/core/model/arrival_memory.h"
#include "planner/core/model/metrics.h"
#include "proto/codec.h"
#include "tls/pki/file.h"

static void first_found(void *arg, const char *code, const char *message, const char *remedy)
{
    struct err *err = arg;
    if (err->code == ERR_OK)
        err_set_cause(err,
                      fit_code_from_name(code) == FIT_CHECKSUM_PENDING ? ERR_UNAVAILABLE
                                                                       : ERR_INCOMPATIBLE,
                      code, "%s: %s; %s", code, message, remedy);
}

/* Files that this host was not seen to have, as they are elsewhere, it may have all the same. */
static void look_for_files(const Skein__VmDetail *vm, Skein__HostCapability *cap)
{
    _cleanup_(freep) char *mounts = probe_mounts();
    char text[CODEC_NAME_MAX + 1];
    for (size_t i = 0; i < vm->n_needs; i++) {
        const char *value = strchr(vm->needs[i], ':');
        const char *end = value != NULL ? strrchr(value, ' ') : NULL;
        _cleanup_(freep) char *line = NULL;
        if (value == NULL || value[1] != '/')
            continue;
        if (strncmp(vm->needs[i], "present@", 8) == 0 && mounts != NULL) {
            line = files_answer(mounts, value + 1);
        } else if (starts_with(vm->needs[i], "same@") && end != NULL && mounts != NULL) {
            _cleanup_(freep) char *path = xasprintf("%.*s", (int)(end - value - 1), value + 1);
            files_offer(mounts, path, cap);
        } else if (strncmp(vm->needs[i], "file", 4) == 0 && end != NULL) {
            _cleanup_(freep) char *path = xasprintf("%.*s", (int)(end - value - 1), value + 1);
            line = files_name(path, text, sizeof text) ? xasprintf("file:%s", text) : NULL;
        }
        if (line != NULL && codec_text_ok(line, CODEC_NAME_MAX))
            strings_add(&cap->offers, &cap->n_offers, line);
    }
    for (size_t i = 0; i < vm->n_disks && mounts != NULL; i++)
        for (size_t k = 0; k < vm->disks[i]->n_reads; k++) {
            const Skein__DiskLayer *layer = vm->disks[i]->reads[k];
            if (layer->path != NULL && (layer->digest != NULL || layer->has_size_bytes))
                files_offer(mounts, layer->path, cap);
        }
}

/* By the planner's own judge. What the host that it leaves has it says when it asks. */
static int admit_needs(const struct libvirt *lv, Skein__HostCapability *cap,
                       const Skein__VmDetail *vm, const struct hv_move *move, struct err *err)
{
    struct err first = {0};
    look_for_files(vm, cap);
    const struct judge_pair pair = {.vm = vm,
                                    .from = vm->home,
                                    .to = cap,
                                    .to_name = "this host",
                                    .copy_storage = move->how.storage != MIGRATE_STORAGE_NONE,
                                    .accepted = move->how.accepted,
                                    .offline = move->how.mode == MIGRATE_OFFLINE,
                                    .map = &move->map};
    if (lv->base.program->judge(&pair, first_found, &first, err) < 0)
        return -(int)err->code;
    if (first.code != ERR_OK)
        *err = first;
    return -(int)first.code;
}

static int admit_path(const struct host_pools *pools, const struct hv_move *move, const char *path,
                      struct err *err)
{
    const struct host_pool *pool = leftovers_pool_of(pools, path);
    if (pool == NULL || pool->fault == NULL)
        return 0;
    return err_set_cause(err, ERR_INCOMPATIBLE, "STORAGE",
                         "STORAGE: cannot copy %s: pool %s on %s takes no disks: %s", path,
                         pool->xml.name, move->to, pool->fault);
}

/* A file system may have gone since the leader received this host's report. */
static int admit_pools(const struct host_pools *pools, const Skein__HostCapability *cap,
                       const Skein__VmDetail *vm, const struct hv_move *move, struct err *err)
{
    const struct disk_move check = {vm, &move->how, move->to, &move->map};
    for (size_t i = 0; verbatim_image_at(vm, i) != NULL; i++) {
        const Skein__DiskImage *disk = verbatim_image_at(vm, i);
        _cleanup_(freep) char *path = disk_describe_dest_image(&check, disk, cap).path;
        if (disk_is_copied(disk, &move->how) && admit_path(pools, move, path, err) < 0)
            return -(int)err->code;
        for (size_t k = 0; k < disk->n_reads; k++) {
            const Skein__DiskLayer *layer = disk->reads[k];
            if (!disk_copy_includes_read_only_file(disk, layer, &move->how))
                continue;
            if (!file_exists(layer->path) && admit_path(pools, move, layer->path, err) < 0)
                return -(int)err->code;
        }
    }
    return 0;
}

static int admit_memory(const struct libvirt *lv, virConnectPtr conn,
                        const Skein__HostCapability *cap, const Skein__VmDetail *vm,
                        struct err *err)
{
    struct host_memory memory;
    if (!vm->has_memory_mib)
        return err_set(err, ERR_INVALID, "the memory size of VM \"%s\" is unknown", vm->name);
    if (vm->has_hugepages_kib && vm->hugepages_kib > 0) {
        uint64_t free_mib = 0;
        for (size_t i = 0; i < cap->n_hugepages; i++)
            if (cap->hugepages[i]->size_kib == vm->hugepages_kib && cap->hugepages[i]->has_free)
                free_mib = cap->hugepages[i]->free * vm->hugepages_kib >> 10;
        return free_mib >= vm->memory_mib
                   ? 0
                   : err_set(err, ERR_CAPACITY,
                             "VM \"%s\" needs %llu MiB in pages of %u KiB, but only %llu MiB are "
                             "free on the destination",
                             vm->name, (unsigned long long)vm->memory_mib, vm->hugepages_kib,
                             (unsigned long long)free_mib);
    }
    if (host_memory(conn, libvirt_is_local(lv), &memory, err) < 0)
        return -(int)err->code;
    int64_t needed_mib =
        arrival_memory_mib(sat_signed(memory_resident_mib(vm)), METRIC_GET(vm, memory_growth_mib),
                           sat_signed(vm->memory_mib));
    if (needed_mib <= sat_signed(memory.available_mib))
        return 0;
    return err_set(err, ERR_CAPACITY,
                   "VM \"%s\" uses %lld MiB of memory on arrival, but only %llu MiB are available "
                   "on the destination",
                   vm->name, (long long)needed_mib, (unsigned long long)memory.available_mib);
}

/* A shut off definition of the same VM, left by an earlier visit, is in nobody's way. */
static int admit_identity(virConnectPtr conn, const struct hv_move *move, const char *name,
                          struct err *err)
{
    struct hv_seen seen;
    if (libvirt_look_on(conn, move->uuid, &seen, err) < 0)
        return -(int)err->code;
    if (seen.present && seen.state != SKEIN__VM_STATE__VM_STOPPED)
        return err_set_cause(err, ERR_EXISTS, CAUSE_TWO_COPIES,
                             "VM \"%s\" is active here already (%s)", name, seen.reason);
    _cleanup_dom_ virDomainPtr other = virDomainLookupByName(conn, name);
    char uuid[VIR_UUID_STRING_BUFLEN];
    if (other != NULL && virDomainGetUUIDString(other, uuid) == 0 && strcmp(uuid, move->uuid) != 0)
        return err_set_cause(err, ERR_INCOMPATIBLE, CAUSE_NAME_TAKEN,
                             "the destination has another VM named \"%s\" (%s)", name, uuid);
    return 0;
}

static int admit(struct libvirt *lv, virConnectPtr conn, Skein__HostCapability *cap,
                 const struct hv_move *move, const Skein__VmDetail *vm, struct err *err)
{
    _cleanup_(host_pools_done) struct host_pools pools = {0};
    struct host_devices devices = {0};
    if (disks_verify_mounts(vm, err) < 0 || host_resources(conn, NULL, cap, &pools, err) < 0)
        return -(int)err->code;
    arrival_prepare(lv, &(struct arrival){.vm = vm, .map = &move->map});
    host_offer_busy_ports(vm, cap);
    leftovers_offer_directories(&pools, cap);
    host_devices_read(&devices, 0);
    host_add_devices(&devices, cap);
    host_devices_done(&devices);
    if (admit_identity(conn, move, vm->name != NULL ? vm->name : move->vm, err) < 0 ||
        admit_pools(&pools, cap, vm, move, err) < 0 || admit_needs(lv, cap, vm, move, err) < 0 ||
        host_admit_devices(conn, vm, err) < 0 ||
        (move->how.mode != MIGRATE_OFFLINE && admit_memory(lv, conn, cap, vm, err) < 0) ||
        libvirt_check_transport(move, cap, "server", err) < 0)
        return -(int)err->code;
    return disks_prepare(conn, &pools, cap, vm, move, err);
}

/* libvirt checks a VM's devices and networks when it starts the VM, and a refusal at that point
 * harms nothing. The reservation has already counted huge pages. */
static int admit_start(const struct libvirt *lv, virConnectPtr conn, const struct hv_move *move,
                       const Skein__VmDetail *vm, struct err *err)
{
    if (admit_identity(conn, move, vm->name != NULL ? vm->name : move->vm, err) < 0)
        return -(int)err->code;
    return vm->hugepages_kib > 0 ? 0 : admit_memory(lv, conn, NULL, vm, err);
}

/* A volume that was removed behind libvirt's back, as the one that an earlier move has left, is
 * there for it until it looks again: it would not make the file that the disk is copied to. Pools
 * that the VM has nothing in are let be: one that cannot be read would be switched off. */
static void refresh_pools(virConnectPtr conn, const Skein__VmDetail *vm)
{
    struct err ignored; /* the migration reports a file that libvirt cannot create */
    const unsigned flags = VIR_CONNECT_LIST_STORAGE_POOLS_ACTIVE |
                           VIR_CONNECT_LIST_STORAGE_POOLS_DIR | VIR_CONNECT_LIST_STORAGE_POOLS_FS;
    LIBVIRT_EACH (virStoragePool, pool, virConnectListAllStoragePools, conn, flags)
        if (texts_contain_n(vm->storage, vm->n_storage, virStoragePoolGetName(pool)))
            pool_refresh(pool, &ignored);
}

int libvirt_admit(struct hypervisor *hv, const struct hv_move *move, const Skein__VmDetail *vm,
                  struct err *err)
{
    struct libvirt *lv = (struct libvirt *)hv;
    _cleanup_call_ struct libvirt_call call = {0};
    Skein__HostCapability *cap = NULL;
    int rc = libvirt_begin(lv, &call, err);
    if (rc == 0 && move->starts)
        return admit_start(lv, call.conn, move, vm, err);
    if (rc == 0 && move->how.storage != MIGRATE_STORAGE_NONE && vm->n_disks == 0)
        refresh_pools(call.conn, vm);
    if (rc == 0)
        rc = host_recent_capability(call.conn, &cap, err);
    if (rc == 0)
        rc = admit(lv, call.conn, cap, move, vm, err);
    skein__host_capability__free_unpacked(cap, NULL);
    return rc;
}
