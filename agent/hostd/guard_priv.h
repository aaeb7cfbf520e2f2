/* guard_priv.h - shared by guard.c (jobs outside of plans) and guard_plan.c (jobs of plans). */
#ifndef SKEIN_AGENT_HOSTD_GUARD_PRIV_H
#define SKEIN_AGENT_HOSTD_GUARD_PRIV_H

#include "agent/core/ha/command.h"
#include "agent/core/permits/budget.h"
#include "agent/hostd/guard.h"
#include "agent/io/certificates/trust_store.h"

/* The state of the authorization check of one job. */
struct check {
    struct guard *guard;
    struct hv_job *job;
    msec wall;
    char attempt[LEDGER_NAME_SIZE];   /* ledger entry that counts this attempt; "": none */
    char completes[LEDGER_NAME_SIZE]; /* ledger entry to mark as used on success; "": none */
    struct budget_order order;        /* the standing order that approves the job's plan */
};

/* Verifies that job->command enables HA. The caller holds the guard's lock. ret may be NULL. */
int guard_verify_ha_enable_command(const struct check *c, struct ha_consent *ret, struct err *err);
/* Counts an attempt in the ledger entry named `use`. The caller holds the guard's lock. */
int guard_count_job_attempt_in_ledger(struct check *c, const char *use, struct err *err);
/* Checks with libvirt on job->move.to that the VM exists there. Call without the guard's lock. */
int guard_check_vm_exists_on_destination(const struct check *c, bool must_run, struct err *err);
/* Authorizes a job that belongs to a plan. Call this without the guard's lock. */
int guard_authorize_plan_job(struct check *c, struct err *err);

#endif
