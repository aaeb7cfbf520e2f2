#include "agent/io/libvirt/storage/open_images.h"

#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>

#include "agent/io/definition/xml_priv.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/host/storage/image.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/libvirt/storage/disks.h"
#include "planner/core/model/blocker.h"
#include "proto/base/hash.h"

#define SYMPTOM " was deleted or replaced while the VM had it open"
#define REMEDY "move the original back, or save the open image (virsh blockcopy --transient-job)"

/* ---- the inodes of images that were seen with a lock ---- */

#define SLOTS 16384 /* for 1,000 VMs; a collision only forgets the earlier inode */

/* Each slot holds the upper half of the key, and a hash of the inode in its lower half. */
static _Atomic uint64_t inodes[SLOTS];

#define KEY_BITS 0xffffffff00000000u

static uint64_t make_slot(uint64_t key, ino_t inode)
{
    return (key & KEY_BITS) | (hash_fnv(HASH_FNV_START, &inode, sizeof inode) & ~KEY_BITS);
}

/* ---- one file ---- */

struct file_facts {
    char path[IMAGE_PATH_MAX];
    bool is_gone, is_regular, is_locked;
    ino_t inode;
};

static void read_facts(void *data)
{
    struct file_facts *f = data;
    struct stat st;
    if (stat(f->path, &st) < 0) {
        f->is_gone = files_is_gone(f->path);
        return;
    }
    f->inode = st.st_ino;
    f->is_regular = S_ISREG(st.st_mode);
    f->is_locked = f->is_regular && files_is_locked(f->path);
}

static bool was_replaced(const struct image_holder *holder, const struct disk_layer *layer,
                         bool is_backing)
{
    struct file_facts f = {0};
    if (layer->path == NULL || layer->path[0] != '/' || strlen(layer->path) >= sizeof f.path)
        return false;
    snprintf(f.path, sizeof f.path, "%s", layer->path);
    if (!mounts_call(holder->mounts, f.path, read_facts, &f, sizeof f))
        return false;  /* a hung mount is a blocker of its own */
    if (!f.is_regular) /* a full disk copy does not need the path of a backing file */
        return f.is_gone && !is_backing && layer->kind != DISK_BLOCK;

    uint64_t key = hash_fnv(HASH_FNV_START + holder->domain_id, f.path, strlen(f.path));
    uint64_t current = make_slot(key, f.inode);
    if (f.is_locked) {
        atomic_store(&inodes[key % SLOTS], current);
        return false;
    }
    uint64_t remembered = atomic_load(&inodes[key % SLOTS]);
    if ((remembered & KEY_BITS) == (key & KEY_BITS))
        return remembered != current;
    return holder->is_running || text_is(layer->format, "qcow2");
}

/* ---- a VM ---- */

static void describe_chain(const struct image_holder *holder, const struct disk_chain *chain,
                           Skein__VmDetail *vm)
{
    for (size_t i = 0; i < chain->n_layers; i++) {
        if (!was_replaced(holder, &chain->layers[i], i > 0))
            continue;
        xml_add_blocker(vm, "BLOCKED", REMEDY, "%s of disk %.32s" SYMPTOM,
                        i > 0 ? "a backing file" : "the file", chain->target);
        return;
    }
}

void open_images_describe_holder(const struct image_holder *holder,
                                 const struct disk_chains *chains, struct domain_xml *d)
{
    for (const struct domain_disk *disk = d->disks; disk < d->disks + d->n_disks; disk++) {
        if (disk->target == NULL || disk->readonly || disk->medium)
            continue;
        const struct disk_chain *chain = disk_chains_find(chains, disk->target);
        /* With a feature such as a passed descriptor, the path may be only a label. */
        if (chain != NULL && chain->unsupported[0] == '\0')
            describe_chain(holder, chain, d->vm);
    }
}

void open_images_describe(virDomainPtr dom, const char *mounts, const struct disk_chains *chains,
                          struct domain_xml *d)
{
    int state;
    if (d->n_disks == 0 || !text_is(virConnectGetType(virDomainGetConnect(dom)), "QEMU") ||
        virDomainGetState(dom, &state, NULL, 0) < 0)
        return;
    if (state != VIR_DOMAIN_RUNNING && state != VIR_DOMAIN_PAUSED)
        return;
    const struct image_holder holder = {mounts, virDomainGetID(dom), state == VIR_DOMAIN_RUNNING};
    open_images_describe_holder(&holder, chains, d);
}

const char *open_images_find_blocker(const Skein__VmDetail *vm)
{
    for (size_t i = 0; i < vm->n_blockers; i++)
        if (strstr(vm->blockers[i], SYMPTOM) != NULL)
            return vm->blockers[i];
    return NULL;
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
    open_images_describe(dom, or_empty(mounts), &chains, &d);
    const char *blocker = open_images_find_blocker(d.vm);
    if (blocker == NULL)
        return 0;
    struct blocker b;
    blocker_read(blocker, d.vm->name, &b);
    return err_set(err, ERR_CONFLICT, "VM %s: %s; %s", d.vm->name, b.said, b.remedy);
}
