/* leader/idle.c - why nothing is happening, in one line. */
#include <stdio.h>

#include "agent/core/leader/leader_priv.h"
#include "agent/core/state/backoff.h"

static int check_slots(const struct leader *d, const struct plan *p, struct err *err)
{
    const struct plan_runs *runs = leader_find_plan_runs(d, p->body->id);
    for (size_t i = 0; runs != NULL && i < runs->body->n_moves; i++)
        if (runs->of_action[i] != NULL && runs->of_action[i]->limit != NULL)
            return err_set(err, ERR_UNAVAILABLE, "%s is held back by %s", runs->body->moves[i].vm,
                           runs->of_action[i]->limit);
    return 0;
}

void leader_find_obstacle(const struct leader *d, const struct step *s, const struct view *view,
                          const struct state *state, const struct plan *p, struct admission *ret)
{
    const struct arbiter a = leader_get_arbiter(d, s, view, state);
    admission_explain(&a, p, ret);
    if (ret->verdict != ADMISSION_GO)
        return;
    if (leader_hooks_hold(d, p, &ret->why) < 0)
        ret->code = "hook";
    else if (leader_validation_holds(d, p, &ret->why) < 0)
        ret->code = "validation";
    else if (check_slots(d, p, &ret->why) < 0)
        ret->code = "concurrency";
    if (ret->code != NULL)
        ret->verdict = ADMISSION_WAIT;
}

/* Adds why an approved plan waits, and returns false if the plan is at work instead. */
static bool add_obstacle(const struct leader *d, const struct step *s, const struct view *view,
                         const struct state *state, const struct plan *p, struct buf *text)
{
    struct admission obstacle;
    if (plan_count(p, SKEIN__ACTION_STATE__ACTION_RUNNING) > 0 ||
        plan_count(p, SKEIN__ACTION_STATE__ACTION_PERMITTED) > 0)
        return false;
    leader_find_obstacle(d, s, view, state, p, &obstacle);
    if (obstacle.verdict != ADMISSION_WAIT)
        return false;
    buf_addf(text, "%splan %s waits: %s", text->len > 0 ? "; " : "", p->body->id, obstacle.why.msg);
    return true;
}

/* A host reports UNKNOWN while it waits for a boot or follows a post-copy migration. That can take
 * much longer than LEADER_STALLED_MS, and the host applies its own time limits. */
static bool is_monitored_by_host(const struct step *s, const struct plan_item *item,
                                 const struct run *run)
{
    if (plan_item_state(item) != SKEIN__ACTION_STATE__ACTION_UNKNOWN || run == NULL)
        return false;
    return !run->lost && s->now.mono - run->answered < LEADER_SILENT_MS;
}

static bool is_at_work(const struct step *s, const struct plan *p, const struct plan_runs *runs)
{
    for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
        Skein__ActionState state = plan_item_state(item);
        bool has_just_ended =
            plan_action_ended(state) &&
            is_within(s->now.wall, (msec)item->report->ended_at_ms, LEADER_SEEN_MS);
        if (state == SKEIN__ACTION_STATE__ACTION_RUNNING || has_just_ended ||
            is_monitored_by_host(s, item, runs->of_action[item - p->items]))
            return true;
    }
    return false;
}

static void watch_for_stalls(struct leader *d, const struct step *s, const struct view *view,
                             const struct state *state)
{
    for (struct plan_runs *runs = d->runs; runs < d->runs + d->n_runs; runs++) {
        const struct plan *p = state_plan(state, runs->body->digest);
        struct admission obstacle = {0};
        bool is_idle = p != NULL && plan_state_running(p->state) && !is_at_work(s, p, runs);
        if (is_idle)
            leader_find_obstacle(d, s, view, state, p, &obstacle);
        if (!is_idle || obstacle.verdict == ADMISSION_WAIT)
            runs->active_at = s->now.mono;
        runs->is_stalled = s->now.mono - runs->active_at >= LEADER_STALLED_MS;
    }
}

static void add_policies(const struct leader *d, struct buf *text)
{
    for (size_t i = 0; i < d->n_evaluators; i++) {
        const struct evaluator *e = &d->evaluators[i];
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
    size_t fresh, all;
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
    if (text.len == 0 && !leader_time_known(d, s))
        buf_adds(&text, "the simulation's clock is not known yet");
    if (text.len == 0 && !leader_data_fresh(d, s, view, state, &fresh, &all))
        buf_addf(&text, "only %zu of %zu hosts have sent recent data", fresh, all);
    if (text.len == 0 && !running)
        add_policies(d, &text);
    snprintf(d->idle, sizeof d->idle, "%s",
             (running && !frozen) || text.data == NULL ? "" : text.data);
}

void leader_explain(struct leader *d, const struct step *s, const struct view *view,
                    const struct state *state)
{
    if (s->now.mono < d->explain_at)
        return;
    d->explain_at = s->now.mono + LEADER_EXPLAIN_MS;
    watch_for_stalls(d, s, view, state);
    if (d->leads)
        explain_leading(d, s, view, state);
    else if (d->leader[0] != '\0')
        snprintf(d->idle, sizeof d->idle, "%.200s is the leader", d->leader);
    else
        snprintf(d->idle, sizeof d->idle, "no leader: the voters have no quorum");
}
