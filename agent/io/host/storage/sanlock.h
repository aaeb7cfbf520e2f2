/* sanlock.h - sanlock leases as proof that a VM has stopped. Blocks: for workers.
 *
 * While a QEMU process holds a lease, no other host can acquire it. If the holder's host stops
 * renewing, its watchdog resets it before the lease expires. Without a watchdog, or with one in
 * software, a hung holder could wake up and write, so such a lease is not reported.
 *
 * A lease is written as "OWNER LOCKSPACE:NAME:PATH:OFFSET", where OWNER is the name of the holder's
 * sanlock daemon. */
#ifndef SKEIN_AGENT_IO_HOST_STORAGE_SANLOCK_H
#define SKEIN_AGENT_IO_HOST_STORAGE_SANLOCK_H

#include "proto/base/err.h"
#include "proto/skein.pb-c.h"

/* Returns true if sanlock is running and the kernel module softdog may be in use. wdmd's start
 * script loads that module if the host has no other watchdog. `root` is prefixed to all paths. */
bool sanlock_may_use_softdog(const char *root);

/* Sets the field "lease" of the local VMs. Does nothing if sanlock is not running. */
void sanlock_find_leases(Skein__HostDetail *detail);

/* The first exclusive lease of a process in the output of "sanlock client status -D", or NULL. To
 * be freed. */
char *sanlock_lease_of(const char *status, long pid);

/* Acquires the lease and releases it at once. ERR_CONFLICT: another host still holds it. */
int sanlock_try_lease(const char *lease, struct err *err);

/* Returns true if the output of "sanlock client host_status -D" lists the lease's owner. */
bool sanlock_host_status_lists_lease_owner(const char *hosts, const char *lease);

#endif
