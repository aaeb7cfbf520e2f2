/* admin_vms.h - a hold or a release of several VMs. Pure.
 *
 * The command names its first VM as usual, and the others in the list "with". It stands for one
 * command for each VM, which are applied together or not at all. Each VM's record keeps the whole
 * envelope, so that every host can verify it. */
#ifndef SKEIN_AGENT_CORE_ORDERS_ADMIN_VMS_H
#define SKEIN_AGENT_CORE_ORDERS_ADMIN_VMS_H

#include "agent/core/orders/admin.h"

#define ADMIN_WITH_MAX 99 /* what fits into one signed command */

/* Returns a new list with one command for each VM. Any other command is the list's only item. */
json_t *admin_split_by_vm(const json_t *command);

/* Like admin_read(), for an item of admin_split_by_vm(). */
int admin_read_part(const struct trust_command *t, json_t *part, struct admin_command *ret,
                    struct err *err);

/* Like admin_apply(), for all VMs of a command that has the list "with". */
int admin_apply_to_vms(struct admin *a, const struct trust_command *t,
                       const ProtobufCBinaryData *envelope, msec at, struct err *err);

#endif
