/* wake.c - plans the leader's own wake-ups, which no policy has to request.
 *
 * For saturated hosts, the planner searches for a relief, so that sizes, storage, networks and
 * placement rules decide which hosts can help. So does the hook allow, which would bind that
 * relief, but a policy that fails prevents no wake-up. The plan keeps only the wake-ups. */
#include "planner/core/wake.h"
#include "planner/core/constraints/lower.h"
#include "planner/core/model/fitness.h"
#include "planner/core/model/thermal_model.h"
#include "planner/core/model/traits.h"
#include "planner/core/planner.h"
#include "planner/worker/evaluate/evaluate.h"
#include "planner/worker/plan/planning_priv.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"
#include "proto/plan_classes.h"

/* Both levels are above those of the shipped policies, so the leader wakes no host that their
 * relief would leave unused. */
#define RELIEVED_PERCENT 90
#define FILLED_PERCENT 85
#define EFFORT 200000 /* the migrations are discarded, so they need not be the best ones */

static milli estimate_room(const struct model_host *host)
{
    milli room =
        known_or_zero(host->cores) * FILLED_PERCENT / 100 - known_or_zero(host->used_cores);
    return MAX(room, (milli)0);
}

/* A host in standby has no measurements, so a refusal that may depend on them, or on its state,
 * could end with the wake-up. */
static bool would_outlast_wake_up(const struct shared_policy *p, const struct model_host *host)
{
    _cleanup_json_ json_t *of_hosts = json_object(), *of_vms = json_object();
    api_add_reads(p->api, of_hosts, of_vms);
    return json_object_get(of_hosts, "state") == NULL && traits_host_class(host, of_hosts) != 0;
}

static void judge_by_allow(void *shared, int vm, int host, struct planner_verdict *ret)
{
    struct shared *s = shared;
    const struct model *m = s->conf.model;
    for (struct shared_policy *p = s->policies; p != NULL; p = p->next) {
        if (p->api == NULL || !p->policy.has[HOOK_ALLOW])
            continue;
        if (!policy_in_scope(&p->policy, &m->vms[vm]) || !shared_count_question(s, p))
            continue;
        api_lift(p->api, vm);
        if (hook_allow(&p->hooks, vm, host, ret, &(struct err){0}) < 0)
            continue;
        if (ret->reject && would_outlast_wake_up(p, &m->hosts[host]))
            return;
    }
    *ret = (struct planner_verdict){0};
}

/* Searches for a relief that may wake the candidates. Marks the hosts that it wakes in `wake`, and
 * sets them up in m. */
static int choose_for_relief(const struct planning *p, struct model *m, const json_t *candidates,
                             bool *wake, struct err *err)
{
    size_t n_hosts = (size_t)m->n_hosts + 1;
    _cleanup_(freep) int *sources = xcalloc(n_hosts, sizeof *sources);
    _cleanup_(freep) int64_t *room = xcalloc(n_hosts, sizeof *room);
    _cleanup_(freep) int64_t *relief = xcalloc(n_hosts, sizeof *relief);
    _cleanup_(freep) int64_t *load = xcalloc((size_t)m->n_vms + 1, sizeof *load);
    int n_sources = 0;
    for (int h = 0; h < m->n_hosts; h++) {
        struct model_host *host = &m->hosts[h];
        milli cores = known_or_zero(host->cores);
        host->can_wake = json_list_contains(candidates, host->name) ? TRI_YES : TRI_NO;
        room[h] = estimate_room(host);
        bool is_saturated = json_list_contains(p->request->saturated, host->name);
        for (int i = 0; i < host->n_vms; i++) {
            milli used = known_or_zero(m->vms[host->vms[i]].cpu_used_cores);
            load[host->vms[i]] = is_saturated ? fitness_estimate_demand(host, used) : used;
        }
        if (!is_saturated)
            continue;
        sources[n_sources++] = h;
        relief[h] = MAX(fitness_estimate_demand(host, known_or_zero(host->used_cores)) -
                            cores * RELIEVED_PERCENT / 100,
                        (milli)0);
    }
    JSON_EACH (name, p->request->ignored) {
        int host = model_find_host(m, json_string_value(name));
        if (host != MODEL_NONE)
            room[host] = 0;
    }
    if (n_sources == 0 || !wake_any_host_may_be_woken(m))
        return 0;
    _cleanup_(freep) bool *may_move = xcalloc((size_t)m->n_vms + 1, sizeof *may_move);
    for (int v = 0; v < m->n_vms; v++)
        may_move[v] = m->vms[v].host != MODEL_NONE && relief[m->vms[v].host] > 0;
    struct shared_conf conf = evaluation_shared_conf(p->task, p->model, WHY_POLICY);
    conf.goal = planner_mode_name(PLANNER_RELIEVE);
    _cleanup_(shared_freep) struct shared *shared = evaluation_new_shared_from(&conf);
    const struct planner_problem problem = {.model = m,
                                            .judge =
                                                shared->policies != NULL ? judge_by_allow : NULL,
                                            .judge_ctx = shared,
                                            .judge_only_filters = true,
                                            .mode = PLANNER_RELIEVE,
                                            .now = planning_get_time(p),
                                            .job_class = "optimise",
                                            .fitness.need = NEED_RELIEF,
                                            .power = true,
                                            .sources = sources,
                                            .n_sources = n_sources,
                                            .candidate = may_move,
                                            .vm_load = load,
                                            .host_room = room,
                                            .host_relief = relief,
                                            .seed = planning_get_random_seed(p),
                                            .effort = EFFORT + (int64_t)m->n_vms * 100};
    _cleanup_(planner_result_freep) struct planner_result *result = NULL;
    int rc = planner_run(&problem, &result, err);
    for (int i = 0; rc == 0 && i < result->n_actions; i++) {
        if (result->actions[i].type != PLAN_WAKE)
            continue;
        wake[result->actions[i].to] = true;
        m->hosts[result->actions[i].to].state = HOST_UP;
    }
    return rc;
}

static int choose_for_saturated_hosts(const struct planning *p, bool *wake, struct err *err)
{
    _cleanup_(model_freep) struct model *m = planning_copy_model(p->model);
    m->is_automatic = true;
    m->saves_power = true; /* such a policy may copy disks to the woken host */
    JSON_EACH (name, p->request->booting) {
        int host = model_find_host(m, json_string_value(name));
        if (host != MODEL_NONE && m->hosts[host].state == HOST_STANDBY)
            m->hosts[host].state = HOST_UP;
    }
    if (choose_for_relief(p, m, p->request->hosts, wake, err) < 0)
        return -(int)err->code;
    return choose_for_relief(p, m, p->request->unreliable, wake, err);
}

int planning_handle_wake_request(const struct planning *p, json_t **ret, struct err *err)
{
    const struct model *m = p->model;
    size_t n_hosts = (size_t)m->n_hosts + 1;
    _cleanup_(freep) bool *wake = xcalloc(n_hosts, sizeof *wake);
    if (p->request->saturated == NULL) {
        for (int h = 0; h < m->n_hosts; h++)
            wake[h] = m->hosts[h].state == HOST_STANDBY &&
                      json_list_contains(p->request->hosts, m->hosts[h].name);
    } else if (choose_for_saturated_hosts(p, wake, err) < 0) {
        return -(int)err->code;
    }

    _cleanup_(freep) struct planner_action *actions = xcalloc(n_hosts, sizeof *actions);
    _cleanup_(freep) struct planner_forecast *none = xcalloc(n_hosts, sizeof *none);
    struct planner_result result = {
        .actions = actions, .n_steps = 1, .stopped_by = "", .before = none, .after = none};
    for (int h = 0; h < m->n_hosts; h++) {
        if (!wake[h])
            continue;
        struct planner_action *action = &actions[result.n_actions++];
        *action = wake_make_action(m, h);
        sandbox_text(action->reason, sizeof action->reason, "%s", or_empty(p->request->reason));
        result.makespan_ms = MAX(result.makespan_ms, action->estimate.ms);
    }
    if (result.n_actions == 0) {
        *ret = planning_make_result_without_plan("no host in standby would help");
        return 0;
    }
    struct plan_request request = *p->request;
    struct planning with_class = *p;
    request.class = PLAN_CLASS_WAKE;
    with_class.request = &request;
    return planning_make_result_with_plan(&with_class, m, &result, ret, err);
}
