/* guard.h - decides whether skein-hostd runs a job for the agent, which is not trusted.
 *
 * operations.c lists the evidence that each job requires. The job of a plan is built from the
 * verified action (grant.h), and not from the request. Thread-safe.
 * docs/concepts/privilege-separation.md lists all checks, and what cannot be verified. */
#ifndef SKEIN_AGENT_HOSTD_GUARD_H
#define SKEIN_AGENT_HOSTD_GUARD_H

#include <pthread.h>

#include "agent/core/base/roll_task.h"
#include "agent/core/base/step.h"
#include "agent/core/plan/cache.h"
#include "agent/hostd/ledger.h"
#include "agent/hostd/operations.h"
#include "agent/io/hypervisor/hypervisor.h"

struct trust_store;

/* How the guard learns that a migration address belongs to a host. Tests have their own. */
struct address_proofs {
    int (*open_seal)(const struct trust_store *store, const char *seal, const char *host, msec wall,
                     char **ret_address, struct err *err);
    bool (*resolves_to)(const char *host, const char *address);
};

extern const struct address_proofs guard_address_proofs;

/* The state needed to authorize jobs. All members are borrowed. */
struct guard {
    struct hypervisor *hv;
    const struct address_proofs *proofs;
    const char *state_dir; /* root's, which has the files of the start gate */
    uint64_t boot;         /* of this host (agent/io/host/boot.h) */
    /* Protects the members below and the ledger. Never held during a hypervisor call. */
    pthread_mutex_t lock;
    struct node_conf conf;     /* only host, cluster_uuid, own, trust and settings are set */
    struct trust_store *store; /* provides conf.trust; NULL in tests, where no seal is valid */
    const char *ledger;        /* path of the ledger's directory (ledger.h) */
    struct plan_cache plans;
};

/* Takes the lock, and reloads the roster, because root may have replaced the roster's file. */
void guard_lock_and_reload_roster(struct guard *g);
void guard_unlock(struct guard *g);

/* Runs the request's job if it is authorized. May move parts out of the request, whose operation
 * must be a job. Always fills all of *ret. */
void guard_authorize_and_run_job(struct guard *g, Skein__Hostd__Request *request, msec wall,
                                 struct hv_result *ret);

/* Records the signed command that currently enables HA, or NULL if HA is disabled. All earlier
 * commands are refused from then on. Returns ERR_STALE if `vote` is such an earlier command. */
int guard_record_ha_enable_command(struct guard *g, const Skein__Vote *vote, msec wall,
                                   struct err *err);

/* Verifies a rolling update's signature and fills *ret. Sets ret->not_now if a VM is active. */
int guard_verify_rolling_update(struct guard *g, const Skein__RollAsk *ask, msec wall,
                                struct roll_task *ret, struct err *err);

#endif
