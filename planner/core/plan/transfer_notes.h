/* transfer_notes.h - explains what limits a plan's migrations, and which defects of QEMU affect
 * them. Pure. */
#ifndef SKEIN_PLANNER_CORE_PLAN_TRANSFER_NOTES_H
#define SKEIN_PLANNER_CORE_PLAN_TRANSFER_NOTES_H

#include <jansson.h>

#include "planner/core/constraints/problem.h"

/* Adds "assumed_link_mbps" and "transfer_notes" to the forecast of a plan or a preview, if they
 * apply. The notes are distinct sentences, with the warnings first. */
void transfer_notes_write(const struct model *m, const struct planner_result *r, json_t *forecast);

#endif
