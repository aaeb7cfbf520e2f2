/* disks_send.h - the files that the source of a migration uploads itself: read-only files, and all
 * local files of a shut-off VM. The destination has prepared a file for each one. If it accepts
 * patches for that file, only the blocks that differ are sent. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_DISKS_SEND_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_DISKS_SEND_H

#include "agent/io/libvirt/storage/disks.h"
#include "agent/io/libvirt/storage/disks_proof.h"

struct disks_originals {
    struct file_record *stamps; /* of a shut-off VM's files before the copy; not stored */
    size_t n, cap;
    struct sent_file *sent;
    size_t n_sent;
    bool has_disks;      /* the VM must not move without a proof of the sent files */
    uint64_t data_bytes; /* of the disks among them */
};

void disks_originals_done(struct disks_originals *originals);
struct sent_file *disks_originals_add_sent(struct disks_originals *originals, const char *path);

/* Uploads the files, and records each read-only file that the source may delete afterwards. */
int disks_send(struct libvirt *lv, virDomainPtr dom, const struct subject *s,
               const struct hv_move *move, struct disks_originals *ret, struct err *err);

/* Call this last before the VM moves. Waits for the destination's proof of the uploaded files.
 * Returns ERR_CONFLICT if a shut-off VM has been started or edited since `s` was read, or if one of
 * its files has changed. */
int disks_verify_uploads(struct libvirt *lv, virDomainPtr dom, const struct subject *s,
                         const struct hv_move *move, const struct disks_originals *originals,
                         struct err *err);

#endif
