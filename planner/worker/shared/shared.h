/* shared.h - the hooks allow, prefer and limits of all active policies, for one decision.
 * Inside the worker only.
 *
 * Each policy has a sandbox of its own, and all see one placement, which shared_place() changes.
 * A policy that fails refuses the moves that it should have judged, and never ends the worker. */
#ifndef SKEIN_PLANNER_WORKER_SHARED_SHARED_H
#define SKEIN_PLANNER_WORKER_SHARED_SHARED_H

#include "planner/worker/shared/tally.h"

/* The values of c.why. */
#define SHARED_WHYS(X)                                                                             \
    X(PLACEMENT, "placement") /* a new VM, or one that starts */                                   \
    X(REQUEST, "request")     /* a user asks for a migration or a rollback */                      \
    X(DRAIN, "drain")         /* of a host or a site, or in a rolling update */                    \
    X(RETURN, "return")       /* to a restored host */                                             \
    X(RESTART, "restart")     /* after a host has failed */                                        \
    X(EMERGENCY, "emergency") /* a thermal or safety policy */                                     \
    X(POLICY, "policy")       /* any other policy */

enum shared_why {

#define X(name, text) WHY_##name,
    SHARED_WHYS(X)
#undef X
        WHY_COUNT
};

/* A smaller difference between two preferences neither causes nor prevents a move. */
#define SHARED_POINT 1000

struct shared_conf {
    const struct model *model;
    enum shared_why why;
    const char *goal; /* c.goal; static, or NULL */
    msec now;
    /* lua_ms applies to each question. Only the policy that is being evaluated uses the clock. */
    struct sandbox_conf sandbox;
    int64_t questions_max;
    bool is_partial; /* see api_set_partial() */
    const json_t *whole_racks;
};

struct shared_policy {
    struct shared_policy *next;
    char *file, *source;
    char name[64];
    struct sandbox *sandbox;
    struct policy policy;
    struct api *api; /* NULL if the policy cannot be loaded */
    struct hooks hooks;
    struct tally tallies[HOOK_LIMITS_MAX];
    int n_tallies;
    int64_t used_ns;
    milli *lowest_points; /* [n_vms] a cache of points.c, or NULL */
    struct err failure;   /* of the policy as a whole */
};

struct shared {
    struct shared_conf conf;
    struct shared_policy *policies;
    struct shared_policy *own; /* the policy that is being evaluated, if it is in the list */
    bool prefers;              /* a policy has the hook prefer */
    int *at;                   /* [n_vms] a migrating VM counts on its destination */
    int64_t n_questions;
    bool is_exhausted; /* a question was refused because a budget was used up */
};

struct shared *shared_new(const struct shared_conf *conf);
void shared_free(struct shared *s); /* NULL is fine */
DEFINE_CLEANUP(struct shared, shared_free)

/* Adds a second instance of the policy that is being evaluated, so that its hooks answer as they do
 * in any other decision. Call this first. */
void shared_add_own(struct shared *s, const struct policy *p, const char *source, size_t len);

/* Adds the policies of a list [{"name", "source", "failure"}] that have one of the three hooks,
 * except the one named `except`. With names_guards, shared_describe_objections() also asks the
 * filters of guards. */
void shared_add_list(struct shared *s, const json_t *list, const char *except, bool names_guards);

void shared_place(struct shared *s, int vm, int host);
/* Shows the placement `at`. If that is NULL, shows the placement of the model m. */
void shared_show(struct shared *s, const struct model *m, const int *at);

/* Returns false if the decision or the policy has used up its budget. */
bool shared_count_question(struct shared *s, const struct shared_policy *p);

struct shared_objections {
    int refusals, failures;       /* numbers of policies */
    bool is_own;                  /* the policy that is being evaluated is among them */
    struct planner_verdict first; /* names the policy; set only if there is an objection */
};

/* Asks allow and limits about moving the VM to the host. Returns true if any policy objects. */
bool shared_objects(struct shared *s, int vm, int host, struct shared_objections *ret);

/* Describes every objection to the move, including those of guards. Returns false without any. */
bool shared_describe_objections(struct shared *s, int vm, int host, char ret[FIT_TEXT_MAX]);

/* Returns true if the own policy's allow refuses the VM's present host. An error is no refusal. */
bool shared_own_evicts(struct shared *s, int vm, char ret_why[FIT_TEXT_MAX]);

/* Returns the sum of the preferences of all policies, or only that of one policy, in thousandths.
 * Returns QUANTITY_UNKNOWN if the budget is used up, or if that one policy cannot rate the host. */
milli shared_preference(struct shared *s, struct shared_policy *only, int vm, int host);

/* Returns true if the host is not fit with the VM on it. A preference keeps no VM on such a host.
 */
bool shared_host_is_unfit(struct shared *s, int vm, int host);

/* From now on, the VMs on this failed host count neither for a limit nor in the host's `vms`. */
void shared_mark_failed(struct shared *s, int host);

/* Adds {policy: message} for each policy that has failed. */
void shared_list_errors(const struct shared *s, json_t *errors);

#endif
