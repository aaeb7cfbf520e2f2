/* rule_states.h - checks whether each placement rule of a snapshot is satisfied. Pure. */
#ifndef SKEIN_PLANNER_CHECK_RULE_STATES_H
#define SKEIN_PLANNER_CHECK_RULE_STATES_H

#include <jansson.h>

#include "planner/check/vm_source.h"

/* Returns a new object with a member for each rule's name:
 *
 *   violated   true or false
 *   message    the VMs at fault, if the rule is violated
 *   no_spare   a sentence, if a must rule holds but leaves no host to which a drain could move a VM
 *
 * A rule with "each" is violated if it is violated for any group. Only the names, states, tags,
 * owners and failure domains of the snapshot are used. Unless it is NULL, `vms` supplies the VMs.
 */
json_t *rule_states_compute(json_t *snapshot, const struct vm_source *vms);

#endif
