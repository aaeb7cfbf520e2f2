/* installed.h - predicts what agents would decide and learn, with the agents' own code. Pure. */
#ifndef SKEIN_AGENT_SURVEY_INSTALLED_H
#define SKEIN_AGENT_SURVEY_INSTALLED_H

#include <jansson.h>

#include "agent/core/saving/installation.h"

#define INSTALLED_CPU_OVERCOMMIT 4 /* the default of capacity.cpu_overcommit */

/* Stores a power curve in this host of a snapshot, or its mean power if the load has varied too
 * little. The arrays have the means of n intervals, or NAN. Returns false without a usable pair. */
bool installed_learn_power(json_t *host, const float *used_cores, const float *watts, size_t n);

#endif
