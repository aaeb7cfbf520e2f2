/* processor.h - does a host's processor run what a VM was started with? Pure.
 *
 * libvirt gives a VM a named model with single features switched on and off; such a model may be
 * "usable" as a whole nowhere, the VM's own host included. What counts is what the guest sees: the
 * features of the host where it runs, without those that it was started without. A processor that
 * has them all runs it. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_PROCESSOR_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_PROCESSOR_H

#include "planner/core/constraints/fit.h"

/* Is it all that its host's processor has, whatever that is? "host-passthrough" and the like. */
bool processor_is_hosts(const char *cpu_model);

/* Returns true if the host can run this CPU model. The host's own model or its list must be known.
 * Without a list, as in a read-only survey, the result follows from the CPU generations. */
bool processor_supports_model(const struct model_host *h, const char *model);

/* Ranks an x86 CPU model by age. A newer model has a higher rank, and an unknown one has 0. */
int processor_get_cpu_generation_rank(const char *model);

/* from: where it would come from. */
enum fit_code processor_check(const struct model *m, const struct model_vm *vm,
                              const struct model_host *h, const struct model_host *from,
                              struct fit_refusal *ret);

#endif
