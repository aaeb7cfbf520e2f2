#include "planner/core/solve.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/base/util.h"

const int *solve_block(const struct lower *l, int vm, int *ret_n)
{
    int b = l->block[vm];
    *ret_n = l->block_first[b + 1] - l->block_first[b];
    return &l->block_vms[l->block_first[b]];
}

/* Several VMs: make the moves, look, and take them back. */
static int64_t joint_delta(struct solve *x, const int *vms, int n, int host)
{
    struct state *s = x->s;
    const struct instance *in = s->in;
    int from = s->at[vms[0]];
    for (int i = 0; i < n; i++)
        if (in->fixed[vms[i]])
            return STATE_INFEASIBLE;
    if (in->closed[host] || state_broken_during(s, vms, n, host) >= 0)
        return STATE_INFEASIBLE;
    for (int i = 0; i < n; i++)
        if (!in->allowed(in->allowed_ctx, vms[i], host))
            return STATE_INFEASIBLE;
    int64_t before = s->cost;
    for (int i = 0; i < n; i++)
        state_move(s, vms[i], host);
    int64_t delta =
        state_rules_hold(s) && state_host_fits(s, host) ? s->cost - before : STATE_INFEASIBLE;
    for (int i = 0; i < n; i++)
        state_move(s, vms[i], from);
    s->evaluations += n;
    return delta;
}

int64_t solve_block_delta(struct solve *x, int vm, int host)
{
    int n;
    const int *vms = solve_block(x->l, vm, &n);
    if (x->s->at[vm] == host)
        return STATE_INFEASIBLE;
    if (n == 1)
        return x->l->in.fixed[vm] ? STATE_INFEASIBLE : state_delta(x->s, vm, host);
    return joint_delta(x, vms, n, host);
}

void solve_move_block(struct solve *x, int vm, int host)
{
    int n;
    const int *vms = solve_block(x->l, vm, &n);
    for (int i = 0; i < n; i++)
        state_move(x->s, vms[i], host);
}

/* ---- choosing a host ---- */

/* A policy scores about this many pairs in one search, and at least this many hosts for each VM. */
#define SCORED_PAIRS 20000
#define SCORED_LEAST 8
/* In a large fleet, a VM that has a destination stops looking for a better one after the policy has
 * rejected this many hosts. */
#define REJECTED_MAX 32

/* The size of a sample of suitable hosts. A fleet of less than twice this size is not sampled. */
#define SAMPLED_HOSTS 1024

/* Returns true if a rule can make a few hosts much better than all others. A sample would miss
 * them. */
static bool prefers_few_hosts(const struct solve *x, int vm)
{
    const struct state *s = x->s;
    const struct lower *l = x->l;
    for (int i = s->vm_set_first[vm]; i < s->vm_set_first[vm + 1]; i++)
        for (int k = s->set_rule_first[s->vm_set[i]]; k < s->set_rule_first[s->vm_set[i] + 1];
             k++) {
            const struct inst_rule *r =
                &s->in->rules[s->set_rule[k] < 0 ? ~s->set_rule[k] : s->set_rule[k]];
            if (r->kind != INST_APART || s->in->sets[r->set].scope != 0)
                return true;
        }
    return l->wish_rule_first[vm + 1] > l->wish_rule_first[vm];
}

struct host_scan solve_scan_hosts(const struct solve *x, int vm)
{
    int n = x->s->in->n_hosts;
    if (n < 2 * SAMPLED_HOSTS || prefers_few_hosts(x, vm))
        return (struct host_scan){.left = n, .enough = n};
    /* Each VM starts at another host, so that the moves spread over the whole fleet. */
    uint32_t first = (uint32_t)vm * 2654435761U % (uint32_t)n;
    return (struct host_scan){.next = (int)first, .left = n, .enough = SAMPLED_HOSTS};
}

struct choice {
    int host;
    int64_t rank, fill; /* the lowest is the best */
};

static int by_rank(const void *a, const void *b)
{
    const struct choice *x = a, *y = b;
    if (x->rank != y->rank)
        return x->rank < y->rank ? -1 : 1;
    return x->fill != y->fill ? (x->fill < y->fill ? -1 : 1) : x->host - y->host;
}

bool solve_policy_accepts(struct solve *x, int vm, int host)
{
    int n;
    const int *vms = solve_block(x->l, vm, &n);
    for (int i = 0; i < n && host != x->l->in.initial[vm]; i++) {
        const struct planner_verdict *v = verdicts_ask_now(x->l->verdicts, vms[i], host);
        if (v != NULL && v->reject)
            return false;
    }
    return true;
}

/* The hosts that rules and capacity allow, without the policy; the best one comes first. In a large
 * fleet one move hardly changes the imbalance, so the emptier host wins a tie. */
static int list_choices(struct solve *x, int vm, bool tight, struct host_scan *scan,
                        struct choice *ret)
{
    const struct instance *in = &x->l->in;
    int n = 0;
    x->l->verdicts->deferred = true;
    while (scan->left > 0 && n < scan->enough) {
        int h = solve_next_host(x, scan);
        bool leaves = x->p->exchange && h == in->initial[vm];
        int64_t delta = in->closed[h] || leaves ? STATE_INFEASIBLE : solve_block_delta(x, vm, h);
        if (delta == STATE_INFEASIBLE)
            continue;
        size_t at = (size_t)h * (size_t)in->n_resources + LOWER_MEMORY;
        struct choice c = {h, tight ? in->capacity[at] - x->s->use[at] : delta,
                           x->s->use[at] * 1000 / MAX(in->capacity[at], (int64_t)1)};
        ret[n++] = c;
        if (by_rank(&c, &ret[0]) < 0) {
            ret[n - 1] = ret[0];
            ret[0] = c;
        }
    }
    x->l->verdicts->deferred = false;
    return n;
}

static int hosts_to_score(const struct solve *x)
{
    int vms = 1;
    for (int i = 0; i < x->p->n_sources; i++)
        vms += x->l->m->hosts[x->p->sources[i]].n_vms;
    return MAX(SCORED_PAIRS / vms, SCORED_LEAST);
}

/* Restores the order of a binary min-heap below position i. */
static void sift_down(struct choice *heap, int n, int i)
{
    struct choice moved = heap[i];
    for (int child; (child = 2 * i + 1) < n; i = child) {
        if (child + 1 < n && by_rank(&heap[child + 1], &heap[child]) < 0)
            child++;
        if (by_rank(&moved, &heap[child]) < 0)
            break;
        heap[i] = heap[child];
    }
    heap[i] = moved;
}

/* Returns the i-th best of the n results of list_choices(), for i = 0, 1, 2 and so on. Usually only
 * the first few are needed, so the rest of the list becomes a heap instead of being sorted. */
static struct choice next_choice(struct choice *list, int n, int i)
{
    struct choice *heap = list + 1;
    int left = n - i;
    if (i == 0)
        return list[0];
    for (int k = left / 2 - 1; i == 1 && k >= 0; k--)
        sift_down(heap, left, k);
    struct choice best = heap[0];
    heap[0] = heap[left - 1];
    sift_down(heap, left - 1, 0);
    return best;
}

static int choose_in_sample(struct solve *x, int vm, bool tight, struct host_scan *scan)
{
    _cleanup_(freep) struct choice *list = xmalloc(((size_t)x->l->in.n_hosts + 1) * sizeof *list);
    struct choice best = {.host = MODEL_NONE, .rank = STATE_INFEASIBLE};
    int n = list_choices(x, vm, tight, scan, list);
    bool scores = x->p->judge != NULL && !x->p->judge_only_filters && !tight;
    verdicts_enter(x->l->verdicts, x->s->at);
    int rejections_left = x->l->in.n_hosts > LOWER_LARGE_FLEET_HOSTS ? REJECTED_MAX : n;
    for (int i = 0, wanted = scores ? hosts_to_score(x) : 1; i < n && wanted > 0; i++) {
        struct choice next = next_choice(list, n, i);
        if (!solve_policy_accepts(x, vm, next.host)) {
            if (best.host != MODEL_NONE && --rejections_left == 0)
                break;
            continue;
        }
        wanted--;
        if (scores)
            next.rank = solve_block_delta(x, vm, next.host);
        if (next.rank != STATE_INFEASIBLE && by_rank(&next, &best) < 0)
            best = next;
    }
    return best.host;
}

static int choose(struct solve *x, int vm, bool tight)
{
    struct host_scan scan = solve_scan_hosts(x, vm);
    int host = MODEL_NONE;
    while (host == MODEL_NONE && scan.left > 0)
        host = choose_in_sample(x, vm, tight, &scan);
    return host;
}

int solve_best_host(struct solve *x, int vm)
{
    return choose(x, vm, false);
}

int solve_tightest_host(struct solve *x, int vm)
{
    return choose(x, vm, true);
}

/* ---- bounds ---- */

bool solve_out_of_effort(struct solve *x)
{
    if (!x->stopped && x->p->stop != NULL && x->p->stop(x->p->stop_ctx))
        x->stopped = true;
    return x->stopped || x->s->evaluations >= x->effort;
}

int64_t solve_moves_left(const struct solve *x)
{
    if (x->p->max_moves == 0 || x->p->mode == PLANNER_MOVES)
        return INT64_MAX;
    return MAX(x->p->max_moves - x->moved_before - x->s->n_moved, (int64_t)0);
}

bool solve_may_move(const struct solve *x, int vm)
{
    int n;
    solve_block(x->l, vm, &n);
    if (x->s->at[vm] != x->l->in.initial[vm])
        n = 0;
    return n <= solve_moves_left(x);
}

enum fit_code solve_limit_code(struct solve *x)
{
    x->limited = true;
    return x->p->max_moves_code != FIT_OK ? x->p->max_moves_code : FIT_LIMIT;
}

void solve_refuse_limit(struct solve *x, int vm)
{
    struct fit_refusal why;
    fit_refuse(&why, solve_limit_code(x), "%s stays: the plan makes %" PRId64 " moves at most",
               vm_label(&x->l->m->vms[vm]), x->p->max_moves);
    if (why.code == FIT_LIMIT)
        fit_relax(&why, FIT_LIMIT, NULL, QUANTITY_UNKNOWN, NULL,
                  "raise the policy's max_moves, or the option --max-moves");
    solve_refuse(x, vm, MODEL_NONE, fit_code_name(why.code))->why = why;
}

/* ---- mode: exactly the moves asked for ---- */

static bool all_together(struct solve *x)
{
    struct state *s = x->s;
    const struct instance *in = s->in;
    for (int i = 0; i < x->p->n_moves; i++) {
        int vm = x->p->moves[i].vm, to = x->p->moves[i].to;
        if (in->initial[vm] < 0 || in->fixed[vm] || in->closed[to] || to == in->initial[vm] ||
            !in->allowed(in->allowed_ctx, vm, to))
            return false;
    }
    for (int i = 0; i < x->p->n_moves; i++)
        state_move(s, x->p->moves[i].vm, x->p->moves[i].to);
    bool fit = state_rules_hold(s);
    for (int i = 0; fit && i < x->p->n_moves; i++)
        fit = state_host_fits(s, x->p->moves[i].to);
    for (int i = 0; !fit && i < x->p->n_moves; i++)
        state_move(s, x->p->moves[i].vm, in->initial[x->p->moves[i].vm]);
    return fit;
}

static void refuse_move(struct solve *x, int vm, int to)
{
    char code[64];
    struct fit_refusal why;
    enum fit_code c = lower_explain(x->l, x->s, vm, to, code, &why);
    if (c == FIT_OK) {
        c = fit_refuse(&why, FIT_RULE_AFFINITY,
                       "%s can only migrate together with the VMs of its affinity rule",
                       vm_label(&x->l->m->vms[vm]));
        snprintf(code, sizeof code, "%s", fit_code_name(c));
    } else {
        lower_advise(x->l, x->s, vm, to, &why);
    }
    solve_refuse(x, vm, to, code)->why = why;
}

void solve_moves(struct solve *x)
{
    if (all_together(x))
        return;
    _cleanup_(freep) bool *done = xcalloc((size_t)x->p->n_moves + 1, sizeof *done);
    for (bool progress = true; progress;) {
        progress = false;
        for (int i = 0; i < x->p->n_moves; i++) {
            int vm = x->p->moves[i].vm, to = x->p->moves[i].to;
            if (done[i] || x->s->at[vm] < 0 || solve_block_delta(x, vm, to) == STATE_INFEASIBLE)
                continue;
            solve_move_block(x, vm, to);
            done[i] = progress = true;
        }
    }
    for (int i = 0; i < x->p->n_moves; i++)
        if (!done[i] && x->s->at[x->p->moves[i].vm] != x->p->moves[i].to)
            refuse_move(x, x->p->moves[i].vm, x->p->moves[i].to);
}
