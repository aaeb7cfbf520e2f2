/* obstacles.c - finds what delays an approved plan, and detects stalled plans. */
#include "agent/core/driving/driver.h"

static int check_slots(const struct driver *driver, const struct plan *p, struct err *err)
{
    const struct plan_runs *runs = driver_find_plan_runs(driver, p->body->id);
    for (size_t i = 0; runs != NULL && i < runs->body->n_moves; i++)
        if (runs->of_action[i] != NULL && runs->of_action[i]->limit != NULL)
            return err_set(err, ERR_UNAVAILABLE, "%s is held back by %s", runs->body->moves[i].vm,
                           runs->of_action[i]->limit);
    return 0;
}

#define SOURCE_OBSTACLE "source"

static int check_sources(const struct driver *driver, const struct plan *p, struct err *err)
{
    const struct plan_runs *runs = driver_find_plan_runs(driver, p->body->id);
    for (size_t i = 0; runs != NULL && i < runs->body->n_moves; i++) {
        const struct run *run = runs->of_action[i];
        bool is_unstarted = plan_item_state(&p->items[i]) == SKEIN__ACTION_STATE__ACTION_PERMITTED;
        if (is_unstarted && run != NULL && run->err.code != ERR_OK)
            return err_set(err, ERR_UNAVAILABLE, "the action for %s has not started: %s",
                           runs->body->moves[i].vm, run->err.msg);
    }
    return 0;
}

void driver_find_obstacle(const struct driver *driver, const struct step *s,
                          const struct view *view, const struct state *state, const struct plan *p,
                          struct admission *ret)
{
    const struct arbiter a = planning_get_arbiter(driver->planning, s, view, state);
    admission_explain(&a, p, ret);
    if (ret->verdict != ADMISSION_GO)
        return;
    if (driver_hooks_hold(driver, p, &ret->why) < 0)
        ret->code = "hook";
    else if (check_sources(driver, p, &ret->why) < 0)
        ret->code = SOURCE_OBSTACLE;
    else if (check_slots(driver, p, &ret->why) < 0)
        ret->code = "concurrency";
    /* An action is not validated while it waits for a slot, so that verdict would be outdated. */
    else if (driver_validation_holds(driver, p, &ret->why) < 0)
        ret->code = "validation";
    if (ret->code != NULL)
        ret->verdict = ADMISSION_WAIT;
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

void driver_watch_for_stalls(struct driver *driver, const struct step *s, const struct view *view,
                             const struct state *state)
{
    for (struct plan_runs *runs = driver->runs; runs < driver->runs + driver->n_runs; runs++) {
        const struct plan *p = state_plan(state, runs->body->digest);
        struct admission obstacle = {0};
        bool is_idle = p != NULL && plan_state_running(p->state) && !is_at_work(s, p, runs);
        if (is_idle)
            driver_find_obstacle(driver, s, view, state, p, &obstacle);
        bool is_excused =
            obstacle.verdict == ADMISSION_WAIT && !text_is(obstacle.code, SOURCE_OBSTACLE);
        if (!is_idle || is_excused)
            runs->active_at = s->now.mono;
        runs->is_stalled = s->now.mono - runs->active_at >= LEADER_STALLED_MS;
    }
}
