/* lost_image.h - how the hosts of a migration report that the VM runs on a deleted or replaced
 * image.
 *
 * The destination notices it in the VM's baseline (baseline.h), and the source notices a deleted
 * copy before it removes the original. These texts travel between agents: never change one. */
#ifndef SKEIN_AGENT_CORE_BASE_LOST_IMAGE_H
#define SKEIN_AGENT_CORE_BASE_LOST_IMAGE_H

/* The subject and the value of a "run" line of the baseline. */
#define LOST_IMAGE_SUBJECT "disk image"
#define LOST_IMAGE_VALUE "lost"

/* The destination's whole answer in VmSeen.wrong_reason. */
#define LOST_IMAGE_REASON "a disk image was deleted or replaced"

/* The cause (proto/base/cause.h) of the source's error, and of the action's outcome. */
#define CAUSE_LOST_IMAGE "lost-image"

#endif
