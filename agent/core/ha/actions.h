/* actions.h - what the actions of plans, and the leader's releases, do to the VM records. Part of
 * the replicated state, like ha.h. All functions require cluster version 0.8, and ignore a VM that
 * has no record unless they say otherwise. */
#ifndef SKEIN_AGENT_CORE_HA_ACTIONS_H
#define SKEIN_AGENT_CORE_HA_ACTIONS_H

#include "agent/core/ha/desired.h"

/* The record follows the VM to this host as soon as its own host no longer has it. NULL: the
 * migration has not taken place. */
void ha_set_destination(struct ha *ha, const char *uuid, const char *host, struct ha_time now);
/* The migration has succeeded. The record of a VM that is down follows it at once, because its
 * former host may fail before it has reported the departure. */
void ha_note_arrival(struct ha *ha, const char *uuid, const char *host, struct ha_time now);

/* The permit counts, because the host can fail before it reports the shutdown. Creates the record
 * of a VM that is to start again. */
void ha_permit_shutdown(struct ha *ha, const char *uuid, const char *name, const char *host,
                        Skein__DesiredState stop, struct ha_time now);
void ha_end_shutdown(struct ha *ha, const char *uuid, Skein__ActionState result,
                     struct ha_time now);

/* `start` takes effect when the VM is seen to run, so a failed start changes no wish. */
void ha_permit_start(struct ha *ha, const char *uuid, Skein__DesiredState start,
                     struct ha_time now);
void ha_end_start(struct ha *ha, const char *uuid, Skein__ActionState result, struct ha_time now);
/* Counts a failed attempt to start a VM that Skein has stopped. */
void ha_count_failed_start(struct ha *ha, const char *uuid, const char *message,
                           struct ha_time now);

void ha_release_vm(struct ha *ha, const Skein__VmRelease *release, struct ha_time now);

#endif
