/* tasks.c - runs the agents' tasks. The work is done at once, and its result is delayed or lost. */
#include "tests/sim/sim.h"

#define FAILURES_IN_100000 20000
#define YIELDS_IN_100000 10000

struct delayed_task {
    struct task task;
    struct err err;
    struct buf result;
};

static void forget(struct later *l)
{
    struct delayed_task *t = l->data;
    t->task.release(t->task.context);
    buf_done(&t->result);
}

static void orphaned(struct sim *s _unused_, struct later *l)
{
    forget(l);
}

static void deliver(struct sim *s, struct later *l)
{
    struct delayed_task *t = l->data;
    if (s->faults && sim_chance(s, FAILURES_IN_100000))
        err_set_cause(&t->err, ERR_UNAVAILABLE, TASK_LOST, "the task was killed");
    const struct event event = {
        .kind = EVENT_TASK, .task = &t->task, .err = t->err, .task_result = &t->result};
    agent_step(s, &s->hosts[l->host], &event);
    forget(l);
}

static bool start(void *arg, enum task_kind kind, size_t n_vms, task_work *work, void *input,
                  const struct task *task)
{
    const struct sim_tasks *tasks = arg;
    if (kind == TASK_PERISHABLE || n_vms == 0)
        return false;
    struct delayed_task *t = xcalloc(1, sizeof *t);
    t->task = *task;
    if (work(input, &t->result, &t->err) == 0)
        t->err = (struct err){0};
    struct later *l = sim_later(tasks->sim, sim_between(tasks->sim, 5, 300), tasks->host, deliver);
    l->data = t;
    l->orphaned = orphaned;
    l->forget = forget;
    return true;
}

static bool should_yield(void *arg)
{
    const struct sim_tasks *tasks = arg;
    return sim_chance(tasks->sim, YIELDS_IN_100000);
}

bool sim_imitates_large_fleet(const struct sim *s)
{
    return s->conf.seed % 3 == 0 && s->conf.scenario == NULL;
}

void tasks_attach(struct sim *s, struct sim_host *h)
{
    h->tasks = (struct sim_tasks){
        {.turn_budget = 10, .start = start, .should_yield = should_yield, .arg = &h->tasks},
        s,
        h->index};
    h->conf.tasks = sim_imitates_large_fleet(s) ? &h->tasks.runner : NULL;
}
