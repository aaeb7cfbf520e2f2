/* evidence.h - gathers the evidence on an action, and reports what driving/outcome.h decides. */
#ifndef SKEIN_AGENT_CORE_DRIVING_EVIDENCE_H
#define SKEIN_AGENT_CORE_DRIVING_EVIDENCE_H

#include "agent/core/driving/driver.h"
#include "agent/core/driving/outcome.h"

/* Returns the row that applies to the action. v->run may be NULL only for OUTCOME_LATE. */
const struct outcome *evidence_decide(const struct drive *v, enum outcome_stage stage);
/* Proposes the report of a row that ends the action. */
void evidence_report(const struct drive *v, const struct outcome *outcome);

/* Remembers that the destination lists the VM as incoming, or as running and defined. */
void evidence_note_arrival(const struct drive *v);
/* Returns true if the migration's outcome is unknown, but one host shows that no data flows. */
bool evidence_has_left_link(const struct drive *v);
bool evidence_source_is_silent(const struct drive *v);
bool evidence_permit_has_expired(const struct drive *v);
/* The source ends an action that stalls, so the leader sets no limit while it receives progress
 * reports. A new leader first waits for the source to find it. */
bool evidence_may_be_progressing(const struct drive *v);

#endif
