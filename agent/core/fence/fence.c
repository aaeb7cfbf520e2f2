/* fence.c - routes frames, results and time to the roles. */
#include "agent/core/fence/fence_priv.h"

#include "agent/core/fleet/reports.h"
#include "proto/base/format.h"
#include "proto/base/shell.h"
#include "proto/base/tidy.h"

#define OFF_BEGIN_WITHIN_MS 2000
#define LOSSES_MAX 256 /* at a time; the leader repeats its orders for the others */

struct fence *fence_new(void)
{
    return xcalloc(1, sizeof(struct fence));
}

void fence_free(struct fence *f)
{
    if (f == NULL)
        return;
    for (size_t i = 0; i < f->n_losses; i++)
        fence_loss_free(f->losses[i]);
    free(f->losses);
    fence_drill_free(f->drill);
    fence_dispatch_clear(&f->dispatch);
    skein__fence_report__free_unpacked(f->checks.report, NULL);
    free(f->voter.watches);
    free(f->queries);
    free(f);
}

/* ---- effects ---- */

void fence_send(struct step *s, const char *to, const Skein__FenceFrame *frame)
{
    Skein__Frame outer = SKEIN__FRAME__INIT;
    outer.kind_case = SKEIN__FRAME__KIND_FENCE;
    outer.fence.data = codec_pack(&frame->base, &outer.fence.len);
    effect_send(s, to, &outer);
    free(outer.fence.data);
}

void fence_ping(struct step *s, const char *host)
{
    Skein__FencePing ping = SKEIN__FENCE_PING__INIT;
    CODEC_SET(&ping, asked_at, (uint64_t)s->now.mono);
    FENCE_SEND(s, host, PING, ping, &ping);
}

struct hv_job fence_build_fence_agent_job(const struct step *s, const char *host,
                                          const struct fence_call *call)
{
    struct hv_job job = {.kind = HV_FENCE, .fence = xmemdup(call, sizeof *call)};
    snprintf(job.move.to, sizeof job.move.to, "%s", host);
    if (call->op == FENCE_OP_OFF)
        job.begin_by_mono = s->now.mono + OFF_BEGIN_WITHIN_MS;
    return job;
}

uint64_t fence_job(struct step *s, const char *host, const struct fence_call *call)
{
    struct hv_job job = fence_build_fence_agent_job(s, host, call);
    return effect_job(s, OWNER_FENCE, &job);
}

uint64_t fence_device_job(struct step *s, const char *host, enum fence_op op, const char *id)
{
    struct fence_call call = {.op = op};
    snprintf(call.device, sizeof call.device, "%s", id);
    return fence_job(s, host, &call);
}

void fence_text(char ret[FENCE_MESSAGE_SIZE], const char *fmt, ...)
{
    char text[2 * ERR_MSG_MAX];
    FORMAT_ARGS(text, sizeof text, fmt);
    _cleanup_(freep) char *label = text_label(text, FENCE_MESSAGE_SIZE - 1);
    snprintf(ret, FENCE_MESSAGE_SIZE, "%s", label);
}

void fence_note_change(const struct fence_context *c, Skein__FenceNote *note,
                       Skein__FenceChange *change)
{
    struct step *s = c->step;
    _cleanup_(host_signed_freep) Skein__HostSigned *signed_change = NULL;
    struct err err = {0};
    if (c->leader[0] == '\0')
        return;
    change->has_verb = change->verb != 0;
    change->about = note->about;
    if (change->has_verb && host_signed_make(s->conf->trust, s->conf->host, &change->base,
                                             s->now.wall, &signed_change, &err) < 0)
        effect_notice(s, "fencing of %s: cannot sign: %s", note->about->host, err.msg);
    note->has_change = signed_change != NULL;
    if (note->has_change)
        note->change.data = codec_pack(&signed_change->base, &note->change.len);
    FENCE_SEND(s, c->leader, NOTE, note, note);
    free(TAKE_PTR(note->change.data));
}

void fence_note(const struct fence_context *c, Skein__FenceNote *note, Skein__FenceVerb verb,
                const char *device, const char *message)
{
    Skein__FenceChange change = SKEIN__FENCE_CHANGE__INIT;
    change.verb = verb;
    change.device = (char *)device;
    change.message = (char *)message;
    fence_note_change(c, note, &change);
}

/* ---- the fencer's cases ---- */

static void step_cases(struct fence *f, const struct fence_context *c)
{
    size_t kept = 0;
    for (size_t i = 0; i < f->n_losses; i++)
        if (fence_loss_step(f->losses[i], c, &f->checks))
            f->losses[kept++] = f->losses[i];
        else
            fence_loss_free(f->losses[i]);
    f->n_losses = kept;
    if (f->drill != NULL && !fence_drill_step(f->drill, c, &f->checks))
        fence_drill_free(TAKE_PTR(f->drill));
}

static bool is_about(const struct fence_poll *poll, const Skein__FenceCase *about)
{
    return codec_equal(&poll->about->base, &about->base);
}

static struct fence_loss *find_loss(const struct fence *f, const Skein__FenceCase *about)
{
    for (size_t i = 0; i < f->n_losses; i++)
        if (is_about(fence_loss_poll(f->losses[i]), about))
            return f->losses[i];
    return NULL;
}

static void ordered(struct fence *f, const struct fence_context *c, const Skein__FenceOrder *order)
{
    const struct node_conf *conf = c->step->conf;
    if (!conf->fences || !fence_is_fencer(c->consent, conf, conf->host) ||
        strcmp(order->about->host, conf->host) == 0)
        return;
    if (order->about->drill != 0) {
        if (f->drill == NULL) {
            f->drill = fence_drill_new(c, order);
            f->checks.list_at = 0;
        }
        if (is_about(fence_drill_poll(f->drill), order->about))
            fence_drill_ordered(f->drill, c->step);
        return;
    }
    struct fence_loss *loss = find_loss(f, order->about);
    if (loss == NULL && f->n_losses < LOSSES_MAX) {
        loss = fence_loss_new(c->step, order->about);
        array_reserve((void **)&f->losses, &f->cap_losses, f->n_losses + 1, sizeof(void *));
        f->losses[f->n_losses++] = loss;
    }
    if (loss != NULL)
        fence_loss_ordered(loss, c->step, order->rank);
}

static void answered(struct fence *f, const struct fence_context *c, const char *from,
                     const Skein__FenceAnswer *answer)
{
    struct fence_loss *loss = find_loss(f, answer->about);
    if (loss != NULL)
        fence_poll_answer(fence_loss_poll(loss), c->step, from, answer);
    else if (f->drill != NULL && is_about(fence_drill_poll(f->drill), answer->about))
        fence_poll_answer(fence_drill_poll(f->drill), c->step, from, answer);
}

/* ---- events ---- */

static void pinged(const struct fence_context *c, const char *from, const Skein__FencePing *ping)
{
    const struct node_conf *conf = c->step->conf;
    const struct view_host *own = view_find(c->view, conf->host);
    const Skein__VmDetail *vm = own != NULL ? view_active_vm(own) : NULL;
    Skein__FencePing pong = SKEIN__FENCE_PING__INIT;
    char reason[FENCE_MESSAGE_SIZE] = "";
    if (own == NULL || reports_get_hypervisor_state(own->summary) != TRI_YES)
        fence_text(reason, "the hypervisor of %s is not responding", conf->host);
    else if (vm != NULL)
        fence_text(reason, "VM %s is running on %s; first run: %s", vm->name, conf->host,
                   SHELL("skein drain %s", conf->host));
    else if (own->summary->in_flight > 0)
        fence_text(reason, "a migration to or from %s is in progress", conf->host);
    CODEC_SET(&pong, asked_at, ping->asked_at);
    CODEC_SET(&pong, incarnation, conf->incarnation);
    pong.reason = reason[0] != '\0' ? reason : NULL;
    FENCE_SEND(c->step, from, PONG, pong, &pong);
}

static bool is_case(const Skein__FenceCase *about)
{
    return about != NULL && about->host != NULL && (about->loss != 0) != (about->drill != 0);
}

static void route(struct fence *f, const struct fence_context *c, const char *from,
                  const Skein__FenceFrame *frame)
{
    switch (frame->kind_case) {
    case SKEIN__FENCE_FRAME__KIND_REPORT:
        fence_dispatch_report(&f->dispatch, c, from, frame->report);
        break;
    case SKEIN__FENCE_FRAME__KIND_NOTE:
        if (frame->note->about != NULL && frame->note->about->host != NULL)
            fence_dispatch_note(&f->dispatch, c, from, frame->note);
        break;
    case SKEIN__FENCE_FRAME__KIND_ORDER:
        if (step_votes(c->step->conf, from) && is_case(frame->order->about))
            ordered(f, c, frame->order);
        break;
    case SKEIN__FENCE_FRAME__KIND_ASK:
        if (is_case(frame->ask->about))
            fence_voter_asked(&f->voter, c, from, frame->ask);
        break;
    case SKEIN__FENCE_FRAME__KIND_ANSWER:
        if (is_case(frame->answer->about))
            answered(f, c, from, frame->answer);
        break;
    case SKEIN__FENCE_FRAME__KIND_PING:
        pinged(c, from, frame->ping);
        break;
    case SKEIN__FENCE_FRAME__KIND_PONG:
        fence_voter_pong(&f->voter, c->step, from);
        fence_checks_pong(&f->checks, c, from, frame->pong);
        if (f->drill != NULL)
            fence_drill_pong(f->drill, from, frame->pong);
        break;
    case SKEIN__FENCE_FRAME__KIND__NOT_SET:
    case _SKEIN__FENCE_FRAME__KIND__CASE_IS_INT_SIZE:
        break;
    }
}

void fence_frame(struct fence *f, struct fence_context context, const char *from,
                 const ProtobufCBinaryData *bytes)
{
    const struct fence_context *c = &context;
    _cleanup_(decoded_freep) ProtobufCMessage *frame = NULL;
    struct err err = {0};
    if (codec_unpack(&skein__fence_frame__descriptor, "fencing", bytes->data, bytes->len, &frame,
                     &err) < 0) {
        effect_trace(c->step, "frame from %s refused: %s", from, err.msg);
        return;
    }
    route(f, c, from, (const Skein__FenceFrame *)frame);
    step_cases(f, c);
}

void fence_hv(struct fence *f, struct fence_context context, const struct hv_result *result)
{
    const struct fence_context *c = &context;
    fence_checks_hv(&f->checks, c, result);
    fence_power_query_hv(f, result);
    for (size_t i = 0; i < f->n_losses; i++)
        fence_loss_hv(f->losses[i], c, &f->checks, result);
    if (f->drill != NULL)
        fence_drill_hv(f->drill, c, result);
    step_cases(f, c);
}

void fence_role(struct fence *f, struct fence_context context)
{
    const struct fence_context *c = &context;
    fence_voter_role(&f->voter, c);
    fence_dispatch_role(&f->dispatch, c);
    fence_checks_send_report(&f->checks, c);
}

void fence_applied(struct fence *f, struct fence_context context, const struct state_change *change)
{
    const struct fence_context *c = &context;
    if (change->kind == STATE_FENCE && fence_leads(c))
        effect_audit(c->step, change->stage, "{s:s, s:s, s:s*, s:s*}", "about", change->about,
                     "fencer", change->who, "device",
                     change->digest[0] != '\0' ? change->digest : NULL, "reason",
                     change->reason[0] != '\0' ? change->reason : NULL);
    if (change->kind == STATE_LOST || change->kind == STATE_HA) {
        f->dispatch.order_at = 0;
        fence_dispatch_tick(&f->dispatch, c);
    }
}

void fence_tick(struct fence *f, struct fence_context context)
{
    const struct fence_context *c = &context;
    fence_voter_tick(&f->voter, c->step);
    fence_checks_tick(&f->checks, c);
    fence_dispatch_tick(&f->dispatch, c);
    step_cases(f, c);
}

bool fence_waits(const struct fence *f)
{
    return f->n_losses > 0 || f->drill != NULL;
}
