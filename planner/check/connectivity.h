/* connectivity.h - the checker's own test that a migrating guest keeps its networks. */
#ifndef SKEIN_PLANNER_CHECK_CONNECTIVITY_H
#define SKEIN_PLANNER_CHECK_CONNECTIVITY_H

#include "planner/check/world.h"

/* Returns why the migration would cut the guest off, or NULL. */
const char *connectivity_problem(const struct w_vm *vm, const json_t *from, const json_t *to);

#endif
