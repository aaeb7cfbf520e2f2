#include "agent/core/base/future_snapshot.h"

#include <stdio.h>

#include "proto/canon.h"
#include "proto/json_read.h"

struct future_snapshot *future_snapshot_share(struct future_snapshot *f)
{
    if (f != NULL)
        f->n_owners++;
    return f;
}

void future_snapshot_release(struct future_snapshot *f)
{
    if (f == NULL || --f->n_owners > 0)
        return;
    effects_clear(&f->waiting);
    snapshot_release(f->text, f->holders);
    free(f->request_text);
    free(f);
}

/* The request remains text, because it can list every VM. */
void future_snapshot_pack(struct evaluation *e, struct buf *result)
{
    _cleanup_json_ json_t *facts =
        json_pack("{s:s, s:b}", "digest", e->snapshot_digest, "has_request", e->request != NULL);
    *result = (struct buf){TAKE_PTR(e->snapshot), e->snapshot_len, e->snapshot_len};
    if (e->request != NULL)
        task_push_json(result, e->request);
    task_push_json(result, facts);
}

static void emit_with_snapshot(struct future_snapshot *f, struct step *s, struct effect effect)
{
    struct evaluation *e = effect.evaluation;
    e->failure = f->failure;
    snapshot_release(e->snapshot, e->snapshot_holders);
    e->snapshot = f->text;
    e->snapshot_len = f->len;
    e->snapshot_holders = snapshot_share(&f->holders);
    memcpy(e->snapshot_digest, f->digest, sizeof e->snapshot_digest);
    replace_copy(&e->request_text, f->request_text);
    ARRAY_APPEND(s->out->items, s->out->n, s->out->cap, effect);
}

void future_snapshot_emit(struct step *s, struct effect effect)
{
    struct future_snapshot *f = TAKE_PTR(effect.evaluation->future);
    if (f->has_ended)
        emit_with_snapshot(f, s, effect);
    else
        ARRAY_APPEND(f->waiting.items, f->waiting.n, f->waiting.cap, effect);
    future_snapshot_release(f);
}

static void finish(void *context, struct step *s, const struct err *err, struct buf *result)
{
    struct future_snapshot *f = context;
    f->has_ended = true;
    f->failure = *err;
    if (err->code == ERR_OK) {
        _cleanup_json_ json_t *facts = task_pop_json(result);
        snprintf(f->digest, sizeof f->digest, "%s", text_of(facts, "digest"));
        if (json_path_is_true(facts, "has_request"))
            f->request_text = task_pop_json_text(result);
        f->len = result->len;
        f->text = buf_take(result);
    }
    for (size_t i = 0; i < f->waiting.n; i++)
        emit_with_snapshot(f, s, f->waiting.items[i]);
    f->waiting.n = 0;
}

static void release(void *context)
{
    future_snapshot_release(context);
}

struct future_snapshot *future_snapshot_start(struct step *s, size_t n_vms, task_work *work,
                                              void *input)
{
    struct future_snapshot *f = xcalloc(1, sizeof *f);
    f->n_owners = 2; /* the caller and the task */
    task_run(s, TASK_ORDINARY, n_vms, work, input, &(struct task){finish, release, f});
    return f;
}
