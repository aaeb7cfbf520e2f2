/* evaluate/need.c - how far the plan of a policy may fill its destinations. */
#include "planner/worker/evaluate/need.h"

#include "planner/worker/evaluate/evaluate_priv.h"
#include "planner/worker/evaluate/wishes.h"
#include "proto/base/texts.h"

#define WHOLE 100000 /* 100 % */
/* With the usual limit of 90 % on allocated memory, the memory in use stays this far below the
 * threshold of relief. */
#define ALLOCATION_MARGIN 2000

static bool has_urgent_host(const struct evaluation *e)
{
    return e->objective.urgent != NULL &&
           ARRAY_CONTAINS(e->objective.urgent, e->model->n_hosts, true);
}

static enum planner_need need_of_optimisation(const struct evaluation *e)
{
    enum planner_mode goal = e->objective.goal;
    if ((goal == PLANNER_RELIEVE || goal == PLANNER_BALANCE) && has_urgent_host(e))
        return NEED_SHORTAGE;
    if (goal == PLANNER_RELIEVE || goal == PLANNER_ENFORCE || goal == PLANNER_SECURE)
        return NEED_RELIEF;
    return has_urgent_host(e) ? NEED_RELIEF : NEED_OPTIONAL;
}

static enum planner_need need_of(const struct evaluation *e)
{
    if (e->wishes != NULL)
        return MAX(e->wishes->need, (enum planner_need)NEED_OPTIONAL);
    if (e->objective.is_emergency)
        return NEED_EMERGENCY;
    if (text_is(e->policy.class, "optimise"))
        return need_of_optimisation(e);
    if (e->objective.goal != PLANNER_RELIEVE)
        return destinations_need_of_goal(e->objective.goal);
    if (!text_is(e->policy.class, "thermal"))
        return NEED_NECESSARY;
    /* Only the last search, which serves the urgent hosts alone, may harm another host. */
    bool is_last_search = evaluation_shared_terms(e).authority == SHARED_LAST_RESORT;
    return has_urgent_host(e) && is_last_search ? NEED_NECESSARY : NEED_RELIEF;
}

struct planner_fitness evaluation_fitness_terms(const struct evaluation *e)
{
    const struct objective *o = &e->objective;
    struct planner_fitness terms = {.need = need_of(e),
                                    .pressure = o->max_pressure_pct * 1000,
                                    /* A busy cluster must still relieve its hot hosts. */
                                    .accepts_cpu_pressure = text_is(e->policy.class, "thermal")};
    for (const struct objective_limit *l = o->limits; l < o->limits + o->n_limits; l++) {
        if (l->of == LIMIT_CPU)
            terms.cpu = WHOLE;
        else if (l->of == LIMIT_MEMORY_USED)
            terms.memory = WHOLE;
        else if (l->of == LIMIT_MEMORY)
            terms.memory = MAX(terms.memory, MIN(l->max, (milli)WHOLE) - ALLOCATION_MARGIN);
        else if (l->of == LIMIT_TEMPERATURE)
            terms.has_heat_limit = true;
    }
    return terms;
}

/* ---- single moves ---- */

/* Returns true if the policy's own allow or limits forbid the VM to stay. */
static bool must_leave(struct shared *s, int vm)
{
    char why[FIT_TEXT_MAX];
    if (s->own == NULL)
        return false;
    for (int i = 0; i < s->own->n_tallies; i++)
        if (tally_excess(&s->own->tallies[i], vm) > 0)
            return true;
    return shared_own_evicts(s, vm, why);
}

enum planner_need evaluation_need_of_move(struct evaluation *e, const struct destinations *d,
                                          int vm)
{
    if (!text_is(e->policy.class, "optimise"))
        return NEED_NECESSARY;
    evaluation_load_shared(e);
    if (must_leave(e->shared, vm))
        return NEED_NECESSARY;
    return destinations_level(d, e->model->vms[vm].host) > FITNESS_TIGHT ? NEED_RELIEF
                                                                         : NEED_OPTIONAL;
}

struct destinations *evaluation_get_destinations(struct evaluation *e)
{
    if (e->destinations == NULL) {
        struct planner_problem p;
        evaluation_problem(e, &p);
        e->destinations = destinations_new(&p);
    }
    return e->destinations;
}

void evaluation_count_move(struct evaluation *e, int vm, int host)
{
    const struct model_vm *v = &e->model->vms[vm];
    if (!v->in_flight) /* or else it counts already */
        destinations_move(evaluation_get_destinations(e), vm, v->host, host);
}

bool evaluation_host_is_unfit(struct evaluation *e, int vm, int host, struct planner_verdict *ret)
{
    if (e->model->vms[vm].host == MODEL_NONE)
        return false;
    const struct destinations *d = evaluation_get_destinations(e);
    enum planner_need need =
        e->policy.has[HOOK_TRIGGER] ? need_of(e) : evaluation_need_of_move(e, d, vm);
    bool is_urgent = evaluation_vm_is_urgent(e, vm);
    bool is_traded =
        need == NEED_SHORTAGE && e->objective.make_room && e->objective.urgent[host] && !is_urgent;
    if (is_traded || (is_urgent && text_is(e->policy.class, "thermal")))
        need = NEED_NECESSARY;
    return destinations_refuse(d, vm, host, destinations_worst_level(need), ret);
}
