/* copy_proof.h - the destination's proof that the copies of a VM's files are intact.
 *
 * No VM names a copy until its move ends, so another tool can delete, replace or truncate it, and
 * neither QEMU nor libvirt notices that. This host notes each copy's identity when it prepares the
 * file, and shows on request what the stage requires:
 *
 * | Stage   | The proof shows that                                                              |
 * |---------|-----------------------------------------------------------------------------------|
 * | WRITING | each path holds the file that was prepared, and that file has not been truncated  |
 * | WRITTEN | also, all are on stable storage, and an uploaded file has the reported checksum   |
 * | ARRIVED | also, that still holds now that the VM is here, and no uploaded file has changed  |
 *
 * A host keeps one list for each VM, in STATE_DIR/copies/UUID.json. The lists belong to the process
 * and are thread-safe. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_COPY_PROOF_H
#define SKEIN_AGENT_IO_HOST_STORAGE_COPY_PROOF_H

#include "proto/base/err.h"
#include "proto/base/hash.h"
#include "proto/skein.pb-c.h"

struct expected_copy {
    const char *path;         /* a regular file or a logical volume, without symbolic links */
    const char *original;     /* the name by which the source knows the file */
    bool is_uploaded;         /* the original is at rest, and is copied byte for byte */
    bool is_patched;          /* that upload consists of patches (patch_receiver.h) */
    bool is_mirrored;         /* QEMU writes to the file, after the upload if there is one */
    bool has_header;          /* QEMU writes to an image that has a header */
    bool has_old_data;        /* the file holds data that QEMU will erase */
    uint64_t allocated_bytes; /* of a preallocated original; QEMU's mirror can leave holes */
};

/* With state_dir NULL, the lists are kept in memory only. */
void copy_proof_open(const char *state_dir);

/* Replaces the VM's list with these files, as they are now. */
int copy_proof_expect(const char *uuid, const struct expected_copy *copies, size_t n,
                      struct err *err);

/* Returns the proof, which the caller frees. Syncing and reading run in the background, and the
 * verdict is COPY_PENDING if they take more than a moment. has_started says that the VM is active
 * on this host, and so may have written to an uploaded file. */
Skein__CopyProof *copy_proof_make(const char *uuid, Skein__CopyStage stage, bool has_started);

/* Returns true if the copies of the VM's latest move were proven after the VM had arrived. */
bool copy_proof_has_arrived(const char *uuid);

/* Replaces the verdict and its reason, and removes the list of proven copies. */
void copy_proof_refuse(Skein__CopyProof *proof, Skein__CopyVerdict verdict, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* Source: returns true if the proof covers this original. `checksum` is the original's own
 * (checksum.h), or "" if QEMU has mirrored the file. */
bool copy_proof_covers(const Skein__CopyProof *proof, const char *original, const char *checksum);

#endif
