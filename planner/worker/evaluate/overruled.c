#include "planner/worker/evaluate/overruled.h"

#include "planner/core/constraints/destinations.h"
#include "planner/core/constraints/places.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "planner/worker/shared/points.h"

#define QUESTIONS_MAX                                                                              \
    5000 /* to the hook prefer; the later moves of a large plan get no sentence                    \
          */

struct explainer {
    struct evaluation *e;
    struct planner_problem problem;
    struct destinations *destinations;
    struct places *places; /* made at its first use */
};

static void explainer_init(struct explainer *x, struct evaluation *e)
{
    *x = (struct explainer){.e = e};
    evaluation_problem(e, &x->problem);
    x->problem.candidate = NULL;
    x->destinations = destinations_new(&x->problem);
    shared_show(e->shared, e->model, NULL);
    e->shared->n_questions = 0;
}

static void explainer_done(struct explainer *x)
{
    destinations_free(x->destinations);
    places_free(x->places);
    shared_show(x->e->shared, x->e->model, NULL);
}

/* Returns the running host with the most points if `sign` is 1, or the fewest if it is -1. Returns
 * MODEL_NONE unless it differs from `host` by at least a point. */
static int find_extreme_host(struct shared *s, int vm, int host, int sign)
{
    const struct model *m = s->conf.model;
    milli bound = shared_preference(s, NULL, vm, host);
    int found = MODEL_NONE;
    if (bound == QUANTITY_UNKNOWN)
        return MODEL_NONE;
    bound = sign * bound + SHARED_POINT;
    for (int h = 0; h < m->n_hosts; h++) {
        if (h == host || m->hosts[h].state != HOST_UP)
            continue;
        milli points = shared_preference(s, NULL, vm, h);
        if (points == QUANTITY_UNKNOWN || sign * points < bound)
            continue;
        found = h;
        bound = sign * points + 1;
    }
    return found;
}

static void write_sentence(const struct explainer *x, int vm, int preferred, int other,
                           const char *obstacle, char ret[FIT_TEXT_MAX])
{
    const struct model *m = x->e->model;
    fitness_describe_overruled(vm_label(&m->vms[vm]), m->hosts[preferred].name,
                               points_find_advocate(x->e->shared, vm, preferred, other), obstacle,
                               ret, FIT_TEXT_MAX);
    sandbox_repair_text(ret);
}

/* The VM must not count on `host` in x->destinations. */
static bool find_obstacle(struct explainer *x, int vm, int host, struct planner_verdict *ret)
{
    struct shared_objections objections;
    struct fit_refusal why;
    if (destinations_refuse(x->destinations, vm, host, FITNESS_FIT, ret))
        return true;
    if (host == x->e->model->vms[vm].host)
        return false;
    if (shared_objects(x->e->shared, vm, host, &objections)) {
        *ret = objections.first;
        return true;
    }
    if (x->places == NULL)
        x->places = places_new(&x->problem);
    if (places_ask(x->places, vm, host, &why) == FIT_OK)
        return false;
    verdict_refuse(ret, why.code, why.message);
    return true;
}

static void explain_action(struct explainer *x, struct planner_action *a)
{
    struct planner_verdict obstacle;
    char sentence[FIT_TEXT_MAX];
    int preferred = find_extreme_host(x->e->shared, a->vm, a->to, 1);
    destinations_move(x->destinations, a->vm, a->from, a->to);
    if (preferred != MODEL_NONE && !a->parking && find_obstacle(x, a->vm, preferred, &obstacle)) {
        write_sentence(x, a->vm, preferred, a->to, obstacle.message, sentence);
        sandbox_text(a->reason, sizeof a->reason, "%s; %s", a->reason, sentence);
    }
    shared_place(x->e->shared, a->vm, a->to);
}

void overruled_explain_actions(struct evaluation *e)
{
    struct planner_result *r = e->result;
    if (e->shared == NULL || !e->shared->prefers || r->n_actions == 0)
        return;
    _cleanup_(explainer_done) struct explainer x;
    explainer_init(&x, e);
    for (int i = 0; i < r->n_actions && e->shared->n_questions < QUESTIONS_MAX; i++)
        if (is_move(&r->actions[i]))
            explain_action(&x, &r->actions[i]);
}

bool overruled_explain_host(struct evaluation *e, int vm, int host, char ret[FIT_TEXT_MAX])
{
    struct planner_verdict obstacle;
    if (!e->shared->prefers ||
        !destinations_refuse(evaluation_get_destinations(e), vm, host, FITNESS_FIT, &obstacle))
        return false;
    int other = find_extreme_host(e->shared, vm, host, -1);
    if (other == MODEL_NONE)
        return false;
    write_sentence(&(struct explainer){.e = e}, vm, host, other, obstacle.message, ret);
    return true;
}
