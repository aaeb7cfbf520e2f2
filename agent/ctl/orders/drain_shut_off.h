/* drain_shut_off.h - the VMs that are shut off on hosts that are drained. A drain leaves them in
 * place, which is right for a reboot and loses them when the host is retired. */
#ifndef SKEIN_AGENT_CTL_ORDERS_DRAIN_SHUT_OFF_H
#define SKEIN_AGENT_CTL_ORDERS_DRAIN_SHUT_OFF_H

#include "agent/ctl/common/sign.h"
#include "agent/ctl/orders/drain.h"

/* Each list is [{"vm", "uuid", "host", "autostart", "desired"}]. Results are new references. */

/* Of a list of VMs as in a snapshot or in /v1/vms. */
json_t *shut_off_of_vms(const json_t *vms, const struct drain_hosts *hosts);
/* Of the hosts' records in /v1/maintenance. */
json_t *shut_off_of_records(const json_t *records);

/* Says which VMs stay and which move. Prints nothing for an empty list. */
void shut_off_print(FILE *to, const json_t *list);

/* Signs the command `drain` (taken) together with an offline migration of each VM that has a
 * destination (plan_requests.h). A VM that the leader refuses is printed and left out. */
int shut_off_submit(struct self_approval *approval, const json_t *list, const char *route,
                    json_t *drain, FILE *to, struct err *err);

/* Waits until those plans have ended; limit 0: as long as that takes. ERR_CONFLICT if one of the
 * VMs has not moved. */
int shut_off_wait(const struct cli *cli, const json_t *list, msec limit, FILE *to, struct err *err);

#endif
