#include "agent/io/effects/child_tasks.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "proto/base/process.h"

#define CHILDREN_MAX 32      /* a safeguard; each caller limits its own tasks */
#define PIPE_BYTES (1 << 20) /* the most that the loop reads from a child in one turn */

/* A child writes its result, followed by a struct err. */
struct child {
    struct child **slot; /* in struct child_tasks */
    const struct loop_meter *meter;
    pid_t pid; /* 0 after the process has been collected */
    int fd;
    uv_poll_t poll;
    uv_timer_t timer;
    unsigned open_handles;
    struct buf output;
    struct err err;
    child_task_done *done; /* NULL after the call */
    void *arg;
};

struct child_tasks {
    uv_loop_t *loop;
    const struct loop_meter *meter;
    struct child *children[CHILDREN_MAX];
};

/* ---- in the child ---- */

static _Noreturn void run_child(task_work *work, void *input)
{
    struct buf output = {0};
    struct err err = {0};
    closefrom(STDERR_FILENO + 1); /* connections and locks must end when the agent closes them */
    if (work(input, &output, &err) == 0)
        err = (struct err){0};
    buf_add(&output, &err, sizeof err);
    for (size_t sent = 0; sent < output.len;) {
        ssize_t n = write(STDOUT_FILENO, output.data + sent, output.len - sent);
        if (n < 0)
            _exit(1);
        sent += (size_t)n;
    }
    _exit(0);
}

/* The child keeps all signals blocked, because their handlers belong to the parent's loop. */
static pid_t fork_child(task_work *work, void *input, int output)
{
    const int files[] = {PROCESS_INHERIT, output};
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pid_t pid = process_fork(SIGKILL, files, ARRAY_SIZE(files));
    if (pid == 0)
        run_child(work, input);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return pid;
}

/* ---- in the parent ---- */

static void on_handle_closed(uv_handle_t *handle)
{
    struct child *child = handle->data;
    if (--child->open_handles > 0)
        return;
    close(child->fd);
    if (child->done != NULL)
        child->done(child->arg, &child->err, &child->output);
    buf_done(&child->output);
    free(child);
}

static void close_child(struct child *child)
{
    *child->slot = NULL;
    uv_close((uv_handle_t *)&child->poll, on_handle_closed);
    uv_close((uv_handle_t *)&child->timer, on_handle_closed);
}

static void kill_child(struct child *child, enum err_code code, const char *what)
{
    if (child->pid != 0) {
        kill(child->pid, SIGKILL);
        process_wait(child->pid);
    }
    err_set_cause(&child->err, code, TASK_LOST, "a background task of the agent %s", what);
    close_child(child);
}

static void deliver_result(uv_timer_t *timer)
{
    struct child *child = timer->data;
    if (loop_meter_postpone_timer(child->meter, timer, deliver_result))
        return;
    close_child(child); /* first, because the callback may close all tasks */
    child->done(child->arg, &child->err, &child->output);
    child->done = NULL;
}

/* The pipe closes only when the child exits, so the wait is short. */
static void collect_child(struct child *child)
{
    struct buf *output = &child->output;
    int status = process_exit_code(process_wait(child->pid));
    if (status != 0 || output->len < sizeof child->err) {
        err_set_cause(
            &child->err, ERR_UNAVAILABLE, TASK_LOST,
            "a background task of the agent exited with status %d; the host may lack memory",
            status);
    } else {
        output->len -= sizeof child->err;
        memcpy(&child->err, output->data + output->len, sizeof child->err);
        output->data[output->len] = '\0';
    }
    child->pid = 0;
    uv_poll_stop(&child->poll);
    uv_timer_start(&child->timer, deliver_result, 0, 0);
}

static void on_readable(uv_poll_t *poll, int status _unused_, int events _unused_)
{
    struct child *child = poll->data;
    struct buf *output = &child->output;
    ARRAY_RESERVE(output->data, output->cap, output->len + PIPE_BYTES);
    ssize_t n = read(child->fd, output->data + output->len, PIPE_BYTES);
    if (n > 0)
        output->len += (size_t)n;
    else if (n == 0)
        collect_child(child);
    else if (errno != EAGAIN && errno != EINTR)
        kill_child(child, ERR_IO, "returned an unreadable result");
}

static void on_timeout(uv_timer_t *timer)
{
    kill_child(timer->data, ERR_TIMEOUT, "timed out");
}

static void watch_child(const struct child_tasks *all, struct child *child, msec timeout)
{
    uv_poll_init(all->loop, &child->poll, child->fd); /* makes the descriptor non-blocking */
    uv_timer_init(all->loop, &child->timer);
    child->poll.data = child->timer.data = child;
    child->open_handles = 2;
    uv_poll_start(&child->poll, UV_READABLE, on_readable);
    uv_timer_start(&child->timer, on_timeout, (uint64_t)timeout, 0);
}

int child_tasks_start(struct child_tasks *all, msec timeout, task_work *work, void *input,
                      child_task_done *done, void *arg, struct err *err)
{
    size_t i = 0;
    int ends[2];
    while (i < CHILDREN_MAX && all->children[i] != NULL)
        i++;
    if (i == CHILDREN_MAX)
        return err_set(err, ERR_LIMIT, "%d background tasks are already running", CHILDREN_MAX);
    if (pipe2(ends, O_CLOEXEC) < 0)
        return err_set(err, ERR_IO, "cannot create a pipe: %m");
    fcntl(ends[0], F_SETPIPE_SZ, PIPE_BYTES); /* a smaller pipe is only slower */
    pid_t pid = fork_child(work, input, ends[1]);
    if (pid < 0) {
        err_set(err, ERR_CAPACITY, "cannot start a process: %m");
        close(ends[0]);
        close(ends[1]);
        return -ERR_CAPACITY;
    }
    close(ends[1]);
    struct child *child = xmalloc(sizeof *child);
    *child = (struct child){.slot = &all->children[i],
                            .meter = all->meter,
                            .pid = pid,
                            .fd = ends[0],
                            .done = done,
                            .arg = arg};
    all->children[i] = child;
    watch_child(all, child, timeout);
    return 0;
}

struct child_tasks *child_tasks_open(uv_loop_t *loop, const struct loop_meter *meter)
{
    struct child_tasks *all = xcalloc(1, sizeof *all);
    all->loop = loop;
    all->meter = meter;
    return all;
}

void child_tasks_close(struct child_tasks *all)
{
    for (size_t i = 0; all != NULL && i < CHILDREN_MAX; i++)
        if (all->children[i] != NULL)
            kill_child(all->children[i], ERR_CANCELLED, "was cancelled");
    free(all);
}
