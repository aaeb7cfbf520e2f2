#include "agent/core/ha/actions.h"

#include "agent/core/ha/ha_priv.h"
#include "proto/base/texts.h"
#include "proto/base/tidy.h"

#define ACTION(state) SKEIN__ACTION_STATE__ACTION_##state
#define FAILURE_MAX 240 /* bytes; within CODEC_NAME_MAX */

/* ---- migrations ---- */

void ha_set_destination(struct ha *ha, const char *uuid, const char *host, struct ha_time now)
{
    const Skein__VmRecord *known = ha_vm(ha, uuid);
    if (known == NULL || texts_equal(known->destination, host))
        return;
    now.index = 0; /* no host needs the destination, so none has to fetch its records again */
    Skein__VmRecord *vm = ha_edit(ha, uuid, NULL, now);
    replace_copy(&vm->destination, host);
    ha_commit(ha, vm, now);
}

void ha_note_arrival(struct ha *ha, const char *uuid, const char *host, struct ha_time now)
{
    const Skein__VmRecord *known = ha_vm(ha, uuid);
    if (known == NULL || !ha_vm_is_down(known) || !text_is(known->destination, host))
        return;
    Skein__VmRecord *vm = ha_edit(ha, uuid, NULL, now);
    ha_move_definition(vm, host);
    ha_commit(ha, vm, now);
}

/* ---- shutdowns ---- */

void ha_permit_shutdown(struct ha *ha, const char *uuid, const char *name, const char *host,
                        Skein__DesiredState stop, struct ha_time now)
{
    const Skein__VmRecord *known = ha_vm(ha, uuid);
    if (known == NULL && stop.target == DESIRED(OFF))
        return;
    /* The VM has failed since the plan was made, so there is nothing to shut down. */
    if (known != NULL && ha_vm_is_down(known) && known->n_holders == 0)
        return;
    Skein__VmRecord *vm = ha_edit(ha, uuid, host, now);
    if (known == NULL)
        replace_copy(&vm->name, name);
    HA_SET(&stop, keeps_cause, vm->desired->target == DESIRED(OFF_UNTIL));
    desired_set(vm, stop, now);
    skein__desired_state__free_unpacked(TAKE_PTR(vm->starting), NULL);
    ha_commit(ha, vm, now);
}

static void end_shutdown(Skein__VmRecord *vm, Skein__ActionState result, struct ha_time now)
{
    Skein__DesiredState *stop = vm->desired;
    if (result == ACTION(SKIPPED) && !stop->keeps_cause) {
        /* The VM was already off, and no earlier request of Skein explains that. A report of the
         * host that is still to come says whether the VM has shut down or crashed. */
        bool is_reported = vm->state == HA_RECORD(STOPPED);
        Skein__DesiredTarget target = is_reported ? DESIRED(OFF) : DESIRED(RUNNING);
        desired_set(vm, desired_make(target, DECIDED_BY(HOST), vm->host), now);
        return;
    }
    if (result != ACTION(SUCCEEDED) && stop->target == DESIRED(OFF) && ha_vm_runs_on_its_host(vm)) {
        desired_end_stop(vm, now);
        return;
    }
    /* The stop outlasts a failure, because a guest can finish after the timeout. */
    if (result == ACTION(SUCCEEDED) || vm->state == HA_RECORD(STOPPED))
        HA_SET(stop, confirmed, 1);
    HA_SET(stop, changed_ms, (uint64_t)now.at);
}

void ha_end_shutdown(struct ha *ha, const char *uuid, Skein__ActionState result, struct ha_time now)
{
    const Skein__VmRecord *known = ha_vm(ha, uuid);
    if (known == NULL)
        return;
    if (!desired_is_stopped_by_skein(known->desired) && !desired_is_stopping(known->desired))
        return;
    Skein__VmRecord *vm = ha_edit(ha, uuid, NULL, now);
    end_shutdown(vm, result, now);
    ha_commit(ha, vm, now);
}

/* ---- starts ---- */

void ha_permit_start(struct ha *ha, const char *uuid, Skein__DesiredState start, struct ha_time now)
{
    if (ha_vm(ha, uuid) == NULL)
        return;
    Skein__VmRecord *vm = ha_edit(ha, uuid, NULL, now);
    HA_SET(&start, changed_ms, (uint64_t)now.at);
    Skein__DesiredState *copy = CODEC_COPY(&start);
    skein__desired_state__free_unpacked(vm->starting, NULL);
    vm->starting = copy;
    ha_commit(ha, vm, now);
}

void ha_end_start(struct ha *ha, const char *uuid, Skein__ActionState result, struct ha_time now)
{
    const Skein__VmRecord *known = ha_vm(ha, uuid);
    if (known == NULL || known->starting == NULL)
        return;
    Skein__VmRecord *vm = ha_edit(ha, uuid, NULL, now);
    if (result != ACTION(SUCCEEDED))
        skein__desired_state__free_unpacked(TAKE_PTR(vm->starting), NULL);
    else if (vm->state == HA_RECORD(RUNNING)) /* the host has never reported the shutdown */
        desired_note_start(vm, *vm->starting, NULL, now);
    ha_commit(ha, vm, now);
}

void ha_count_failed_start(struct ha *ha, const char *uuid, const char *message, struct ha_time now)
{
    const Skein__VmRecord *known = ha_vm(ha, uuid);
    if (known == NULL)
        return;
    if (!desired_is_stopped_by_skein(known->desired) && !desired_awaits_own_host(known))
        return;
    Skein__VmRecord *vm = ha_edit(ha, uuid, NULL, now);
    HA_SET(vm->desired, failed_starts, vm->desired->failed_starts + 1);
    HA_SET(vm->desired, changed_ms, (uint64_t)now.at);
    free(vm->desired->failure);
    vm->desired->failure = text_label(or_empty(message), FAILURE_MAX);
    ha_commit(ha, vm, now);
}

/* ---- releases ---- */

static void drop_override(Skein__DesiredState *desired, const char *policy)
{
    size_t kept = 0;
    for (size_t i = 0; i < desired->n_overrides; i++) {
        if (texts_equal(desired->overrides[i], policy))
            free(desired->overrides[i]);
        else
            desired->overrides[kept++] = desired->overrides[i];
    }
    desired->n_overrides = kept;
}

static void release_stop(Skein__VmRecord *vm, struct ha_time now)
{
    bool runs = ha_vm_runs_on_its_host(vm);
    /* A user has started the VM before its host had reported the shutdown. */
    if (runs && vm->desired->confirmed) {
        desired_note_start(vm, desired_make(DESIRED(RUNNING), DECIDED_BY(HOST), vm->host), NULL,
                           now);
        return;
    }
    /* Nothing would start an unprotected VM once it counts as down. */
    if (runs || (vm->protect && vm->desired->target == DESIRED(OFF_UNTIL)))
        desired_end_stop(vm, now);
}

void ha_release_vm(struct ha *ha, const Skein__VmRelease *release, struct ha_time now)
{
    const Skein__VmRecord *known = release->uuid != NULL ? ha_vm(ha, release->uuid) : NULL;
    /* A desired state that has changed in the meantime may belong to a new shutdown. */
    if (known == NULL || known->desired->changed_ms != release->changed_ms)
        return;
    Skein__VmRecord *vm = ha_edit(ha, release->uuid, NULL, now);
    if (release->is_final)
        desired_make_stop_final(vm, release->policy, now);
    else if (desired_is_stopped_by_skein(vm->desired) || desired_is_stopping(vm->desired))
        release_stop(vm, now);
    else
        drop_override(vm->desired, release->policy);
    ha_commit(ha, vm, now);
}
