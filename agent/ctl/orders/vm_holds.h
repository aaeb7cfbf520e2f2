/* vm_holds.h - all holds and cooldowns of VMs, whatever their source. */
#ifndef SKEIN_AGENT_CTL_ORDERS_VM_HOLDS_H
#define SKEIN_AGENT_CTL_ORDERS_VM_HOLDS_H

#include "agent/ctl/common/sign.h"

/* The rows of "all" in a response of GET /v1/holds that belong to the VM; a new reference. */
json_t *vm_holds_select(const json_t *response, const char *uuid);
void vm_holds_print(const json_t *rows);

/* Ends the holds and cooldowns of the VM that the first operand names. Returns the exit status. */
int vm_holds_release(const struct cli *cli, const struct sign_args *sign, struct err *err);

#endif
