/* vm_outcomes.h - counts what the actions of one or more plans have done to their VMs. */
#ifndef SKEIN_AGENT_CTL_SHOW_VM_OUTCOMES_H
#define SKEIN_AGENT_CTL_SHOW_VM_OUTCOMES_H

#include <jansson.h>

/* Returns a text such as "2 of 5 moved, 1 stopped, 1 left behind, 1 unknown" for the members
 * "moves" of plan reports. Each VM counts once, even if it needed several attempts. Returns NULL if
 * no action migrates or stops a VM. The caller frees the text. */
char *vm_outcomes_describe(const json_t *actions);

#endif
