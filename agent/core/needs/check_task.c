/* needs/check_task.c - the independent check of a worker's plan, which reads the whole snapshot.
 */
#include "agent/core/base/task.h"
#include "agent/core/needs/needs.h"
#include "proto/base/texts.h"

struct check_input {
    const struct question *question;
    const struct evaluated *answer;
    msec now;
};

struct check_task {
    struct needs *needs;
    const struct view *view;
    const struct state *state;
    uint64_t token;
    struct evaluated answer; /* owns its body and health, and has no other text */
};

static int check(void *input, struct buf *result, struct err *err _unused_)
{
    const struct check_input *in = input;
    struct err verdict = {0};
    if (question_check_plan(in->question, in->answer, in->now, &verdict) == 0)
        verdict.code = ERR_OK;
    buf_add(result, &verdict, sizeof verdict);
    return 0;
}

static void finish(void *context, struct step *s, const struct err *err, struct buf *result)
{
    const struct check_task *task = context;
    struct question *q = needs_find_question(task->needs, task->token);
    if (q == NULL) /* the policy has been removed */
        return;
    if (err->code != ERR_OK) { /* a lost task must not count against the policy */
        question_forget(q);
        q->next = s->now.mono;
        return;
    }
    q->check = (const void *)result->data;
    needs_take_answer(task->needs, &(struct job_reply){s, task->view, task->state, task->token, err,
                                                       &task->answer});
    q->check = NULL;
}

static void release(void *context)
{
    struct check_task *task = context;
    free(task->answer.body);
    free(task->answer.health);
    free(task);
}

void needs_check_plan_in_task(struct needs *needs, struct step *s, const struct view *view,
                              const struct state *state, const struct question *q,
                              const struct evaluated *answer)
{
    struct check_input input = {q, answer, moment_world(&s->now)};
    struct check_task *task = xmalloc(sizeof *task);
    *task = (struct check_task){needs, view, state, q->token, *answer};
    task->answer.nothing = task->answer.refusals = task->answer.outcome = NULL;
    task->answer.body = xmemdup(answer->body, answer->body_len);
    task->answer.health = answer->health != NULL ? xstrdup(answer->health) : NULL;
    jobs_run_task(&needs->term->jobs, s, TASK_VITAL, view_count_vms(view), check, &input,
                  &(struct task){finish, release, task});
}
