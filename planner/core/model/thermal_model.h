/* thermal_model.h - the thermal state of a model's hosts. Pure. */
#ifndef SKEIN_PLANNER_CORE_MODEL_THERMAL_MODEL_H
#define SKEIN_PLANNER_CORE_MODEL_THERMAL_MODEL_H

#include "planner/core/model/model.h"

/* Assesses the hosts for which the snapshot states no result. An agent states every result except
 * "ok", because its snapshots can lack the history or a host's neighbours. The reasons are
 * allocated in `arena`. */
void thermal_assess_model(struct model *m, struct arena *arena);

const char *host_cooling_zone(const struct model_host *h); /* or NULL */
milli host_cpu_limit(const struct model_host *h);
const char *host_thermal_reason(const struct model_host *h); /* never NULL */

/* Returns how long a host stays in standby before it wakes to measure whether the air is still hot.
 */
msec host_probe_delay(const struct model_host *h);
/* Returns false if the host is in standby in hot air, and that delay has not yet passed. */
bool host_may_probe_air(const struct model_host *h, msec now);

/* Ranks the host as a destination, from 0 for a healthy host to 4 for a failing one. */
int host_thermal_rank(const struct model_host *h);

#endif
