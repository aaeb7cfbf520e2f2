/* reservations.h - capacity that the leader holds for VMs that are about to be created or started.
 * Pure. Reservations are short-lived and exist only in the leader's memory.
 *
 * A reservation ends when its time is up, or when its host reports the VM as running. A VM that was
 * requested without a name is recognised by its size. */
#ifndef SKEIN_AGENT_CORE_FLEET_RESERVATIONS_H
#define SKEIN_AGENT_CORE_FLEET_RESERVATIONS_H

#include <jansson.h>

#include "agent/core/fleet/view.h"

#define RESERVATIONS_MAX 2048

struct reservations; /* opaque */

struct reservations *reservations_new(void);
void reservations_free(struct reservations *r);

/* Replaces an earlier reservation for the same VM. vm is in the snapshot's format; until is
 * monotonic time. */
void reservations_add(struct reservations *r, const struct view *view, const char *host, json_t *vm,
                      msec until);
void reservations_renew(struct reservations *r, const char *uuid, msec until);
size_t reservations_count(const struct reservations *r);

/* Drops the reservations that have ended. Call this only when a new snapshot is taken for
 * placements: an older snapshot does not contain the VMs that have started since. */
void reservations_prune(struct reservations *r, const struct view *view, msec now);
/* [{"host", "vm"}], including ended reservations that were not pruned; a new reference. */
json_t *reservations_list(const struct reservations *r);
/* The same without the ended reservations, for use with a snapshot that is taken now. */
json_t *reservations_current(struct reservations *r, const struct view *view, msec now);
/* How many of the host's reserved VMs have started since the last pruning. */
size_t reservations_started(struct reservations *r, const struct view *view, const char *host);

/* Adds the current reservations to a snapshot, so that migrations leave their capacity free. */
void reservations_put(struct reservations *r, const struct view *view, msec now, json_t *snapshot);

#endif
