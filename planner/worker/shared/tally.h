/* tally.h - the running sums of one limit from the hook `limits`. Inside the worker only.
 *
 * A limit has one sum for each combination of a group of hosts (`per`) and a group of VMs (`each`).
 * The hook's functions are called once for each host and VM, so checking a move needs no Lua. */
#ifndef SKEIN_PLANNER_WORKER_SHARED_TALLY_H
#define SKEIN_PLANNER_WORKER_SHARED_TALLY_H

#include "planner/worker/api/hooks_shared.h"

/* A host or a VM. Amounts are thousandths. */
struct tally_item {
    int group;         /* MODEL_NONE: the limit does not cover the item */
    const char *name;  /* of the group */
    milli max;         /* INT64_MAX: none */
    milli amount;      /* a VM's load, or the part of a host's `used` that is not from its VMs */
    milli wake_amount; /* what a host in standby adds to `used` by waking */
    int n_arrivals;    /* VMs that the plan has put on a host in standby */
    bool has_failed;
};

struct tally {
    struct hook_limit limit;
    const struct hooks *hooks;
    const int *at; /* [n_vms] the placement; borrowed */
    struct tally_item *hosts, *vms;
    json_t *host_groups, *vm_groups; /* {name: group} */
    int *first_vm, *next_vm;         /* [VM group], [vm]: lists that end with MODEL_NONE */
    /* All combinations would be too many, so only one group of VMs has its sums at a time. */
    int summed_group;
    milli *sums; /* [host group] */
};

void tally_init(struct tally *t, struct hooks *k, const struct hook_limit *limit, const int *at);
void tally_release(struct tally *t);

/* Call this before at[vm] changes. */
void tally_move(struct tally *t, int vm, int to);

/* Takes a failed host, and the VMs that are still on it, out of all sums. */
void tally_drop_host(struct tally *t, int host);

/* Returns true if moving the VM to the host would raise a sum above its maximum. */
bool tally_refuses(struct tally *t, int vm, int host, struct planner_verdict *ret);

/* Returns the amount by which the sum that the VM is part of exceeds its maximum, or 0. */
milli tally_excess(struct tally *t, int vm);
void tally_describe_excess(struct tally *t, int vm, char ret[FIT_TEXT_MAX]);

/* Returns why the limit cannot refuse any existing VM, or NULL. */
const char *tally_why_idle(const struct tally *t);

#endif
