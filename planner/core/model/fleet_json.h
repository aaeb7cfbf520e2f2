/* fleet_json.h - converts between a fleet and the format skein.snapshot/1. Pure. */
#ifndef SKEIN_PLANNER_CORE_MODEL_FLEET_JSON_H
#define SKEIN_PLANNER_CORE_MODEL_FLEET_JSON_H

#include "planner/core/model/fleet_model.h"

/* Appends the canonical text, in which hosts, VMs and rules are sorted by their own texts.
 * `history` is the canonical text of that member, or NULL. */
int fleet_write_text(const struct fleet_model *fleet, const char *history, struct buf *out,
                     struct err *err);

/* These return new references. For `like`, see fields_write_json(). */
json_t *fleet_to_json(const struct fleet_model *fleet);
json_t *fleet_hosts_to_json(const struct fleet_model *fleet);
json_t *fleet_vms_to_json(const struct fleet_model *fleet);
json_t *fleet_vm_to_json(const struct model_vm *vm, const json_t *like);

/* Puts the hosts, VMs and terms of a snapshot into the fleet. The snapshot may be partial. Types
 * and keys are checked as in model_parse(), and everything else when the fleet is resolved. */
int fleet_read_json(struct fleet_model *fleet, const json_t *snapshot, struct err *err);

/* Adds a VM in the snapshot's format, unless the fleet has its UUID, and sets its host and state.
 */
int fleet_assume_vm(struct fleet_model *fleet, const json_t *vm, const char *host,
                    enum vm_state state, struct err *err);

#endif
