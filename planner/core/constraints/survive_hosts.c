/* survive_hosts.c - chooses new hosts for the VMs of the hosts that survive.c treats as lost. */
#include <string.h>

#include "planner/core/constraints/physical_memory.h"
#include "planner/core/constraints/survive_parts.h"
#include "proto/base/util.h"

/* It turns back so often, divided by the number of hosts, of which each turn looks at all; the
 * checker's bound. */
#define TURNS 200000

/* ---- one VM ---- */

static bool could_come(const struct model *m, int vm, int from, int host)
{
    return from == host || fit_from(m, vm, from, host, true, NULL) == FIT_OK;
}

static bool ask(const struct model *m, int vm, int from, int host, uint8_t *known)
{
    if (*known == 0)
        *known = (uint8_t)(1 + could_come(m, vm, from, host));
    return *known == 2;
}

/* Returns false if fit_from() reads something about this pair that the VM's shape does not cover.
 * The check by class accepts that inaccuracy. */
static bool shape_decides(const struct survive *x, int vm, int host)
{
    if (x->by_class)
        return true;
    const struct model_vm *v = &x->l->m->vms[vm];
    const struct model_host *hosts = x->l->m->hosts, *to = &hosts[host];
    return x->l->runs[vm] && v->host == v->home && to->saved_images.n == 0 &&
           (to->host_uuid == NULL || to->host_uuid != hosts[v->home].host_uuid);
}

/* The answer for the VM's shape (lower.h) leaves out resident memory, which fit_from() checks last.
 */
static bool shape_may_run(const struct survive *x, int vm, int host)
{
    enum { NOT_ASKED, NO, YES };

    const struct model *m = x->l->after_failure;
    if (!shape_decides(x, vm, host))
        return could_come(m, vm, m->vms[vm].home, host);
    uint8_t **row = &x->l->restart_row[x->l->shape_of[vm]];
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
    const struct model *m = x->l->after_failure;
    if (x->rules != NULL && !restart_rules_allow_host(x->rules, vm, host))
        return false;
    if (x->by_class)
        return shape_may_run(x, vm, host);
    int at = x->s->at[vm], home = m->vms[vm].home;
    bool is_unmoved = at == home && m->vms[vm].host == home;
    if (x->answers == NULL || (is_unmoved && m->n_hosts > LOWER_LARGE_FLEET_HOSTS))
        return shape_may_run(x, vm, host) && (at == home || could_come(m, vm, at, host));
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

/* Returns true if the VM would fit into the host's NUMA nodes if those were empty. */
static bool has_numa_nodes(const struct model_host *h, const struct model_vm *vm)
{
    int64_t fitting = 0;
    for (const struct model_numa *n = h->numa; n < h->numa + h->n_numa; n++)
        fitting += sat_mul(n->cores, vm->numa_nodes) >= sat_mul(vm->vcpus, 1000) &&
                   sat_mul(known_or_zero(n->memory_mib), vm->numa_nodes) >= vm->memory_mib;
    return fitting >= vm->numa_nodes;
}

/* fit_next() stays at a failed check only if the check has further list items. */
static int failed_check(const struct fit_at *at)
{
    return at->item > 0 ? at->check : at->check - 1;
}

/* A VM that fits nowhere usually fails the same check on all hosts. *suspect is the last check
 * in fit_next()'s order that has failed so far, and is tried first. */
static bool is_compatible_if_empty(const struct model *m, int vm, int host, int *suspect)
{
    const struct model_vm *v = &m->vms[vm];
    const struct model_host *from = &m->hosts[v->home], *to = &m->hosts[host];
    struct fit_at at = {.check = *suspect};
    enum fit_code code = *suspect > 0 ? fit_next(m, vm, v->home, host, true, &at, NULL) : FIT_OK;
    if (code != FIT_OK && code != FIT_NUMA) {
        *suspect = failed_check(&at);
        return false;
    }
    if (to->site != from->site && fit_from(m, vm, v->home, host, true, NULL) == FIT_SITE)
        return false;
    at = (struct fit_at){0};
    code = fit_next(m, vm, v->home, host, true, &at, NULL);
    if (code == FIT_NUMA && has_numa_nodes(to, v))
        code = fit_next(m, vm, v->home, host, true, &at, NULL);
    *suspect = MAX(*suspect, failed_check(&at));
    return code == FIT_OK;
}

/* Returns true if no host could take a copy of the VM's local disk. Such VMs share no answers, so
 * each would otherwise be checked against every host. */
static bool disk_has_no_destination(const struct survive *x, int vm)
{
    const struct model_vm *v = &x->l->m->vms[vm];
    return !x->knows_free_space && v->home != MODEL_NONE &&
           fit_has_local_disk(v, &x->l->m->hosts[v->home]);
}

/* Returns true if any other host could run the VM, ignoring the hosts' state and load. */
static bool has_other_host(const struct survive *x, int vm)
{
    const struct model *m = x->l->m;
    const struct model_vm *v = &m->vms[vm];
    int suspect = 0;
    if (disk_has_no_destination(x, vm))
        return false;
    for (int h = 0; h < m->n_hosts; h++) {
        if (h == v->home || !restart_rules_allow_host(x->rules, vm, h))
            continue;
        int64_t memory = host_memory_for_vms_mib(&m->hosts[h]);
        bool too_small = memory != QUANTITY_UNKNOWN && demand(x, vm, LOWER_MEMORY) > memory;
        if (!too_small && is_compatible_if_empty(m, vm, h, &suspect))
            return true;
    }
    return false;
}

bool survive_vm_is_excluded_from_n_plus_k(const struct survive *x, int vm)
{
    if (x->tied == NULL || x->l->m->vms[vm].home == MODEL_NONE)
        return false;
    /* Without a rule about hosts, the answer is the same for every check of this model. */
    struct lower *l = x->l;
    if (l->tied == NULL)
        l->tied = arena_array(&l->arena, (size_t)l->m->n_vms, sizeof *l->tied);
    bool has_rule = l->place_rule_first[vm + 1] > l->place_rule_first[vm];
    uint8_t *known = has_rule ? &x->tied[vm] : &l->tied[vm];
    if (*known == 0)
        *known = (uint8_t)(1 + !has_other_host(x, vm));
    return *known == 2;
}

static bool peers_allow(const struct survive *x, int vm, int host)
{
    if (x->rules == NULL)
        return true;
    const struct restart_view view = {x->s->at,   x->lost,        x->restarted,
                                      x->s->n_on, x->took,        x->head,
                                      x->next,    x->s->alone_on, x->n_restarted_linked > 0};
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
    if (restart_rules_has_peers(x->rules, vm))
        x->n_restarted_linked += sign;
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

int survive_compare_free_memory(const void *a, const void *b, void *ctx)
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
        qsort_r(hosts, (size_t)n, sizeof *hosts, survive_compare_free_memory, x);
    for (int k = 0; k < n && x->turns > 0; k++, x->turns--) {
        survive_take(x, x->vms[i], hosts[k], 1);
        bool ok = turn_from(x, i + 1);
        survive_take(x, x->vms[i], hosts[k], -1);
        if (ok)
            return true;
    }
    return false;
}

/* A quick test before backtracking: returns false if the total demand exceeds the free capacity. */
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

int survive_compare_vm_size(const void *a, const void *b, void *ctx)
{
    const struct survive *x = ctx;
    int p = *(const int *)a, q = *(const int *)b;
    int64_t m = x->l->m->vms[p].memory_mib, n = x->l->m->vms[q].memory_mib;
    if (m != n)
        return m > n ? -1 : 1;
    return (p > q) - (p < q);
}

/* An insertion sort, because few hosts change between two steps. */
void survive_sort_hosts_by_free_capacity(struct survive *x)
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
    survive_sort_hosts_by_free_capacity(x);
    x->n_vms = 0;
    for (int i = 0; i < n_lost; i++)
        for (int v = x->head[lost[i]]; v >= 0; v = x->next[v])
            if (with_tied || !survive_vm_is_excluded_from_n_plus_k(x, v))
                x->vms[x->n_vms++] = v;
    qsort_r(x->vms, (size_t)x->n_vms, sizeof *x->vms, survive_compare_vm_size, x);
}

void survive_collect_vms_of_failed_hosts(struct survive *x, const int *lost, int n_lost)
{
    list_vms(x, lost, n_lost, false);
}

void survive_collect_all_vms_of_host(struct survive *x, int host)
{
    list_vms(x, &host, 1, true);
}

unsigned survive_try_bin_packing_strategies(struct survive *x, unsigned asked)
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

/* ---- what is missing ---- */

#define MIB_OF_VCPU 2048 /* what a missing vCPU weighs */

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

/* Places x->vms in a single pass. Returns the capacity that the VMs without a host lack. */
static int64_t place_in_one_pass(struct survive *x)
{
    int64_t sum = 0;
    for (int i = 0; i < x->n_vms; i++) {
        if (disk_has_no_destination(x, x->vms[i]) && x->lost[x->l->m->vms[x->vms[i]].home]) {
            x->placed[i] = -1;
            sum = sat_add(sum, NOWHERE);
            x->near[x->s->at[x->vms[i]]] |= x->one_pass;
            continue;
        }
        int h = x->placed[i] = choose(x, x->vms[i], MOST_LEFT);
        if (h < 0) {
            sum = sat_add(sum, least_lack(x, x->vms[i]));
            x->near[x->s->at[x->vms[i]]] |= x->one_pass;
            continue;
        }
        survive_take(x, x->vms[i], h, 1);
        if (x->took[h] == 1)
            x->used[x->n_used++] = h;
    }
    take_back(x, x->n_vms);
    return sum;
}

int64_t survive_get_missing_capacity(struct survive *x, int depth)
{
    if (depth == 1 && survive_has_margin(x, x->chosen[0]))
        return 0;
    survive_collect_vms_of_failed_hosts(x, x->chosen, depth);
    if (x->one_pass)
        return fits_in_sum(x) ? place_in_one_pass(x) : NOWHERE;
    if (survive_try_bin_packing_strategies(x, x->ways) == x->ways)
        return 0;
    int64_t sum = place_in_one_pass(x);
    return MAX(sum, (int64_t)1);
}

/* ---- restart placement for a single lost host ---- */

int survive_restart(struct survive *x, int host, struct planner_move *ret)
{
    x->lost[host] = true;
    list_vms(x, &host, 1, true);
    place_in_one_pass(x);
    for (int i = 0; i < x->n_vms; i++)
        ret[i] = (struct planner_move){x->vms[i], x->placed[i] < 0 ? MODEL_NONE : x->placed[i]};
    x->lost[host] = false;
    return x->n_vms;
}
