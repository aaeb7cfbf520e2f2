/* replay_external.h - the external values of recorded snapshots, for a backtest. Pure. */
#ifndef SKEIN_PLANNER_TRACE_REPLAY_EXTERNAL_H
#define SKEIN_PLANNER_TRACE_REPLAY_EXTERNAL_H

#include "planner/core/model/model.h"
#include "planner/trace/trace.h"

/* Appends the values of the trace's newest sample. */
void trace_take_external(struct trace *t, const struct model *m);

/* Replaces the "external" member of a snapshot ("cluster"), a host ("hosts") or a VM ("vms") by
 * that of the sample. id is the host's name or the VM's identifier, and "" for the cluster. */
void trace_put_external(const struct trace *t, int sample, const char *kind, const char *id,
                        json_t *object);

#endif
