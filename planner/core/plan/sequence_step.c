#include "planner/core/plan/sequence_step.h"

#include <string.h>

#include "planner/core/constraints/copy_rule.h"
#include "planner/core/constraints/disk_writes.h"
#include "planner/core/model/sites.h"
#include "planner/core/plan/applied.h"
#include "planner/core/plan/predict.h"
#include "planner/core/plan/tuning.h"
#include "planner/core/search/kinds.h"
#include "planner/core/search/state_parts.h"
#include "proto/base/util.h"

void step_init(struct step *t, struct lower *l, struct state *s, msec deadline_ms)
{
    size_t hosts = (size_t)s->in->n_hosts + 1, sets = (size_t)s->in->n_sets + 1;
    *t = (struct step){.l = l,
                       .s = s,
                       .deadline_ms = deadline_ms,
                       .arriving = xcalloc(hosts * (size_t)s->in->n_resources, sizeof(int64_t)),
                       .inflow = xcalloc(hosts, sizeof(int)),
                       .outflow = xcalloc(hosts, sizeof(int)),
                       .vms_in = xcalloc(hosts, sizeof(int)),
                       .vms_out = xcalloc(hosts, sizeof(int)),
                       .hosts = xcalloc(hosts, sizeof(int)),
                       .set_use = xcalloc(sets, sizeof(int)),
                       .sets = xcalloc(sets, sizeof(int))};
}

void step_done(struct step *t)
{
    void *const owned[] = {t->moves,   t->arriving, t->inflow,  t->outflow, t->vms_in,
                           t->vms_out, t->hosts,    t->set_use, t->sets,    t->entered};
    for (size_t i = 0; i < ARRAY_SIZE(owned); i++)
        free(owned[i]);
}

void step_clear(struct step *t, msec begins_ms)
{
    size_t n = (size_t)t->s->in->n_resources;
    for (int i = 0; i < t->n_hosts; i++) {
        int h = t->hosts[i];
        memset(&t->arriving[(size_t)h * n], 0, n * sizeof *t->arriving);
        t->inflow[h] = t->outflow[h] = t->vms_in[h] = t->vms_out[h] = 0;
    }
    for (int i = 0; i < t->n_sets; i++)
        t->set_use[t->sets[i]] = 0;
    t->n_hosts = t->n_sets = t->total = t->turns = 0;
    t->n_moves = t->n_entered = 0;
    t->alone = t->is_rolling = false;
    t->begins_ms = begins_ms;
}

/* ---- room ---- */

/* A link with a budget carries one migration at a time. */
static bool link_is_free(const struct step *t, int from, int to)
{
    const struct model_link *link = site_budgeted_link(t->l->m, from, to);
    for (size_t i = 0; link != NULL && i < t->n_moves; i++)
        if (site_budgeted_link(t->l->m, t->moves[i].from, t->moves[i].to) == link)
            return false;
    return true;
}

/* The leader lets the migrations of one step take turns on a link with a budget, so that it can
 * prepare one while another runs. A deadline is checked step by step, and needs separate steps. */
static bool takes_turns(const struct step *t, int from, int to)
{
    return t->deadline_ms == 0 && site_budgeted_link(t->l->m, from, to) != NULL;
}

static bool within_limits(const struct step *t, int from, int to)
{
    const struct model_limits *k = &t->l->m->limits;
    return t->total < k->total && t->inflow[to] < k->inflow_per_host &&
           t->outflow[from] < k->outflow_per_host;
}

/* Returns true if the move may join a step whose migrations queue for slots. A step gets the fewest
 * slots that any of its VMs allows, so only a small step may mix VMs that differ in this. */
static bool may_roll(const struct step *t, struct step_move m)
{
    int64_t slots = tuning_get_max_parallel_migrations(t->l->p, m.vm, m.from, m.to);
    for (size_t i = 0; t->n_moves >= TUNING_MIXED_STEP_MAX && i < TUNING_MIXED_STEP_MAX; i++) {
        const struct step_move *other = &t->moves[i];
        if (tuning_get_max_parallel_migrations(t->l->p, other->vm, other->from, other->to) != slots)
            return false;
    }
    return slots > 0;
}

/* Returns true if move m can share its step with `more` further VMs going from `from` to `to`. */
static bool may_share(const struct step *t, struct step_move m, int from, int to, int more)
{
    if (t->is_rolling || !within_limits(t, from, to))
        return may_roll(t, m);
    int out = t->vms_out[m.from] + (m.from == from ? more : 0);
    int in = t->vms_in[m.to] + (m.to == to ? more : 0);
    return (m.from != from && m.to != to) ||
           tuning_converges_on_shared_link(t->l->p, m.vm, m.from, m.to, MAX(out, in));
}

/* Returns true if block b may join the step, by the configured limits or else by predictions. */
static bool allows_one_more(const struct step *t, int b, int from, int to)
{
    int size = block_size(t->l, b);
    if (tuning_get_max_concurrency(t->l->p) == 0 || t->n_moves == 0)
        return within_limits(t, from, to);
    if (t->is_rolling && t->n_moves >= TUNING_STEP_MAX)
        return false;
    for (int i = 0; i < size; i++)
        if (!may_share(t, (struct step_move){block_members(t->l, b)[i], from, to}, from, to, size))
            return false;
    for (size_t i = 0; i < t->n_moves && !t->is_rolling; i++)
        if (!may_share(t, t->moves[i], from, to, size))
            return false;
    return true;
}

static bool has_room(const struct step *t, int b, int to)
{
    const struct instance *in = t->s->in;
    size_t n = (size_t)in->n_resources, base = (size_t)to * n;
    for (size_t r = 0; r < n; r++) {
        int64_t need = 0;
        for (int i = 0; i < block_size(t->l, b); i++) {
            int vm = block_members(t->l, b)[i];
            if (!in->resource[r].transient || in->initial[vm] != to)
                need += in->demand[(size_t)vm * n + r];
        }
        if (need > 0 && t->s->use[base + r] + t->s->held[base + r] + t->arriving[base + r] + need >
                            in->capacity[base + r])
            return false;
    }
    return true;
}

/* Do the host's NUMA nodes hold everything that has come, comes, and would come? The pair alone is
 * fit.h's matter. */
static bool nodes_have_room(const struct step *t, int b, int to)
{
    const struct lower *l = t->l;
    const struct model_host *h = &l->m->hosts[to];
    bool asks = false;
    for (int i = 0; i < block_size(l, b); i++)
        asks = asks || l->m->vms[block_members(l, b)[i]].numa_nodes > 0;
    if (!asks)
        return true;
    _cleanup_(freep) int64_t *left = xcalloc((size_t)h->n_numa + 1, sizeof *left);
    for (int i = 0; i < h->n_numa; i++)
        left[i] = h->numa[i].free_mib;
    bool fits = true;
    for (int k = 0; fits && k < l->n_numa_vms; k++) {
        int vm = l->numa_vms[k];
        bool comes = t->s->at[vm] == to || l->block[vm] == b;
        for (size_t i = 0; !comes && i < t->n_moves; i++)
            comes = t->moves[i].vm == vm && t->moves[i].to == to;
        if (comes && t->s->in->initial[vm] != to)
            fits = applied_take_nodes(&l->m->vms[vm], h, left);
    }
    return fits;
}

enum fit_code step_check_writes(const struct step *t, int b, int to, struct fit_refusal *ret)
{
    const struct lower *l = t->l;
    if (l->n_disk_kinds == 0 || !disk_writes_are_limited(l->p))
        return FIT_OK;
    int64_t mib = 0;
    for (int i = 0; i < block_size(l, b); i++)
        mib = sat_add(mib, disk_writes_get_mib(l->m, block_members(l, b)[i], to));
    if (mib == 0)
        return FIT_OK;
    for (int vm = 0; vm < l->in.n_vms; vm++)
        if (t->s->at[vm] == to && l->in.initial[vm] != to)
            mib = sat_add(mib, disk_writes_get_mib(l->m, vm, to));
    for (size_t i = 0; i < t->n_moves; i++)
        if (t->moves[i].to == to)
            mib = sat_add(mib, disk_writes_get_mib(l->m, t->moves[i].vm, to));
    return disk_writes_check(l->m, to, mib, ret);
}

/* ---- rules ---- */

static bool touches_alone(const struct step *t, int b, int from, int to)
{
    const struct state *s = t->s;
    if (s->n_alone_rules == 0)
        return false;
    if (s->alone_on[from] > 0 || s->alone_on[to] > 0)
        return true;
    for (int i = 0; i < block_size(t->l, b); i++) {
        int vm = block_members(t->l, b)[i];
        for (int k = s->vm_set_first[vm]; k < s->vm_set_first[vm + 1]; k++)
            for (int j = s->set_rule_first[s->vm_set[k]]; j < s->set_rule_first[s->vm_set[k] + 1];
                 j++)
                if (s->set_rule[j] >= 0 && kind_of(&s->in->rules[s->set_rule[j]])->of_hosts)
                    return true;
    }
    return false;
}

static bool is_entered(const struct step *t, int set, int domain)
{
    for (size_t i = 0; i < t->n_entered; i++)
        if (t->entered[i].set == set && t->entered[i].domain == domain)
            return true;
    return false;
}

/* All that come to a domain in this step find some of the set there, which was there before; or all
 * find none. */
static bool all_find(const struct step *t, int set, int domain, bool some)
{
    for (size_t i = 0; i < t->n_entered; i++)
        if (t->entered[i].set == set && (state_count(t->s, set, t->entered[i].domain) > 0) != some)
            return false;
    return (state_count(t->s, set, domain) > 0) == some;
}

/* May one more of a set go with those of it that go already? That it does not meet those who stay
 * is for the rules to say. */
static bool set_is_free(const struct step *t, int set, int to)
{
    const struct state *s = t->s;
    int domain = s->in->domain[s->in->sets[set].scope][to];
    for (int j = s->set_rule_first[set]; t->set_use[set] > 0 && j < s->set_rule_first[set + 1];
         j++) {
        if (s->in->rules[s->set_rule[j] < 0 ? ~s->set_rule[j] : s->set_rule[j]].kind ==
            INST_SEPARATE)
            continue; /* see partners_free() */
        enum kind_step may = s->set_rule[j] < 0 ? STEP_ONE : kind_step(s, s->set_rule[j]);
        if (may == STEP_ONE || (may != STEP_KNOWN && is_entered(t, set, domain)) ||
            (may != STEP_APART && !all_find(t, set, domain, may == STEP_KNOWN)))
            return false;
    }
    return true;
}

/* One move takes both sets of a depends-on rule. The groups of a separate rule move independently,
 * but not to the same domain. */
static bool partners_free(const struct step *t, int set, int to)
{
    const struct state *s = t->s;
    for (int j = s->set_rule_first[set]; j < s->set_rule_first[set + 1]; j++) {
        int rule = s->set_rule[j] < 0 ? ~s->set_rule[j] : s->set_rule[j];
        const struct inst_rule *r = &s->in->rules[rule];
        int domain = s->in->domain[s->in->sets[set].scope][to];
        if (r->kind == INST_SEPARATE && r->hard &&
            is_entered(t, set == r->set ? r->other : r->set, domain))
            return false;
        if (r->kind == INST_BESIDE && (t->set_use[r->set] > 0 || t->set_use[r->other] > 0))
            return false;
    }
    return true;
}

static bool sets_free(const struct step *t, int b, int to)
{
    const struct state *s = t->s;
    for (int i = 0; i < block_size(t->l, b); i++) {
        int vm = block_members(t->l, b)[i];
        for (int k = s->vm_set_first[vm]; k < s->vm_set_first[vm + 1]; k++)
            if (!set_is_free(t, s->vm_set[k], to) || !partners_free(t, s->vm_set[k], to))
                return false;
    }
    return true;
}

/* Would the VM come where another of the step comes that a hard rule keeps from it? */
static bool meets_another(const struct step *t, int vm, int to)
{
    const struct instance *in = t->s->in;
    for (const struct inst_rule *r = in->rules; r < in->rules + in->n_rules; r++) {
        const int *domain = in->domain[in->sets[r->set].scope];
        for (size_t i = 0; r->hard && kind_of(r)->both_ends && i < t->n_moves; i++) {
            int members = in_set(t->s, vm, r->set) + in_set(t->s, t->moves[i].vm, r->set);
            bool clash = members == (kind_of(r)->of_hosts ? 1 : 2);
            if (r->kind == INST_SEPARATE) /* one of each group */
                clash = members == 1 &&
                        (in_set(t->s, vm, r->other) || in_set(t->s, t->moves[i].vm, r->other));
            if (domain[t->moves[i].to] == domain[to] && clash)
                return true;
        }
    }
    return false;
}

/* Do the rules hold once it has moved? For one VM without touching the state. */
static bool rules_after(const struct step *t, int b, int to)
{
    struct state *s = t->s;
    const int *vms = block_members(t->l, b);
    int n = block_size(t->l, b);
    if (n == 1)
        return state_broken_rule(s, vms[0], to) < 0;
    int from = s->at[vms[0]];
    if (state_broken_during(s, vms, n, to) >= 0)
        return false;
    for (int i = 0; i < n; i++)
        state_move(s, vms[i], to);
    bool hold = state_rules_hold(s);
    for (int i = 0; i < n; i++)
        state_move(s, vms[i], from);
    return hold;
}

/* ---- time ---- */

static int64_t move_ms(const struct step *t, int vm, int from, int to, int out, int in)
{
    struct planner_action a = {.vm = vm, .from = from, .to = to};
    predict_action(t->l->p, copy_rule_allows_disk_copy(t->l->p, vm), out, in, &a);
    return a.estimate.ms;
}

/* The longest of the step's moves with `out` more VMs leaving `from`, and as many coming to `to`.
 */
static int64_t longest_with(const struct step *t, int from, int to, int more)
{
    int64_t longest = 0;
    for (size_t i = 0; i < t->n_moves; i++) {
        const struct step_move *m = &t->moves[i];
        int out = t->vms_out[m->from] + (m->from == from ? more : 0);
        int in = t->vms_in[m->to] + (m->to == to ? more : 0);
        longest = MAX(longest, move_ms(t, m->vm, m->from, m->to, out, in));
    }
    return longest;
}

int64_t step_duration(const struct step *t)
{
    return longest_with(t, -1, -1, 0);
}

static int64_t block_ms(const struct step *t, int b, int to, bool alone)
{
    int n = block_size(t->l, b), from = t->s->at[block_members(t->l, b)[0]];
    int out = n + (alone ? 0 : t->vms_out[from]), in = n + (alone ? 0 : t->vms_in[to]);
    int64_t longest = 0;
    for (int i = 0; i < n; i++)
        longest = MAX(longest, move_ms(t, block_members(t->l, b)[i], from, to, out, in));
    return longest;
}

bool step_in_time(const struct step *t, int b, int to)
{
    return t->deadline_ms == 0 || sat_add(t->begins_ms, block_ms(t, b, to, true)) <= t->deadline_ms;
}

/* Neither it nor those it shares a link with come too late. */
static bool all_in_time(const struct step *t, int b, int to)
{
    if (t->deadline_ms == 0)
        return true;
    int from = t->s->at[block_members(t->l, b)[0]];
    int64_t ms = MAX(block_ms(t, b, to, false), longest_with(t, from, to, block_size(t->l, b)));
    return sat_add(t->begins_ms, ms) <= t->deadline_ms;
}

/* ---- the whole ---- */

bool step_can_go(struct step *t, int b, int to)
{
    int from = t->s->at[block_members(t->l, b)[0]];
    bool has_place = (takes_turns(t, from, to) && !t->is_rolling) ||
                     (link_is_free(t, from, to) && allows_one_more(t, b, from, to));
    if (t->alone || !has_place || !has_room(t, b, to))
        return false;
    if (touches_alone(t, b, from, to) && t->total > 0)
        return false;
    return sets_free(t, b, to) && rules_after(t, b, to) && nodes_have_room(t, b, to) &&
           all_in_time(t, b, to) && step_check_writes(t, b, to, NULL) == FIT_OK;
}

bool step_can_go_tied(struct step *t, int b, int to)
{
    int from = t->s->at[block_members(t->l, b)[0]];
    for (int i = 0; i < block_size(t->l, b); i++)
        if (meets_another(t, block_members(t->l, b)[i], to))
            return false;
    return within_limits(t, from, to) && has_room(t, b, to) &&
           state_broken_during(t->s, block_members(t->l, b), block_size(t->l, b), to) < 0 &&
           nodes_have_room(t, b, to) && all_in_time(t, b, to) &&
           step_check_writes(t, b, to, NULL) == FIT_OK;
}

static void touch_host(struct step *t, int h)
{
    if (t->inflow[h] == 0 && t->outflow[h] == 0)
        t->hosts[t->n_hosts++] = h;
}

static void note_sets(struct step *t, int vm, int to)
{
    const struct state *s = t->s;
    for (int k = s->vm_set_first[vm]; k < s->vm_set_first[vm + 1]; k++) {
        int set = s->vm_set[k];
        if (t->set_use[set]++ == 0)
            t->sets[t->n_sets++] = set;
        ARRAY_APPEND(t->entered, t->n_entered, t->cap_entered,
                     (struct step_entry){set, s->in->domain[s->in->sets[set].scope][to]});
    }
}

void step_add(struct step *t, int b, int to)
{
    const struct instance *in = t->s->in;
    size_t n = (size_t)in->n_resources;
    int from = t->s->at[block_members(t->l, b)[0]], size = block_size(t->l, b);
    t->is_rolling = t->is_rolling || (!within_limits(t, from, to) && !takes_turns(t, from, to));
    touch_host(t, from);
    t->outflow[from]++;
    touch_host(t, to);
    t->inflow[to]++;
    t->vms_out[from] += size;
    t->vms_in[to] += size;
    t->total++;
    t->turns += takes_turns(t, from, to);
    t->alone = t->alone || touches_alone(t, b, from, to);
    for (int i = 0; i < size; i++) {
        int vm = block_members(t->l, b)[i];
        for (size_t r = 0; r < n; r++)
            t->arriving[(size_t)to * n + r] += in->demand[(size_t)vm * n + r];
        note_sets(t, vm, to);
        ARRAY_APPEND(t->moves, t->n_moves, t->cap_moves, (struct step_move){vm, from, to});
    }
}
