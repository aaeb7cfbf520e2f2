#include "agent/io/archive/queue.h"

#include "agent/io/base/background.h"
#include "proto/base/log.h"

#define WAITING_MAX 64

struct archive_queue {
    uv_loop_t *loop;
    struct archive *archive;
    struct background *thread;  /* NULL: idle */
    struct archive_job current; /* belongs to the thread while there is one */
    struct archive_job *waiting;
    size_t n_waiting, cap_waiting;
};

static void start_next_job(struct archive_queue *queue);

static void run_job(void *work)
{
    struct archive_queue *queue = work;
    queue->current.run(queue->archive, queue->current.data);
}

/* The queue outlives its threads, so there is nothing to free. */
static void keep_queue(void *work _unused_)
{
}

static void finish_job(void *arg, void *work _unused_)
{
    struct archive_queue *queue = arg;
    queue->current.finish(queue->current.data);
    start_next_job(queue);
}

static void start_next_job(struct archive_queue *queue)
{
    const struct background_conf conf = {
        .run = run_job, .drop = keep_queue, .done = finish_job, .arg = queue, .loop = queue->loop};
    while (queue->thread == NULL && queue->n_waiting > 0) {
        struct err err = {0};
        queue->current = queue->waiting[0];
        queue->n_waiting--;
        memmove(queue->waiting, queue->waiting + 1, queue->n_waiting * sizeof *queue->waiting);
        if (background_start(&conf, queue, &queue->thread, &err) == 0)
            return;
        log_warn("accessing the archive on the main loop: %s", err.msg);
        run_job(queue);
        queue->current.finish(queue->current.data);
    }
}

struct archive_queue *archive_queue_new(uv_loop_t *loop, const char *state_dir)
{
    struct archive_queue *queue = xcalloc(1, sizeof *queue);
    queue->loop = loop;
    queue->archive = archive_new(state_dir);
    return queue;
}

void archive_queue_free(struct archive_queue *queue)
{
    REQUIRE(queue->thread == NULL);
    archive_free(queue->archive);
    free(queue->waiting);
    free(queue);
}

bool archive_queue_is_busy(const struct archive_queue *queue)
{
    return queue->n_waiting >= WAITING_MAX / 2;
}

bool archive_queue_is_full(const struct archive_queue *queue)
{
    return queue->n_waiting >= WAITING_MAX;
}

void archive_queue_submit(struct archive_queue *queue, struct archive_job job)
{
    ARRAY_APPEND(queue->waiting, queue->n_waiting, queue->cap_waiting, job);
    start_next_job(queue);
}
