/* stopping_vms.h - keeps an optimising policy from copying the disks of a VM that another policy is
 * about to stop. Inside the worker only. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_STOPPING_VMS_H
#define SKEIN_PLANNER_WORKER_EVALUATE_STOPPING_VMS_H

#include "planner/core/model/model.h"

/* Adds a rule of the type keep for each VM in the snapshot's decision_state.stopping. The model's
 * VMs and rules may be borrowed. */
void stopping_vms_keep(struct model *m);

#endif
