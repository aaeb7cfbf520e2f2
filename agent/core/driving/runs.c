/* driving/runs.c - the leader's records of the actions that it drives, indexed by plan and action.
 */
#include <stdio.h>

#include "agent/core/driving/driver.h"

struct plan_runs *driver_find_plan_runs(const struct driver *driver, const char *plan)
{
    return FIND_BY_TEXT(driver->runs, driver->n_runs, body->id, plan);
}

struct run *driver_find_run(struct driver *driver, const char *plan, const char *action)
{
    if (plan == NULL || action == NULL)
        return NULL;
    const struct plan_runs *runs = driver_find_plan_runs(driver, plan);
    const struct plan_move *move = runs != NULL ? plan_body_move(runs->body, action) : NULL;
    return move != NULL ? runs->of_action[move - runs->body->moves] : NULL;
}

struct run *driver_find_or_add_run(struct driver *driver, const struct step *s,
                                   const struct plan *p, const struct plan_item *item)
{
    struct plan_runs *runs = driver_find_plan_runs(driver, p->body->id);
    if (runs == NULL) {
        runs = ARRAY_APPEND(driver->runs, driver->n_runs, driver->cap_runs, (struct plan_runs){0});
        runs->body = plan_body_share(p->body);
        runs->active_at = s->now.mono;
        runs->sent_to = json_object();
        runs->of_action = xcalloc(p->body->n_moves, sizeof(struct run *));
    }
    struct run *r = runs->of_action[item - p->items];
    if (r != NULL)
        return r;
    r = xcalloc(1, sizeof *r);
    r->answered = s->now.mono;
    r->agreed = LEADER_UNDECIDED;
    snprintf(r->plan, sizeof r->plan, "%s", p->body->id);
    snprintf(r->action, sizeof r->action, "%s", item->move->id);
    runs->of_action[item - p->items] = r;
    return r;
}

static void run_free(struct run *r)
{
    if (r == NULL)
        return;
    skein__progress__free_unpacked(r->progress, NULL);
    free(r);
}

static void plan_runs_done(struct plan_runs *runs)
{
    for (size_t i = 0; i < runs->body->n_moves; i++)
        run_free(runs->of_action[i]);
    free(runs->of_action);
    json_decref(runs->sent_to);
    plan_body_free(runs->body);
}

void driver_runs_clear(struct driver *driver)
{
    for (size_t i = 0; i < driver->n_runs; i++)
        plan_runs_done(&driver->runs[i]);
    driver->n_runs = 0;
}

void driver_runs_forget_ended(struct driver *driver, const struct state *state)
{
    size_t kept = 0;
    for (size_t i = 0; i < driver->n_runs; i++) {
        struct plan_runs *runs = &driver->runs[i];
        const struct plan *p = state_plan(state, runs->body->digest);
        if (p == NULL || plan_state_ended(p->state)) {
            plan_runs_done(runs);
            continue;
        }
        for (size_t k = 0; k < p->body->n_moves; k++)
            if (runs->of_action[k] != NULL && plan_action_ended(plan_item_state(&p->items[k])))
                run_free(TAKE_PTR(runs->of_action[k]));
        driver->runs[kept++] = *runs;
    }
    driver->n_runs = kept;
}
