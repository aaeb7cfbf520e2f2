#include "planner/core/refine/branch.h"

#include <string.h>

#include "proto/base/util.h"

void branch_init(struct branch *b, struct job *j, struct bounds *bounds, struct route *route)
{
    const struct instance *in = &j->l->in;
    *b = (struct branch){
        .j = j,
        .bounds = bounds,
        .route = route,
        .doubt = {.missing = INT64_MAX},
        .loose = xcalloc((size_t)in->n_hosts * (size_t)in->n_resources + 1, sizeof(int64_t)),
        .closed = xcalloc((size_t)j->n_units + 1, sizeof(int)),
        .menders = xcalloc(2 * (size_t)in->n_vms + 1, sizeof(int))};
}

void branch_done(struct branch *b)
{
    free(b->loose);
    free(b->closed);
    free(b->menders);
}

static void count_loose(struct branch *b, const struct unit *u, int sign)
{
    const struct instance *in = &b->j->l->in;
    for (int r = 0; r < in->n_resources; r++)
        if (!in->resource[r].transient)
            b->loose[u->home * in->n_resources + r] += sign * u->demand[r];
}

/* ---- what has to be mended ---- */

struct flaw {
    int host, resource; /* overfull by what came; or -1 */
    int rule;           /* worse than at the start; or -1 */
};

static bool find_flaw(const struct job *j, struct flaw *ret)
{
    const struct state *s = j->s;
    *ret = (struct flaw){-1, -1, -1};
    for (int i = 0; !state_rules_hold(s) && ret->rule < 0; i++)
        if (s->in->rules[i].hard && s->violations[i] > s->violations_before[i])
            ret->rule = i;
    for (const struct unit *u = j->units; ret->rule < 0 && u < j->units + j->n_units; u++)
        for (int r = 0, h = job_at(s, u); h != u->home && r < s->in->n_resources; r++)
            if (u->demand[r] > 0 && state_room(s, h, r) < 0) {
                *ret = (struct flaw){h, r, -1};
                return true;
            }
    return ret->rule >= 0;
}

/* The first open unit that could mend the flaw; without one, the first that is wanted. Or NULL. */
static struct unit *next_unit(struct branch *b, const struct flaw *flaw)
{
    struct job *j = b->j;
    int first = j->n_units;
    for (int i = 0, n = flaw->rule >= 0 ? wrongs_menders(j->s, flaw->rule, b->menders) : 0; i < n;
         i++) {
        int unit = j->unit_of[b->menders[i]];
        first = unit >= 0 && j->units[unit].open ? MIN(first, unit) : first;
    }
    for (int i = 0; flaw->rule < 0 && i < first; i++) {
        const struct unit *u = &j->units[i];
        bool makes_room = flaw->host == u->home && u->demand[flaw->resource] > 0;
        first = u->open && (flaw->host >= 0 ? makes_room : u->wanted) ? i : first;
    }
    return first < j->n_units ? &j->units[first] : NULL;
}

/* ---- is it worth going on? ---- */

/* With this spent on top of the bound. */
static bool is_beaten(struct branch *b, struct bound bound, int64_t more, bool by_cost)
{
    const struct score *best = &b->j->best;
    int64_t spent = sat_add(sat_add(b->paid, more), bound.spent);
    if (bound.missing != best->missing)
        return bound.missing > best->missing;
    if (spent > best->spent || (spent == best->spent && b->seek == SEEK_FEWER))
        return true;
    if (!by_cost || b->seek == SEEK_FEWER || (spent < best->spent && b->seek == SEEK_BOTH))
        return false;
    int64_t slack = sat_sub(best->spent, sat_add(b->paid, bound.spent));
    return bound_cost(b->bounds, slack, true) >= best->cost;
}

/* Can one more move, at least, lead to a better plan? u: a unit that is not wanted makes it. */
static bool has_hope(struct branch *b, int64_t moves, const struct unit *u)
{
    int64_t left = moves - (u != NULL ? u->n : 0);
    struct bound bound = bound_goal(b->bounds, MAX(left, (int64_t)0));
    int64_t more = u != NULL ? u->price : bound.moves ? 0 : b->j->least_price;
    return moves > 0 && left >= 0 && !is_beaten(b, bound, more, u == NULL);
}

/* The same for the moves that are left; notes where more of them would have helped. */
static bool goes_on(struct branch *b, const struct unit *u)
{
    if (has_hope(b, b->moves_left, u))
        return true;
    b->cut = b->cut || has_hope(b, b->j->moves_max - b->j->s->n_moved, u);
    return false;
}

static void look_at(struct branch *b)
{
    struct job *j = b->j;
    struct score score = job_score(j, b->paid);
    struct score longer = {score.missing, sat_add(score.spent, j->least_price), INT64_MIN};
    if (score_compare(score, j->best) >= 0)
        return;
    enum route_answer answer = route_straight(b->route, score_compare(longer, j->best) < 0);
    if (answer == ROUTE_UNKNOWN)
        longer.spent = score.spent;
    if (answer != ROUTE_FOUND && score_compare(longer, b->doubt) < 0)
        b->doubt = longer;
}

/* ---- where one unit goes ---- */

/* Nothing that a plan is judged by tells it from the one before. */
static bool is_twin(struct job *j, struct unit *u)
{
    const struct lower *l = j->l;
    if (u == j->units || l->in.service != NULL || l->p->deadline_ms != 0)
        return false;
    struct unit *other = u - 1;
    int v = u->vms[0], w = other->vms[0];
    const int *sets = j->s->vm_set_first, *wishes = l->wish_rule_first;
    return u->home == other->home && u->n + other->n == 2 && !other->open &&
           u->price == other->price && u->move_cost == other->move_cost &&
           u->asked == other->asked && l->class_of[v] == l->class_of[w] && sets[v] == sets[v + 1] &&
           sets[w] == sets[w + 1] && wishes[v] == wishes[v + 1] && wishes[w] == wishes[w + 1] &&
           memcmp(u->demand, other->demand, sizeof u->demand) == 0 &&
           memcmp(job_way(j, u), job_way(j, other), (size_t)l->in.n_hosts * sizeof *u->way) == 0;
}

struct option {
    int host;
    bool crowds; /* others would have to leave */
    int64_t cost;
};

/* False: there is no room for it even if all leave that may. */
static bool weigh_option(struct branch *b, const struct unit *u, struct option *o)
{
    struct state *s = b->j->s;
    for (int r = 0; r < s->in->n_resources; r++) {
        int64_t lack = u->demand[r] > 0 ? u->demand[r] - state_room(s, o->host, r) : 0;
        if (lack > b->loose[o->host * s->in->n_resources + r])
            return false;
        o->crowds = o->crowds || lack > 0;
    }
    if (b->j->mode == PLANNER_CONSOLIDATE && b->seek == SEEK_FEWER) /* the tightest fit */
        o->cost = state_room(s, o->host, LOWER_MEMORY);
    else if (b->moves_left > u->n) /* else the order does not matter */
        o->cost = state_cost_delta(s, u->vms[0], o->host);
    return true;
}

/* The likeliest first. */
static int list_options(struct branch *b, struct unit *u, struct option *list)
{
    struct job *j = b->j;
    const int64_t *way = job_way(j, u);
    int n = 0, first = 0;
    if (b->from_start && is_twin(j, u))
        first = job_at(j->s, u - 1) == u->home ? j->l->in.n_hosts : job_at(j->s, u - 1);
    for (int h = first; h < j->l->in.n_hosts; h++) {
        struct option o = {.host = h};
        if (way[h] == STATE_INFEASIBLE || (u->asked != MODEL_NONE && h != u->asked) ||
            !weigh_option(b, u, &o))
            continue;
        int at = n++;
        for (; at > 0 && (list[at - 1].crowds != o.crowds ? !o.crowds : list[at - 1].cost > o.cost);
             at--)
            list[at] = list[at - 1];
        list[at] = o;
    }
    return n;
}

static void descend(struct branch *b);

static void try_hosts(struct branch *b, struct unit *u)
{
    struct job *j = b->j;
    _cleanup_(freep) struct option *list = xmalloc((size_t)j->l->in.n_hosts * sizeof *list);
    int64_t paid = b->paid;
    int n = list_options(b, u, list);
    b->paid = sat_add(paid, u->price);
    b->moves_left -= u->n;
    for (int i = 0; i < n && !job_is_over(j, j->each); i++) {
        job_move(j->s, u, list[i].host);
        descend(b);
    }
    job_move(j->s, u, u->home);
    b->moves_left += u->n;
    b->paid = paid;
}

/* Each unit in turn: all plans in which it moves; then it stays. */
static void descend(struct branch *b)
{
    struct job *j = b->j;
    struct flaw flaw;
    int n_closed = b->n_closed;
    if (!find_flaw(j, &flaw))
        look_at(b);
    while ((b->moves_left > 0 || !b->cut) && !job_is_over(j, j->each) && goes_on(b, NULL)) {
        struct unit *u = next_unit(b, &flaw);
        if (u == NULL) { /* some may be wanted with more moves only */
            b->cut = b->cut || (has_hope(b, j->moves_max - j->s->n_moved, NULL) &&
                                next_unit(b, &flaw) != NULL);
            break;
        }
        bool fits = u->n <= b->moves_left, worth = fits && (u->wanted || goes_on(b, u));
        b->cut = b->cut || !fits;
        u->open = false;
        count_loose(b, u, -1);
        b->closed[b->n_closed++] = (int)(u - j->units);
        if (worth)
            try_hosts(b, u);
    }
    while (b->n_closed > n_closed) {
        struct unit *u = &j->units[b->closed[--b->n_closed]];
        u->open = true;
        count_loose(b, u, 1);
    }
}

bool branch_search(struct branch *b, int64_t moves)
{
    struct job *j = b->j;
    memset(b->loose, 0, (size_t)(j->l->in.n_hosts * j->l->in.n_resources) * sizeof *b->loose);
    b->paid = 0;
    for (const struct unit *u = j->units; u < j->units + j->n_units; u++) {
        if (u->open)
            count_loose(b, u, 1);
        b->paid = sat_add(b->paid, job_at(j->s, u) != u->home ? u->price : 0);
    }
    b->moves_left = MIN(moves, j->moves_max - j->s->n_moved);
    if (b->moves_left >= 0)
        descend(b);
    return !job_is_over(j, 0);
}
