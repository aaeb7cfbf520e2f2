/* planning/keep_snapshot.c - stores a plan's snapshot and sends it to the other voters, so that the
 * plan can be replayed after the leader is lost. */
#include <zstd.h>

#include "agent/core/base/task.h"
#include "agent/core/planning/planning.h"

#define PACKED_MAX (CODEC_FRAME_MAX - 1024)
#define COMPRESSION_LEVEL 3
/* Compressing this much takes as long as a task needs for one VM. */
#define BYTES_PER_VM_OF_WORK 4096

static int compress(void *input, struct buf *result, struct err *err)
{
    const struct question *q = input;
    size_t capacity = MIN(ZSTD_compressBound(q->snapshot_len), (size_t)PACKED_MAX);
    _cleanup_(freep) uint8_t *packed = xmalloc(capacity);
    size_t len = ZSTD_compress(packed, capacity, q->snapshot, q->snapshot_len, COMPRESSION_LEVEL);
    if (ZSTD_isError(len))
        return err_set(err, ERR_LIMIT, "it is too large (%zu bytes)", q->snapshot_len);
    buf_add(result, packed, len);
    return 0;
}

static void send_to_voters(void *digest, struct step *s, const struct err *err, struct buf *packed)
{
    Skein__SnapshotCopy copy = SKEIN__SNAPSHOT_COPY__INIT;
    Skein__Frame frame = SKEIN__FRAME__INIT;
    copy.digest = digest;
    if (err->code != ERR_OK) {
        effect_notice(s, "snapshot %.12s is not copied to the other voters: %s", copy.digest,
                      err->msg);
        return;
    }
    CODEC_SET(&copy, data, (ProtobufCBinaryData){packed->len, (uint8_t *)packed->data});
    CODEC_SET(&copy, at_ms, (uint64_t)s->now.wall);
    frame.kind_case = SKEIN__FRAME__KIND_SNAPSHOT;
    frame.snapshot = &copy;
    for (size_t i = 0; i < s->conf->n_voters; i++)
        if (strcmp(s->conf->voters[i], s->conf->host) != 0)
            effect_send(s, s->conf->voters[i], &frame);
}

static void copy_to_voters(const struct planning *planning, struct step *s,
                           const struct question *q)
{
    if (planning->term->conf->n_voters > 1)
        task_run(s, TASK_ORDINARY, q->snapshot_len / BYTES_PER_VM_OF_WORK, compress, (void *)q,
                 &(struct task){send_to_voters, free, xstrdup(q->snapshot_digest)});
}

void planning_keep_snapshot(const struct planning *planning, struct step *s,
                            const struct question *q)
{
    if (q->snapshot == NULL)
        return;
    effect_snapshot(s, q->snapshot_digest, q->snapshot, q->snapshot_len);
    copy_to_voters(planning, s, q);
}

void planning_take_and_keep_snapshot(const struct planning *planning, struct step *s,
                                     struct question *q)
{
    REQUIRE(q->snapshot != NULL && q->snapshot_holders == NULL);
    copy_to_voters(planning, s, q);
    const struct effect effect = {.kind = EFFECT_SNAPSHOT,
                                  .key = xstrdup(q->snapshot_digest),
                                  .data = (uint8_t *)TAKE_PTR(q->snapshot),
                                  .len = q->snapshot_len};
    ARRAY_APPEND(s->out->items, s->out->n, s->out->cap, effect);
}
