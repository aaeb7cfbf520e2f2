/* describe.c - what a VM needs, by its definition, by the host that it runs on, and, where
 * only that knows, by its QEMU. Made here once; planner, doctor, pre-check and destination judge by
 * it. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/io/config/libvirt_conf.h"
#include "agent/io/definition/needs.h"
#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/qemu_log.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/libvirt.h"
#include "agent/io/libvirt/storage/disks.h"
#include "agent/io/libvirt/storage/overlay_obstacles.h"
#include "agent/io/libvirt/vm/backup.h"
#include "agent/io/libvirt/vm/inherited.h"
#include "agent/io/libvirt/vm/media.h"
#include "agent/io/libvirt/vm/monitor.h"
#include "agent/io/libvirt/vm/restart_needs.h"
#include "agent/io/libvirt/vm/state.h"
#include "agent/io/libvirt/vm/tpm.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/codec.h"

/* ---- processor ---- */

static void forget(char ***items, size_t *n)
{
    texts_free(TAKE_PTR(*items), *n);
    *n = 0;
}

/* An emulated processor of another kind: each QEMU of that kind has it. */
static void describe_foreign(Skein__VmDetail *vm)
{
    _cleanup_(freep) char *line = xasprintf("guest:%s", vm->arch);
    strings_add(&vm->needs, &vm->n_needs, line);
    free(TAKE_PTR(vm->machine));
    free(TAKE_PTR(vm->cpu_model));
    forget(&vm->cpu_features, &vm->n_cpu_features);
}

/* libvirt writes down a model and what it switched on and off. Spelt out, it is what the guest
 * sees; the host's own list was made in the same way (host.c). */
static void describe_processor(virConnectPtr conn, const struct domain_xml *d,
                               const Skein__HostCapability *home)
{
    Skein__VmDetail *vm = d->vm;
    bool plain = vm->n_cpu_features == 0 && vm->cpu_model != NULL &&
                 texts_contain_n(home->usable_models, home->n_usable_models, vm->cpu_model);
    if (d->cpu == NULL || d->type == NULL || home->n_cpu_features == 0 || plain)
        return;
    _cleanup_(host_capability_drop) Skein__HostCapability *sees = host_expand_guest_cpu(conn, d);
    if (sees == NULL)
        return;
    for (size_t i = 0; i < home->n_cpu_features; i++)
        if (!texts_contain_n(sees->cpu_features, sees->n_cpu_features, home->cpu_features[i]))
            strings_add(&vm->cpu_without, &vm->n_cpu_without, home->cpu_features[i]);
    vm->has_cpu_compared = vm->cpu_compared = 1;
}

/* ---- files ---- */

#define EJECT "virsh change-media {vm} %s --eject --live"

/* Of "POOL/VOLUME"; NULL: it is no file of this host's own. */
static char *volume_path(const struct host_pools *pools, const char *name)
{
    size_t n = strcspn(name, "/");
    for (size_t i = 0; i < pools->n; i++) {
        const struct pool_xml *p = &pools->items[i].xml;
        if (strlen(p->name) == n && strncmp(p->name, name, n) == 0 &&
            (strcmp(p->type, "dir") == 0 || strcmp(p->type, "fs") == 0))
            return xasprintf("%s%s", p->path, name + n);
    }
    return NULL;
}

/* On storage that hosts share it is that storage that is needed. */
bool libvirt_name_file(const void *arg, const char *name, char *ret, size_t size)
{
    const struct host_pools *pools = arg;
    _cleanup_(freep) char *path = name[0] == '/' ? xstrdup(name) : volume_path(pools, name);
    if (path == NULL || state_is_shared(pools, path))
        return false;
    if (!pools->far && files_name(path, ret, size))
        return true;
    bool seen = !pools->far && (access(path, F_OK) == 0 || files_is_gone(path));
    int n = snprintf(ret, size, "%s %c", path, seen ? '-' : '?');
    return n > 0 && (size_t)n < size;
}

/* The other host opens the path as it is written: it needs the link by which that leads to shared
 * storage, too. Hosts know those of the usual folders only (host/storage/files.h). */
static void describe_link(const Skein__HostCapability *home, const struct host_pools *pools,
                          const char *kind, const char *of, const char *path, Skein__VmDetail *vm)
{
    _cleanup_(freep) char *offer = xasprintf("link:%s", path);
    char *end = offer + strlen(offer);
    for (; end != NULL; end = strrchr(offer, '/')) {
        *end = '\0';
        if (texts_contain_n(home->offers, home->n_offers, offer) &&
            state_is_shared(pools, offer + strlen("link:"))) /* not the root of an automounter */
            break;
    }
    if (end != NULL)
        xml_string_list_append_printf(&vm->needs, &vm->n_needs, "%s@%s%s", kind, of,
                                      strchr(offer, ':'));
}

static bool has_disk_on(const struct host_pools *pools, const struct domain_xml *d,
                        const char *target)
{
    struct probe_mount mount;
    for (size_t i = 0; i < d->n_disks; i++)
        if (d->disks[i].real != NULL && probe_mount_of(pools->mounts, d->disks[i].real, &mount) &&
            strcmp(mount.target, target) == 0)
            return true;
    return false;
}

/* A base image, a kernel or a log may be on shared storage that none of its disks is on. A medium
 * may have been removed there: only this QEMU still has it open. */
static void describe_shared_file(const Skein__HostCapability *home, const struct host_pools *pools,
                                 const struct need_file *f, struct domain_xml *d)
{
    struct probe_mount mount;
    if (f->path[0] != '/' || !state_find_shared_mount(pools, f->path, &mount))
        return;
    if (!has_disk_on(pools, d, mount.target))
        describe_link(home, pools, "link/file", f->of, f->path, d->vm);
    if (strcmp(f->kind, "file/cd") != 0 || pools->far || !files_is_gone_far(f->path))
        return;
    _cleanup_(freep) char *eject = xasprintf("eject it: %s", SHELL(EJECT, f->of));
    xml_add_blocker(d->vm, "MEDIUM", eject, "the medium in drive %s was removed: %s", f->of,
                    f->path);
}

/* A volume that is only read is a medium where hosts can compare it as a file. */
static void describe_volume(const struct host_pools *pools, struct domain_disk *disk)
{
    if (disk->kind != DISK_VOLUME || disk->cdrom || disk->pool == NULL)
        return;
    _cleanup_(freep) char *folder = volume_path(pools, disk->pool);
    disk->medium = disk->readonly && folder != NULL;
}

/* libvirt moves no VM that writes to a file of its host's own, unless that is copied; these two
 * never are (qemuMigrationSrcIsSafe, qemuMigrationAnyCopyDisk). */
static void describe_disk(const Skein__HostCapability *home, const struct host_pools *pools,
                          struct domain_xml *d, struct domain_disk *disk)
{
    char name[CODEC_NAME_MAX + 1];
    bool shared;
    describe_volume(pools, disk);
    if (disk->kind != DISK_FILE || disk->path == NULL || disk->target == NULL)
        return;
    disk->real = host_follow(pools, disk->path);
    host_disk_place(pools, disk, name, sizeof name, &shared);
    if (shared && d->active && strcmp(disk->real, disk->path) != 0)
        describe_link(home, pools, "link", disk->target, disk->path, d->vm);
    if (shared || disk->readonly || !d->active)
        return;
    _cleanup_(freep) char *eject = xasprintf("eject it: %s", SHELL(EJECT, disk->target));
    if (disk->cdrom)
        xml_add_blocker(d->vm, "MEDIUM", eject,
                        "the medium in drive %s is writable and is a local file", disk->target);
    else if (disk->shareable)
        xml_add_blocker(d->vm, "BLOCKED",
                        "move the disk to shared storage, or detach it (virsh detach-disk {vm})",
                        "disk %s is local, and other VMs share it", disk->target);
}

/* libvirt goes by a table of its own (virFileIsSharedFS), and takes any other file system for its
 * host's. Read up to 11.3, which knows BeeGFS; SMB it knows in version 1 only. */
static bool libvirt_takes_for_local(const char *type, unsigned long libvirt)
{
    static const char *const unknown[] = {"cifs",         "smb3",     "fuse.ceph", "fuse.ceph-fuse",
                                          "fuse.moosefs", "fuse.mfs", "lustre",    "pvfs2"};
    if (texts_contain_n(unknown, ARRAY_SIZE(unknown), type))
        return libvirt < 11004000;
    return strcmp(type, "beegfs") == 0 && libvirt < 9001000;
}

static bool is_named_as_shared(const char *path)
{
    _cleanup_(virconf_done) struct virconf conf = {0};
    libvirt_conf_read(LIBVIRT_CONF_DIRECTORY, "qemu.conf", &conf, NULL);
    const struct virconf_entry *e = virconf_find(&conf, "shared_filesystems");
    for (size_t i = 0; e != NULL && i < e->n_items; i++)
        if (strcmp(path, e->items[i]) == 0 || files_is_below(path, e->items[i]))
            return true;
    return false;
}

bool libvirt_mistakes_for_local(const struct host_pools *pools, unsigned long libvirt,
                                const char *path)
{
    struct probe_mount m;
    return !pools->far && probe_mount_of(pools->mounts, path, &m) &&
           libvirt_takes_for_local(m.type, libvirt) && !is_named_as_shared(path);
}

void libvirt_describe_mounts(const struct host_pools *pools, unsigned long libvirt,
                             struct domain_xml *d)
{
    struct probe_mount m;
    for (size_t i = 0; i < d->n_disks && d->active && !pools->far; i++) {
        const struct domain_disk *disk = &d->disks[i];
        if (disk->real != NULL && !disk->readonly &&
            probe_mount_of(pools->mounts, disk->real, &m) &&
            libvirt_mistakes_for_local(pools, libvirt, disk->real))
            xml_add_blocker(
                d->vm, "BLOCKED",
                "move the disk to NFS, or with libvirt 11 list its directory in shared_filesystems "
                "(qemu.conf)",
                "disk %s is on %.20s, which libvirt does not recognise as shared storage",
                disk->target, m.type);
    }
}

/* ---- what only QEMU knows ---- */

/* Why this running VM cannot be moved, as a list: an empty one if it can, NULL if QEMU does not
 * say. The question leaves a mark on the VM ("custom-monitor"), so that it is asked of those only
 * that have parts which may or may not. */
static json_t *qemu_reasons(virDomainPtr dom)
{
    _cleanup_json_ json_t *migration = NULL;
    if (monitor_run(dom, "query-migrate", NULL, &migration, &(struct err){0}) < 0)
        return NULL;
    json_t *reasons = json_object_get(migration, "blocked-reasons");
    return json_is_array(reasons) ? json_incref(reasons) : json_array();
}

/* libvirt switches off what the host cannot give, and holds the other end to the rest. An option
 * "-cpu" asks for all of it again there, and libvirt then refuses the VM (virCPUx86UpdateLive). */
static void check_own_processor(virDomainPtr dom, Skein__VmDetail *vm)
{
    _cleanup_json_ json_t *features = NULL;
    json_t *arguments = json_pack("{s:s, s:s}", "path", "/machine/unattached/device[0]", "property",
                                  "unavailable-features");
    if (monitor_run(dom, "qom-get", arguments, &features, &(struct err){0}) < 0)
        return;
    const char *feature = json_string_value(json_array_get(features, 0));
    if (feature != NULL)
        xml_add_blocker(
            vm, "BLOCKED", "describe the CPU in <cpu> instead (virsh edit {vm}), and restart it",
            "its QEMU option -cpu asks for %.40s, which its host does not support", feature);
}

static bool is_asked(const char *type)
{
    static const char *const types[] = {"hostdev-pci", "hostdev-mdev", "interface-hostdev",
                                        "interface-vdpa"};
    return texts_contain_n(types, ARRAY_SIZE(types), type);
}

#define VIRTIOFS_MOVES 11000000 /* libvirt's version: it moves those whose daemon hands over */

/* The guest's open files are opened again there: all hosts must have the same. */
static bool shares_folders(const struct host_pools *pools, struct domain_xml *d)
{
    struct probe_mount mount;
    for (size_t i = 0; i < d->n_folders; i++) {
        if (!state_find_shared_mount(pools, d->folders[i], &mount) ||
            !codec_text_ok(mount.target, CODEC_NAME_MAX))
            return false;
        strings_add(&d->vm->storage, &d->vm->n_storage, mount.target);
    }
    return d->n_folders > 0;
}

static void drop_doubted(struct domain_xml *d)
{
    Skein__VmDetail *vm = d->vm;
    for (size_t i = vm->n_blockers; i-- > 0;)
        if (texts_contain_n(d->doubted, d->n_doubted, vm->blockers[i]))
            strings_remove(vm->blockers, &vm->n_blockers, i);
}

static void describe_devices(virDomainPtr dom, const struct host_pools *pools, struct domain_xml *d,
                             unsigned long libvirt)
{
    Skein__VmDetail *vm = d->vm;
    bool folders = d->active && libvirt >= VIRTIOFS_MOVES && shares_folders(pools, d);
    _cleanup_json_ json_t *reasons =
        d->active && (d->ask_qemu || folders) ? qemu_reasons(dom) : NULL;
    const char *reason = json_string_value(json_array_get(reasons, 0));
    bool moves = reasons != NULL && json_array_size(reasons) == 0, explained = vm->n_blockers > 0;
    if (moves)
        drop_doubted(d);
    for (size_t i = 0; i < vm->n_devices; i++) {
        Skein__Device *device = vm->devices[i];
        if (strcmp(device->type, "virtiofs-socket") == 0)
            device->migratable = moves && libvirt >= VIRTIOFS_MOVES;
        else if (strcmp(device->type, "virtiofs") == 0)
            device->migratable = moves && folders;
        else if (moves && is_asked(device->type))
            device->migratable = 1;
        explained = explained || !device->migratable;
    }
    if (reason != NULL && !explained)
        xml_add_blocker(
            vm, "BLOCKED", "remove that device or setting (virsh edit {vm}), and restart the VM",
            "QEMU cannot migrate it: %.*s", (int)MIN(strcspn(reason, ";\n"), (size_t)150), reason);
}

/* An address from qemu.conf, a card out of a network's pool: a running VM's definition shows them
 * like those that are written down. Who may only read is not told how it would travel. */
static void drop_chosen(virDomainPtr dom, struct vm_needs *n)
{
    struct err err;
    struct vm_needs travels;
    if (!needs_may_be_chosen(n))
        return;
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, VIR_DOMAIN_XML_MIGRATABLE);
    if (text == NULL)
        text = virDomainGetXMLDesc(dom, VIR_DOMAIN_XML_INACTIVE);
    if (text == NULL || needs_xml_parse(text, &travels, &err) < 0)
        return;
    needs_drop_chosen(n, &travels);
    needs_done(&travels);
}

void libvirt_describe(virDomainPtr dom, const char *text, const Skein__HostCapability *home,
                      const struct host_pools *pools, struct domain_xml *d)
{
    struct err err;
    struct vm_needs n;
    unsigned long qemu = 0, libvirt = 0;
    virConnectPtr conn = virDomainGetConnect(dom);
    if (d->vm == NULL || needs_xml_parse(text, &n, &err) < 0)
        return;
    virConnectGetVersion(conn, &qemu);
    virConnectGetLibVersion(conn, &libvirt);
    if (d->vm->arch != NULL && home->arch != NULL && !caps_run(home->arch, d->vm->arch))
        describe_foreign(d->vm);
    if (!pools->far)
        media_describe(dom, text, &n, d);
    for (size_t i = 0; i < d->n_disks; i++)
        describe_disk(home, pools, d, &d->disks[i]);
    disks_describe(dom, text, pools, d);
    libvirt_describe_mounts(pools, libvirt, d);
    tpm_describe(pools, libvirt, d);
    /* its VMs are transient; one that it has let go, or that was imported, is defined */
    if (d->of_cloudstack && d->vm->manager == NULL && virDomainIsPersistent(dom) == 0)
        d->vm->manager = xstrdup("CloudStack");
    if (d->active) { /* of a definition alone nothing is started there */
        describe_processor(conn, d, home);
        if (d->has_cpu_option)
            check_own_processor(dom, d->vm);
        drop_chosen(dom, &n);
        if (!pools->far)
            d->vm->qemu = qemu_log_read_version(virDomainGetName(dom));
        for (size_t i = 0; i < n.n_files; i++)
            describe_shared_file(home, pools, &n.files[i], d);
        needs_tell(&n, home, libvirt_name_file, pools, d->vm);
        needs_as_at_home(home, d);
        needs_check_cache(&n, qemu, d->vm);
    }
    describe_devices(dom, pools, d, libvirt);
    inherited_describe(dom, text, home, pools, d);
    tpm_require_features(text, pools, d);
    state_describe(dom, text, home, pools, d);
    backup_add_migration_blocker(text, d->vm);
    overlay_obstacles_describe(dom, text, home, pools, d);
    needs_done(&n);
}

void libvirt_describe_cold_start(virDomainPtr dom, const char *text, const struct vm_needs *needs,
                                 const Skein__HostCapability *home, const struct host_pools *pools,
                                 struct domain_xml *d)
{
    d->active = true; /* the VM is described as it would run */
    if (d->vm->arch != NULL && home->arch != NULL && !caps_run(home->arch, d->vm->arch))
        describe_foreign(d->vm);
    for (size_t i = 0; i < d->n_disks; i++)
        describe_disk(home, pools, d, &d->disks[i]);
    disks_describe(dom, text, pools, d);
    describe_processor(virDomainGetConnect(dom), d, home);
    for (size_t i = 0; i < needs->n_files; i++)
        describe_shared_file(home, pools, &needs->files[i], d);
    needs_tell(needs, home, libvirt_name_file, pools, d->vm);
    needs_as_at_home(home, d);
    inherited_describe_cold_start(text, home, pools, d);
    shares_folders(pools, d);
}

/* ---- a VM that would leave ---- */

/* Its definition can go without all this: people want to know before they start it there. */
static void describe_start(virConnectPtr conn, struct subject *s)
{
    struct err err;
    struct vm_needs n;
    unsigned long qemu = 0;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    if (needs_xml_parse(s->text, &n, &err) < 0)
        return;
    virConnectGetVersion(conn, &qemu);
    needs_tell(&n, s->host, libvirt_name_file, &s->pools, &vm);
    needs_check_cache(&n, qemu, &vm);
    for (size_t i = 0; i < vm.n_blockers; i++)
        strings_add(&s->d.later, &s->d.n_later, vm.blockers[i]);
    forget(&vm.blockers, &vm.n_blockers);
    s->start = vm.needs;
    s->n_start = vm.n_needs;
    needs_done(&n);
}

int subject_read(virDomainPtr dom, struct subject *ret, struct err *err)
{
    struct subject s = {.text = virDomainGetXMLDesc(dom, 0)};
    virConnectPtr conn = virDomainGetConnect(dom);
    int rc = s.text != NULL ? domain_xml_parse(s.text, &s.d, err)
                            : libvirt_error(err, "the VM's definition");
    if (rc == 0)
        rc = host_recent_capability(conn, &s.host, err);
    if (rc == 0)
        rc = host_resources(conn, NULL, s.host, &s.pools, err);
    if (rc < 0) {
        subject_done(&s);
        return rc;
    }
    host_find_devices(conn, &s.d);
    libvirt_describe(dom, s.text, s.host, &s.pools, &s.d);
    if (!s.d.active)
        describe_start(conn, &s);
    struct pacemaker p = {0};
    pacemaker_read(&p);
    if (s.d.vm->manager == NULL && texts_contain_n(p.vms, p.n, s.d.vm->name))
        s.d.vm->manager = xstrdup("Pacemaker");
    pacemaker_done(&p);
    contents_require(s.host, s.d.vm);
    backup_drop_other_blockers_if_active(s.d.vm);
    *ret = s;
    return 0;
}

void subject_done(struct subject *s)
{
    domain_xml_done(&s->d);
    host_pools_done(&s->pools);
    skein__host_capability__free_unpacked(s->host, NULL);
    forget(&s->start, &s->n_start);
    free(s->text);
    *s = (struct subject){0};
}
