/* vm_holds.h - lists and releases the holds and cooldowns of VMs, whatever their origin. */
#ifndef SKEIN_AGENT_CTL_ORDERS_VM_HOLDS_H
#define SKEIN_AGENT_CTL_ORDERS_VM_HOLDS_H

#include "agent/ctl/common/sign.h"

#define VM_HOLDS_MAX 100 /* VMs in one signed command */

/* Returns a new list of the VM's holds from a response of GET /v1/holds. */
json_t *vm_holds_filter_by_uuid(const json_t *response, const char *uuid);
void vm_holds_print(const json_t *rows);

/* Ends the holds and cooldowns of the VM that the first operand names. Returns the exit status. */
int vm_holds_release(const struct cli *cli, const struct sign_args *sign, struct err *err);

/* Signs one command for the VMs that the operands name. Takes `terms`, its other members. */
int vm_holds_sign(const struct cli *cli, const struct sign_args *sign, json_t *terms,
                  const char *path, json_t **ret, struct err *err);

/* Ends the cooldowns of the host's VMs. A VM that also has a hold is left alone. */
int vm_holds_end_cooldowns_on_host(const struct cli *cli, const struct sign_args *sign,
                                   const char *host, struct err *err);

#endif
