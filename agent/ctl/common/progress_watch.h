/* progress_watch.h - displays the leader's progress object {state, code, message, remedy, plan},
 * and turns it into the result of a wait. Only the leader judges the work. */
#ifndef SKEIN_AGENT_CTL_COMMON_PROGRESS_WATCH_H
#define SKEIN_AGENT_CTL_COMMON_PROGRESS_WATCH_H

#include "agent/ctl/common/wait_loop.h"

/* ---- the object ---- */

bool progress_has_state(const json_t *progress, const char *state);
bool progress_has_code(const json_t *progress, const char *code);
/* Returns true if the work is waiting or blocked. */
bool progress_is_held_up(const json_t *progress);
/* Returns false while the leader is still planning, or waits for a host's next report. */
bool progress_is_planned(const json_t *progress);
/* Returns "blocked (approval): MESSAGE; REMEDY", without the state and the code for running or
 * successful work. The text is safe for a terminal, and the caller frees it. */
char *progress_describe(const json_t *progress);
/* Prints that text as a line, if the work is held up. */
void progress_print_obstacle(FILE *to, const json_t *progress);

/* ---- watching one piece of work ---- */

struct progress_watch {
    const struct cli *cli;
    const char *kind;         /* as in GET /v1/progress, such as "drain" */
    const char *const *hosts; /* if the kind has any */
    size_t n_hosts;
    FILE *to;      /* NULL: the progress is not printed */
    bool gives_up; /* the wait fails if an obstacle lasts; see progress_watch_judge() */
    bool (*is_enough)(const json_t *progress); /* ends the wait before success; may be NULL */

    /* Owned by the watch. */
    json_t *progress; /* the last one; NULL before the first */
    msec code_since;  /* loop->elapsed when its code was first seen */
    json_t *warnings; /* of the last look */
    char *printed;
};

void progress_watch_done(struct progress_watch *w);

/* The three steps of a look. progress_watch_print() prints only what has changed, and leaves the
 * end of the work to the caller. progress_watch_judge() returns an enum wait_result. */
int progress_watch_fetch(struct progress_watch *w, const struct wait_loop *loop, struct err *err);
void progress_watch_print(struct progress_watch *w);
int progress_watch_judge(const struct progress_watch *w, const struct wait_loop *loop,
                         struct err *err);
/* Runs the loop with these three steps. */
int progress_watch_wait(struct progress_watch *w, struct wait_loop loop, struct err *err);

/* Fetches the present warnings about the work, and prints those that are new. */
void progress_watch_warn(struct progress_watch *w);

#endif
