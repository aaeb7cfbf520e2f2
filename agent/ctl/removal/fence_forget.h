/* fence_forget.h - deletes the BMCs and other fence devices that a host's removal makes
 * unnecessary: the host's own on every holder, and all that the host stores. */
#ifndef SKEIN_AGENT_CTL_REMOVAL_FENCE_FORGET_H
#define SKEIN_AGENT_CTL_REMOVAL_FENCE_FORGET_H

#include "agent/ctl/common/cli.h"

/* `stored` is the result of the job "devices" (bmc_jobs.h) from each holder. */

/* Returns the new jobs for "forget". */
json_t *fence_forget_plan(const json_t *stored, const char *leaving);
/* Refuses if the leaving host has the only copy of a device of one of `members`, an object. */
int fence_forget_check_copies(const json_t *stored, const json_t *members, const char *leaving,
                              struct err *err);

/* Makes that check over SSH. A host that SSH does not reach loses no device, and so passes. */
int fence_forget_check(const struct cli *cli, const char *leaving, struct err *err);
/* Runs the jobs over SSH, and prints what remains. A failure is only a warning. */
void fence_forget_host(const struct cli *cli, const char *leaving);

#endif
