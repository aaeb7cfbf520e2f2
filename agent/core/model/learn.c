#include "agent/core/model/learn.h"

#include "agent/core/plan/plan.h"
#include "agent/core/state/state.h"
#include "planner/core/model/sites.h"
#include "proto/base/sorted.h"

#define SETUP_MS                                                                                   \
    1500 /* of a move that is not copying: connections, and both hosts looked at; until it         \
          * can be told from what moves took */
#define SETUP_MOVES 24      /* from which that is told, the newest ... */
#define SETUP_LEAST 4       /* ... so many at least ... */
#define SETUP_SPREAD 1000   /* ... whose copying differs by so many ms: alike ones tell nothing */
#define SETUP_LONG 10000000 /* ms: longer ones would decide alone */
#define NEIGHBOURS 64       /* newer moves that are looked at for what ran beside one */
#define LEAST_MS 3000       /* shorter moves are mostly that */
#define LEAST_WITH_DISKS_MS 30000
#define AS_ALLOWED 80 /* per cent of the bandwidth it was given: the link is not to blame */
/* At or above this rate per connection, the CPU rather than the link may be what limits zstd. */
#define ZSTD_CPU_BOUND_MBPS 250

/* One move that succeeded and was measured. */
struct lesson {
    const struct plan *plan;
    const struct plan_move *move;
    uint64_t ended, ms, mib;
    uint64_t setup_ms; /* 0 if the source did not measure the setup */
    uint32_t downtime_ms;
};

struct lessons {
    struct lesson *items;
    size_t n, cap;
    uint64_t setup_ms; /* 0: not known */
};

static void add_plan(struct lessons *l, const struct plan *p)
{
    for (size_t i = 0; i < p->body->n_moves; i++) {
        const Skein__ActionReport *r = p->items[i].report;
        bool measured = r != NULL && r->state == SKEIN__ACTION_STATE__ACTION_SUCCEEDED &&
                        r->has_transferred_mib && r->has_downtime_ms && r->started_at_ms != 0 &&
                        r->ended_at_ms > r->started_at_ms;
        if (!measured || p->body->moves[i].how.mode == MIGRATE_OFFLINE ||
            p->body->moves[i].type != PLAN_MIGRATE || p->body->moves[i].how.rdma)
            continue;
        /* Reading the disks took much of the time, which says nothing about the link. */
        if (r->saved_mib > 0)
            continue;
        /* The link idles for seconds while a move freezes and proves its disks. */
        const struct migration_choice *how = &p->body->moves[i].how;
        bool has_proofs = how->storage == MIGRATE_STORAGE_ALL && !how->between_sites;
        if (has_proofs && r->ended_at_ms - r->started_at_ms < LEAST_WITH_DISKS_MS)
            continue;
        ARRAY_APPEND(l->items, l->n, l->cap,
                     (struct lesson){.plan = p,
                                     .move = &p->body->moves[i],
                                     .ended = r->ended_at_ms,
                                     .ms = r->ended_at_ms - r->started_at_ms,
                                     .mib = r->transferred_mib,
                                     .setup_ms = MIN(r->setup_ms, (uint64_t)SETUP_LONG),
                                     .downtime_ms = r->downtime_ms});
    }
}

static int newest_first(const void *a, const void *b)
{
    const struct lesson *x = a, *y = b;
    if (x->ended != y->ended)
        return x->ended > y->ended ? -1 : 1;
    return strcmp(x->move->uuid, y->move->uuid);
}

/* ---- VMs ---- */

/* Sums until learn() divides them. */
static void teach_vm(struct learnt *l, const struct lesson *x)
{
    size_t at = LOWER_BOUND(i, l->n_vms, strcmp(l->vms[i].uuid, x->move->uuid) < 0);
    if (at == l->n_vms || strcmp(l->vms[at].uuid, x->move->uuid) != 0)
        ARRAY_INSERT(l->vms, l->n_vms, l->cap_vms, at, (struct learnt_vm){.uuid = x->move->uuid});
    struct learnt_vm *vm = &l->vms[at];
    if (vm->n + vm->n_zstd == LEARN_MOVES)
        return;
    vm->downtime_ms = MAX(vm->downtime_ms, x->downtime_ms);
    if (x->move->how.zstd_level > 0) {
        vm->n_zstd++;
        vm->zstd_mib += MIN(x->mib, (uint64_t)INT32_MAX);
        return;
    }
    vm->n++;
    vm->ms += MIN(x->ms, (uint64_t)INT32_MAX);
    vm->mib += MIN(x->mib, (uint64_t)INT32_MAX);
}

/* ---- links ---- */

static struct learnt_link *link_of(struct learnt *l, const char *host)
{
    size_t at = LOWER_BOUND(i, l->n_links, strcmp(l->links[i].host, host) < 0);
    if (at == l->n_links || strcmp(l->links[at].host, host) != 0)
        ARRAY_INSERT(l->links, l->n_links, l->cap_links, at, (struct learnt_link){.host = host});
    return &l->links[at];
}

static const char *end_of(const struct lesson *x, bool out)
{
    return out ? x->move->from : x->move->to;
}

/* What the link at that end carried while this one ran: moves that run at once share it. */
static uint64_t carried_mib(const struct lessons *l, size_t at, bool out)
{
    const struct lesson *x = &l->items[at];
    uint64_t began = x->ended - x->ms, sum = 0;
    for (size_t i = at - MIN(at, (size_t)NEIGHBOURS); i < l->n && l->items[i].ended > began; i++) {
        const struct lesson *y = &l->items[i];
        uint64_t from = MAX(began, y->ended - y->ms), to = MIN(x->ended, y->ended);
        if (to > from && strcmp(end_of(x, out), end_of(y, out)) == 0)
            sum += MIN(y->mib, (uint64_t)INT32_MAX) * (to - from) / y->ms;
    }
    return sum;
}

/* Returns the time in which a migration sent data. The bounds limit the error of a short copy. */
static uint64_t copy_ms(const struct lessons *l, const struct lesson *x, uint64_t default_setup_ms)
{
    if (x->move->how.between_sites)
        return x->ms - MIN(x->ms / 2, (uint64_t)SITE_SETUP_MS);
    if (x->setup_ms > 0)
        return x->ms - MIN(x->ms / 4 * 3, x->setup_ms);
    return x->ms - MIN(x->ms / 2, l->setup_ms > 0 ? l->setup_ms : default_setup_ms);
}

/* Returns the rate at one end of a step, over the time in which any of its migrations sent data. */
static uint64_t step_mbps(const struct lessons *l, size_t at, bool out)
{
    const struct lesson *x = &l->items[at];
    uint64_t mib = 0, ms = 0, earliest = UINT64_MAX;
    for (size_t i = at - MIN(at, (size_t)NEIGHBOURS); i < MIN(l->n, at + NEIGHBOURS); i++) {
        const struct lesson *y = &l->items[i];
        if (y->plan != x->plan || y->move->step != x->move->step ||
            strcmp(end_of(x, out), end_of(y, out)) != 0)
            continue;
        uint64_t until = MIN(y->ended, earliest);
        earliest = MIN(earliest, y->ended - copy_ms(l, y, MIGRATION_SETUP_MS));
        ms += until - earliest;
        mib += MIN(y->mib, (uint64_t)INT32_MAX);
    }
    if (ms + MIGRATION_SETUP_MS < LEAST_MS)
        return 0;
    return mib * 8389 / ms;
}

/* Returns the rate of the migration's busier host, which was the bottleneck. The rate applies to
 * both hosts, because the other host could have carried at least as much. */
static uint64_t rate_mbps(const struct lessons *l, size_t at)
{
    const struct migration_choice *how = &l->items[at].move->how;
    if (how->concurrent > 0 || (l->items[at].plan->body->n_moves > 1 && !how->between_sites))
        return MAX(step_mbps(l, at, true), step_mbps(l, at, false));
    uint64_t mib = MAX(carried_mib(l, at, true), carried_mib(l, at, false));
    return mib * 8389 / copy_ms(l, &l->items[at], SETUP_MS); /* 2^20 * 8 / 1000 */
}

static bool as_allowed(const struct lesson *x, uint64_t mbps)
{
    uint64_t allowed = (uint64_t)x->move->how.bandwidth_mib_s * 8389 / 1000;
    return allowed > 0 && mbps * 100 >= allowed * AS_ALLOWED;
}

static bool may_be_cpu_bound(const struct lesson *x)
{
    uint64_t mbps = MIN(x->mib, (uint64_t)INT32_MAX) * 8389 / x->ms;
    return x->move->how.zstd_level > 0 &&
           mbps / MAX(x->move->how.parallel, 1u) >= ZSTD_CPU_BOUND_MBPS;
}

/* Returns the highest rate of the newest migrations in this direction. Returns 0 if none counts, or
 * if all had a bandwidth limit and one reached it, so that the link may be faster. */
static uint64_t fastest(const struct lessons *l, const char *host, bool out)
{
    uint64_t best = 0;
    unsigned n = 0;
    bool reached_limit = false, all_limited = true;
    for (size_t i = 0; i < l->n && n < LEARN_LINKS; i++) {
        const struct lesson *x = &l->items[i];
        if ((x->ms < LEAST_MS && x->move->how.concurrent == 0) || strcmp(end_of(x, out), host) != 0)
            continue;
        uint64_t mbps = rate_mbps(l, i);
        reached_limit = reached_limit || as_allowed(x, mbps);
        all_limited = all_limited && x->move->how.bandwidth_mib_s > 0;
        if (may_be_cpu_bound(x)) /* a CPU-bound zstd rate would understate the link speed */
            mbps *= 2;
        best = MAX(best, mbps);
        n++;
    }
    return reached_limit && all_limited ? 0 : best;
}

/* What a move takes besides its copying: where the line through the newest ones, by how long their
 * bytes need at the speed that they were allowed, meets nought. 0: it cannot be told. */
static uint64_t setup_of(const struct lessons *l)
{
    int64_t n = 0, x = 0, y = 0, xx = 0, xy = 0, shortest = SETUP_LONG;
    for (size_t i = 0; i < l->n && n < SETUP_MOVES; i++) {
        const struct lesson *m = &l->items[i];
        if (m->move->how.bandwidth_mib_s == 0 || m->ms >= SETUP_LONG || m->move->how.between_sites)
            continue;
        uint64_t bytes = carried_mib(l, i, true) * 1000 / m->move->how.bandwidth_mib_s;
        int64_t copying = (int64_t)MIN(bytes, (uint64_t)SETUP_LONG), took = (int64_t)m->ms;
        n++;
        x += copying;
        y += took;
        xx += copying * copying;
        xy += copying * took;
        shortest = MIN(shortest, took);
    }
    int64_t spread = n * xx - x * x; /* n^2 times their variance */
    if (n < SETUP_LEAST || spread < n * n * SETUP_SPREAD * SETUP_SPREAD)
        return 0;
    int64_t slope = (n * xy - x * y) / (spread / 1000); /* thousandths */
    return (uint64_t)MAX(MIN((y - slope * x / 1000) / n, shortest * 3 / 4), (int64_t)1);
}

/* Returns the mean setup time of the newest migrations within a site, if their sources measured
 * most of them. Otherwise, as with migrations through a manager, returns the inferred time. */
static uint64_t typical_setup_ms(const struct lessons *l)
{
    uint64_t sum = 0, measured = 0, n = MIN(l->n, (size_t)LEARN_LINKS);
    for (size_t i = 0; i < n; i++) {
        if (l->items[i].setup_ms == 0 || l->items[i].move->how.between_sites)
            continue;
        sum += l->items[i].setup_ms;
        measured++;
    }
    return measured > n / 2 ? sum / measured : l->setup_ms;
}

void learn(const struct state *state, struct learnt *ret)
{
    struct lessons l = {0};
    *ret = (struct learnt){0};
    FOR_EACH_PLAN (p, state)
        add_plan(&l, p);
    ARRAY_SORT(l.items, l.n, newest_first);
    for (size_t i = 0; i < l.n; i++) {
        /* A VM's figures predict its memory, and a report does not separate that from the disks. */
        if (l.items[i].move->how.storage == MIGRATE_STORAGE_NONE)
            teach_vm(ret, &l.items[i]);
        link_of(ret, l.items[i].move->from);
        link_of(ret, l.items[i].move->to);
    }
    for (size_t i = 0; i < ret->n_vms; i++) {
        ret->vms[i].ms /= MAX(ret->vms[i].n, 1u);
        ret->vms[i].mib /= MAX(ret->vms[i].n, 1u);
        ret->vms[i].zstd_mib /= MAX(ret->vms[i].n_zstd, 1u);
    }
    l.setup_ms = setup_of(&l);
    ret->setup_ms = typical_setup_ms(&l);
    for (size_t i = 0; i < ret->n_links; i++) {
        ret->links[i].out_mbps = fastest(&l, ret->links[i].host, true);
        ret->links[i].in_mbps = fastest(&l, ret->links[i].host, false);
    }
    free(l.items);
}

void learnt_done(struct learnt *l)
{
    free(l->vms);
    free(l->links);
    *l = (struct learnt){0};
}

const struct learnt_vm *learnt_vm(const struct learnt *l, const char *uuid)
{
    size_t at = LOWER_BOUND(i, l->n_vms, strcmp(l->vms[i].uuid, uuid) < 0);
    return at < l->n_vms && strcmp(l->vms[at].uuid, uuid) == 0 ? &l->vms[at] : NULL;
}

const struct learnt_link *learnt_link(const struct learnt *l, const char *host)
{
    size_t at = LOWER_BOUND(i, l->n_links, strcmp(l->links[i].host, host) < 0);
    return at < l->n_links && strcmp(l->links[at].host, host) == 0 ? &l->links[at] : NULL;
}

/* ---- into the fleet ---- */

/* Measured in real time: the world's may pass faster. */
static void put_learnt_vm(struct model_vm *o, const struct learnt *l, const struct moment *now)
{
    const struct learnt_vm *vm = learnt_vm(l, o->uuid);
    if (vm == NULL)
        return;
    o->moved_downtime_ms = (int64_t)vm->downtime_ms;
    if (vm->n_zstd > 0)
        o->moved_zstd_mib = (int64_t)vm->zstd_mib;
    if (vm->n == 0)
        return;
    o->moved_ms = hv_clock_span(&now->clock, (msec)vm->ms);
    o->moved_mib = (int64_t)vm->mib;
}

static uint64_t rate_in_world(uint64_t mbps, const struct moment *now)
{
    return mbps * 1000 / (uint64_t)MAX(hv_clock_span(&now->clock, 1000), (msec)1);
}

static void put_learnt_link(struct model_host *o, const struct learnt *l, const struct moment *now)
{
    const struct learnt_link *link = learnt_link(l, o->name);
    if (l->setup_ms > 0)
        o->measured_setup_ms = hv_clock_span(&now->clock, (msec)l->setup_ms);
    if (link != NULL && link->out_mbps > 0)
        o->measured_out_mbps = (int64_t)rate_in_world(link->out_mbps, now);
    if (link != NULL && link->in_mbps > 0)
        o->measured_in_mbps = (int64_t)rate_in_world(link->in_mbps, now);
}

void learn_put(const struct state *state, const struct moment *now, struct fleet_model *fleet)
{
    struct learnt l;
    learn(state, &l);
    FOR_EACH_FLEET_VM (o, fleet)
        put_learnt_vm(o, &l, now);
    FOR_EACH_FLEET_HOST (o, fleet)
        put_learnt_link(o, &l, now);
    learnt_done(&l);
}
