/* place.h - choose hosts for new VMs, for a shut-off VM, or for a running VM. Pure.
 *
 * A request becomes a job (place_job.c). place_run() then checks every host with the constraints
 * that all plans obey, and ranks the hosts that pass (place_cost.c). The active policies reach the
 * search as data, the "terms", which planner/worker/evaluate/placement.c computes. */
#ifndef SKEIN_PLANNER_CORE_PLACE_H
#define SKEIN_PLANNER_CORE_PLACE_H

#include <jansson.h>

#include "planner/core/constraints/problem.h"
#include "planner/core/model/model_extend.h"

#define PLACE_COUNT_MAX 256 /* VMs in one request */
#define PLACE_RESERVE_DEFAULT_S 60
#define PLACE_RESERVE_MAX_S 1800

enum place_kind {
    PLACE_NEW,     /* VMs that do not exist yet */
    PLACE_START,   /* a VM that is shut off */
    PLACE_MIGRATE, /* a running VM, which must leave its host */
    PLACE_EXISTS,  /* the request names a new VM, but the VM already exists */
};

/* A running VM for which another host is reserved. The VM counts on its current host until it
 * migrates, so the reservation affects only capacity, load, policies, and rules that keep VMs
 * apart. */
struct place_arrival {
    int vm, host;
};

struct place_job {
    const struct model *base;
    struct model *model; /* base, the staging host, the reserved VMs and the new VMs */
    enum place_kind kind;
    int existing;       /* the base's VM that the request is about, or MODEL_NONE */
    int like;           /* the base's VM that the VMs to place resemble, or MODEL_NONE */
    int only_host;      /* no other host is considered; or MODEL_NONE */
    int first, count;   /* the model's VMs to place; with PLACE_MIGRATE only `existing` */
    int n_reserved;     /* the reserved VMs follow the base's VMs ... */
    int *reserved_host; /* ... and have these hosts */
    int *previous_host; /* [count] where each VM was reserved before, or MODEL_NONE */
    struct place_arrival *arrivals; /* sorted by VM */
    int n_arrivals;
    json_t *vms;       /* the VMs to place, as a reservation stores them */
    json_t *warnings;  /* [text] */
    const char *arch;  /* the VM needs this architecture; NULL: any. Borrowed from the request */
    int64_t n_plus;    /* QUANTITY_UNKNOWN: that of the snapshot and the policies */
    int64_t reserve_s; /* 0: reserve nothing */
    bool copy_storage; /* the local disks of an existing VM may be copied */
    bool skip_policies;
    struct place_lowering *lowering; /* owned; shared by place_candidates() and place_run() */
};

/* request: the body of POST /v1/placements. reserved: [{"host", "vm"}], or NULL. The request's own
 * earlier reservations, which have the same name or UUID, do not count. *ret begins zeroed, and
 * needs place_job_done() in every case. */
int place_job_init(struct model_base *base, const json_t *request, const json_t *reserved,
                   struct place_job *ret, struct err *err);
void place_job_done(struct place_job *job);

/* Is this reserved VM a running VM that is about to be migrated? */
bool place_vm_migrates(const json_t *vm);
/* Do the two VMs of reservations have the same UUID, or the same name from their requests? */
bool place_same_vm(const json_t *a, const json_t *b);

/* The input from policies to a placement. `terms` has this form:
 *   {"n_plus", "warnings": [text], "rules": [{"tag", "value", "type", "scope", "weight"}],
 *    "objections": [{"host": index, "policy", "message"}],
 *    "limits": [{"policy", "of": "cpu"|"memory", "room": [thousandths]}],
 *    "waking_policies": [name], "packing_policies": [name]}
 *
 * Each policy that is packing now objects to the hosts that the cluster can spare. Their low load
 * would otherwise attract every new VM, and they would never become empty.
 *
 * A host with an objection or an exceeded limit is used only as a last resort. If the terms cover
 * only some hosts, they also have "hosts": [name], to which the indexes refer, and "vetoes":
 * [{"host": index, "code", "message"}] for the hosts that a guard rejects. They may also have
 * "preferences": [points] and "traits" (model/traits.h). A host that was not judged then has
 * the preference of the judged hosts of its class. */
struct place_policies {
    const json_t *terms; /* or NULL */
    /* The filters of guards, which reject hosts; both may be NULL. `moved` reports that
     * a VM is now on a host, which is its original host if the search takes the VM back. */
    void (*judge)(void *ctx, int vm, int host, struct planner_verdict *ret);
    void (*moved)(void *ctx, int vm, int host);
    milli (*prefer)(void *ctx, int vm, int host); /* higher is better; may be NULL */
    /* Returns the policy that prefers `host` to `other`. Both it and its result may be NULL. */
    const char *(*find_advocate)(void *ctx, int vm, int host, int other);
    void *ctx;
};

/* The names of the hosts that can take the first VM, the best first, without policies and N+k; a
 * new reference. *ret_vms is the number of VMs that will be placed. Call this function before
 * place_run(). */
json_t *place_candidates(struct place_job *job, int *ret_vms);

/* Returns the response of POST /v1/placements as a new reference. "host" is null if the VMs do not
 * fit. If waking hosts would help, "wake" is {"hosts": [hosts to wake], "host": the first VM's host
 * after the wake-up}. Call this function once for each job. */
json_t *place_run(struct place_job *job, const struct place_policies *policies);

#endif
