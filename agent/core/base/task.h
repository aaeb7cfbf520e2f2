/* task.h - computations that read the whole fleet, and must not block the main loop.
 *
 * A task's work is a pure function from the node's memory to bytes. It reads that memory as it was
 * when the task started, and its result arrives later with EVENT_TASK. The agent runs the work in a
 * copy-on-write child process. The simulation runs it at once, and delays the result.
 *
 * The work must not emit effects or change the node, because such changes may be lost. The function
 * that finishes a task must check that the result still applies. */
#ifndef SKEIN_AGENT_CORE_BASE_TASK_H
#define SKEIN_AGENT_CORE_BASE_TASK_H

#include "agent/core/base/step.h"

/* Appends the result and returns 0, or returns a negative code with err set. */
typedef int task_work(void *input, struct buf *result, struct err *err);

/* What happens with the result of a task. */
struct task {
    /* Called at most once. The result is valid only with ERR_OK. The function may take its data. */
    void (*finish)(void *context, struct step *s, const struct err *err, struct buf *result);
    /* Frees the context. Called exactly once, possibly after the node has been freed. */
    void (*release)(void *context);
    void *context;
};

/* Provided by the shell. */
struct task_runner {
    size_t min_vms; /* for fewer VMs, doing the work at once is quicker than starting a task */
    /* Copies *task. Returns false if no task can be started now. */
    bool (*start)(void *arg, task_work *work, void *input, const struct task *task);
    void *arg;
    bool (*should_yield)(void *arg); /* see task_should_yield(); may be NULL */
};

/* Returns true if work that reads this many VMs should run as a task. */
bool task_is_worthwhile(const struct step *s, size_t n_vms);

/* Returns true if the fleet is so large that even a quick pass over its VMs should run as a task,
 * although that makes a result older or slower. */
bool task_is_necessary(const struct step *s, size_t n_vms);

/* Returns true if periodic work should wait for the next tick, because this turn of the loop is
 * already long. The shell regularly allows a complete tick, so that no work starves. */
bool task_should_yield(const struct step *s);

/* Starts a task. If that is not worthwhile or not possible, does the work and finishes the task
 * before it returns. `input` is borrowed for the duration of the call. */
void task_run(struct step *s, size_t n_vms, task_work *work, void *input, const struct task *task);

/* Appends a JSON value to a result, after any other bytes. */
void task_push_json(struct buf *result, const json_t *value);
/* Removes the last JSON value from a result, and returns a new reference. */
json_t *task_pop_json(struct buf *result);
/* Does the same without parsing the value. The caller frees the text. */
char *task_pop_json_text(struct buf *result);

#endif
