/* relieve.c - the smallest sufficient relief: for each source, the smallest set of VMs whose load
 * adds up to what must leave, each with a host that can take it.
 *
 * Which set: a covering knapsack, solved exactly over loads in 1/RELIEF_STEPS of the need (rounded
 * down, so that what it calls sufficient is). What then finds no host is set aside and the choice
 * is made anew. */
#include <stdio.h>

#include "planner/core/calm_vms.h"
#include "planner/core/room.h"
#include "planner/core/tiers.h"
#include "planner/core/wake.h"
#include "proto/base/util.h"

#define RELIEF_STEPS 400
/* The search that makes room may examine this many hosts for each VM, and for each source host. */
#define ROOM_EACH 2000
#define ROOM_ALL 10000
/* If a large fleet is full, source after source fails in the same way. After this many, no more
 * room is made in order to avoid a wake-up, and only one VM of each source is explained. */
#define FAILED_SOURCES_MAX 4

struct offer {
    int vm, n_vms; /* the first VM of a group that moves together, and the group's size */
    int64_t load, cost;
    bool out; /* found no host */
    bool chosen;
};

struct relief {
    struct solve *x;
    int source;
    int64_t need;
    struct offer *offers;
    int n;
    bool limited;       /* by how many may move */
    bool is_fleet_full; /* see FAILED_SOURCES_MAX */
    bool has_explained;
};

/* Sums the load and cost of o->vm's group. Returns false if one of its VMs cannot leave. */
static bool measure_block(const struct solve *x, struct offer *o)
{
    const int *vms = solve_block(x->l, o->vm, &o->n_vms);
    for (int i = 0; i < o->n_vms; i++) {
        if (x->l->movable[vms[i]] != FIT_OK || x->p->vm_load[vms[i]] == QUANTITY_UNKNOWN)
            return false;
        o->load = sat_add(o->load, inst_demand(&x->l->in, vms[i])[LOWER_LOAD]);
        o->cost = sat_add(o->cost, lower_move_price(x->l, vms[i]));
    }
    return true;
}

static void refuse_unknown_load(struct solve *x, int vm)
{
    struct fit_refusal why;
    fit_refuse(&why, FIT_UNKNOWN_LOAD, "the load of %s is not known", vm_label(&x->l->m->vms[vm]));
    solve_refuse(x, vm, MODEL_NONE, fit_code_name(why.code))->why = why;
}

static void find_offers(struct relief *r)
{
    const struct solve *x = r->x;
    const struct model_host *h = &x->l->m->hosts[r->source];
    for (int i = 0; i < h->n_vms; i++) {
        int vm = h->vms[i];
        struct offer o = {.vm = vm};
        if (x->l->in.initial[vm] < 0)
            continue;
        if (x->l->movable[vm] != FIT_OK) {
            solve_explain_vm(r->x, vm);
        } else if (x->p->vm_load[vm] == QUANTITY_UNKNOWN) {
            refuse_unknown_load(r->x, vm);
        } else if (x->l->block[vm] == vm && measure_block(x, &o) && o.load > 0) {
            /* Among equally cheap sets the one that takes least too much away. */
            o.cost = sat_add(sat_mul(o.cost, 1000), (int64_t)((__int128)o.load * 100 / r->need));
            r->offers[r->n++] = o;
        }
    }
}

/* best[j]: least cost of a load of at least j steps; take[i][j]: whether offer i is part of it. */
static void choose_cover(struct relief *r)
{
    int64_t best[RELIEF_STEPS + 1];
    size_t width = RELIEF_STEPS + 1;
    _cleanup_(freep) bool *take = xcalloc((size_t)r->n * width + 1, sizeof *take);
    for (int j = 0; j <= RELIEF_STEPS; j++)
        best[j] = j == 0 ? 0 : INT64_MAX;
    for (int i = 0; i < r->n; i++) {
        const struct offer *o = &r->offers[i];
        int64_t steps = (int64_t)((__int128)o->load * RELIEF_STEPS / r->need);
        if (o->out || steps == 0)
            continue;
        for (int64_t j = RELIEF_STEPS; j > 0; j--) {
            int64_t before = best[MAX(j - steps, 0)];
            if (before != INT64_MAX && sat_add(before, o->cost) < best[j]) {
                best[j] = sat_add(before, o->cost);
                take[(size_t)i * width + (size_t)j] = true;
            }
        }
    }
    if (best[RELIEF_STEPS] == INT64_MAX) { /* not enough in all: everything that helps goes */
        for (int i = 0; i < r->n; i++)
            r->offers[i].chosen = !r->offers[i].out;
        return;
    }
    int64_t j = RELIEF_STEPS;
    for (int i = r->n - 1; i >= 0; i--) {
        r->offers[i].chosen = j > 0 && take[(size_t)i * width + (size_t)j];
        if (r->offers[i].chosen)
            j = MAX(j - (int64_t)((__int128)r->offers[i].load * RELIEF_STEPS / r->need), 0);
    }
}

/* Where the chosen are more than may move: those of most load that are not. */
static void keep_to_limit(struct relief *r)
{
    int64_t left = solve_moves_left(r->x), n = 0;
    for (int i = 0; i < r->n; i++)
        n += r->offers[i].chosen ? r->offers[i].n_vms : 0;
    r->limited = n > left;
    for (int i = 0; r->limited && i < r->n; i++) {
        struct offer *o = &r->offers[i];
        o->chosen = !o->out && o->n_vms <= left;
        left -= o->chosen ? o->n_vms : 0;
    }
}

static int by_load(const void *a, const void *b)
{
    const struct offer *x = a, *y = b;
    if (x->load != y->load)
        return x->load > y->load ? -1 : 1;
    return x->vm - y->vm;
}

/* Place the chosen, largest first. One that finds no host is marked, and all come home again. */
static bool place_chosen(struct relief *r)
{
    for (int i = 0; i < r->n; i++) {
        struct offer *o = &r->offers[i];
        if (!o->chosen)
            continue;
        int to = solve_best_host(r->x, o->vm);
        if (to != MODEL_NONE) {
            solve_move_block(r->x, o->vm, to);
            continue;
        }
        o->out = true;
        if (!r->is_fleet_full || !r->has_explained)
            solve_explain_vm(r->x, o->vm);
        r->has_explained = true;
        for (int k = 0; k < i; k++)
            if (r->offers[k].chosen)
                solve_move_block(r->x, r->offers[k].vm, r->source);
        return false;
    }
    return true;
}

static int64_t placed_load(const struct relief *r)
{
    int64_t sum = 0;
    for (int i = 0; i < r->n; i++)
        if (r->offers[i].chosen)
            sum = sat_add(sum, r->offers[i].load);
    return sum;
}

/* The caller frees the array. */
static bool *mark_destinations(const struct solve *x)
{
    bool *takes = xcalloc((size_t)x->l->in.n_hosts + 1, sizeof *takes);
    for (int h = 0; h < x->l->in.n_hosts; h++)
        takes[h] = !x->l->in.closed[h];
    for (int i = 0; i < x->p->n_sources; i++)
        takes[x->p->sources[i]] = false;
    return takes;
}

/* Before waking a host for a VM that fits nowhere, and in a shortage, tries to make room by moving
 * other VMs between running hosts. Returns the load that this removes from the source. */
static int64_t place_by_making_room(struct relief *r, int64_t need)
{
    struct solve *x = r->x;
    _cleanup_(freep) bool *takes = mark_destinations(x);
    int64_t budget = ROOM_ALL, placed = 0;
    for (struct offer *o = r->offers; o < r->offers + r->n && placed < need; o++) {
        if (!o->out || !solve_may_move(x, o->vm))
            continue;
        if (x->p->trades_calm_vms != NULL)
            o->out = !calm_vms_make_room(x, takes, o->vm, &budget);
        else
            o->out = !room_make(x, takes, o->vm, ROOM_EACH, &budget);
        if (!o->out)
            placed = sat_add(placed, o->load);
    }
    return placed;
}

/* Small VMs that do not suffice can use up the room that one large VM needs, and no later plan
 * could then move it. Returns true if such a VM has left in their place. */
static bool place_large_vm_instead(struct relief *r)
{
    struct solve *x = r->x;
    _cleanup_(freep) bool *takes = mark_destinations(x);
    _cleanup_(freep) int *placed_on = xcalloc((size_t)r->n + 1, sizeof *placed_on);
    int64_t budget = ROOM_ALL;
    for (int i = 0; i < r->n; i++) {
        placed_on[i] = x->s->at[r->offers[i].vm];
        if (r->offers[i].chosen)
            solve_move_block(x, r->offers[i].vm, r->source);
    }
    for (const struct offer *o = r->offers; o < r->offers + r->n; o++) {
        if (!o->out || o->load < r->need || !solve_may_move(x, o->vm))
            continue;
        if (room_make(x, takes, o->vm, ROOM_EACH, &budget))
            return true;
    }
    for (int i = 0; i < r->n; i++)
        if (r->offers[i].chosen)
            solve_move_block(x, r->offers[i].vm, placed_on[i]);
    return false;
}

/* Room helps only VMs that found none; for the rest of what is missing more VMs have to be free to
 * go. */
static void advise(const struct relief *r, int64_t missing, const char *unit,
                   struct fit_refusal *why)
{
    const struct lower *l = r->x->l;
    const struct model_host *h = &l->m->hosts[r->source];
    char more[FIT_TEXT_MAX];
    int64_t homeless = 0;
    int left_out = 0, first = MODEL_NONE;
    for (int i = 0; i < r->n; i++)
        homeless = sat_add(homeless, r->offers[i].out ? r->offers[i].load : 0);
    for (int i = 0; i < h->n_vms; i++)
        if (l->in.initial[h->vms[i]] >= 0 && l->movable[h->vms[i]] == FIT_NOT_CANDIDATE &&
            left_out++ == 0)
            first = h->vms[i];
    if (r->n == 0)
        snprintf(more, sizeof more, "let the policy select a VM on %s that is able to migrate",
                 h->name);
    else if (left_out > 0)
        snprintf(more, sizeof more, "let more VMs of %s move: the policy did not select %s%s",
                 h->name, vm_label(&l->m->vms[first]), left_out > 1 ? " and others" : "");
    else
        snprintf(more, sizeof more,
                 "reduce the load on %s, or raise the policy's threshold: migrating all its "
                 "movable VMs is not enough",
                 h->name);
    int64_t room = MIN(homeless, missing);
    if (room == 0)
        fit_relax(why, FIT_NO_HOST, NULL, QUANTITY_UNKNOWN, NULL, "%s", more);
    else
        fit_relax(why, FIT_NO_HOST, "load", room, h->name,
                  "free %.1f %s of headroom on other hosts%s%s", (double)room / 1000, unit,
                  room < missing ? ", and " : "", room < missing ? more : "");
}

static void say_missing(struct relief *r, int64_t missing)
{
    const char *unit = r->x->p->load_unit != NULL ? r->x->p->load_unit : "units of load";
    const char *name = r->x->l->m->hosts[r->source].name;
    int64_t need = r->x->relief_asked != NULL ? r->x->relief_asked[r->source] : r->need;
    const char *cause = "";
    if (r->limited)
        cause = " with the moves that are allowed";
    else if (missing >= need)
        cause = ", because no suitable migration was found";
    struct fit_refusal why;
    /* The text has one decimal, and must not claim an excess of 0.0. */
    fit_refuse(&why, r->limited ? solve_limit_code(r->x) : FIT_NO_HOST,
               "%s stays %.1f %s above its target%s", name,
               (double)MAX(missing, (int64_t)100) / 1000, unit, cause);
    if (!r->limited)
        advise(r, missing, unit, &why);
    solve_refuse(r->x, MODEL_NONE, r->source, fit_code_name(why.code))->why = why;
    r->x->relief_missing = sat_add(r->x->relief_missing, missing);
}

/* Move all VMs of the set to the host, or none. */
static bool gather(struct solve *x, const struct inst_set *set, int host)
{
    _cleanup_(freep) int *was = xcalloc((size_t)set->n, sizeof *was);
    int n = 0;
    for (; n < set->n; n++) {
        int vm = set->members[n];
        was[n] = x->s->at[vm];
        if (was[n] == host)
            continue;
        verdicts_enter(x->l->verdicts, x->s->at);
        if (!solve_may_move(x, vm) || !solve_policy_accepts(x, vm, host) ||
            solve_block_delta(x, vm, host) == STATE_INFEASIBLE)
            break;
        solve_move_block(x, vm, host);
    }
    for (int i = n - 1; n < set->n && i >= 0; i--)
        solve_move_block(x, set->members[i], was[i]);
    return n == set->n;
}

/* If a VM with a should-affinity leaves, the other VMs of the rule follow where they can. This
 * comes last, so that it takes no moves or capacity from the relief of another host. */
static void keep_together(struct solve *x)
{
    const struct instance *in = &x->l->in;
    for (const struct inst_rule *r = in->rules; r < in->rules + in->n_rules; r++) {
        const struct inst_set *set = &in->sets[r->set];
        bool split = tiers_splits(x->l, r, x->s->at);
        for (int i = 0; split && i < set->n; i++) {
            int vm = set->members[i];
            split = x->s->at[vm] == in->initial[vm] || !gather(x, set, x->s->at[vm]);
        }
    }
}

/* Returns false if the relief falls short because VMs found no host. */
static bool relieve_one(struct solve *x, int source, int64_t need, bool is_fleet_full)
{
    struct relief r = {.x = x, .source = source, .need = need, .is_fleet_full = is_fleet_full};
    r.offers = xcalloc((size_t)x->l->m->hosts[source].n_vms + 1, sizeof *r.offers);
    find_offers(&r);
    qsort(r.offers, (size_t)r.n, sizeof *r.offers, by_load);
    do {
        choose_cover(&r);
        keep_to_limit(&r);
    } while (!place_chosen(&r));
    int64_t placed = placed_load(&r);
    bool may_avoid_wake = !is_fleet_full && wake_any_host_may_be_woken(x->l->m);
    if (placed < need && (x->p->trades_calm_vms != NULL || may_avoid_wake))
        placed = sat_add(placed, place_by_making_room(&r, need - placed));
    bool is_last_resort = x->p->trades_calm_vms != NULL && !is_fleet_full && !may_avoid_wake;
    if (is_last_resort && placed < need && placed == placed_load(&r))
        placed = place_large_vm_instead(&r) ? need : placed;
    if (placed < need)
        say_missing(&r, need - placed);
    free(r.offers);
    return placed >= need || !r.has_explained;
}

static int by_tier(const void *a, const void *b, void *ctx)
{
    const int64_t *tier = ctx;
    int p = *(const int *)a, q = *(const int *)b;
    return tier[p] != tier[q] ? (tier[p] > tier[q] ? -1 : 1) : p - q;
}

void solve_relieve(struct solve *x)
{
    const struct planner_problem *p = x->p;
    bool any = false, is_large = x->l->m->n_hosts > LOWER_LARGE_FLEET_HOSTS;
    int n_failed = 0;
    _cleanup_(freep) int *order = xcalloc((size_t)p->n_sources + 1, sizeof *order);
    for (int i = 0; i < p->n_sources; i++)
        order[i] = p->sources[i];
    if (p->host_tier != NULL)
        qsort_r(order, (size_t)p->n_sources, sizeof *order, by_tier, (void *)p->host_tier);
    for (int i = 0; i < p->n_sources; i++) {
        int64_t need = p->host_relief != NULL ? p->host_relief[order[i]] : 0;
        if (need <= 0 || p->vm_load == NULL)
            continue;
        any = true;
        if (!relieve_one(x, order[i], need, is_large && n_failed >= FAILED_SOURCES_MAX))
            n_failed++;
    }
    if (p->should == PLANNER_SHOULD_LAST_RESORT)
        keep_together(x);
    if (!any)
        snprintf(x->reason, sizeof x->reason, "no host needs to reduce its load");
}
