/* lost_image.h - how the hosts of a migration report that the VM runs on a deleted or replaced
 * image.
 *
 * The destination notices it in the VM's baseline (baseline.h), and the source notices a deleted
 * copy before it removes the original. These texts travel between agents: never change one. */
#ifndef SKEIN_AGENT_CORE_BASE_LOST_IMAGE_H
#define SKEIN_AGENT_CORE_BASE_LOST_IMAGE_H

/* The subject and the values of a "run" line of the baseline. A host that cannot examine the
 * images, or is older than 0.7.0, omits the line. */
#define LOST_IMAGE_SUBJECT "disk image"
#define LOST_IMAGE_VALUE "lost"
#define LOST_IMAGE_VERIFIED "verified"
#define LOST_IMAGE_LINE "run " LOST_IMAGE_SUBJECT "=" LOST_IMAGE_VALUE

/* After a loss, the source puts LOST_IMAGE_LINE first in the baseline that it sends. The answer's
 * VmSeen.changed_reason begins with this text once the destination has verified the images. */
#define LOST_IMAGE_REPAIRED LOST_IMAGE_SUBJECT " was " LOST_IMAGE_VALUE ", is " LOST_IMAGE_VERIFIED

/* The destination's whole answer in VmSeen.wrong_reason. */
#define LOST_IMAGE_REASON "a disk image was deleted or replaced"

#endif
