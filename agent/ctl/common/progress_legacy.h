/* progress_legacy.h - derives the progress object from the responses of version 0.6.0, whose agents
 * send none. Nothing else in the CLI judges work. Delete this file with the support for 0.6.0. */
#ifndef SKEIN_AGENT_CTL_COMMON_PROGRESS_LEGACY_H
#define SKEIN_AGENT_CTL_COMMON_PROGRESS_LEGACY_H

#include "agent/ctl/common/progress_watch.h"

/* All results are new references. */

/* Replaces GET /v1/progress. `unchanged` is how long w->progress has had its code. */
int progress_legacy_fetch(const struct progress_watch *w, msec unchanged, json_t **ret,
                          struct err *err);
json_t *progress_legacy_fetch_warnings(const struct progress_watch *w);

/* Return the object that the document contains, or else derive it. */
json_t *progress_of_plan_document(const json_t *plan);
json_t *progress_of_roll_document(const json_t *roll);

#endif
