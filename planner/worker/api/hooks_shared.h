/* hooks_shared.h - calls the hooks allow, prefer, limits and plan. Inside the worker only.
 * Each function that fails has noted the failure in the hook's health. */
#ifndef SKEIN_PLANNER_WORKER_API_HOOKS_SHARED_H
#define SKEIN_PLANNER_WORKER_API_HOOKS_SHARED_H

#include "planner/worker/api/hooks.h"

#define HOOK_LIMITS_MAX 16

/* Returns false outside the policy's schedule, where none of the four hooks applies. */
bool hooks_are_scheduled(struct hooks *k);

struct schedule_window {
    bool is_open;         /* also without a schedule */
    int64_t changes_in_s; /* until it ends or opens; 0: not within a week */
};

struct schedule_window hooks_read_window(struct hooks *k);

/* Sets ret->reject, and for a refusal also the code and the message. */
int hook_allow(struct hooks *k, int vm, int host, struct planner_verdict *ret, struct err *err);

/* *ret is in thousandths of a point, or QUANTITY_UNKNOWN if the hook returns "unknown". */
int hook_prefer(struct hooks *k, int vm, int host, milli *ret, struct err *err);

struct hook_limit {
    char name[64];
    bool spans_hosts;
    int ref_of_host, ref_of_vm; /* Lua functions */
};

int hook_limits(struct hooks *k, struct hook_limit ret[HOOK_LIMITS_MAX], int *ret_n,
                struct err *err);

/* What a limit says about one host or VM. Amounts are thousandths, or QUANTITY_UNKNOWN for nil. */
struct hook_limit_entry {
    bool is_covered;
    char group[SANDBOX_TEXT_MAX + 1]; /* the host's value of `per`, or the VM's value of `each` */
    milli max;
    milli amount; /* the host's `used`, or the VM's `load` */
};

int hook_limit_entry(struct hooks *k, const struct hook_limit *limit, enum numbers_of of, int index,
                     struct hook_limit_entry *ret, struct err *err);

/* Calls plan, and passes its requests to the mover. */
int hook_plan(struct hooks *k, const struct api_mover *mover, struct err *err);

#endif
