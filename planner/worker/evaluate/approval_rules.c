#include "planner/worker/evaluate/approval_rules.h"

#include "proto/canon.h"
#include "proto/json_read.h"

/* Outweighs an ordinary should rule, because a time window can stay closed for days. */
#define AVOIDANCE_WEIGHT 2000

_Static_assert(GATES_MAX <= 64, "a rule_set has one bit for each rule");

static rule_set bit_of(int rule)
{
    return (rule_set)1 << rule;
}

/* ---- reading ---- */

typedef int index_finder(const struct model *m, const char *name);

/* Adds the rule to the sets of the listed VMs or hosts, or of all if there is no list. */
static void mark(const struct model *m, const json_t *list, index_finder *find, rule_set *sets,
                 int n_sets, rule_set rule)
{
    for (int i = 0; list == NULL && i < n_sets; i++)
        sets[i] |= rule;
    JSON_EACH (name, list) {
        int i = find(m, or_empty(json_string_value(name)));
        if (i != MODEL_NONE)
            sets[i] |= rule;
    }
}

static void add_rule(struct approval_rules *rules, const struct model *m, const json_t *doc)
{
    rule_set bit = bit_of(rules->n);
    struct approval_rule *rule = &rules->rules[rules->n++];
    *rule = (struct approval_rule){.name = text_of(doc, "name"),
                                   .opens_at = text_at(doc, "opens_at"),
                                   .wait_ms = json_integer_at_path(doc, "wait_ms"),
                                   .min_actions = (int)json_integer_at_path(doc, "min_actions")};
    if (rule->min_actions > 1)
        rules->by_size |= bit;
    if (json_at(doc, "vms") != NULL)
        rules->by_vm_tags |= bit;
    if (json_path_is_true(doc, "needs_people"))
        rules->need_people |= bit;
    if (rule->opens_at != NULL)
        rules->closed |= bit;
    if (rule->opens_at != NULL || json_path_is_true(doc, "delays"))
        rules->delaying |= bit;
    mark(m, json_at(doc, "vms"), model_find_vm, rules->of_vm, m->n_vms, bit);
    mark(m, json_at(doc, "tagged_hosts"), model_find_host, rules->of_host_tags, m->n_hosts, bit);
    mark(m, json_at(doc, "hosts"), model_find_host, rules->of_host_name, m->n_hosts, bit);
}

struct approval_rules *approval_rules_new(const struct model *m, const char *class)
{
    _cleanup_json_ json_t *state = json_loads(or_empty(m->decision_state_json), 0, NULL);
    json_t *list = json_object_get(json_object_get(state, "approval_rules"), class);
    if (json_array_size(list) == 0)
        return NULL;
    struct approval_rules *rules = xcalloc(1, sizeof *rules);
    rules->doc = json_incref(list);
    rules->of_vm = xcalloc((size_t)m->n_vms + 1, sizeof(rule_set));
    rules->of_host_tags = xcalloc((size_t)m->n_hosts + 1, sizeof(rule_set));
    rules->of_host_name = xcalloc((size_t)m->n_hosts + 1, sizeof(rule_set));
    JSON_EACH (doc, list)
        if (rules->n < GATES_MAX)
            add_rule(rules, m, doc);
    return rules;
}

void approval_rules_free(struct approval_rules *rules)
{
    if (rules == NULL)
        return;
    json_decref(rules->doc);
    free(rules->of_vm);
    free(rules->of_host_tags);
    free(rules->of_host_name);
    free(rules);
}

/* ---- matching ---- */

struct rule_match approval_rules_add_action(const struct approval_rules *rules,
                                            struct rule_match match,
                                            const struct planner_action *action)
{
    int from = action->from != MODEL_NONE ? action->from : action->to;
    rule_set of_vm = action->vm != MODEL_NONE ? rules->of_vm[action->vm] : ~rules->by_vm_tags;
    match.tagged |= of_vm & (rules->of_host_tags[from] | rules->of_host_tags[action->to]);
    match.named |= rules->of_host_name[from] | rules->of_host_name[action->to];
    match.n_actions++;
    return match;
}

rule_set approval_rules_of_plan(const struct approval_rules *rules, struct rule_match match)
{
    rule_set set = match.tagged & match.named;
    for (int i = 0; i < rules->n; i++)
        if (match.n_actions < rules->rules[i].min_actions)
            set &= ~bit_of(i);
    return set;
}

rule_set approval_rules_of_action(const struct approval_rules *rules,
                                  const struct planner_action *action)
{
    return approval_rules_of_plan(rules,
                                  approval_rules_add_action(rules, (struct rule_match){0}, action));
}

msec approval_rules_get_wait(const struct approval_rules *rules, rule_set set)
{
    msec wait = 0;
    for (int i = 0; i < rules->n; i++)
        if ((set & bit_of(i)) != 0)
            wait = MAX(wait, rules->rules[i].wait_ms);
    return wait;
}

/* ---- avoiding hosts ---- */

static bool selects_host(const struct approval_rules *rules, int rule, int host)
{
    return (rules->of_host_tags[host] & rules->of_host_name[host] & bit_of(rule)) != 0;
}

static struct model_rule make_avoidance(const struct approval_rules *rules, int i, struct model *m)
{
    _cleanup_(freep) char *name = xasprintf("%s (approval rule)", rules->rules[i].name);
    struct model_rule rule = {.name = arena_copy(&m->arena, name, strlen(name)),
                              .type = RULE_NOT_ON,
                              .weight = AVOIDANCE_WEIGHT,
                              .level = QUANTITY_UNKNOWN,
                              .vms = arena_array(&m->arena, (size_t)m->n_vms, sizeof(int)),
                              .hosts = arena_array(&m->arena, (size_t)m->n_hosts, sizeof(int)),
                              .minimum = QUANTITY_UNKNOWN,
                              .maximum = QUANTITY_UNKNOWN};
    for (int h = 0; h < m->n_hosts; h++)
        if (selects_host(rules, i, h))
            rule.hosts[rule.n_hosts++] = h;
    for (int v = 0; v < m->n_vms; v++) {
        int host = m->vms[v].host;
        /* A VM that leaves one of these hosts has to wait, wherever it goes. */
        if (host == MODEL_NONE || selects_host(rules, i, host))
            continue;
        if ((rules->of_vm[v] & bit_of(i)) != 0)
            rule.vms[rule.n_vms++] = v;
    }
    return rule;
}

bool approval_rules_avoid_delays(const struct approval_rules *rules, struct model *m)
{
    int n_before = m->n_rules;
    struct model_rule *all =
        arena_array(&m->arena, (size_t)m->n_rules + (size_t)rules->n, sizeof *all);
    for (int i = 0; i < m->n_rules; i++)
        all[i] = m->rules[i];
    m->rules = all;
    for (int i = 0; i < rules->n; i++) {
        if ((rules->delaying & ~rules->by_size & bit_of(i)) == 0)
            continue;
        struct model_rule rule = make_avoidance(rules, i, m);
        if (rule.n_hosts > 0 && rule.n_vms > 0)
            all[m->n_rules++] = rule;
    }
    return m->n_rules > n_before;
}
