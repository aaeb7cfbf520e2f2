/* bmc_poll.h - runs skein-bmc repeatedly for one BMC, and decides when the next run is due.
 * Never waits for the BMC. Not thread-safe. Times are monotonic, unless noted. */
#ifndef SKEIN_AGENT_IO_HOST_BMC_POLL_H
#define SKEIN_AGENT_IO_HOST_BMC_POLL_H

#include <sys/types.h>

#include "agent/core/sensors/bmc_result.h"
#include "proto/base/units.h"
#include "proto/codec.h"

#define BMC_OUTPUT_MAX (1 << 20) /* about 20,000 sensors */

/* Initialise with zeros. */
struct bmc_poll {
    pid_t pid; /* 0: no run is in progress */
    int pipe;
    msec started_at, due_at;
    struct buf output; /* of the present or the last run */
    enum bmc_result result;
    char *error;       /* of the last run, or NULL */
    unsigned failures; /* in a row */
    msec failing_since, ended_at;
    /* Refused logins since the last success. They end the runs at BMC_REFUSALS_MAX. */
    unsigned refusals;
    msec refused_wall;
    uint64_t version; /* of the file with the credentials; 0: none */
    char *memory;     /* the file that keeps the refusals across restarts, or NULL */
};

/* Starts again with the credentials of this version, and restores their refusals from the file
 * `memory`, which may be NULL. */
void bmc_poll_set_credentials(struct bmc_poll *poll, uint64_t version, const char *memory,
                              msec now);

bool bmc_poll_is_due(const struct bmc_poll *poll, msec now);
void bmc_poll_start(struct bmc_poll *poll, const char *const *argv, msec now);
/* Returns true once when a run has ended. `interval` applies while the BMC works. */
bool bmc_poll_collect(struct bmc_poll *poll, msec interval, msec now);
/* Returns a new message with the result of the last run. */
Skein__BmcStatus *bmc_poll_get_status(const struct bmc_poll *poll);
/* Ends a run and forgets all results, so that the next run is due at once. */
void bmc_poll_reset(struct bmc_poll *poll);

#endif
