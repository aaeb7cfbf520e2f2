/* worker.h - one evaluation of one policy over one snapshot, in a process of its own.
 *
 * The worker is this very program started again with the argument --policy-worker
 * (worker/fork_server.h): a process that holds Lua and the search, and nothing else: no files, no
 * network, no secrets, only what its request says. Whatever happens in it costs this one run. What
 * it answers is treated as input from an enemy: bounded, parsed, checked. The caller then has the
 * plan checked (planner/check).
 *
 * Two clocks: Lua's own processor time (limits.lua_ms) counts only while Lua runs, and not while
 * the machine does something else; and the time of the whole run (limits.run_ms), which bounds
 * search and everything else, whatever the worker says.
 *
 * No event loop inside: the caller watches worker_fd() for reading and calls worker_read(), and
 * calls worker_tick() at worker_deadline(); or uses worker_run(). Not thread-safe. */
#ifndef SKEIN_PLANNER_WORKER_WORKER_H
#define SKEIN_PLANNER_WORKER_WORKER_H

#include <jansson.h>
#include <stddef.h>
#include <sys/types.h>

#include "planner/worker/evaluate/task.h"
#include "proto/base/err.h"
#include "proto/base/hash.h"
#include "proto/base/units.h"
#include "proto/base/util.h"

#define WORKER_ARGUMENT "--policy-worker"

/* A field is NULL where it does not apply. All owned by the result. */
struct worker_result {
    json_t *body;     /* WORKER_PLAN: the plan's body; its steps may be empty */
    json_t *health;   /* {errors, hooks: {NAME: {calls, errors, last_error}}, lua_ms_limit, ...} */
    json_t *warnings; /* [text] */
    json_t *notes;    /* the policy's notes as {key: value}; for WORKER_REQUEST, the outcome */
    json_t *log;      /* [text] that the policy printed */
    json_t *pairs;    /* [{vm, host, by, code, message, relax, score, reason}] of explain_vm */
    json_t *tests;    /* {tests: [{name, ok, message}], failures: [{test, property, message}], runs,
                         checks, coverage: {lines, run, missed}} */
    json_t *manifest; /* {name, api, class, goal, params, hooks, digest} */
};

void worker_result_done(struct worker_result *r);

struct worker;

int worker_start(const struct worker_request *req, struct worker **ret, struct err *err);

/* Readable when worker_read() has something to do. Non-blocking; belongs to the worker. */
int worker_fd(const struct worker *w);
pid_t worker_pid(const struct worker *w);

enum worker_progress { WORKER_RUNS, WORKER_ENDED };

/* Take what is there. WORKER_ENDED: call worker_finish(). */
enum worker_progress worker_read(struct worker *w);

/* CLOCK_MONOTONIC, milliseconds: when to call worker_tick() next. */
msec worker_deadline(const struct worker *w);
/* Ends the worker if one of its clocks has run out; else the next deadline is later. */
enum worker_progress worker_tick(struct worker *w, msec now_monotonic);

/* It ends for that reason, at once with worker_finish(). */
void worker_kill(struct worker *w, const char *why);

/* End the worker if it still runs, reap it, free w. 0 with *ret filled, or the reason:
 * ERR_POLICY when the policy is at fault ("thermal.lua:12: ..."), ERR_INVALID for the snapshot. */
int worker_finish(struct worker *w, struct worker_result *ret, struct err *err);

/* All of the above, waiting. */
int worker_run(const struct worker_request *req, struct worker_result *ret, struct err *err);

/* Stops the allocator from returning memory that the next evaluation of a simulation needs again.
 */
void worker_keep_freed_memory(void);

/* First thing in main(): does not return when this process was started to be a worker. */
void worker_main_if_asked(int argc, char **argv);

#endif
