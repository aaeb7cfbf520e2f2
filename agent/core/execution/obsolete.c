#include "agent/core/execution/obsolete.h"

#include <stdio.h>

#include "agent/core/ha/protection.h"
#include "proto/base/texts.h"

/* A copy is destroyed only after this time, in which the host's own report reaches the voters. */
#define DESTROY_DELAY 3000
#define RETRY 10000

struct obsolete_copy {
    struct hv_move move; /* uuid, vm and forget; to is the host of the VM's record */
    uint64_t job;
    msec due_mono;
    enum err_code last_error; /* a repeated error is logged once */
    bool found;               /* in this tick */
};

static enum hv_forget judge(const Skein__VmRecord *record, const Skein__VmDetail *vm,
                            const char *host)
{
    bool active = vm->state != SKEIN__VM_STATE__VM_STOPPED;
    bool runs = record->state == HA_RECORD(RUNNING);
    if (text_is(record->obstacle, HA_OBSTACLE_TRANSIENT)) /* this may be its only definition */
        return HV_FORGET_NOTHING;
    /* The same holds for the destination of a migration, until the source has reported. */
    if (!active && ha_vm_is_down(record) && text_is(record->destination, host))
        return HV_FORGET_NOTHING;
    if (ha_is_superseded(record, host) && !active && (runs || record->definition != NULL))
        return HV_FORGET_DEFINITION;
    if (!record->protect || !active)
        return HV_FORGET_NOTHING;
    if (ha_is_superseded(record, host) && runs && ha_holder(record, record->host) != NULL)
        return HV_FORGET_COPY;
    bool is_whole =
        (vm->state == SKEIN__VM_STATE__VM_RUNNING && !vm->in_transition) || vm->paused_by_user;
    bool is_alone = record->n_holders == 1 && ha_holder(record, host) != NULL;
    if (record->state != HA_RECORD(INTERRUPTED) || !is_alone || is_whole)
        return HV_FORGET_NOTHING;
    if (vm->state != SKEIN__VM_STATE__VM_CRASHED)
        return HV_FORGET_MIGRATION;
    /* A guest that is destroyed before the voters record its panic would appear shut down. */
    return ha_holder(record, host)->fault == HA_FAULT(PANIC) ? HV_FORGET_PANIC : HV_FORGET_NOTHING;
}

static void note_copy(struct obsolete *o, const struct step *s, const Skein__VmRecord *record,
                      enum hv_forget forget)
{
    for (size_t i = 0; i < o->n; i++)
        if (o->copies[i].move.forget == forget &&
            strcmp(o->copies[i].move.uuid, record->uuid) == 0) {
            o->copies[i].found = true;
            return;
        }
    ARRAY_RESERVE(o->copies, o->cap, o->n + 1);
    struct obsolete_copy *c = &o->copies[o->n++];
    *c = (struct obsolete_copy){.move.forget = forget,
                                .due_mono = s->now.mono +
                                            (forget == HV_FORGET_DEFINITION ? 0 : DESTROY_DELAY),
                                .found = true};
    snprintf(c->move.uuid, sizeof c->move.uuid, "%s", record->uuid);
    snprintf(c->move.vm, sizeof c->move.vm, "%s",
             record->name != NULL ? record->name : record->uuid);
    snprintf(c->move.to, sizeof c->move.to, "%s", record->host);
}

void obsolete_tick(struct obsolete *o, struct step *s, const struct view *view,
                   const struct reporter *reporter)
{
    const struct view_host *own = view_find(view, s->conf->host);
    for (size_t i = 0; own != NULL && i < own->n_vms; i++) {
        const Skein__VmDetail *vm = own->vms[i];
        const Skein__VmRecord *record =
            vm->uuid != NULL && vm->has_state ? reporter_record(reporter, vm->uuid) : NULL;
        enum hv_forget forget =
            record != NULL ? judge(record, vm, s->conf->host) : HV_FORGET_NOTHING;
        if (forget != HV_FORGET_NOTHING)
            note_copy(o, s, record, forget);
    }
    for (size_t i = o->n; i-- > 0;) {
        struct obsolete_copy *c = &o->copies[i];
        if (!c->found && c->job == 0) {
            *c = o->copies[--o->n];
            continue;
        }
        if (c->job == 0 && s->now.mono >= c->due_mono && reporter_is_current(reporter)) {
            struct hv_job job = {
                .kind = HV_FORGET, .move = c->move, .begin_by_mono = s->now.mono + DESTROY_DELAY};
            c->job = effect_job(s, OWNER_GATE, &job);
        }
        c->found = false;
    }
}

void obsolete_hv(struct obsolete *o, struct step *s, const struct hv_result *result)
{
    static const char *const removed[] = {[HV_FORGET_DEFINITION] = "definition",
                                          [HV_FORGET_COPY] = "second copy",
                                          [HV_FORGET_MIGRATION] = "incomplete migration",
                                          [HV_FORGET_PANIC] = "panicked guest"};
    for (struct obsolete_copy *c = o->copies; c < o->copies + o->n; c++) {
        if (c->job != result->job)
            continue;
        c->job = 0;
        c->due_mono = s->now.mono + RETRY;
        if (result->err.code == ERR_OK)
            effect_audit(s, "ha.copy_removed", "{s:s, s:s, s:s, s:s}", "vm", c->move.vm, "uuid",
                         c->move.uuid, "removed", removed[c->move.forget], "belongs_to",
                         c->move.to);
        else if (result->err.code != ERR_CONFLICT && result->err.code != ERR_NOT_FOUND &&
                 result->err.code != c->last_error)
            effect_notice(s, "cannot remove the obsolete copy of VM %s: %s", c->move.vm,
                          result->err.msg);
        c->last_error = result->err.code;
    }
}
