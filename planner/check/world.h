/* world.h - the checker's own reading of a snapshot. Internal to check/.
 * -1 is "not known" for amounts. JSON is borrowed from world.doc. */
#ifndef SKEIN_PLANNER_CHECK_WORLD_H
#define SKEIN_PLANNER_CHECK_WORLD_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "planner/check/vm_source.h"
#include "proto/base/err.h"
#include "proto/base/hash.h"
#include "proto/base/text_index.h"
#include "proto/base/util.h"

struct w_host {
    const char *name, *state;
    char *domain; /* owned; may be NULL */
    bool plausible;
    bool is_woken_reserve; /* in standby, but treated as up during a check of N+k */
    int processor;         /* number of the first host with the same one */
    int64_t memory, vcpus; /* what VMs may have of it, MiB and number */
    int64_t physical;      /* MiB of physical memory for VMs; -1: the host does not overcommit */
    const json_t *json;
    double *copied_in; /* [storage] MiB of disks copied to it so far; NULL: none. Owned */
};

struct w_vm {
    const char *name, *uuid, *owner;
    int home, at;                           /* host, -1: nowhere */
    bool counts;                            /* it takes resources */
    bool started;                           /* by the plan: it held nothing at home */
    int64_t memory, vcpus, page_kib, pages; /* pages: then memory is not plain */
    int64_t resident; /* MiB of physical memory outside huge pages; 0 if not known */
    bool is_tied, is_tied_with_rules; /* see world_exclude_unmovable_vms_from_n_plus_k() */
    const json_t *json;               /* with a vm_source, NULL until world_describe_vm() */
    const json_t *accepted; /* "accept_loss" of the action that is being checked, or NULL */
};

struct w_rule {
    const char *name, *type;
    bool must;
    const char *scope;
    int64_t level, minimum, maximum;
    int *vms, n_vms;
    int n_first;    /* separate: so many of vms are the first group */
    char *own_name; /* of a rule for one owner or tag value, or NULL; owned */
    bool *hosts;    /* [n_hosts] named */
    int64_t before; /* violations in the state before */
};

static inline bool rule_is(const struct w_rule *r, const char *type)
{
    return strcmp(r->type, type) == 0;
}

static inline bool rule_has_member(const struct w_rule *r, int vm)
{
    return ARRAY_CONTAINS(r->vms, r->n_vms, vm);
}

struct world {
    json_t *doc;
    struct w_host *hosts;
    struct w_vm *vms;
    struct w_rule *rules;
    int n_hosts, n_vms, n_rules;
    struct text_index host_index, name_index, uuid_index;
    const struct vm_source *source; /* NULL: the VMs are in doc */
    json_t *described;              /* owns the descriptions from the source */
    int64_t total, inflow, outflow, n_plus;
    bool reserve_may_sleep;
    char digest[HASH_HEX_SIZE];
    uint8_t *may_run; /* survive.c's, of pairs; owned */
};

int world_read(const char *text, size_t len, struct world *ret, struct err *err);
/* The same from a parsed snapshot, which must not change meanwhile. The digest stays empty.
 * A source replaces the snapshot's VMs, and may be NULL. */
int world_open(json_t *doc, const struct vm_source *source, struct world *ret, struct err *err);
/* Returns the VM's `json`, and first requests it from the source if necessary. */
const json_t *world_describe_vm(const struct world *w, int vm);
void world_done(struct world *w);
void world_set_host_state(struct world *w, int host, const char *state);

int world_host(const struct world *w, const char *name);                 /* -1: none */
int world_vm(const struct world *w, const char *name, const char *uuid); /* -1: none or several */

/* Why vm, which runs on source, may not go to host, others apart; NULL: it may. copy: its local
 * disk is copied. */
const char *world_incompatible(const struct world *w, int vm, int source, int host, bool copy);

/* Are the two hosts in one site? restart: the first host's failover site counts too. */
bool world_site_allows(const struct world *w, int source, int host, bool restart);

/* Are the hosts in two sites whose link has a bandwidth budget? */
bool world_link_has_budget(const struct world *w, int source, int host);

/* What stands in w_host.processor; those before h have theirs. */
int world_processor(const struct world *w, int h);

/* Where a copied disk goes: the number of the VM's storage that is local there, else of the freest;
 * -1: there is none. */
int world_copy_target(const json_t *vm, const json_t *storages);
/* Returns the index of the host's local pool that would receive this VM file, or -1. */
int world_find_target_pool(const json_t *file, const json_t *host);

/* Counts the running VMs among r->vms[first] to r->vms[end - 1]. */
int64_t rule_count_running_vms(const struct world *w, const struct w_rule *r, int first, int end);

/* Violations of one rule, with every VM at w->vms[].at; to, where given, is [n_vms] the hosts that
 * VMs are also at (-1: none), because they are on their way: rules that hold on both ends. */
int64_t world_violations(const struct world *w, const struct w_rule *r, const int *to);

/* Does one VM of an anti-affinity rule move, and no other, to where there are fewer of them, itself
 * included, than where it comes from? The rule is broken then, and the move does not make it worse.
 */
bool world_evens_out(const struct world *w, const struct w_rule *r, const int *to);

/* The most violations of a spread or at-most rule in any order of finishing the moves in to. */
int64_t world_violations_between(const struct world *w, const struct w_rule *r, const int *to);

/* Do the VMs of this rule that share a host move as one? */
bool world_moves_as_one(const struct w_rule *r);

bool world_same_domain(const struct world *w, const struct w_rule *r, int a, int b);

/* Returns true if the VMs of any k occupied hosts fit on the remaining hosts that are up. Also
 * returns false if there are too many sets of k hosts to check and no general bound proves it.
 * with_rules also applies the must rules (restart_limits.h). */
bool world_survives(struct world *w, int64_t k, bool with_rules);

/* Makes world_survives() exclude the VMs that no other running host could run, even if that host
 * were empty. Call this only for a plan that keeps a reserve for the remaining VMs, because the
 * planner has then excluded exactly the same VMs. */
void world_exclude_unmovable_vms_from_n_plus_k(struct world *w, int64_t k);

/* Does the VM have a blocker that its accepted losses do not lift? */
bool world_is_blocked(const struct w_vm *vm);

#endif
