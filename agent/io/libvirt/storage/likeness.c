#include "agent/io/libvirt/storage/likeness.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/definition/xml_disk.h"
#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/libvirt/host/pool_refresh.h"
#include "agent/io/libvirt/vm/inherited.h"
#include "planner/core/constraints/file_changes.h"
#include "proto/base/fd.h"

#define NAMES_BYTES_MAX 200 /* in one offer */
#define NAME_OFFERS_MAX 16  /* about 400 names */

static void attributes_drop(Skein__FileAttributes **a)
{
    skein__file_attributes__free_unpacked(TAKE_PTR(*a), NULL);
}

/* ---- the host ---- */

/* A directory service can have too many names to list, so this reads only the local file. */
static void offer_names(const char *kind, const char *path, Skein__HostCapability *cap)
{
    _cleanup_(fclosep) FILE *file = fopen(path, "re");
    _cleanup_(freep) char *line = NULL;
    _cleanup_(buf_done) struct buf names = {0};
    size_t size = 0, offers = 0;
    while (file != NULL && offers < NAME_OFFERS_MAX && getline(&line, &size, file) > 0) {
        buf_addf(&names, "%s%.*s", names.len > 0 ? " " : "",
                 (int)MIN(strcspn(line, ":\n"), (size_t)32), line);
        if (names.len < NAMES_BYTES_MAX)
            continue;
        _cleanup_(freep) char *full = buf_take(&names);
        xml_string_list_append_printf(&cap->offers, &cap->n_offers, "%s:%s", kind, full);
        offers++;
    }
    if (names.len > 0)
        xml_string_list_append_printf(&cap->offers, &cap->n_offers, "%s:%s", kind, names.data);
}

void likeness_offer(const struct host_pools *pools, Skein__HostCapability *cap)
{
    offer_names(OFFER_USERS, "/etc/passwd", cap);
    offer_names(OFFER_GROUPS, "/etc/group", cap);
    for (const struct host_pool *p = pools->items; p < pools->items + pools->n; p++) {
        bool is_directory = strcmp(p->xml.type, "dir") == 0 || strcmp(p->xml.type, "fs") == 0;
        if (p->shared || !is_directory || mounts_is_on_hung_fuse(pools->mounts, p->xml.path))
            continue;
        if (!file_attributes_can_set_acl(p->xml.path))
            xml_add_host_feature(cap, OFFER_NO_ACL, p->xml.path);
    }
}

/* ---- the originals ---- */

struct original {
    Skein__VmDetail *vm;
    struct account qemu;
    guarantee_set guarantees;
};

static void add_need(const struct original *o, const char *kind, const char *of, const char *value)
{
    xml_string_list_append_printf(&o->vm->needs, &o->vm->n_needs, "%s@%s:%s", kind, of, value);
}

static bool is_everywhere(const char *name)
{
    return strcmp(name, ATTRIBUTES_QEMU) == 0 || strcmp(name, "root") == 0;
}

static bool is_plain(const Skein__FileAttributes *a)
{
    return a->n_acl == 0 && is_everywhere(a->owner) && is_everywhere(a->group);
}

static void require_name(const struct original *o, bool is_group, const char *of, const char *name)
{
    if (!is_everywhere(name) && name[0] != '+')
        add_need(o, is_group ? NEED_GROUP : NEED_USER, of, name);
}

static bool belongs_to_qemu(const Skein__FileAttributes *a)
{
    return strcmp(a->owner, ATTRIBUTES_QEMU) == 0 && strcmp(a->group, ATTRIBUTES_QEMU) == 0;
}

/* libvirt gives the files of a running VM to QEMU. The attributes of such a file name the owner
 * that it gets when the VM stops: the one that libvirt has remembered, or else root. */
static void describe_owner(const struct original *o, const char *of, const char *path,
                           bool is_written, Skein__FileAttributes *a)
{
    bool is_static = (o->guarantees & GIVES(STATIC_OWNERS)) != 0;
    bool is_remembered = (o->guarantees & GIVES(FORGETS_OWNERS)) == 0;
    if (is_static && !belongs_to_qemu(a))
        add_need(o, NEED_STATIC_OWNER, of, guarantee_word(GUARANTEE_STATIC_OWNERS));
    if (is_static || !belongs_to_qemu(a) || o->vm->state == SKEIN__VM_STATE__VM_STOPPED)
        return;
    if (!is_written) /* libvirt never takes a read-only file back */
        return;
    CODEC_SET(a, is_lent, true);
    replace_copy(&a->owner, "root");
    replace_copy(&a->group, "root");
    if (!is_remembered)
        return;
    if (!file_attributes_can_read_remembered_owners()) {
        add_need(o, NEED_CHANGE, of, CHANGE_UNREADABLE_OWNER);
        return;
    }
    file_attributes_read_remembered_owner(path, o->qemu, a);
    if (strcmp(a->owner, "root") != 0 || strcmp(a->group, "root") != 0)
        add_need(o, NEED_CHANGE, of, CHANGE_REMEMBERED_OWNER);
}

static Skein__FileAttributes *describe_file(const struct original *o, const char *of,
                                            const char *path, bool is_written)
{
    Skein__FileAttributes *a = file_attributes_read(path, o->qemu);
    if (a == NULL)
        return NULL;
    describe_owner(o, of, path, is_written, a);
    require_name(o, false, of, a->owner);
    require_name(o, true, of, a->group);
    for (size_t i = 0; i < a->n_acl; i++)
        require_name(o, a->acl[i]->is_group, of, a->acl[i]->name);
    _cleanup_(freep) char *directory = xasprintf("%.*s", (int)(strrchr(path, '/') - path), path);
    if (a->n_acl > 0)
        add_need(o, NEED_ACL, of, directory);
    return a;
}

/* A thin image that the guest has filled counts as preallocated, which takes no more space. */
static void describe_preallocation(const struct original *o, Skein__DiskImage *disk)
{
    struct stat st;
    if (o->vm->state == SKEIN__VM_STATE__VM_STOPPED) /* its files are copied as they are */
        return;
    if (disk->attributes == NULL || disk->capacity_bytes == 0 || stat(disk->path, &st) < 0)
        return;
    bool is_qcow2 = text_is(disk->format, "qcow2");
    bool is_full = (uint64_t)st.st_blocks * 512 >= disk->capacity_bytes;
    bool has_metadata = is_qcow2 && (uint64_t)st.st_size >= disk->capacity_bytes;
    if (!is_full && !has_metadata)
        return;
    /* libvirt preallocates no encrypted image, and a copy with discard='unmap' punches holes. These
     * are allocated after the move (likeness_get_allocated_bytes()). */
    if (disk->encrypted || (is_full && disk->discards))
        return;
    CODEC_SET(disk->attributes, preallocation,
              is_full ? SKEIN__PREALLOCATION__PREALLOCATION_FULL
                      : SKEIN__PREALLOCATION__PREALLOCATION_METADATA);
}

static void describe_link(const struct original *o, const Skein__DiskImage *disk)
{
    struct stat st;
    if (disk->attributes != NULL && lstat(disk->path, &st) == 0 && S_ISLNK(st.st_mode))
        add_need(o, NEED_CHANGE, disk->target, CHANGE_SYMBOLIC_LINK);
}

static void describe_disk(const struct original *o, Skein__DiskImage *disk)
{
    if (!disk->shared && !disk->read_only) {
        disk->attributes = describe_file(o, disk->target, disk->path, true);
        describe_preallocation(o, disk);
        describe_link(o, disk);
    }
    bool keeps_layers = !disk->flattens || o->vm->state == SKEIN__VM_STATE__VM_STOPPED;
    if (!keeps_layers && disk->n_reads > 0)
        add_need(o, NEED_CHANGE, disk->target, CHANGE_OVERLAY);
    for (size_t i = 0; i < disk->n_reads; i++)
        if (!disk->reads[i]->shared && keeps_layers)
            disk->reads[i]->attributes =
                describe_file(o, disk->target, disk->reads[i]->path, false);
}

static void describe_nvram(const struct original *o)
{
    _cleanup_(attributes_drop) Skein__FileAttributes *a =
        file_attributes_read(o->vm->nvram_path, o->qemu);
    if (a != NULL && !is_plain(a))
        add_need(o, NEED_CHANGE, "nvram", CHANGE_NVRAM_ACCESS);
}

void likeness_describe(const Skein__HostCapability *home, Skein__VmDetail *vm)
{
    const struct original o = {vm, inherited_read_qemu_account(home),
                               inherited_read_guarantees(home)};
    if (vm->manager != NULL || o.guarantees == 0) /* not this machine's files */
        return;
    for (size_t i = 0; i < vm->n_disks; i++)
        describe_disk(&o, vm->disks[i]);
    for (size_t i = 0; i < vm->n_snapshot_files; i++)
        if (vm->snapshot_files[i]->path != NULL)
            describe_disk(&o, vm->snapshot_files[i]);
    describe_nvram(&o);
}

/* ---- the copies ---- */

static char *format_permissions(struct file_permissions p)
{
    return xasprintf(
        "<permissions><mode>0%03o</mode><owner>%u</owner><group>%u</group></permissions>", p.mode,
        p.owner.user, p.owner.group);
}

static struct file_permissions choose_permissions(const Skein__FileAttributes *a,
                                                  const Skein__HostCapability *here)
{
    struct account qemu = inherited_read_qemu_account(here);
    struct file_permissions p = file_attributes_map(a, qemu);
    bool is_static = (inherited_read_guarantees(here) & GIVES(STATIC_OWNERS)) != 0;
    /* Without dynamic_ownership, nothing else gives the file to QEMU. An older source sends no
     * attributes. */
    if (is_static && (a == NULL || a->is_lent))
        p.owner = qemu;
    return p;
}

char *likeness_permissions_xml(const Skein__FileAttributes *a, const Skein__HostCapability *here)
{
    _cleanup_(freep) char *permissions = format_permissions(choose_permissions(a, here));
    /* libvirt ignores <nocow/> on a file system that always writes in place. */
    return xasprintf("%s%s", permissions, a != NULL && a->no_cow ? "<nocow/>" : "");
}

#define WAY_FORWARD "; to move it anyway, use skein migrate --accept-loss file-attributes"

int likeness_check(const char *path, const Skein__FileAttributes *a,
                   const Skein__HostCapability *here, struct err *err)
{
    if (a == NULL)
        return 0;
    _cleanup_(freep) char *directory = xasprintf("%.*s", (int)(strrchr(path, '/') - path), path);
    const char *name = file_attributes_find_unknown_name(a, inherited_read_qemu_account(here));
    if (name != NULL)
        return err_set(err, ERR_INCOMPATIBLE,
                       "the copy %s would lose its user or group %s" WAY_FORWARD, path, name);
    if (a->n_acl > 0 && !file_attributes_can_set_acl(directory))
        return err_set(err, ERR_INCOMPATIBLE, "the copy %s would lose its ACL" WAY_FORWARD, path);
    return 0;
}

int likeness_complete(const char *path, const Skein__FileAttributes *a,
                      const Skein__HostCapability *here, struct err *err)
{
    _cleanup_(freep) char *directory = xasprintf("%.*s", (int)(strrchr(path, '/') - path), path);
    if (a == NULL || !file_attributes_can_set_acl(directory)) /* see likeness_check() */
        return 0;
    return file_attributes_set_acl(path, a, inherited_read_qemu_account(here), err);
}

int likeness_adopt(const char *path, bool is_in_pool, const Skein__FileAttributes *a,
                   const Skein__HostCapability *here, bool accepts_loss, struct err *err)
{
    struct err why;
    struct account qemu = inherited_read_qemu_account(here);
    struct file_permissions p = choose_permissions(a, here);
    if (a == NULL || file_attributes_match(path, a, p, qemu))
        return 0;
    if (is_in_pool && file_attributes_set_permissions(path, p, &why) == 0)
        return likeness_complete(path, a, here, err);
    if (accepts_loss)
        return 0;
    return err_set(err, ERR_INCOMPATIBLE,
                   "the existing file %s has other permissions than the "
                   "VM's disk; give it the owner %u:%u, the mode %03o and %s ACL, or use "
                   "--accept-loss file-attributes",
                   path, p.owner.user, p.owner.group, a->mode & ACCESSPERMS,
                   a->has_group_permissions ? "the disk's" : "no");
}

uint64_t likeness_get_allocated_bytes(const Skein__DiskImage *original)
{
    if (original->device || original->allocated_mib == 0)
        return 0;
    return original->allocated_mib >= original->capacity_bytes >> 20 ? original->capacity_bytes : 0;
}

/* Returns NULL unless the disk is a file on this machine. */
static Skein__FileAttributes *read_disk_in_use(const Skein__DiskImage *disk,
                                               const Skein__HostCapability *here)
{
    Skein__VmDetail *vm = codec_new_message(&skein__vm_detail__descriptor); /* for unused needs */
    CODEC_SET(vm, state, SKEIN__VM_STATE__VM_RUNNING);
    const struct original o = {vm, inherited_read_qemu_account(here),
                               inherited_read_guarantees(here)};
    Skein__FileAttributes *a = NULL;
    if (o.guarantees != 0 && disk->path != NULL)
        a = describe_file(&o, disk->target, disk->path, true);
    skein__vm_detail__free_unpacked(vm, NULL);
    return a;
}

/* libvirt must lend the file to QEMU, which a file server with root_squash forbids. */
static bool can_be_lent(const char *path, struct account qemu)
{
    struct stat st;
    if (stat(path, &st) < 0 || chown(path, qemu.user, qemu.group) < 0)
        return false;
    return chown(path, st.st_uid, st.st_gid) == 0;
}

/* libvirt then creates the copy itself, for QEMU's account and without an ACL. */
static int leave_to_libvirt(const char *path, const Skein__FileAttributes *a, bool accepts_loss,
                            struct err *err)
{
    if (accepts_loss || is_plain(a))
        return 0;
    return err_set(err, ERR_INCOMPATIBLE,
                   "the file server does not let root set the owner and ACL of %s" WAY_FORWARD,
                   path);
}

int likeness_create_empty(virConnectPtr conn, const struct host_pool *pool, const char *path,
                          const Skein__DiskImage *original, const Skein__HostCapability *here,
                          bool accepts_loss, struct err *err)
{
    struct stat st;
    /* Each attempt has its own name, so the file is another program's. If it were empty, libvirt
     * would fill it, whatever its permissions are. */
    if (lstat(path, &st) == 0)
        return err_set(err, ERR_CONFLICT, "cannot create %s, because it already exists", path);
    _cleanup_pool_ virStoragePoolPtr handle = NULL;
    _cleanup_(attributes_drop) Skein__FileAttributes *a = read_disk_in_use(original, here);
    if (a == NULL)
        return 0;
    if (!accepts_loss && likeness_check(path, a, here, err) < 0)
        return -(int)err->code;
    if (pool_open_for_creation(conn, pool->xml.name, path, &handle, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *name = disk_xml_escape(strrchr(path, '/') + 1);
    _cleanup_(freep) char *permissions = likeness_permissions_xml(a, here);
    _cleanup_(freep) char *xml = xasprintf("<volume><name>%s</name><capacity>0</capacity>"
                                           "<target><format type='raw'/>%s</target></volume>",
                                           name, permissions);
    _cleanup_volume_ virStorageVolPtr volume = virStorageVolCreateXML(handle, xml, 0);
    if (volume == NULL && pool->shared) /* the server has refused the owner */
        return leave_to_libvirt(path, a, accepts_loss, err);
    if (volume == NULL)
        return libvirt_error(err, "cannot create %s", path);
    if (!pool->shared || can_be_lent(path, inherited_read_qemu_account(here)))
        return likeness_complete(path, a, here, err);
    if (virStorageVolDelete(volume, 0) < 0)
        return libvirt_error(err, "cannot delete %s", path);
    return leave_to_libvirt(path, a, accepts_loss, err);
}

int likeness_remote_permissions_xml(const char *path, virConnectPtr here, virConnectPtr there,
                                    char **ret, struct err *err)
{
    _cleanup_(host_capability_drop) Skein__HostCapability *source = NULL, *destination = NULL;
    if (host_recent_capability(here, &source, err) < 0 ||
        host_recent_capability(there, &destination, err) < 0)
        return -(int)err->code;
    struct account qemu = inherited_read_qemu_account(destination);
    _cleanup_(attributes_drop) Skein__FileAttributes *a =
        file_attributes_read(path, inherited_read_qemu_account(source));
    if (a != NULL && !is_everywhere(a->owner))
        free(TAKE_PTR(a->owner));
    if (a != NULL && !is_everywhere(a->group))
        free(TAKE_PTR(a->group));
    *ret = format_permissions(file_attributes_map(a, qemu));
    return 0;
}
