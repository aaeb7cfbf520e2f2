/* evaluate/wake.c - makes a policy's plan to wake hosts for a placement or a rolling update. */
#include "planner/core/wake.h"
#include "planner/core/planner.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "proto/base/texts.h"

/* Returns "placement" or "roll" if this policy wakes hosts for that purpose, or else NULL. */
static const char *job_served(const struct policy *p)
{
    if (p->goal == PLANNER_CONSOLIDATE)
        return "placement";
    return strcmp(p->class, "drain") == 0 ? "roll" : NULL;
}

int evaluation_plan_wakeups(struct evaluation *e, struct err *err)
{
    const struct model *m = e->model;
    const char *job = job_served(&e->policy);
    if (!e->req->power || job == NULL ||
        (e->result->n_actions > 0 && e->policy.goal != PLANNER_CONSOLIDATE))
        return 0;
    _cleanup_(freep) bool *wake = xcalloc((size_t)m->n_hosts + 1, sizeof *wake);
    bool any = !e->triggered && m->limits.n_plus > 0 && wake_any_host_may_be_woken(m);
    for (int h = 0; h < m->n_hosts; h++) {
        wake[h] = m->hosts[h].state == HOST_STANDBY && text_is(m->hosts[h].needed_for, job);
        any = any || wake[h];
    }
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    const struct planner_problem p = {.model = m,
                                      .mode = PLANNER_MOVES,
                                      .now = e->now,
                                      .power = true,
                                      .wake = wake,
                                      .n_plus = QUANTITY_UNKNOWN,
                                      .seed = e->seed};
    int rc = any ? planner_run(&p, &r, err) : 0;
    if (r == NULL || r->n_actions == 0)
        return rc;
    e->triggered = true;
    sandbox_text(e->reason, sizeof e->reason, "%.200s", r->actions[0].reason);
    json_array_clear(e->approvals);
    planner_result_free(e->result);
    e->result = TAKE_PTR(r);
    return 0;
}
