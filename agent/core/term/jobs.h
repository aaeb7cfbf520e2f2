/* jobs.h - the leader's background work: tasks, and questions to the worker. Pure.
 *
 * Within a term, every job finishes exactly once, with its result or with an error. After the term
 * has ended, none of its jobs finishes, so no caller has to check for a change of leader. */
#ifndef SKEIN_AGENT_CORE_TERM_JOBS_H
#define SKEIN_AGENT_CORE_TERM_JOBS_H

#include "agent/core/base/task.h"
#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

/* The end of a question to the worker. All members are borrowed. */
struct job_reply {
    struct step *s;
    const struct view *view;
    const struct state *state;
    uint64_t token;
    const struct err *err;
    const struct evaluated *answer; /* NULL if, and only if, there is an error */
};

/* Returns a new reference to the answer's outcome, or NULL if it has none. */
json_t *job_reply_parse_outcome(const struct job_reply *reply);

typedef void job_handler(void *owner, const struct job_reply *reply);

struct job_recipient {
    job_handler *handle;
    void *owner; /* must live until the term ends */
};

struct jobs {
    struct open_job *open;
    size_t n_open, capacity;
    uint64_t n_tasks; /* since the agent started */
};

/* Takes the evaluation, and returns its token. After the timeout, the reply is TASK_LOST. */
uint64_t jobs_ask_worker(struct jobs *jobs, struct step *s, struct evaluation *evaluation,
                         msec timeout, struct job_recipient recipient);
/* As task_run(), and returns a token. The shell limits a task's time. */
uint64_t jobs_run_task(struct jobs *jobs, struct step *s, enum task_kind kind, size_t n_vms,
                       task_work *work, void *input, const struct task *task);
/* Returns false once the job has finished or its term has ended, and for the token 0. */
bool jobs_is_open(const struct jobs *jobs, uint64_t token);

/* Passes a worker's reply to its recipient, if the job is still open. */
void jobs_deliver(struct jobs *jobs, struct job_reply reply);
void jobs_expire(struct jobs *jobs, struct step *s, const struct view *view,
                 const struct state *state);
/* Drops all jobs, and frees the table. */
void jobs_end_term(struct jobs *jobs);

#endif
