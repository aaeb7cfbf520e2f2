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

/* The cause of an error if the work itself has not failed, but its process or its answer was lost.
 */
#define TASK_LOST "task-lost"

/* What a delay of the result would cost. */
enum task_kind {
    TASK_ORDINARY,
    TASK_PERISHABLE, /* changes in the cluster soon make the result useless */
    TASK_VITAL,      /* a new plan, which may be a restart, depends on the result */
};

/* Provided by the shell, which alone decides where a task runs. */
struct task_runner {
    /* Starts the work in the background, and copies *task. Returns false to have it done at once.
     */
    bool (*start)(void *arg, enum task_kind kind, size_t n_vms, task_work *work, void *input,
                  const struct task *task);
    void *arg;
    bool (*should_yield)(void *arg); /* see task_should_yield(); may be NULL */
    size_t turn_budget;              /* see task_get_turn_budget() */
};

/* Returns how many VMs the core may read in one turn of the loop. Responses about a larger fleet
 * come from caches. */
size_t task_get_turn_budget(const struct step *s);

bool task_was_lost(const struct err *err);

/* Returns true if periodic work should wait for the next tick, because this turn of the loop is
 * already long. The shell regularly allows a complete tick, so that no work starves. */
bool task_should_yield(const struct step *s);

/* Runs work that reads about n_vms VMs. The task finishes during this call or in a later event, and
 * the caller must treat both alike. `input` is borrowed for the duration of the call. */
void task_run(struct step *s, enum task_kind kind, size_t n_vms, task_work *work, void *input,
              const struct task *task);

/* Appends a JSON value to a result, after any other bytes. */
void task_push_json(struct buf *result, const json_t *value);
/* Removes the last JSON value from a result, and returns a new reference. */
json_t *task_pop_json(struct buf *result);
/* Does the same without parsing the value. The caller frees the text. */
char *task_pop_json_text(struct buf *result);

#endif
