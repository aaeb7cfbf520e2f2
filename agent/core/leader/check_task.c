/* leader/check_task.c - the independent check of a worker's plan, which reads the whole snapshot.
 */
#include "agent/core/base/task.h"
#include "agent/core/leader/leader_priv.h"
#include "planner/check/check.h"
#include "proto/base/texts.h"

struct check_input {
    const struct question *question;
    const struct evaluated *answer;
    msec now;
};

struct check_task {
    struct leader *d;
    const struct view *view;
    const struct state *state;
    uint64_t token;
    struct evaluated answer; /* owns its body and health, and has no other text */
};

int leader_check_plan(const struct question *q, const struct evaluated *answer, msec now,
                      struct err *err)
{
    const struct check_options options = {.now = now};
    _cleanup_(check_report_freep) struct check_report *report = NULL;
    if (q->check != NULL) {
        *err = *q->check;
        return -(int)err->code;
    }
    if (plan_check(q->snapshot, q->snapshot_len, answer->body, answer->body_len, &options, &report,
                   err) < 0)
        return err_wrap(err, "checker");
    if (report->ok)
        return 0;
    _cleanup_(buf_done) struct buf text = {0};
    for (int i = 0; i < report->n_findings && i < LEADER_CHECK_FINDINGS; i++) {
        const struct check_finding *f = &report->findings[i];
        buf_addf(&text, "%s%s %s: %s", i > 0 ? "; " : "", f->code, f->action, f->message);
    }
    return err_set(err, ERR_POLICY, "the plan checker rejected the plan: %s",
                   text.data != NULL ? text.data : "without a finding");
}

static int check(void *input, struct buf *result, struct err *err _unused_)
{
    const struct check_input *in = input;
    struct err verdict = {0};
    if (leader_check_plan(in->question, in->answer, in->now, &verdict) == 0)
        verdict.code = ERR_OK;
    buf_add(result, &verdict, sizeof verdict);
    return 0;
}

static void finish(void *context, struct step *s, const struct err *err, struct buf *result)
{
    const struct check_task *task = context;
    struct question *q = leader_find_question(task->d, task->token);
    if (q == NULL) /* the question has timed out, or the policy or the leader has changed */
        return;
    _cleanup_(buf_done) struct buf own_result = {0};
    if (err->code != ERR_OK) { /* a failed child process must not count against the policy */
        result = &own_result;
        check(&(struct check_input){q, &task->answer, moment_world(&s->now)}, result, NULL);
    }
    q->check = (const void *)result->data;
    leader_evaluated(task->d, s, task->view, task->state, task->token, &(struct err){0},
                     &task->answer);
    q->check = NULL;
}

static void release(void *context)
{
    struct check_task *task = context;
    free(task->answer.body);
    free(task->answer.health);
    free(task);
}

void leader_check_plan_in_task(struct leader *d, struct step *s, const struct view *view,
                               const struct state *state, const struct question *q,
                               const struct evaluated *answer)
{
    struct check_input input = {q, answer, moment_world(&s->now)};
    struct check_task *task = xmalloc(sizeof *task);
    *task = (struct check_task){d, view, state, q->token, *answer};
    task->answer.nothing = task->answer.refusals = task->answer.outcome = NULL;
    task->answer.body = xmemdup(answer->body, answer->body_len);
    task->answer.health = answer->health != NULL ? xstrdup(answer->health) : NULL;
    task_run(s, view_count_vms(view), check, &input, &(struct task){finish, release, task});
}
