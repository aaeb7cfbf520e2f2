/* host_scenarios.h - scenarios about the hosts' records, for the table in ha_scenarios.c. They
 * begin with three voters and two hosts in standby. */
#ifndef SKEIN_TESTS_SIM_HOST_SCENARIOS_H
#define SKEIN_TESTS_SIM_HOST_SCENARIOS_H

#include "tests/sim/ha.h"

void scenario_maintenance_ends_wake(struct sim *s);
void scenario_records_survive_restarts(struct sim *s);

#endif
