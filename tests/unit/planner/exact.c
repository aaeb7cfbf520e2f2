/* The planner against exhaustive search, over small clusters of every mode and rule: no plan at all
 * reaches more of the goal, or as much by fewer moves, or by as many at less cost. The search here
 * walks through every assignment that safe steps reach; of the planner it takes the cost of an
 * assignment and whether a host could be lost, which have tests of their own.
 *   test_planner_exact                         as many as the form of the tests says
 *   test_planner_exact SEED [N [HOSTS VMS]]    one, or N from there; of this size */
#include "planner/core/planner.h"
#include "tests/lib/test.h"

#include <inttypes.h>
#include <math.h>

#include "planner/check/check.h"
#include "planner/core/constraints/survive.h"
#include "planner/core/plan/plan_doc.h"
#include "proto/canon.h"
#include "tests/lib/small_clusters.h"

#define MOVE 1000 /* the modes' own weights */
#define WISH 20000
#define HOST 100000
/* Of larger clusters the plans are checked, and counted where they are proven. */
#define ASSIGNMENTS_MAX 2e6

struct trial {
    struct small c;
    struct planner_problem p;
    int source;
    int64_t load[SMALL_VMS], relief[SMALL_HOSTS];
    struct planner_move moves[3];
    int start[SMALL_VMS];
    char *snapshot;
    struct model *m;
    struct verdicts verdicts;
    struct lower *l;
    struct state *s;
    struct survive *kept, *wanted;
};

struct value {
    int64_t missing, spent, cost;
};

static bool is_better(struct value a, struct value b)
{
    if (a.missing != b.missing)
        return a.missing < b.missing;
    return a.spent != b.spent ? a.spent < b.spent : a.cost < b.cost;
}

static bool leaves(const struct trial *t)
{
    return t->p.mode == PLANNER_DRAIN || t->p.mode == PLANNER_RELIEVE ||
           t->p.mode == PLANNER_RESTART;
}

static void draw_goal(struct rng *r, struct trial *t)
{
    t->source = t->c.home[0];
    t->p = (struct planner_problem){.mode = (enum planner_mode)small_draw(r, 0, PLANNER_RESTART),
                                    .sources = &t->source,
                                    .moves = t->moves,
                                    .alternatives = true,
                                    .n_plus = QUANTITY_UNKNOWN};
    t->p.n_sources = leaves(t);
    if (t->p.mode < PLANNER_MOVES && t->p.mode != PLANNER_BALANCE && small_draw(r, 0, 5) == 0)
        t->p.max_moves = small_draw(r, 1, 3);
    for (int v = 0; v < t->c.n_vms; v++)
        t->load[v] = t->c.load[v];
    t->relief[t->source] = 100 * small_draw(r, 1, 7);
    t->p.should = PLANNER_SHOULD_WEIGH; /* as the exhaustive search does */
    static const int64_t one_tier[SMALL_VMS];
    t->p.vm_tier = one_tier;
    t->p.vm_load = t->p.mode == PLANNER_RELIEVE ? t->load : NULL;
    t->p.host_relief = t->p.mode == PLANNER_RELIEVE ? t->relief : NULL;
    t->c.n_plus = t->c.n_plus || t->p.mode == PLANNER_SECURE;
    for (; t->p.mode == PLANNER_MOVES && t->p.n_moves < 3; t->p.n_moves++)
        t->moves[t->p.n_moves] = (struct planner_move){
            t->p.n_moves, (t->c.home[t->p.n_moves] + small_draw(r, 1, 2)) % t->c.n_hosts};
}

static void trial_init(struct trial *t, uint64_t seed, int hosts, int vms)
{
    struct rng r = {seed};
    struct err err;
    *t = (struct trial){0};
    hosts = hosts > 0 ? hosts : small_draw(&r, 3, 4);
    small_make(&r, hosts, vms > 0 ? vms : small_draw(&r, 4, 10 - hosts), &t->c);
    draw_goal(&r, t);
    bool lost = t->p.mode == PLANNER_RESTART;
    t->snapshot = small_snapshot(&t->c, lost ? t->source : -1);
    assert_ok(model_parse(t->snapshot, strlen(t->snapshot), &t->m, &err), &err);
    for (int v = 0; v < t->c.n_vms; v++) {
        t->start[v] = lost && t->c.home[v] == t->source ? -1 : t->c.home[v];
        t->m->vms[v].state = VM_RUNNING;
    }
    if (lost)
        t->m->hosts[t->source].state = HOST_MAINTENANCE;
    t->p.model = t->m;
    t->p.now = t->m->taken_at;
    verdicts_init(&t->verdicts, &t->p);
    t->l = lower_new(&t->p, &t->verdicts);
    t->s = search_state_new(&t->l->in);
    t->kept = t->c.n_plus > 0 ? survive_new(t->l, t->s, 1) : NULL;
    t->wanted = survive_look(t->l, t->s, 1);
}

static void trial_done(struct trial *t)
{
    survive_free(t->kept);
    survive_free(t->wanted);
    search_state_free(t->s);
    lower_free(t->l);
    verdicts_done(&t->verdicts);
    model_free(t->m);
    free(t->snapshot);
}

/* ---- what an assignment is worth ---- */

static void stand_at(struct trial *t, const int *at)
{
    for (int v = 0; v < t->c.n_vms; v++) {
        if (t->start[v] >= 0)
            state_move(t->s, v, at[v]);
        if (t->start[v] < 0 && t->s->at[v] >= 0)
            state_put(t->s, v, -1);
        if (t->start[v] < 0 && at[v] >= 0)
            state_put(t->s, v, at[v]);
    }
}

static int64_t price_of(const struct trial *t, int vm)
{
    if (t->p.mode == PLANNER_RELIEVE) /* the fewest, then the smallest */
        return MOVE + t->c.vm_gib[vm];
    return t->p.mode == PLANNER_BALANCE ? t->l->in.move_cost[vm] : MOVE;
}

static void add_rules(const struct trial *t, const int *at, struct value *x)
{
    for (const struct small_rule *r = t->c.rules; r < t->c.rules + t->c.n_rules; r++) {
        int violations = small_violations(&t->c, r, at, at), pairs = small_pairs(&t->c, r, at);
        x->missing += r->must ? 1000 * violations + pairs : 0;
        x->spent += r->must ? 0 : WISH * (r->type == APART ? pairs : violations);
    }
}

/* The state stands there. */
static struct value value_of(struct trial *t, const int *at, int64_t paid)
{
    enum planner_mode mode = t->p.mode;
    struct value x = {.spent = paid, .cost = t->s->cost};
    int64_t relief = mode == PLANNER_RELIEVE ? t->relief[t->source] : 0;
    unsigned used = 0;
    for (int v = 0; v < t->c.n_vms; v++) {
        x.missing += mode == PLANNER_DRAIN && at[v] == t->source;
        x.missing += at[v] >= 0 ? 0 : t->c.priority[v] > 0 ? 100 : 1;
        x.missing += v < t->p.n_moves && at[v] != t->moves[v].to;
        x.spent -= mode == PLANNER_BALANCE && at[v] != t->start[v] ? price_of(t, v) : 0;
        relief -= t->start[v] == t->source && at[v] != t->source ? t->load[v] : 0;
        used |= at[v] >= 0 ? 1U << at[v] : 0;
    }
    x.missing += MAX(relief, 0) + (mode == PLANNER_SECURE && survive_lack(t->wanted) != 0);
    x.spent += mode == PLANNER_CONSOLIDATE ? HOST * __builtin_popcount(used) : 0;
    x.spent += mode == PLANNER_BALANCE ? x.cost : 0;
    if (mode == PLANNER_ENFORCE)
        add_rules(t, at, &x);
    return x;
}

/* ---- what a step may do ---- */

static bool ties(const struct small_rule *r)
{
    return r->must && (r->type == AFFINITY || r->type == DEPENDS);
}

/* VMs that must share a host, and do at the start, move as one. Returns the VM's, as bits. */
static unsigned group_of(const struct trial *t, int vm)
{
    unsigned group = 1U << vm;
    for (int k = 0; k < t->c.n_rules * t->c.n_rules; k++) {
        const struct small_rule *r = &t->c.rules[k % t->c.n_rules];
        if (r->must && r->type == AFFINITY && !r->by_rack && (r->vms & group) != 0 &&
            small_violations(&t->c, r, t->start, t->start) == 0)
            group |= r->vms;
    }
    return group;
}

static bool within_limits(const struct trial *t, const int *at, const int *to)
{
    int in[SMALL_HOSTS] = {0}, out[SMALL_HOSTS] = {0}, total = 0;
    for (int v = 0; v < t->c.n_vms; v++)
        if (at[v] != to[v] && __builtin_ctz(group_of(t, v)) == v &&
            (++total > t->c.total || ++in[to[v]] > t->c.inflow || ++out[at[v]] > t->c.outflow))
            return false;
    return true;
}

static bool holds_between(const struct small *c, const struct small_rule *r, const int *at,
                          const int *to, unsigned movers)
{
    int before = small_violations(c, r, at, at), now[SMALL_VMS];
    for (unsigned done = movers; done != 0; done = (done - 1) & movers) {
        for (int v = 0; v < c->n_vms; v++)
            now[v] = small_has(done, v) ? to[v] : at[v];
        if (small_violations(c, r, now, now) > before)
            return false;
    }
    return true;
}

static bool rule_allows(const struct trial *t, const struct small_rule *r, const int *at,
                        const int *to, unsigned movers)
{
    const struct small *c = &t->c;
    int before = small_violations(c, r, at, at), count[SMALL_HOSTS];
    bool one = __builtin_popcount(movers) == 1;
    if (small_violations(c, r, to, to) > before)
        return false;
    if (r->type == APART || r->type == EXCLUSIVE)
        return small_violations(c, r, at, to) <= before ||
               (one && t->p.mode == PLANNER_ENFORCE &&
                small_pairs(c, r, to) < small_pairs(c, r, at));
    if ((r->type == AFFINITY || r->type == AT_MOST) && /* it scatters no further */
        small_count(c, r, r->vms, to, to, count) >
            MAX(small_count(c, r, r->vms, at, at, count), r->number))
        return false;
    return ties(r) || holds_between(c, r, at, to, movers & r->vms);
}

static bool is_safe(const struct trial *t, const int *at, const int *to, unsigned movers)
{
    if (!small_may_come(&t->c, at, to) || !within_limits(t, at, to))
        return false;
    for (const struct small_rule *r = t->c.rules; r < t->c.rules + t->c.n_rules; r++)
        if (r->must && !rule_allows(t, r, at, to, movers))
            return false;
    return true;
}

/* ---- every plan ---- */

struct walk {
    struct trial *t;
    int n;         /* assignments: each a number, with a digit for each VM */
    int64_t *paid; /* [assignment] least so far; 0: not reached, else 1 more */
    bool *waits;
    int *queue, first, n_waiting;
    int at[SMALL_VMS], to[SMALL_VMS];
    unsigned groups[SMALL_VMS], tied, may_move;
};

static void reach(struct walk *w, int64_t paid)
{
    int number = 0;
    for (int v = w->t->c.n_vms - 1; v >= 0; v--)
        number = number * w->t->c.n_hosts + w->to[v];
    if ((w->paid[number] != 0 && w->paid[number] <= paid + 1) ||
        (w->t->p.max_moves > 0 && paid / MOVE > w->t->p.max_moves))
        return;
    w->paid[number] = paid + 1;
    if (!w->waits[number])
        w->queue[(w->first + w->n_waiting++) % w->n] = number;
    w->waits[number] = true;
}

static bool is_safe_alone(const struct walk *w, unsigned group)
{
    int to[SMALL_VMS];
    for (int v = 0; v < w->t->c.n_vms; v++)
        to[v] = small_has(group, v) ? w->to[v] : w->at[v];
    return is_safe(w->t, w->at, to, group);
}

/* One group more joins the step. Several move at once where rules tie them, and none may alone. */
static void try_steps(struct walk *w, int first, unsigned movers, int64_t paid)
{
    const struct trial *t = w->t;
    for (int v = first; v < t->c.n_vms; v++) {
        unsigned group = w->groups[v];
        bool tied = (group & w->tied) != 0;
        if (__builtin_ctz(group) != v || (group & w->may_move) == 0 || (movers != 0 && !tied))
            continue;
        for (int h = 0; h < t->c.n_hosts; h++) {
            int64_t price = 0;
            if (h == w->at[v] || (leaves(t) && h == t->source) ||
                (t->p.mode == PLANNER_MOVES && h == t->start[v]))
                continue;
            for (int u = v; u < t->c.n_vms; u++) {
                w->to[u] = small_has(group, u) ? h : w->to[u];
                price += small_has(group, u) ? price_of(t, u) : 0;
            }
            if (movers != 0 && is_safe_alone(w, group))
                continue;
            bool safe = is_safe(t, w->at, w->to, movers | group);
            if (safe)
                reach(w, paid + price);
            if (tied && (movers != 0 || !safe) && within_limits(t, w->at, w->to))
                try_steps(w, v + 1, movers | group, paid + price);
        }
        for (int u = v; u < t->c.n_vms; u++)
            w->to[u] = small_has(group, u) ? w->at[u] : w->to[u];
    }
}

/* Of VMs that were asked to go somewhere, each group ends at home or where one of it was asked to.
 */
static bool may_end(const struct walk *w)
{
    for (int v = 0; v < w->t->p.n_moves; v++) {
        bool asked = w->at[v] == w->t->start[v];
        for (int u = 0; u < w->t->p.n_moves; u++)
            asked = asked || (small_has(w->groups[v], u) && w->at[v] == w->t->moves[u].to);
        if (!asked)
            return false;
    }
    return true;
}

static void walk_init(struct walk *w, struct trial *t)
{
    *w = (struct walk){.t = t, .n = 1, .may_move = t->p.mode == PLANNER_MOVES ? 7 : ~0U};
    for (int v = 0; v < t->c.n_vms; v++) {
        w->n *= t->c.n_hosts;
        w->groups[v] = group_of(t, v);
        w->to[v] = t->start[v];
    }
    for (const struct small_rule *r = t->c.rules; r < t->c.rules + t->c.n_rules; r++)
        w->tied |= ties(r) ? r->vms : 0;
    w->paid = xcalloc((size_t)w->n, sizeof *w->paid);
    w->waits = xcalloc((size_t)w->n, sizeof *w->waits);
    w->queue = xcalloc((size_t)w->n, sizeof *w->queue);
}

static struct value best_by_moves(struct trial *t)
{
    struct walk w;
    struct value best = {.missing = INT64_MAX};
    walk_init(&w, t);
    for (reach(&w, 0); w.n_waiting > 0; w.first = (w.first + 1) % w.n, w.n_waiting--) {
        int number = w.queue[w.first];
        int64_t paid = w.paid[number] - 1;
        w.waits[number] = false;
        for (int v = 0; v < t->c.n_vms; v++, number /= t->c.n_hosts)
            w.at[v] = w.to[v] = number % t->c.n_hosts;
        stand_at(t, w.at);
        if (t->kept != NULL && !survive_step(t->kept))
            continue;
        struct value x = value_of(t, w.at, paid);
        best = may_end(&w) && is_better(x, best) ? x : best;
        try_steps(&w, 0, 0, paid);
    }
    free(w.paid);
    free(w.waits);
    free(w.queue);
    return best;
}

/* All start in one step. */
static void best_by_starts(struct trial *t, int *at, int vm, struct value *best)
{
    for (int h = 0; vm < t->c.n_vms && h < t->c.n_hosts; h++) {
        at[vm] = t->start[vm] >= 0 ? t->start[vm] : h == t->source ? -1 : h;
        if (t->start[vm] < 0 || h == 0)
            best_by_starts(t, at, vm + 1, best);
    }
    if (vm < t->c.n_vms || !small_may_come(&t->c, t->start, at))
        return;
    for (const struct small_rule *r = t->c.rules; r < t->c.rules + t->c.n_rules; r++) {
        int started = 0, lost = 0;
        for (int v = 0; v < t->c.n_vms; v++) {
            lost += small_has(r->vms, v) && t->start[v] < 0;
            started += small_has(r->vms, v) && t->start[v] != at[v];
        }
        bool in_part = r->type == AFFINITY && !r->by_rack && started > 0 && started < lost;
        if (r->must && (in_part || small_violations(&t->c, r, at, at) >
                                       small_violations(&t->c, r, t->start, t->start)))
            return;
    }
    stand_at(t, at);
    if ((t->kept == NULL || survive_step(t->kept)) && is_better(value_of(t, at, 0), *best))
        *best = value_of(t, at, 0);
}

/* ---- the planner's ---- */

static void assert_safe(const struct trial *t, const struct planner_result *r, uint64_t seed)
{
    _cleanup_json_ json_t *body = NULL;
    _cleanup_(check_report_freep) struct check_report *report = NULL;
    _cleanup_(freep) char *text = NULL;
    struct err err;
    assert_ok(plan_body_new(t->m, r, &(struct plan_origin){.class = "user"}, &body, &err), &err);
    assert_ok(canon_dump(body, &text, NULL, &err), &err);
    assert_ok(plan_check(t->snapshot, strlen(t->snapshot), text, strlen(text), NULL, &report, &err),
              &err);
    if (!report->ok)
        fail_msg("seed %" PRIu64 ": %s\n%s\n%s", seed, report->findings[0].message, t->snapshot,
                 text);
}

static struct value value_of_plan(struct trial *t, const struct planner_result *r)
{
    int at[SMALL_VMS];
    int64_t paid = 0;
    memcpy(at, t->start, sizeof at);
    for (int k = 0; k < r->n_actions; k++) {
        const struct planner_action *a = &r->actions[k];
        at[a->vm] = a->to;
        paid += a->type == PLAN_MIGRATE ? price_of(t, a->vm) : 0;
        for (int i = 0; t->p.mode != PLANNER_MOVES && i < a->n_alternatives; i++)
            assert_true(a->alternatives[i].cost >= 0 ||
                        a->alternatives[i].cost == QUANTITY_UNKNOWN ||
                        a->alternatives[i].host == t->start[a->vm]);
    }
    stand_at(t, at);
    return value_of(t, at, paid);
}

static uint64_t first_seed = 1, n_seeds;
static int n_hosts, n_vms;

struct tally {
    int worse, proven, cheapest, done, moved, parked;
};

static void try_seed(uint64_t seed, struct tally *tally)
{
    _cleanup_(trial_done) struct trial t;
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    struct value best = {.missing = INT64_MAX};
    struct err err;
    int at[SMALL_VMS], parks = 0;
    trial_init(&t, seed, n_hosts, n_vms);
    assert_ok(planner_run(&t.p, &r, &err), &err);
    assert_safe(&t, r, seed);
    struct value got = value_of_plan(&t, r);
    if (t.p.mode == PLANNER_RESTART)
        best_by_starts(&t, at, 0, &best);
    else if (pow(t.c.n_hosts, t.c.n_vms) <= ASSIGNMENTS_MAX)
        best = best_by_moves(&t);
    for (int i = 0; i < r->n_actions; i++)
        parks += r->actions[i].parking;
    tally->proven += r->proven || t.p.mode >= PLANNER_MOVES;
    tally->cheapest += r->cheapest || t.p.mode == PLANNER_RESTART;
    tally->done += got.missing == 0;
    tally->moved += r->n_actions > 0;
    tally->parked += parks > 0;
    tally->worse += is_better(best, got);
    if (is_better(best, got))
        print_error("seed %" PRIu64 ", %s%s: missing, spent, cost %" PRId64 " %" PRId64 " %" PRId64
                    ", not %" PRId64 " %" PRId64 " %" PRId64 "\n",
                    seed, planner_mode_name(t.p.mode), r->proven ? ", proven" : "", got.missing,
                    got.spent, got.cost, best.missing, best.spent, best.cost);
    if (n_seeds == 1)
        puts(t.snapshot);
}

static void no_plan_is_better(void **state)
{
    (void)state;
    struct tally t = {0};
    for (uint64_t seed = first_seed; seed < first_seed + n_seeds; seed++)
        try_seed(seed, &t);
    if (n_vms == 0 && n_seeds > 1) {
        struct tally known = {0};
        try_seed(47076, &known); /* a later round could empty only part of a host */
        assert_int_equal(known.worse, 0);
    }
    print_message("%" PRIu64
                  " clusters: %d done, %d with moves, %d with a stop on the way; %d proven,"
                  " %d of them the cheapest; %d worse than the best\n",
                  n_seeds, t.done, t.moved, t.parked, t.proven, t.cheapest, t.worse);
    assert_int_equal(t.worse, 0);
    assert_true(n_seeds < 1000 || (t.parked > 0 && t.done < (int)n_seeds));
    assert_true(n_vms > 0 || t.proven == (int)n_seeds);
}

int main(int argc, char **argv)
{
    n_seeds = argc > 2 ? strtoull(argv[2], NULL, 10) : argc > 1 ? 1 : by_form(1000, 2000, 50000);
    first_seed = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    n_hosts = argc > 4 ? MAX(MIN((int)strtol(argv[3], NULL, 10), SMALL_HOSTS), 3) : 0;
    n_vms = argc > 4 ? MAX(MIN((int)strtol(argv[4], NULL, 10), SMALL_VMS), 3) : 0;
    const struct CMUnitTest tests[] = {cmocka_unit_test(no_plan_is_better)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
