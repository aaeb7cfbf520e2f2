/* side_effects.h - changes that a guest notices after a successful migration. Pure.
 *
 * A guest leaves a network that ends at its host, or loses a medium whose file is gone. A plan
 * states these changes, and a plan that no user asked for does not cause them. */
#ifndef SKEIN_PLANNER_CORE_CONSTRAINTS_SIDE_EFFECTS_H
#define SKEIN_PLANNER_CORE_CONSTRAINTS_SIDE_EFFECTS_H

#include <jansson.h>

#include "planner/core/constraints/problem.h"

/* The source reports the need "eject@DRIVE:medium", which every host meets. */
#define NEED_EJECT "eject"

/* Returns the first drive whose medium a migration ejects, or NULL. */
const char *side_effects_ejected_drive(const struct model_vm *vm);

/* Refuses a VM on OVN or on a network that ends at its host, unless network.movable lists it. */
enum fit_code side_effects_check_networks(const struct model *m, const struct model_vm *vm,
                                          struct fit_refusal *ret);

/* Refuses a VM that must not move automatically, if the model has is_automatic set. On a draining
 * host, it checks only the networks, but for every plan. */
enum fit_code side_effects_check(const struct model *m, const struct model_vm *vm,
                                 struct fit_refusal *ret);

/* Sets "cautions" in doc to [{"text", "vms": [NAME...]}], if the plan has side effects. */
void side_effects_put_cautions(json_t *doc, const struct model *m, const struct planner_result *r);
/* Adds the cautions for one VM that leaves this host. */
void side_effects_add_cautions(json_t *doc, const struct model_vm *vm,
                               const struct model_host *from);

/* Returns [{"name", "kind", "change", "movable", "vms": [NAME...]}] for the networks that end at
 * their host and have running VMs. */
json_t *side_effects_list_local_networks(const struct model *m);

#endif
