/* needs.c - runs the producers and the queue. */
#include "agent/core/needs/needs.h"
#include "agent/core/fleet/reports.h"
#include "agent/core/needs/drains.h"
#include "agent/core/needs/recover_priv.h"
#include "agent/core/needs/silent_guests.h"
#include "agent/core/needs/starts.h"
#include "agent/core/needs/stopped_vms.h"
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
    free(TAKE_PTR(needs->start_obstacle));
    json_decref(TAKE_PTR(needs->returns));
    needs_drain_forget(needs);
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

/* ---- stops of the planning ---- */

static int check_any_host_is_known(const struct needs_pass *pass, struct err *err)
{
    struct reports_census census = reports_count_hosts(pass->view, pass->state, pass->s);
    if (census.current > 0 || census.silent == 0)
        return 0;
    return err_set(err, ERR_UNAVAILABLE, "no host reports its VMs");
}

static void note_stop(struct planning_stop *stop, const struct err *why, msec now)
{
    bool continues = stop->why.code != ERR_OK && now - stop->seen < LEADER_STOPPED_MS;
    if (!continues)
        stop->since = now;
    stop->seen = now;
    stop->why = *why;
}

const char *needs_get_stop_reason(const struct needs *needs)
{
    return needs->term->leads && needs->stop.why.code != ERR_OK ? needs->stop.why.msg : NULL;
}

bool needs_planning_has_stopped(const struct needs *needs)
{
    return needs_get_stop_reason(needs) != NULL &&
           needs->stop.seen - needs->stop.since >= LEADER_STOPPED_MS;
}

/* ---- one tick ---- */

void needs_tick(struct needs *needs, struct step *s, const struct view *view,
                const struct state *state)
{
    struct needs_pass pass = {.needs = needs, .s = s, .view = view, .state = state};
    if (task_should_yield(s))
        return;
    struct err why = {0};
    pass.can_plan = term_check_can_plan(needs->term, s, view, state, &why) == 0;
    if (pass.can_plan)
        check_any_host_is_known(&pass, &why);
    note_stop(&needs->stop, &why, s->now.mono);
    needs_state_starts(&pass);
    wake_duty_state_needs(&pass);
    if (why.code == ERR_OK)
        needs_state_policies(&pass);
    needs_state_requests(&pass);
    needs_state_returns(&pass);
    needs_state_silent_guests(&pass);
    if (pass.can_plan)
        needs_release_stopped_vms(&pass);
    needs_state_site_waves(&pass);
    need_queue_serve(&needs->queue, needs->term, s, &pass);
    json_decref(pass.site_drains);
    if (!task_should_yield(s))
        recovery_ask_policies_ahead(needs, s, view, state);
}
