/* disks_send.h - the files that the source of a migration uploads itself: read-only files, and all
 * local files of a shut-off VM. The destination has prepared an empty file for each one. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_STORAGE_DISKS_SEND_H
#define SKEIN_AGENT_IO_LIBVIRT_STORAGE_DISKS_SEND_H

#include "agent/io/libvirt/storage/disks.h"

struct disks_originals {
    struct file_record *stamps; /* of a shut-off VM's files before the copy; not stored */
    size_t n, cap;
    char **sent; /* the paths of the files that were uploaded */
    size_t n_sent;
};

void disks_originals_done(struct disks_originals *originals);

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
