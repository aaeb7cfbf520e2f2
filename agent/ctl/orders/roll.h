/* roll.h - a roll as an operator sees it: before anything is signed, and while it goes on. */
#ifndef SKEIN_AGENT_CTL_ORDERS_ROLL_H
#define SKEIN_AGENT_CTL_ORDERS_ROLL_H

#include "agent/ctl/common/cli.h"

/* Prints the forecast of a rolling update, which is the preview of a "roll" request. */
void roll_print_forecast(FILE *to, const json_t *forecast);
/* roll: as GET /v1/roll has it. */
void roll_print(FILE *to, const json_t *roll);
/* Says what changes until the roll is over or has stopped, through changes of the planner and
 * restarts of the agent. limit 0: as long as it takes. 0 only if it is done. */
int roll_follow(const struct cli *cli, msec limit, struct err *err);

#endif
