/* drain_schedule.h - skein drain --at and --windows. */
#ifndef SKEIN_AGENT_CTL_ORDERS_DRAIN_SCHEDULE_H
#define SKEIN_AGENT_CTL_ORDERS_DRAIN_SCHEDULE_H

#include "agent/ctl/common/sign.h"

/* Reads the options, of which one can be NULL, into the members "start_at" and "windows". */
int drain_schedule_read(const char *at, const char *windows, json_t *schedule, struct err *err);
/* Asks for confirmation, and signs the "drain" command with the schedule. Takes drain. */
int drain_schedule_submit(const struct cli *cli, const struct sign_args *sign, json_t *drain,
                          json_t *schedule, const json_t *preview, struct err *err);
/* Prints the drains that have yet to start. */
void drain_schedule_print_all(const struct cli *cli);

#endif
