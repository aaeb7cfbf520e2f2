#include "planner/core/constraints/survive.h"

#include <string.h>

#include "planner/core/constraints/sleeping_reserve.h"
#include "planner/core/constraints/survive_parts.h"
#include "proto/base/util.h"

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

/* ---- every set of k ---- */

/* The first `depth` of chosen are lost: the ways in `asked` that suffice. */
static unsigned judge(struct survive *x, int depth, unsigned asked)
{
    if (depth == 1 && survive_has_margin(x, x->chosen[0]))
        return asked;
    survive_collect_vms_of_failed_hosts(x, x->chosen, depth);
    unsigned good = survive_try_bin_packing_strategies(x, asked);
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
    survive_collect_vms_of_failed_hosts(x, x->worst, x->k);
    bool fails = survive_try_bin_packing_strategies(x, asked) != asked;
    for (int i = 0; i < x->k; i++)
        x->lost[x->worst[i]] = false;
    return fails;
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
        x->changed[to] = x->tighter[to] = true;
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
        qsort_r(x->order, (size_t)in->n_hosts, sizeof *x->order, survive_compare_free_memory, x);
    x->sorted = moves > MANY_MOVES || (x->sorted && moves == 0);
    if (x->margin == NULL)
        survive_sort_hosts_by_free_capacity(x);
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

bool survive_reserve_may_skip_unmovable_vms(const struct model *m)
{
    return FIND_BY_VALUE(m->hosts, m->n_hosts, can_wake, TRI_YES) != NULL;
}

static bool any_host_reports_free_space(const struct model *m)
{
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        for (int i = 0; i < h->n_storage; i++)
            if (h->storage[i].free_mib != QUANTITY_UNKNOWN)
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
                          .tighter = xcalloc(hosts, sizeof(bool)),
                          .by_class = by_class,
                          .knows_free_space = any_host_reports_free_space(l->m),
                          .restarted = xcalloc(vms, sizeof(int)),
                          .by_size = xcalloc(vms, sizeof(int)),
                          .vms = xcalloc(vms, sizeof(int)),
                          .placed = xcalloc(vms, sizeof(int)),
                          .used = xcalloc(vms, sizeof(int)),
                          .took = xcalloc(hosts, sizeof(int)),
                          .chosen = xcalloc((size_t)k + 1, sizeof(int)),
                          .worst = xcalloc((size_t)k + 1, sizeof(int))};
    if (survive_reserve_may_skip_unmovable_vms(l->m))
        x->tied = xcalloc(vms, sizeof *x->tied);
    if (!by_class)
        remember_answers(x);
    if (l->after_failure == NULL)
        l->after_failure = sleeping_reserve_assume_woken(l->m, &l->arena);
    for (int h = 0; h < s->in->n_hosts; h++) {
        x->up[h] = lower_host_is_usable(&l->after_failure->hosts[h]);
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
        qsort_r(x->by_size, vms - 1, sizeof(int), survive_compare_vm_size, x);
    take_stock(x);
    survive_sort_hosts_by_free_capacity(x);
    if (with_rules)
        x->rules = restart_rules_new(l, k, k == 1 || n_sets(s->in->n_hosts, k) <= RULE_SETS);
    x->few = k == 1 || n_sets(s->in->n_hosts, k) <= MANY_SETS;
    x->ways = 1U << TURN;
    x->steps = true;
    return x;
}

struct survive *survive_look(struct lower *l, const struct state *s, int k)
{
    return look_with(l, s, k, true, false);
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
    struct survive *x = survive_look(l, s, k);
    bool has_rules = x->rules != NULL;
    x = if_survivable(x);
    return x != NULL || !has_rules ? x : if_survivable(look_with(l, s, k, false, false));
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
    void *const owned[] = {x->left,    x->up,      x->lost,   x->order,     x->seen_at, x->head,
                           x->next,    x->changed, x->margin, x->restarted, x->by_size, x->vms,
                           x->near,    x->placed,  x->used,   x->took,      x->chosen,  x->worst,
                           x->answers, x->answer,  x->tied,   x->tighter,   x};
    for (size_t i = 0; i < ARRAY_SIZE(owned); i++)
        free(owned[i]);
}

static bool survives(struct lower *l, const struct state *s, int64_t k, bool strictly)
{
    struct survive *x =
        strictly ? if_survivable(survive_look(l, s, (int)k)) : survive_new(l, s, (int)k);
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

bool survive_reserve_skips_any_unmovable_vm(struct lower *l, const struct state *s, int k)
{
    struct survive *x = survive_look(l, s, k);
    bool any = false;
    for (int v = 0; v < s->in->n_vms && !any; v++)
        any = s->at[v] >= 0 && survive_vm_is_excluded_from_n_plus_k(x, v);
    survive_free(x);
    return any;
}

bool survive_n_plus_k_holds_for_all_vms(struct lower *l, const struct state *s, int k)
{
    struct survive *x = survive_look(l, s, k);
    free(TAKE_PTR(x->tied));
    x = if_survivable(x);
    survive_free(x);
    return x != NULL;
}

/* ---- what is missing ---- */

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
    return any || (depth < x->k && !all_are_lost(x)) ? sum : survive_get_missing_capacity(x, depth);
}

int64_t survive_lack(struct survive *x)
{
    take_stock(x);
    memset(x->near, 0, (size_t)x->s->in->n_hosts * sizeof *x->near);
    if (survive_is_plenty(x))
        return 0;
    return x->few ? lack_from(x, 0, 0) : QUANTITY_UNKNOWN;
}

int64_t survive_estimate_n_plus_k_shortfall(struct survive *x)
{
    x->one_pass = true;
    int64_t lack = survive_lack(x);
    x->one_pass = false;
    return lack < NOWHERE ? lack : QUANTITY_UNKNOWN;
}

bool survive_is_near(const struct survive *x, int host)
{
    return x->near[host];
}

bool survive_step(struct survive *x)
{
    take_stock(x);
    return survive_is_plenty(x) ||
           (x->few && !worst_is_too_much(x, x->ways) && lose_from(x, 0, 0, x->ways) == x->ways);
}

void survive_set_host_up(struct survive *x, int host, bool is_up)
{
    x->up[host] = is_up;
    x->changed[host] = x->tighter[host] = true;
}

bool survive_without(struct survive *x, int host)
{
    if (sleeping_reserve_counts_host(x->l->m, host))
        return true;
    survive_set_host_up(x, host, false);
    if (survive_step(x))
        return true;
    survive_set_host_up(x, host, true);
    return false;
}
