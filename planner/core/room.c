#include "planner/core/room.h"

#include "planner/core/search/random.h"
#include "planner/core/search/roster.h"

#define DISPLACED_MAX 12  /* by one VM */
#define RESIDENTS_MAX 128 /* of one host that are considered */
#define FAILURES_MAX 30   /* of one VM, after which the search gives up */
#define HOSTS_SAMPLED 128 /* for one displacement in a large fleet */

/* What displacing a VM costs, in moves. */
#define COST_MOVED 0.15   /* the plan moves it anyway */
#define COST_HOMELESS 1.0 /* no host has enough free memory for it */
#define COST_SIZE 0.6     /* for a VM as large as the one that displaces it */
#define COST_FAILURE 0.5  /* for each time that it found no host */
#define COST_NOISE 0.2

struct change {
    int vm, from;
};

struct room {
    struct solve *x;
    struct state *s;
    const struct instance *in;
    struct roster roster;
    struct random rng;
    int *hosts, n_hosts; /* that take VMs */
    int limbo;           /* the host that holds displaced VMs meanwhile, whatever its capacity */
    int *pool, n_pool;   /* VMs in limbo */
    int *failures;       /* [vm] */
    int64_t largest_gap; /* free memory of the emptiest host */
    struct change *log;
    size_t n_log, cap_log;
    int64_t work;
};

struct displacement {
    int host, n, vms[DISPLACED_MAX];
    double cost;
};

static void move(struct room *r, int vm, int host)
{
    ARRAY_APPEND(r->log, r->n_log, r->cap_log, (struct change){vm, r->s->at[vm]});
    roster_move(&r->roster, vm, host);
}

static bool may_enter(const struct room *r, int vm, int host)
{
    struct verdicts *verdicts = r->x->l->verdicts;
    if (state_broken_rule(r->s, vm, host) >= 0)
        return false;
    verdicts->deferred = true;
    bool allowed = host == r->in->initial[vm] || r->in->allowed(r->in->allowed_ctx, vm, host);
    verdicts->deferred = false;
    return allowed && solve_policy_accepts(r->x, vm, host);
}

/* The VM's own host if it fits there, which saves a move; otherwise the tightest fit; or -1. */
static int free_host(struct room *r, int vm)
{
    int best = -1;
    int64_t least = INT64_MAX;
    r->largest_gap = 0;
    verdicts_enter(r->x->l->verdicts, r->s->at);
    for (int i = 0; i < r->n_hosts; i++) {
        int h = r->hosts[i];
        int64_t gap = state_room(r->s, h, LOWER_MEMORY),
                rank = h == r->in->initial[vm] ? INT64_MIN : gap;
        r->largest_gap = MAX(r->largest_gap, gap);
        if (rank < least && state_has_room(r->s, vm, h, NULL) && may_enter(r, vm, h)) {
            best = h;
            least = rank;
        }
    }
    r->work += 1 + r->n_hosts / 16;
    return best;
}

/* ---- whom to displace ---- */

/* A class that overrides holds does so for the VMs that must leave, not for bystanders. */
static bool may_displace(const struct room *r, int vm)
{
    const struct planner_problem *p = r->x->p;
    if (r->in->fixed[vm] || r->in->joined[vm])
        return false;
    return r->s->at[vm] != r->in->initial[vm] || !p->override_holds ||
           fit_movable(p->model, vm, p->now, p->cooldown_ms, false, NULL) == FIT_OK;
}

static double cost_of(struct room *r, int vm, int by)
{
    int64_t size = inst_demand(r->in, vm)[LOWER_MEMORY];
    return (r->s->at[vm] == r->in->initial[vm] ? 1 : COST_MOVED) +
           (size > r->largest_gap ? COST_HOMELESS : 0) + COST_FAILURE * r->failures[vm] +
           COST_SIZE * (double)size /
               (double)MAX(inst_demand(r->in, by)[LOWER_MEMORY], (int64_t)1) +
           COST_NOISE * random_below(&r->rng, 1024) / 1024;
}

/* The resources of a host that are short, and by how much. */
struct shortage {
    int n, resource[INSTANCE_RESOURCES_MAX];
    int64_t amount[INSTANCE_RESOURCES_MAX], left[INSTANCE_RESOURCES_MAX];
};

/* How much of what is still short the VM's departure would free. */
static double relief_by(const struct room *r, const struct shortage *lack, int vm)
{
    double sum = 0;
    for (int k = 0; k < lack->n; k++)
        if (lack->left[k] > 0)
            sum += (double)MIN(inst_demand(r->in, vm)[lack->resource[k]], lack->left[k]) /
                   (double)lack->amount[k];
    return sum;
}

/* Returns whether anything is still short. */
static bool lessen(const struct room *r, struct shortage *lack, int vm)
{
    bool any = false;
    for (int k = 0; k < lack->n; k++) {
        lack->left[k] -= inst_demand(r->in, vm)[lack->resource[k]];
        any = any || lack->left[k] > 0;
    }
    return any;
}

static struct shortage shortage_on(const struct room *r, int vm, int host)
{
    struct shortage lack;
    lack.n = 0;
    for (int k = 0; k < r->in->n_resources; k++)
        if (state_lacks(r->s, vm, host, k)) {
            lack.resource[lack.n] = k;
            lack.amount[lack.n] = lack.left[lack.n] =
                inst_demand(r->in, vm)[k] - state_room(r->s, host, k);
            lack.n++;
        }
    return lack;
}

/* A greedy cover of the host's shortage. It replaces *best if it is cheaper. */
static void try_host(struct room *r, int vm, int host, struct displacement *best)
{
    struct shortage lack = shortage_on(r, vm, host);
    struct displacement d = {.host = host};
    int vms[RESIDENTS_MAX], n = 0;
    double costs[RESIDENTS_MAX];
    for (int v = r->roster.first[host]; v >= 0 && n < RESIDENTS_MAX && lack.n > 0;
         v = r->roster.next[v])
        if (may_displace(r, v)) {
            costs[n] = cost_of(r, v, vm);
            vms[n++] = v;
        }
    for (bool is_short = true; is_short;) {
        int pick = -1;
        double most = 0;
        for (int i = 0; i < n; i++) {
            double yield = relief_by(r, &lack, vms[i]) / costs[i];
            pick = yield > most ? i : pick;
            most = MAX(most, yield);
        }
        if (pick < 0 || d.n == DISPLACED_MAX || d.cost + costs[pick] >= best->cost)
            return;
        d.cost += costs[pick];
        d.vms[d.n++] = vms[pick];
        is_short = lessen(r, &lack, vms[pick]);
        vms[pick] = vms[--n];
        costs[pick] = costs[n];
    }
    if (may_enter(r, vm, host))
        *best = d;
}

static bool displace(struct room *r, int vm)
{
    struct displacement best = {.host = -1, .cost = 1e18};
    int first = (int)random_below(&r->rng, (uint32_t)r->n_hosts);
    for (int i = 0; i < r->n_hosts && (i < HOSTS_SAMPLED || best.host < 0); i++, r->work++)
        try_host(r, vm, r->hosts[(first + i) % r->n_hosts], &best);
    if (best.host < 0)
        return false;
    for (int i = 0; i < best.n; i++) {
        move(r, best.vms[i], r->limbo);
        r->pool[r->n_pool++] = best.vms[i];
    }
    move(r, vm, best.host);
    return true;
}

/* ---- the search ---- */

static int take_largest(struct room *r)
{
    int at = 0;
    for (int i = 1; i < r->n_pool; i++)
        if (inst_demand(r->in, r->pool[i])[LOWER_MEMORY] >
            inst_demand(r->in, r->pool[at])[LOWER_MEMORY])
            at = i;
    int vm = r->pool[at];
    r->pool[at] = r->pool[--r->n_pool];
    return vm;
}

static bool empty_pool(struct room *r, int64_t effort)
{
    while (r->n_pool > 0 && r->work < effort) {
        int vm = take_largest(r), host = free_host(r, vm);
        if (host >= 0) {
            move(r, vm, host);
            continue;
        }
        if (++r->failures[vm] > MIN(r->n_hosts + 2, FAILURES_MAX) || !displace(r, vm))
            return false;
    }
    return r->n_pool == 0;
}

/* Displaced VMs return to their own host if it has room again. */
static void send_home(struct room *r, const bool *takes)
{
    for (size_t i = 0, n = r->n_log; i < n; i++) {
        int vm = r->log[i].vm, home = r->in->initial[vm];
        if (takes[home] && r->s->at[vm] != home && state_has_room(r->s, vm, home, NULL) &&
            may_enter(r, vm, home))
            move(r, vm, home);
    }
}

static bool fits_in_sum(const struct room *r, int vm)
{
    for (int k = 0; k < r->in->n_resources; k++) {
        int64_t sum = 0;
        for (int i = 0; i < r->n_hosts; i++)
            sum = sat_add(sum, MAX(state_room(r->s, r->hosts[i], k), (int64_t)0));
        if (sum < inst_demand(r->in, vm)[k])
            return false;
    }
    return r->n_hosts > 0;
}

static bool search(struct room *r, const bool *takes, int vm, int64_t effort)
{
    int64_t most_moved = sat_add(r->s->n_moved, solve_moves_left(r->x));
    r->pool[r->n_pool++] = vm;
    bool found = empty_pool(r, effort);
    if (found)
        send_home(r, takes);
    if (found && state_rules_hold(r->s) && r->s->n_moved <= most_moved)
        return true;
    for (size_t i = r->n_log; i-- > 0;)
        state_move(r->s, r->log[i].vm, r->log[i].from);
    return false;
}

bool room_make(struct solve *x, const bool *takes, int vm, int64_t effort, int64_t *budget)
{
    const struct instance *in = x->s->in;
    if (*budget <= 0 || in->joined[vm] || solve_out_of_effort(x))
        return false;
    _cleanup_(freep) int *hosts = xcalloc((size_t)in->n_hosts + 1, sizeof *hosts);
    struct room r = {.x = x, .s = x->s, .in = in, .hosts = hosts, .limbo = x->s->at[vm]};
    for (int h = 0; h < in->n_hosts; h++)
        if (takes[h])
            hosts[r.n_hosts++] = h;
    if (!fits_in_sum(&r, vm))
        return false;
    r.pool = xcalloc((size_t)in->n_vms + 1, sizeof *r.pool);
    r.failures = xcalloc((size_t)in->n_vms + 1, sizeof *r.failures);
    r.work = in->n_vms / 64; /* for the roster */
    roster_init(&r.roster, x->s);
    random_seed(&r.rng, x->p->seed + (uint64_t)vm + (uint64_t)x->s->evaluations);
    /* No displaced VM stays in limbo. Scoring it there would make the policy's view of the cluster
     * undo and redo all moves of the plan, for each displaced VM. */
    if (r.limbo == in->initial[vm] && !takes[r.limbo])
        x->l->verdicts->holding_host = r.limbo;
    bool found = search(&r, takes, vm, MIN(effort, *budget) + r.work);
    x->l->verdicts->holding_host = MODEL_NONE;
    *budget -= r.work;
    x->s->evaluations += r.work;
    roster_done(&r.roster);
    free(r.pool);
    free(r.failures);
    free(r.log);
    return found;
}
