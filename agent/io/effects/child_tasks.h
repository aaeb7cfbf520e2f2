/* child_tasks.h - runs the work of tasks (agent/core/base/task.h) in child processes.
 *
 * fork() freezes the fleet, the replicated state and the leader's records at one instant, for the
 * price of copying the page tables. The child has only the calling thread, so its work must not
 * take a lock that another thread can hold. Pure code and malloc() are safe, and logging is not. */
#ifndef SKEIN_AGENT_IO_EFFECTS_CHILD_TASKS_H
#define SKEIN_AGENT_IO_EFFECTS_CHILD_TASKS_H

#include <uv.h>

#include "agent/core/base/task.h"
#include "agent/io/base/loop_meter.h"

struct child_tasks;

/* Receives the outcome on the loop, exactly once. The function may take the result's data. */
typedef void child_task_done(void *arg, const struct err *err, struct buf *result);

/* A result waits while the meter reports a
 * long turn. */
struct child_tasks *child_tasks_open(uv_loop_t *loop, const struct loop_meter *meter);
/* Kills the children, whose tasks then end with ERR_CANCELLED as the loop runs. NULL is fine. */
void child_tasks_close(struct child_tasks *all);

/* A child that dies or exceeds the timeout ends with the cause TASK_LOST. `input` is needed only
 * during the call. After a failure, `done` is not called. */
int child_tasks_start(struct child_tasks *all, msec timeout, task_work *work, void *input,
                      child_task_done *done, void *arg, struct err *err);

#endif
