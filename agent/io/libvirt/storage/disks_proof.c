#include "agent/io/libvirt/storage/disks_proof.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "agent/io/host/storage/checksum.h"
#include "agent/io/host/storage/copy_proof.h"
#include "agent/io/libvirt/storage/disks.h"
#include "agent/io/libvirt/storage/open_images.h"
#include "agent/io/libvirt/storage/overlay.h"
#include "proto/base/clock.h"
#include "proto/base/fd.h"
#include "proto/codec.h"

#define PROOF_AGE_MAX 1000 /* ms; the agent brings a new proof more often than that */
#define CANCEL_POLL 200    /* ms */

/* ---- the destination ---- */

static int prove_arrival(struct hypervisor *hv, const char *uuid, Skein__CopyProof **ret,
                         struct err *err)
{
    _cleanup_call_ struct libvirt_call call = {0};
    struct hv_seen seen;
    struct err why;
    if (libvirt_begin_domain(hv, uuid, &call, err) < 0 || libvirt_seen(call.dom, &seen, err) < 0)
        return -(int)err->code;
    if (seen.state == SKEIN__VM_STATE__VM_INCOMING)
        return err_set(err, ERR_CONFLICT, "VM %s is still arriving", virDomainGetName(call.dom));
    bool is_active = seen.state != SKEIN__VM_STATE__VM_STOPPED;
    *ret = copy_proof_make(uuid, COPY_STAGE(ARRIVED), is_active);
    /* The right file may have been away just when QEMU opened its path. */
    if (is_active && (*ret)->verdict == COPY_VERDICT(INTACT) &&
        open_images_verify(call.dom, &why) == -ERR_CONFLICT)
        copy_proof_refuse(*ret, COPY_VERDICT(LOST), "%s", why.msg);
    return 0;
}

int libvirt_prove(struct hypervisor *hv, const struct hv_move *move, Skein__CopyProof **ret,
                  struct err *err)
{
    if (move->copy_stage == COPY_STAGE(NONE))
        return err_set(err, ERR_INVALID, "the request for a proof names no stage");
    if (move->copy_stage == COPY_STAGE(ARRIVED))
        return prove_arrival(hv, move->uuid, ret, err);
    *ret = copy_proof_make(move->uuid, move->copy_stage, false);
    return 0;
}

/* ---- the source, before the switchover ---- */

static bool is_undecided_original(const struct file_record *record, const char *uuid)
{
    return record->kind == FILE_KIND_OLD_DISK && record->in_progress &&
           strcmp(record->uuid, uuid) == 0;
}

bool disks_proof_is_awaited(const char *uuid)
{
    size_t n;
    _cleanup_(freep) struct file_record *records = file_records_list(&n);
    for (size_t i = 0; i < n; i++)
        if (is_undecided_original(&records[i], uuid))
            return true;
    return false;
}

Skein__CopyStage disks_proof_get_stage(struct libvirt *lv, const char *uuid)
{
    pthread_mutex_lock(&lv->lock);
    const struct libvirt_move *m = libvirt_find_move(lv, uuid);
    Skein__CopyStage stage = m != NULL ? m->files.stage : COPY_STAGE(NONE);
    pthread_mutex_unlock(&lv->lock);
    /* The records decide, because QEMU's mirror outlives a restart of this process. */
    if (stage == COPY_STAGE(NONE) && disks_proof_is_awaited(uuid))
        return COPY_STAGE(WRITING);
    return stage;
}

static void begin_stage_written(struct libvirt *lv, const char *uuid)
{
    pthread_mutex_lock(&lv->lock);
    libvirt_find_move(lv, uuid)->files.stage = COPY_STAGE(WRITTEN);
    pthread_mutex_unlock(&lv->lock);
}

static void pass_to_migration(struct libvirt *lv, const char *uuid, const Skein__CopyProof *proof)
{
    pthread_mutex_lock(&lv->lock);
    struct libvirt_move *m = libvirt_find_move(lv, uuid);
    if (m != NULL && m->files.stage == COPY_STAGE(WRITTEN)) {
        copy_proof_freep(&m->files.proof);
        m->files.proof = CODEC_COPY(proof);
        m->files.proof_at = clock_mono();
        pthread_cond_broadcast(&lv->cond);
    }
    pthread_mutex_unlock(&lv->lock);
}

/* Ends the stage WRITTEN. Returns a recent proof, or NULL once the migration is cancelled. */
static Skein__CopyProof *await_proof(struct libvirt *lv, const char *uuid, bool waits)
{
    pthread_mutex_lock(&lv->lock);
    struct libvirt_move *m = libvirt_find_move(lv, uuid);
    msec oldest = clock_mono() - PROOF_AGE_MAX;
    while (waits && !m->cancelled && m->files.proof_at <= MAX(oldest, (msec)0)) {
        msec end = clock_mono() + CANCEL_POLL;
        struct timespec until = {.tv_sec = end / 1000, .tv_nsec = end % 1000 * 1000000};
        pthread_cond_timedwait(&lv->cond, &lv->lock, &until);
    }
    Skein__CopyProof *proof = TAKE_PTR(m->files.proof);
    if (m->cancelled)
        skein__copy_proof__free_unpacked(TAKE_PTR(proof), NULL);
    m->files.stage = COPY_STAGE(WRITING);
    pthread_mutex_unlock(&lv->lock);
    return proof;
}

struct reader {
    struct libvirt *lv;
    const char *uuid;
};

static bool count_block(const struct checksum_block *block, void *arg)
{
    const struct reader *r = arg;
    pthread_mutex_lock(&r->lv->lock);
    struct libvirt_move *m = libvirt_find_move(r->lv, r->uuid);
    m->files.checked_bytes += block->length;
    bool is_wanted = !m->cancelled;
    pthread_mutex_unlock(&r->lv->lock);
    return is_wanted;
}

static int read_original(struct reader *r, struct sent_file *file, struct err *err)
{
    _cleanup_(closep) int fd = open(file->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return err_set(err, ERR_IO, "cannot read %s: %s", file->path, strerror(errno));
    if (checksum_compute(fd, NULL, count_block, r, file->checksum, err) < 0)
        return err_wrap(err, "cannot read %s", file->path);
    return 0;
}

/* The original's record keeps the checksum for the proof that precedes its deletion. */
static int store_checksum(struct reader *r, struct sent_file *file, struct err *err)
{
    struct file_record record;
    if (file->checksum[0] == '\0' && read_original(r, file, err) < 0)
        return -(int)err->code;
    if (!file_record_get(file->path, &record) || !is_undecided_original(&record, r->uuid))
        return 0;
    memcpy(record.checksum, file->checksum, sizeof record.checksum);
    return file_record_put(&record, err);
}

int disks_proof_verify_uploads(struct libvirt *lv, const struct hv_move *move,
                               struct sent_file *files, size_t n, bool is_required, struct err *err)
{
    struct reader reader = {lv, move->uuid};
    int rc = 0;
    begin_stage_written(lv, move->uuid); /* both hosts read at once */
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = store_checksum(&reader, &files[i], err);
    _cleanup_(copy_proof_freep) Skein__CopyProof *proof = await_proof(lv, move->uuid, rc == 0);
    if (rc < 0)
        return rc;
    if (proof == NULL)
        return err_set(err, ERR_CANCELLED, "the verification of the copies was cancelled");
    if (proof->verdict == COPY_VERDICT(UNPROVEN) && !is_required)
        return 0;
    for (size_t i = 0; i < n; i++)
        if (!copy_proof_covers(proof, files[i].path, files[i].checksum))
            return err_set_cause(err, ERR_IO, CAUSE_DAMAGED_COPY,
                                 "the copy of %s on %s differs from the original", files[i].path,
                                 move->to);
    return 0;
}

/* ---- the source, after the switchover ---- */

bool disks_proof_judge_original(const Skein__CopyProof *proof, const char *name,
                                struct file_record *original)
{
    if (copy_verdict_cause(proof) != NULL)
        snprintf(original->keep, sizeof original->keep,
                 "a copy of the VM's disks was lost or damaged during the move");
    if (original->is_verbatim && original->checksum[0] == '\0')
        return false;
    return copy_proof_covers(proof, name, original->checksum);
}

/* Only the originals that remain in progress become obsolete. */
static int judge_originals(const struct hv_move *move, const Skein__CopyProof *proof,
                           bool is_defined_here, struct err *err)
{
    size_t n;
    if (leftovers_lock(err) < 0)
        return -(int)err->code;
    int rc = 0;
    _cleanup_(freep) struct file_record *records = file_records_list(&n);
    for (struct file_record *r = records; r < records + n && rc == 0; r++) {
        if (!is_undecided_original(r, move->uuid))
            continue;
        if (disks_proof_judge_original(proof, r->path, r)) {
            rc = overlay_retire(r->path, true, err);
            continue;
        }
        if (file_record_is_kept_for_site(r)) /* a release has checks of its own */
            continue;
        r->in_progress = false;
        rc = file_record_put(r, err);
        if (rc == 0 && !is_defined_here) /* otherwise, the definition still names the overlay */
            rc = overlay_retire(r->path, false, err);
    }
    leftovers_unlock();
    return rc;
}

int libvirt_take_proof(struct hypervisor *hv, const struct hv_move *move,
                       const Skein__CopyProof *proof, struct err *err)
{
    struct libvirt *lv = (struct libvirt *)hv;
    _cleanup_call_ struct libvirt_call call = {0};
    struct hv_seen here;
    if (proof->stage != COPY_STAGE(ARRIVED)) {
        pass_to_migration(lv, move->uuid, proof);
        return 0;
    }
    if (libvirt_begin(lv, &call, err) < 0 || libvirt_look_on(call.conn, move->uuid, &here, err) < 0)
        return -(int)err->code;
    if (here.present && here.state != SKEIN__VM_STATE__VM_STOPPED)
        return err_set(err, ERR_CONFLICT, "VM %s is still active on this host", move->vm);
    if (judge_originals(move, proof, here.present, err) < 0)
        return -(int)err->code;
    int rc = disks_left(call.conn, move, err);
    libvirt_note_event(lv, move->uuid, LIBVIRT_EVENT_CHANGED); /* reports the kept copies */
    if (!here.present)
        libvirt_guard_departed_name(lv, move);
    return rc;
}
