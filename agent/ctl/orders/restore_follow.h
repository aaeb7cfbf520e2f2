/* restore_follow.h - the VMs that migrate back after skein restore. */
#ifndef SKEIN_AGENT_CTL_ORDERS_RESTORE_FOLLOW_H
#define SKEIN_AGENT_CTL_ORDERS_RESTORE_FOLLOW_H

#include "agent/ctl/orders/drain.h"
#include "agent/ctl/plan/self_approval.h"

/* Approves the plans if approval is enabled, and waits until the VMs are back. Adds the last
 * progress to `answer`. */
int restore_follow(struct self_approval *approval, const struct drain_hosts *hosts,
                   const struct wait_args *wait, json_t *answer, struct err *err);

/* Waits briefly for the plans that return the VMs. Returns a new list of their IDs. */
json_t *restore_wait_for_move_back_plans(const struct cli *cli, const struct drain_hosts *hosts);

#endif
