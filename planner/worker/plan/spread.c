/* spread.c - spreads the running VMs evenly over the hosts, once.
 *
 * "Evenly" means that each host commits the same share of its memory, so idle VMs count too. A
 * preview chooses the migrations. The plan then contains those that the user has signed. Both obey
 * rules, holds and the hooks of the active policies. */
#include "planner/core/constraints/copy_rule.h"
#include "planner/worker/plan/planning_priv.h"
#include "planner/worker/plan/spread_obstacles.h"
#include "planner/worker/shared/search.h"

#define MOVE_COST INT64_C(10000)
#define COPY_COST_MAX (MOVE_COST / 2) /* of equally useful VMs, the smallest disks are copied */
#define DISK_MIB_PER_COST 100
#define STAYING_MAX 200

/* storage.local applies as to a restore, which also fills an empty host. */
static struct planner_problem make_problem(const struct planning *p, enum planner_mode mode)
{
    return (struct planner_problem){.model = p->model,
                                    .mode = mode,
                                    .now = planning_get_time(p),
                                    .copy_storage = true,
                                    .job_class = "restore",
                                    .fitness.need = NEED_OPTIONAL,
                                    .should = PLANNER_SHOULD_KEEP,
                                    .n_plus = QUANTITY_UNKNOWN,
                                    .seed = planning_get_random_seed(p)};
}

static bool needs_unwanted_copy(const struct planning *p, const struct planner_problem *problem,
                                int vm)
{
    return !p->request->copy_storage && copy_rule_allows_disk_copy(problem, vm);
}

static int search(const struct planning *p, const struct planner_problem *problem,
                  struct planner_result **ret, struct err *err)
{
    const struct shared_terms terms = {.authority = SHARED_OBEY, .is_optional = true};
    _cleanup_(shared_freep) struct shared *s = evaluation_new_shared(p->task, p->model, WHY_POLICY);
    return shared_search(s, problem, terms, ret, err);
}

/* ---- the preview ---- */

static bool runs_on_working_host(const struct model *m, const struct model_vm *vm)
{
    return vm_takes_resources(vm) && vm->host != MODEL_NONE && m->hosts[vm->host].state == HOST_UP;
}

/* The weight of the imbalance follows the size of an average VM, so that tiny VMs on huge hosts are
 * spread as well. A migration then pays if it gains a quarter of what such a VM can gain. */
static struct planner_weights choose_weights(const struct model *m)
{
    int64_t host_mib = 0, vm_mib = 0, n_vms = 0;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        if (h->state == HOST_UP)
            host_mib = sat_add(host_mib, MAX(h->total_mib, (int64_t)0));
    for (const struct model_vm *vm = m->vms; vm < m->vms + m->n_vms; vm++) {
        if (!runs_on_working_host(m, vm))
            continue;
        vm_mib = sat_add(vm_mib, MAX(vm->memory_mib, (int64_t)0));
        n_vms++;
    }
    int64_t average_vms_that_fit = sat_mul(host_mib, n_vms) / MAX(vm_mib, (int64_t)1);
    /* A weight of 1 makes a standard deviation of 100 % cost 2,000 (lower_terms.c). */
    int64_t imbalance = sat_mul(4 * MOVE_COST / 2000, MAX(average_vms_that_fit, (int64_t)1));
    return (struct planner_weights){
        .imbalance = imbalance, .overload = 1, .soft_rule = 20 * MOVE_COST, .move = MOVE_COST};
}

static json_t *list_staying_vms(const struct planner_problem *problem)
{
    const struct model *m = problem->model;
    json_t *list = json_array();
    for (int v = 0; v < m->n_vms && json_array_size(list) < STAYING_MAX; v++) {
        const struct model_vm *vm = &m->vms[v];
        struct fit_refusal why = {0};
        if (!runs_on_working_host(m, vm))
            continue;
        enum fit_code code = spread_check_vm(problem, v, &why);
        if (code == FIT_OK)
            continue;
        json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:o}", "vm", vm_label(vm), "host",
                                              m->hosts[vm->host].name, "code", fit_code_name(code),
                                              "message", planning_sanitize_text(why.message)));
    }
    return list;
}

static json_t *list_hosts(const struct model *m, const struct planner_result *r)
{
    json_t *list = json_array();
    for (int h = 0; h < m->n_hosts; h++) {
        if (m->hosts[h].state != HOST_UP || MAX(m->hosts[h].total_mib, (int64_t)0) == 0)
            continue;
        json_array_append_new(
            list, json_pack("{s:s, s:I, s:I, s:I, s:I}", "host", m->hosts[h].name, "vms_before",
                            (json_int_t)r->before[h].vms, "vms_after", (json_int_t)r->after[h].vms,
                            "memory_mib_before", (json_int_t)r->before[h].memory_mib,
                            "memory_mib_after", (json_int_t)r->after[h].memory_mib));
    }
    return list;
}

static json_t *list_moves(const struct model *m, const struct planner_result *r)
{
    json_t *moves = planning_list_moves(m, r);
    size_t n = 0;
    for (const struct planner_action *a = r->actions; a < r->actions + r->n_actions; a++) {
        if (a->type != PLAN_MIGRATE)
            continue;
        json_t *move = json_array_get(moves, n++);
        if (a->how.storage != MIGRATE_STORAGE_NONE)
            json_object_set_new(move, "disk_mib",
                                json_integer(MAX(m->vms[a->vm].local_disk_mib, (int64_t)0)));
    }
    return moves;
}

static int preview(const struct planning *p, json_t **ret, struct err *err)
{
    const struct model *m = p->model;
    struct planner_problem problem = make_problem(p, PLANNER_BALANCE);
    _cleanup_(planner_result_freep) struct planner_result *result = NULL;
    _cleanup_(freep) bool *candidate = xcalloc((size_t)m->n_vms + 1, sizeof *candidate);
    _cleanup_(freep) int64_t *cost = xcalloc((size_t)m->n_vms + 1, sizeof *cost);
    for (int v = 0; v < m->n_vms; v++) {
        int64_t disk_mib = MAX(m->vms[v].local_disk_mib, (int64_t)0);
        /* A cordoned host keeps its VMs, and a draining host has its own plan. */
        candidate[v] = runs_on_working_host(m, &m->vms[v]) && !needs_unwanted_copy(p, &problem, v);
        if (disk_mib > 0)
            cost[v] = 1000 * MIN(MOVE_COST / 10 + disk_mib / DISK_MIB_PER_COST, COPY_COST_MAX);
    }
    /* The user asks for every host to be filled, which outranks the choice of a sleeping host. */
    _cleanup_(freep) bool *none = xcalloc((size_t)m->n_hosts + 1, sizeof *none);
    problem.spare = none;
    problem.candidate = candidate;
    problem.vm_cost = cost;
    problem.even = PLANNER_EVEN_MEMORY;
    problem.weights = choose_weights(m);
    problem.max_moves = PLAN_SPREAD_MOVES_MAX;
    if (search(p, &problem, &result, err) < 0)
        return -(int)err->code;
    *ret = planning_make_result_from_outcome(
        json_pack("{s:o, s:o, s:o, s:o, s:b}", "moves", list_moves(m, result), "hosts",
                  list_hosts(m, result), "staying", list_staying_vms(&problem), "below_share",
                  spread_list_hosts_below_share(p, &problem, result), "limited", result->limited));
    return 0;
}

/* ---- the plan ---- */

static bool is_signed(const struct planner_problem *problem, const struct planner_action *action)
{
    for (int i = 0; i < problem->n_moves; i++)
        if (problem->moves[i].vm == action->vm && problem->moves[i].to == action->to)
            return true;
    return false;
}

static json_t *explain_nothing(const struct planner_result *r)
{
    if (r == NULL || r->n_refusals == 0)
        return planning_make_result_without_plan(
            "none of the migrations is possible any more; run skein vm spread again");
    _cleanup_(freep) char *why = fit_sentence(r->refusals[0].code, &r->refusals[0].why);
    return planning_make_result_without_plan(why);
}

static int plan_signed_moves(const struct planning *p, json_t **ret, struct err *err)
{
    const struct model *m = p->model;
    struct planner_problem problem = make_problem(p, PLANNER_MOVES);
    _cleanup_(planner_result_freep) struct planner_result *result = NULL;
    _cleanup_(freep) struct planner_move *moves =
        xcalloc(json_array_size(p->request->moves) + 1, sizeof *moves);
    _cleanup_(freep) bool *is_listed = xcalloc((size_t)m->n_vms + 1, sizeof *is_listed);
    JSON_EACH (item, p->request->moves) {
        struct planner_move move = {model_find_vm(m, text_of(item, "vm")),
                                    model_find_host(m, text_of(item, "to"))};
        if (move.vm < 0 || move.to == MODEL_NONE || is_listed[move.vm])
            continue;
        if (m->vms[move.vm].host == move.to || needs_unwanted_copy(p, &problem, move.vm))
            continue;
        is_listed[move.vm] = true;
        moves[problem.n_moves++] = move;
    }
    problem.moves = moves;
    if (problem.n_moves > 0 && search(p, &problem, &result, err) < 0)
        return -(int)err->code;
    if (result == NULL || result->n_actions == 0) {
        *ret = explain_nothing(result);
        return 0;
    }
    for (const struct planner_action *a = result->actions; a < result->actions + result->n_actions;
         a++) {
        if (is_signed(&problem, a))
            continue;
        *ret = planning_make_result_without_plan(
            "the migrations now need others that were not signed; run skein vm spread again");
        return 0;
    }
    return planning_make_result_with_plan(p, m, result, ret, err);
}

int planning_handle_spread_request(const struct planning *p, json_t **ret, struct err *err)
{
    if (p->request->moves != NULL)
        return plan_signed_moves(p, ret, err);
    return preview(p, ret, err);
}
