/* doctor_planner.h - merges what the leader holds against a move into the hypervisors' findings. */
#ifndef SKEIN_AGENT_CTL_INSPECT_DOCTOR_PLANNER_H
#define SKEIN_AGENT_CTL_INSPECT_DOCTOR_PLANNER_H

#include <jansson.h>

/* Adds the refusals of the move's preview, and the findings of GET /v1/obstacles. A code that is
 * already a refusal is skipped. */
void doctor_merge_findings(json_t *findings, const json_t *refusals, const json_t *obstacles);

#endif
