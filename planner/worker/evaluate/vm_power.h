/* vm_power.h - a policy's shutdowns and starts: c:stop() and c:start(), or `stop` and `start` in
 * its objective. Inside the worker only.
 *
 * A start never relies on the capacity that a shutdown of the same plan frees, because a guest can
 * ignore the request to shut down. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_VM_POWER_H
#define SKEIN_PLANNER_WORKER_EVALUATE_VM_POWER_H

#include "planner/worker/evaluate/wishes.h"

/* The callbacks of struct api_mover. */
bool vm_power_add_wish(void *wishes, const struct api_vm_power *request);
void vm_power_announce(void *wishes, int vm, msec at);

/* Adds wishes that move other VMs away, if a VM can start only on its host and lacks room there. */
void vm_power_regain_room(struct wishes *w);

/* Sets e->result. A VM that is already in the requested state is skipped without a refusal. */
int vm_power_plan(struct evaluation *e, struct err *err);

/* Returns a new list of the UUIDs of all VMs that the policy asks to shut down. The plan may omit
 * some of them, because of its limits. */
json_t *vm_power_list_stops(const struct evaluation *e);

/* Returns a new list of the UUIDs of the VMs whose desired state only the leader can change: those
 * that the policy cannot start on their host, and those that a user has started against the policy,
 * which now lets them run. An item {"retire": UUID} is a VM whose earlier stop becomes final. */
json_t *vm_power_list_releases(const struct evaluation *e);

/* Returns a text that names the VMs that the policy cannot start, with one obstacle, or NULL. That
 * includes the VMs that the policy has stopped, and that its scope no longer includes. */
json_t *vm_power_describe_unstarted(struct evaluation *e);

#endif
