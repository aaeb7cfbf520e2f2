/* bmc_monitor.h - checks regularly that this host can log in to the BMCs through which it wakes
 * or fences other hosts, and reads their identities. Never waits for a BMC. Not thread-safe. */
#ifndef SKEIN_AGENT_IO_HOST_BMC_MONITOR_H
#define SKEIN_AGENT_IO_HOST_BMC_MONITOR_H

#include "proto/base/units.h"
#include "proto/codec.h"

struct bmc_monitor; /* opaque */

/* `program` is the path of skein-bmc, and `directory` has the records. Refused logins are
 * remembered in state_dir, which may be NULL. Copies the strings. */
struct bmc_monitor *bmc_monitor_new(const char *program, const char *directory,
                                    const char *own_host, const char *state_dir);
void bmc_monitor_free(struct bmc_monitor *monitor); /* NULL is fine */

/* Sets the sorted list of hosts with a record. A changed record discards its results. */
void bmc_monitor_set_hosts(struct bmc_monitor *monitor, char *const *hosts, size_t n, msec now);
/* Collects results, starts the checks that are due and have a turn, and fills the capability's
 * "bmc_statuses". `turns` may be NULL. */
void bmc_monitor_report(struct bmc_monitor *monitor, const Skein__BmcTurns *turns, msec now,
                        Skein__HostCapability *capability);

#endif
