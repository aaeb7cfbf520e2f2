#include "planner/core/refine/strides.h"

#include "planner/core/search/kinds.h"
#include "proto/base/util.h"

static bool may_return(const struct job *j, const struct unit *u)
{
    if (j->mode == PLANNER_MOVES || j->l->in.closed[u->home])
        return false;
    for (int i = 0; i < u->n; i++) {
        if (lower_place_rule(j->l, u->vms[i], u->home) != MODEL_NONE)
            return false;
        const struct planner_verdict *v = verdicts_ask(j->l->verdicts, u->vms[i], u->home);
        if (v != NULL && v->reject)
            return false;
    }
    return true;
}

/* Other VMs apart, and as far as it is quick to tell. */
static bool is_offered(struct strides *x, struct unit *u, int to)
{
    int at = job_at(x->step.s, u);
    if (x->target != NULL)
        return at != to && to == x->target[u->vms[0]];
    return at != to && (to == u->home || job_way(x->j, u)[to] != STATE_INFEASIBLE);
}

/* A unit that has moved before: may it move again? */
static bool may_go_on(const struct strides *x, const struct unit *u, int to)
{
    int at = job_at(x->step.s, u);
    return at == u->home || (sequence_may_go_on(x->j->l, u->block, at, to) &&
                             (to != u->home || may_return(x->j, u)));
}

/* ---- tied ---- */

static bool may_go_together(struct strides *x, const struct stride *t)
{
    bool may = true;
    for (int i = 0; may && i < t->n; i++) {
        may = step_can_go_tied(&x->step, t->unit[i]->block, t->to[i]);
        if (may)
            step_add(&x->step, t->unit[i]->block, t->to[i]);
    }
    step_clear(&x->step, 0);
    return may && may_go_on(x, t->unit[t->n - 1], t->to[t->n - 1]);
}

struct movers {
    int vm[STRIDE_MAX], from[STRIDE_MAX], to[STRIDE_MAX], n;
};

/* False: they are too many. */
static bool list_movers(const struct state *s, const struct stride *t, struct movers *ret)
{
    ret->n = 0;
    for (int i = 0; i < t->n; i++)
        for (int k = 0; k < t->unit[i]->n; k++, ret->n++) {
            if (ret->n == STRIDE_MAX)
                return false;
            ret->vm[ret->n] = t->unit[i]->vms[k];
            ret->from[ret->n] = job_at(s, t->unit[i]);
            ret->to[ret->n] = t->to[i];
        }
    return true;
}

static void let_arrive(struct state *s, const struct movers *m, unsigned bits)
{
    for (int i = 0; i < m->n; i++)
        state_move(s, m->vm[i], (bits >> i & 1) != 0 ? m->to[i] : m->from[i]);
}

/* With these arrived: is the rule worse, or are VMs that are to be together in more domains? */
static bool is_worse(struct state *s, const struct movers *m, unsigned bits, int rule)
{
    const struct inst_rule *r = &s->in->rules[rule];
    int domains = s->counts[r->set].distinct;
    let_arrive(s, m, bits);
    bool worse =
        s->violations[rule] > s->violations_before[rule] ||
        (r->kind == INST_TOGETHER && s->counts[r->set].distinct > MAX(domains, r->maximum));
    let_arrive(s, m, 0);
    return worse;
}

static bool concerns(const struct state *s, const struct movers *m, const struct inst_rule *r)
{
    for (int i = 0; i < m->n; i++)
        for (int k = s->vm_set_first[m->vm[i]]; k < s->vm_set_first[m->vm[i] + 1]; k++)
            if (s->vm_set[k] == r->set || s->vm_set[k] == r->other)
                return true;
    return false;
}

/* A hard rule that is worse after the moves; unless it ties, in whatever order they end. One that
 * does not tie comes first: no further move mends it. Or -1. */
static int broken_by(struct state *s, const struct movers *m)
{
    unsigned all = (1U << m->n) - 1;
    int broken = -1;
    for (int i = 0; i < s->in->n_rules; i++) {
        const struct inst_rule *r = &s->in->rules[i];
        if (!r->hard || kind_of(r)->both_ends || !concerns(s, m, r))
            continue;
        for (unsigned bits = 1; !kind_ties(r) && bits <= all; bits++)
            if (is_worse(s, m, bits, i))
                return i;
        broken = broken < 0 && kind_ties(r) && is_worse(s, m, all, i) ? i : broken;
    }
    return broken;
}

static void tie(struct strides *x, struct stride *t);

/* The VM goes along, to a domain that one of the others comes to. */
static void take_along(struct strides *x, struct stride *t, int vm, const int *domain)
{
    struct job *j = x->j;
    struct unit *u = j->unit_of[vm] >= 0 ? &j->units[j->unit_of[vm]] : NULL;
    for (int i = 0; i < t->n; i++)
        u = t->unit[i] == u ? NULL : u;
    for (int h = 0; u != NULL && h < j->l->in.n_hosts; h++) {
        bool follows = false;
        for (int i = 0; i < t->n; i++)
            follows = follows || domain[h] == domain[t->to[i]];
        if (!follows || !is_offered(x, u, h))
            continue;
        t->unit[t->n] = u;
        t->to[t->n++] = h;
        tie(x, t);
        t->n--;
    }
}

static void tie(struct strides *x, struct stride *t)
{
    const struct instance *in = &x->j->l->in;
    struct movers m;
    if (job_is_over(x->j, t->n) || !list_movers(x->step.s, t, &m) || !may_go_together(x, t))
        return;
    int rule = broken_by(x->step.s, &m);
    if (rule < 0 && t->n > 1)
        x->found(x->ctx, t);
    if (rule < 0 || t->n == STRIDE_MAX || !kind_ties(&in->rules[rule]))
        return;
    const struct inst_rule *r = &in->rules[rule];
    for (int k = 0; k <= kind_of(r)->two_sets; k++) {
        const struct inst_set *set = &in->sets[k == 0 ? r->set : r->other];
        for (int i = 0; i < set->n; i++)
            take_along(x, t, set->members[i], in->domain[set->scope]);
    }
}

static bool is_tied(const struct state *s, const struct unit *u)
{
    for (int i = 0; i < u->n; i++)
        for (int k = s->vm_set_first[u->vms[i]]; k < s->vm_set_first[u->vms[i] + 1]; k++)
            for (int at = s->set_rule_first[s->vm_set[k]]; at < s->set_rule_first[s->vm_set[k] + 1];
                 at++)
                if (kind_ties(
                        &s->in->rules[s->set_rule[at] < 0 ? ~s->set_rule[at] : s->set_rule[at]]))
                    return true;
    return false;
}

void strides_find(struct strides *x, struct unit *u)
{
    bool tied = is_tied(x->step.s, u);
    int first = x->target != NULL ? x->target[u->vms[0]] : 0;
    int end = x->target != NULL ? first + 1 : x->j->l->in.n_hosts;
    for (int h = first; h < end; h++) {
        struct stride t = {.unit = {u}, .to = {h}, .n = 1};
        if (!is_offered(x, u, h))
            continue;
        if (!step_can_go(&x->step, u->block, h)) {
            if (tied)
                tie(x, &t);
        } else if (may_go_on(x, u, h)) {
            x->found(x->ctx, &t);
        }
    }
}
