/* needs.c - runs the producers and the queue. */
#include "agent/core/needs/needs.h"
#include "agent/core/needs/recover_priv.h"
#include "agent/core/needs/wake_duty.h"

struct needs *needs_new(struct planning *planning)
{
    const struct needs needs = {
        .term = planning->term, .planning = planning, .wave_obstacles = json_object()};
    return xmemdup(&needs, sizeof needs);
}

void needs_end_term(struct needs *needs)
{
    needs->recovery.is_planning = false;
    needs_forget_restart_advice(needs);
    wake_duty_free(needs);
    need_queue_clear(&needs->queue);
}

void needs_free(struct needs *needs)
{
    needs_end_term(needs);
    question_done(&needs->requests.q);
    json_decref(needs->recovery.waiting);
    json_decref(needs->recovery.waking);
    json_decref(needs->recovery.short_of_room);
    json_decref(needs->wave_obstacles);
    free(needs);
}

void needs_tick(struct needs *needs, struct step *s, const struct view *view,
                const struct state *state)
{
    size_t n_fresh, n_all;
    struct needs_pass pass = {.needs = needs, .s = s, .view = view, .state = state};
    if (task_should_yield(s))
        return;
    pass.has_fresh_data = term_time_known(needs->term, s) &&
                          term_data_fresh(needs->term, s, view, state, &n_fresh, &n_all);
    needs_state_restarts(&pass);
    wake_duty_state_needs(&pass);
    needs_state_policies(&pass);
    needs_state_requests(&pass);
    needs_state_returns(&pass);
    needs_state_site_waves(&pass);
    need_queue_serve(&needs->queue, needs->term, s, &pass);
    json_decref(pass.site_drains);
    if (!task_should_yield(s))
        recovery_ask_policies_ahead(needs, s, view, state);
}
