/* cause.h - why an action failed, as a stable name that is set where the failure arises.
 *
 * An error code (err.h) decides what the agent does next. The cause selects the diagnosis that a
 * report shows (agent/core/plan/failure.c). A cause is one of the names below, a reason code of
 * proto/refusals.h, or "" if the error code says all that is known. The names travel between agents
 * and are stored: never rename one. */
#ifndef SKEIN_PROTO_BASE_CAUSE_H
#define SKEIN_PROTO_BASE_CAUSE_H

#include <stdbool.h>
#include <stddef.h>

#define CAUSE_TWO_COPIES "two-copies"
#define CAUSE_HOST_AWAY "host-away"
#define CAUSE_LOST_IMAGE "lost-image"
#define CAUSE_DAMAGED_COPY "damaged-copy"
#define CAUSE_NO_POWER_DRIVER "no-power-driver"
/* The host is up, but every wake command failed, or none is known to have powered it on. */
#define CAUSE_WAKE_COMMAND_FAILED "wake-command-failed"
#define CAUSE_WAKE_UNPROVEN "wake-unproven"
#define CAUSE_WAKE_CHANGED "wake-changed" /* the host has woken, but differs from before */
#define CAUSE_DEADLINE "deadline"
#define CAUSE_MANAGER "manager"
#define CAUSE_POSTCOPY_REFUSED "post-copy-refused"
#define CAUSE_POSTCOPY_LOSS "post-copy-loss"
#define CAUSE_TLS_KEY_UPDATE "tls-key-update"
#define CAUSE_RESUME_FAILURE "resume-failure"
#define CAUSE_NO_SPACE "no-space"
#define CAUSE_COPY_STALLED "copy-stalled"
#define CAUSE_SHUTDOWN_IGNORED "shutdown-ignored"
#define CAUSE_NAME_TAKEN "name-taken"
#define CAUSE_BLOCK_JOB "block-job"
#define CAUSE_SECRET "storage-secret"
#define CAUSE_CPU "cpu"
#define CAUSE_CONNECTION_REFUSED "connection-refused"
#define CAUSE_CONNECTION "connection"
#define CAUSE_PERMISSION "permission"
#define CAUSE_DISK_LOCK "disk-lock"
#define CAUSE_TIMED_OUT "timed-out"
#define CAUSE_NO_CAPACITY "no-capacity"
#define CAUSE_UNSUPPORTED "unsupported-configuration"
#define CAUSE_NO_LONGER_VALID "no-longer-valid"
#define CAUSE_VM_ENDED "vm-ended"         /* both hosts confirm that it was shut down or deleted */
#define CAUSE_GUEST_SILENT "guest-silent" /* the migration succeeded, but the guest is silent */
/* The failure came from an agent that sends no causes. Only its message can be used. */
#define CAUSE_UNCODED "uncoded"

/* The cause field of a received message, which older agents leave out. */
static inline const char *cause_received(const char *field)
{
    return field != NULL ? field : CAUSE_UNCODED;
}

/* Classifies an error message of libvirt or QEMU, which report most failures under one error
 * number. Returns "" if no known phrase is found. Never pass Skein's own wording. */
const char *cause_of_hypervisor_text(const char *text);

/* True if text contains the phrase as whole words, in any letter case, outside quotes. A phrase
 * that is only a part of a name, path or URI ("tls-proxy", "qemu+tls://") does not count. */
bool cause_text_has(const char *text, const char *phrase);

#endif
