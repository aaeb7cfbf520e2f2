#include "agent/core/state/disk_moves.h"

#include "agent/core/ha/signed.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"

/* Returns NULL if the VM has no readable definition. */
static ProtobufCMessage *decode_definition(const Skein__VmRecord *vm)
{
    ProtobufCMessage *decoded = NULL;
    if (vm != NULL && vm->definition != NULL)
        host_signed_peek(vm->definition, &skein__vm_definition__descriptor, &decoded,
                         &(struct err){0});
    return decoded;
}

static bool names_copy(const Skein__VmDefinition *definition, const struct plan_item *move)
{
    if (definition == NULL || definition->xml.len == 0 || move->permit == NULL)
        return false;
    const char *id = move->permit->id;
    return memmem(definition->xml.data, definition->xml.len, id,
                  strnlen(id, DISK_MOVE_NAME_DIGITS)) != NULL;
}

bool disk_move_is_recorded(const struct state *st, const struct plan_item *move)
{
    _cleanup_(decoded_freep) ProtobufCMessage *decoded =
        decode_definition(ha_vm(state_ha(st), move->move->uuid));
    return names_copy((const Skein__VmDefinition *)decoded, move);
}

static bool was_restart_requested_after(const Skein__VmRecord *vm, const struct plan_item *move)
{
    for (size_t i = 0; i < vm->n_interruptions; i++) {
        const Skein__VmInterruption *event = vm->interruptions[i];
        if (event->proof == HA_PROOF(REQUEST) && event->at_ms > move->permit->issued_at_ms)
            return true;
    }
    return false;
}

static bool may_outdate_definition(const Skein__VmRecord *vm, const struct plan_item *move)
{
    if (move->permit == NULL || !text_is(move->move->from, vm->host))
        return false;
    Skein__ActionState state = plan_item_state(move);
    bool has_succeeded = state == SKEIN__ACTION_STATE__ACTION_SUCCEEDED;
    bool is_undecided = plan_item_live(move) || state == SKEIN__ACTION_STATE__ACTION_NEEDS_OPERATOR;
    if (!has_succeeded && !is_undecided)
        return false;
    if (was_restart_requested_after(vm, move))
        return false;

    _cleanup_(decoded_freep) ProtobufCMessage *decoded = decode_definition(vm);
    const Skein__VmDefinition *definition = (const Skein__VmDefinition *)decoded;
    if (definition == NULL || names_copy(definition, move))
        return false;
    /* A later definition is current even if the disk has moved again. One host set both times. */
    return is_undecided || definition->at_ms <= move->report->ended_at_ms;
}

bool disk_move_is_needed(const struct state *st, const struct plan *p)
{
    if (p->body->n_moves == 0 || p->body->moves[0].type != PLAN_COPY_STORAGE)
        return false;
    for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
        const Skein__VmRecord *vm = ha_vm(state_ha(st), i->move->uuid);
        if (vm != NULL && may_outdate_definition(vm, i))
            return true;
    }
    return false;
}

int disk_move_check_restart(const struct state *st, const Skein__VmRecord *vm, struct err *err)
{
    FOR_EACH_PLAN_NEWEST_FIRST (p, st) {
        /* A disk move has a plan of its own. */
        if (p->body->n_moves == 0 || p->body->moves[0].type != PLAN_COPY_STORAGE)
            continue;
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++) {
            if (!text_is(i->move->uuid, vm->uuid) || !may_outdate_definition(vm, i))
                continue;
            return err_set(
                err, ERR_DENIED,
                "VM %s may have switched to the copy of its disk %s in pool %s (plan %s), so its "
                "stored definition may name an outdated image; wait for %s, or to start the VM "
                "from the old image, run: %s",
                vm->name, i->move->how.disks, i->move->how.pool, p->body->id, vm->host,
                SHELL("skein ha restart %s", shell_choose_vm_name_or_uuid(vm->name, vm->uuid)));
        }
    }
    return 0;
}
