/* lower_terms.c - what a placement costs: the terms of the objective, as costs of the instance. */
#include "planner/core/constraints/lower.h"

#include <string.h>

#include "planner/core/constraints/copy_rule.h"
#include "planner/core/constraints/destinations.h"
#include "planner/core/constraints/disk_writes.h"
#include "planner/core/constraints/drawbacks.h"
#include "planner/core/constraints/spare_order.h"
#include "planner/core/model/kept_copies.h"
#include "planner/core/model/thermal_model.h"
#include "proto/base/util.h"

struct planner_weights lower_default_weights(enum planner_mode mode)
{
    struct planner_weights w = {.imbalance = 10,
                                .overload = 1,
                                .soft_rule = 20000,
                                .move = 1000,
                                .move_gib = 100,
                                .score = 1000};
    if (mode == PLANNER_BALANCE) {
        w.imbalance = 1000;
        w.move = 500;
        w.move_gib = 20;
        w.score = 10;
    } else if (mode == PLANNER_CONSOLIDATE) {
        w.host_used = 100000;
        w.move_gib = 50;
        w.score = 10;
    }
    return w;
}

static bool has_weights(const struct planner_problem *p)
{
    static const struct planner_weights none;
    return memcmp(&p->weights, &none, sizeof none) != 0;
}

struct planner_weights lower_weights(const struct planner_problem *p)
{
    return has_weights(p) ? p->weights : lower_default_weights(p->mode);
}

/* ---- of hosts ---- */

int64_t lower_even_base(const struct lower *l, int host, int resource)
{
    const struct model_host *h = &l->m->hosts[host];
    if (!lower_host_is_usable(h) || (l->p->among != NULL && !l->p->among[host]))
        return 0;
    return resource == LOWER_CPU ? known_or_zero(h->cores)
                                 : inst_capacity(&l->in, host)[LOWER_MEMORY];
}

int lower_even_halves(const struct lower *l, int resource)
{
    if (l->p->even == PLANNER_EVEN_BOTH)
        return 1;
    return (l->p->even == PLANNER_EVEN_CPU) == (resource == LOWER_CPU) ? 2 : 0;
}

/* 100 % is a standard deviation of one half, the largest there can be; cpu and memory half each: so
 * 0.1 % of imbalance is a deviation of 0.001 in one of them. */
static void set_evenness(struct lower *l, int64_t weight)
{
    struct instance *in = &l->in;
    const int resources[2] = {LOWER_CPU, LOWER_MEMORY};
    for (int i = 0; i < 2; i++) {
        int64_t each = weight * 1000 * lower_even_halves(l, resources[i]);
        if (each == 0)
            continue;
        int64_t *base = arena_array(&l->arena, (size_t)in->n_hosts, sizeof *base);
        for (int h = 0; h < in->n_hosts; h++)
            base[h] = lower_even_base(l, h, resources[i]);
        in->even[in->n_even++] =
            (struct inst_even){.resource = resources[i], .base = base, .weight = each};
    }
}

/* Memory that free vCPUs lack of what all hosts have of it for each: vCPUs that no VM can use. */
static void set_ratio(struct lower *l, int64_t weight)
{
    struct instance *in = &l->in;
    int64_t memory = 0, vcpus = 0;
    for (int h = 0; h < in->n_hosts; h++) {
        if (!lower_host_is_usable(&l->m->hosts[h]))
            continue;
        memory = sat_add(memory, inst_capacity(in, h)[LOWER_MEMORY]);
        vcpus = sat_add(vcpus, inst_capacity(in, h)[LOWER_VCPUS]);
    }
    if (weight == 0 || vcpus <= 0 || memory <= 0)
        return;
    in->balances = arena_alloc(&l->arena, sizeof *in->balances);
    in->balances[in->n_balances++] = (struct inst_balance){
        .r1 = LOWER_VCPUS, .r2 = LOWER_MEMORY, .target = memory / vcpus, .weight = weight};
}

/* A migration takes 0.512 J for each MB and 20 J (Liu et al., HPDC 2011). The fixed part is set
 * much higher, for the seconds in which both hosts prepare and check it. */
#define MOVE_JOULES 1000
#define MOVE_JOULES_PER_GIB 550
#define ASSUMED_IDLE_WATTS 100
#define ASSUMED_STANDBY_SECONDS (4 * 3600) /* without a deadline */

/* The default worth of an empty host pays for about 100 moves. Returns a higher worth if that is
 * too little for this host, and its standby saves more energy than its migrations take. */
static int64_t worth_by_energy(const struct lower *l, const struct model_host *h, milli watts)
{
    int64_t n_vms = 0, mib = 0;
    for (int i = 0; i < h->n_vms; i++) {
        if (!vm_takes_resources(&l->m->vms[h->vms[i]]))
            continue;
        n_vms++;
        mib = sat_add(mib, known_or_zero(l->m->vms[h->vms[i]].memory_mib));
    }
    int64_t seconds = l->p->deadline_ms > 0 ? l->p->deadline_ms / 1000 : ASSUMED_STANDBY_SECONDS;
    int64_t saved = sat_mul(watts > 0 ? watts / 1000 : ASSUMED_IDLE_WATTS, seconds);
    int64_t spent = sat_add(n_vms * MOVE_JOULES, sat_mul(mib / 1024, MOVE_JOULES_PER_GIB));
    int64_t cost = sat_add(n_vms * l->weights.move, sat_mul(mib / 1024, l->weights.move_gib));
    if (saved <= spent || cost < l->weights.host_used / 2)
        return l->weights.host_used;
    return MAX(sat_mul(cost, saved) / MAX(spent, (int64_t)1), l->weights.host_used);
}

int64_t lower_host_worth(const struct lower *l, int host)
{
    const struct model_host *h = &l->m->hosts[host];
    milli watts = host_watts_at(h, 0);
    if (watts == QUANTITY_UNKNOWN)
        watts = known_or_zero(h->watts);
    if (l->p->mode == PLANNER_CONSOLIDATE && !has_weights(l->p))
        return worth_by_energy(l, h, watts);
    return sat_add(l->weights.host_used, sat_mul(l->weights.watt, watts / 1000));
}

int64_t lower_empty_worth(const struct lower *l, int host)
{
    bool given = l->weights.host_used > 0 || l->weights.watt > 0;
    return given ? lower_host_worth(l, host) : lower_default_weights(PLANNER_CONSOLIDATE).host_used;
}

static bool is_asked(const struct planner_problem *p, int host)
{
    return ARRAY_CONTAINS(p->sources, p->n_sources, host) || p->n_sources == 0;
}

bool lower_may_empty(const struct lower *l, int host, int64_t *ret_cost)
{
    const struct model_host *h = &l->m->hosts[host];
    *ret_cost = 0;
    if (!is_asked(l->p, host) || h->state != HOST_UP || h->standby_allowed == TRI_NO ||
        (l->p->awake != NULL && l->p->awake[host]))
        return false;
    if (l->n_disk_kinds > 0 && disk_writes_are_limited(l->p) &&
        disk_writes_check_emptying(l->m, host, NULL) != FIT_OK)
        return false;
    for (int i = 0; i < h->n_vms; i++) {
        if (l->in.initial[h->vms[i]] < 0)
            continue;
        if (l->in.fixed[h->vms[i]])
            return false;
        *ret_cost = sat_add(*ret_cost, l->in.move_cost[h->vms[i]]);
    }
    return *ret_cost < lower_empty_worth(l, host);
}

/* Packing weighs by itself which hosts are worth being emptied. */
static void set_open_costs(struct lower *l)
{
    struct instance *in = &l->in;
    if (l->p->mode == PLANNER_CONSOLIDATE || (l->weights.host_used == 0 && l->weights.watt == 0))
        return;
    in->open_cost = arena_array(&l->arena, (size_t)in->n_hosts, sizeof *in->open_cost);
    for (int h = 0; h < in->n_hosts; h++)
        in->open_cost[h] = lower_host_worth(l, h);
}

/* ---- of moves ---- */

/* More than the largest VMs cost together: 100 TiB. */
#define RELIEF_MOVE 10000000
/* A relief makes one more move to avoid copying this much disk data, which takes about as long. */
#define RELIEF_MOVE_DISK_MIB 4096

static milli how_dear(const struct planner_problem *p)
{
    bool weighed = p->mode == PLANNER_BALANCE || p->mode == PLANNER_CONSOLIDATE;
    return weighed ? MAX(p->min_return, (milli)1000) : 1000;
}

static int64_t counts_as(const struct planner_problem *p, int vm)
{
    return p->extra_moves != NULL ? 1 + p->extra_moves[vm] : 1;
}

int64_t lower_move_price(const struct lower *l, int vm)
{
    const struct planner_problem *p = l->p;
    if (p->mode == PLANNER_BALANCE)
        return MAX(sat_add(l->in.move_cost[vm], p->min_gain), (int64_t)1);
    if (has_weights(p) || p->vm_cost != NULL)
        return MAX(l->in.move_cost[vm], (int64_t)1);
    if (p->mode == PLANNER_RELIEVE) { /* of as few, the smallest: no score outweighs that */
        int64_t price = sat_add(RELIEF_MOVE * counts_as(p, vm), l->in.move_cost[vm]);
        return l->disk_price != NULL ? sat_add(price, l->disk_price[vm]) : price;
    }
    return sat_mul(l->weights.move, how_dear(p) * counts_as(p, vm)) / 1000;
}

static void set_move_costs(struct lower *l, const struct planner_weights *w)
{
    milli dearer = how_dear(l->p);
    if (w->move == 0 && w->move_gib == 0 && l->p->vm_cost == NULL)
        return;
    for (int v = 0; v < l->in.n_vms; v++) {
        const struct model_vm *vm = &l->m->vms[v];
        int64_t cost = sat_add(sat_mul(w->move, counts_as(l->p, v)),
                               sat_mul(w->move_gib, known_or_zero(vm->memory_mib)) / 1024);
        if (l->p->vm_cost != NULL)
            cost = sat_add(cost, known_or_zero(l->p->vm_cost[v]) / 1000);
        l->in.move_cost[v] = sat_mul(cost, dearer) / 1000;
    }
}

/* Returns the disk data that the VM's move writes to the best of the possible destinations. */
static int64_t find_least_writes(const struct lower *l, int vm)
{
    int64_t least = disk_writes_get_mib(l->m, vm, l->m->vms[vm].host);
    if (kept_copies_best_mib(&l->m->vms[vm]) == 0)
        return least;
    for (int h = 0; h < l->m->n_hosts; h++)
        if (!l->in.closed[h])
            least = MIN(least, disk_writes_get_mib(l->m, vm, h));
    return least;
}

/* A VM that stops at night can stay on a spare host for good, so its one copy is not counted. */
static void set_disk_prices(struct lower *l)
{
    if (l->p->mode != PLANNER_RELIEVE || l->n_disk_kinds == 0)
        return;
    l->disk_price = arena_array(&l->arena, (size_t)l->in.n_vms, sizeof *l->disk_price);
    for (int v = 0; v < l->in.n_vms; v++) {
        if (!l->runs[v] || l->in.fixed[v])
            continue;
        if (l->p->spare == NULL || !spare_order_vm_stops_at_night(&l->m->vms[v]))
            l->disk_price[v] = sat_mul(RELIEF_MOVE, find_least_writes(l, v)) / RELIEF_MOVE_DISK_MIB;
    }
}

struct owned {
    const char *owner; /* NULL: nobody's */
    int vm;
};

static int by_owner(const void *a, const void *b)
{
    const struct owned *x = a, *y = b;
    int c = (x->owner != NULL) - (y->owner != NULL); /* "" is an owner, and NULL is none */
    if (x->owner != NULL && y->owner != NULL)
        c = strcmp(x->owner, y->owner);
    return c != 0 ? c : x->vm - y->vm;
}

/* VMs of one owner count together, one that is nobody's for itself. */
static void set_owners(struct lower *l, int64_t weight)
{
    struct instance *in = &l->in;
    if (weight == 0 || in->n_vms == 0)
        return;
    _cleanup_(freep) struct owned *list = xcalloc((size_t)in->n_vms, sizeof *list);
    for (int v = 0; v < in->n_vms; v++)
        list[v] = (struct owned){l->m->vms[v].owner, v};
    qsort(list, (size_t)in->n_vms, sizeof *list, by_owner);
    in->service = arena_array(&l->arena, (size_t)in->n_vms, sizeof *in->service);
    for (int i = 0; i < in->n_vms; i++) {
        bool same = i > 0 && list[i].owner != NULL && list[i - 1].owner != NULL &&
                    strcmp(list[i].owner, list[i - 1].owner) == 0;
        in->n_services += !same;
        in->service[list[i].vm] = in->n_services - 1;
    }
    in->service_weight = weight;
}

static int depth(const char *domain)
{
    int n = *domain != '\0';
    for (const char *p = domain; (p = strchr(p, '/')) != NULL; p++)
        n++;
    return n;
}

/* Components of the failure domains that two hosts do not share; of a host whose domain nobody
 * knows, as many as there are at most. */
static int64_t levels_apart(const struct lower *l, int from, int to)
{
    const char *a = l->m->hosts[from].failure_domain, *b = l->m->hosts[to].failure_domain;
    if (a == NULL || b == NULL)
        return l->deepest;
    int shared = 0;
    for (size_t at = 0, n; (n = strcspn(a + at, "/")) > 0; at += n + 1) {
        if (n != strcspn(b + at, "/") || strncmp(a + at, b + at, n) != 0)
            break;
        shared++;
        if (a[at + n] == '\0' || b[at + n] == '\0')
            break;
    }
    return MAX(depth(a), depth(b)) - shared;
}

static void find_deepest(struct lower *l)
{
    for (int h = 0; h < l->m->n_hosts; h++)
        if (l->m->hosts[h].failure_domain != NULL)
            l->deepest = MAX(l->deepest, depth(l->m->hosts[h].failure_domain));
}

/* More than the whole range of a policy's score. */
#define DRAWBACK_RANK_COST 110000

int64_t lower_drawback_cost(const struct lower *l, int vm, int host)
{
    if (!l->has_drawbacks)
        return 0;
    enum planner_mode mode = l->p->mode;
    bool must_leave = mode == PLANNER_DRAIN || mode == PLANNER_RELIEVE || mode == PLANNER_RESTART;
    return (int64_t)DRAWBACK_RANK_COST * drawbacks_rank(l->m, vm, host, must_leave);
}

bool lower_drawback_forbids(const struct lower *l, int vm, int host)
{
    bool optimises = l->p->mode == PLANNER_BALANCE || l->p->mode == PLANNER_CONSOLIDATE;
    return optimises && lower_drawback_cost(l, vm, host) > 0;
}

int64_t lower_wishes(const struct lower *l, int vm, int host)
{
    int64_t n = 0;
    for (int i = l->wish_rule_first[vm]; i < l->wish_rule_first[vm + 1]; i++) {
        const struct model_rule *r = &l->m->rules[l->wish_rule[i]];
        bool unmet = r->type == RULE_KEEP ? host != l->m->vms[vm].home
                                          : lower_rule_forbids(l, l->wish_rule[i], host);
        n += unmet ? r->weight : 0;
    }
    return sat_mul(l->weights.soft_rule, n) / 1000;
}

int64_t lower_wish_cost(const struct lower *l, int vm, int host)
{
    if (l->wish_rule_first[vm] == l->wish_rule_first[vm + 1])
        return 0;
    return lower_wishes(l, vm, host) - lower_wishes(l, vm, l->m->vms[vm].host);
}

/* Twice the whole range of a policy's score, so that a poorly cooled host is the last choice. */
#define THERMAL_RANK_COST 200000

int64_t lower_thermal_cost(const struct lower *l, int vm, int host)
{
    if (l->m->hosts[host].thermal.state == THERMAL_OK)
        return 0;
    int rank = host_thermal_rank(&l->m->hosts[host]);
    /* An optional move pays only for the difference, so equal hosts can still be balanced. */
    if (l->p->mode != PLANNER_DRAIN && l->p->mode != PLANNER_RELIEVE &&
        l->p->mode != PLANNER_RESTART)
        rank -= host_thermal_rank(&l->m->hosts[l->m->vms[vm].host]);
    return (int64_t)THERMAL_RANK_COST * MAX(rank, 0);
}

/* Power saving repeats its moves every day, so a copy of 50 GiB outweighs any score of a host. */
#define NIGHTLY_GIB_COST 2000
/* More than the whole range of a policy's score, and less than a rolling update's preference. */
#define BLOCKED_SPARE_COST 105000

/* Returns true if the VM could not leave again at night, or only with a full copy of its disks. */
static bool would_block_spare_host(const struct model *m, int v)
{
    const struct model_vm *vm = &m->vms[v];
    if (!fit_has_local_disk(vm, &m->hosts[vm->host]) || spare_order_vm_stops_at_night(vm))
        return false;
    return !kept_copies_are_made(vm) || !copy_rule_allows_copy_to_save_power(m, v);
}

int64_t lower_disk_cost(const struct lower *l, int vm, int host)
{
    if (l->n_disk_kinds == 0)
        return 0;
    int64_t gib_cost = l->m->saves_power ? NIGHTLY_GIB_COST : l->weights.move_gib;
    int64_t forgone_mib = kept_copies_forgone_mib(&l->m->vms[vm], &l->m->hosts[host]);
    int64_t cost = sat_mul(gib_cost, forgone_mib) / 1024;
    if (l->p->spare != NULL && l->p->spare[host] && would_block_spare_host(l->m, vm))
        cost = sat_add(cost, BLOCKED_SPARE_COST);
    return cost;
}

enum fit_code lower_check_writes(const struct lower *l, int vm, int host, struct fit_refusal *ret)
{
    if (l->n_disk_kinds == 0 || !disk_writes_are_limited(l->p))
        return FIT_OK;
    return disk_writes_check(l->m, host, disk_writes_get_mib(l->m, vm, host), ret);
}

static int64_t pair_cost(void *ctx, int vm, int host)
{
    struct lower *l = ctx;
    const struct planner_weights *w = &l->weights;
    int home = l->m->vms[vm].host;
    int64_t cost = w->distance != 0 ? w->distance * levels_apart(l, home, host) : 0;
    cost += lower_wish_cost(l, vm, host) + lower_thermal_cost(l, vm, host);
    cost += destinations_condition_cost(l->p->fitness_costs, host);
    cost += lower_drawback_cost(l, vm, host);
    cost += lower_disk_cost(l, vm, host);
    if (l->p->judge != NULL && l->p->judge_only_filters)
        return l->p->judge_adds_no_cost ? cost : cost + w->score * 100;
    const struct planner_verdict *v = w->score != 0 ? verdicts_ask(l->verdicts, vm, host) : NULL;
    if (v != NULL)
        cost += w->score * (100000 - MIN(MAX(v->score, 0), 100000)) / 1000;
    return cost;
}

void lower_terms(struct lower *l, const struct planner_weights *w)
{
    l->weights = *w;
    set_evenness(l, w->imbalance);
    lower_curves(l);
    destinations_add_cost_curves(l);
    set_ratio(l, w->ratio);
    set_open_costs(l);
    set_move_costs(l, w);
    set_disk_prices(l);
    set_owners(l, w->owner_moves);
    find_deepest(l);
    l->in.pair_cost = pair_cost;
    l->in.pair_ctx = l;
}
