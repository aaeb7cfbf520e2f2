#include "agent/io/libvirt/storage/open_images.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/qemu_process.h"
#include "agent/io/host/storage/image.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/libvirt/storage/disks.h"
#include "agent/io/libvirt/vm/state.h"
#include "planner/core/model/blocker.h"
#include "proto/base/fd.h"

#define SYMPTOM " was deleted or replaced while the VM had it open"
#define REMEDY "move the original back, or save the open image (virsh blockcopy --transient-job)"
#define READ_ONLY_SYMPTOM " was replaced while the VM was reading it"
#define READ_ONLY_REMEDY "move the original back, eject the medium, or restart the VM"
#define UNKNOWN_REMEDY "fix that, restart the VM, or use --accept-loss open-images"

enum image_state {
    IMAGE_UNCHANGED,
    IMAGE_DELETED,
    IMAGE_REPLACED,
    IMAGE_UNKNOWN,
    IMAGE_HUNG /* its file system does not respond */
};

struct holder {
    pid_t pid;
    const char *mounts;
    struct open_files files; /* those that no layer has matched yet */
    struct err why;          /* of the latest IMAGE_UNKNOWN */
};

/* ---- one file ---- */

struct path_facts {
    char path[IMAGE_PATH_MAX + 32];
    int error; /* errno, or 0 */
    struct stat st;
};

static void read_path(void *data)
{
    struct path_facts *f = data;
    f->error = stat(f->path, &f->st) < 0 ? errno : 0;
    if (f->error != 0 || !S_ISREG(f->st.st_mode))
        return;
    /* An NFS client answers stat() from its cache, but asks the server when it opens a file. */
    _cleanup_(closep) int fd = open(f->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd >= 0)
        f->error = fstat(fd, &f->st) < 0 ? errno : 0;
    else if (errno == ENOENT)
        f->error = ENOENT;
}

static void read_descriptor(void *data)
{
    struct path_facts *f = data;
    struct statx st;
    f->error = statx(AT_FDCWD, f->path, AT_STATX_FORCE_SYNC, STATX_NLINK, &st) < 0 ? errno : 0;
}

/* A file server does not know that a client has a file open, and reuses a deleted file's inode. */
static enum image_state confirm_match(const struct holder *h, const char *path, int fd)
{
    struct path_facts f = {0};
    snprintf(f.path, sizeof f.path, "/proc/%d/fd/%d", (int)h->pid, fd);
    if (!mounts_call(h->mounts, path, read_descriptor, &f, sizeof f))
        return IMAGE_HUNG;
    return f.error == ESTALE || f.error == ENOENT ? IMAGE_REPLACED : IMAGE_UNCHANGED;
}

static enum image_state match_descriptor(struct holder *h, const char *path, const struct stat *st)
{
    bool is_device = S_ISBLK(st->st_mode), is_on_other_mount = false;
    for (struct open_file *f = h->files.items; f < h->files.items + h->files.n; f++) {
        if (f->identity.is_device != is_device)
            continue;
        if (!is_device && f->identity.inode != st->st_ino)
            continue;
        if (f->identity.device == (is_device ? st->st_rdev : st->st_dev)) {
            int fd = f->fd;
            *f = h->files.items[--h->files.n];
            return confirm_match(h, path, fd);
        }
        is_on_other_mount = !is_device;
    }
    if (!is_on_other_mount)
        return IMAGE_REPLACED;
    err_set(&h->why, ERR_UNKNOWN, "its file system was mounted again");
    return IMAGE_UNKNOWN;
}

static enum image_state examine_path(struct holder *h, const char *path, enum disk_kind kind)
{
    struct path_facts f = {0};
    if (path == NULL || path[0] != '/') /* on the network */
        return IMAGE_UNCHANGED;
    /* The packaged services have temporary directories of their own. */
    if (starts_with(path, "/tmp/") || starts_with(path, "/var/tmp/"))
        snprintf(f.path, sizeof f.path, "/proc/%d/root%s", (int)h->pid, path);
    else
        snprintf(f.path, sizeof f.path, "%s", path);
    if (!mounts_call(h->mounts, path, read_path, &f, sizeof f))
        return IMAGE_HUNG;
    if (f.error == ENOENT || f.error == ENOTDIR)
        return kind == DISK_BLOCK ? IMAGE_UNCHANGED : IMAGE_DELETED; /* see host_find_devices() */
    if (f.error != 0) {
        err_set(&h->why, ERR_IO, "root cannot look up its path (%s)", strerror(f.error));
        return IMAGE_UNKNOWN;
    }
    /* QEMU may reach an iSCSI pool's volume over the network instead of through its device. */
    if (S_ISREG(f.st.st_mode) || (S_ISBLK(f.st.st_mode) && kind != DISK_VOLUME))
        return match_descriptor(h, path, &f.st);
    return IMAGE_UNCHANGED;
}

/* ---- a VM ---- */

static enum image_state examine_layer(struct holder *h, const struct disk_layer *layer,
                                      bool is_written)
{
    enum image_state state = examine_path(h, layer->path, layer->kind);
    if (state == IMAGE_UNCHANGED)
        state = examine_path(h, layer->data_file, DISK_FILE);
    return state == IMAGE_DELETED && !is_written ? IMAGE_UNCHANGED : state;
}

static void add_unknown(Skein__VmDetail *vm, const char *target, const char *why)
{
    xml_add_blocker(vm, "OPEN_IMAGES", UNKNOWN_REMEDY,
                    "Skein cannot verify that disk %.32s is the file that QEMU has open: %s",
                    target, why);
}

static void add_lost(Skein__VmDetail *vm, const char *file, const char *target)
{
    xml_add_blocker(vm, "BLOCKED", REMEDY, "%s of disk %.32s" SYMPTOM, file, target);
    strings_add(&vm->lost_items, &vm->n_lost_items, inventory_name(ITEM_DISK_CONTENTS));
}

/* disks_refresh() then reports the hung mount, and the VM is described again. */
static void mark_incomplete(Skein__VmDetail *vm, const char *target)
{
    Skein__DiskImage *disk = FIND_POINTER_BY_TEXT(vm->disks, vm->n_disks, target, target);
    if (disk != NULL)
        CODEC_SET(disk, incomplete, true);
}

/* Returns true if all layers are known to be unchanged. */
static bool describe_chain(struct holder *h, const struct disk_chain *chain, bool is_read_only,
                           Skein__VmDetail *vm)
{
    enum image_state state = IMAGE_UNCHANGED;
    const char *file = NULL;
    for (size_t i = 0; i < chain->n_layers && state == IMAGE_UNCHANGED; i++) {
        state = examine_layer(h, &chain->layers[i], i == 0 && !is_read_only);
        file = i == 0 ? "the file" : "a backing file";
    }
    if (state == IMAGE_UNCHANGED)
        return true;
    if (state == IMAGE_HUNG)
        mark_incomplete(vm, chain->target);
    else if (state == IMAGE_UNKNOWN)
        add_unknown(vm, chain->target, h->why.msg);
    else if (strstr(chain->unsupported, "fdgroup") != NULL)
        add_unknown(vm, chain->target, "its path only labels a passed descriptor");
    else if (is_read_only)
        xml_add_blocker(vm, "BLOCKED", READ_ONLY_REMEDY, "%s of disk %.32s" READ_ONLY_SYMPTOM, file,
                        chain->target);
    else
        add_lost(vm, file, chain->target);
    return false;
}

/* Returns the first disk that has an image with a path, or NULL. */
static const char *find_disk_with_path(const struct disk_chains *chains)
{
    for (const struct disk_chain *c = chains->items; c < chains->items + chains->n; c++)
        for (size_t i = 0; i < c->n_layers; i++)
            if (c->layers[i].path != NULL && c->layers[i].path[0] == '/')
                return c->target;
    return NULL;
}

bool open_images_describe_process(pid_t pid, const char *mounts, const struct disk_chains *chains,
                                  struct domain_xml *d)
{
    struct holder h = {.pid = pid, .mounts = mounts};
    if (qemu_process_list_files(pid, &h.files, &h.why) < 0) {
        add_unknown(d->vm, or_empty(find_disk_with_path(chains)), h.why.msg);
        return false;
    }
    bool is_verified = true;
    for (const struct domain_disk *disk = d->disks; disk < d->disks + d->n_disks; disk++) {
        const struct disk_chain *chain =
            disk->target != NULL ? disk_chains_find(chains, disk->target) : NULL;
        if (chain == NULL)
            continue;
        bool is_read_only = disk->readonly || disk->medium;
        bool is_unchanged = describe_chain(&h, chain, is_read_only, d->vm);
        if (!is_unchanged && !is_read_only)
            is_verified = false;
    }
    open_files_done(&h.files);
    return is_verified;
}

bool open_images_describe(virDomainPtr dom, const char *mounts, const struct disk_chains *chains,
                          struct domain_xml *d)
{
    int state;
    const char *first = find_disk_with_path(chains);
    if (first == NULL)
        return true;
    if (!text_is(virConnectGetType(virDomainGetConnect(dom)), "QEMU") ||
        virDomainGetState(dom, &state, NULL, 0) < 0)
        return false;
    if (state != VIR_DOMAIN_RUNNING && state != VIR_DOMAIN_PAUSED)
        return false;
    pid_t pid;
    struct err why;
    if (qemu_process_find(virDomainGetName(dom), d->vm->uuid, &pid, &why) < 0) {
        add_unknown(d->vm, first, why.msg);
        return false;
    }
    return open_images_describe_process(pid, mounts, chains, d);
}

static const char *find_blocker(const Skein__VmDetail *vm, const char *symptom)
{
    for (size_t i = 0; i < vm->n_blockers; i++)
        if (strstr(vm->blockers[i], symptom) != NULL)
            return vm->blockers[i];
    return NULL;
}

bool open_images_have_blocker(const Skein__VmDetail *vm)
{
    return find_blocker(vm, SYMPTOM) != NULL || find_blocker(vm, READ_ONLY_SYMPTOM) != NULL ||
           state_is_blocked_by(vm, FIT_OPEN_IMAGES);
}

int open_images_verify(virDomainPtr dom, struct err *err)
{
    _cleanup_(domain_xml_done) struct domain_xml d = {0};
    _cleanup_(disk_chains_done) struct disk_chains chains = {0};
    _cleanup_(freep) char *mounts = probe_mounts();
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, 0);
    if (text == NULL)
        return libvirt_error(err, "cannot read the definition of VM %s", virDomainGetName(dom));
    if (domain_xml_parse(text, &d, err) < 0 ||
        disks_read_chains(virDomainGetConnect(dom), or_empty(mounts), text, &chains, err) < 0)
        return -(int)err->code;
    bool is_verified = open_images_describe(dom, or_empty(mounts), &chains, &d);
    const char *blocker = find_blocker(d.vm, SYMPTOM);
    if (blocker == NULL)
        return is_verified ? 1 : 0;
    struct blocker b;
    blocker_read(blocker, d.vm->name, &b);
    return err_set(err, ERR_CONFLICT, "VM %s: %s; %s", d.vm->name, b.said, b.remedy);
}

bool open_images_is_path_lost(virDomainPtr dom, const char *mounts, const char *path)
{
    char uuid[VIR_UUID_STRING_BUFLEN] = "";
    struct holder h = {.mounts = mounts};
    virDomainGetUUIDString(dom, uuid);
    if (qemu_process_find(virDomainGetName(dom), uuid, &h.pid, &h.why) < 0 ||
        qemu_process_list_files(h.pid, &h.files, &h.why) < 0)
        return state_file_is_gone(mounts, path);
    enum image_state state = examine_path(&h, path, DISK_FILE);
    open_files_done(&h.files);
    return state == IMAGE_DELETED || state == IMAGE_REPLACED;
}
