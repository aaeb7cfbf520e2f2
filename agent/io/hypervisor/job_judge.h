/* job_judge.h - judge_pair() for the hypervisor's jobs. Their threads cannot read the cluster
 * settings, so this module keeps a copy of the one that they need. Thread-safe. */
#ifndef SKEIN_AGENT_IO_HYPERVISOR_JOB_JUDGE_H
#define SKEIN_AGENT_IO_HYPERVISOR_JOB_JUDGE_H

#include "agent/core/model/judge.h"

/* setting is the value of network.on_demand, or NULL. */
void job_judge_set_on_demand(const char *setting);

int job_judge_pair(const struct judge_pair *pair, judge_found found, void *arg, struct err *err);

#endif
