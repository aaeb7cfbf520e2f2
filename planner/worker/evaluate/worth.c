/* evaluate/worth.c - what holds for every policy that does not go over cooldowns: so many moves an
 * hour, and a plan that saves enough for what its moves cost. What is left out for it is said among
 * the plan's refusals. */
#include <math.h>
#include <stdio.h>

#include "planner/worker/evaluate/evaluate_priv.h"
#include "proto/canon.h"

milli evaluation_min_gain(const struct evaluation *e)
{
    if (e->wishes != NULL) /* only the policy knows what its moves gain */
        return 0;
    if (policy_overrides_holds(&e->policy) || e->objective.is_emergency)
        return 0;
    return MAX(e->policy.min_gain, e->model->limits.min_gain);
}

static bool has_moves(const struct evaluation *e)
{
    for (int i = 0; i < e->result->n_actions; i++)
        if (is_move(&e->result->actions[i]))
            return true;
    return false;
}

bool evaluation_is_worth(const struct evaluation *e)
{
    milli least = evaluation_min_gain(e);
    return least == 0 || sat_mul(e->saved, 1000) >= sat_mul(e->spent, least);
}

/* Times that the moves save what they cost. */
static double gain_of(const struct evaluation *e)
{
    return (double)e->saved / (double)MAX(e->spent, (int64_t)1);
}

/* "save 2.7 times their cost, but the policy requires at least 3.0" */
static void say_worth(const struct evaluation *e, const char *who, char *ret, size_t size)
{
    sandbox_text(ret, size,
                 "%.200s save %.1f times their cost, but the policy requires at least %.1f", who,
                 gain_of(e), (double)evaluation_min_gain(e) / 1000);
}

static void refuse_moves(struct evaluation *e)
{
    for (int i = 0; i < e->result->n_actions; i++) {
        const struct planner_action *x = &e->result->actions[i];
        struct pair p = {.vm = x->vm, .host = x->to, .verdict = {.reject = true}};
        if (!is_move(x))
            continue;
        snprintf(p.verdict.code, sizeof p.verdict.code, "%s", fit_code_name(FIT_NO_GAIN));
        say_worth(e, "the plan's moves would", p.verdict.message, sizeof p.verdict.message);
        evaluation_refuse(e, &p);
    }
}

/* Hosts may have to wake, or to sleep, whatever moves. */
static int plan_without_moves(struct evaluation *e, const char *why, struct err *err)
{
    e->none_moves = true;
    int rc = evaluation_search(e, err);
    if (rc == 0 && e->result->n_actions == 0)
        sandbox_text(e->result->reason, sizeof e->result->reason, "%s", why);
    for (int i = 0; rc == 0 && i < e->result->n_refusals; i++) {
        struct planner_refusal *r = &e->result->refusals[i];
        if (r->why.code == FIT_NO_HOST) /* its advice is to select VMs, which the policy did */
            fit_relax(&r->why, FIT_NO_HOST, NULL, QUANTITY_UNKNOWN, NULL, "%s", why);
    }
    return rc;
}

static int plan_within_bounds(struct evaluation *e, struct err *err)
{
    struct fit_refusal why;
    char text[FIT_TEXT_MAX];
    e->allowance = allowance_of(&e->policy, e->model, e->now);
    if (e->objective.is_emergency)
        e->allowance.left = INT64_MAX;
    if (e->allowance.left == 0) {
        allowance_say(&e->allowance, &e->policy, &why);
        return plan_without_moves(e, why.message, err);
    }
    if (e->unguarded[0] != '\0')
        return plan_without_moves(e, e->unguarded, err);
    int rc = evaluation_search(e, err);
    if (rc < 0 || !has_moves(e) || e->spent == 0) /* its weights may say that moves cost nothing */
        return rc;
    api_note(e->api, "gain", json_real(round(10 * gain_of(e)) / 10));
    if (evaluation_is_worth(e))
        return 0;
    refuse_moves(e);
    say_worth(e, "its moves would", text, sizeof text);
    return plan_without_moves(e, text, err);
}

/* ---- urgent hosts */

/* The relief that urgent sources still need after e->result. */
static int64_t urgent_need(const struct evaluation *e)
{
    int64_t sum = 0;
    for (int i = 0; i < e->n_sources; i++) {
        int h = e->sources[i];
        const struct planner_forecast *before = &e->result->before[h],
                                      *after = &e->result->after[h];
        if (!e->objective.urgent[h])
            continue;
        if (e->objective.goal == PLANNER_RELIEVE && e->host_relief != NULL)
            sum +=
                MAX(MAX(e->host_relief[h], (int64_t)0) - (before->load - after->load), (int64_t)0);
        for (int k = 0; e->objective.goal == PLANNER_DRAIN && k < e->model->hosts[h].n_vms; k++)
            sum += e->candidate[e->model->hosts[h].vms[k]];
        sum -= e->objective.goal == PLANNER_DRAIN ? before->vms - after->vms : 0;
    }
    return sum;
}

/* Returns a new array that says for each VM whether the search has found no host for it. */
static bool *mark_refused_vms(const struct model *m, const struct planner_result *result)
{
    bool *is_refused = xcalloc((size_t)m->n_vms + 1, sizeof *is_refused);
    for (int i = 0; i < result->n_refusals; i++) {
        const struct planner_refusal *r = &result->refusals[i];
        if (r->vm != MODEL_NONE && r->host == MODEL_NONE)
            is_refused[r->vm] = true;
    }
    return is_refused;
}

/* If a VM stays even without the comfort limits and no_return, those are not its obstacle. */
static void take_firm_refusals(const struct model *m, struct planner_result *kept,
                               const struct planner_result *relaxed)
{
    _cleanup_(freep) bool *stays = mark_refused_vms(m, kept);
    _cleanup_(freep) bool *stays_if_relaxed = mark_refused_vms(m, relaxed);
    const struct planner_result *results[] = {relaxed, kept};
    struct planner_refusal *merged =
        xcalloc((size_t)kept->n_refusals + (size_t)relaxed->n_refusals + 1, sizeof *merged);
    int n = 0;
    for (size_t k = 0; k < ARRAY_SIZE(results); k++)
        for (int i = 0; i < results[k]->n_refusals; i++) {
            const struct planner_refusal *r = &results[k]->refusals[i];
            bool stays_in_both = r->vm != MODEL_NONE && stays[r->vm] && stays_if_relaxed[r->vm];
            if (results[k] == (stays_in_both ? relaxed : kept))
                merged[n++] = *r;
        }
    free(kept->refusals);
    kept->refusals = merged;
    kept->n_refusals = n;
    if (kept->n_actions == 0 && relaxed->n_actions == 0) /* the reason quotes a refusal */
        memcpy(kept->reason, relaxed->reason, sizeof kept->reason);
}

/* Returns true if a VM leaves an urgent host only after its destination has woken. */
static bool urgent_vm_waits_for_wake(const struct evaluation *e)
{
    const struct planner_result *r = e->result;
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++)
        if (is_move(a) && e->objective.urgent[a->from] &&
            e->model->hosts[a->to].state == HOST_STANDBY)
            return true;
    return false;
}

/* A wake-up takes minutes and can fail. Other work can afford that to avoid ping-pong. */
static bool prefers_return_to_wake(const struct evaluation *e)
{
    if (!text_is(e->policy.class, "thermal") || e->emergency)
        return false;
    for (const struct model_vm *vm = e->model->vms; vm < e->model->vms + e->model->n_vms; vm++) {
        if (vm->previous_host == NULL || vm->host == MODEL_NONE || !e->objective.urgent[vm->host])
            continue;
        if (sat_sub(e->now, vm->last_move) < e->objective.no_return_s * 1000)
            return true;
    }
    return false;
}

/* What a search for the urgent sources leaves out, besides the hourly bound. */
enum concession {
    CONCEDE_NOTHING,
    CONCEDE_RETURNS,  /* no_return, to avoid a wake-up */
    CONCEDE_EMERGENCY /* no_return and the comfort limits */
};

/* Compares e->result with an earlier result, which has left the given need. */
static bool serves_better(const struct evaluation *e, enum concession concession, int64_t before)
{
    if (concession == CONCEDE_RETURNS && urgent_need(e) == before)
        return !urgent_vm_waits_for_wake(e);
    return urgent_need(e) < before;
}

/* Search for the urgent sources alone, without the hourly bound. The result replaces the earlier
 * one if it serves them better. Other sources wait for the next plan. */
static int plan_urgent(struct evaluation *e, enum concession concession, struct err *err)
{
    _cleanup_(freep) int64_t *need = xcalloc((size_t)e->model->n_hosts, sizeof *need);
    _cleanup_json_ json_t *approvals = json_deep_copy(e->approvals);
    int64_t before = urgent_need(e), *relief = e->host_relief;
    struct allowance allowance = e->allowance;
    bool limited = e->limited;
    for (int h = 0; relief != NULL && h < e->model->n_hosts; h++)
        need[h] = e->objective.urgent[h] ? relief[h] : 0;
    _cleanup_(planner_result_freep) struct planner_result *earlier = TAKE_PTR(e->result);
    e->host_relief = relief != NULL ? need : NULL;
    e->allowance.left = INT64_MAX;
    e->none_moves = false;
    e->emergency = concession == CONCEDE_EMERGENCY;
    e->allows_returns = concession == CONCEDE_RETURNS;
    for (int v = 0; v < e->model->n_vms; v++) {
        int host = e->model->vms[v].host;
        e->candidate[v] = e->candidate[v] && (e->objective.urgent[host] || !e->is_source[host]);
    }
    int rc = evaluation_search(e, err);
    e->host_relief = relief;
    if (rc < 0 || serves_better(e, concession, before))
        return rc;
    if (e->emergency)
        take_firm_refusals(e->model, earlier, e->result);
    planner_result_free(e->result);
    e->result = TAKE_PTR(earlier);
    json_array_clear(e->approvals);
    json_array_extend(e->approvals, approvals);
    e->allowance = allowance;
    e->limited = limited;
    e->emergency = e->allows_returns = false;
    return 0;
}

int evaluation_plan(struct evaluation *e, struct err *err)
{
    int rc = plan_within_bounds(e, err);
    if (rc < 0 || e->objective.urgent == NULL)
        return rc;
    if (urgent_need(e) > 0 && (e->none_moves || e->limited))
        rc = plan_urgent(e, CONCEDE_NOTHING, err);
    if (rc == 0 && urgent_need(e) > 0 &&
        (e->n_firm_limits < e->n_limits || e->objective.no_return_s > 0))
        rc = plan_urgent(e, CONCEDE_EMERGENCY, err);
    if (rc == 0 && urgent_vm_waits_for_wake(e) && prefers_return_to_wake(e))
        rc = plan_urgent(e, CONCEDE_RETURNS, err);
    return rc;
}
