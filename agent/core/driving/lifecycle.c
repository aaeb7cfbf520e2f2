/* lifecycle.c - takes each plan from its approval to its end. */
#include "agent/core/driving/driver.h"
#include "agent/core/model/silent_moves.h"
#include "agent/core/state/later_plans.h"

struct driver *driver_new(struct planning *planning)
{
    const struct driver driver = {.term = planning->term,
                                  .planning = planning,
                                  .full_sources = json_object(),
                                  .full_links = json_object(),
                                  .full_destinations = json_object()};
    return xmemdup(&driver, sizeof driver);
}

void driver_free(struct driver *driver)
{
    driver_end_term(driver);
    free(driver->runs);
    free(driver->inquiries);
    free(driver->validations);
    json_decref(driver->full_sources);
    json_decref(driver->full_links);
    json_decref(driver->full_destinations);
    free(driver);
}

void driver_end_term(struct driver *driver)
{
    driver_runs_clear(driver);
    driver_validations_forget(driver, NULL);
    driver->n_inquiries = 0;
}

/* A later plan of the same policy that waits too: policies have one plan waiting at most. */
static const struct plan *find_successor(const struct state *state, const struct plan *p)
{
    struct plan *const *plans;
    size_t n = state_plans(state, &plans);
    for (size_t i = n; i-- > 0 && plans[i] != p;)
        if (plan_state_waits(plans[i]->state) && p->body->policy[0] != '\0' &&
            strcmp(plans[i]->body->policy, p->body->policy) == 0)
            return plans[i];
    return NULL;
}

/* A plan to empty hosts none of which is being emptied any more. */
static bool drain_taken_back(const struct driver *driver, const struct state *state,
                             const struct plan *p)
{
    if (!planning_is_drain_policy(driver->planning, p->body->policy))
        return false;
    for (size_t i = 0; i < p->body->n_moves; i++)
        if (admin_drains(state_admin(state), p->body->moves[i].from))
            return false;
    /* A plan that only wakes hosts is still needed while a rolling update is in progress. */
    return p->body->moves[p->body->n_moves - 1].type != PLAN_WAKE ||
           roll_is_over(state_roll(state));
}

/* Returns true for a plan that migrates VMs back to a restored host that no longer expects any, or
 * that is being drained again. The next restore then gets a new plan. */
static bool is_return_withdrawn(const struct state *state, const struct plan *p)
{
    if (work_kind_of(p->body) != WORK_RESTORE || p->put->n_origins == 0)
        return false;
    const struct admin *admin = state_admin(state);
    for (const struct plan_move *m = p->body->moves; m < p->body->moves + p->body->n_moves; m++)
        if (admin_orderer(admin, p->body, m) != NULL && !admin_drains(admin, m->to))
            return false;
    return true;
}

/* Approves a plan that a standing order or the approval of an earlier plan covers. */
static void use_order(struct driver *driver, struct step *s, const struct state *state,
                      const struct plan *p)
{
    struct err why;
    const Skein__Vote *order = state_order_for(state, p, s->now.wall, &why);
    const struct plan *earlier = state_find_plan_with_approval_for(state, p, s->now.wall);
    if ((order == NULL && earlier == NULL) || term_is_busy(driver->term, p->body->id))
        return;
    Skein__OrderUse use = SKEIN__ORDER_USE__INIT;
    use.plan = p->body->id;
    use.order = earlier != NULL ? earlier->body->digest : order->key;
    term_propose(driver->term, s, p->body->id, LEADER_ENTRY(ORDER_USE, order_use, &use));
}

static void tend_waiting(struct driver *driver, struct step *s, const struct view *view,
                         const struct state *state, const struct plan *p)
{
    const struct arbiter a = planning_get_arbiter(driver->planning, s, view, state);
    const struct plan *successor = find_successor(state, p);
    struct err why = {0};
    if (s->now.wall >= (msec)p->put->expires_at_ms) {
        term_change_plan(driver->term, s, p, SKEIN__PLAN_STATE__PLAN_EXPIRED,
                         "the plan was not approved in time");
        return;
    }
    if (drain_taken_back(driver, state, p))
        err_set(&why, ERR_STALE, "%s is not being drained any more", p->body->moves[0].from);
    else if (is_return_withdrawn(state, p))
        err_set(&why, ERR_STALE, "no VMs are to return to %s now", p->put->origins[0]->host);
    else if (silent_moves_is_return_obsolete(view, p, s->now.wall))
        err_set(&why, ERR_STALE, "the guest has answered, stopped or left");
    else if (successor != NULL)
        err_set(&why, ERR_STALE, "replaced by plan %s", successor->body->id);
    else if (proposal_check_waiting(&a, p, &why) == 0)
        use_order(driver, s, state, p);
    /* If an order is approving the plan, the plan takes over from the less urgent work. */
    if (term_is_busy(driver->term, p->body->id))
        return;
    if (why.code != ERR_OK || proposal_check_overtaken(&a, p, &why) < 0)
        term_change_plan(driver->term, s, p, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, why.msg);
}

static void tend_approved(struct driver *driver, struct step *s, const struct view *view,
                          const struct state *state, const struct plan *p)
{
    const struct arbiter a = planning_get_arbiter(driver->planning, s, view, state);
    struct admission admission;
    struct err err;
    admission_decide_plan(&a, p, &admission);
    if (admission.why.code == ERR_EXPIRED)
        term_change_plan(driver->term, s, p, SKEIN__PLAN_STATE__PLAN_EXPIRED, admission.why.msg);
    else if (admission.verdict == ADMISSION_CANCEL)
        term_change_plan(driver->term, s, p, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, admission.why.msg);
    else if (drain_taken_back(driver, state, p))
        term_change_plan(driver->term, s, p, SKEIN__PLAN_STATE__PLAN_SUPERSEDED,
                         "the drain was cancelled");
    else if (driver_hooks_vetoed(driver, p, &err) < 0)
        term_change_plan(driver->term, s, p, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, err.msg);
    else if (driver_hooks_told(driver, s, view, state, p) && admission.verdict == ADMISSION_GO)
        term_change_plan(driver->term, s, p, SKEIN__PLAN_STATE__PLAN_ONGOING, "");
}

static void tend(struct driver *driver, struct step *s, const struct view *view,
                 const struct state *state, const struct plan *p)
{
    struct err stopped;
    if (!plan_state_running(p->state) && admission_check_policy(state, p->body, &stopped) < 0)
        term_change_plan(driver->term, s, p, SKEIN__PLAN_STATE__PLAN_SUPERSEDED, stopped.msg);
    else if (plan_state_waits(p->state))
        tend_waiting(driver, s, view, state, p);
    else if (p->state == SKEIN__PLAN_STATE__PLAN_APPROVED)
        tend_approved(driver, s, view, state, p);
    else if (plan_state_running(p->state))
        driver_drive(driver, s, view, state, p);
}

/* The more urgent class first: it gets the VM that two plans want, and the places for moves at the
 * same time that become free. */
void driver_tend_plans(struct driver *driver, struct step *s, const struct view *view,
                       const struct state *state)
{
    const struct arbiter a = planning_get_arbiter(driver->planning, s, view, state);
    driver_runs_forget_ended(driver, state);
    driver_hooks_forget_ended(driver, state);
    driver_validations_forget(driver, state);
    driver->ticks++;
    driver->slot_priority = WORK_PRIORITY_LAST;
    json_object_clear(driver->full_sources);
    json_object_clear(driver->full_links);
    json_object_clear(driver->full_destinations);
    for (unsigned priority = WORK_PRIORITY_FIRST; priority <= WORK_PRIORITY_LAST; priority++)
        FOR_EACH_PLAN (p, state)
            if (!plan_state_ended(p->state) && arbiter_get_priority(&a, p->body) == priority)
                tend(driver, s, view, state, p);
    if (s->now.mono < driver->revisit_at)
        return;
    driver->revisit_at = s->now.mono + LEADER_REVISIT_MS;
    FOR_EACH_PLAN (p, state)
        driver_revisit(driver, s, view, state, p);
}

void driver_start_next_migration(struct driver *driver, struct step *s, const struct view *view,
                                 const struct state *state)
{
    struct plan *const *plans;
    const struct plan *waiting = NULL;
    size_t n_waiting = 0;
    for (size_t i = driver->term->leads ? state_plans(state, &plans) : 0; i-- > 0;)
        if (plans[i]->state == SKEIN__PLAN_STATE__PLAN_APPROVED ||
            plan_state_running(plans[i]->state)) {
            waiting = plans[i];
            n_waiting++;
        }
    /* If several plans wait, the regular tick assigns the migration slots by urgency. */
    if (n_waiting != 1 || plan_count(waiting, SKEIN__ACTION_STATE__ACTION_RUNNING) > 0 ||
        !plan_body_only_moves(waiting->body))
        return;
    driver->ticks++;
    tend(driver, s, view, state, waiting);
}
