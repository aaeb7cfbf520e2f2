/* measured.h - the recorded measurements that a replay does not compute itself. Pure.
 *
 * These are all rows of planner/core/model/metrics.h, except those that follow from the placement:
 * CPU use and, of a host, its memory use, CPU pressure, CPU temperature and power. */
#ifndef SKEIN_PLANNER_TRACE_MEASURED_H
#define SKEIN_PLANNER_TRACE_MEASURED_H

#include "planner/core/model/model.h"
#include "planner/trace/replay.h"

/* Stores the model's measurements as the trace's newest sample. in_model has the index in the
 * model, or MODEL_NONE, of each VM of the trace. */
void measured_add_sample(struct trace *t, const struct model *m, const int *in_model);
void measured_free(struct measured *measured); /* NULL is fine */

/* Writes the measurements of the replay's current sample into its hosts and VMs. */
void measured_apply(struct replay *r);

/* Returns the share of the host's CPU demand that is unmet, in percent. Tasks also wait on a host
 * with idle cores, so the recorded pressure applies for as long as the host has its recorded load.
 */
double measured_get_cpu_pressure(const struct replay *r, int host);

#endif
