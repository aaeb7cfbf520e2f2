#include "planner/core/constraints/survive.h"

#include <string.h>

#include "planner/core/constraints/physical_memory.h"
#include "planner/core/constraints/survive_parts.h"
#include "proto/base/util.h"

/* Each VM, the largest first, goes to the host that has most left, least, or that comes first. TURN
 * is the first of them, and where it gets stuck, turning back to try the next best host: what it
 * finds is what counts, for the checker too, which does the same. The others are asked of steps
 * where they sufficed at the beginning, so that whoever judges by one of them alone agrees. */
enum way { MOST_LEFT, LEAST_LEFT, FIRST, WAYS, TURN = WAYS };

/* Beyond so many hosts only the first way is tried. */
#define MANY_HOSTS 500
/* Sets of k hosts that are looked at one by one. Where there are more, what can be shown of all of
 * them at once counts alone; the checker has the same bound. */
#define MANY_SETS 5000
/* For k > 1, rules between VMs count up to this many sets, because they rule out the proof for all
 * sets at once. The checker has the same bound. */
#define RULE_SETS 500
/* Which VM could come to which host is remembered for so many pairs at most: 32 MiB. */
#define PAIRS_MAX (16 << 20)
/* It turns back so often, divided by the number of hosts, of which each turn looks at all; the
 * checker's bound. */
#define TURNS 200000

/* ---- one VM ---- */

static bool could_come(const struct model *m, int vm, int from, int host)
{
    return from == host || fit_from(m, vm, from, host, true, NULL) == FIT_OK;
}

/* What is known of the VM and each host; from two sources, and what the second is. */
struct answers {
    int source;            /* of what is in `there`; -1: nothing is */
    uint8_t *home, *there; /* [host] 0: not asked; else 1 + could_come() */
};

static bool ask(const struct model *m, int vm, int from, int host, uint8_t *known)
{
    if (*known == 0)
        *known = (uint8_t)(1 + could_come(m, vm, from, host));
    return *known == 2;
}

/* The answer for the VM's shape (lower.h) leaves out resident memory, which fit_from() checks last.
 */
static bool shape_may_run(const struct survive *x, int vm, int host)
{
    enum { NOT_ASKED, NO, YES };

    const struct model *m = x->l->m;
    uint8_t **row = &x->by_class[x->l->shape_of[vm]];
    if (*row == NULL)
        *row = arena_array(&x->l->arena, (size_t)m->n_hosts, 1);
    if ((*row)[host] == NOT_ASKED && m->vms[vm].home != host) {
        enum fit_code code = fit_from(m, vm, m->vms[vm].home, host, true, NULL);
        (*row)[host] = code == FIT_OK || code == FIT_MEMORY ? YES : NO;
    }
    bool fits = (*row)[host] == YES &&
                (x->l->class_of[vm] == x->l->shape_of[vm] ||
                 physical_check_resident(&m->vms[vm], &m->hosts[host], NULL) == FIT_OK);
    return fits || m->vms[vm].home == host;
}

/* From where it was in the snapshot, and from where it is by then: who looks at either agrees. */
bool survive_may_run(const struct survive *x, int vm, int host)
{
    const struct model *m = x->l->m;
    if (x->rules != NULL && !restart_rules_allow_host(x->rules, vm, host))
        return false;
    if (x->by_class != NULL)
        return shape_may_run(x, vm, host);
    int at = x->s->at[vm], home = m->vms[vm].home;
    if (x->answers == NULL)
        return could_come(m, vm, home, host) && (at == home || could_come(m, vm, at, host));
    struct answers *a = &x->answers[vm];
    if (!ask(m, vm, home, host, &a->home[host]))
        return false;
    if (at == home)
        return true;
    if (a->source != at) {
        memset(a->there, 0, (size_t)m->n_hosts);
        a->source = at;
    }
    return ask(m, vm, at, host, &a->there[host]);
}

/* The state and the load of the other hosts do not count, because they change. */
static bool has_other_host(const struct survive *x, int vm)
{
    const struct model *m = x->l->m;
    const struct model_vm *v = &m->vms[vm];
    for (int h = 0; h < m->n_hosts; h++) {
        int64_t memory = host_memory_for_vms_mib(&m->hosts[h]);
        bool too_small = memory != QUANTITY_UNKNOWN && demand(x, vm, LOWER_MEMORY) > memory;
        if (h != v->home && !too_small &&
            (x->rules == NULL || restart_rules_allow_host(x->rules, vm, h)) &&
            fit_next(m, vm, v->home, h, true, &(struct fit_at){0}, NULL) == FIT_OK)
            return true;
    }
    return false;
}

bool survive_is_tied(const struct survive *x, int vm)
{
    if (x->tied == NULL || x->l->m->vms[vm].home == MODEL_NONE)
        return false;
    if (x->tied[vm] == 0)
        x->tied[vm] = (uint8_t)(1 + !has_other_host(x, vm));
    return x->tied[vm] == 2;
}

static bool peers_allow(const struct survive *x, int vm, int host)
{
    if (x->rules == NULL)
        return true;
    const struct restart_view view = {x->s->at, x->lost, x->restarted, x->s->n_on, x->took};
    return restart_rules_allow(x->rules, &view, vm, host);
}

/* Capacity cannot be reserved for a VM of unknown size. Such a VM has no demand. */
static bool has_known_size(const struct survive *x, int vm)
{
    const struct model_vm *v = &x->l->m->vms[vm];
    return (demand(x, vm, LOWER_MEMORY) > 0 || v->memory_mib != QUANTITY_UNKNOWN) &&
           (demand(x, vm, LOWER_VCPUS) > 0 || v->vcpus != QUANTITY_UNKNOWN);
}

bool survive_would_take(const struct survive *x, int vm, int host)
{
    return !x->lost[host] && x->up[host] && has_known_size(x, vm) && survive_may_run(x, vm, host) &&
           peers_allow(x, vm, host);
}

bool survive_can_take(const struct survive *x, int vm, int host)
{
    size_t n = (size_t)x->s->in->n_resources;
    for (size_t r = 0; r < n; r++)
        if (counts(x, r) && demand(x, vm, r) > 0 &&
            x->left[(size_t)host * n + r] < demand(x, vm, r))
            return false;
    return survive_would_take(x, vm, host);
}

void survive_take(struct survive *x, int vm, int host, int sign)
{
    size_t n = (size_t)x->s->in->n_resources;
    for (size_t r = 0; r < n; r++)
        x->left[(size_t)host * n + r] -= sign * demand(x, vm, r);
    x->took[host] += sign;
    x->restarted[vm] = sign > 0 ? host : -1;
}

static bool has_more_left(const struct survive *x, int a, int b)
{
    int64_t p = memory_left(x, a), q = memory_left(x, b);
    return p != q ? p > q : a < b;
}

/* Hosts that took some have less left than their place in the order says: they are compared. */
static int host_with_most(const struct survive *x, int vm)
{
    int best = -1;
    for (int i = 0; i < x->n_used; i++)
        if ((best < 0 || has_more_left(x, x->used[i], best)) && survive_can_take(x, vm, x->used[i]))
            best = x->used[i];
    for (int i = 0; i < x->s->in->n_hosts; i++) {
        int h = x->order[i];
        if (x->took[h] > 0)
            continue;
        if ((best >= 0 && !has_more_left(x, h, best)) ||
            (demand(x, vm, LOWER_MEMORY) > 0 && memory_left(x, h) < demand(x, vm, LOWER_MEMORY)))
            break; /* nor have those behind */
        if (survive_can_take(x, vm, h))
            return h;
    }
    return best;
}

static int choose(const struct survive *x, int vm, enum way way)
{
    int best = -1;
    if (way == MOST_LEFT)
        return host_with_most(x, vm);
    for (int h = 0; h < x->s->in->n_hosts; h++) {
        if ((best >= 0 && memory_left(x, h) >= memory_left(x, best)) || !survive_can_take(x, vm, h))
            continue;
        if (way == FIRST)
            return h;
        best = h;
    }
    return best;
}

/* ---- all of the lost ---- */

static void take_back(struct survive *x, int n)
{
    for (int i = 0; i < n; i++)
        if (x->placed[i] >= 0)
            survive_take(x, x->vms[i], x->placed[i], -1);
    x->n_used = 0;
}

static bool pack(struct survive *x, enum way way)
{
    int i = 0;
    for (; i < x->n_vms; i++) {
        int h = choose(x, x->vms[i], way);
        if (h < 0)
            break;
        survive_take(x, x->vms[i], h, 1);
        x->placed[i] = h;
        if (x->took[h] == 1)
            x->used[x->n_used++] = h;
    }
    take_back(x, i);
    return i == x->n_vms;
}

/* The simple ways stand for other tools, which judge by capacity alone. */
static bool pack_without_rules(struct survive *x, enum way way)
{
    struct restart_rules *rules = TAKE_PTR(x->rules);
    bool ok = pack(x, way);
    x->rules = rules;
    return ok;
}

static int by_memory_left(const void *a, const void *b, void *ctx)
{
    int p = *(const int *)a, q = *(const int *)b;
    return p == q ? 0 : has_more_left(ctx, p, q) ? -1 : 1;
}

static bool turn_from(struct survive *x, int i)
{
    int n = 0;
    if (i == x->n_vms)
        return true;
    _cleanup_(freep) int *hosts = xcalloc((size_t)x->s->in->n_hosts + 1, sizeof *hosts);
    for (int h = 0; h < x->s->in->n_hosts; h++)
        if (survive_can_take(x, x->vms[i], h))
            hosts[n++] = h;
    if (n > 1)
        qsort_r(hosts, (size_t)n, sizeof *hosts, by_memory_left, x);
    for (int k = 0; k < n && x->turns > 0; k++, x->turns--) {
        survive_take(x, x->vms[i], hosts[k], 1);
        bool ok = turn_from(x, i + 1);
        survive_take(x, x->vms[i], hosts[k], -1);
        if (ok)
            return true;
    }
    return false;
}

/* If the sums do not fit, turning back would use up all its turns in vain. */
static bool fits_in_sum(const struct survive *x)
{
    size_t n = (size_t)x->s->in->n_resources;
    for (size_t r = 0; r < n; r++) {
        int64_t missing = 0;
        for (int i = 0; i < x->n_vms && counts(x, r); i++)
            missing = sat_add(missing, demand(x, x->vms[i], r));
        for (int h = 0; h < x->s->in->n_hosts && missing > 0; h++)
            if (x->up[h] && !x->lost[h])
                missing -= MAX(x->left[(size_t)h * n + r], (int64_t)0);
        if (missing > 0)
            return false;
    }
    return true;
}

/* Where one finds no host by itself, turning back does not help, unless a rule links it to others.
 */
static bool each_finds_a_host(const struct survive *x)
{
    for (int i = 0; i < x->n_vms; i++)
        if (!restart_rules_has_peers(x->rules, x->vms[i]) && host_with_most(x, x->vms[i]) < 0)
            return false;
    return true;
}

static int by_size(const void *a, const void *b, void *ctx)
{
    const struct survive *x = ctx;
    int p = *(const int *)a, q = *(const int *)b;
    int64_t m = x->l->m->vms[p].memory_mib, n = x->l->m->vms[q].memory_mib;
    if (m != n)
        return m > n ? -1 : 1;
    return (p > q) - (p < q);
}

/* An insertion sort, because few hosts change between two steps. */
static void sort_hosts(struct survive *x)
{
    for (int i = 1; !x->sorted && i < x->s->in->n_hosts; i++) {
        int host = x->order[i], j = i;
        for (; j > 0 && has_more_left(x, host, x->order[j - 1]); j--)
            x->order[j] = x->order[j - 1];
        x->order[j] = host;
    }
    x->sorted = true;
}

static void list_vms(struct survive *x, const int *lost, int n_lost, bool with_tied)
{
    sort_hosts(x);
    x->n_vms = 0;
    for (int i = 0; i < n_lost; i++)
        for (int v = x->head[lost[i]]; v >= 0; v = x->next[v])
            if (with_tied || !survive_is_tied(x, v))
                x->vms[x->n_vms++] = v;
    if (x->n_vms > 0)
        qsort_r(x->vms, (size_t)x->n_vms, sizeof *x->vms, by_size, x);
}

static void list_lost(struct survive *x, const int *lost, int n_lost)
{
    list_vms(x, lost, n_lost, false);
}

/* Bits of the ways in `asked` that suffice; for a step it is enough to know of one that does not.
 */
static unsigned ways_out(struct survive *x, unsigned asked)
{
    unsigned good = 0;
    for (int w = 0; w < WAYS; w++) {
        if ((asked >> w & 1) == 0)
            continue;
        if (pack_without_rules(x, (enum way)w))
            good |= 1U << w;
        else if (x->steps)
            return good;
    }
    bool known = (asked >> MOST_LEFT & 1) != 0 && x->rules == NULL;
    bool most_left = known ? (good >> MOST_LEFT & 1) != 0 : pack(x, MOST_LEFT);
    x->turns = 1 + TURNS / x->s->in->n_hosts;
    if (most_left || (fits_in_sum(x) && each_finds_a_host(x) && turn_from(x, 0)))
        good |= 1U << TURN;
    return good;
}

/* ---- every set of k ---- */

/* The first `depth` of chosen are lost: the ways in `asked` that suffice. */
static unsigned judge(struct survive *x, int depth, unsigned asked)
{
    if (depth == 1 && survive_has_margin(x, x->chosen[0]))
        return asked;
    list_lost(x, x->chosen, depth);
    unsigned good = ways_out(x, asked);
    if (good != asked) {
        memcpy(x->worst, x->chosen, (size_t)depth * sizeof *x->worst);
        x->n_worst = depth;
    }
    return good;
}

static bool all_are_lost(const struct survive *x)
{
    for (int h = 0; h < x->s->in->n_hosts; h++)
        if (x->s->n_on[h] > 0 && !x->lost[h])
            return false;
    return true;
}

static unsigned lose_from(struct survive *x, int first, int depth, unsigned asked)
{
    if (depth == x->k)
        return judge(x, depth, asked);
    bool any = false;
    for (int h = first; h < x->s->in->n_hosts && (asked >> TURN & 1) != 0; h++) {
        if (x->s->n_on[h] == 0)
            continue;
        any = true;
        x->chosen[depth] = h;
        x->lost[h] = true;
        unsigned good = asked & lose_from(x, h + 1, depth + 1, asked);
        x->lost[h] = false;
        if (x->steps && good != asked)
            return good;
        asked = good;
    }
    return any || !all_are_lost(x) ? asked : judge(x, depth, asked); /* fewer than k are occupied */
}

/* What was too much for the last step that failed is often too much for the next. */
static bool worst_is_too_much(struct survive *x, unsigned asked)
{
    bool occupied = x->n_worst == x->k;
    for (int i = 0; occupied && i < x->k; i++)
        occupied = x->s->n_on[x->worst[i]] > 0;
    if (!occupied)
        return false;
    for (int i = 0; i < x->k; i++)
        x->lost[x->worst[i]] = true;
    list_lost(x, x->worst, x->k);
    bool fails = ways_out(x, asked) != asked;
    for (int i = 0; i < x->k; i++)
        x->lost[x->worst[i]] = false;
    return fails;
}

static bool all_suffice(struct survive *x)
{
    return survive_is_plenty(x) ||
           (x->few && !worst_is_too_much(x, x->ways) && lose_from(x, 0, 0, x->ways) == x->ways);
}

static void note_move(struct survive *x, int vm)
{
    int from = x->seen_at[vm], to = x->s->at[vm];
    if (from >= 0) {
        int *link = &x->head[from];
        while (*link != vm)
            link = &x->next[*link];
        *link = x->next[vm];
        x->changed[from] = true;
    }
    if (to >= 0) {
        x->next[vm] = x->head[to];
        x->head[to] = vm;
        x->changed[to] = true;
    }
    x->seen_at[vm] = to;
}

/* Follow the moves since the last call. */
static void take_stock(struct survive *x)
{
    enum { BLOCK = 256, MANY_MOVES = 64 };

    const struct instance *in = x->s->in;
    size_t n = (size_t)in->n_resources;
    int moves = 0;
    for (int first = 0; first < in->n_vms; first += BLOCK) {
        int end = MIN(first + BLOCK, in->n_vms);
        if (memcmp(&x->seen_at[first], &x->s->at[first], (size_t)(end - first) * sizeof(int)) == 0)
            continue;
        for (int v = first; v < end; v++) {
            if (x->seen_at[v] == x->s->at[v])
                continue;
            restart_rules_mark_peers(x->rules, x->s->at, v, x->changed);
            note_move(x, v);
            moves++;
        }
    }
    for (size_t h = 0; h < (size_t)in->n_hosts; h++)
        for (size_t i = h * n; x->changed[h] && i < (h + 1) * n; i++)
            x->left[i] = in->capacity[i] + x->l->promised[i] - x->s->use[i];
    if (moves > MANY_MOVES)
        qsort_r(x->order, (size_t)in->n_hosts, sizeof *x->order, by_memory_left, x);
    x->sorted = moves > MANY_MOVES || (x->sorted && moves == 0);
    if (x->margin == NULL)
        sort_hosts(x);
    survive_margins_expire(x);
}

/* Sets of k of n hosts; counted no further than they matter. */
static int64_t n_sets(int n, int k)
{
    int64_t sets = 1;
    for (int i = 0; i < k && i < n && sets <= MANY_SETS; i++)
        sets = sets * (n - i) / (i + 1);
    return sets;
}

static void remember_answers(struct survive *x)
{
    size_t hosts = (size_t)x->s->in->n_hosts, vms = (size_t)x->s->in->n_vms;
    if (hosts * vms > PAIRS_MAX)
        return;
    x->answers = xcalloc(vms + 1, sizeof *x->answers);
    x->answer = xcalloc(2 * hosts * vms + 1, sizeof *x->answer);
    for (size_t v = 0; v < vms; v++)
        x->answers[v] = (struct answers){.source = -1,
                                         .home = &x->answer[2 * v * hosts],
                                         .there = &x->answer[(2 * v + 1) * hosts]};
}

bool survive_may_leave_out(const struct model *m)
{
    for (int h = 0; h < m->n_hosts; h++)
        if (m->hosts[h].can_wake == TRI_YES)
            return true;
    return false;
}

static struct survive *look_with(struct lower *l, const struct state *s, int k, bool with_rules,
                                 bool by_class)
{
    size_t hosts = (size_t)s->in->n_hosts + 2, vms = (size_t)s->in->n_vms + 1;
    struct survive *x = xcalloc(1, sizeof *x);
    *x = (struct survive){.l = l,
                          .s = s,
                          .k = k,
                          .left = xcalloc(hosts * (size_t)s->in->n_resources, sizeof(int64_t)),
                          .up = xcalloc(hosts, sizeof(bool)),
                          .lost = xcalloc(hosts, sizeof(bool)),
                          .near = xcalloc(hosts, sizeof(bool)),
                          .order = xcalloc(hosts, sizeof(int)),
                          .seen_at = xcalloc(vms, sizeof(int)),
                          .head = xcalloc(hosts, sizeof(int)),
                          .next = xcalloc(vms, sizeof(int)),
                          .changed = xcalloc(hosts, sizeof(bool)),
                          .restarted = xcalloc(vms, sizeof(int)),
                          .by_size = xcalloc(vms, sizeof(int)),
                          .vms = xcalloc(vms, sizeof(int)),
                          .placed = xcalloc(vms, sizeof(int)),
                          .used = xcalloc(vms, sizeof(int)),
                          .took = xcalloc(hosts, sizeof(int)),
                          .chosen = xcalloc((size_t)k + 1, sizeof(int)),
                          .worst = xcalloc((size_t)k + 1, sizeof(int))};
    if (survive_may_leave_out(l->m))
        x->tied = xcalloc(vms, sizeof *x->tied);
    if (!by_class)
        remember_answers(x);
    else
        x->by_class = arena_array(&l->arena, (size_t)l->n_classes, sizeof *x->by_class);
    for (int h = 0; h < s->in->n_hosts; h++) {
        x->up[h] = l->m->hosts[h].state == HOST_UP && l->m->hosts[h].implausible == NULL;
        x->order[h] = h;
        x->head[h] = -1;
        x->changed[h] = true;
    }
    for (int v = 0; v < s->in->n_vms; v++) {
        x->by_size[v] = v;
        x->seen_at[v] = x->restarted[v] = -1;
    }
    if (k == 1)
        x->margin = xcalloc(hosts * (PACKING_HOSTS + 1), sizeof *x->margin);
    else
        qsort_r(x->by_size, vms - 1, sizeof(int), by_size, x);
    take_stock(x);
    sort_hosts(x);
    if (with_rules)
        x->rules = restart_rules_new(l, k, k == 1 || n_sets(s->in->n_hosts, k) <= RULE_SETS);
    x->few = k == 1 || n_sets(s->in->n_hosts, k) <= MANY_SETS;
    x->ways = 1U << TURN;
    x->steps = true;
    return x;
}

static struct survive *look(struct lower *l, const struct state *s, int k, bool with_rules)
{
    return look_with(l, s, k, with_rules, false);
}

struct survive *survive_look(struct lower *l, const struct state *s, int k)
{
    return look(l, s, k, true);
}

/* Return x if the loss is survivable now. Otherwise free it and return NULL. */
static struct survive *if_survivable(struct survive *x)
{
    unsigned all = x->s->in->n_hosts > MANY_HOSTS ? 1U << MOST_LEFT : (1U << WAYS) - 1;
    all |= 1U << TURN;
    x->steps = false;
    x->ways = survive_is_plenty(x) ? all : x->few ? lose_from(x, 0, 0, all) : 0;
    x->steps = true;
    if ((x->ways >> TURN & 1) != 0)
        return x;
    survive_free(x);
    return NULL;
}

struct survive *survive_new(struct lower *l, const struct state *s, int k)
{
    struct survive *x = look(l, s, k, true);
    bool has_rules = x->rules != NULL;
    x = if_survivable(x);
    return x != NULL || !has_rules ? x : if_survivable(look(l, s, k, false));
}

struct survive *survive_new_by_class(struct lower *l, const struct state *s, int k)
{
    struct survive *x = look_with(l, s, k, true, true);
    if (survive_step(x))
        return x;
    bool has_rules = x->rules != NULL;
    survive_free(x);
    return has_rules ? if_survivable(look_with(l, s, k, false, true)) : NULL;
}

void survive_free(struct survive *x)
{
    if (x == NULL)
        return;
    restart_rules_free(x->rules);
    void *const owned[] = {
        x->left,   x->up,        x->lost,    x->order,  x->seen_at, x->head,   x->next, x->changed,
        x->margin, x->restarted, x->by_size, x->vms,    x->near,    x->placed, x->used, x->took,
        x->chosen, x->worst,     x->answers, x->answer, x->tied,    x};
    for (size_t i = 0; i < ARRAY_SIZE(owned); i++)
        free(owned[i]);
}

static bool survives(struct lower *l, const struct state *s, int64_t k, bool strictly)
{
    struct survive *x =
        strictly ? if_survivable(look(l, s, (int)k, true)) : survive_new(l, s, (int)k);
    survive_free(x);
    return x != NULL;
}

static int64_t most(struct lower *l, const struct state *s, int64_t asked, bool strictly)
{
    int64_t low = 0, high = MIN(asked, (int64_t)s->in->n_hosts);
    if (high > 0 && survives(l, s, high, strictly))
        return asked;
    for (high = MAX(high - 1, (int64_t)0); low < high;) {
        int64_t k = low + (high - low + 1) / 2;
        if (survives(l, s, k, strictly))
            low = k;
        else
            high = k - 1;
    }
    return low;
}

int64_t survive_most(struct lower *l, const struct state *s, int64_t asked)
{
    return most(l, s, asked, false);
}

int64_t survive_most_with_rules(struct lower *l, const struct state *s, int64_t asked)
{
    return most(l, s, asked, true);
}

bool survive_leaves_out(struct lower *l, const struct state *s, int k)
{
    struct survive *x = look(l, s, k, true);
    bool any = false;
    for (int v = 0; v < s->in->n_vms && !any; v++)
        any = s->at[v] >= 0 && survive_is_tied(x, v);
    survive_free(x);
    return any;
}

/* ---- what is missing ---- */

#define MIB_OF_VCPU 2048           /* what a missing vCPU weighs */
#define NOWHERE ((int64_t)1 << 32) /* it may not run there at all */

static int64_t lack_on(const struct survive *x, int vm, int host)
{
    size_t n = (size_t)x->s->in->n_resources;
    int64_t sum = 0;
    if (!survive_would_take(x, vm, host))
        return NOWHERE;
    for (size_t r = 0; r < n; r++) {
        int64_t lack = counts(x, r) ? demand(x, vm, r) - x->left[(size_t)host * n + r] : 0;
        int64_t weight = r == LOWER_VCPUS ? MIB_OF_VCPU : MAX(x->l->page_kib[r], (int64_t)1);
        if (demand(x, vm, r) > 0 && lack > 0)
            sum = sat_add(sum, sat_mul(lack, weight));
    }
    return sum;
}

static int64_t least_lack(struct survive *x, int vm)
{
    int nearest = -1;
    int64_t least = NOWHERE;
    for (int h = 0; h < x->s->in->n_hosts; h++) {
        int64_t lack = lack_on(x, vm, h);
        nearest = lack < least ? h : nearest;
        least = MIN(least, lack);
    }
    if (nearest >= 0)
        x->near[nearest] = true;
    return least;
}

/* As the largest-first packing leaves them, without those that find none. */
static int64_t lack_of_lost(struct survive *x, int depth)
{
    int64_t sum = 0;
    if (depth == 1 && survive_has_margin(x, x->chosen[0]))
        return 0;
    list_lost(x, x->chosen, depth);
    if (ways_out(x, x->ways) == x->ways)
        return 0;
    for (int i = 0; i < x->n_vms; i++) {
        int h = x->placed[i] = choose(x, x->vms[i], MOST_LEFT);
        if (h < 0) {
            sum = sat_add(sum, least_lack(x, x->vms[i]));
            continue;
        }
        survive_take(x, x->vms[i], h, 1);
        if (x->took[h] == 1)
            x->used[x->n_used++] = h;
    }
    take_back(x, x->n_vms);
    return MAX(sum, (int64_t)1);
}

static int64_t lack_from(struct survive *x, int first, int depth)
{
    int64_t sum = 0;
    bool any = false;
    for (int h = first; depth < x->k && h < x->s->in->n_hosts; h++) {
        if (x->s->n_on[h] == 0)
            continue;
        any = x->lost[h] = true;
        x->chosen[depth] = h;
        sum = sat_add(sum, lack_from(x, h + 1, depth + 1));
        x->lost[h] = false;
    }
    return any || (depth < x->k && !all_are_lost(x)) ? sum : lack_of_lost(x, depth);
}

int64_t survive_lack(struct survive *x)
{
    take_stock(x);
    memset(x->near, 0, (size_t)x->s->in->n_hosts * sizeof *x->near);
    if (survive_is_plenty(x))
        return 0;
    return x->few ? lack_from(x, 0, 0) : QUANTITY_UNKNOWN;
}

bool survive_is_near(const struct survive *x, int host)
{
    return x->near[host];
}

bool survive_step(struct survive *x)
{
    take_stock(x);
    return all_suffice(x);
}

bool survive_without(struct survive *x, int host)
{
    x->up[host] = false;
    x->changed[host] = true;
    if (survive_step(x))
        return true;
    x->up[host] = true;
    return false;
}

int survive_restart(struct survive *x, int host, struct planner_move *ret)
{
    x->lost[host] = true;
    list_vms(x, &host, 1, true);
    for (int i = 0; i < x->n_vms; i++) {
        int h = x->placed[i] = choose(x, x->vms[i], MOST_LEFT);
        ret[i] = (struct planner_move){x->vms[i], h < 0 ? MODEL_NONE : h};
        if (h < 0)
            continue;
        survive_take(x, x->vms[i], h, 1);
        if (x->took[h] == 1)
            x->used[x->n_used++] = h;
    }
    take_back(x, x->n_vms);
    x->lost[host] = false;
    return x->n_vms;
}
