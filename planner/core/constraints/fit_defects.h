/* fit_defects.h - refuses a live migration that fails between the versions of two hosts. Pure.
 *
 * This is not one of fit_next()'s checks, because those also apply to restarts, and to hosts as
 * libvirt describes them, without the fixes that an admin has declared. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_FIT_DEFECTS_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_FIT_DEFECTS_H

#include "planner/core/constraints/fit.h"

/* Returns FIT_OK or FIT_VERSION_DEFECT. ret may be NULL. */
enum fit_code fit_defects_check(const struct model_vm *vm, const struct model_host *from,
                                const struct model_host *to, struct fit_refusal *ret);

#endif
