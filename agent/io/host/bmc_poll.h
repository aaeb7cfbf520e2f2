/* bmc_poll.h - runs skein-bmc repeatedly for one BMC, and decides when the next run is due.
 * Never waits for the BMC. Not thread-safe. All times are monotonic. */
#ifndef SKEIN_AGENT_IO_HOST_BMC_POLL_H
#define SKEIN_AGENT_IO_HOST_BMC_POLL_H

#include <sys/types.h>

#include "agent/core/sensors/bmc_result.h"
#include "proto/base/units.h"
#include "proto/codec.h"

/* Initialise with zeros. */
struct bmc_poll {
    pid_t pid; /* 0: no run is in progress */
    int pipe;
    msec started_at, due_at;
    struct buf output; /* of the present or the last run */
    enum bmc_result result;
    char *error;                 /* of the last run, or NULL */
    unsigned failures, refusals; /* in a row */
    msec failing_since, ended_at;
};

bool bmc_poll_is_due(const struct bmc_poll *poll, msec now);
void bmc_poll_start(struct bmc_poll *poll, const char *const *argv, msec now);
/* Returns true once when a run has ended. `interval` applies while the BMC works. */
bool bmc_poll_collect(struct bmc_poll *poll, msec interval, msec now);
/* Returns a new message with the result of the last run. */
Skein__BmcStatus *bmc_poll_get_status(const struct bmc_poll *poll);
/* Ends a run and forgets all results, so that the next run is due at once. */
void bmc_poll_reset(struct bmc_poll *poll);

#endif
