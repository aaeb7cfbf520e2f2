/* api.h - the snapshot as policies see it: c, hosts, VMs, lists. Inside the worker only.
 *
 * Read-only tables, built when they are first looked at. An unknown quantity is nil, never 0; a
 * field that does not exist is an error. A view is one state of the fleet: the snapshot, or the
 * snapshot after some moves, each with objects of its own. */
#ifndef SKEIN_PLANNER_WORKER_API_API_H
#define SKEIN_PLANNER_WORKER_API_API_H

#include <jansson.h>

#include "planner/core/model/figures.h"
#include "planner/worker/api/policy.h"

struct api;

/* What a policy said with c:refuse(). */
struct api_refusal {
    int vm, host; /* MODEL_NONE where it does not say */
    char code[64];
    char message[FIT_TEXT_MAX];
};

/* m and p are borrowed for the api's life. seed is shown as c.seed. */
int policy_api_new(struct policy *p, const struct model *m, msec now, uint64_t seed,
                   msec cooldown_ms, struct api **ret, struct err *err);
void policy_api_free(struct api *a);
DEFINE_CLEANUP(struct api, policy_api_free)

/* Make view API_PROJECTED the snapshot after these moves (vm -> to); what it was before is gone. */
enum { API_SNAPSHOT, API_PROJECTED };

int api_project(struct api *a, const struct planner_move *moves, int n, struct err *err);

/* Show the VM on another host in view API_SNAPSHOT. Hosts and VMs stay the same Lua objects, so a
 * policy's tables that are keyed by them remain valid. Move every VM back before any hook other
 * than filter and score is called. Never raises. */
void api_place(struct api *a, int vm, int host);

/* Hides the VM from all lists and from its host's figures, until another VM is lifted. A hook can
 * then judge the VM's present host just as it judges any other host. Never raises. */
void api_lift(struct api *a, int vm);
/* Leaves the VMs that are on this host out of all lists, until they are placed elsewhere. */
void api_mark_failed(struct api *a, int host);
/* Shows a host in standby as it would be after a wake-up (model/woken.h), or as it is again. */
void api_show_woken(struct api *a, int host, bool is_woken);

/* Sets c.why and c.goal, which are static, and makes c.memory read-only. Call this first. */
void api_set_why(struct api *a, const char *why, const char *goal);

/* Adds the fields that a policy with api = 2 has read, as in planner/core/model/traits.h. */
void api_add_reads(const struct api *a, json_t *of_hosts, json_t *of_vms);

/* Returns true if the answers so far cannot depend on any host but the one asked about, nor on a
 * projection of the VM. */
bool api_reads_one_host(const struct api *a);

/* Returns c.memory as a new reference, or NULL if the policy has none. */
int api_save_memory(struct api *a, json_t **ret, struct err *err);

/* A call of c:move(). */
struct api_move {
    int vm;
    bool *hosts; /* [n_hosts] */
    char unknown_host[64], why[FIT_TEXT_MAX];
};

/* A call of c:standby() or c:wake(). */
struct api_power {
    bool wakes;
    const bool *hosts;              /* [n_hosts] */
    const char *unknown_host, *why; /* may be empty */
};

/* A call of c:stop(), c:retire(), c:start() or c:run(). */
struct api_vm_power {
    bool starts;
    bool is_final;   /* c:retire() */
    bool starts_any; /* c:run() */
    const int *vms;
    size_t n_vms;
    const char *why; /* may be empty */
};

struct api_mover {
    int (*move)(void *ctx, const struct api_move *move);       /* returns a host, or MODEL_NONE */
    bool (*power)(void *ctx, const struct api_power *request); /* true if any host qualifies */
    bool (*vm_power)(void *ctx, const struct api_vm_power *request); /* likewise for VMs */
    void (*announce)(void *ctx, int vm, msec at);
    void *ctx;
};

/* The snapshot contains only some of the cluster's hosts. api_cluster_reads() counts how often the
 * policy has read something that depends on the missing hosts, such as c.hosts. The keys of
 * whole_racks are the failure domains that lack no host; it is borrowed, and may be NULL. */
void api_set_partial(struct api *a, const json_t *whole_racks);
/* Has the policy read the neighbours of a host whose rack is incomplete? */
bool api_missed_neighbours(const struct api *a);
unsigned api_cluster_reads(const struct api *a);

/* The host as view API_SNAPSHOT shows it. */
const struct figures *api_figures(const struct api *a, int host);

milli api_heat(const struct api *a, int vm); /* as figures_heat() */

/* Push c, a host, a VM of a view. May raise. */
void l_push_context(struct api *a, int view);
void l_push_host(struct api *a, int view, int host);
void l_push_vm(struct api *a, int view, int vm);

/* Push the tables of the view's hosts and of its VMs made so far, by index + 1. May raise. */
void l_push_made(struct api *a, int view);

/* The pair that is judged now, whose objects stand at these indices of the stack: what a policy
 * asks about just these two is answered sooner. Never raises. */
void api_judge(struct api *a, int view, int vm, int host, int idx_vm, int idx_host);

/* l_freeze() for a table that has all its fields: any other is an error that names these. what and
 * names are static. */
void l_freeze_named(lua_State *L, const char *what, const char *const *names);

/* The index of the host (VM) that stands at idx, of any view, or MODEL_NONE. Never raises. */
int api_host_at(struct api *a, int idx);
int api_vm_at(struct api *a, int idx);

/* A list object from the table of items on top of the stack, which it replaces. May raise. */
void l_make_list(struct api *a);

const json_t *api_notes(const struct api *a);                 /* {key: value} of c:note() */
void api_note(struct api *a, const char *key, json_t *value); /* takes value */
const struct api_refusal *api_refusals(const struct api *a, int *ret_n);

#endif
