/* planning.c - creates the state of planning, and provides the arbiter with it. */
#include "agent/core/planning/planning.h"

#include "agent/core/planning/missed_night.h"

struct planning *planning_new(struct term *term)
{
    struct planning *planning = xcalloc(1, sizeof *planning);
    planning->term = term;
    planning->reservations = reservations_new();
    planning->start_order = start_order_new();
    planning->missed_night = missed_night_new();
    planning_evaluators_new(planning);
    return planning;
}

void planning_free(struct planning *planning)
{
    planning_evaluators_free(planning);
    reservations_free(planning->reservations);
    start_order_free(planning->start_order);
    missed_night_free(planning->missed_night);
    saturation_done(&planning->saturation);
    free(planning);
}

static bool is_changing(const void *term, const struct plan *p)
{
    return term_is_busy(term, p->body->id);
}

struct arbiter planning_get_arbiter(const struct planning *planning, const struct step *s,
                                    const struct view *view, const struct state *state)
{
    return (struct arbiter){.s = s,
                            .view = view,
                            .state = state,
                            .saturation = &planning->saturation,
                            .drain_policy = planning_get_drain_policy(planning),
                            .is_changing = is_changing,
                            .term = planning->term};
}
