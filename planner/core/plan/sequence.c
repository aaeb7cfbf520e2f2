#include "planner/core/plan/sequence.h"

#include <stdio.h>
#include <string.h>

#include "planner/core/constraints/fit_defects.h"
#include "planner/core/constraints/survive.h"
#include "planner/core/plan/predict.h"
#include "planner/core/plan/sequence_step.h"
#include "planner/core/plan/tuning.h"
#include "proto/base/util.h"

struct worker {
    struct lower *l;
    struct state *s;
    const struct model_limits *limits;
    struct survive *survive; /* NULL: the loss of hosts is not asked about */
    int64_t n_plus;
    int *target;  /* [vm] */
    int *pending; /* blocks (their number), most urgent first */
    int n_pending;
    int *parked; /* [vm] times */
    struct step step;
    struct sequence *out;
};

static void add_block(struct worker *w, int b, int to, bool parking)
{
    struct sequence *q = w->out;
    int n = block_size(w->l, b);
    ARRAY_RESERVE(q->moves, q->cap_moves, (size_t)(q->n_moves + n));
    for (int i = 0; i < n; i++) {
        int vm = block_members(w->l, b)[i];
        q->moves[q->n_moves++] = (struct sequence_move){
            .vm = vm, .from = w->s->at[vm], .to = to, .step = q->n_steps, .parking = parking};
    }
    step_add(&w->step, b, to);
}

static void apply_step(struct worker *w)
{
    struct sequence *q = w->out;
    q->elapsed_ms = sat_add(q->elapsed_ms, step_duration(&w->step));
    for (size_t i = 0; i < w->step.n_moves; i++) {
        state_move(w->s, w->step.moves[i].vm, w->step.moves[i].to);
        q->moves[(size_t)q->n_moves - 1 - i].is_rolling = w->step.is_rolling;
    }
    state_ratchet(w->s);
    q->n_steps++;
    step_clear(&w->step, q->elapsed_ms);
}

static void undo_step(struct worker *w, int first, msec elapsed_ms)
{
    for (int i = w->out->n_moves - 1; i >= first; i--)
        state_move(w->s, w->out->moves[i].vm, w->out->moves[i].from);
    state_ratchet(w->s);
    w->out->n_moves = first;
    w->out->n_steps--;
    w->out->elapsed_ms = elapsed_ms;
    step_clear(&w->step, elapsed_ms);
}

/* ---- choosing ---- */

static void fill_step(struct worker *w)
{
    int64_t most = w->limits->total, concurrency = tuning_get_max_concurrency(w->l->p);
    if (concurrency > 0)
        most = MAX(most, (int64_t)TUNING_STEP_MAX);
    for (int i = 0; i < w->n_pending && w->step.total - w->step.turns < most; i++) {
        int b = w->pending[i], to = w->target[block_members(w->l, b)[0]];
        if (step_can_go(&w->step, b, to))
            add_block(w, b, to, false);
        else /* keep the step small, so that it does not delay the more urgent moves that wait */
            most = MAX(w->limits->total, concurrency);
    }
}

static void drop_arrived(struct worker *w)
{
    int n = 0;
    for (int i = 0; i < w->n_pending; i++) {
        int vm = block_members(w->l, w->pending[i])[0];
        if (w->s->at[vm] != w->target[vm])
            w->pending[n++] = w->pending[i];
    }
    w->n_pending = n;
}

bool sequence_may_go_on(const struct lower *l, int block, int from, int to)
{
    const struct model *m = l->m;
    for (int i = 0; i < block_size(l, block); i++) {
        int vm = block_members(l, block)[i];
        if (fit_has_local_disk(&m->vms[vm], &m->hosts[m->vms[vm].host]) ||
            fit_from(m, vm, from, to, false, NULL) != FIT_OK ||
            fit_defects_check(m, &m->vms[vm], from, to, NULL) != FIT_OK)
            return false;
    }
    return true;
}

/* May b stand on host on its way, and go on from there? */
static bool may_park(const struct worker *w, int b, int host)
{
    const struct instance *in = w->s->in;
    for (int i = 0; i < block_size(w->l, b); i++) {
        int vm = block_members(w->l, b)[i];
        if (host == in->initial[vm] || (in->closed != NULL && in->closed[host]) ||
            (in->allowed != NULL && !in->allowed(in->allowed_ctx, vm, host)))
            return false;
    }
    return sequence_may_go_on(w->l, b, host, w->target[block_members(w->l, b)[0]]);
}

/* Would b's leaving its host let a pending block in there? */
static bool someone_waits_for(struct worker *w, int b)
{
    int host = w->s->at[block_members(w->l, b)[0]];
    for (int i = 0; i < w->n_pending; i++)
        if (w->pending[i] != b && w->target[block_members(w->l, w->pending[i])[0]] == host)
            return true;
    return false;
}

/* Each VM parks at most once: the number of steps stays bounded. */
static bool park_one(struct worker *w)
{
    for (int i = w->n_pending - 1; i >= 0; i--) { /* least urgent, smallest first */
        int b = w->pending[i], vm = block_members(w->l, b)[0];
        if (w->parked[vm] > 0 || !someone_waits_for(w, b))
            continue;
        for (int h = 0; h < w->s->in->n_hosts; h++)
            if (h != w->s->at[vm] && h != w->target[vm] && may_park(w, b, h) &&
                step_can_go(&w->step, b, h)) {
                w->parked[vm]++;
                add_block(w, b, h, true);
                return true;
            }
    }
    return false;
}

/* After the step, with k hosts lost, the rest must hold their VMs. If not, the moves are tried one
 * by one, so that one bad move does not stop the others. */
static bool survivable(struct worker *w)
{
    return w->survive == NULL || survive_step(w->survive);
}

static void leave_out(struct worker *w, int b, const struct fit_refusal *why)
{
    struct sequence *q = w->out;
    for (int i = 0; i < block_size(w->l, b); i++) {
        int vm = block_members(w->l, b)[i];
        ARRAY_APPEND(q->left_out, q->n_left_out, q->cap_left_out,
                     (struct left_out){.vm = vm, .to = w->target[vm], .why = *why});
    }
}

/* One at a time; what endangers N+k alone is given up. */
static bool step_of_one(struct worker *w)
{
    for (int i = 0; i < w->n_pending; i++) {
        int b = w->pending[i], to = w->target[block_members(w->l, b)[0]];
        if (!step_can_go(&w->step, b, to))
            continue;
        int first = w->out->n_moves;
        msec elapsed_ms = w->out->elapsed_ms;
        add_block(w, b, to, false);
        apply_step(w);
        if (survivable(w))
            return true;
        undo_step(w, first, elapsed_ms);
        struct fit_refusal why;
        lower_refuse_n_plus(w->l, block_members(w->l, b)[0], to, w->n_plus, &why);
        leave_out(w, b, &why);
        memmove(&w->pending[i], &w->pending[i + 1],
                (size_t)(w->n_pending - i - 1) * sizeof *w->pending);
        w->n_pending--;
        i--;
    }
    return false;
}

static bool advance(struct worker *w)
{
    int first = w->out->n_moves;
    msec elapsed_ms = w->out->elapsed_ms;
    fill_step(w);
    if (w->step.total == 0 && !park_one(w))
        return false;
    apply_step(w);
    if (survivable(w))
        return true;
    undo_step(w, first, elapsed_ms);
    return step_of_one(w);
}

/* ---- what is left out ---- */

/* In the end there is room for it, and no rule against it: what is in its way now is only told. */
static void refuse_order(struct fit_refusal *why, enum fit_code now, const char *name,
                         const char *host)
{
    struct fit_refusal first = *why;
    fit_refuse(why, FIT_NO_ORDER,
               "%s cannot move to %s, because no order of the migrations is safe%s%.150s", name,
               host, now != FIT_OK ? ": " : "", now != FIT_OK ? first.message : "");
    if (now == FIT_OK)
        return;
    first.code = FIT_NO_ORDER;
    memcpy(first.message, why->message, sizeof first.message);
    *why = first;
}

static void refuse_deadline(const struct worker *w, int vm, int to, struct fit_refusal *why)
{
    const struct planner_problem *p = w->l->p;
    const struct model *m = w->l->m;
    const char *name = vm_label(&m->vms[vm]), *host = m->hosts[to].name;
    if (p->how == NULL || p->how->deadline_s == 0) {
        fit_refuse(why, FIT_DEADLINE,
                   "the migration of %s to %s would not finish before the deadline", name, host);
        return;
    }
    struct migration_choice how;
    struct planner_estimate estimate;
    predict_move(m, vm, m->vms[vm].home, to, p->copy_storage, 1, 1, &how, &estimate);
    predict_as_asked(m, vm, m->vms[vm].home, to, p->how, &how, &estimate);
    fit_refuse(why, FIT_DEADLINE,
               "the migration of %s to %s would not finish before the deadline of %u s: by itself "
               "it needs about %lld s",
               name, host, p->how->deadline_s, (long long)(estimate.ms / 1000 + 1));
    fit_relax(why, FIT_DEADLINE, NULL, QUANTITY_UNKNOWN, NULL, "raise or omit --deadline");
}

static void explain_left_out(struct worker *w, int b)
{
    struct fit_refusal why;
    int vm = block_members(w->l, b)[0], to = w->target[vm];
    const char *name = vm_label(&w->l->m->vms[vm]), *host = w->l->m->hosts[to].name;
    char code[64];
    enum fit_code c = lower_explain(w->l, w->s, vm, to, code, &why);
    const struct model_limits *k = w->limits;
    if (k->total <= 0 || k->inflow_per_host <= 0 || k->outflow_per_host <= 0)
        fit_refuse(&why, FIT_LIMIT,
                   "%s cannot move, because a concurrency limit is set to 0 migrations", name);
    else if (!step_in_time(&w->step, b, to))
        refuse_deadline(w, vm, to, &why);
    else if (step_check_writes(&w->step, b, to, NULL) != FIT_OK)
        step_check_writes(&w->step, b, to, &why);
    else if (c == FIT_OK && w->l->m->vms[vm].numa_nodes > 0)
        fit_refuse(&why, FIT_NUMA,
                   "the NUMA nodes of %s cannot hold %s together with the other incoming VMs", host,
                   name);
    else
        refuse_order(&why, c, name, host);
    leave_out(w, b, &why);
}

/* ---- the beginning ---- */

struct urgency {
    int block;
    int64_t order, priority, ms;
};

static int by_urgency(const void *a, const void *b)
{
    const struct urgency *x = a, *y = b;
    if (x->order != y->order)
        return x->order < y->order ? -1 : 1;
    if (x->priority != y->priority)
        return x->priority > y->priority ? -1 : 1;
    if (x->ms != y->ms) /* longest first: steps are barriers, so like goes with like */
        return x->ms > y->ms ? -1 : 1;
    return (x->block > y->block) - (x->block < y->block);
}

/* Unknown: after all others. */
static int64_t order_of(const struct planner_problem *p, int vm)
{
    if (p->vm_order == NULL)
        return 0;
    return p->vm_order[vm] == QUANTITY_UNKNOWN ? INT64_MAX : p->vm_order[vm];
}

static struct urgency urgency_of(const struct worker *w, int b)
{
    struct urgency u = {.block = b, .order = INT64_MAX, .priority = INT64_MIN};
    for (int i = 0; i < block_size(w->l, b); i++) {
        int vm = block_members(w->l, b)[i];
        struct migration_choice p;
        struct planner_estimate e;
        predict_move(w->l->m, vm, w->s->at[vm], w->target[vm], false, 1, 1, &p, &e);
        u.ms = MAX(u.ms, e.ms);
        u.order = MIN(u.order, order_of(w->l->p, vm));
        u.priority = MAX(u.priority, w->l->m->vms[vm].priority);
    }
    return u;
}

static void find_pending(struct worker *w)
{
    const struct instance *in = w->s->in;
    _cleanup_(freep) struct urgency *list = xcalloc((size_t)in->n_vms + 1, sizeof *list);
    for (int v = 0; v < in->n_vms; v++)
        if (w->l->block[v] == v && in->initial[v] >= 0 && w->target[v] != w->s->at[v])
            list[w->n_pending++] = urgency_of(w, v);
    qsort(list, (size_t)w->n_pending, sizeof *list, by_urgency);
    w->pending = xcalloc((size_t)w->n_pending + 1, sizeof *w->pending);
    for (int i = 0; i < w->n_pending; i++)
        w->pending[i] = list[i].block;
}

/* ---- the whole ---- */

struct survive *sequence_survive(struct lower *l, const struct state *s, int64_t n_plus)
{
    struct survive *survive = n_plus > 0 ? survive_new(l, s, (int)n_plus) : NULL;
    if (n_plus > 0 && survive == NULL) /* what came by earlier rounds may be counted too high */
        survive = survive_look(l, s, (int)n_plus);
    return survive;
}

static void run(struct lower *l, struct state *s, int *target, int64_t n_plus, struct sequence *q)
{
    struct worker w = {
        .l = l, .s = s, .limits = &l->m->limits, .n_plus = n_plus, .target = target, .out = q};
    w.parked = xcalloc((size_t)s->in->n_vms + 1, sizeof *w.parked);
    step_init(&w.step, l, s, l->p->deadline_ms);
    step_clear(&w.step, q->elapsed_ms);
    find_pending(&w);
    if (w.n_pending > 0)
        w.survive = sequence_survive(l, s, n_plus);
    while (w.n_pending > 0 && advance(&w))
        drop_arrived(&w);
    drop_arrived(&w);
    for (int i = 0; i < w.n_pending; i++)
        explain_left_out(&w, w.pending[i]);
    step_done(&w.step);
    survive_free(w.survive);
    free(w.pending);
    free(w.parked);
}

/* Those that stand on a host of passage, and get no further, need not have set out. */
static bool stay_home(const struct state *s, const struct sequence *q, int *target)
{
    bool any = false;
    for (int i = 0; i < q->n_left_out; i++) {
        int vm = q->left_out[i].vm, home = s->in->initial[vm];
        any = any || s->at[vm] != home;
        target[vm] = s->at[vm] != home ? home : target[vm];
    }
    return any;
}

static void keep_reasons(const struct sequence *from, const int *target, struct sequence *to)
{
    for (int i = 0; i < from->n_left_out; i++) {
        if (target[from->left_out[i].vm] == from->left_out[i].to)
            continue; /* it is asked for again */
        ARRAY_APPEND(to->left_out, to->n_left_out, to->cap_left_out, from->left_out[i]);
    }
}

void sequence_make(struct lower *l, struct state *s, const int *target, int64_t n_plus,
                   msec elapsed_ms, struct sequence *ret)
{
    _cleanup_(freep) int *wanted = xmemdup(target, (size_t)MAX(l->m->n_vms, 1) * sizeof *target);
    *ret = (struct sequence){.elapsed_ms = elapsed_ms};
    run(l, s, wanted, n_plus, ret);
    while (stay_home(s, ret, wanted)) {
        struct sequence again = {.elapsed_ms = elapsed_ms};
        state_assign(s, l->in.initial);
        state_ratchet(s);
        keep_reasons(ret, wanted, &again);
        run(l, s, wanted, n_plus, &again);
        sequence_done(ret);
        *ret = again;
    }
}

/* ---- in an order that is known ---- */

/* The hop joins the step where it can, else it begins the next. */
static bool follow_hop(struct worker *w, const struct sequence_hop *hops, int i, int n)
{
    const struct sequence_hop *hop = &hops[i];
    bool leads = i + 1 < n && hops[i + 1].with_last, tied = leads || hop->with_last;
    bool parking = false, moves_now = false;
    for (int k = i + 1; k < n; k++)
        parking = parking || hops[k].block == hop->block;
    for (size_t k = 0; k < w->step.n_moves; k++)
        moves_now = moves_now || w->l->block[w->step.moves[k].vm] == hop->block;
    if (w->step.total > 0 && !hop->with_last &&
        (tied || moves_now || !step_can_go(&w->step, hop->block, hop->to)))
        apply_step(w);
    if (!(tied ? step_can_go_tied : step_can_go)(&w->step, hop->block, hop->to))
        return false;
    add_block(w, hop->block, hop->to, parking);
    if ((tied && !leads) || i + 1 == n)
        apply_step(w);
    return true;
}

bool sequence_follow(struct lower *l, struct state *s, const struct sequence_hop *hops, int n,
                     msec elapsed_ms, struct sequence *ret)
{
    struct worker w = {.l = l, .s = s, .out = ret};
    int i = 0;
    *ret = (struct sequence){.elapsed_ms = elapsed_ms};
    step_init(&w.step, l, s, l->p->deadline_ms);
    step_clear(&w.step, elapsed_ms);
    while (i < n && follow_hop(&w, hops, i, n))
        i++;
    step_done(&w.step);
    return i == n;
}

void sequence_done(struct sequence *q)
{
    free(q->moves);
    free(q->left_out);
    *q = (struct sequence){0};
}
