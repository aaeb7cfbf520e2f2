/* agent_tasks.c - runs the core's tasks in child processes, and returns their results as events. */
#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"
#include "agent/io/daemon/agent_priv.h"
#include "agent/io/effects/child_tasks.h"
#include "proto/base/log.h"

struct started_task {
    struct agent *agent;
    struct task task;
};

static void on_task_done(void *arg, const struct err *err, struct buf *result)
{
    _cleanup_(freep) struct started_task *started = arg;
    if (task_was_lost(err) && !started->agent->stopping) {
        log_warn("%s", err->msg);
        task_policy_note_loss(&started->agent->task_policy, agent_now().mono);
    }
    const struct event event = {
        .kind = EVENT_TASK, .task = &started->task, .err = *err, .task_result = result};
    agent_step(started->agent, &event);
    started->task.release(started->task.context);
}

static bool start_task(void *arg, enum task_kind kind, size_t n_vms, task_work *work, void *input,
                       const struct task *task)
{
    struct agent *a = arg;
    if (!task_policy_should_fork(&a->task_policy, kind, n_vms, agent_now().mono))
        return false;
    struct started_task *started = xmemdup(&(struct started_task){a, *task}, sizeof *started);
    struct err err;
    a->meter.has_forked = true;
    if (child_tasks_start(a->children, task_policy_get_timeout(n_vms), work, input, on_task_done,
                          started, &err) == 0)
        return true;
    log_warn("a background task runs on the main loop instead: %s", err.msg);
    free(started);
    return false;
}

static bool should_yield(void *arg)
{
    struct agent *a = arg;
    return loop_meter_tick_should_yield(&a->meter) &&
           MAX(view_count_vms(node_view(a->node)), ha_count_vms(state_ha(node_state(a->node)))) >=
               TASK_MIN_VMS;
}

void agent_open_tasks(struct agent *a)
{
    a->children = child_tasks_open(&a->loop, &a->meter);
    a->task_policy.always_forks = getenv("SKEIN_FORK_TASKS") != NULL;
    a->task_runner = (struct task_runner){
        .turn_budget = TASK_TURN_VMS, .start = start_task, .arg = a, .should_yield = should_yield};
    a->node_conf->tasks = &a->task_runner;
}
