#include "planner/worker/evaluate/awake_hosts.h"

#include "planner/core/awake.h"
#include "planner/core/constraints/lower.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"
#include "proto/json_write.h"

#define NOT_TRIGGERED "not triggered: "
#define NO_MOVES "; no moves: "

static bool has_standby_of(const struct planner_result *r, int host)
{
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++)
        if (a->type == PLAN_STANDBY && a->to == host)
            return true;
    return false;
}

static json_t *find_wish(const struct evaluation *e, int host)
{
    const json_t *wish = json_object_get(e->kept_awake, e->model->hosts[host].name);
    if (wish == NULL)
        return NULL;
    const char *policy = text_of(wish, "policy"), *why = text_of(wish, "reason");
    json_t *reason = awake_reason_new(AWAKE_KEPT_AWAKE, "policy %s keeps it awake%s%s", policy,
                                      why[0] != '\0' ? ": " : "", why);
    return awake_reason_advise(reason, "check that policy", SHELL("skein policy show %s", policy));
}

static json_t *find_refusal(const struct evaluation *e, int host)
{
    const struct planner_result *r = e->result;
    for (const struct planner_refusal *x = r->refusals; x < r->refusals + r->n_refusals; x++) {
        if (x->vm != MODEL_NONE && e->model->vms[x->vm].host == host)
            return awake_reason_from_refusal(AWAKE_VM_REFUSED, &e->model->vms[x->vm], &x->why);
        if (x->vm == MODEL_NONE && x->host == host)
            return awake_reason_from_refusal(AWAKE_DECLINED, NULL, &x->why);
    }
    return NULL;
}

/* Returns the policy's own words, without those that the worker has put before them. */
static const char *quote_policy(const struct evaluation *e)
{
    const char *text = e->result->n_actions > 0 ? e->reason : e->result->reason;
    const char *after_trigger = strstr(text, NO_MOVES);
    if (after_trigger != NULL && after_trigger[strlen(NO_MOVES)] != '\0')
        return after_trigger + strlen(NO_MOVES);
    return starts_with(text, NOT_TRIGGERED) ? text + strlen(NOT_TRIGGERED) : text;
}

static json_t *explain_by_policy(const struct evaluation *e, int host)
{
    const struct model_host *h = &e->model->hosts[host];
    const bool *awake = e->objective.awake;
    bool has_vms = host_sum_vm_memory_mib(e->model, h) > 0;
    bool was_offered = e->triggered && e->objective.goal == PLANNER_CONSOLIDATE &&
                       (awake == NULL || !awake[host]) && e->decision == DECISION_UNKNOWN;
    if (was_offered && has_vms && e->result->n_actions > 0 && e->result->after[host].vms == 0)
        return awake_reason_new(AWAKE_POSTPONED, "policy %s is about to empty it", e->policy.name);
    if (was_offered && has_vms && e->allowance.left == 0)
        return awake_reason_advise(
            awake_reason_new(AWAKE_HOURLY_LIMIT, "the migrations of this hour are used up"),
            "wait, or raise the setting limits.moves_per_hour", NULL);
    if (was_offered && !has_vms)
        return awake_reason_new(AWAKE_CAPACITY, "it is empty, but the N+%lld reserve needs it",
                                (long long)e->result->n_plus);
    json_t *reason =
        awake_reason_new(e->decision == DECISION_NO_DATA ? AWAKE_NO_DATA : AWAKE_DECLINED,
                         "policy %s leaves it on: %s", e->policy.name, quote_policy(e));
    return awake_reason_advise(reason, "check the policy's parameters",
                               SHELL("skein policy show %s", e->policy.name));
}

/* The causes that time alone does not remove go first, so that nobody waits in vain. */
static json_t *explain_host(const struct evaluation *e, int host)
{
    const struct model *m = e->model;
    if (has_standby_of(e->result, host))
        return awake_reason_new(AWAKE_POSTPONED, "policy %s is about to put it into standby",
                                e->policy.name);
    json_t *reason = find_wish(e, host);
    if (reason == NULL)
        reason = awake_find_obstacle(m, host);
    if (reason == NULL)
        reason = awake_find_lack_of_capacity(m, host, e->result->n_plus);
    if (reason == NULL)
        reason = awake_find_delay(m, host, e->now, e->policy.cooldown_ms);
    if (reason == NULL)
        reason = find_refusal(e, host);
    return reason != NULL ? reason : explain_by_policy(e, host);
}

json_t *evaluation_explain_awake_hosts(const struct evaluation *e)
{
    _cleanup_json_ json_t *by_message = json_object();
    json_t *reasons = json_array();
    for (int h = 0; h < e->model->n_hosts; h++) {
        if (e->model->hosts[h].state == HOST_STANDBY)
            continue;
        _cleanup_json_ json_t *reason = explain_host(e, h);
        /* Most hosts of a large cluster have the same reason. A command can name its host. */
        _cleanup_(freep) char *key =
            xasprintf("%s %s", text_of(reason, "message"), text_of(reason, "command"));
        if (json_object_get(by_message, key) == NULL) {
            json_object_set(by_message, key, reason);
            json_array_append(reasons, reason);
        }
        json_array_append_new(json_put_array(json_object_get(by_message, key), "hosts"),
                              json_string(e->model->hosts[h].name));
    }
    return reasons;
}
