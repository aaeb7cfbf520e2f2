#include "planner/core/plan/rule_changes.h"

#include "planner/core/constraints/survive.h"
#include "proto/base/util.h"

/* The snapshot as the search sees it, without a goal or a policy. */
struct placement {
    struct planner_problem problem;
    struct verdicts verdicts;
    struct lower *l;
    struct state *s;
};

static void placement_init(struct placement *p, const struct model *m)
{
    p->problem = (struct planner_problem){.model = m, .mode = PLANNER_MOVES, .now = m->taken_at};
    verdicts_init(&p->verdicts, &p->problem);
    p->l = lower_new(&p->problem, &p->verdicts);
    p->s = search_state_new(&p->l->in);
}

static void placement_done(struct placement *p)
{
    search_state_free(p->s);
    lower_free(p->l);
    verdicts_done(&p->verdicts);
}

/* Anti-affinity counts pairs, so that 2-2-2 is better than 4-1-1. */
static int64_t pairs_together(const struct state *s, int set)
{
    const struct inst_set *members = &s->in->sets[set];
    int64_t pairs = 0;
    for (int i = 0; i < members->n; i++)
        pairs += state_count(s, set, s->in->domain[members->scope][s->at[members->members[i]]]) - 1;
    return pairs;
}

static int64_t misplaced(const struct placement *p, int rule)
{
    const struct model *m = p->l->m;
    const struct model_rule *r = &m->rules[rule];
    int64_t n = 0;
    for (int i = 0; i < r->n_vms; i++) {
        int vm = r->vms[i], at = p->s->at[vm];
        if (at >= 0 && r->type == RULE_KEEP)
            n += at != m->vms[vm].host;
        else if (at >= 0 && rule_type_info(r->type)->needs == NEEDS_HOSTS)
            n += lower_rule_forbids(p->l, rule, at);
    }
    return n;
}

/* [rule of the model] how badly it is violated; to be freed. */
static int64_t *severities(const struct placement *p)
{
    const struct instance *in = &p->l->in;
    int64_t *all = xcalloc((size_t)p->l->m->n_rules, sizeof *all);
    for (int i = 0; i < p->l->m->n_rules; i++)
        all[i] = misplaced(p, i);
    for (int i = 0; i < in->n_rules; i++)
        if (in->rules[i].origin >= 0)
            all[in->rules[i].origin] = in->rules[i].kind == INST_APART
                                           ? pairs_together(p->s, in->rules[i].set)
                                           : p->s->violations[i];
    return all;
}

/* For run-on and not-on, a move between two allowed or two forbidden hosts changes nothing. */
static bool contributes(const struct placement *p, int rule, int vm)
{
    int from = p->l->in.initial[vm], to = p->s->at[vm];
    if (from == to || rule_type_info(p->l->m->rules[rule].type)->needs != NEEDS_HOSTS)
        return from != to;
    return lower_rule_forbids(p->l, rule, from) != lower_rule_forbids(p->l, rule, to);
}

static json_t *change_json(const struct placement *p, int rule, int64_t before, int64_t after)
{
    const struct model *m = p->l->m;
    const struct model_rule *r = &m->rules[rule];
    const char *worse = before == 0 ? "breaks" : "worsens";
    const char *better = after == 0 ? "repairs" : "improves";
    json_t *vms = json_array();
    for (int i = 0; i < r->n_vms; i++)
        if (contributes(p, rule, r->vms[i]))
            json_array_append_new(vms, json_string(vm_label(&m->vms[r->vms[i]])));
    return json_pack("{s:s, s:s, s:s, s:o}", "rule", r->name, "enforcement",
                     r->must ? "must" : "should", "effect", after > before ? worse : better, "vms",
                     vms);
}

json_t *rule_changes_json(const struct model *m, const struct planner_result *r)
{
    json_t *list = json_array();
    if (m->n_rules == 0 || r->n_actions == 0)
        return list;
    _cleanup_(placement_done) struct placement p;
    placement_init(&p, m);
    _cleanup_(freep) int64_t *before = severities(&p);
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++)
        if ((a->type == PLAN_MIGRATE || a->type == PLAN_START) && p.s->at[a->vm] >= 0 &&
            p.s->at[a->vm] != a->to)
            state_move(p.s, a->vm, a->to);
    _cleanup_(freep) int64_t *after = severities(&p);
    for (int i = 0; i < m->n_rules; i++)
        if (before[i] != after[i])
            json_array_append_new(list, change_json(&p, i, before[i], after[i]));
    return list;
}

int64_t rule_changes_n_plus(const struct model *m, const struct planner_result *r,
                            bool *ret_skips_tied)
{
    bool any_must = false;
    *ret_skips_tied = false;
    for (int i = 0; i < m->n_rules; i++)
        any_must |= m->rules[i].must;
    if (r->n_plus_kept == 0 || (!any_must && !survive_reserve_may_skip_unmovable_vms(m)))
        return r->n_plus_kept;
    _cleanup_(placement_done) struct placement p;
    placement_init(&p, m);
    int64_t kept = r->n_plus_kept;
    int64_t with_rules = any_must ? survive_most_with_rules(p.l, p.s, kept) : kept;
    if (with_rules < kept && with_rules < survive_most(p.l, p.s, kept))
        kept = with_rules;
    *ret_skips_tied = survive_reserve_skips_any_unmovable_vm(p.l, p.s, (int)MAX(kept, (int64_t)1));
    return kept;
}
