/* guard_priv.h - shared by guard.c (jobs outside of plans) and guard_plan.c (jobs of plans). */
#ifndef SKEIN_AGENT_IO_HOSTD_GUARD_PRIV_H
#define SKEIN_AGENT_IO_HOSTD_GUARD_PRIV_H

#include "agent/core/ha/command.h"
#include "agent/core/permits/budget.h"
#include "agent/io/certificates/trust_store.h"
#include "agent/io/hostd/guard.h"

/* One job on its way through the guard. */
struct check {
    struct guard *guard;
    struct hv_job *job;
    msec wall;
    char attempt[LEDGER_NAME_SIZE];   /* the use that was counted for the job; "": none */
    char completes[LEDGER_NAME_SIZE]; /* the use that ends if the job succeeds; "": none */
    struct budget_order order;        /* the standing order that approves the job's plan */
};

/* Locked. Verifies job->command as the consent to high availability. ret may be NULL. */
int check_consent(const struct check *c, struct ha_consent *ret, struct err *err);
/* Locked. Counts an attempt of the use. */
int check_attempt(struct check *c, const char *use, struct err *err);
/* Not locked. Asks the libvirt of the host job->move.to whether it has the VM too. */
int check_other_copy(const struct check *c, bool must_run, struct err *err);
/* Not locked. */
int check_planned(struct check *c, struct err *err);

#endif
