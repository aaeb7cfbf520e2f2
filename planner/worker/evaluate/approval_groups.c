#include "planner/worker/evaluate/approval_groups.h"

#include "planner/core/power.h"
#include "planner/worker/evaluate/approval_rules.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "proto/base/sorted.h"
#include "proto/json_write.h"

/* Each attempt orders the migrations of a group again. The whole plan remains after that. */
#define ATTEMPTS_MAX 8

/* The actions of the whole plan that one group takes. */
struct part {
    const struct planner_result *whole;
    rule_set rules;
    bool *takes; /* [whole->n_actions] */
    struct rule_match match;
};

void approval_groups_prepare(struct evaluation *e)
{
    if (strcmp(e->policy.class, "drain") != 0 && !e->objective.is_emergency)
        return;
    e->approval_rules = approval_rules_new(e->model, e->policy.class);
    /* A wish never breaks a should rule, not even as a last resort. */
    if (e->approval_rules != NULL && e->wishes == NULL)
        e->avoids_delays = approval_rules_avoid_delays(e->approval_rules, e->model);
}

static int count_delayed(const struct approval_rules *rules, const struct planner_result *r)
{
    int n = 0;
    for (int i = 0; i < r->n_actions; i++)
        n += (approval_rules_of_action(rules, &r->actions[i]) & rules->delaying) != 0;
    return n;
}

bool approval_groups_delay_more(const struct evaluation *e, const struct planner_result *first,
                                const struct planner_result *second)
{
    const struct approval_rules *rules = e->approval_rules;
    return rules != NULL && count_delayed(rules, first) > count_delayed(rules, second);
}

/* ---- the groups ---- */

static bool has_migration(const struct planner_result *r)
{
    return FIND_BY_VALUE(r->actions, r->n_actions, type, PLAN_MIGRATE) != NULL;
}

/* The other migrations only make room. */
static bool leaves_source(const struct evaluation *e, const struct planner_action *a)
{
    return is_move(a) && e->is_source[e->model->vms[a->vm].host];
}

static int compare_counts(rule_set a, rule_set b)
{
    return __builtin_popcountll(a) - __builtin_popcountll(b);
}

/* A policy has only one plan that waits for approval, so the groups that need people come last. */
static int by_restrictions(const void *first, const void *second, void *context)
{
    const struct approval_rules *rules = context;
    rule_set a = *(const rule_set *)first, b = *(const rule_set *)second;
    const rule_set criteria[] = {rules->need_people, rules->closed, rules->delaying, UINT64_MAX};
    for (size_t i = 0; i < ARRAY_SIZE(criteria); i++) {
        int order = compare_counts(a & criteria[i], b & criteria[i]);
        if (order != 0)
            return order;
    }
    return (a > b) - (a < b);
}

/* Returns the distinct sets of rules of the plan's work, least restricted first. */
static rule_set *list_groups(const struct evaluation *e, size_t *ret_n)
{
    const struct planner_result *r = e->result;
    rule_set *groups = xcalloc((size_t)r->n_actions + 1, sizeof *groups);
    bool migrates = has_migration(r);
    size_t n = 0;
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++) {
        if (migrates && !leaves_source(e, a))
            continue;
        rule_set rules = approval_rules_of_action(e->approval_rules, a);
        if (!ARRAY_CONTAINS(groups, n, rules))
            groups[n++] = rules;
    }
    qsort_r(groups, n, sizeof *groups, by_restrictions, e->approval_rules);
    *ret_n = n;
    return groups;
}

static struct rule_match match_all(const struct approval_rules *rules,
                                   const struct planner_result *r)
{
    struct rule_match match = {0};
    for (int i = 0; i < r->n_actions; i++)
        match = approval_rules_add_action(rules, match, &r->actions[i]);
    return match;
}

static bool adds_rules(const struct approval_rules *rules, struct rule_match match, rule_set group)
{
    return (approval_rules_of_plan(rules, match) & ~rules->by_size & ~group) != 0;
}

/* Takes the action, unless it would bring another rule into the plan. */
static void take_if_covered(const struct evaluation *e, struct part *part, int i)
{
    struct rule_match match =
        approval_rules_add_action(e->approval_rules, part->match, &part->whole->actions[i]);
    if (adds_rules(e->approval_rules, match, part->rules))
        return;
    part->takes[i] = true;
    part->match = match;
}

static bool is_destination(const struct part *part, int host, bool is_taken)
{
    for (int i = 0; i < part->whole->n_actions; i++) {
        const struct planner_action *a = &part->whole->actions[i];
        if (is_move(a) && a->to == host && part->takes[i] == is_taken)
            return true;
    }
    return false;
}

static void select_actions(const struct evaluation *e, struct part *part)
{
    const struct planner_result *whole = part->whole;
    bool leaves_migrations = false;
    for (int i = 0; i < whole->n_actions; i++) {
        if (!is_move(&whole->actions[i]))
            continue;
        take_if_covered(e, part, i);
        leaves_migrations |= !part->takes[i];
    }
    for (int i = 0; i < whole->n_actions; i++) {
        const struct planner_action *a = &whole->actions[i];
        if (is_move(a))
            continue;
        /* A host that only other groups need stays in standby until their plans run. */
        if (a->type == PLAN_WAKE && is_destination(part, a->to, false) &&
            !is_destination(part, a->to, true))
            continue;
        /* Stopping a VM gains nothing before the other VMs have left. */
        if (a->vm != MODEL_NONE && leaves_migrations)
            continue;
        take_if_covered(e, part, i);
    }
}

/* Returns true if the part, or what it leaves, escapes a rule for large plans that selects it. */
static bool evades_size_rule(const struct approval_rules *rules, const struct part *part)
{
    struct rule_match halves[2] = {0};
    for (int i = 0; i < part->whole->n_actions; i++) {
        struct rule_match *half = &halves[part->takes[i]];
        *half = approval_rules_add_action(rules, *half, &part->whole->actions[i]);
    }
    rule_set required =
        approval_rules_of_plan(rules, match_all(rules, part->whole)) & rules->by_size;
    for (size_t i = 0; i < ARRAY_SIZE(halves); i++) {
        rule_set selecting = required & halves[i].tagged & halves[i].named;
        if ((selecting & ~approval_rules_of_plan(rules, halves[i])) != 0)
            return true;
    }
    return false;
}

/* ---- the plan of one group ---- */

static const struct planner_action *find_move(const struct planner_result *r, int vm)
{
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++)
        if (is_move(a) && a->vm == vm && !a->parking)
            return a;
    return NULL;
}

/* Orders these migrations into safe steps, as e->result. Returns 1 if the policy accepts them. */
static int plan_moves(struct evaluation *e, const struct part *part,
                      const struct planner_move *moves, int n, struct err *err)
{
    _cleanup_(freep) bool *candidate = xcalloc((size_t)e->model->n_vms + 1, sizeof *candidate);
    _cleanup_(freep) bool *wake = xcalloc((size_t)e->model->n_hosts + 1, sizeof *wake);
    for (int i = 0; i < n; i++)
        candidate[moves[i].vm] = true;
    for (int i = 0; i < part->whole->n_actions; i++)
        if (part->takes[i] && part->whole->actions[i].type == PLAN_WAKE)
            wake[part->whole->actions[i].to] = true;

    struct planner_problem p;
    evaluation_problem(e, &p);
    p.mode = PLANNER_MOVES;
    p.moves = moves;
    p.n_moves = n;
    p.candidate = candidate;
    p.wake = wake;
    /* The whole plan has met these terms, or has had to give them up. */
    p.should = PLANNER_SHOULD_AUTO;
    p.n_limits = e->n_firm_limits;
    p.no_return_ms = p.deadline_ms = 0;
    return evaluation_search_once(e, &p, err);
}

static int count_moves(const struct planner_result *r)
{
    int n = 0;
    for (int i = 0; i < r->n_actions; i++)
        n += is_move(&r->actions[i]) && !r->actions[i].parking;
    return n;
}

/* Prefers the destinations of the group's waiting plan, which a user may be reading. */
static int plan_migrations(struct evaluation *e, const struct part *part, struct err *err)
{
    const struct planner_result *whole = part->whole;
    _cleanup_(freep) struct planner_move *waiting = NULL;
    _cleanup_(freep) struct planner_move *moves = xcalloc((size_t)whole->n_actions, sizeof *moves);
    int n = 0, n_waiting = waiting_moves(e, &waiting), n_shared = 0;
    for (int i = 0; i < whole->n_actions; i++) {
        const struct planner_action *a = &whole->actions[i];
        if (!part->takes[i] || !is_move(a) || a->parking)
            continue;
        moves[n++] = (struct planner_move){a->vm, a->to};
        n_shared += FIND_BY_VALUE(waiting, n_waiting, vm, a->vm) != NULL;
    }
    if (n > 0 && n_shared == n && n_waiting == n) {
        int accepted = plan_moves(e, part, waiting, n, err);
        if (accepted < 0)
            return accepted;
        bool is_complete = accepted > 0 && count_moves(e->result) == n;
        if (is_complete &&
            !adds_rules(e->approval_rules, match_all(e->approval_rules, e->result), part->rules))
            return accepted;
    }
    return plan_moves(e, part, moves, n, err);
}

/* Drops the migrations that depend on another group. Returns false if no useful one remains. */
static bool drop_unplanned_moves(const struct evaluation *e, struct part *part)
{
    bool is_useful = !has_migration(part->whole), has_dropped = false;
    for (int i = 0; i < part->whole->n_actions; i++) {
        const struct planner_action *a = &part->whole->actions[i];
        if (!part->takes[i] || !is_move(a))
            continue;
        part->takes[i] = find_move(e->result, a->vm) != NULL;
        has_dropped |= !part->takes[i];
        is_useful |= part->takes[i] && leaves_source(e, a);
    }
    for (int i = 0; has_dropped && i < part->whole->n_actions; i++)
        if (!is_move(&part->whole->actions[i]) && part->whole->actions[i].vm != MODEL_NONE)
            part->takes[i] = false;
    return is_useful;
}

/* Adds the group's actions that follow the migrations: it stops VMs, and then empty hosts. */
static void add_final_steps(const struct evaluation *e, const struct part *part)
{
    struct planner_result *r = e->result;
    _cleanup_(freep) bool *standby = xcalloc((size_t)e->model->n_hosts + 1, sizeof *standby);
    int previous_step = -1;
    for (int i = 0; i < part->whole->n_actions; i++) {
        const struct planner_action *a = &part->whole->actions[i];
        if (part->takes[i] && a->type == PLAN_STANDBY)
            standby[a->to] = true;
        if (!part->takes[i] || is_move(a) || a->vm == MODEL_NONE)
            continue;
        r->n_steps += a->step != previous_step;
        previous_step = a->step;
        r->actions = xrealloc(r->actions, (size_t)r->n_actions + 1, sizeof *r->actions);
        r->actions[r->n_actions] = *a;
        r->actions[r->n_actions++].step = r->n_steps - 1;
    }
    power_add_emergency_standby(e->model, standby, r);
}

/* Sets e->result. Returns 1 if the group can have a plan of its own, and 0 if it cannot. */
static int plan_group(struct evaluation *e, const struct planner_result *whole, rule_set group,
                      struct err *err)
{
    const struct approval_rules *rules = e->approval_rules;
    _cleanup_(freep) bool *takes = xcalloc((size_t)whole->n_actions, sizeof *takes);
    struct part part = {.whole = whole, .rules = group, .takes = takes};
    select_actions(e, &part);
    if (part.match.n_actions == whole->n_actions || evades_size_rule(rules, &part))
        return 0;
    int accepted = plan_migrations(e, &part, err);
    if (accepted <= 0)
        return accepted;
    if (!drop_unplanned_moves(e, &part))
        return 0;
    add_final_steps(e, &part);

    /* The steps may differ from those of the whole plan, for example by a detour. */
    struct rule_match match = match_all(rules, e->result);
    rule_set required = approval_rules_of_plan(rules, match_all(rules, whole)) & rules->by_size;
    if ((required & match.tagged & match.named & ~approval_rules_of_plan(rules, match)) != 0)
        return 0;
    return match.n_actions > 0 && !adds_rules(rules, match, group) &&
           !evades_size_rule(rules, &part);
}

/* The explanations and the refusals are those of the search. */
static void take_explanations(struct planner_result *part, struct planner_result *whole)
{
    for (struct planner_action *a = part->actions; a < part->actions + part->n_actions; a++) {
        const struct planner_action *searched = is_move(a) ? find_move(whole, a->vm) : NULL;
        if (searched != NULL && searched->to == a->to)
            memcpy(a->reason, searched->reason, sizeof a->reason);
    }
    free(part->refusals);
    part->refusals = TAKE_PTR(whole->refusals);
    part->n_refusals = whole->n_refusals;
    whole->n_refusals = 0;
    part->effort = MAX(part->effort, whole->effort); /* a replay gives it to both searches */
    planner_result_reject_trial(part, whole);
}

static void describe_remaining_work(struct evaluation *e, const struct planner_result *whole)
{
    const struct approval_rules *rules = e->approval_rules;
    if (strcmp(e->policy.class, "drain") != 0)
        return;
    rule_set all = approval_rules_of_plan(rules, match_all(rules, whole));
    e->operation = evaluation_describe_operation(e, whole);
    json_put_flag(e->operation, "by_approval_rules", true);
    json_put_integer(e->operation, "wait_ms", approval_rules_get_wait(rules, all));
}

int approval_groups_keep_first(struct evaluation *e, struct err *err)
{
    if (e->approval_rules == NULL)
        return 0;
    size_t n_groups;
    _cleanup_(freep) rule_set *groups = list_groups(e, &n_groups);
    _cleanup_(planner_result_freep) struct planner_result *whole = TAKE_PTR(e->result);
    _cleanup_json_ json_t *approvals = json_deep_copy(e->approvals);
    for (size_t i = 0; i < MIN(n_groups, (size_t)ATTEMPTS_MAX); i++) {
        int rc = plan_group(e, whole, groups[i], err);
        if (rc < 0)
            return rc;
        if (rc == 0)
            continue;
        describe_remaining_work(e, whole);
        take_explanations(e->result, whole);
        return 0;
    }
    planner_result_free(e->result);
    e->result = TAKE_PTR(whole);
    json_array_clear(e->approvals);
    json_array_extend(e->approvals, approvals);
    return 0;
}

/* ---- previews ---- */

/* Returns true if only rules for large plans keep the groups together. */
static bool stays_whole(const struct evaluation *e)
{
    size_t n_groups;
    _cleanup_(freep) rule_set *groups = list_groups(e, &n_groups);
    for (size_t i = 0; i < n_groups; i++) {
        _cleanup_(freep) bool *takes = xcalloc((size_t)e->result->n_actions, sizeof *takes);
        struct part part = {.whole = e->result, .rules = groups[i], .takes = takes};
        select_actions(e, &part);
        if (part.match.n_actions < e->result->n_actions &&
            !evades_size_rule(e->approval_rules, &part))
            return false;
    }
    return true;
}

void approval_groups_put_cautions(json_t *preview, const struct evaluation *e)
{
    const struct approval_rules *rules = e->approval_rules;
    const struct planner_result *r = e->result;
    if (rules == NULL)
        return;
    rule_set applying = approval_rules_of_plan(rules, match_all(rules, r));
    rule_set for_all_vms = applying & (stays_whole(e) ? UINT64_MAX : rules->by_size);
    for (int i = 0; i < rules->n; i++) {
        rule_set rule = (rule_set)1 << i;
        if ((applying & rules->closed & rule) == 0)
            continue;
        _cleanup_json_ json_t *vms = json_array();
        for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++) {
            bool waits = ((for_all_vms | approval_rules_of_action(rules, a)) & rule) != 0;
            if (waits && a->vm != MODEL_NONE && !a->parking)
                json_array_append_new(vms, json_string(vm_label(&e->model->vms[a->vm])));
        }
        if (json_array_size(vms) == 0)
            continue;
        json_t *text = json_sprintf(
            "the migration waits for the time window of approval rule %s, which opens at %s",
            rules->rules[i].name, rules->rules[i].opens_at);
        json_array_append_new(json_put_array(preview, "cautions"),
                              json_pack("{s:o, s:O}", "text", text, "vms", vms));
    }
}
