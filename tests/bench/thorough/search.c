#include "tests/bench/thorough/search.h"

#include <string.h>

#include "planner/core/search/descend.h"
#include "proto/base/util.h"
#include "tests/bench/thorough/walk.h"

#define WALKS 2
/* A walk settles within so many evaluations for each VM. More of them go to more rounds, each of so
 * many parts at least; those that begin before this part are trials. */
#define ROUND_EACH 6e4
#define ROUND_LEAST 4
#define TRIALS_UNTIL 90
/* Where that makes fewer rounds than these, there are three: a trial, a long one, one from the
 * best. They end at these parts. */
#define ROUNDS_LEAST 8
#define TRIAL_END 16
#define LONG_END 176

/* Eager: load that stays too high gets dearer, which finds the least that is possible where that
 * can be reached. Thrifty: the same, but load gets cheap again where it holds, and moves are saved.
 * Patient: load costs what it does, for where much of it must stay. */
enum style { EAGER, THRIFTY, PATIENT };

/* `warm` is in typical steps, `way_warm` in typical ways. */
static const struct walk_plan styles[] = {
    [EAGER] = {.warm = 0.1,
               .settles = 0.01,
               .way_warm = 0.15,
               .toll = 2,
               .capacity = 1,
               .capacity_rise = 0.07F,
               .capacity_fall = 0.01F,
               .of_load = {.rise = 0.05F, .fall = 0.045F, .most = 300}},
    [THRIFTY] = {.warm = 1,
                 .settles = 0.05,
                 .way_warm = 0.1,
                 .toll = 2,
                 .capacity = 3,
                 .capacity_rise = 0.07F,
                 .capacity_fall = 0.01F,
                 .of_load = {.rise = 0.05F, .fall = 0.035F, .most = 3000}},
    [PATIENT] = {.warm = 0.1,
                 .settles = 0.01,
                 .way_warm = 1,
                 .toll = 1,
                 .capacity = 1,
                 .capacity_rise = 0.02F,
                 .capacity_fall = 0.003F,
                 .of_load = {.most = 1}},
};

/* From the best, the second walk is so much colder, and its capacity so much dearer. */
#define COLDER 0.4
#define DEARER 2
/* Where walks end, in typical ways, and in typical steps at most. */
#define COLD 0.0015
#define COLD_STEP 1e-5

/* What is left of the time is not worth another part below this share of one. */
#define LAST_PART 0.05

struct task {
    struct walk *walk;
    int64_t tries;
};

struct search {
    const struct search_conf *conf;
    struct ground ground;
    struct state *states[WALKS];
    struct walk *walks[WALKS];
    double step, way; /* typical ones */
    int64_t part;     /* tries of one walk in a part */
    int64_t done;     /* by each walk */
    const int *start; /* assignment */
    int round_parts;  /* of each of many rounds; 0: there are three */
    int first, end;   /* parts of this round */
    enum style style[WALKS], best_style;
    int64_t best_cost;  /* before this round */
    double gone_before; /* of the time, when the first part began */
};

/* Another state of the same instance, at the same assignment, with the same rules to hold. */
static struct state *state_copy(const struct state *s)
{
    struct state *copy = search_state_new(s->in);
    state_assign(copy, s->at);
    memcpy(copy->violations_before, s->violations_before, (size_t)s->in->n_rules * sizeof(int64_t));
    copy->n_worse = s->n_worse;
    return copy;
}

static void run_task(void *arg)
{
    struct task *t = arg;
    walk_on(t->walk, t->tries);
}

static void run_part(struct search *x, int64_t tries)
{
    struct task tasks[WALKS];
    void *args[WALKS];
    for (int i = 0; i < WALKS; i++) {
        tasks[i] = (struct task){x->walks[i], tries};
        args[i] = &tasks[i];
    }
    if (x->conf->run != NULL)
        x->conf->run(x->conf->run_ctx, run_task, args, WALKS);
    else
        for (int i = 0; i < WALKS; i++)
            run_task(args[i]);
    x->done += tries;
}

static int best_walk(const struct search *x)
{
    int best = 0;
    for (int i = 1; i < WALKS; i++)
        if (walk_best_cost(x->walks[i]) < walk_best_cost(x->walks[best]))
            best = i;
    return best;
}

static struct walk_plan plan_of(const struct search *x, enum style style)
{
    struct walk_plan plan = styles[style];
    double way = x->way > 0 ? x->way : x->step;
    plan.warm *= x->step;
    plan.way_warm *= way;
    plan.cold = MIN(way * COLD, x->step * COLD_STEP);
    return plan;
}

static int round_end(const struct search *x, int first)
{
    if (x->round_parts > 0)
        return first + x->round_parts;
    return first < TRIAL_END ? TRIAL_END : first < LONG_END ? LONG_END : SEARCH_PARTS;
}

/* Returns the best walk. */
static int end_round(struct search *x)
{
    for (int i = 0; i < WALKS; i++)
        walk_end(x->walks[i]);
    return best_walk(x);
}

static void begin_round(struct search *x, int first)
{
    int best = end_round(x);
    bool trial = first < (x->round_parts > 0 ? TRIALS_UNTIL : TRIAL_END);
    bool anew = first < (x->round_parts > 0 ? TRIALS_UNTIL : LONG_END);
    if (walk_best_cost(x->walks[best]) < x->best_cost)
        x->best_style = x->style[best];
    x->best_cost = walk_best_cost(x->walks[best]);
    x->first = first;
    x->end = round_end(x, first);
    for (int i = 0; i < WALKS; i++) {
        enum style second = trial || x->best_style == PATIENT ? PATIENT : THRIFTY;
        x->style[i] = !anew ? x->best_style : i == 0 ? EAGER : second;
        struct walk_plan plan = plan_of(x, x->style[i]);
        if (i > 0 && !anew) {
            plan.warm *= COLDER;
            plan.capacity *= DEARER;
        }
        walk_adopt(x->walks[i], anew ? x->start : walk_best(x->walks[best]));
        walk_begin(x->walks[i], &plan, x->part * (x->end - first));
    }
}

/* A divisor of the parts. */
static int round_parts(const struct search *x)
{
    int parts = ROUND_LEAST;
    while (parts <= SEARCH_PARTS && (double)x->part * parts < ROUND_EACH * x->ground.n_vms)
        parts *= 2;
    return parts * ROUNDS_LEAST <= SEARCH_PARTS ? parts : 0;
}

/* What each walk can try in all of the time, at the speed so far. */
static double tries_in_all(const struct search *x, double gone)
{
    if (x->done == 0 || gone <= x->gone_before)
        return (double)x->part * SEARCH_PARTS;
    return (double)x->done / (gone - x->gone_before);
}

/* Cooling that follows the time gone, however fast the walks are. */
static void steer(struct search *x, double gone)
{
    double begin = (double)x->first / SEARCH_PARTS, length = (double)x->end / SEARCH_PARTS - begin;
    int64_t tries = (int64_t)(tries_in_all(x, gone) * length) + 1;
    for (int i = 0; i < WALKS; i++)
        walk_steer(x->walks[i], (gone - begin) / length, tries);
}

/* No more than what is left allows. */
static int64_t timely_part(const struct search *x, double gone)
{
    return (int64_t)MIN((double)x->part, tries_in_all(x, gone) * (1 - gone) * 0.9);
}

/* Returns the parts done; they are all where *ret_whole. */
static int walk_all(struct search *x, bool *ret_whole)
{
    const struct search_conf *conf = x->conf;
    int parts = conf->parts > 0 ? MIN(conf->parts, SEARCH_PARTS) : SEARCH_PARTS, i = 0;
    x->step = walk_typical_step(x->walks[0]);
    x->way = walk_typical_way(x->walks[0]);
    *ret_whole = false;
    x->round_parts = round_parts(x);
    begin_round(x, 0);
    x->gone_before = conf->pace != NULL ? conf->pace(conf->pace_ctx) : 0;
    for (; conf->pace != NULL || i < parts; i++) {
        double gone =
            conf->pace != NULL ? conf->pace(conf->pace_ctx) : (double)i / (double)SEARCH_PARTS;
        int64_t tries = conf->pace != NULL ? timely_part(x, gone) : x->part;
        if (conf->pace != NULL && (gone >= 1 || (double)tries < LAST_PART * (double)x->part))
            break;
        if (conf->stop != NULL && conf->stop(conf->stop_ctx))
            return i;
        while (gone * SEARCH_PARTS >= x->end)
            begin_round(x, x->end);
        if (conf->pace != NULL)
            steer(x, gone);
        run_part(x, tries);
    }
    *ret_whole = true;
    return i;
}

static bool search_thoroughly(struct state *s, const struct search_conf *conf, int *ret_parts)
{
    struct search x = {.conf = conf, .part = MAX(conf->effort / WALKS / SEARCH_PARTS, 1)};
    ground_init(&x.ground, s->in);
    if (x.ground.n_vms == 0 || x.ground.n_hosts < 2) {
        ground_done(&x.ground);
        return true;
    }
    for (int i = 0; i < WALKS; i++) {
        x.states[i] = i == 0 ? s : state_copy(s);
        x.walks[i] =
            walk_new(&x.ground, x.states[i], conf->seed + (uint64_t)i * 0x9E3779B97F4A7C15U);
    }
    _cleanup_(freep) int *start = xmemdup(s->at, (size_t)s->in->n_vms * sizeof *s->at);
    bool whole;
    x.start = start;
    x.best_cost = s->cost;
    *ret_parts = walk_all(&x, &whole);
    walk_adopt(x.walks[0], walk_best(x.walks[end_round(&x)]));
    for (int i = 0; i < WALKS; i++) {
        walk_free(x.walks[i]);
        if (i > 0) {
            s->evaluations += x.states[i]->evaluations;
            search_state_free(x.states[i]);
        }
    }
    ground_done(&x.ground);
    return whole;
}

bool planner_search(struct state *s, const struct search_conf *conf, int *ret_parts)
{
    int parts = 0;
    bool done;
    if (conf->thorough) {
        done = search_thoroughly(s, conf, &parts);
    } else {
        struct descend_conf sparing = {.min_gain = conf->min_gain,
                                       .min_gain_below = conf->min_gain_below,
                                       .max_moves = conf->max_moves,
                                       .effort = conf->effort,
                                       .seed = conf->seed,
                                       .stop = conf->stop,
                                       .stop_ctx = conf->stop_ctx};
        done = planner_descend(s, &sparing);
    }
    if (ret_parts != NULL)
        *ret_parts = parts;
    return done;
}
