/* guard.h - decides whether skein-hostd runs a job. The agent is not trusted.
 *
 * A query needs nothing. A job that begins an action needs the signed approvals of its plan, and
 * gets its parameters from that plan. A job that finishes or undoes the action needs the grant that
 * the beginning has left (ledger.h). docs/concepts/privilege-separation.md has the whole table, and
 * lists what cannot be verified here. Thread-safe. */
#ifndef SKEIN_AGENT_IO_HOSTD_GUARD_H
#define SKEIN_AGENT_IO_HOSTD_GUARD_H

#include <pthread.h>

#include "agent/core/base/roll_task.h"
#include "agent/core/base/step.h"
#include "agent/io/hostd/ledger.h"
#include "agent/io/hypervisor/hypervisor.h"

/* All members are borrowed. */
struct guard {
    struct hypervisor *hv;
    /* For the members below, and for the ledger. It is never held during a hypervisor call. */
    pthread_mutex_t lock;
    struct node_conf conf;     /* only host, cluster_uuid, own, trust and settings */
    struct trust_store *store; /* behind conf.trust; NULL in tests: no seal is valid */
    const char *ledger;        /* the directory */
};

/* Takes the lock, and reads the roster again, because root may have replaced its file. */
void guard_lock(struct guard *g);
void guard_unlock(struct guard *g);

/* Runs the job if it is allowed, and may change the job before. Fills all of *ret. */
void guard_run(struct guard *g, struct hv_job *job, msec wall, struct hv_result *ret);

/* Records the cluster's current consent to high availability; NULL means that it is disabled. All
 * earlier consents are then refused. Returns ERR_STALE if the vote is one of those. */
int guard_note_consent(struct guard *g, const Skein__Vote *vote, msec wall, struct err *err);

/* Fills *ret for a signed rolling update of this host. ret->not_now is set while a VM is active. */
int guard_roll(struct guard *g, const Skein__RollAsk *ask, msec wall, struct roll_task *ret,
               struct err *err);

#endif
