/* queue.h - runs jobs on the archive in order, in a thread. Belongs to the loop thread. */
#ifndef SKEIN_AGENT_IO_ARCHIVE_QUEUE_H
#define SKEIN_AGENT_IO_ARCHIVE_QUEUE_H

#include <uv.h>

#include "agent/io/archive/archive.h"

struct archive_queue; /* opaque */

struct archive_job {
    void (*run)(struct archive *archive, void *data); /* in the thread */
    void (*finish)(void *data);                       /* afterwards on the loop; frees data */
    void *data;
};

struct archive_queue *archive_queue_new(uv_loop_t *loop, const char *state_dir);
/* Jobs keep the loop running. Call this after the loop has ended. */
void archive_queue_free(struct archive_queue *queue);

/* If the disk does not keep up, callers must drop their work instead of submitting it. Queries and
 * replication stop when the queue is busy, so that they cannot displace the recording. */
bool archive_queue_is_busy(const struct archive_queue *queue);
bool archive_queue_is_full(const struct archive_queue *queue);
void archive_queue_submit(struct archive_queue *queue, struct archive_job job);

#endif
