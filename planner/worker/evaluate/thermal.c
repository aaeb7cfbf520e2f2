/* evaluate/thermal.c - what the thermal state means for the plan of any policy, and the plans that
 * respond to a cooling failure. */
#include "planner/worker/evaluate/thermal.h"

#include <stdio.h>

#include "planner/core/model/thermal_model.h"
#include "planner/core/power.h"
#include "planner/worker/evaluate/evaluate_priv.h"

static bool only_optimises(const struct evaluation *e)
{
    return strcmp(e->policy.class, "optimise") == 0;
}

static bool is_recovering(const struct model_host *h)
{
    return h->thermal.state != THERMAL_OK && h->thermal.refill_cores != QUANTITY_UNKNOWN;
}

static bool has_cool_host(const struct model *m)
{
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        if (h->state == HOST_UP && h->thermal.air != THERMAL_AIR_HOT)
            return true;
    return false;
}

/* Returns a reason code, or NULL. A necessary move may still use a poor host as its last choice. */
static const char *exclusion_code(const struct evaluation *e, const struct model_host *h,
                                  bool has_alternative)
{
    if (!only_optimises(e))
        return h->thermal.state == THERMAL_FAILING && has_alternative ? "HOT_INLET" : NULL;
    if (h->thermal.state == THERMAL_FAILING || h->thermal.air == THERMAL_AIR_HOT)
        return "HOT_INLET";
    if (h->thermal.state == THERMAL_OVERHEATING)
        return "NO_HEADROOM";
    return is_recovering(h) && h->thermal.refill_cores == 0 ? "RECOVERING" : NULL;
}

void evaluation_exclude_hot_hosts(struct evaluation *e)
{
    const struct model *m = e->model;
    if (e->objective.is_emergency) /* it may have to pack VMs within the failing zone */
        return;
    bool has_alternative = has_cool_host(m);
    for (int i = 0; i < m->n_hosts; i++) {
        const struct model_host *h = &m->hosts[i];
        const char *code = exclusion_code(e, h, has_alternative);
        if (code == NULL)
            continue;
        if (e->excluded == NULL)
            e->excluded = xcalloc((size_t)m->n_hosts, sizeof *e->excluded);
        struct planner_verdict *verdict = &e->excluded[i];
        if (verdict->reject)
            continue;
        verdict->reject = true;
        snprintf(verdict->code, sizeof verdict->code, "%s", code);
        sandbox_text(verdict->message, sizeof verdict->message, "%s is %s: %s", h->name,
                     thermal_state_names[h->thermal.state], host_thermal_reason(h));
    }
}

void evaluation_limit_refills(struct evaluation *e)
{
    const struct model *m = e->model;
    bool any = false;
    for (int h = 0; h < m->n_hosts; h++)
        any = any || is_recovering(&m->hosts[h]);
    if (!any || !only_optimises(e) || e->objective.n_limits == PLANNER_LIMITS_MAX)
        return;
    struct planner_limit *limit = &e->limits[e->n_limits++];
    *limit = (struct planner_limit){.load = xcalloc((size_t)m->n_vms + 1, sizeof(int64_t)),
                                    .room = xcalloc((size_t)m->n_hosts, sizeof(int64_t)),
                                    .optional = true,
                                    .code = "RECOVERING",
                                    .name = "refill",
                                    .unit = "cores",
                                    .advice = "wait, because the host has overheated recently"};
    for (int v = 0; v < m->n_vms; v++)
        limit->load[v] = m->vms[v].cpu_used_cores;
    for (int h = 0; h < m->n_hosts; h++)
        limit->room[h] =
            is_recovering(&m->hosts[h]) ? m->hosts[h].thermal.refill_cores : QUANTITY_UNKNOWN;
}

void evaluation_delay_probes(struct evaluation *e)
{
    for (int h = 0; e->objective.wake != NULL && h < e->model->n_hosts; h++)
        if (!host_may_probe_air(&e->model->hosts[h], e->now))
            e->objective.wake[h] = false;
}

int evaluation_finish_emergency(struct evaluation *e, struct err *err)
{
    struct objective *o = &e->objective;
    if (o->standby != NULL && e->req->power)
        power_add_emergency_standby(e->model, o->standby, e->result);
    if (e->result->n_actions > 0 || (o->stop == NULL && o->start == NULL)) {
        free(TAKE_PTR(o->stop));
        free(TAKE_PTR(o->start));
        return 0;
    }
    return evaluation_plan_vm_power(e, err);
}
