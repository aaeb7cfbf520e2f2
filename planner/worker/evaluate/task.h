/* task.h - what one run of a worker is asked, within which limits. */
#ifndef SKEIN_PLANNER_WORKER_EVALUATE_TASK_H
#define SKEIN_PLANNER_WORKER_EVALUATE_TASK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/units.h"

struct sandbox_clock;

/* Zero means the default. worker_start() raises the times and Lua's memory for a large snapshot. */
struct worker_limits {
    msec lua_ms;        /* processor time for Lua alone; default 500 */
    msec search_ms;     /* sets the search's budget of Lua instructions; default lua_ms */
    msec run_ms;        /* time for the whole run; default 30000 */
    int64_t pairs;      /* pairs that the search may ask filter and score about; default 300000 */
    size_t lua_mib;     /* memory for Lua; default 256 */
    size_t process_mib; /* address space of the process; default 2048 */
    size_t reply_bytes; /* largest answer; default 8 MiB */
};

/* The request's numbers with defaults filled in. */
void worker_limits_default(struct worker_limits *l);
/* Limits are given for a small fleet. Each 4 MiB of snapshot, about 1,000 hosts, adds to them. */
void worker_limits_scale(struct worker_limits *l, size_t snapshot_len);

enum worker_task {
    WORKER_PLAN,     /* evaluate: snapshot and policy -> plan body */
    WORKER_CHECK,    /* load the policy only and describe it; no snapshot */
    WORKER_TEST,     /* run its tests; the snapshot is {NAME: snapshot} of fixtures */
    WORKER_VALIDATE, /* does the policy still allow these moves? See handlers.h */
    WORKER_PLACE,    /* choose hosts for VMs; see handlers.h */
    WORKER_REQUEST,  /* any planning request (plan/planning.h), not only a policy's plan */
};

struct fork_server;
struct model;

/* The stem and the snapshot are borrowed until worker_finish(), the rest for worker_start(). */
struct worker_request {
    struct fork_server
        *stem; /* to be started from, until worker_finish(); NULL: from one of its own */
    /* For worker_run() with a stem: the request is one of many in a simulation. The process then
     * serves the next one too, with new Lua states, and a plan has no snapshot digest. */
    bool is_simulated;
    enum worker_task task;
    const char *snapshot; /* skein.snapshot/1 */
    size_t snapshot_len;
    const struct model *model; /* within the worker: the parsed snapshot, or NULL */
    const char *policy;        /* Lua source */
    size_t policy_len;
    const char *policy_name; /* the file's name, for messages */
    const char *params;      /* JSON object of parameters, over the snapshot's; NULL = none */
    bool has_seed;
    uint64_t seed;  /* instead of the snapshot's */
    int64_t effort; /* evaluations of the search, instead of what the policy wants; 0: not given */
    bool power;     /* whoever carries the plan out can wake hosts and put them on standby */
    bool has_at;
    msec at;                               /* wall clock, instead of the snapshot's taken_at */
    const char *explain_vm, *explain_host; /* WORKER_PLAN: also say what of that pair (host NULL: of
                                              that VM and every host); NULL = nothing */
    const char *test;                      /* WORKER_TEST: Lua source */
    size_t test_len;
    const char *test_name;
    const char *moves; /* WORKER_VALIDATE, WORKER_PLACE, WORKER_REQUEST: JSON */
    struct worker_limits limits;
};

/* What the worker's process does once it is confined: a whole answer, never NULL. */
char *worker_answer(const struct worker_request *req, struct sandbox_clock *clock, size_t *ret_len);

#endif
