/* guard_priv.h - shared by the files of the guard. */
#ifndef SKEIN_AGENT_HOSTD_GUARD_PRIV_H
#define SKEIN_AGENT_HOSTD_GUARD_PRIV_H

#include "agent/core/ha/command.h"
#include "agent/core/permits/budget.h"
#include "agent/hostd/guard.h"
#include "agent/io/certificates/trust_store.h"

/* The state of the authorization check of one job. */
struct check {
    struct guard *guard;
    const struct operation *operation;
    struct hv_job *asked; /* the fields of the agent's request */
    struct hv_job *job;   /* what will run; the same as `asked` if no action is required */
    struct grant grant;   /* only if an action is required */
    msec wall;
    char attempt[LEDGER_NAME_SIZE];   /* ledger entry that counts this attempt; "": none */
    char completes[LEDGER_NAME_SIZE]; /* ledger entry to mark as used on success; "": none */
    struct budget_order order;        /* the standing order that approves the job's plan */
};

/* Verifies that asked->command enables HA. The caller holds the guard's lock. ret may be NULL. */
int guard_verify_ha_enable_command(const struct check *c, struct ha_consent *ret, struct err *err);
/* Counts an attempt in the ledger entry named `use`. The caller holds the guard's lock. */
int guard_count_job_attempt_in_ledger(struct check *c, const char *use, struct err *err);
/* Verifies that asked->command lets the VM migrate without TLS. The caller holds the lock. */
int guard_verify_tls_exception(const struct check *c, const struct plan_move *move,
                               struct err *err);

/* Call the remaining functions without the guard's lock. */

/* Verifies the action or reads its grant, and builds c->job. */
int guard_authorize_plan_job(struct check *c, struct err *err);
int guard_verify_migration_address(const struct check *c, struct err *err);

/* The functions `build` of operations.c. */
int guard_build_admit(struct check *c, struct err *err);
int guard_build_admit_start(struct check *c, struct err *err);
int guard_build_disk_copy(struct check *c, struct err *err);
int guard_build_disk_tidy(struct check *c, struct err *err);
int guard_build_handover(struct check *c, struct err *err);
int guard_build_migrate(struct check *c, struct err *err);
int guard_build_open_firewall(struct check *c, struct err *err);
int guard_build_power_off(struct check *c, struct err *err);
int guard_build_recover_postcopy(struct check *c, struct err *err);
int guard_build_start(struct check *c, struct err *err);
int guard_build_store_gate(struct check *c, struct err *err);
int guard_build_tell(struct check *c, struct err *err);
int guard_build_tidy(struct check *c, struct err *err);
int guard_build_transfer(struct check *c, struct err *err);
int guard_build_take_proof(struct check *c, struct err *err);
int guard_build_tune(struct check *c, struct err *err);
int guard_build_wake(struct check *c, struct err *err);
int guard_require_defined_on_peer(struct check *c, struct err *err);
int guard_require_recent_shutdown(struct check *c, struct err *err);
int guard_require_running_on_peer(struct check *c, struct err *err);
int guard_require_second_copy(struct check *c, struct err *err);

#endif
