/* doctor_planner.h - what the planner holds against a move, beside what the two hypervisors say. */
#ifndef SKEIN_AGENT_CTL_INSPECT_DOCTOR_PLANNER_H
#define SKEIN_AGENT_CTL_INSPECT_DOCTOR_PLANNER_H

#include <jansson.h>

#include "agent/ctl/common/cli.h"

/* Adds the planner's refusals to findings (code, evidence, remedy, advice): rules, capacity,
 * operator commands and shared storage, according to the snapshot. Refusals due to unknown data and
 * duplicate codes are skipped. cli is as in preview_plan_from_snapshot(). */
int doctor_add_planners(const struct cli *cli, const json_t *snapshot, const char *uuid,
                        const char *to, json_t *findings, struct err *err);

#endif
