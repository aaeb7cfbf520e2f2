/* evaluate/thermal.c - the plans that respond to a cooling failure. */
#include "planner/worker/evaluate/thermal.h"

#include "planner/core/model/thermal_model.h"
#include "planner/core/power.h"
#include "planner/worker/evaluate/evaluate_priv.h"
#include "planner/worker/evaluate/vm_power.h"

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
    return vm_power_plan(e, err);
}
