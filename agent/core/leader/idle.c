/* leader/idle.c - why nothing is happening, in one line. */
#include <stdio.h>

#include "agent/core/leader/leader_priv.h"
#include "agent/core/state/backoff.h"
#include "proto/base/tidy.h"

/* Adds why an approved plan waits, and returns false if the plan is at work instead. */
static bool add_obstacle(const struct leader *d, const struct step *s, const struct view *view,
                         const struct state *state, const struct plan *p, struct buf *text)
{
    struct admission obstacle;
    if (plan_count(p, SKEIN__ACTION_STATE__ACTION_RUNNING) > 0 ||
        plan_count(p, SKEIN__ACTION_STATE__ACTION_PERMITTED) > 0)
        return false;
    driver_find_obstacle(d->driver, s, view, state, p, &obstacle);
    if (obstacle.verdict != ADMISSION_WAIT)
        return false;
    buf_addf(text, "%splan %s waits: %s", text->len > 0 ? "; " : "", p->body->id, obstacle.why.msg);
    return true;
}

static void add_policies(const struct leader *d, struct buf *text)
{
    for (size_t i = 0; i < d->planning->n_evaluators; i++) {
        const struct evaluator *e = &d->planning->evaluators[i];
        if (e->resting || e->in_shadow)
            continue;
        buf_addf(text, "%s%s: %s", text->len > 0 ? "; " : "", e->policy,
                 e->q.outcome != NULL ? e->q.outcome : "not evaluated yet");
    }
    if (text->len == 0)
        buf_adds(text, "no policy is active");
}

static void add_freeze(const struct step *s, const struct state *state, struct buf *text)
{
    const Skein__Freeze *f = admin_freeze(state_admin(state), s->now.wall);
    if (f == NULL)
        return;
    if (f->shutdown) {
        buf_addf(text, "shut down by %s", f->vote->person);
        return;
    }
    buf_addf(text, "frozen by %s until %s%s%s", f->vote->person, TIME_TEXT((msec)f->until_ms),
             f->vote->reason[0] != '\0' ? ": " : "", f->vote->reason);
}

static void explain_leading(struct leader *d, const struct step *s, const struct view *view,
                            const struct state *state)
{
    _cleanup_(buf_done) struct buf text = {0};
    bool running = false;
    add_freeze(s, state, &text);
    struct err open;
    if (breaker_check(state, WORK_OPTIMISE, s->now.wall, &open) < 0)
        buf_addf(&text, "%s%s", text.len > 0 ? "; " : "", open.msg);
    bool frozen = text.len > 0;
    FOR_EACH_PLAN (p, state) {
        if (frozen)
            break;
        if (plan_state_waits(p->state))
            buf_addf(&text, "%splan %s waits for an approval", text.len > 0 ? "; " : "",
                     p->body->id);
        else if (!plan_state_ended(p->state) && !add_obstacle(d, s, view, state, p, &text))
            running = true;
    }
    if (text.len == 0 && needs_get_stop_reason(d->needs) != NULL)
        buf_adds(&text, needs_get_stop_reason(d->needs));
    if (text.len == 0 && !running)
        add_policies(d, &text);
    if (text.data != NULL)
        text_cut(text.data, sizeof d->idle - 1); /* JSON refuses a part of a character */
    snprintf(d->idle, sizeof d->idle, "%s",
             (running && !frozen) || text.data == NULL ? "" : text.data);
}

void leader_explain(struct leader *d, const struct step *s, const struct view *view,
                    const struct state *state)
{
    if (s->now.mono < d->term->explain_at)
        return;
    d->term->explain_at = s->now.mono + LEADER_EXPLAIN_MS;
    driver_watch_for_stalls(d->driver, s, view, state);
    if (d->term->leads)
        explain_leading(d, s, view, state);
    else if (d->term->leader[0] != '\0')
        snprintf(d->idle, sizeof d->idle, "%.200s is the leader", d->term->leader);
    else
        snprintf(d->idle, sizeof d->idle, "no leader: the voters have no quorum");
}
