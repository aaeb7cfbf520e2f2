/* model_extend.h - add VMs to a parsed snapshot without parsing the snapshot again. Pure.
 *
 * The snapshot's own parser reads the added VMs, with the snapshot's strings and rules. An added VM
 * therefore joins exactly the rules that it would join if the snapshot listed it. */
#ifndef SKEIN_PLANNER_CORE_MODEL_MODEL_EXTEND_H
#define SKEIN_PLANNER_CORE_MODEL_MODEL_EXTEND_H

#include <jansson.h>

#include "planner/core/model/model.h"
#include "proto/base/util.h"

/* The host of all added VMs. The host is in maintenance, and its name sorts last. */
#define MODEL_STAGING_HOST "~unplaced"

struct fleet_model;
struct model_base; /* opaque */

int model_base_parse(const char *text, size_t len, struct model_base **ret, struct err *err);
int model_base_from_fleet(const struct fleet_model *fleet, struct model_base **ret,
                          struct err *err);
void model_base_free(struct model_base *b);
DEFINE_CLEANUP(struct model_base, model_base_free)

/* Replaces the hosts that the fleet lists, and their VMs. The other hosts and their VMs remain,
 * and everything else comes from the fleet. The memory of the replaced hosts is kept until b is
 * freed. After an error, b can only be freed. */
int model_base_update(struct model_base *b, const struct fleet_model *fleet, struct err *err);

/* The bytes that b keeps until it is freed. Updates and extensions add to them. */
size_t model_base_size(const struct model_base *b);

/* The snapshot's model, which has no digest. Only its measurements may be changed. */
struct model *model_base_model(const struct model_base *b);

/* Returns the snapshot with one more host and with `vms`, a list of VMs in the snapshot's format,
 * appended in order. The added VMs are running. The result has its own arrays of hosts and rules,
 * borrows everything else from b, and is freed with model_free(). The call may move b's VMs, so
 * earlier results and pointers to VMs become invalid. */
int model_extend(struct model_base *b, const json_t *vms, struct model **ret, struct err *err);

#endif
