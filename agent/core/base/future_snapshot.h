/* future_snapshot.h - a snapshot that a task is still writing.
 *
 * An evaluation can be emitted before its snapshot exists. It gets its token at once, and is passed
 * to the shell when the task has ended. */
#ifndef SKEIN_AGENT_CORE_BASE_FUTURE_SNAPSHOT_H
#define SKEIN_AGENT_CORE_BASE_FUTURE_SNAPSHOT_H

#include "agent/core/base/task.h"

struct future_snapshot {
    unsigned n_owners;
    bool has_ended;
    struct err failure;
    char *text; /* NULL until the task has succeeded */
    size_t len;
    unsigned *holders; /* of the text; see snapshot_share() */
    char digest[HASH_HEX_SIZE];
    char *request_text;     /* owned; see struct evaluation */
    struct effects waiting; /* evaluations that were emitted meanwhile */
};

/* Runs `work` as in task_run(). The work returns the result of future_snapshot_pack(). */
struct future_snapshot *future_snapshot_start(struct step *s, size_t n_vms, task_work *work,
                                              void *input);
/* Moves the evaluation's snapshot into a task's result, and appends its request. */
void future_snapshot_pack(struct evaluation *e, struct buf *result);

/* Both functions accept NULL. */
struct future_snapshot *future_snapshot_share(struct future_snapshot *f);
void future_snapshot_release(struct future_snapshot *f);

/* Emits an EFFECT_EVALUATE whose evaluation has a future snapshot, as soon as that has ended. */
void future_snapshot_emit(struct step *s, struct effect effect);

#endif
