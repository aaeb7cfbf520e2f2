/* local_hold.h - skein vm hold --local: a hold that a script on the VM's host sets, with no key.
 *
 * The hold is stored as domain metadata (proto/local_hold.h), so it needs neither the agent nor a
 * quorum. libvirt refuses to change metadata during a migration. A successful call therefore also
 * proves that the VM is not migrating. */
#ifndef SKEIN_AGENT_CTL_ORDERS_LOCAL_HOLD_H
#define SKEIN_AGENT_CTL_ORDERS_LOCAL_HOLD_H

#include "proto/base/err.h"
#include "proto/base/units.h"

/* Fails if the VM has a local hold that lasts beyond the wall-clock time `now`. */
int local_hold_check_none(const char *vm, msec now, struct err *err);

/* Holds the VM, given by name or UUID, until the wall-clock time `until`. reason may be NULL. */
int local_hold_set(const char *vm, msec until, const char *reason, struct err *err);

/* Removes the VM's local hold. Also succeeds if the VM has none. */
int local_hold_release(const char *vm, struct err *err);

/* Until the given time, the running VM's current overlays are not treated as a sign of a backup. */
int local_hold_ignore_backup_overlays(const char *vm, msec until, struct err *err);

#endif
