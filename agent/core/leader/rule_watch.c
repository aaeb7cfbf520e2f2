/* leader/rule_watch.c - checks whether the placement rules are satisfied, for skein rule list and
 * the status. The result does not depend on any policy. */
#include "agent/core/base/task.h"
#include "agent/core/leader/leader_priv.h"
#include "agent/core/model/fleet.h"
#include "agent/core/model/fleet_check.h"

#define RULES_MS 2000   /* minimum interval between checks; hosts sample VMs every 3 s */
#define PAUSE_FACTOR 20 /* the interval as a multiple of a check's duration; limits CPU use */

struct rule_check {
    struct leader *d;
    const struct view *view;
    const struct state *state;
    const struct step *step; /* valid only for the task's work */
    msec began;              /* mono */
};

const json_t *leader_get_rule_state(const struct leader *d, const char *rule)
{
    return json_object_get(d->rule_states, rule);
}

static int compute_states(void *input, struct buf *result, struct err *err _unused_)
{
    const struct rule_check *c = input;
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        fleet_build_for_rules(c->view, c->state, c->step);
    _cleanup_json_ json_t *states = fleet_rule_states(fleet);
    task_push_json(result, states != NULL ? states : json_null());
    return 0;
}

static void take_states(void *context, struct step *s, const struct err *err, struct buf *result)
{
    const struct rule_check *c = context;
    struct leader *d = c->d;
    if (err->code != ERR_OK || d->rules_at == 0) /* 0: a rule has changed meanwhile */
        return;
    json_decref(d->rule_states);
    d->rule_states = task_pop_json(result);
    d->rules_at = MAX(d->rules_at, c->began + PAUSE_FACTOR * (s->now.mono - c->began));
}

void leader_update_rule_states(struct leader *d, struct step *s, const struct view *view,
                               const struct state *state)
{
    Skein__Rule *const *rules;
    struct err unknown;
    if (jobs_is_open(&d->term->jobs, d->rules_job) || s->now.mono < d->rules_at ||
        rulebook_rules(state_rulebook(state), &rules) == 0 ||
        term_check_can_plan(d->term, s, view, state, &unknown) < 0)
        return;
    struct rule_check *c = xmalloc(sizeof *c);
    *c = (struct rule_check){d, view, state, s, s->now.mono};
    d->rules_at = s->now.mono + RULES_MS;
    d->rules_job = jobs_run_task(&d->term->jobs, s, TASK_ORDINARY, view_count_vms(view),
                                 compute_states, c, &(struct task){take_states, free, c});
}
