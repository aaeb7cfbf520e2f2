/* restart.c - would the VMs of a failed host fit on the other hosts? Each host is examined alone.
 */
#include "planner/core/constraints/processor.h"
#include "planner/worker/plan/planning_priv.h"

#define HOSTS_CHECKED_MAX 64 /* those with the most memory to restart */

struct load {
    int host;
    int64_t mib;
};

static int by_load(const void *a, const void *b)
{
    const struct load *x = a, *y = b;
    if (x->mib != y->mib)
        return x->mib > y->mib ? -1 : 1;
    return x->host - y->host;
}

/* As the leader sees the cluster when it plans a restart (agent/core/fleet/restart_plan.c): a VM
 * that boots afresh loses its obstacles to a migration, and hosts in standby can be woken. */
static void assume_high_availability(struct model *m, const bool *restarts)
{
    for (int v = 0; v < m->n_vms; v++) {
        struct model_vm *vm = &m->vms[v];
        if (!restarts[v])
            continue;
        vm->blockers = (struct model_strings){0};
        if (processor_is_hosts(vm->cpu_model)) {
            vm->cpu_model = NULL;
            vm->cpu_features = vm->cpu_without = (struct model_strings){0};
        }
    }
    for (int h = 0; h < m->n_hosts; h++)
        if (m->hosts[h].state == HOST_STANDBY)
            m->hosts[h].state = HOST_UP;
}

/* NULL if the VM restarts. */
static const char *refusal_of(const struct planner_result *r, int vm)
{
    for (int i = 0; i < r->n_actions; i++)
        if (r->actions[i].vm == vm)
            return NULL;
    for (int i = 0; i < r->n_refusals; i++)
        if (r->refusals[i].vm == vm)
            return r->refusals[i].why.message;
    return "no host can take the VM";
}

/* The VMs that do not restart count as stopped during the search. */
static int check_host(const struct planning *p, struct model *m, const bool *restarts, int host,
                      json_t *shortfalls, struct err *err)
{
    struct model_host *h = &m->hosts[host];
    enum host_state before = h->state;
    _cleanup_(planner_result_freep) struct planner_result *r = NULL;
    _cleanup_(freep) struct model_vm *saved = xcalloc((size_t)h->n_vms + 1, sizeof *saved);
    const struct planner_problem problem = {.model = m,
                                            .mode = PLANNER_RESTART,
                                            .now = planning_now(p),
                                            .override_holds = true,
                                            .sources = &host,
                                            .n_sources = 1,
                                            .seed = planning_seed(p)};
    for (int k = 0; k < h->n_vms; k++) {
        struct model_vm *vm = &m->vms[h->vms[k]];
        saved[k] = *vm;
        vm->keep_rule = MODEL_NONE;
        vm->reach = REACH_FAILOVER_SITE;
        vm->state = restarts[h->vms[k]] ? VM_RUNNING : VM_STOPPED;
    }
    h->state = HOST_MAINTENANCE; /* the planner does not take VMs from an offline host */
    int rc = planner_run(&problem, &r, err);
    h->state = before;
    for (int k = 0; k < h->n_vms; k++) {
        m->vms[h->vms[k]] = saved[k];
        const char *why = rc == 0 && restarts[h->vms[k]] ? refusal_of(r, h->vms[k]) : NULL;
        if (why != NULL)
            json_array_append_new(shortfalls,
                                  json_pack("{s:s, s:s, s:s?, s:o}", "host", h->name, "vm",
                                            vm_label(&saved[k]), "uuid", saved[k].uuid, "reason",
                                            planning_text(why)));
    }
    return rc;
}

/* [vm] does it restart? Without a list, every VM that runs does. To be freed. */
static bool *mark_restarting(const struct model *m, const json_t *uuids)
{
    bool *restarts = xcalloc((size_t)m->n_vms + 1, sizeof *restarts);
    for (int v = 0; uuids == NULL && v < m->n_vms; v++)
        restarts[v] = vm_takes_resources(&m->vms[v]);
    for (size_t i = 0; i < json_array_size(uuids); i++) {
        int v = model_find_vm(m, json_string_value(json_array_get(uuids, i)));
        if (v >= 0)
            restarts[v] = true;
    }
    return restarts;
}

int planning_restart(const struct planning *p, json_t **ret, struct err *err)
{
    _cleanup_(model_freep) struct model *m = planning_copy(p->model);
    _cleanup_(freep) bool *restarts = mark_restarting(m, p->request->vms);
    _cleanup_(freep) struct load *loads = xcalloc((size_t)m->n_hosts + 1, sizeof *loads);
    _cleanup_json_ json_t *shortfalls = json_array();
    int n = 0;
    assume_high_availability(m, restarts);
    for (int h = 0; h < m->n_hosts; h++) {
        if (p->request->hosts != NULL && !plan_request_names(p->request->hosts, m->hosts[h].name))
            continue;
        loads[n] = (struct load){.host = h};
        for (int k = 0; k < m->hosts[h].n_vms; k++)
            if (restarts[m->hosts[h].vms[k]])
                loads[n].mib += MAX(m->vms[m->hosts[h].vms[k]].memory_mib, (int64_t)1);
        n += loads[n].mib > 0;
    }
    qsort(loads, (size_t)n, sizeof *loads, by_load);
    for (int i = 0; i < MIN(n, HOSTS_CHECKED_MAX); i++)
        if (check_host(p, m, restarts, loads[i].host, shortfalls, err) < 0)
            return -(int)err->code;
    *ret = planning_outcome(json_pack("{s:b, s:i, s:i, s:O}", "sufficient",
                                      json_array_size(shortfalls) == 0, "hosts", n, "hosts_checked",
                                      MIN(n, HOSTS_CHECKED_MAX), "shortfalls", shortfalls));
    return 0;
}
