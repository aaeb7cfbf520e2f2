/* fork_server.h - the process of which every worker is a copy.
 *
 * To start this program takes longer than most evaluations: tens of libraries are linked. So it is
 * started once (with WORKER_ARGUMENT), and forks for each run. It reads no policy and no snapshot
 * itself: what a hostile policy does, it does to a copy that ends with its run, and nothing lives
 * on. That is why one stem may serve any policies, one after the other.
 * The copies have the same addresses. Who tries out what lies where has one try: after a run that
 * did not end by itself the next begins from a new stem.
 *
 * One run at a time. Not thread-safe. */
#ifndef SKEIN_PLANNER_WORKER_FORK_SERVER_H
#define SKEIN_PLANNER_WORKER_FORK_SERVER_H

#include <sys/types.h>

#include "proto/base/err.h"
#include "proto/base/units.h"
#include "proto/base/util.h"

struct fork_server;
struct sandbox_clock;

struct fork_server *fork_server_new(void);    /* its process begins with the first run */
void fork_server_free(struct fork_server *s); /* NULL is fine */
DEFINE_CLEANUP(struct fork_server, fork_server_free)

/* End its process, which takes memory; the next run begins another. No run may be under way. */
void fork_server_rest(struct fork_server *s);

/* The process that stands ready, or 0. */
pid_t fork_server_pid(const struct fork_server *s);

/* ---- for worker.c */

enum { FORK_SERVER_FILES = 3 };

/* Begin a run that gets these files, from WORKER_FD_REPLY on; they stay the caller's. */
int fork_server_begin(struct fork_server *s, const int files[FORK_SERVER_FILES], struct err *err);

/* The run's own process, a child of this one; 0 where none came to be. Waits for a stem that is
 * still being started. */
pid_t fork_server_run_pid(struct fork_server *s);

/* A run that has answered, and waits for the next request of its simulation. */
struct waiting_run {
    int fd;                      /* its socket */
    struct sandbox_clock *clock; /* mapped */
    msec began;                  /* CLOCK_MONOTONIC */
};

/* Takes the run. It ends when another one begins, or with the stem. */
void fork_server_keep_run(struct fork_server *s, struct waiting_run run);
/* Returns false if no run waits. */
bool fork_server_take_run(struct fork_server *s, struct waiting_run *ret);

/* End the run if it still goes on, and reap it: its wait status, or negative where it never began.
 */
int fork_server_end(struct fork_server *s);

#endif
