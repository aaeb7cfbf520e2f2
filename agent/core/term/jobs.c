#include "agent/core/term/jobs.h"

struct open_job {
    uint64_t token;
    msec deadline;                  /* monotonic */
    struct job_recipient recipient; /* empty for a task */
};

struct tracked_task {
    struct jobs *jobs;
    uint64_t token;
    struct task task;
};

static struct open_job *find_job(const struct jobs *jobs, uint64_t token)
{
    return FIND_BY_VALUE(jobs->open, jobs->n_open, token, token);
}

static void close_job(struct jobs *jobs, struct open_job *job)
{
    *job = jobs->open[--jobs->n_open];
}

bool jobs_is_open(const struct jobs *jobs, uint64_t token)
{
    return find_job(jobs, token) != NULL;
}

void jobs_end_term(struct jobs *jobs)
{
    free(jobs->open);
    *jobs = (struct jobs){.n_tasks = jobs->n_tasks};
}

/* ---- the worker ---- */

uint64_t jobs_ask_worker(struct jobs *jobs, struct step *s, struct evaluation *evaluation,
                         msec timeout, struct job_recipient recipient)
{
    const struct open_job job = {.token = effect_evaluate(s, OWNER_LEADER, evaluation),
                                 .deadline = s->now.mono + timeout,
                                 .recipient = recipient};
    ARRAY_APPEND(jobs->open, jobs->n_open, jobs->capacity, job);
    return job.token;
}

json_t *job_reply_parse_outcome(const struct job_reply *reply)
{
    if (reply->answer == NULL || reply->answer->outcome == NULL)
        return NULL;
    return json_loads(reply->answer->outcome, 0, NULL);
}

void jobs_deliver(struct jobs *jobs, struct job_reply reply)
{
    static const struct err empty = {.code = ERR_INTERNAL,
                                     .msg = "the evaluation returned no result"};
    struct open_job *job = find_job(jobs, reply.token);
    if (job == NULL || job->recipient.handle == NULL)
        return;
    if (reply.err->code != ERR_OK)
        reply.answer = NULL;
    else if (reply.answer == NULL)
        reply.err = &empty;
    const struct job_recipient recipient = job->recipient;
    close_job(jobs, job);
    recipient.handle(recipient.owner, &reply);
}

void jobs_expire(struct jobs *jobs, struct step *s, const struct view *view,
                 const struct state *state)
{
    static const struct err timeout = {
        .code = ERR_TIMEOUT, .msg = "the evaluation timed out", .cause = TASK_LOST};
    /* Closing a job moves the last one into its place, and a handler can only append jobs. */
    for (size_t i = jobs->n_open; i-- > 0;)
        if (s->now.mono >= jobs->open[i].deadline)
            jobs_deliver(jobs,
                         (struct job_reply){s, view, state, jobs->open[i].token, &timeout, NULL});
}

/* ---- tasks ---- */

static void finish_task(void *context, struct step *s, const struct err *err, struct buf *result)
{
    const struct tracked_task *tracked = context;
    struct open_job *job = find_job(tracked->jobs, tracked->token);
    if (job == NULL)
        return;
    close_job(tracked->jobs, job);
    tracked->task.finish(tracked->task.context, s, err, result);
}

static void release_task(void *context)
{
    struct tracked_task *tracked = context;
    tracked->task.release(tracked->task.context);
    free(tracked);
}

uint64_t jobs_run_task(struct jobs *jobs, struct step *s, enum task_kind kind, size_t n_vms,
                       task_work *work, void *input, const struct task *task)
{
    /* The owner's bits are zero, so the token differs from those of the worker. */
    const struct open_job job = {.token = ++jobs->n_tasks << OWNER_BITS, .deadline = INT64_MAX};
    const struct tracked_task tracked = {jobs, job.token, *task};
    ARRAY_APPEND(jobs->open, jobs->n_open, jobs->capacity, job);
    task_run(s, kind, n_vms, work, input,
             &(struct task){finish_task, release_task, xmemdup(&tracked, sizeof tracked)});
    return job.token;
}
