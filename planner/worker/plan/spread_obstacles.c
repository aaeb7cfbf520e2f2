#include "planner/worker/plan/spread_obstacles.h"

#include "planner/core/constraints/copy_rule.h"
#include "planner/core/constraints/destinations.h"
#include "planner/core/constraints/places.h"
#include "planner/core/plan/applied.h"
#include "planner/worker/shared/shared.h"
#include "proto/base/shell.h"

#define HOSTS_MAX 50
#define QUESTIONS_PER_HOST 16 /* each question can run the hooks of all policies */

enum fit_code spread_check_vm(const struct planner_problem *problem, int vm,
                              struct fit_refusal *ret)
{
    const struct model *m = problem->model;
    enum fit_code code = fit_movable(m, vm, problem->now, 0, false, ret);
    if (code != FIT_OK)
        return code;
    if (!problem->candidate[vm]) {
        fit_refuse(ret, FIT_LOCAL_DISK, "its local files would have to be copied");
        return fit_relax(ret, FIT_LOCAL_DISK, NULL, QUANTITY_UNKNOWN, NULL, "omit --no-copy");
    }
    for (int h = 0; h < m->n_hosts; h++) {
        if (h == m->vms[vm].host || m->hosts[h].state != HOST_UP)
            continue;
        code = copy_rule_check_host_compatibility(problem, vm, h, ret);
        if (code == FIT_OK)
            break;
    }
    return code;
}

/* The cluster after the migrations of the spread. */
struct outcome {
    const struct model *before;
    struct model *model;
    struct planner_problem problem;
    int64_t *mib;  /* by host: the memory of its running VMs */
    double share;  /* the part of its memory that each host would commit in an even cluster */
    bool *is_free; /* by VM: spread_check_vm() has no objection */
    struct places *places;
    struct destinations *destinations;
    struct shared *shared; /* NULL without policies */
};

struct obstacle {
    int vm;
    char code[64], message[FIT_TEXT_MAX], remedy[FIT_TEXT_MAX];
};

static bool is_counted(const struct model *m, const struct model_vm *vm)
{
    return vm_takes_resources(vm) && vm->host != MODEL_NONE && vm->memory_mib > 0 &&
           m->hosts[vm->host].total_mib > 0;
}

static void measure(struct outcome *o)
{
    const struct model *m = o->model;
    double committed = 0, total = 0;
    for (const struct model_vm *vm = m->vms; vm < m->vms + m->n_vms; vm++)
        if (is_counted(m, vm))
            o->mib[vm->host] = sat_add(o->mib[vm->host], vm->memory_mib);
    for (int h = 0; h < m->n_hosts; h++) {
        if (m->hosts[h].state != HOST_UP || m->hosts[h].total_mib <= 0)
            continue;
        committed += (double)o->mib[h];
        total += (double)m->hosts[h].total_mib;
    }
    o->share = total > 0 ? committed / total : 0;
}

static void outcome_init(struct outcome *o, const struct planning *p,
                         const struct planner_problem *problem, const struct planner_result *r)
{
    const struct model *m = problem->model;
    _cleanup_(freep) int *at = xcalloc((size_t)m->n_vms + 1, sizeof *at);
    for (int v = 0; v < m->n_vms; v++)
        at[v] = m->vms[v].host;
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++)
        if (a->type == PLAN_MIGRATE)
            at[a->vm] = a->to;
    *o = (struct outcome){.before = m,
                          .model = applied_new(m, at),
                          .problem = *problem,
                          .mib = xcalloc((size_t)m->n_hosts + 1, sizeof *o->mib),
                          .is_free = xcalloc((size_t)m->n_vms + 1, sizeof *o->is_free),
                          .shared = evaluation_new_shared(p->task, m, WHY_POLICY)};
    o->problem.model = o->model;
    o->places = places_new(&o->problem);
    o->destinations = destinations_new(&o->problem);
    if (o->shared != NULL)
        shared_show(o->shared, m, at);
    for (int v = 0; v < m->n_vms; v++)
        o->is_free[v] = is_counted(m, &m->vms[v]) && spread_check_vm(problem, v, NULL) == FIT_OK;
    measure(o);
}

static void outcome_done(struct outcome *o)
{
    shared_freep(&o->shared);
    destinations_free(o->destinations);
    places_free(o->places);
    model_free(o->model);
    free(o->is_free);
    free(o->mib);
}

static double committed_part(const struct outcome *o, int host, int64_t added_mib)
{
    return (double)sat_add(o->mib[host], added_mib) / (double)o->model->hosts[host].total_mib;
}

/* Returns true if the host would still be emptier with the VM than the VM's host is now. */
static bool would_even_out(const struct outcome *o, int vm, int host)
{
    const struct model_vm *v = &o->model->vms[vm];
    if (!is_counted(o->model, v) || o->model->hosts[v->host].state != HOST_UP)
        return false;
    if (v->host != o->before->vms[vm].host) /* it migrates already */
        return false;
    return committed_part(o, host, v->memory_mib) < committed_part(o, v->host, 0);
}

static void set_obstacle(struct obstacle *ret, int vm, const char *code, const char *message,
                         const char *remedy)
{
    ret->vm = vm;
    snprintf(ret->code, sizeof ret->code, "%s", code);
    snprintf(ret->message, sizeof ret->message, "%s", message);
    snprintf(ret->remedy, sizeof ret->remedy, "%s", remedy);
}

/* A user's own request overrides the fitness of a destination and the objections of policies. */
static void set_overridable_obstacle(const struct outcome *o, int vm, int host,
                                     const struct planner_verdict *verdict, const char *advice,
                                     struct obstacle *ret)
{
    const struct model_vm *v = &o->model->vms[vm];
    const char *name = shell_choose_vm_name_or_uuid(v->name, v->uuid);
    const char *to = o->model->hosts[host].name;
    _cleanup_(freep) char *remedy =
        xasprintf("%s, or run: %s", advice,
                  fit_has_local_disk(v, &o->model->hosts[v->host])
                      ? SHELL("skein migrate --copy-storage %s %s", name, to)
                      : SHELL("skein migrate %s %s", name, to));
    set_obstacle(ret, vm, verdict->code[0] != '\0' ? verdict->code : fit_code_name(FIT_POLICY),
                 verdict->message, remedy);
}

static bool is_about_heat(const char *code)
{
    return strcmp(code, "HOT_INLET") == 0 || strcmp(code, "NO_HEADROOM") == 0 ||
           strcmp(code, "RECOVERING") == 0;
}

/* The search obeys a policy's `prefer` as it does a refusal. */
static bool is_less_preferred(const struct outcome *o, int vm, int host,
                              struct planner_verdict *ret)
{
    const struct model_vm *v = &o->model->vms[vm];
    if (!o->shared->prefers)
        return false;
    milli here = shared_preference(o->shared, NULL, vm, v->host);
    milli there = shared_preference(o->shared, NULL, vm, host);
    if (here == QUANTITY_UNKNOWN || there == QUANTITY_UNKNOWN || here - there < SHARED_POINT)
        return false;
    *ret = (struct planner_verdict){.reject = true};
    snprintf(ret->message, sizeof ret->message, "the active policies prefer %s for it",
             o->model->hosts[v->host].name);
    return true;
}

/* Returns false if the VM can migrate to the host. */
static bool find_obstacle(struct outcome *o, int vm, int host, struct obstacle *ret)
{
    struct fit_refusal why = {0};
    struct planner_verdict verdict;
    struct shared_objections objections;
    enum fit_code code = spread_check_vm(&o->problem, vm, &why);
    if (code == FIT_OK)
        code = places_ask(o->places, vm, host, &why);
    if (code != FIT_OK) {
        set_obstacle(ret, vm, fit_code_name(code), why.message, why.relax);
        return true;
    }
    if (destinations_refuse(o->destinations, vm, host, destinations_worst_level(NEED_OPTIONAL),
                            &verdict)) {
        if (is_about_heat(verdict.code))
            set_obstacle(ret, vm, verdict.code, verdict.message,
                         "check the host's cooling, and try again when it has cooled");
        else
            set_overridable_obstacle(o, vm, host, &verdict, "try again when the host is less busy",
                                     ret);
        return true;
    }
    if (o->shared == NULL)
        return false;
    if (shared_objects(o->shared, vm, host, &objections))
        verdict = objections.first;
    else if (!is_less_preferred(o, vm, host, &verdict))
        return false;
    set_overridable_obstacle(o, vm, host, &verdict, "change the policy", ret);
    return true;
}

/* Returns true if the host needs more VMs and can take none. The obstacle of a VM that is free to
 * move is preferred, because it says more about the host. */
static bool explain_host(struct outcome *o, int host, struct obstacle *ret)
{
    int n_asked = 0, bound = MODEL_NONE;
    if (o->model->hosts[host].total_mib <= 0 || committed_part(o, host, 0) >= o->share)
        return false;
    for (int v = 0; v < o->model->n_vms && n_asked < QUESTIONS_PER_HOST; v++) {
        struct obstacle obstacle;
        if (!would_even_out(o, v, host))
            continue;
        if (!o->is_free[v]) {
            bound = bound == MODEL_NONE ? v : bound;
            continue;
        }
        if (!find_obstacle(o, v, host, &obstacle))
            return false; /* the migration is possible, but gains too little */
        if (n_asked == 0)
            *ret = obstacle;
        n_asked++;
    }
    return n_asked > 0 || (bound != MODEL_NONE && find_obstacle(o, bound, host, ret));
}

json_t *spread_list_hosts_below_share(const struct planning *p,
                                      const struct planner_problem *problem,
                                      const struct planner_result *result)
{
    json_t *list = json_array();
    _cleanup_(outcome_done) struct outcome o;
    outcome_init(&o, p, problem, result);
    for (int h = 0; h < o.model->n_hosts && json_array_size(list) < HOSTS_MAX; h++) {
        struct obstacle x;
        if (!explain_host(&o, h, &x))
            continue;
        json_array_append_new(
            list, json_pack("{s:s, s:s, s:o, s:o, s:o}", "host", o.model->hosts[h].name, "vm",
                            vm_label(&o.model->vms[x.vm]), "code", planning_sanitize_text(x.code),
                            "message", planning_sanitize_text(x.message), "remedy",
                            x.remedy[0] != '\0' ? planning_sanitize_text(x.remedy) : json_null()));
    }
    return list;
}
