#include "agent/core/execution/proof.h"

/* All in ms. A live migration cannot be held before its switchover, so the first period bounds how
 * long a loss can go unnoticed there. */
#define WRITING_PERIOD 250
#define WRITTEN_PERIOD 100
#define ENDING_PERIOD 50 /* shorter than a tick, so that no tick is skipped */

static void ask(struct action *a, struct step *s, Skein__CopyStage stage, msec period)
{
    struct copy_proof *p = &a->proof;
    bool is_open = p->request != 0 && p->stage == stage;
    if (p->stage == stage &&
        s->now.mono - p->asked_mono < (is_open ? s->conf->request_timeout : period))
        return;
    Skein__LookVm look = SKEIN__LOOK_VM__INIT;
    look.uuid = a->record->uuid;
    look.plan = a->record->plan;
    look.action = a->record->action;
    CODEC_SET(&look, copy_stage, stage);
    Skein__Request request = SKEIN__REQUEST__INIT;
    request.kind_case = SKEIN__REQUEST__KIND_LOOK;
    request.look = &look;
    p->request = effect_request(s, OWNER_EXEC, a->record->to, &request);
    p->stage = stage;
    p->asked_mono = s->now.mono;
}

static uint64_t pass_on(struct action *a, struct step *s, const Skein__CopyProof *proof)
{
    struct hv_job job = {.kind = HV_TAKE_PROOF, .move = a->move, .proof = CODEC_COPY(proof)};
    job.action = action_get_plan_and_permit(a);
    job.move.timeout_ms = (uint32_t)MIN(s->conf->action_timeout, (msec)UINT32_MAX);
    return effect_job(s, OWNER_EXEC, &job);
}

/* ---- before the switchover ---- */

/* Reading a large disk takes long, and sends nothing. */
static void follow_reading(struct action *a, const struct step *s, uint64_t *seen, uint64_t bytes)
{
    if (bytes > *seen)
        time_limit_extend(a, s);
    *seen = bytes;
}

msec proof_choose_poll_period(const struct hv_progress *p)
{
    if (!p->is_comparing || p->copy_stage != COPY_STAGE(WRITING) || p->checked_bytes == 0)
        return EXEC_PROGRESS_EVERY;
    double mib_per_ms = (double)p->checked_bytes / (1 << 20) / (double)(p->elapsed_ms + 1);
    bool ends_soon = (double)p->remaining_mib < mib_per_ms * EXEC_PROGRESS_EVERY;
    return ends_soon ? ENDING_PERIOD : EXEC_PROGRESS_EVERY;
}

void proof_watch(struct action *a, struct step *s)
{
    Skein__CopyStage stage = a->progress.copy_stage;
    if (stage == COPY_STAGE(NONE) || a->outcome.code != ERR_OK)
        return;
    follow_reading(a, s, &a->proof.checked_here, a->progress.checked_bytes);
    ask(a, s, stage, stage == COPY_STAGE(WRITING) ? WRITING_PERIOD : WRITTEN_PERIOD);
}

static void judge_while_running(struct action *a, struct step *s, const Skein__CopyProof *proof)
{
    const char *cause = copy_verdict_cause(proof), *to = a->record->to;
    if ((a->state != EXEC_RUNNING && a->state != EXEC_ADOPTED) || a->outcome.code != ERR_OK)
        return;
    follow_reading(a, s, &a->proof.checked_there, proof->checked_bytes);
    if (cause != NULL)
        err_set_cause(&a->outcome, ERR_CONFLICT, cause, "on %s, %s", to, or_empty(proof->reason));
    else if (proof->verdict == COPY_VERDICT(UNPROVEN) && migration_is_verbatim_copy(&a->move.how))
        err_set(&a->outcome, ERR_UNSUPPORTED, "%s cannot prove that its copies are intact: %s", to,
                or_empty(proof->reason));
    else if (proof->stage == COPY_STAGE(WRITTEN) && proof->verdict != COPY_VERDICT(PENDING))
        pass_on(a, s, proof);
    if (a->outcome.code != ERR_OK) /* the next tick aborts the migration */
        a->run_until_mono = MIN(a->run_until_mono, s->now.mono);
}

/* ---- after the switchover ---- */

bool proof_is_finished(struct action *a, struct step *s)
{
    struct copy_proof *p = &a->proof;
    p->is_awaited = !carry_is(a) && !p->is_taken && (a->here.seen.awaits_proof || p->job != 0);
    if (p->is_awaited && p->job == 0 && !a->migrating)
        ask(a, s, COPY_STAGE(ARRIVED), 0);
    return !p->is_awaited;
}

static void judge_arrival(struct action *a, struct step *s, const Skein__CopyProof *proof)
{
    const char *cause = copy_verdict_cause(proof);
    if (proof->verdict == COPY_VERDICT(PENDING) || !a->proof.is_awaited)
        return;
    a->proof.is_missing = proof->verdict == COPY_VERDICT(UNPROVEN);
    /* The loss goes into the journal first, because the hypervisor asks for the proof only once. */
    if (cause != NULL) {
        err_set_cause(&a->outcome, ERR_CONFLICT, cause, "on %s, %s", a->record->to,
                      or_empty(proof->reason));
        replace_copy(&a->record->cause, cause);
        if (a->state == EXEC_NEEDS_OPERATOR) {
            replace_copy(&a->record->message, a->outcome.msg);
            CODEC_SET(a->record, reported, 0);
        }
        action_journal(a, s, a->record->state);
    }
    a->proof.job = pass_on(a, s, proof);
}

/* ---- answers ---- */

bool proof_reply(struct action *a, struct step *s, const char *from, const Skein__Reply *reply)
{
    struct copy_proof *p = &a->proof;
    if (p->request == 0 || p->request != reply->id || strcmp(from, a->record->to) != 0)
        return false;
    p->request = 0;
    if (reply->kind_case != SKEIN__REPLY__KIND_SEEN) {
        err_set(&p->err, ERR_UNAVAILABLE, "%s", or_empty(reply->message));
        return true;
    }
    Skein__CopyProof proof = SKEIN__COPY_PROOF__INIT;
    proof.reason = (char *)"its agent gives no proof; upgrade Skein on that host";
    if (reply->seen->proof != NULL)
        proof = *reply->seen->proof;
    CODEC_SET(&proof, stage, p->stage);
    if (p->stage == COPY_STAGE(ARRIVED))
        judge_arrival(a, s, &proof);
    else
        judge_while_running(a, s, &proof);
    return true;
}

bool proof_hv(struct action *a, const struct step *s, const struct hv_result *result)
{
    struct copy_proof *p = &a->proof;
    if (p->job == 0 || p->job != result->job)
        return false;
    p->job = 0;
    p->err = result->err;
    p->is_taken = result->err.code == ERR_OK;
    if (p->is_taken) {
        p->is_awaited = false;
        a->next_round_mono = s->now.mono;
        a->deadline_mono = MAX(a->deadline_mono, s->now.mono + EXEC_TIDY_PATIENCE);
    }
    return true;
}
