/* disk.c - a running VM's disk goes to another pool of its host (blockcopy), and
 * what is left over is removed. The copy's name tells whose job it is. */
#include <stdio.h>
#include <sys/stat.h>

#include "agent/core/storage/disk_check.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/copy_proof.h"
#include "agent/io/host/storage/image.h"
#include "agent/io/host/storage/mounts.h"
#include "agent/io/host/storage/truncation.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/libvirt.h"
#include "agent/io/libvirt/storage/disks.h"
#include "agent/io/libvirt/storage/disks_proof.h"
#include "agent/io/libvirt/storage/kept_space.h"
#include "agent/io/libvirt/storage/likeness.h"
#include "agent/io/libvirt/storage/open_images.h"
#include "agent/io/libvirt/vm/backup.h"
#include "agent/io/libvirt/vm/definition_sync.h"
#include "proto/base/clock.h"
#include "proto/base/log.h"
#include "proto/codec.h"

/* ---- pools ---- */

/* Only such whose volumes are files: a copy must not need to know where a device may be written. */
static int find_pool(const struct host_pools *pools, const char *name, const struct host_pool **ret,
                     struct err *err)
{
    static const char *const types[] = {"dir", "fs", "netfs"};
    const struct host_pool *pool = FIND_BY_TEXT(pools->items, pools->n, xml.name, name);
    if (pool == NULL)
        return err_set(err, ERR_INCOMPATIBLE, "pool \"%.128s\" is not active on the VM's host",
                       name);
    if (!texts_contain_n(types, ARRAY_SIZE(types), pool->xml.type) ||
        strpbrk(pool->xml.path, "<>&'\"") != NULL)
        return err_set(err, ERR_UNSUPPORTED,
                       "pool %s is of type %s, but a disk can only move to a dir, fs or netfs pool",
                       name, pool->xml.type);
    *ret = pool;
    return 0;
}

/* ---- the disk as it is ---- */

struct disk_state {
    Skein__HostCapability *cap;
    struct host_pools pools;
    const struct host_pool *pool;
    struct disk_xml xml;
    char *copy; /* path */
    bool active;
};

static void state_done(struct disk_state *s)
{
    host_pools_done(&s->pools);
    skein__host_capability__free_unpacked(s->cap, NULL);
    disk_xml_done(&s->xml);
    free(s->copy);
}

static int read_disk(virDomainPtr dom, unsigned flags, const char *target, struct disk_xml *ret,
                     struct err *err)
{
    _cleanup_(freep) char *text = virDomainGetXMLDesc(dom, flags);
    if (text == NULL)
        return libvirt_error(err, "cannot read the VM's definition");
    return disk_xml_parse(text, target, ret, err);
}

static int state_read(virConnectPtr conn, virDomainPtr dom, const struct hv_move *move,
                      struct disk_state *ret, struct err *err)
{
    ret->cap = codec_new_message(&skein__host_capability__descriptor);
    if (libvirt_check_name("disk", move->how.disks, "", err) < 0 ||
        libvirt_check_name("copy", move->copy[0] != '\0' ? move->copy : "none", "", err) < 0 ||
        host_storage(conn, NULL, ret->cap, &ret->pools, err) < 0 ||
        find_pool(&ret->pools, move->how.pool, &ret->pool, err) < 0 ||
        read_disk(dom, 0, move->how.disks, &ret->xml, err) < 0)
        return -(int)err->code;
    ret->active = virDomainIsActive(dom) == 1;
    ret->copy = xasprintf("%s/%s.%s", ret->pool->xml.path, move->copy, ret->xml.format);
    return 0;
}

static bool is_copy(const struct disk_state *s, const char *path)
{
    return path != NULL && strcmp(path, s->copy) == 0;
}

/* libvirt changes the definition with the running VM; where that one was another, it did not. */
static bool is_defined_so(virDomainPtr dom, const struct disk_state *s, const char *target)
{
    struct disk_xml defined = {0};
    struct err err;
    int rc = read_disk(dom, VIR_DOMAIN_XML_INACTIVE, target, &defined, &err);
    bool same = virDomainIsPersistent(dom) != 1 || rc == -(int)ERR_NOT_FOUND || /* hot-plugged */
                (rc == 0 && is_copy(s, defined.path));
    disk_xml_done(&defined);
    return same;
}

static void look(virDomainPtr dom, const struct disk_state *s, const char *target,
                 struct hv_disk *ret)
{
    virDomainBlockJobInfo job = {0};
    virDomainBlockInfo size = {0};
    bool runs = s->active && virDomainGetBlockJobInfo(dom, target, &job, 0) == 1;
    *ret = (struct hv_disk){.running = s->active};
    snprintf(ret->path, sizeof ret->path, "%s", s->xml.path != NULL ? s->xml.path : "");
    if (virDomainGetBlockInfo(dom, target, &size, 0) == 0)
        ret->total_mib = size.capacity >> 20;
    if (is_copy(s, s->xml.path)) {
        ret->place = HV_DISK_NEW;
        ret->done_mib = ret->total_mib;
    } else if (is_copy(s, s->xml.mirror)) {
        ret->place = s->xml.mirror_ready ? HV_DISK_WHOLE : HV_DISK_COPYING;
        ret->total_mib = MAX(ret->total_mib, (uint64_t)job.end >> 20);
        ret->done_mib = (uint64_t)job.cur >> 20;
    } else {
        ret->place = runs || s->xml.mirror != NULL ? HV_DISK_BUSY : HV_DISK_OLD;
    }
}

/* ---- the copy ---- */

/* This host is its own destination. QEMU has created the copy before Skein could note its identity,
 * so the path must also lead to the file that QEMU has open. */
static Skein__CopyProof *prove(virDomainPtr dom, const struct disk_state *s,
                               const struct hv_move *move, Skein__CopyStage stage)
{
    Skein__CopyProof *proof = copy_proof_make(move->uuid, stage, true);
    if (proof->verdict != COPY_VERDICT(DAMAGED) &&
        open_images_is_path_lost(dom, s->pools.mounts, s->copy))
        copy_proof_refuse(proof, COPY_VERDICT(LOST),
                          "the copy %s was deleted or replaced, or its file system was unmounted",
                          s->copy);
    return proof;
}

static void expect_copy(const struct disk_state *s, const struct hv_move *move,
                        uint64_t allocated_bytes)
{
    struct err err;
    const struct expected_copy copy = {.path = s->copy,
                                       .original = s->copy,
                                       .is_mirrored = true,
                                       .allocated_bytes = allocated_bytes,
                                       .has_header = text_is(s->xml.format, "qcow2")};
    if (copy_proof_expect(move->uuid, &copy, 1, &err) == 0)
        return;
    log_warn("VM %s: its old disk file will stay: %s", move->vm, err.msg);
    copy_proof_expect(move->uuid, NULL, 0, &err); /* the list of an earlier move must not count */
}

/* Repeats the leader's checks on fresh facts, and creates the empty file. On success, *ret is the
 * XML of the copy: libvirt writes plain text unless that XML repeats the <encryption> element. */
static int prepare_copy(virDomainPtr dom, const struct disk_state *s, const struct hv_move *move,
                        char **ret, uint64_t *ret_allocated_bytes, struct err *err)
{
    _cleanup_(subject_done) struct subject subject = {0};
    _cleanup_(disk_chains_done) struct disk_chains chains = {0};
    if (mounts_verify(s->pools.mounts, s->copy, err) < 0 || subject_read(dom, &subject, err) < 0 ||
        disks_verify_mounts(subject.d.vm, err) < 0 || open_images_verify(dom, err) < 0 ||
        disk_chains_parse(subject.text, &chains, err) < 0)
        return -(int)err->code;
    const struct disk_move check = {subject.d.vm, &move->how, move->to, NULL};
    const struct disk_chain *chain = disk_chains_find(&chains, move->how.disks);
    if (chain == NULL || subject.d.vm->n_disks == 0)
        return err_set(err, ERR_NOT_FOUND, "VM %s has no disk %s", move->vm, move->how.disks);
    if (disk_check_approved(&check, move->files, err) < 0 ||
        disk_check_move(&check, s->cap, NULL, 0, err) < 0)
        return -(int)err->code;
    const Skein__DiskImage *disk =
        FIND_POINTER_BY_TEXT(subject.d.vm->disks, subject.d.vm->n_disks, target, move->how.disks);
    if (disk != NULL)
        kept_space_make_room(&s->pools, s->pool, disk_copy_mib(disk, &move->how), NULL);
    bool accepts_loss = inventory_has(move->how.accepted, ITEM_FILE_ATTRIBUTES);
    if (disk != NULL && likeness_create_empty(virDomainGetConnect(dom), s->pool, s->copy, disk,
                                              subject.host, accepts_loss, err) < 0)
        return -(int)err->code;
    *ret_allocated_bytes = disk != NULL ? likeness_get_allocated_bytes(disk) : 0;
    *ret = xasprintf("<disk type='file'><driver name='qemu' type='%s'/>"
                     "<source file='%s'>%s</source></disk>",
                     s->xml.format, s->copy, chain->source_children);
    return 0;
}

static int begin(virDomainPtr dom, const struct disk_state *s, const struct hv_move *move,
                 struct err *err)
{
    _cleanup_(freep) char *to = NULL;
    virTypedParameterPtr params = NULL;
    int n = 0, max = 0, rc = 0;
    uint64_t allocated_bytes = 0;
    struct hv_disk seen;
    look(dom, s, move->how.disks, &seen);
    if (!s->active || seen.place != HV_DISK_OLD)
        return err_set(err, ERR_CONFLICT, "cannot copy disk %s: %s", move->how.disks,
                       s->active ? "a block job is running on the disk" : "the VM is not running");
    if (host_pool_has_path(&s->pool->xml, s->xml.path))
        return err_set(err, ERR_EXISTS, "disk %s is already in pool %s", move->how.disks,
                       move->how.pool);
    if (libvirt_check_mirror(dom, move, err) < 0 ||
        prepare_copy(dom, s, move, &to, &allocated_bytes, err) < 0)
        return -(int)err->code;
    if (move->bandwidth_mib_s > 0)
        virTypedParamsAddULLong(&params, &n, &max, VIR_DOMAIN_BLOCK_COPY_BANDWIDTH,
                                (unsigned long long)move->bandwidth_mib_s << 20);
    /* The job of a VM that is defined ends with its run: the disk is then where it was. */
    unsigned attempts = 0, flags = VIR_DOMAIN_BLOCK_COPY_TRANSIENT_JOB;
    if (move->synchronous_writes)
        flags |= VIR_DOMAIN_BLOCK_COPY_SYNCHRONOUS_WRITES;
    do
        rc = virDomainBlockCopy(dom, move->how.disks, to, params, n, flags);
    while (rc < 0 && disks_retry_creation(&attempts));
    if (rc < 0)
        rc = libvirt_error(err, "cannot copy disk %s to %s", move->how.disks, s->copy);
    else
        expect_copy(s, move, allocated_bytes);
    virTypedParamsFree(params, n);
    return rc;
}

/* Catches a truncation from before the first check, and one that QEMU has outrun. */
static bool lacks_data(virDomainPtr dom, const struct disk_state *s, const char *target)
{
    virDomainBlockInfo info;
    struct stat st;
    const char *mounts = s->pools.mounts;
    if (s->xml.path == NULL || probe_is_shared(mounts, s->copy))
        return false;
    bool is_raw = text_is(s->xml.format, "raw");
    if (is_raw && virDomainGetBlockInfo(dom, target, &info, 0) == 0 && stat(s->copy, &st) == 0 &&
        (uint64_t)st.st_size < info.capacity)
        return true;
    return !probe_is_shared(mounts, s->xml.path) &&
           truncation_compare(s->xml.path, s->copy, or_empty(s->xml.format));
}

/* Aborts the copy if it is lost or damaged. */
static int check_copy(virDomainPtr dom, const struct disk_state *s, const struct hv_move *move,
                      struct err *err)
{
    _cleanup_(copy_proof_freep) Skein__CopyProof *proof = prove(dom, s, move, COPY_STAGE(WRITTEN));
    if (proof->verdict == COPY_VERDICT(PENDING))
        return err_set(err, ERR_UNAVAILABLE, "%s", proof->reason);
    if (copy_verdict_cause(proof) == NULL && lacks_data(dom, s, move->how.disks))
        copy_proof_refuse(proof, COPY_VERDICT(DAMAGED), "the copy %s was truncated", s->copy);
    if (copy_verdict_cause(proof) == NULL)
        return 0;
    virDomainBlockJobAbort(dom, move->how.disks, 0);
    return err_set_cause(err, ERR_CONFLICT, copy_verdict_cause(proof),
                         "%s; disk %s stays in its old pool", proof->reason, move->how.disks);
}

/* Aborts the copy before the pivot if the persistent definition was edited in an unsupported way.
 * libvirt would switch only the running VM, and the next start would use the old file. */
static int check_pivot(virDomainPtr dom, const char *target, struct err *err)
{
    _cleanup_(subject_done) struct subject subject = {0};
    if (subject_read(dom, &subject, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < subject.d.vm->n_disks; i++) {
        const Skein__DiskImage *disk = subject.d.vm->disks[i];
        if (strcmp(disk->target, target) != 0 || disk->unsupported_in_pool_move == NULL)
            continue;
        virDomainBlockJobAbort(dom, target, 0);
        return err_set_cause(err, ERR_CONFLICT, "DISK_UNSUPPORTED",
                             "the VM was edited during the copy, and disk %s now has %s; the disk "
                             "stays in its old pool",
                             target, disk->unsupported_in_pool_move);
    }
    return 0;
}

static int end_job(virDomainPtr dom, const struct disk_state *s, const struct hv_move *move,
                   bool pivot, struct err *err)
{
    const char *target = move->how.disks;
    struct hv_disk seen;
    look(dom, s, target, &seen);
    bool ours = seen.place == HV_DISK_WHOLE || (!pivot && seen.place == HV_DISK_COPYING);
    if (!ours)
        return pivot ? err_set(err, ERR_CONFLICT, "the copy of disk %s is not complete", target)
                     : 0;
    if (pivot && (check_pivot(dom, target, err) < 0 || check_copy(dom, s, move, err) < 0))
        return -(int)err->code;
    if (virDomainBlockJobAbort(dom, target, pivot ? VIR_DOMAIN_BLOCK_JOB_ABORT_PIVOT : 0) < 0)
        return libvirt_error(err, "%s the copy of disk %s",
                             pivot ? "cannot switch to" : "cannot abort", target);
    /* The guest now writes only to the copy, so a power cut must not bring the old path back. */
    return pivot ? definition_sync_all(err) : 0;
}

/* ---- what is left over ---- */

/* A copy has no backing file, so a local one may now be unused. Bitmaps are not copied. */
static void inspect_old_file(const struct disk_state *s, struct file_record *record)
{
    struct image image;
    struct file_record backing;
    struct err err;
    const char *mounts = s->pools.mounts;
    if (probe_is_shared(mounts, record->path))
        return;
    if (!image_read(record->path, s->xml.format, 0, &image))
        snprintf(record->keep, sizeof record->keep, "the agent cannot read it");
    if (image.bitmaps > 0)
        snprintf(record->keep, sizeof record->keep, "it holds dirty bitmaps that were not copied");
    if (image.backing[0] != '/' || probe_is_shared(mounts, image.backing) ||
        file_record_init(image.backing, record->uuid, record->vm, FILE_KIND_BACKING, &backing,
                         &err) < 0)
        return;
    snprintf(backing.keep, sizeof backing.keep, LEFTOVERS_BACKING_REASON);
    file_record_put(&backing, &err);
}

/* `proof` is NULL for the incomplete copy, and decides about the old file after a pivot. */
static int remove_file(virConnectPtr conn, const struct disk_state *s, const struct hv_move *move,
                       const Skein__CopyProof *proof, struct err *err)
{
    struct file_record record;
    bool pivoted = proof != NULL;
    const char *path = pivoted ? move->left : s->copy;
    if (pivoted && host_shares_device(path))
        return err_set(err, ERR_UNSUPPORTED,
                       "%s: the file is on shared storage, and other hosts may use it", path);
    int rc = file_record_init(path, move->uuid, move->vm,
                              pivoted ? FILE_KIND_OLD_DISK : FILE_KIND_DISK_COPY, &record, err);
    if (rc == -(int)ERR_NOT_FOUND) {
        *err = (struct err){0};
        return 0;
    }
    if (rc < 0 || leftovers_lock(err) < 0)
        return -(int)err->code;
    record.in_progress = false;
    record.obsolete_since = clock_wall();
    file_record_seal(&record);
    if (pivoted)
        inspect_old_file(s, &record);
    record.obsolete = !pivoted || disks_proof_judge_original(proof, s->copy, &record);
    if (record.obsolete)
        rc = leftovers_remove(conn, &s->pools, &record, err);
    else if (file_record_put(&record, err) == 0)
        rc = err_set(err, ERR_CONFLICT, "%s: the copy is not proven to be intact", path);
    else
        rc = -(int)err->code;
    leftovers_unlock();
    return rc;
}

/* Removes the old file after a pivot, or else the incomplete copy, whose name is unique. */
static int tidy(virConnectPtr conn, virDomainPtr dom, const struct disk_state *s,
                const struct hv_move *move, struct err *err)
{
    if (move->left[0] == '\0')
        return remove_file(conn, s, move, NULL, err);
    if (is_copy(s, move->left))
        return 0;
    _cleanup_(copy_proof_freep) Skein__CopyProof *proof = prove(dom, s, move, COPY_STAGE(ARRIVED));
    int rc = remove_file(conn, s, move, proof, err);
    if (proof->verdict == COPY_VERDICT(PENDING))
        return err_set(err, ERR_UNAVAILABLE, "%s", proof->reason);
    if (copy_verdict_cause(proof) != NULL)
        return err_set_cause(err, ERR_CONFLICT, copy_verdict_cause(proof),
                             "the VM has switched to its new pool, but %s; do not shut the VM "
                             "down; %s has the data from before the switch",
                             proof->reason, move->left);
    return rc;
}

/* ---- */

static int call_disk(virConnectPtr conn, virDomainPtr dom, enum hv_kind kind,
                     const struct hv_move *move, struct hv_disk *ret, struct err *err)
{
    _cleanup_(state_done) struct disk_state s = {0};
    const char *target = move->how.disks;
    if (state_read(conn, dom, move, &s, err) < 0)
        return -(int)err->code;
    if (kind == HV_DISK_COPY)
        return begin(dom, &s, move, err);
    if (kind == HV_DISK_PIVOT || kind == HV_DISK_ABORT)
        return end_job(dom, &s, move, kind == HV_DISK_PIVOT, err);
    if (kind == HV_DISK_TIDY)
        return tidy(conn, dom, &s, move, err);
    look(dom, &s, target, ret);
    if (ret->place == HV_DISK_COPYING) /* a truncation shows only to frequent checks */
        skein__copy_proof__free_unpacked(copy_proof_make(move->uuid, COPY_STAGE(WRITING), true),
                                         NULL);
    if (ret->place != HV_DISK_NEW)
        return 0;
    if (!is_defined_so(dom, &s, target))
        return err_set(err, ERR_CONFLICT,
                       "the persistent definition still refers to the old file of disk %s", target);
    /* This answer leads to the old file's deletion, also if the pivot's call was interrupted. */
    return definition_sync_all(err);
}

int libvirt_disk(struct hypervisor *hv, enum hv_kind kind, const struct hv_move *move,
                 struct hv_disk *ret, struct err *err)
{
    struct libvirt *lv = (struct libvirt *)hv;
    _cleanup_call_ struct libvirt_call call = {0};
    _cleanup_dom_ virDomainPtr dom = NULL;
    if (libvirt_begin(lv, &call, err) < 0)
        return -(int)err->code;
    if (kind == HV_DISK_TIDY && move->released != 0)
        return leftovers_release(lv, call.conn, move, err);
    if (kind == HV_DISK_TIDY && move->how.mode != MIGRATE_STORAGE)
        return disks_discard(call.conn, move->uuid, err);
    if (libvirt_domain(call.conn, move->uuid, &dom, err) < 0 ||
        (kind == HV_DISK_COPY && backup_check_none_in_progress(lv, dom, err) < 0))
        return -(int)err->code;
    return call_disk(call.conn, dom, kind, move, ret, err);
}
