/* question.c - a question to the worker, with the snapshot against which its answer is checked. */
#include "agent/core/base/future_snapshot.h"
#include "agent/core/planning/planning.h"
#include "planner/check/check.h"

void question_forget(struct question *q)
{
    q->token = 0;
    snapshot_release(TAKE_PTR(q->snapshot), TAKE_PTR(q->snapshot_holders));
    future_snapshot_release(TAKE_PTR(q->future));
    q->check = NULL;
}

void question_take_snapshot(struct question *q)
{
    if (q->future == NULL)
        return;
    snapshot_release(q->snapshot, q->snapshot_holders);
    q->snapshot = q->future->text;
    q->snapshot_len = q->future->len;
    q->snapshot_holders = snapshot_share(&q->future->holders);
    memcpy(q->snapshot_digest, q->future->digest, sizeof q->snapshot_digest);
    future_snapshot_release(TAKE_PTR(q->future));
}

void question_done(struct question *q)
{
    question_forget(q);
    free(q->outcome);
    json_decref(q->health);
    json_decref(q->refused);
}

void question_set_outcome(struct question *q, const struct step *s, const char *text)
{
    replace_copy(&q->outcome, text);
    q->at = s->now.wall;
}

void question_ask(struct question *q, struct term *term, struct step *s,
                  struct evaluation *question, struct job_recipient recipient)
{
    q->future = future_snapshot_share(question->future);
    q->seed = question->seed;
    q->asked = s->now.mono;
    q->token = jobs_ask_worker(&term->jobs, s, question, LEADER_EVALUATION_MS, recipient);
}

int question_check_plan(const struct question *q, const struct evaluated *answer, msec now,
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
