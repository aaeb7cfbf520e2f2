/* fence.h - fencing in the replicated state: the devices that have passed a drill, the power-offs
 * of the last hour, and the newest drill. Every change is signed by a fencer. */
#ifndef SKEIN_AGENT_CORE_STATE_FENCE_H
#define SKEIN_AGENT_CORE_STATE_FENCE_H

#include "agent/core/state/state.h"
#include "proto/fence.pb-c.h"

#define FENCE_VERB(verb) SKEIN__FENCE_VERB__FENCE_##verb
#define FENCE_POWER(power) SKEIN__FENCE_POWER__FENCE_##power
#define FENCE_VERIFIED_MAX 8             /* devices of one host; the oldest is forgotten first */
#define FENCE_DRILL_STEP_MS (20 * 60000) /* a drill without progress for this long has failed */
/* A host that has not been needed for this long stays off, because someone may be repairing it. */
#define FENCE_POWER_ON_WITHIN_MS (10 * (msec)60000)

/* Without a consent, or if the consent names no fencers, the voters are the fencers. */
bool fence_is_fencer(const struct ha_consent *consent, const struct node_conf *conf,
                     const char *host);

/* The host's devices that have passed a drill, oldest first. host NULL: those of all hosts. */
size_t state_fence_devices(const struct state *st, const char *host,
                           Skein__FenceChange *const **ret);
const Skein__FenceChange *state_fence_device(const struct state *st, const char *host,
                                             const char *id); /* or NULL */
bool state_fence_verified(const struct state *st, const char *host);

bool state_fence_granted(const struct state *st, const char *host, uint64_t loss);
/* Returns the grant, with its fencer and device, of the power-off that has proved the host's loss.
 * Returns NULL if something else has ended the host, or if it is too late for a power-on. */
const Skein__FenceChange *state_fence_find_power_off(const struct state *st,
                                                     const Skein__HostRecord *host, msec wall);
/* Fails if the host of this loss must not be powered off at wall. A power-off that is already
 * granted does not count against the hourly limit again. */
int state_fence_check(const struct state *st, const char *host, uint64_t loss, msec wall,
                      struct err *err);

/* The lease that a protected VM holds on this host, which is its only holder, or NULL. To be freed.
 */
char *fence_lease_of(const Skein__VmRecord *vm, const char *host);
bool state_fence_has_leases(const struct state *st, const char *host);

const Skein__FenceDrill *state_fence_drill(const struct state *st);  /* or NULL */
bool fence_drill_is_open(const Skein__FenceDrill *drill, msec wall); /* NULL is fine */

#endif
