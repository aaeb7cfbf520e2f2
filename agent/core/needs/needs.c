/* needs.c - the state of the producers. */
#include "agent/core/needs/needs.h"
#include "agent/core/needs/wake_duty.h"

struct needs *needs_new(struct planning *planning)
{
    const struct needs needs = {.term = planning->term, .planning = planning};
    return xmemdup(&needs, sizeof needs);
}

void needs_end_term(struct needs *needs)
{
    needs->recovery.is_planning = false;
    needs_forget_restart_advice(needs);
    wake_duty_free(needs);
}

void needs_free(struct needs *needs)
{
    needs_end_term(needs);
    question_done(&needs->requests.q);
    json_decref(needs->recovery.waiting);
    json_decref(needs->recovery.waking);
    json_decref(needs->recovery.short_of_room);
    free(needs);
}
