/* common_cpu.h - the CPU model with which VMs could migrate between all hosts of a fleet. Pure. */
#ifndef SKEIN_PLANNER_CORE_COMMON_CPU_H
#define SKEIN_PLANNER_CORE_COMMON_CPU_H

#include <jansson.h>

#include "planner/core/model/model.h"

/* Returns {"model", "xml", "vms": [NAME]} as a new reference: the newest model that libvirt reports
 * as usable on every host, its <cpu> element, and the running VMs that some host refuses because of
 * their CPU. Hosts that report no models are left out. Returns NULL if no VM is refused, or if the
 * hosts have no model in common. */
json_t *common_cpu_advice(const struct model *m);

/* The advice as one sentence that ends with the XML. The caller frees it. */
char *common_cpu_format_advice(const json_t *advice);

#endif
