/* woken.h - the measurements that a host in standby would report after a wake-up. Pure. */
#ifndef SKEIN_PLANNER_CORE_MODEL_WOKEN_H
#define SKEIN_PLANNER_CORE_MODEL_WOKEN_H

#include "planner/core/model/model.h"

/* Returns the host as if it were running without VMs. A measurement that the host still reports is
 * kept. Other temperatures are the medians of the running hosts, preferably of its failure domain,
 * at no load. A value that no running host has remains unknown. */
struct model_host woken_project(const struct model *m, int host);

#endif
