/* disks_proof.h - decides whether an original may be deleted, from the destination's proof of its
 * copy (agent/io/host/storage/copy_proof.h). The agents carry the proof between the two hosts
 * (agent/core/execution/proof.c). */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_DISKS_PROOF_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_DISKS_PROOF_H

#include "agent/core/base/copy_verdict.h"
#include "agent/io/host/storage/file_records.h"
#include "agent/io/libvirt/libvirt.h"

/* Destination: HV_PROVE. */
int libvirt_prove(struct hypervisor *hv, const struct hv_move *move, Skein__CopyProof **ret,
                  struct err *err);
/* Source: HV_TAKE_PROOF. */
int libvirt_take_proof(struct hypervisor *hv, const struct hv_move *move,
                       const Skein__CopyProof *proof, struct err *err);

/* Source: returns true if this host holds originals of the VM's latest migration, and no proof has
 * decided about them yet. */
bool disks_proof_is_awaited(const char *uuid);
/* Source: returns the stage of which the VM's running migration needs a proof. */
Skein__CopyStage disks_proof_get_stage(struct libvirt *lv, const char *uuid);

struct sent_file {
    char *path;
    char checksum[HASH_HEX_SIZE]; /* "": the upload has not computed it */
};

/* Source, within HV_MIGRATE: waits until the destination has proven its copies of these uploaded
 * files. Unless is_required is set, the VM may go on without a proof, and its originals then stay.
 */
int disks_proof_verify_uploads(struct libvirt *lv, const struct hv_move *move,
                               struct sent_file *files, size_t n, bool is_required,
                               struct err *err);

/* Returns true if the proof covers the original under this name. After a loss, this also marks the
 * original so that Skein never deletes or replaces it. */
bool disks_proof_judge_original(const Skein__CopyProof *proof, const char *name,
                                struct file_record *original);

#endif
