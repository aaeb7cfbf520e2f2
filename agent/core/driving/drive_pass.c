#include "agent/core/driving/drive_pass.h"

/* The head of a queue ends after this many actions that have to wait. */
#define QUEUE_HEAD 16
/* The other actions are examined in one of this many passes, which is about every three seconds. */
#define ROTATION 32
/* Bounds the entries of one plan that the voters apply in one turn. */
#define PROPOSALS_MAX 32
/* An overloaded leader begins with few starts at a time, and slowly allows more. */
#define SLOW_COMMIT_MS 1000
#define OVERLOADED_STARTS 4
#define MS_PER_FURTHER_START 30000

static void increment(json_t *counts, const char *host)
{
    json_t *count = json_object_get(counts, host);
    if (count != NULL)
        json_integer_set(count, json_integer_value(count) + 1);
    else
        json_object_set_new_nocheck(counts, host, json_integer(1));
}

static void collect_live_actions(const struct drive *v)
{
    struct drive_pass *pass = v->pass;
    for (struct running_cursor at = {0}; state_next_running_item(v->state, &at);) {
        if (!plan_item_live(at.item))
            continue;
        ARRAY_APPEND(pass->live, pass->n_live, pass->cap_live,
                     (struct live_action){at.plan, at.item});
        if (at.item->move->type != PLAN_START)
            continue;
        increment(pass->starting, at.item->move->to);
        pass->n_unconfirmed_starts +=
            plan_item_state(at.item) == SKEIN__ACTION_STATE__ACTION_PERMITTED;
    }
}

static void collect_failed_actions(const struct drive *v, unsigned step)
{
    struct drive_pass *pass = v->pass;
    for (size_t i = 0; i < v->p->body->n_moves && v->p->items[i].move->step < step; i++) {
        Skein__ActionState state = plan_item_state(&v->p->items[i]);
        if (state != SKEIN__ACTION_STATE__ACTION_SUCCEEDED &&
            state != SKEIN__ACTION_STATE__ACTION_SKIPPED)
            ARRAY_APPEND(pass->failed, pass->n_failed, pass->cap_failed, &v->p->items[i]);
    }
}

/* Adds the leader's proposals from index `first` on to the counts. */
static void count_proposals(const struct drive *v, size_t first)
{
    for (size_t i = first; i < v->driver->term->n_proposals; i++) {
        const struct proposal *proposal = &v->driver->term->proposals[i];
        if (proposal->token != 0 && starts_with(proposal->key, v->p->body->id))
            v->pass->n_proposals++;
        if (proposal->starts_on[0] != '\0') {
            increment(v->pass->starting, proposal->starts_on);
            v->pass->n_unconfirmed_starts++;
        }
    }
}

size_t drive_pass_count_ends(const struct plan *p)
{
    unsigned step = plan_step(p);
    size_t n = 0;
    for (const struct plan_item *item = p->items; item < p->items + p->body->n_moves; item++) {
        Skein__ActionState state = plan_item_state(item);
        bool was_foreseen =
            state == SKEIN__ACTION_STATE__ACTION_SUCCEEDED && item->move->step == step;
        n += plan_action_ended(state) && !was_foreseen;
    }
    return n;
}

void drive_pass_note_expired_start(const struct drive *v)
{
    const struct term *term = v->driver->term;
    for (size_t i = 0; i < term->n_proposals; i++) {
        msec proposed_at = term->proposals[i].until - LEADER_PROPOSAL_MS;
        if (term->proposals[i].token != 0 && v->s->now.mono - proposed_at >= SLOW_COMMIT_MS)
            v->driver->overloaded_at = v->s->now.mono;
    }
}

static size_t get_start_limit(const struct drive *v)
{
    if (v->driver->overloaded_at == 0)
        return UNCONFIRMED_STARTS_MAX;
    msec calm = v->s->now.mono - v->driver->overloaded_at;
    return (size_t)MIN(OVERLOADED_STARTS + calm / MS_PER_FURTHER_START,
                       (msec)UNCONFIRMED_STARTS_MAX);
}

void drive_pass_begin(const struct drive *v, unsigned step)
{
    *v->pass = (struct drive_pass){.starting = json_object(), .waiting = json_object()};
    v->pass->arbiter = planning_get_arbiter(v->driver->planning, v->s, v->view, v->state);
    v->pass->priority = arbiter_get_priority(&v->pass->arbiter, v->p->body);
    admission_decide_plan(&v->pass->arbiter, v->p, &v->pass->admission);
    v->pass->unconfirmed_starts_max = get_start_limit(v);
    collect_live_actions(v);
    collect_failed_actions(v, step);
    v->pass->n_ended = drive_pass_count_ends(v->p);
    count_proposals(v, 0);
}

void drive_pass_done(struct drive_pass *pass)
{
    free(pass->live);
    free(pass->failed);
    json_decref(pass->starting);
    json_decref(pass->waiting);
}

static bool start_must_wait(const struct drive *v)
{
    return v->pass->n_unconfirmed_starts >= v->pass->unconfirmed_starts_max ||
           json_integer_value(json_object_get(v->pass->starting, v->i->move->to)) >=
               STARTS_PER_HOST;
}

static bool has_turn(const struct drive *v)
{
    if (v->pass->n_proposals >= PROPOSALS_MAX)
        return false;
    if (!work_is_urgent(work_kind_of(v->p->body)) &&
        !term_has_room_for_routine_entry(v->driver->term))
        return false;
    bool is_in_rotation = (uint64_t)(v->i - v->p->items) % ROTATION == v->driver->ticks % ROTATION;
    /* Examining a restart unpacks its definition, which is too costly for every pass. */
    if (v->i->move->type == PLAN_START && start_must_wait(v))
        return is_in_rotation;
    if (json_integer_value(json_object_get(v->pass->waiting, v->i->move->from)) < QUEUE_HEAD)
        return true;
    /* The answer to a validation expires sooner than the rotation returns to the action. */
    const struct plan_runs *runs = driver_find_plan_runs(v->driver, v->p->body->id);
    const struct run *run = runs != NULL ? runs->of_action[v->i - v->p->items] : NULL;
    return is_in_rotation || (run != NULL && run->is_ready);
}

void drive_pass_examine_pending(struct drive *v)
{
    size_t n_before = v->driver->term->n_proposals;
    if (!has_turn(v))
        return;
    v->run = driver_find_or_add_run(v->driver, v->s, v->p, v->i);
    driver_drive_pending(v);
    if (v->driver->term->n_proposals == n_before)
        increment(v->pass->waiting, v->i->move->from);
    count_proposals(v, n_before);
}
