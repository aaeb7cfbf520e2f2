/* trial.h - one measured move of a VM, and its way home; by signed requests like anybody's.
 *
 * The way home is the rollback of the way out: an approval that includes it opens both, so that the
 * VM does not wait for an approver while it is away, and so that it can be fetched without one
 * should this process be killed. Progress is said on stderr. */
#ifndef SKEIN_AGENT_CTL_TUNE_TRIAL_H
#define SKEIN_AGENT_CTL_TUNE_TRIAL_H

#include <signal.h>

#include "agent/ctl/common/sign.h"
#include "planner/core/model/migration.h"

/* Begins the reason of each request, with the VM's home. */
#define TRIAL_REASON "vm tune (home %s)"

struct tuning { /* everything is borrowed */
    const struct cli *cli;
    const struct signer *asker, *approver; /* approver NULL: the asker where that may; or others */
    const char *ticket;                    /* may be NULL */
    const char *vm, *uuid, *home;
    const json_t *listed; /* the VM as GET /v1/vms lists it */
    const volatile sig_atomic_t *interrupted;
    msec until; /* monotonic time after which no new trial migration starts */
};

/* Why nothing more is to leave home; NULL: go on. */
const char *tuning_over(const struct tuning *t);

/* Moves the VM there, and adds to trial what came of it: {plan, state, message, duration_ms,
 * downtime_ms, transferred_mib, throttled_ms, throttle_max_pct}. state is the action's, or REFUSED.
 * throttled_ms: the processor time that auto-converge took of each vCPU; absent where the host does
 * not say. When tuning is over the plan is cancelled. An error: no further trial makes sense, and
 * the VM may be away. */
int trial_run(const struct tuning *t, const char *to, const struct migration_choice *how,
              json_t *trial, struct err *err);

/* Returns the trial from which the VM has not returned, with its home as "host", or NULL. */
json_t *trial_find_unfinished(const struct cli *cli, const json_t *vm);

/* Returns when the VM runs at home, whatever came of the trial, which was made by how. No signal
 * stops it. An error says where the VM is, and the command that fetches it. */
int trial_go_home(const struct tuning *t, const json_t *trial, const struct migration_choice *how,
                  struct err *err);

/* Is this the plan of that id, and does it move this VM there, as asked (NULL: anyhow), and do
 * nothing else? What is approved unseen must be. */
int trial_check_plan(const json_t *doc, const char *id, const char *uuid, const char *to,
                     const struct migration_choice *asked, struct err *err);

#endif
