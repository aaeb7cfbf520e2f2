/* labels.h - the tags, owners, priorities and placement rules that change during a recording. */
#ifndef SKEIN_PLANNER_TRACE_LABELS_H
#define SKEIN_PLANNER_TRACE_LABELS_H

#include "planner/core/model/model.h"
#include "planner/trace/replay.h"

/* Notes what differs between the trace's newest sample and the one before. The model was parsed
 * from `text`. */
void labels_add_sample(struct trace *t, const struct model *m, const char *text, size_t len);
void labels_free(struct labels *labels); /* NULL is fine */

/* Writes the changes of the current sample into the replay's snapshot. */
void labels_apply(struct replay *r);

#endif
