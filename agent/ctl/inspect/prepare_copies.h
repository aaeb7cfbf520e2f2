/* prepare_copies.h - skein copies --prepare: requests one plan for each VM, and approves them. */
#ifndef SKEIN_AGENT_CTL_INSPECT_PREPARE_COPIES_H
#define SKEIN_AGENT_CTL_INSPECT_PREPARE_COPIES_H

#include "agent/ctl/common/sign.h"
#include "agent/ctl/plan/wait.h"

#define PREPARE_DEFAULT_MIB_S 25 /* a fifth of 1 Gbit/s */

struct preparation_request {
    const char *vm, *from; /* NULL selects any */
    const char *to;        /* NULL: the planner chooses */
    uint32_t mib_s;
};

/* Returns the exit status. */
int prepare_copies(const struct cli *cli, const struct preparation_request *request,
                   const struct sign_args *sign, const struct wait_args *wait, struct err *err);

#endif
