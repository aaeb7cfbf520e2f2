/* state/roll.c - the roll: what people say of it, and the steps that a planner may take.
 *
 *   asked -> waiting -> draining -> working -> done      a host's stages
 *   asked -> skipped                                     it needs nothing
 *   draining -> waiting                                  whenever the roll is held up
 *   asked, waiting -> left out                           people have ordered something else of it
 *
 * A host is drained exactly while it is draining or working. So a roll that is paused, stopped or
 * cancelled leaves no host drained but those whose program may have begun. */
#include "agent/core/state/state_priv.h"
#include "proto/canon.h"

const Skein__Roll *state_roll(const struct state *st)
{
    return st->roll;
}

const struct roll_terms *state_roll_terms(const struct state *st)
{
    return &st->roll_terms;
}

int state_roll_goes(const struct state *st, msec wall, struct err *err)
{
    const struct roll_terms *t = &st->roll_terms;
    const Skein__Freeze *f = admin_freeze(st->admin, wall);
    if (st->roll->state != ROLL_STATE(RUNS))
        return err_set(err, ERR_CONFLICT, "the rolling update is %s",
                       roll_state_name(st->roll->state));
    if ((msec)st->roll->vote->expires_at_ms <= wall)
        return err_set(err, ERR_EXPIRED, "the rolling update's signature has expired");
    if (f != NULL)
        return err_set(err, ERR_UNAVAILABLE, "the cluster was frozen by %s", f->vote->person);
    if (!window_open(t->windows, t->n_windows, wall))
        return err_set(err, ERR_UNAVAILABLE,
                       "the current time is outside the rolling update's time windows");
    return 0;
}

bool state_roll_script_may_run(const struct state *st, const char *host)
{
    const Skein__RollHost *h = roll_host(st->roll, host);
    if (h != NULL && h->stage == ROLL_STAGE(WORKS))
        return !h->repeats; /* that is set only when the script has ended */
    const Skein__HostAdmin *order = admin_host(st->admin, host);
    return order != NULL && order->script_may_run;
}

static bool is_drained(Skein__RollStage stage)
{
    return stage == ROLL_STAGE(DRAINS) || stage == ROLL_STAGE(WORKS);
}

static void set_stage(struct state *st, Skein__RollHost *h, Skein__RollStage to, const char *reason)
{
    if (is_drained(to) && !is_drained(h->stage))
        admin_take(st->admin, h->host, st->roll->vote, st->roll->id,
                   roll_get_drain_fallbacks(&st->roll_terms), st->last.at);
    /* What a program has left half done takes no VMs before a person has looked at it. */
    bool unwell = h->stage == ROLL_STAGE(WORKS) && to == ROLL_STAGE(LEFT);
    if (is_drained(h->stage) && !is_drained(to) && !unwell)
        admin_give_back(st->admin, h->host, st->roll->id);
    if (unwell && !h->repeats && state_cluster_version(st) >= CLUSTER_VERSION_0_8)
        admin_note_unwatched_script(st->admin, h->host);
    if ((unwell || to == ROLL_STAGE(WORKS)) && state_cluster_version(st) >= CLUSTER_VERSION_0_8)
        admin_mark_failed_update(st->admin, h->host, unwell);
    h->stage = to;
    h->since_ms = MAX((uint64_t)st->last.at, h->since_ms + 1); /* answers are known by it */
    h->failed = h->repeats = 0;
    replace_copy(&h->reason, or_empty(reason));
}

static void set_state(struct state *st, Skein__RollState to, const char *reason)
{
    Skein__Roll *r = st->roll;
    r->state = to;
    r->changed_ms = (uint64_t)st->last.at;
    replace_copy(&r->reason, or_empty(reason));
    for (size_t i = 0; i < r->n_hosts && to != ROLL_STATE(RUNS); i++)
        if (r->hosts[i]->stage == ROLL_STAGE(DRAINS))
            set_stage(st, r->hosts[i], ROLL_STAGE(WAITS), "");
    if (to == ROLL_STATE(DONE) || to == ROLL_STATE(CANCELLED))
        state_drop_order(st, r->id);
}

static void end_if_over(struct state *st)
{
    if (roll_is_over(st->roll) && st->roll->state != ROLL_STATE(CANCELLED))
        set_state(st, ROLL_STATE(DONE), "");
}

/* ---- what people say ---- */

static Skein__RollHost *host_new(const char *name, msec at)
{
    Skein__RollHost h = SKEIN__ROLL_HOST__INIT;
    h.host = (char *)(uintptr_t)name;
    h.reason = (char *)"";
    h.has_stage = h.has_since_ms = h.has_failed = h.has_repeats = h.has_moves = 1;
    h.since_ms = (uint64_t)at;
    return CODEC_COPY(&h);
}

static int start(struct state *st, const struct trust_command *t, const struct roll_command *c,
                 const Skein__Vote *vote, struct err *err)
{
    struct gate_vote order;
    const json_t *hosts = json_object_get(t->command, "hosts");
    if (!roll_is_over(st->roll))
        return err_set(
            err, ERR_CONFLICT,
            "rolling update %s has not finished; try: skein roll show, skein roll cancel",
            st->roll->id);
    if (gate_command(t, &order, err) < 0 ||
        state_apply_order(st, &order, t->command, &vote->envelope, err) < 0)
        return -(int)err->code;
    Skein__Vote signed_ = *vote;
    Skein__Roll r = SKEIN__ROLL__INIT;
    CODEC_SET(&signed_, command, st->orders[st->n_orders - 1]->command);
    r.id = (char *)c->id;
    r.vote = &signed_;
    r.has_state = r.has_changed_ms = 1;
    skein__roll__free_unpacked(st->roll, NULL);
    st->roll = CODEC_COPY(&r);
    st->roll_terms = c->terms;
    st->roll->hosts = xcalloc(json_array_size(hosts), sizeof *st->roll->hosts);
    JSON_EACH (host, hosts)
        st->roll->hosts[st->roll->n_hosts++] = host_new(json_string_value(host), st->last.at);
    set_state(st, ROLL_STATE(RUNS), "");
    return 0;
}

static int resume(struct state *st, const struct roll_command *c, const Skein__Vote *vote,
                  const char *by, struct err *err)
{
    Skein__Roll *r = st->roll;
    if (r->state != ROLL_STATE(PAUSED) && r->state != ROLL_STATE(STOPPED))
        return err_set(err, ERR_CONFLICT, "rolling update %s is %s", r->id,
                       roll_state_name(r->state));
    if ((msec)r->vote->expires_at_ms <= st->last.at)
        return err_set(err, ERR_EXPIRED,
                       "the signature of rolling update %s has expired; run skein roll cancel, "
                       "then start a new rolling update",
                       r->id);
    for (size_t i = 0; i < r->n_hosts; i++) {
        Skein__RollHost *h = r->hosts[i];
        if (h->repeats && !c->skip) {
            skein__vote__free_unpacked(h->again, NULL);
            h->again = CODEC_COPY(vote);
        }
        if (h->failed)
            set_stage(st, h, c->skip ? ROLL_STAGE(LEFT) : h->stage, c->skip ? h->reason : "");
    }
    set_state(st, ROLL_STATE(RUNS), by);
    return 0;
}

/* A program that has begun is seen to its end. */
static void cancel(struct state *st, const char *by)
{
    for (size_t i = 0; i < st->roll->n_hosts; i++) {
        Skein__RollHost *h = st->roll->hosts[i];
        if (h->stage < ROLL_STAGE(WORKS) || h->failed)
            set_stage(st, h, ROLL_STAGE(LEFT), h->failed ? h->reason : by);
    }
    set_state(st, ROLL_STATE(CANCELLED), by);
}

static int steer(struct state *st, const struct roll_command *c, const Skein__Vote *vote,
                 struct err *err)
{
    static const char *const done[] = {
        [ROLL_PAUSE] = "paused", [ROLL_RESUME] = "resumed", [ROLL_CANCEL] = "cancelled"};
    const Skein__Roll *r = st->roll;
    _cleanup_(freep) char *by = xasprintf("%s by %s%s%s", done[c->verb], c->person,
                                          c->reason[0] != '\0' ? ": " : "", c->reason);
    if (r == NULL || strcmp(r->id, c->id) != 0)
        return err_set(err, ERR_NOT_FOUND, "rolling update %s does not exist; try: skein roll show",
                       c->id);
    if (c->verb == ROLL_RESUME)
        return resume(st, c, vote, by, err);
    if (roll_is_over(r) || (c->verb == ROLL_PAUSE && r->state != ROLL_STATE(RUNS)))
        return err_set(err, ERR_CONFLICT, "rolling update %s is %s", r->id,
                       roll_state_name(r->state));
    if (c->verb == ROLL_PAUSE)
        set_state(st, ROLL_STATE(PAUSED), by);
    else
        cancel(st, by);
    return 0;
}

int state_apply_roll(struct state *st, const struct trust_command *t, const Skein__EnvelopePut *put,
                     struct err *err)
{
    _cleanup_(freep) struct roll_command *c = xmalloc(sizeof *c);
    if (roll_read(t, c, err) < 0)
        return -(int)err->code;
    Skein__Vote vote =
        command_vote(roll_verb_name(c->verb), COMMAND_BY(c), &put->envelope, st->last.at);
    if ((c->verb == ROLL_START ? start(st, t, c, &vote, err) : steer(st, c, &vote, err)) < 0)
        return -(int)err->code;
    end_if_over(st);
    st->last.kind = STATE_ROLL;
    st->last.roll = c->verb;
    set_text(st->last.reason, sizeof st->last.reason, c->reason);
    return 0;
}

/* ---- what a planner does ---- */

static bool may_follow(Skein__RollStage from, Skein__RollStage to)
{
    if (to == ROLL_STAGE(LEFT))
        return from <= ROLL_STAGE(WAITS);
    if (to == ROLL_STAGE(SKIPPED))
        return from == ROLL_STAGE(ASKED);
    return (to == from + 1 && to <= ROLL_STAGE(DONE)) ||
           (from == ROLL_STAGE(DRAINS) && to == ROLL_STAGE(WAITS));
}

static int check_step(const struct state *st, const Skein__RollStep *step, struct err *err)
{
    const Skein__Roll *r = st->roll;
    if (roll_is_over(r) || step->roll == NULL || strcmp(step->roll, r->id) != 0)
        return err_set(err, ERR_STALE, "the rolling update has already finished");
    for (size_t i = 0; i < step->n_hosts; i++) {
        const Skein__RollHost *h = roll_host(r, step->hosts[i]);
        if (h == NULL || h->failed || h->stage >= ROLL_STAGE(DONE) ||
            (step->has_stage && !may_follow(h->stage, step->stage)))
            return err_set(err, ERR_STALE,
                           "rolling update %s: this step is out of sequence for host %s", r->id,
                           step->hosts[i]);
        if (step->stage == ROLL_STAGE(DRAINS) && admin_drains(st->admin, h->host))
            return err_set(err, ERR_CONFLICT, "host %s is already drained", h->host);
    }
    size_t busy = roll_count(r, ROLL_STAGE(DRAINS)) + roll_count(r, ROLL_STAGE(WORKS));
    if (step->stage == ROLL_STAGE(DRAINS) && busy + step->n_hosts > st->roll_terms.parallel)
        return err_set(err, ERR_LIMIT, "rolling update %s handles at most %u hosts at a time",
                       r->id, st->roll_terms.parallel);
    return is_drained(step->stage) ? state_roll_goes(st, st->last.at, err) : 0;
}

int state_apply_roll_step(struct state *st, const Skein__RollStep *step, struct err *err)
{
    _cleanup_(buf_done) struct buf names = {0};
    if (check_step(st, step, err) < 0)
        return -(int)err->code;
    if (!step->has_stage)
        set_state(st, ROLL_STATE(STOPPED), step->reason);
    for (size_t i = 0; i < step->n_hosts; i++) {
        Skein__RollHost *h = roll_host(st->roll, step->hosts[i]);
        set_stage(st, h, step->has_stage ? step->stage : h->stage, step->reason);
        h->failed = !step->has_stage;
        h->repeats = h->failed && step->repeats;
        buf_addf(&names, "%s%s", i > 0 ? ", " : "", h->host);
    }
    end_if_over(st);
    note_applied(st, STATE_ROLL_STEP, names.data, step->reason);
    st->last.stage = step->has_stage ? roll_stage_name(step->stage) : NULL;
    return 0;
}

void state_roll_moved(struct state *st, const struct plan_move *m)
{
    Skein__RollHost *h = roll_host(st->roll, m->from);
    if (h != NULL && is_drained(h->stage))
        h->moves++;
}

int state_roll_restore(struct state *st, const Skein__Roll *r, struct err *err)
{
    _cleanup_json_ json_t *command = NULL;
    if (r == NULL)
        return 0;
    const Skein__Vote *v = r->vote;
    bool whole = r->id != NULL && r->reason != NULL && v != NULL && v->has_command &&
                 v->person != NULL && v->key != NULL && v->reason != NULL && v->verdict != NULL;
    for (size_t i = 0; whole && i < r->n_hosts; i++)
        whole = r->hosts[i]->host != NULL && r->hosts[i]->reason != NULL;
    if (!whole)
        return err_set(err, ERR_INVALID, "the stored record of the rolling update is invalid");
    if (canon_parse((const char *)v->command.data, v->command.len, "roll", &command, err) < 0 ||
        roll_read_terms(command, &st->roll_terms, err) < 0)
        return -(int)err->code;
    st->roll = CODEC_COPY(r);
    return 0;
}
