/* overruling_settings.h - the options of a policy that a setting of the cluster overrules. Inside
 * the worker only. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_OVERRULING_SETTINGS_H
#define SKEIN_PLANNER_WORKER_EVALUATE_OVERRULING_SETTINGS_H

#include "planner/worker/evaluate/evaluate.h"

/* Appends a sentence with the narrowest remedy for each such option. */
void settings_find_overruled(const struct evaluation *e, json_t *hints);

#endif
