#include "planner/worker/evaluate/decision.h"

#include "planner/worker/api/hooks_shared.h"
#include "planner/worker/evaluate/wishes.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

static enum decision_code judge_untriggered(const struct evaluation *e,
                                            const struct schedule_window *window)
{
    const struct wishes *wishes = e->wishes;
    /* The hooks allow and limits apply at any hour. */
    if (wishes != NULL && wishes->has_misplaced_vms)
        return DECISION_BLOCKED;
    if (!window->is_open)
        return DECISION_OUTSIDE_SCHEDULE;
    if (wishes == NULL || wishes->remark[0] == '\0')
        return DECISION_NOT_NEEDED;
    return wishes->has_too_small_gain ? DECISION_NO_GAIN : DECISION_BLOCKED;
}

static int count_refusals(const struct planner_result *r, enum fit_code code)
{
    int n = 0;
    for (int i = 0; i < r->n_refusals; i++)
        n += text_is(r->refusals[i].code, fit_code_name(code));
    return n;
}

/* The policy is triggered, but the search has found no action. */
static enum decision_code judge_empty_result(const struct evaluation *e)
{
    const struct planner_result *r = e->result;
    if (r->must_rules_hold && r->n_refusals == 0)
        return DECISION_NOT_NEEDED;
    if (e->allowance.left == 0)
        return DECISION_HOURLY_LIMIT;
    if (e->unguarded[0] != '\0')
        return DECISION_BLOCKED;
    /* The search was repeated without migrations, because they were not worth their cost. */
    if (e->none_moves)
        return DECISION_NO_GAIN;
    if (e->n_in_cooldown > 0 || count_refusals(r, FIT_COOLDOWN) > 0)
        return DECISION_COOLDOWN;
    if (count_refusals(r, FIT_NO_GAIN) < r->n_refusals)
        return DECISION_BLOCKED;
    /* These goals only seek an improvement. Any other goal states a need, which remains unmet. */
    if (e->objective.goal == PLANNER_BALANCE || e->objective.goal == PLANNER_CONSOLIDATE)
        return DECISION_NO_GAIN;
    return r->n_refusals > 0 ? DECISION_NO_GAIN : DECISION_BLOCKED;
}

static enum decision_code judge(const struct evaluation *e, const struct schedule_window *window)
{
    if (e->result->n_actions > 0)
        return DECISION_PROPOSED;
    if (e->decision != DECISION_UNKNOWN)
        return e->decision;
    if (!e->triggered)
        return judge_untriggered(e, window);
    return judge_empty_result(e);
}

static const char *find_purpose(const struct evaluation *e, const json_t *manifest)
{
    const char *declared = decision_find_purpose(manifest);
    /* Only a policy that may put hosts into standby asks which hosts must stay awake. */
    if (declared == NULL && e->kept_awake != NULL)
        return PURPOSE_POWER;
    return declared;
}

/* A policy without the hook `sources` names no host, although VMs may leave every host. */
static void add_sources(const struct evaluation *e, json_t *decision)
{
    if (e->wishes == NULL && !e->policy.has[HOOK_SOURCES])
        return;
    for (int i = 0; i < e->n_sources; i++)
        json_array_append_new(json_put_array(decision, "hosts"),
                              json_string(e->model->hosts[e->sources[i]].name));
}

static void add_window(const struct evaluation *e, const struct schedule_window *window,
                       json_t *decision)
{
    if (window->changes_in_s <= 0)
        return;
    msec changes_at = sat_mul(sat_add(e->now / 1000, window->changes_in_s), 1000);
    json_put_string(decision, window->is_open ? "window_ends_at" : "window_opens_at",
                    TIME_TEXT(changes_at));
}

json_t *evaluation_describe_decision(struct evaluation *e, const json_t *manifest)
{
    const struct schedule_window window = hooks_read_window(&e->hooks);
    const char *purpose = find_purpose(e, manifest);
    json_t *decision = json_pack("{s:s, s:s?}", "code", decision_code_to_string(judge(e, &window)),
                                 "purpose", purpose);
    if (e->triggered)
        json_object_set_new(decision, "trigger", clean_json(e->reason));
    /* Other policies take VMs from most hosts, and such a list would only enlarge the status. */
    if (e->triggered && text_is(purpose, PURPOSE_HEAT))
        add_sources(e, decision);
    add_window(e, &window, decision);
    if (text_is(purpose, PURPOSE_POWER) && json_path_is_true(manifest, "params.wake_all"))
        json_put_flag(decision, "wakes_all", true);
    return decision;
}
