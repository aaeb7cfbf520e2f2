/* wake_tests.h - drains, powers off, wakes and restores each host that still needs a wake test.
 *
 * All progress is in the cluster's state: the proof of each test, the open plan, and the reason of
 * the drain. An interrupted run can therefore be resumed from any workstation. */
#ifndef SKEIN_AGENT_CTL_POWER_WAKE_TESTS_H
#define SKEIN_AGENT_CTL_POWER_WAKE_TESTS_H

#include "agent/ctl/power/steps.h"

/* Returns a new list of the hosts that an interrupted test has left drained. */
json_t *wake_tests_list_interrupted(const struct cli *cli);

/* Returns the name of the host without which the command loses its connection, as a new string, or
 * NULL. */
json_t *wake_tests_find_connected_host(const struct cli *cli);

/* Tests the hosts without a vote, and also `voter` unless it is NULL.
 * Appends each tested host to "passed" or "failed" in `result`. Returns an error, and tests no
 * further host, if a host does not return to service. */
int wake_tests_run(const struct steps *s, const char *voter, json_t *result, struct err *err);

#endif
