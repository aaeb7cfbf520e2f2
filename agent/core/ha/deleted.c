#include "agent/core/ha/deleted.h"

#include "agent/core/ha/desired.h"
#include "agent/core/ha/ha_priv.h"
#include "agent/core/ha/protection.h"
#include "agent/core/orders/tags.h"
#include "proto/base/texts.h"

bool deleted_describe(const struct ha *ha, const struct settings *settings,
                      const Skein__VmRecord *vm, Skein__DeletedVm *ret)
{
    const struct settings_entry *tags;
    bool selects_by_tag = ha->consent_vote != NULL && ha->consent.n_tags > 0;
    /* A VM that is undefined before it is stopped ends as a transient VM. */
    bool was_protected = vm->protect || text_is(vm->obstacle, HA_OBSTACLE_TRANSIENT);
    skein__deleted_vm__init(ret);
    ret->uuid = vm->uuid;
    ret->name = vm->name;
    ret->disks = vm->disks;
    if (selects_by_tag && was_protected)
        CODEC_SET(ret, selected_since_ms, ha->consent_vote->at_ms);
    return ret->has_selected_since_ms || tags_list(settings, TAG_VM, vm->uuid, &tags) > 0;
}

void deleted_remember(struct ha *ha, const Skein__VmRecord *vm, struct ha_time now)
{
    Skein__DeletedVm deleted;
    Skein__DesiredState desired = desired_of(vm);
    if (!now.with_disks)
        return;
    bool has_losses = deleted_describe(ha, now.settings, vm, &deleted);
    if (now.keeps_desired && desired.target != DESIRED(OFF)) {
        HA_SET(&desired, changed_ms, (uint64_t)now.at);
        deleted.desired = &desired;
    }
    if (has_losses || deleted.desired != NULL)
        deleted_add(ha, &deleted);
}

void deleted_restore_desired(const struct ha *ha, Skein__VmRecord *vm, struct ha_time now)
{
    const Skein__DeletedVm *old = FIND_POINTER_BY_TEXT(ha->deleted, ha->n_deleted, uuid, vm->uuid);
    if (old == NULL || old->desired == NULL)
        return;
    if (now.at - (msec)old->desired->changed_ms >= DESIRED_PENDING_MS)
        return;
    /* The cluster start may have ended meanwhile, so the VM counts as down instead. */
    if (old->desired->source == DECIDED_BY(CLUSTER) && !now.awaits_cluster_start)
        desired_set(vm, desired_make(DESIRED(RUNNING), DECIDED_BY(CLUSTER), old->desired->by), now);
    else
        desired_set(vm, *old->desired, now);
}

void deleted_add(struct ha *ha, const Skein__DeletedVm *vm)
{
    size_t kept = 0;
    for (size_t i = 0; i < ha->n_deleted; i++) {
        bool makes_room = i == 0 && ha->n_deleted >= DELETED_VMS_MAX;
        if (makes_room || strcmp(ha->deleted[i]->uuid, vm->uuid) == 0)
            skein__deleted_vm__free_unpacked(ha->deleted[i], NULL);
        else
            ha->deleted[kept++] = ha->deleted[i];
    }
    ha->n_deleted = kept;
    ARRAY_PUSH(ha->deleted, ha->n_deleted, (Skein__DeletedVm *)codec_copy(&vm->base));
}

size_t deleted_list(const struct ha *ha, Skein__DeletedVm *const **ret)
{
    *ret = ha->deleted;
    return ha->n_deleted;
}
