/* wake_tests.h - drains, powers off, wakes and restores each host that still needs a wake test.
 *
 * All progress is in the cluster's state: the proof of each test, the open plan, and the reason of
 * the drain. An interrupted run can therefore be resumed from any workstation. */
#ifndef SKEIN_AGENT_CTL_POWER_WAKE_TESTS_H
#define SKEIN_AGENT_CTL_POWER_WAKE_TESTS_H

#include "agent/ctl/power/steps.h"

/* Returns a new list of the hosts that an interrupted test has left drained. */
json_t *wake_tests_list_interrupted(const struct cli *cli);

struct wake_test_preview {
    int64_t migrations; /* away from the host, and back unless they copy disks */
    msec duration;
};

/* Previews the drain of a host's test. Returns ERR_CONFLICT if a VM cannot leave the host. If the
 * leader gives no preview, *ret covers only the power cycle. */
int wake_tests_preview(const struct steps *s, const char *host, bool assumes_copies,
                       struct wake_test_preview *ret, struct err *err);

/* Returns true if the command would lose its connection while the host is off. */
bool wake_tests_depend_on_host(const struct cli *cli, const char *host);

/* Tests the hosts without a vote, and also `voter` unless it is NULL.
 * Appends each tested host to "passed" or "failed" in `result`. Returns an error, and tests no
 * further host, if a host does not return to service. */
int wake_tests_run(const struct steps *s, const char *voter, json_t *result, struct err *err);

#endif
