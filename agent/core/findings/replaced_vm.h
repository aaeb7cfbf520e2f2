/* replaced_vm.h - VMs that have taken the place of another VM, without its tags or protection.
 * Pure.
 *
 * A VM replaces a deleted VM with its name, and a deleted or stopped VM with exactly its disks.
 * Skein does not transfer the tags, because a user has signed them for the old UUID. */
#ifndef SKEIN_AGENT_CORE_FINDINGS_REPLACED_VM_H
#define SKEIN_AGENT_CORE_FINDINGS_REPLACED_VM_H

#include "agent/core/fleet/view.h"
#include "agent/core/ha/ha.h"

/* Appends up to max findings to the list. settings may be NULL. */
void replaced_vm_add_findings(const struct view *view, const struct ha *ha,
                              const struct settings *settings, size_t max, json_t *health);

#endif
