/* state.c - describes the state that a VM has outside its running definition. */
#include "agent/io/libvirt/vm/state.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/core/storage/disk_check.h"
#include "agent/io/definition/needs.h"
#include "agent/io/definition/state.h"
#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/file_records.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/libvirt/storage/disks.h"
#include "agent/io/libvirt/vm/tpm.h"
#include "planner/core/constraints/needs.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"
#include "proto/codec.h"

#define NEXT_START_REMEDY "change the definition (virsh edit {vm}), or use --accept-loss next-start"
#define SNAPSHOTS_OFFLINE_REMEDY                                                                   \
    "shut the VM down to move it with its snapshots (skein migrate --copy-storage {vm}), delete "  \
    "them, or use --accept-loss snapshots"

static void add_item(Skein__VmDetail *vm, enum inventory_item item)
{
    strings_add(&vm->state_items, &vm->n_state_items, inventory_name(item));
}

bool state_is_blocked_by(const Skein__VmDetail *vm, enum fit_code code)
{
    for (size_t i = 0; i < vm->n_blockers; i++)
        if (fit_blocker_code(vm->blockers[i]) == code)
            return true;
    return false;
}

/* ---- files ---- */

bool state_find_shared_mount(const struct host_pools *pools, const char *path,
                             struct probe_mount *ret)
{
    _cleanup_(freep) char *real = host_follow(pools, path);
    return probe_mount_of(pools->mounts, real, ret) && ret->shared;
}

bool state_is_shared(const struct host_pools *pools, const char *path)
{
    struct probe_mount mount;
    return state_find_shared_mount(pools, path, &mount);
}

/* If the file is on shared storage, makes that storage a need of the VM and returns true. */
static bool require_if_shared(const struct host_pools *pools, const char *path, Skein__VmDetail *vm)
{
    struct probe_mount mount;
    if (!state_find_shared_mount(pools, path, &mount))
        return false;
    if (codec_text_ok(mount.target, CODEC_NAME_MAX))
        strings_add(&vm->storage, &vm->n_storage, mount.target);
    return true;
}

char *state_save_path(virDomainPtr dom)
{
    return xasprintf(STATE_SAVE_DIRECTORY "/%s.save", virDomainGetName(dom));
}

/* libvirt reports only the images that it wrote itself or found at its start, but restores any. */
bool state_has_managed_save(virDomainPtr dom, bool local)
{
    _cleanup_(freep) char *path = state_save_path(dom);
    return virDomainHasManagedSaveImage(dom, 0) == 1 || (local && access(path, F_OK) == 0);
}

/* The file is copied before the migration, so the destination needs only its directory. */
static void require_nvram_directory(Skein__VmDetail *vm)
{
    for (size_t i = vm->n_needs; i-- > 0;)
        if (starts_with(vm->needs[i], "present@nvram:") ||
            starts_with(vm->needs[i], "present@+nvram:"))
            strings_remove(vm->needs, &vm->n_needs, i);
    const char *slash = strrchr(vm->nvram_path, '/');
    _cleanup_(freep) char *need =
        xasprintf("present@nvram:%.*s", (int)MAX(slash - vm->nvram_path, 1), vm->nvram_path);
    if (strcmp(strchr(need, ':') + 1, STATE_NVRAM_DIRECTORY) != 0 &&
        codec_text_ok(need, CODEC_NAME_MAX))
        strings_add(&vm->needs, &vm->n_needs, need);
}

static void describe_nvram(const char *text, const struct host_pools *pools, struct domain_xml *d)
{
    _cleanup_(freep) char *path = state_nvram_path(text);
    if (path == NULL || require_if_shared(pools, path, d->vm))
        return;
    d->vm->nvram_path = text_label(path, CODEC_NAME_MAX);
    if (pools->far)
        return;
    require_nvram_directory(d->vm);
    file_record_forget(path); /* the VM has returned, so the file is no leftover */
}

struct gone_query {
    char path[PATH_MAX];
    bool is_gone;
};

static void check_gone(void *data)
{
    struct gone_query *q = data;
    q->is_gone = access(q->path, F_OK) < 0 && errno == ENOENT;
}

bool state_file_is_gone(const char *mounts, const char *path)
{
    struct gone_query q = {0};
    /* The packaged services have temporary directories of their own. */
    if (path[0] != '/' || starts_with(path, "/tmp/") || starts_with(path, "/var/tmp/"))
        return false;
    snprintf(q.path, sizeof q.path, "%s", path);
    return mounts_call(mounts, path, check_gone, &q, sizeof q) && q.is_gone;
}

/* libvirt silently creates both again at the next start. */
static void describe_lost_items(const char *text, const struct host_pools *pools,
                                struct domain_xml *d)
{
    Skein__VmDetail *vm = d->vm;
    _cleanup_(freep) char *nvram = state_nvram_path(text);
    if (d->tpm != NULL && tpm_state_is_gone(pools->mounts, d->tpm))
        strings_add(&vm->lost_items, &vm->n_lost_items, inventory_name(ITEM_TPM_STATE));
    if (nvram != NULL && state_file_is_gone(pools->mounts, nvram))
        strings_add(&vm->lost_items, &vm->n_lost_items, inventory_name(ITEM_NVRAM));
}

/* ---- snapshots ---- */

/* path is a file, a block device or "POOL/VOLUME". */
static bool snapshot_path_is_shared(const struct host_pools *pools, const char *path,
                                    Skein__VmDetail *vm)
{
    char storage[CODEC_NAME_MAX + 1];
    bool shared;
    if (starts_with(path, "/dev/"))
        return !pools->far && host_shares_device(path);
    if (path[0] == '/')
        return require_if_shared(pools, path, vm);
    _cleanup_(freep) char *pool = xasprintf("%.*s", (int)strcspn(path, "/"), path);
    host_disk_place(pools, &(struct domain_disk){.kind = DISK_VOLUME, .pool = pool}, storage,
                    sizeof storage, &shared);
    if (shared)
        strings_add(&vm->storage, &vm->n_storage, storage);
    return shared;
}

static int list_snapshot_files(virDomainPtr dom, struct state_strings *files, struct err *err)
{
    virDomainSnapshotPtr *list = NULL;
    int n = virDomainListAllSnapshots(dom, &list, 0);
    int rc = n < 0 ? libvirt_error(err, "cannot list the snapshots") : 0;
    for (int i = 0; i < n; i++) {
        _cleanup_(freep) char *text = rc == 0 ? virDomainSnapshotGetXMLDesc(list[i], 0) : NULL;
        if (rc == 0)
            rc = text != NULL ? state_snapshot_files(text, files, err)
                              : libvirt_error(err, "cannot read a snapshot");
        virDomainSnapshotFree(list[i]);
    }
    free(list);
    return rc;
}

static bool has_local_disk(const Skein__VmDetail *vm)
{
    for (size_t i = 0; i < vm->n_disks; i++)
        if (disk_is_copied(vm->disks[i],
                           &(struct migration_choice){.storage = MIGRATE_STORAGE_ALL}))
            return true;
    return false;
}

/* A live disk copy contains neither internal snapshots nor the other layers and branches of
 * external ones. Only the copy of a shut-off VM's files keeps them (storage/snapshot_files.h). */
static void describe_snapshots(virDomainPtr dom, const struct host_pools *pools,
                               struct domain_xml *d)
{
    static const char remedy[] =
        "delete the snapshots (virsh snapshot-delete {vm}), or use --accept-loss snapshots";
    _cleanup_(state_strings_done) struct state_strings files = {0};
    struct err err = {0};
    if (virDomainSnapshotNum(dom, 0) <= 0)
        return;
    add_item(d->vm, ITEM_SNAPSHOTS);
    if (list_snapshot_files(dom, &files, &err) < 0) {
        xml_add_blocker(d->vm, "SNAPSHOTS", remedy, "the VM's snapshots cannot be checked (%.80s)",
                        err.msg);
        return;
    }
    const char *local = NULL;
    for (size_t i = 0; i < files.n; i++)
        if (!snapshot_path_is_shared(pools, files.items[i], d->vm) && local == NULL)
            local = files.items[i];
    bool is_copied = has_local_disk(d->vm);
    if (is_copied && !d->active)
        return;
    for (size_t i = 0; i < d->n_disks && local == NULL; i++) {
        char storage[CODEC_NAME_MAX + 1];
        bool shared;
        host_disk_place(pools, &d->disks[i], storage, sizeof storage, &shared);
        if (!shared && !d->disks[i].medium)
            local = d->disks[i].target != NULL ? d->disks[i].target : "a disk";
    }
    if (local == NULL)
        return;
    _cleanup_(freep) char *label = text_label(local, CODEC_NAME_MAX);
    xml_add_blocker(d->vm, "SNAPSHOTS", is_copied ? SNAPSHOTS_OFFLINE_REMEDY : remedy,
                    "the VM has snapshots, and %s is not on shared storage", label);
}

/* ---- the next start ---- */

/* Returns the needs of a definition that is not running. The caller frees the message. */
static Skein__VmDetail *read_start_needs(const char *text, const Skein__HostCapability *home,
                                         const struct host_pools *pools)
{
    struct vm_needs needs;
    struct err err;
    Skein__VmDetail *start = codec_new_message(&skein__vm_detail__descriptor);
    if (needs_xml_parse(text, &needs, &err) == 0) {
        needs_tell(&needs, home, libvirt_name_file, pools, start);
        needs_done(&needs);
    }
    return start;
}

/* Does the VM have this "KIND@OF:VALUE" need, for any OF? A mapping between sites treats each
 * disk of a pool separately, so the OF of a pool must match. */
static bool has_need(const Skein__VmDetail *vm, const char *need)
{
    size_t kind = strcspn(need, "@:");
    if (starts_with(need, "pool@"))
        return texts_contain_n(vm->needs, vm->n_needs, need);
    for (size_t i = 0; i < vm->n_needs; i++)
        if (strcspn(vm->needs[i], "@:") == kind && strncmp(vm->needs[i], need, kind) == 0 &&
            strcmp(strchrnul(vm->needs[i], ':'), strchrnul(need, ':')) == 0)
            return true;
    return false;
}

static void add_next_need(Skein__VmDetail *vm, const char *need)
{
    size_t kind = strcspn(need, "@:");
    xml_string_list_append_printf(&vm->needs, &vm->n_needs, "%.*s@%c%s", (int)kind, need,
                                  NEED_NEXT_START, need + kind + (need[kind] == '@'));
}

static void add_next_value(Skein__VmDetail *vm, const char *kind, const char *of, const char *value)
{
    _cleanup_(freep) char *need = xasprintf("%s@%s:%s", kind, of, value);
    add_next_need(vm, need);
}

/* A port may be free by the next start. Amounts are limited to those of the current host only for
 * a running VM. A file that is missing here as well is not lost by the migration. */
static bool matters_at_next_start(const char *need, const struct host_pools *pools)
{
    static const char *const ignored[] = {"vacant", "mtu", "processors", "nodes"};
    const char *value = strchrnul(need, ':'), *size = strrchr(need, ' ');
    for (size_t i = 0; i < ARRAY_SIZE(ignored); i++)
        if (starts_with(need, ignored[i]))
            return false;
    if (starts_with(need, "present@"))
        return pools->far || access(value + 1, F_OK) == 0;
    return size == NULL || strcmp(size, " -") != 0;
}

static bool has_disk(const struct domain_xml *d, const struct domain_disk *disk)
{
    for (size_t i = 0; i < d->n_disks; i++) {
        const struct domain_disk *own = &d->disks[i];
        if (texts_equal(own->path, disk->path) && texts_equal(own->pool, disk->pool) &&
            texts_equal(own->volume, disk->volume) && texts_equal(own->source, disk->source))
            return true;
    }
    return false;
}

static void describe_next_disk(const Skein__HostCapability *home, const struct host_pools *pools,
                               struct domain_disk *disk, Skein__VmDetail *vm)
{
    char storage[CODEC_NAME_MAX + 1];
    bool shared;
    struct probe_mount mount;
    const char *target = disk->target != NULL ? disk->target : "?";
    if (disk->kind == DISK_FILE && disk->path != NULL)
        disk->real = host_follow(pools, disk->path);
    host_disk_place(pools, disk, storage, sizeof storage, &shared);
    if (disk->real != NULL && state_find_shared_mount(pools, disk->real, &mount) &&
        FIND_POINTER_BY_TEXT(home->storage, home->n_storage, name, mount.target) != NULL)
        add_next_value(vm, "storage", target, mount.target); /* a file needs no pool */
    else if (shared && storage[0] != '\0')
        add_next_value(vm, "storage", target, storage);
    else if (!shared && !disk->medium)
        xml_add_blocker(
            vm, "NEXT_START", NEXT_START_REMEDY,
            "at its next start, the VM needs disk %s (%s), which exists only on its current host",
            target, host_get_disk_image_display_name(disk, storage));
}

static size_t count_devices(const Skein__VmDetail *vm, const char *type)
{
    size_t n = 0;
    for (size_t i = 0; i < vm->n_devices; i++)
        n += strcmp(vm->devices[i]->type, type) == 0;
    return n;
}

static void describe_next_hardware(const Skein__VmDetail *next, const Skein__HostCapability *home,
                                   Skein__VmDetail *vm)
{
    for (size_t i = 0; i < next->n_networks; i++)
        if (!texts_contain_n(vm->networks, vm->n_networks, next->networks[i]))
            add_next_value(vm, "network", "", next->networks[i]);
    if (next->machine != NULL && !texts_equal(next->machine, vm->machine) &&
        texts_contain_n(home->machines, home->n_machines, next->machine))
        add_next_value(vm, "machine", "", next->machine);
    if (next->cpu_model != NULL && !texts_equal(next->cpu_model, vm->cpu_model) &&
        texts_contain_n(home->usable_models, home->n_usable_models, next->cpu_model))
        add_next_value(vm, "model", "", next->cpu_model);
    for (size_t i = 0; i < next->n_devices; i++) {
        const char *type = next->devices[i]->type;
        if (starts_with(type, "hostdev") && count_devices(next, type) > count_devices(vm, type))
            xml_add_blocker(vm, "NEXT_START", NEXT_START_REMEDY,
                            "at its next start, the VM needs a device of its current host (%s)",
                            type);
    }
}

static void follow_links(const struct host_pools *pools, struct disk_chains *chains)
{
    for (struct disk_chain *c = chains->items; c < chains->items + chains->n; c++) {
        for (struct disk_layer *layer = c->layers; layer < c->layers + c->n_layers; layer++) {
            _cleanup_(freep) char *written = layer->path;
            layer->path = written != NULL ? host_follow(pools, written) : NULL;
        }
    }
}

/* After a pool move, libvirt updates only the persistent disk with the same target name. Any other
 * persistent disk that refers to the file would use the old file at the next start. */
static void describe_next_sources(virDomainPtr dom, const char *text,
                                  const struct host_pools *pools, Skein__VmDetail *vm)
{
    _cleanup_(disk_chains_done) struct disk_chains next = {0};
    struct err err;
    if (vm->n_disks == 0 ||
        disks_read_chains(virDomainGetConnect(dom), pools->mounts, text, &next, &err) < 0)
        return;
    follow_links(pools, &next);
    for (size_t i = 0; i < vm->n_disks; i++) {
        Skein__DiskImage *disk = vm->disks[i];
        if (disk->path == NULL || disk->unsupported_in_pool_move != NULL)
            continue;
        _cleanup_(freep) char *real = host_follow(pools, disk->path);
        const struct disk_chain *other =
            disk_chains_find_other_disk_using_path(&next, disk->target, real);
        if (other != NULL)
            disk->unsupported_in_pool_move = xasprintf(
                "a file that the persistent definition uses for disk %.32s (restart the VM first)",
                other->target);
    }
}

/* The persistent definition migrates with the VM, but libvirt checks only the running one. */
static void describe_next_start(virDomainPtr dom, const Skein__HostCapability *home,
                                const struct host_pools *pools, struct domain_xml *d)
{
    _cleanup_(domain_xml_done) struct domain_xml next = {0};
    struct err err;
    _cleanup_(freep) char *text =
        virDomainIsPersistent(dom) == 1 ? virDomainGetXMLDesc(dom, VIR_DOMAIN_XML_INACTIVE) : NULL;
    if (text == NULL || domain_xml_parse(text, &next, &err) < 0)
        return;
    Skein__VmDetail *start = read_start_needs(text, home, pools);
    for (size_t i = 0; i < start->n_needs; i++)
        if (!has_need(d->vm, start->needs[i]) && matters_at_next_start(start->needs[i], pools))
            add_next_need(d->vm, start->needs[i]);
    skein__vm_detail__free_unpacked(start, NULL);
    if (!pools->far)
        host_find_devices(virDomainGetConnect(dom), &next);
    for (size_t i = 0; i < next.n_disks; i++)
        if (!has_disk(d, &next.disks[i]))
            describe_next_disk(home, pools, &next.disks[i], d->vm);
    describe_next_sources(dom, text, pools, d->vm);
    describe_next_hardware(next.vm, home, d->vm);
}

/* A cold start works with any version of the firmware, so its size does not matter. */
static void require_start_file(const char *need, Skein__VmDetail *vm)
{
    const char *size = strrchr(need, ' ');
    if (starts_with(need, "file/firmware@") && size != NULL) {
        const char *of = strchr(need, '@');
        _cleanup_(freep) char *present = xasprintf("present%.*s", (int)(size - of), of);
        add_next_need(vm, present);
    } else if (starts_with(need, "file") || starts_with(need, "present@") ||
               starts_with(need, "sought@") || starts_with(need, NEED_BOOT_FILE "@")) {
        add_next_need(vm, need);
    }
}

/* A shut-off VM can be edited before its next start, so its hardware needs are only advice. Its
 * data depends on its secrets, its protection on its filters, and its start on files that would
 * stay behind. Saved memory needs everything. */
static void describe_shut_off(virDomainPtr dom, const char *text, const Skein__HostCapability *home,
                              const struct host_pools *pools, struct domain_xml *d)
{
    Skein__VmDetail *vm = d->vm;
    bool saved = state_has_managed_save(dom, !pools->far);
    if (saved) {
        add_item(vm, ITEM_MANAGED_SAVE);
        require_if_shared(pools, STATE_SAVE_DIRECTORY, vm);
    }
    Skein__VmDetail *start = read_start_needs(text, home, pools);
    for (size_t i = 0; i < start->n_needs; i++) {
        const char *need = start->needs[i];
        if (saved || starts_with(need, "secret@") || starts_with(need, "filter:"))
            strings_add(&vm->needs, &vm->n_needs, need);
        else if (starts_with(need, "pool@")) /* refuses only an unrelated pool of that name */
            xml_string_list_append_printf(&vm->needs, &vm->n_needs, "volume%s", strchr(need, '@'));
        else if (matters_at_next_start(need, pools))
            require_start_file(need, vm);
    }
    skein__vm_detail__free_unpacked(start, NULL);
}

void state_describe(virDomainPtr dom, const char *text, const Skein__HostCapability *home,
                    const struct host_pools *pools, struct domain_xml *d)
{
    if (d->vm->manager != NULL) /* its manager migrates it, and keeps its state */
        return;
    if (d->active)
        describe_next_start(dom, home, pools, d);
    else
        describe_shut_off(dom, text, home, pools, d);
    if (d->tpm != NULL)
        require_if_shared(pools, d->tpm, d->vm);
    describe_nvram(text, pools, d);
    if (d->active && !pools->far)
        describe_lost_items(text, pools, d);
    describe_snapshots(dom, pools, d);
    if (virDomainListAllCheckpoints(dom, NULL, 0) > 0)
        add_item(d->vm, ITEM_CHECKPOINTS);
}

/* ---- jobs ---- */

void state_describe_job(virDomainPtr dom, Skein__VmDetail *vm)
{
    virDomainControlInfo control;
    struct hv_seen seen;
    /* The question would wait for a monitor that is busy or hung. */
    if (virDomainGetControlInfo(dom, &control, 0) < 0 || control.state != VIR_DOMAIN_CONTROL_OK ||
        libvirt_seen(dom, &seen, NULL) < 0 || !seen.job || seen.job_name[0] == '\0')
        return;
    if (strcmp(seen.job_name, HV_JOB_BACKUP) == 0)
        xml_add_blocker(vm, "BACKUP", "wait for the backup to finish", "a backup job is running");
    else
        xml_add_blocker(vm, "JOB_RUNS",
                        "wait for the job to finish, or abort it (virsh domjobabort {vm})",
                        "a %s job is running", seen.job_name);
}

/* ---- the destination ---- */

void state_find_stale_definition(virDomainPtr dom, const char *to, virConnectPtr there,
                                 struct hv_findings *f)
{
    unsigned char uuid[VIR_UUID_BUFLEN];
    _cleanup_dom_ virDomainPtr old =
        virDomainGetUUID(dom, uuid) == 0 ? virDomainLookupByUUID(there, uuid) : NULL;
    if (old == NULL || virDomainIsActive(old) != 0)
        return;
    if (strcmp(virDomainGetName(old), virDomainGetName(dom)) != 0)
        finding_add(f, "STALE_DEFINITION", NULL,
                    "%s has an old definition with the same UUID as this VM, under the name \"%s\"",
                    to, virDomainGetName(old));
    else if (virDomainSnapshotNum(old, 0) > 0 || virDomainListAllCheckpoints(old, NULL, 0) > 0 ||
             state_has_managed_save(old, false))
        finding_add(f, "STALE_DEFINITION", NULL,
                    "%s has an old definition of the VM with snapshots, checkpoints or saved state",
                    to);
}
