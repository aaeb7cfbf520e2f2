/* local_hold.h - skein hold --local: a hold that a script on the VM's host sets without a key.
 *
 * The hold is domain metadata (proto/local_hold.h), so it needs neither the agent nor a quorum.
 * libvirt does not change metadata during a migration. If setting the hold succeeds, any migration
 * that could still move the VM therefore starts after the hold. */
#ifndef SKEIN_AGENT_CTL_ORDERS_LOCAL_HOLD_H
#define SKEIN_AGENT_CTL_ORDERS_LOCAL_HOLD_H

#include "proto/base/err.h"
#include "proto/base/units.h"

/* vm is a name or a UUID. until is the wall clock. reason may be NULL. */
int local_hold_set(const char *vm, msec until, const char *reason, struct err *err);

/* Succeeds also if the VM has no local hold. */
int local_hold_release(const char *vm, struct err *err);

/* Until the given time, the running VM's current overlays are not treated as a sign of a backup. */
int local_hold_ignore_overlays(const char *vm, msec until, struct err *err);

#endif
