/* settle_look.c - queries both hosts of a migration for its VM, and records the answers. */
#include <stdio.h>

#include "agent/core/base/lost_image.h"
#include "agent/core/execution/settle_priv.h"

/* ---- one round of looking ---- */

static void glance_take(struct glance *g, const struct hv_seen *seen, msec mono)
{
    *g = (struct glance){.done = true, .known = true, .seen = *seen};
    if (seen->job && seen->job_ms > 0)
        g->job_began = MAX(sat_sub(mono, seen->job_ms), (msec)1);
}

static void glance_fail(struct glance *g, const char *why)
{
    *g = (struct glance){.done = true};
    err_set(&g->err, ERR_UNAVAILABLE, "%s", why);
}

uint64_t settle_ask_there(const struct action *a, struct step *s)
{
    Skein__LookVm look = SKEIN__LOOK_VM__INIT;
    look.uuid = a->record->uuid;
    look.plan = a->record->plan;
    look.action = a->record->action;
    if (action_has_started(a) || a->state == EXEC_NEEDS_OPERATOR) {
        look.before = a->record->before;
        look.n_before = a->record->n_before;
    }
    char *lines[BASELINE_LINES_MAX] = {(char *)LOST_IMAGE_LINE};
    if (text_is(a->record->cause, CAUSE_LOST_IMAGE)) {
        look.n_before = MIN(a->record->n_before + 1, ARRAY_SIZE(lines));
        for (size_t i = 1; i < look.n_before; i++)
            lines[i] = a->record->before[i - 1];
        look.before = lines;
    }
    Skein__Request request = SKEIN__REQUEST__INIT;
    request.kind_case = SKEIN__REQUEST__KIND_LOOK;
    request.look = &look;
    return effect_request(s, OWNER_EXEC, a->record->to, &request);
}

void settle_begin_round(struct action *a, struct step *s)
{
    a->here = a->there = (struct glance){0};
    a->round = true;
    a->remote_job = 0;
    action_start_vm_state_query(a, s);
    a->look_request = settle_ask_there(a, s);
}

/* The destination's agent is silent or cannot say: its hypervisor is asked from here. */
static void look_past_agent(struct action *a, struct step *s)
{
    a->look_request = 0;
    a->remote_job = action_job(a, s, HV_LOOK_REMOTE);
}

void settle_tick_round(struct action *a, struct step *s)
{
    msec since = s->now.mono - a->round_mono;
    if (!a->there.done && a->remote_job == 0 &&
        (a->look_request == 0 || since >= s->conf->request_timeout))
        look_past_agent(a, s);
    if (since < s->conf->request_timeout + EXEC_JOB_PATIENCE)
        return;
    if (!a->here.done)
        glance_fail(&a->here, "the hypervisor is not responding");
    if (!a->there.done)
        glance_fail(&a->there, "neither the agent nor the hypervisor is responding");
}

void settle_look_here(struct action *a, struct step *s)
{
    if (a->look_job == 0 && !a->here.done && s->now.mono >= a->next_round_mono)
        action_start_vm_state_query(a, s);
    if (a->look_job != 0 && s->now.mono - a->round_mono >= EXEC_JOB_PATIENCE) {
        a->look_job = 0;
        glance_fail(&a->here, "the hypervisor is not responding");
    }
}

bool settle_hv(struct action *a, const struct step *s, const struct hv_result *result)
{
    if (a->disks_job != 0 && a->disks_job == result->job) {
        a->disks_job = 0;
        a->disks_back = result->err.code != ERR_UNAVAILABLE && result->err.code != ERR_TIMEOUT;
        return true;
    }
    bool here = a->look_job != 0 && a->look_job == result->job;
    bool there = a->remote_job != 0 && a->remote_job == result->job;
    if (!here && !there)
        return false;
    struct glance *g = here ? &a->here : &a->there;
    if (here)
        a->look_job = 0;
    if (result->err.code == ERR_OK)
        glance_take(g, &result->seen, s->now.mono);
    else
        glance_fail(g, result->err.msg);
    if (here && g->known)
        a->transfer.pending = g->seen.transfer_pending;
    return true;
}

bool settle_reply(struct action *a, const char *from, const Skein__Reply *reply)
{
    if (a->look_request == 0 || a->look_request != reply->id || strcmp(from, a->record->to) != 0)
        return false;
    a->look_request = 0;
    if (a->there.done || reply->kind_case != SKEIN__REPLY__KIND_SEEN)
        return true; /* cannot say: the next tick asks its hypervisor */
    const Skein__VmSeen *seen = reply->seen;
    struct hv_seen copy = {.present = seen->present,
                           .state = seen->state,
                           .persistent = seen->persistent,
                           .job = seen->job};
    snprintf(copy.reason, sizeof copy.reason, "%s", seen->reason != NULL ? seen->reason : "");
    glance_take(&a->there, &copy, 0);
    a->there.told = !seen->not_compared;
    a->there.blind = seen->not_compared;
    snprintf(a->changed, sizeof a->changed, "%s", or_empty(seen->changed_reason));
    snprintf(a->wrong, sizeof a->wrong, "%s", or_empty(seen->wrong_reason));
    return true;
}

/* ---- the evidence ---- */

const char *settle_state_word(const struct hv_seen *v)
{
    static const char *const words[] = {
        [SKEIN__VM_STATE__VM_RUNNING] = "running",   [SKEIN__VM_STATE__VM_PAUSED] = "paused",
        [SKEIN__VM_STATE__VM_STOPPED] = "shut off",  [SKEIN__VM_STATE__VM_CRASHED] = "crashed",
        [SKEIN__VM_STATE__VM_INCOMING] = "arriving",
    };
    return (size_t)v->state < ARRAY_SIZE(words) ? words[v->state] : "in an unknown state";
}

static void describe(struct buf *b, const char *host, const struct glance *g)
{
    buf_addf(b, "%s: ", host);
    if (!g->known)
        buf_addf(b, "not known (%.300s)", g->done ? g->err.msg : "no answer yet");
    else if (!g->seen.present)
        buf_adds(b, "absent");
    else
        buf_addf(b, "%s%s%s%s%s%s", settle_state_word(&g->seen),
                 g->seen.reason[0] != '\0' ? " (" : "", g->seen.reason,
                 g->seen.reason[0] != '\0' ? ")" : "", g->seen.persistent ? ", defined" : "",
                 g->seen.job ? ", with a job" : "");
}

void settle_keep_evidence(struct action *a)
{
    struct buf b = {0};
    describe(&b, a->record->from, &a->here);
    buf_adds(&b, "; ");
    describe(&b, a->record->to, &a->there);
    if (text_is(a->wrong, LOST_IMAGE_REASON))
        buf_addf(&b, "; %s", a->wrong);
    else if (a->wrong[0] != '\0')
        buf_addf(&b, "; the definition has changed: %s", a->wrong);
    if (a->changed[0] != '\0')
        buf_addf(&b, "; changed by the migration: %s", a->changed);
    struct err line; /* makes it one line of UTF-8 */
    err_set(&line, ERR_UNKNOWN, "%s", b.data);
    buf_done(&b);
    replace_copy(&a->record->evidence, line.msg);
}
