/* place_priv.h - the state that the files of a placement share. */
#ifndef SKEIN_PLANNER_CORE_PLACE_PRIV_H
#define SKEIN_PLANNER_CORE_PLACE_PRIV_H

#include "planner/core/constraints/lower.h"
#include "planner/core/place.h"
#include "planner/core/rank.h"

/* The job's model as an instance of the search. */
struct place_lowering {
    struct planner_problem problem;
    struct lower *l;
    struct rank sizes; /* has counted all VMs */
};

struct placing {
    struct place_job *job;
    const struct place_policies *policies;
    const struct model *m;
    int n_hosts; /* without the staging host */
    struct lower *l;
    struct state *s;
    const int *vms; /* the VMs to place, in order */
    int n_vms;
    milli *added_cores; /* [host] expected use of the reserved VMs and those placed so far */
    int64_t *added_mib; /* [host] likewise */
    milli *other_cores; /* [host] use that does not come from the host's present VMs */

    int *term_index;                       /* [host] its index in the terms, or -1 */
    bool *is_spare;                        /* [host]: a policy is emptying it */
    int *first_objection, *next_objection; /* [host], [objection]: lists that end with -1 */

    milli *preferences; /* [host] from the terms, or NULL */
    struct rank rank;
};

/* ---- place_job.c ---- */

struct lower *place_job_lower(struct place_job *job); /* the job owns the result */
void place_job_drop_cache(struct place_job *job);     /* call this after changing the model */
/* The destination of the VM's running or reserved migration, or MODEL_NONE. */
int place_job_destination(const struct place_job *job, int vm);

/* ---- place_request.c ---- */

int place_request_check(const json_t *request, struct err *err);

/* ---- place_check.c ---- */

/* Every check but N+k. ret may be NULL; ret->reason receives the remedy. */
bool place_rejects(struct placing *x, int vm, int host, struct planner_verdict *ret);
/* Fills ret, if given, and returns true. */
bool place_refuse(struct planner_verdict *ret, const char *code, const struct fit_refusal *why);

/* ---- place_cost.c ---- */

/* Counts the sizes of the instance's VMs. */
void place_count_sizes(const struct instance *in, struct rank *ret);
void place_costs_init(struct placing *x);
/* Call before place_cost() whenever the placement has changed. */
void place_costs_update(struct placing *x);
/* The cost of putting the VM, which is on no host, on this host. Lower is better. */
double place_cost(const struct placing *x, int vm, int host);
/* Returns the host's load and temperature with the VM on it. */
struct figures place_figures_after(const struct placing *x, int vm, int host);
/* The host's CPU use and committed memory with the VM on it; 1 is full. */
double place_cpu_after(const struct placing *x, int vm, int host);
double place_memory_after(const struct placing *x, int vm, int host);

/* ---- place_terms.c ---- */

/* Adds the policies' tag rules to the job's model. */
void place_terms_add_rules(struct place_job *job, const json_t *terms);
void place_terms_index(struct placing *x);
/* Do the terms say that a guard rejects the host? ret may be NULL. */
bool place_terms_veto(const struct placing *x, int host, struct planner_verdict *ret);
/* Counts the policies' objections to the VM on the host. ret, if given, receives the first one. */
int place_terms_object(const struct placing *x, int vm, int host, struct planner_verdict *ret);

#endif
