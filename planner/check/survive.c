/* survive.c - would the VMs of any k occupied hosts fit on the others that are up? A yes is a
 * packing that was found for each set of k: the largest VM first, tried on every host that can take
 * it, that with most memory left first, turning back where it leads nowhere, so often and no more.
 * Where there are too many sets for that, a yes is a proof for all of them at once. The planner has
 * code of its own for the same, and comes to the same answer. */
#include <string.h>

#include "planner/check/restart_limits.h"
#include "planner/check/world.h"
#include "proto/base/order.h"
#include "proto/base/texts.h"
#include "proto/base/util.h"
#include "proto/json_read.h"

#define TURNS 200000 /* divided by the number of hosts */
#define SETS_MAX 5000
#define NO_LIMIT ((int64_t)1 << 50)
#define RULE_SETS_MAX 500    /* for k > 1, rules between VMs count up to this many sets */
#define PAIRS_MAX (16 << 20) /* of VMs and hosts, of which a proof is tried */

/* What VMs take of hosts; pages of each size that is used follow. */
enum kind { MEMORY, VCPUS, RESIDENT, PAGES };

struct loss {
    const struct world *w;
    int64_t k;
    bool with_rules;
    int n_kinds;
    int64_t *page_kib; /* [n_kinds], from PAGES on */
    int64_t *left;     /* [host * n_kinds + kind] */
    int *n_on;         /* [host] VMs */
    bool *lost;        /* [host] */
    int *all, n_all;   /* VMs that take anything, the largest first */
    int *vms, n_vms;   /* of them those of lost hosts */
    int64_t turns;
    int *rank;    /* [host] in the order of names */
    int *by_room; /* hosts, those with the most free memory before the loss first */
    int *took;    /* [host] lost VMs that place_greedily() has put there */
    int *first_on,
        *next_on; /* [host], [vm] lists of each host's VMs, the largest first; -1 ends one */
    int *now_at;  /* [vm] its host while the lost VMs restart; -1: none */
    struct restart_limits *limits; /* NULL: rules do not count */
};

static int64_t taken(const struct loss *x, int vm, int kind)
{
    const struct w_vm *v = &x->w->vms[vm];
    if (kind == MEMORY)
        return v->pages > 0 ? 0 : MAX(v->memory, 0);
    if (kind == RESIDENT)
        return v->resident;
    if (kind == VCPUS)
        return MAX(v->vcpus, 0);
    return v->page_kib == x->page_kib[kind] ? MAX(v->pages, 0) : 0;
}

/* ---- one VM on one host ---- */

/* Room for its disk is not counted, but a storage there must be, and be known. */
static bool disk_has_place(const struct loss *x, int vm, int host)
{
    const struct w_vm *v = &x->w->vms[vm];
    if (v->home == host || world_incompatible(x->w, vm, v->home, host, false) == NULL)
        return true; /* nothing to copy */
    const json_t *storages = json_object_get(x->w->hosts[host].json, "storage");
    int i = world_copy_target(world_describe_vm(x->w, vm), storages);
    return i >= 0 &&
           json_is_number(json_object_get(json_array_get(storages, (size_t)i), "free_mib"));
}

/* Asked again and again of the same pairs: what was found is kept for the next step, too. */
static bool may_run(const struct loss *x, int vm, int host)
{
    enum { NOT_ASKED, NO, YES };
    const struct w_vm *v = &x->w->vms[vm];
    uint8_t otherwise = NOT_ASKED, *known = &otherwise;
    if (x->w->may_run != NULL)
        known = &x->w->may_run[(size_t)vm * (size_t)x->w->n_hosts + (size_t)host];
    if (*known == NOT_ASKED)
        *known =
            world_incompatible(x->w, vm, v->home, host, true) == NULL && disk_has_place(x, vm, host)
                ? YES
                : NO;
    return *known == YES && (v->at < 0 || world_site_allows(x->w, v->at, host, true)) &&
           restart_limits_allow_host(x->limits, vm, host) &&
           (v->at == v->home || world_incompatible(x->w, vm, v->at, host, true) == NULL);
}

static bool can_take(const struct loss *x, int vm, int host)
{
    if (x->lost[host])
        return false;
    for (int kind = 0; kind < x->n_kinds; kind++)
        if (taken(x, vm, kind) > 0 && x->left[host * x->n_kinds + kind] < taken(x, vm, kind))
            return false;
    return may_run(x, vm, host) && restart_limits_allow(x->limits, x->now_at, x->n_on, vm, host);
}

static void put(struct loss *x, int vm, int host, int sign)
{
    for (int kind = 0; kind < x->n_kinds; kind++)
        x->left[host * x->n_kinds + kind] -= sign * taken(x, vm, kind);
    x->now_at[vm] = sign > 0 ? host : -1;
    x->n_on[host] += sign;
}

static bool unknown(const struct w_vm *v)
{
    return v->memory < 0 || v->vcpus < 0; /* nobody can promise room for it */
}

static bool is_skipped(const struct loss *x, int vm)
{
    return x->with_rules ? x->w->vms[vm].is_tied_with_rules : x->w->vms[vm].is_tied;
}

/* ---- one set of hosts ---- */

static int by_room(const void *a, const void *b, void *loss)
{
    const struct loss *x = loss;
    int p = *(const int *)a, q = *(const int *)b;
    int64_t m = x->left[p * x->n_kinds + MEMORY], n = x->left[q * x->n_kinds + MEMORY];
    return m != n ? (m < n) - (m > n) : x->rank[p] - x->rank[q];
}

static bool place_from(struct loss *x, int n)
{
    if (n == x->n_vms)
        return true;
    int vm = x->vms[n], n_able = 0;
    if (is_skipped(x, vm)) /* an excluded VM needs no host */
        return place_from(x, n + 1);
    if (unknown(&x->w->vms[vm]))
        return false;
    _cleanup_(freep) int *able = xcalloc((size_t)x->w->n_hosts + 1, sizeof *able);
    for (int h = 0; h < x->w->n_hosts; h++)
        if (can_take(x, vm, h))
            able[n_able++] = h;
    qsort_r(able, (size_t)n_able, sizeof *able, by_room, x);
    for (int i = 0; i < n_able && x->turns > 0; i++, x->turns--) {
        put(x, vm, able[i], 1);
        bool ok = place_from(x, n + 1);
        put(x, vm, able[i], -1);
        if (ok)
            return true;
    }
    return false;
}

/* The host that place_from() would try first for x->vms[n], or -1. Only the hosts that have taken
 * an earlier VM are out of place in x->by_room. */
static int first_choice(struct loss *x, int n)
{
    int vm = x->vms[n], best = -1;
    for (int i = 0; i < x->w->n_hosts && best < 0; i++)
        if (x->took[x->by_room[i]] == 0 && can_take(x, vm, x->by_room[i]))
            best = x->by_room[i];
    for (int i = 0; i < n; i++) {
        int host = x->now_at[x->vms[i]];
        if (host >= 0 && (best < 0 || by_room(&host, &best, x) < 0) && can_take(x, vm, host))
            best = host;
    }
    return best;
}

/* Follows the first branch of place_from(), without examining every host for every VM. */
static bool place_greedily(struct loss *x)
{
    int n = 0;
    for (; n < x->n_vms; n++) {
        if (is_skipped(x, x->vms[n]))
            continue;
        int host = unknown(&x->w->vms[x->vms[n]]) ? -1 : first_choice(x, n);
        if (host < 0)
            break;
        put(x, x->vms[n], host, 1);
        x->took[host]++;
    }
    for (int i = 0; i < n; i++) {
        int host = x->now_at[x->vms[i]];
        if (host < 0)
            continue;
        put(x, x->vms[i], host, -1);
        x->took[host]--;
    }
    return n == x->n_vms;
}

/* last is the lost host with the highest index, or -1. */
static void list_lost_vms(struct loss *x, int last)
{
    x->n_vms = 0;
    if (x->k == 1 && last >= 0) {
        for (int vm = x->first_on[last]; vm >= 0; vm = x->next_on[vm])
            x->vms[x->n_vms++] = vm;
        return;
    }
    for (int i = 0; i < x->n_all; i++)
        if (x->lost[x->w->vms[x->all[i]].at])
            x->vms[x->n_vms++] = x->all[i];
}

static bool fits_elsewhere(struct loss *x, int last)
{
    list_lost_vms(x, last);
    x->turns = 1 + TURNS / MAX(x->w->n_hosts, 1);
    for (int i = 0; i < x->n_vms; i++)
        x->now_at[x->vms[i]] = -1;
    bool ok = place_greedily(x) || place_from(x, 0);
    for (int i = 0; i < x->n_vms; i++)
        x->now_at[x->vms[i]] = x->w->vms[x->vms[i]].at;
    return ok;
}

static bool lose(struct loss *x, int first, int64_t k)
{
    bool any = false;
    if (k == 0)
        return fits_elsewhere(x, first - 1);
    for (int h = first; h < x->w->n_hosts; h++) {
        if (x->n_on[h] == 0)
            continue;
        any = true;
        x->lost[h] = true;
        bool ok = lose(x, h + 1, k - 1);
        x->lost[h] = false;
        if (!ok)
            return false;
    }
    for (int h = 0; h < first && !any; h++) /* a smaller set counts only if it is all there is */
        any = x->n_on[h] > 0 && !x->lost[h];
    return any || fits_elsewhere(x, first - 1);
}

static bool few_sets(int n, int64_t k, int64_t most)
{
    int64_t sets = 1;
    for (int i = 0; i < k && i < n && sets <= SETS_MAX; i++)
        sets = sets * (n - i) / (i + 1);
    return k == 1 || sets <= most;
}

/* ---- all sets at once ---- */

/* The largest VMs are placed first. So one finds no host only if every host that may run it has
 * taken so many as large or larger that there is no room left for it. Count what that takes at
 * least, in VMs and in shares of all that those VMs need: if it is more than any k hosts carry, it
 * cannot happen. */
struct carried {
    int64_t *on;      /* [host * (n_kinds + 1) + kind]; the last one counts VMs */
    int64_t *largest; /* [kind] of one VM */
    int64_t *sorted;  /* [host] */
};

#define SHARES 1000

DEFINE_DESCENDING_ORDER(falling, int64_t, )

/* What the k hosts that have most of it carry. */
static int64_t most_lost(const struct loss *x, struct carried *c, int kind)
{
    int64_t sum = 0;
    for (int h = 0; h < x->w->n_hosts; h++)
        c->sorted[h] = c->on[h * (x->n_kinds + 1) + kind];
    qsort(c->sorted, (size_t)x->w->n_hosts, sizeof *c->sorted, falling);
    for (int h = 0; h < x->w->n_hosts && h < x->k; h++)
        sum += c->sorted[h];
    return sum;
}

/* A host without room for vm must have taken this at least; lost: NULL where VMs are counted. */
static int64_t taken_before(const struct loss *x, const struct carried *c, const int64_t *lost,
                            int vm, int host)
{
    int64_t least = INT32_MAX;
    for (int kind = 0; kind < x->n_kinds; kind++) {
        int64_t needs = taken(x, vm, kind), left = x->left[host * x->n_kinds + kind] - needs;
        if (needs == 0)
            continue;
        if (left < 0)
            return 0;
        least = MIN(least, lost == NULL ? left / c->largest[kind] + 1 : left * SHARES / lost[kind]);
    }
    return least;
}

/* Whichever k - 1 hosts are lost with the VM's own: those that would have taken most. */
static bool exceeds(const struct loss *x, struct carried *c, const int64_t *lost, int vm,
                    int64_t needed)
{
    int64_t sum = 0, *most = c->sorted;
    memset(most, 0, (size_t)x->w->n_hosts * sizeof *most);
    for (int h = 0; h < x->w->n_hosts && sum < needed; h++) {
        int64_t least = h != x->w->vms[vm].at ? taken_before(x, c, lost, vm, h) : 0;
        if (least == 0 || !may_run(x, vm, h))
            continue;
        for (int i = 0; i < x->k - 1; i++)
            if (most[i] < least) {
                int64_t smaller = most[i];
                most[i] = least;
                least = smaller;
            }
        sum += least;
    }
    return sum >= needed;
}

static bool always_finds_room(const struct loss *x, struct carried *c, int64_t *lost, int vm)
{
    int at = x->w->vms[vm].at, needs = 0;
    if (unknown(&x->w->vms[vm]))
        return false;
    for (int kind = 0; kind < x->n_kinds; kind++) {
        c->on[at * (x->n_kinds + 1) + kind] += taken(x, vm, kind);
        c->largest[kind] = MAX(c->largest[kind], taken(x, vm, kind));
        needs += taken(x, vm, kind) > 0;
    }
    c->on[at * (x->n_kinds + 1) + x->n_kinds]++;
    if (exceeds(x, c, NULL, vm, most_lost(x, c, x->n_kinds)))
        return true;
    for (int kind = 0; kind < x->n_kinds; kind++)
        lost[kind] = most_lost(x, c, kind);
    return exceeds(x, c, lost, vm, needs * SHARES + 1);
}

static bool no_set_is_too_much(const struct loss *x)
{
    size_t hosts = (size_t)x->w->n_hosts, kinds = (size_t)x->n_kinds;
    if (x->k < 2 || x->k >= x->w->n_hosts || x->w->may_run == NULL ||
        restart_limits_link_vms(x->limits))
        return false;
    _cleanup_(freep) int64_t *on = xcalloc(hosts * (kinds + 1), sizeof *on);
    _cleanup_(freep) int64_t *largest = xcalloc(kinds, sizeof *largest);
    _cleanup_(freep) int64_t *sorted = xcalloc(hosts, sizeof *sorted);
    _cleanup_(freep) int64_t *lost = xcalloc(kinds, sizeof *lost);
    struct carried c = {.on = on, .largest = largest, .sorted = sorted};
    for (int i = 0; i < x->n_all; i++)
        if (!always_finds_room(x, &c, lost, x->all[i]) && !is_skipped(x, x->all[i]))
            return false;
    return true;
}

/* ---- the whole ---- */

static void find_page_sizes(struct loss *x)
{
    x->page_kib = xcalloc((size_t)x->w->n_vms + PAGES, sizeof *x->page_kib);
    x->n_kinds = PAGES;
    for (int v = 0; v < x->w->n_vms; v++) {
        int i = PAGES;
        while (i < x->n_kinds && x->page_kib[i] != x->w->vms[v].page_kib)
            i++;
        if (i == x->n_kinds && x->w->vms[v].pages > 0)
            x->page_kib[x->n_kinds++] = x->w->vms[v].page_kib;
    }
}

static int64_t pages_in_snapshot(const struct w_host *host, int64_t kib)
{
    JSON_EACH (pool, json_object_get(host->json, "hugepages"))
        if (json_integer_at_path(pool, "size_kib") == kib)
            return json_integer_at_path(pool, "free");
    return 0;
}

static void take_stock(struct loss *x)
{
    const struct world *w = x->w;
    for (int h = 0; h < w->n_hosts; h++) {
        x->left[h * x->n_kinds + MEMORY] = w->hosts[h].memory;
        x->left[h * x->n_kinds + VCPUS] = w->hosts[h].vcpus;
        x->left[h * x->n_kinds + RESIDENT] =
            w->hosts[h].physical >= 0 ? w->hosts[h].physical : NO_LIMIT;
        for (int kind = PAGES; kind < x->n_kinds; kind++)
            x->left[h * x->n_kinds + kind] = pages_in_snapshot(&w->hosts[h], x->page_kib[kind]);
    }
    for (int v = 0; v < w->n_vms; v++) {
        const struct w_vm *vm = &w->vms[v];
        x->now_at[v] = -1;
        bool held = vm->home >= 0 && !vm->started; /* its pages are not among the free ones */
        for (int kind = PAGES; vm->counts && held && kind < x->n_kinds; kind++)
            x->left[vm->home * x->n_kinds + kind] += taken(x, v, kind);
        if (vm->counts && vm->at >= 0) {
            put(x, v, vm->at, 1);
            x->all[x->n_all++] = v;
        }
    }
}

static const char *id_of(const struct w_vm *v)
{
    return v->uuid != NULL ? v->uuid : v->name != NULL ? v->name : "";
}

static int by_size(const void *a, const void *b, void *world)
{
    const struct w_vm *vms = ((struct world *)world)->vms;
    const struct w_vm *p = &vms[*(const int *)a], *q = &vms[*(const int *)b];
    return p->memory != q->memory ? (p->memory < q->memory) - (p->memory > q->memory)
                                  : strcmp(id_of(p), id_of(q));
}

static int by_name(const void *a, const void *b, void *world)
{
    const struct w_host *hosts = ((struct world *)world)->hosts;
    const char *p = hosts[*(const int *)a].name, *q = hosts[*(const int *)b].name;
    return strcmp(p != NULL ? p : "", q != NULL ? q : "");
}

static void rank_hosts(struct loss *x)
{
    size_t n = (size_t)x->w->n_hosts;
    _cleanup_(freep) int *order = xcalloc(n + 1, sizeof *order);
    x->rank = xcalloc(n + 1, sizeof *x->rank);
    for (size_t i = 0; i < n; i++)
        order[i] = (int)i;
    qsort_r(order, n, sizeof *order, by_name, (void *)(uintptr_t)x->w);
    for (size_t i = 0; i < n; i++)
        x->rank[order[i]] = (int)i;
}

static void index_hosts(struct loss *x)
{
    size_t hosts = (size_t)x->w->n_hosts;
    x->by_room = xcalloc(hosts + 1, sizeof *x->by_room);
    x->took = xcalloc(hosts + 1, sizeof *x->took);
    x->first_on = xcalloc(hosts + 1, sizeof *x->first_on);
    x->next_on = xcalloc((size_t)x->w->n_vms + 1, sizeof *x->next_on);
    for (int h = 0; h < x->w->n_hosts; h++) {
        x->by_room[h] = h;
        x->first_on[h] = -1;
    }
    qsort_r(x->by_room, hosts, sizeof *x->by_room, by_room, x);
    for (int i = x->n_all - 1; i >= 0; i--) {
        int vm = x->all[i], host = x->w->vms[vm].at;
        x->next_on[vm] = x->first_on[host];
        x->first_on[host] = vm;
    }
}

/* Treats the hosts in standby as up if they are known to wake after any single failure. */
static void wake_reserve(struct world *w)
{
    for (struct w_host *h = w->hosts; w->reserve_may_sleep && h < w->hosts + w->n_hosts; h++) {
        h->is_woken_reserve = text_is(h->state, "standby") &&
                              json_path_is_true(h->json, "power.can_wake") &&
                              text_at(h->json, "power.reserve_obstacle") == NULL;
        if (h->is_woken_reserve)
            h->state = "up";
    }
}

static void return_reserve_to_standby(struct world *w)
{
    for (struct w_host *h = w->hosts; h < w->hosts + w->n_hosts; h++) {
        if (h->is_woken_reserve)
            h->state = "standby";
        h->is_woken_reserve = false;
    }
}

bool world_survives(struct world *w, int64_t k, bool with_rules)
{
    size_t hosts = (size_t)w->n_hosts + 1, vms = (size_t)w->n_vms + 1;
    struct loss x = {.w = w, .k = k, .with_rules = with_rules};
    if (w->may_run == NULL && (hosts - 1) * (vms - 1) <= PAIRS_MAX)
        w->may_run = xcalloc(hosts * vms, 1);
    wake_reserve(w);
    find_page_sizes(&x);
    x.left = xcalloc(hosts * (size_t)x.n_kinds, sizeof *x.left);
    x.n_on = xcalloc(hosts, sizeof *x.n_on);
    x.lost = xcalloc(hosts, sizeof *x.lost);
    x.all = xcalloc(vms, sizeof *x.all);
    x.vms = xcalloc(vms, sizeof *x.vms);
    x.now_at = xcalloc(vms, sizeof *x.now_at);
    if (with_rules)
        x.limits = restart_limits_new(w, k, few_sets(w->n_hosts, k, RULE_SETS_MAX));
    take_stock(&x);
    rank_hosts(&x);
    qsort_r(x.all, (size_t)x.n_all, sizeof *x.all, by_size, w);
    index_hosts(&x);
    bool ok = no_set_is_too_much(&x) || (few_sets(w->n_hosts, k, SETS_MAX) && lose(&x, 0, k));
    return_reserve_to_standby(w);
    restart_limits_free(x.limits);
    void *const owned[] = {x.now_at, x.page_kib, x.left,    x.n_on, x.lost,     x.all,
                           x.vms,    x.rank,     x.by_room, x.took, x.first_on, x.next_on};
    for (size_t i = 0; i < ARRAY_SIZE(owned); i++)
        free(owned[i]);
    return ok;
}

static bool is_tied(const struct loss *x, int vm)
{
    const struct w_vm *v = &x->w->vms[vm];
    if (!v->counts || v->home < 0)
        return false;
    for (int h = 0; h < x->w->n_hosts; h++)
        if (h != v->home && taken(x, vm, MEMORY) <= x->w->hosts[h].memory && may_run(x, vm, h))
            return false;
    return true;
}

void world_exclude_unmovable_vms_from_n_plus_k(struct world *w, int64_t k)
{
    const struct loss plain = {.w = w};
    const struct loss ruled = {.w = w, .limits = restart_limits_new(w, k, false)};
    wake_reserve(w);
    for (int v = 0; v < w->n_vms; v++) {
        w->vms[v].is_tied = is_tied(&plain, v);
        w->vms[v].is_tied_with_rules = is_tied(&ruled, v);
    }
    return_reserve_to_standby(w);
    restart_limits_free(ruled.limits);
}
