/* difference.h - moves the disks of a running VM by their difference from the destination's files.
 *
 * 1. An early pass sends most of the data while the guest writes to its disks.
 * 2. Overlays freeze the disks (storage/overlay.h), and the last pass sends the rest.
 * 3. The destination proves that its copies equal the frozen disks (storage/disks_proof.h).
 * 4. QEMU mirrors the overlays straight into the copies, because the destination gets the
 *    definitions without the overlays.
 *
 * Step 4 must never begin before step 3 has ended: nothing would notice a stale block. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_MIGRATION_DIFFERENCE_H
#define SKEIN_AGENT_IO_LIBVIRT_MIGRATION_DIFFERENCE_H

#include "agent/io/libvirt/storage/disks_send.h"

struct difference; /* opaque */

/* Step 1. Sets *ret to NULL if the disks must be mirrored in full. The result borrows all
 * arguments. */
int difference_begin(struct libvirt *lv, virDomainPtr dom, const struct subject *s,
                     const struct hv_move *move, struct difference **ret, struct err *err);
void difference_free(struct difference *d); /* NULL is fine */
DEFINE_CLEANUP(struct difference, difference_free)

/* Step 1 alone, into the destination's kept copies (storage/kept_prepare.h). */
int difference_prepare(struct libvirt *lv, virDomainPtr dom, const struct subject *s,
                       const struct hv_move *move, struct err *err);

/* Step 2. Adds the disks to the files that need a proof. */
int difference_send_last(struct difference *d, struct disks_originals *originals, struct err *err);

/* Call this last before step 4. Checks that the disks and their definitions have not changed, and
 * adds the definitions to the migration's parameters. */
int difference_add_definitions(const struct difference *d, virTypedParameterPtr *params, int *n,
                               int *max, struct err *err);

#endif
