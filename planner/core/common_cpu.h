/* common_cpu.h - finds a CPU model with which VMs could migrate between all hosts. Pure. */
#ifndef SKEIN_PLANNER_CORE_COMMON_CPU_H
#define SKEIN_PLANNER_CORE_COMMON_CPU_H

#include <jansson.h>

#include "planner/core/model/model.h"

/* Returns a new {"model", "xml", "vms": [NAME]}: the newest CPU model that is usable on every host
 * that reports models, its <cpu> element, and the running VMs that some host refuses because of
 * their CPU. Returns NULL if no VM is refused, or if the hosts have no model in common. */
json_t *common_cpu_recommend_baseline_model(const struct model *m);

/* Formats the advice as text that ends with the <cpu> XML. The caller frees the text. */
char *common_cpu_format_recommendation(const json_t *advice);

#endif
