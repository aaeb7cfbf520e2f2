/* start_check.c - checks before the permit of a start that the host can still take the VM. */
#include "agent/core/base/task.h"
#include "agent/core/driving/driver.h"
#include "agent/core/planning/placement.h"

#define VERDICT_MS 1000 /* the next tick uses the result of a check */

struct start_check {
    struct driver *driver;
    char plan[PLAN_ID_SIZE], action[PLAN_ACTION_ID_MAX];
};

static int check_start(void *input, struct buf *result _unused_, struct err *err)
{
    const struct drive *v = input;
    const struct plan_move *move = v->i->move;
    _cleanup_json_ json_t *vm = NULL, *wake = NULL;
    _cleanup_json_ json_t *body =
        json_loadb((const char *)v->p->put->body.data, v->p->put->body.len, 0, NULL);
    const json_t *step = json_array_get(json_object_get(body, "steps"), move->step);
    const json_t *action = json_array_get(json_object_get(step, "actions"), 0);
    int rc = planning_placement_ready(v->driver->planning, v->s, v->view, v->state, err);
    if (rc < 0)
        return rc;
    _cleanup_(fleet_model_freep) struct fleet_model *fleet =
        planning_placement_fleet(v->driver->planning, v->s, v->view, v->state);
    rc = planning_check_start_host(v->driver->planning, v->s, v->view, fleet,
                                   json_object_get(action, "placement"), move->uuid, move->to, &vm,
                                   &wake, err);
    if (rc == 0 && wake != NULL)
        return err_set(err, ERR_CAPACITY, "%s is in standby",
                       json_string_value(json_array_get(wake, 0)));
    return rc;
}

static void take_verdict(void *context, struct step *s, const struct err *err,
                         struct buf *result _unused_)
{
    const struct start_check *check = context;
    struct run *run = driver_find_run(check->driver, check->plan, check->action);
    if (run == NULL || task_was_lost(err))
        return;
    run->start_verdict = *err;
    run->start_verdict_until = s->now.mono + VERDICT_MS;
}

bool driver_start_check(const struct drive *v, struct err *ret)
{
    struct run *run = v->run;
    struct jobs *jobs = &v->driver->term->jobs;
    if (v->s->now.mono >= run->start_verdict_until && !jobs_is_open(jobs, v->driver->start_check)) {
        size_t n_vms = view_count_vms(v->view);
        struct start_check *check = xmalloc(sizeof *check);
        *check = (struct start_check){.driver = v->driver};
        memcpy(check->plan, run->plan, sizeof check->plan);
        memcpy(check->action, run->action, sizeof check->action);
        v->driver->start_check =
            jobs_run_task(jobs, v->s, TASK_PERISHABLE, n_vms, check_start, (void *)v,
                          &(struct task){take_verdict, free, check});
    }
    if (v->s->now.mono >= run->start_verdict_until)
        return false;
    run->start_verdict_until = 0;
    *ret = run->start_verdict;
    return true;
}
