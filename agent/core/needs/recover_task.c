/* needs/recover_task.c - runs the search and the check of a recovery round as tasks. */
#include <stdio.h>

#include "agent/core/base/task.h"
#include "agent/core/needs/recover_priv.h"
#include "agent/core/orders/freeze.h"
#include "agent/core/state/cluster.h"

#define RESTART_WEIGHT 4 /* placing a VM costs as much as reading several */

struct recovery_task {
    struct recovery_round *round;
    recovery_work *work;
    const void *input; /* valid only for the task's work */
    recovery_next *next;
};

/* The members of struct restart_vm that the work sets. */
struct vm_result {
    char host[CODEC_NAME_MAX + 1];
    bool chosen, awaits_room;
    struct err why;
};

/* The result is a new snapshot if there is one, a struct vm_result for each VM, the verdict on a
 * make-room plan, and a JSON object. The work gets a copy of the round, because a task must not
 * change the original. */
static int run_work(void *input, struct buf *result, struct err *err)
{
    const struct recovery_task *task = input;
    struct recovery_round copy = *task->round;
    _cleanup_(freep) struct restart_vm *vms = xmemdup(copy.vms, copy.n_vms * sizeof *vms);
    for (size_t i = 0; i < copy.n_vms; i++)
        vms[i].host = vms[i].host != NULL ? xstrdup(vms[i].host) : NULL;
    copy.vms = vms;
    json_incref(copy.subjects);
    json_incref(copy.shortage.wake);
    json_incref(copy.shortage.room);

    int rc = task->work(&copy, task->input, err);

    const struct question *q = &copy.question;
    if (task->round->question.snapshot == NULL)
        *result = (struct buf){q->snapshot, q->snapshot_len, q->snapshot_len};
    for (size_t i = 0; i < copy.n_vms; i++) {
        struct vm_result one = {
            .chosen = vms[i].chosen, .awaits_room = vms[i].awaits_room, .why = vms[i].why};
        snprintf(one.host, sizeof one.host, "%s", or_empty(vms[i].host));
        buf_add(result, &one, sizeof one);
        free(vms[i].host);
    }
    buf_add(result, &copy.room_verdict, sizeof copy.room_verdict);
    _cleanup_json_ json_t *rest =
        json_pack("{s:s, s:o*, s:o*, s:o*}", "digest", q->snapshot_digest, "wake",
                  copy.shortage.wake, "room", copy.shortage.room, "subjects", copy.subjects);
    task_push_json(result, rest);
    return rc;
}

static void take_result(struct recovery_round *r, struct buf *result)
{
    struct question *q = &r->question;
    _cleanup_json_ json_t *rest = task_pop_json(result);
    json_decref(r->subjects);
    r->subjects = json_incref(json_object_get(rest, "subjects"));
    restart_needs_done(&r->shortage);
    r->shortage.wake = json_incref(json_object_get(rest, "wake"));
    r->shortage.room = json_incref(json_object_get(rest, "room"));
    REQUIRE(result->len >= r->n_vms * sizeof(struct vm_result) + sizeof r->room_verdict);
    result->len -= sizeof r->room_verdict;
    memcpy(&r->room_verdict, result->data + result->len, sizeof r->room_verdict);
    for (size_t i = r->n_vms; i-- > 0;) {
        struct vm_result one;
        result->len -= sizeof one;
        memcpy(&one, result->data + result->len, sizeof one);
        replace_copy(&r->vms[i].host, one.host[0] != '\0' ? one.host : NULL);
        r->vms[i].chosen = one.chosen;
        r->vms[i].awaits_room = one.awaits_room;
        r->vms[i].why = one.why;
    }
    if (q->snapshot != NULL)
        return;
    result->data[result->len] = '\0';
    q->snapshot_len = result->len;
    q->snapshot = buf_take(result);
    snprintf(q->snapshot_digest, sizeof q->snapshot_digest, "%s", text_of(rest, "digest"));
}

/* The replicated state has changed while the task ran. */
static int catch_up(struct recovery_round *r, struct err *err)
{
    const struct ha *ha = state_ha(r->state);
    r->n_attempts = 0;
    recovery_collect_restart_attempts(r);
    for (struct restart_vm *vm = r->vms; vm < r->vms + r->n_vms; vm++) {
        const Skein__VmRecord *current = ha_vm(ha, vm->record->uuid);
        if (current == NULL || current->down_since_ms != vm->record->down_since_ms ||
            !recovery_vm_needs_restart(r, current))
            vm->planned = true;
    }
    if (ha_consent(ha) == NULL || state_cluster_is_shut_down(r->state) ||
        admin_find_freeze_blocking_ha(state_admin(r->state), r->s->now.wall) != NULL)
        return err_set(err, ERR_CANCELLED, "restarts were stopped during the search for hosts");
    return 0;
}

static void finish(void *context, struct step *s, const struct err *err, struct buf *result)
{
    const struct recovery_task *task = context;
    struct recovery_round *r = task->round;
    struct err failure = *err;
    r->s = s;
    if (failure.code == ERR_OK)
        take_result(r, result);

    catch_up(r, &failure);
    task->next(r, &failure);
}

static void release(void *context)
{
    struct recovery_task *task = context;
    recovery_release_round(task->round);
    free(task);
}

static void copy_records(struct recovery_round *r)
{
    for (size_t i = 0; i < r->n_vms; i++)
        r->vms[i].record = arena_copy_message(&r->arena, &r->vms[i].record->base);
    r->has_copied_records = true;
}

void recovery_run_task(struct recovery_round *r, recovery_work *work, const void *input,
                       recovery_next *next)
{
    /* A new leader has the whole inventory before any host has reported to it. */
    size_t size =
        MAX(view_count_vms(r->view), ha_count_vms(state_ha(r->state))) + RESTART_WEIGHT * r->n_vms;
    if (!r->has_copied_records)
        copy_records(r);
    struct recovery_task *task =
        xmemdup(&(struct recovery_task){r, work, input, next}, sizeof *task);
    r->n_owners++;
    jobs_run_task(&r->needs->term->jobs, r->s, TASK_VITAL, size, run_work, task,
                  &(struct task){finish, release, task});
}

struct recovery_round *recovery_new_scratch_round(const struct recovery_round *r)
{
    struct recovery_round *scratch = recovery_new_round(r->needs, r->s, r->view, r->state);
    scratch->is_ahead = r->is_ahead;
    recovery_collect_restart_attempts(scratch);
    for (size_t i = 0; i < r->n_vms; i++) {
        struct restart_vm vm = r->vms[i];
        vm.host = vm.host != NULL ? xstrdup(vm.host) : NULL;
        json_incref(vm.excluded);
        ARRAY_APPEND(scratch->vms, scratch->n_vms, scratch->cap_vms, vm);
    }
    return scratch;
}
