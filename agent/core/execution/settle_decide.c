/* settle_decide.c - derives the outcome of a migration from the answers of both hosts. It has no
 * effects. */
#include "agent/core/execution/settle_priv.h"

bool settle_vm_runs(const struct hv_seen *v)
{
    return v->present && v->state == SKEIN__VM_STATE__VM_RUNNING;
}

bool settle_vm_is_live(const struct action *a, const struct hv_seen *v)
{
    return settle_vm_runs(v) || (a->record->paused && hv_paused_by_user(v));
}

bool settle_vm_is_at_rest(const struct hv_seen *v)
{
    return !v->present || v->state == SKEIN__VM_STATE__VM_STOPPED;
}

static bool paused_by_migration(const struct hv_seen *v)
{
    return v->present && v->state == SKEIN__VM_STATE__VM_PAUSED &&
           strcmp(v->reason, HV_REASON_MIGRATING) == 0;
}

static bool broken_postcopy(const struct hv_seen *v)
{
    return v->present && strcmp(v->reason, HV_REASON_POSTCOPY_FAILED) == 0;
}

bool settle_vm_stands_still(const struct hv_seen *v)
{
    bool paused = v->state == SKEIN__VM_STATE__VM_PAUSED && v->reason[0] != '\0' &&
                  strcmp(v->reason, HV_REASON_POSTCOPY) != 0 && !paused_by_migration(v);
    return v->present && (paused || v->state == SKEIN__VM_STATE__VM_CRASHED);
}

enum handover_step settle_choose_handover_step(const struct action *a)
{
    bool has_resumed = a->migrate != 0 && a->outcome.code == ERR_OK;
    bool has_started = action_has_started(a) || a->state == EXEC_NEEDS_OPERATOR;
    if (!a->move.handover || !has_started || a->finished || has_resumed || !a->here.known ||
        !a->there.known)
        return HANDOVER_NOTHING;
    enum handover_step step =
        handover_decide_paused_vm_action(&a->here.seen, &a->there.seen, a->record->persistent);
    return step == HANDOVER_RESUME && a->source_end != SOURCE_END_PROVEN ? HANDOVER_UNCLEAR : step;
}

/* A VM that was transient at the start may have been defined on the source since then. */
bool settle_has_kept_definition(const struct action *a)
{
    bool is_defined_on_source = a->here.seen.persistent && !carry_is(a);
    return a->there.seen.persistent || !(a->record->persistent || is_defined_on_source);
}

/* No job runs on either side, and it is not simply here or there. */
static enum settled decide_odd(const struct action *a, const struct hv_seen *here,
                               const struct hv_seen *there)
{
    bool defined = settle_has_kept_definition(a);
    if (paused_by_migration(here) && settle_vm_is_at_rest(there))
        return SETTLED_HALTED;
    if (paused_by_migration(here) && settle_vm_runs(there) && defined)
        return SETTLED_DOUBLE;
    if (!here->present && !there->present)
        return SETTLED_GONE;
    if (settle_vm_is_at_rest(here) &&
        !there->present) /* its host lost its power, its owner shut it down */
        return SETTLED_STOPPED;
    if (settle_vm_stands_still(here) && settle_vm_is_at_rest(there))
        return SETTLED_STOPPED;
    if (!here->present && settle_vm_is_at_rest(there)) /* moved, and stopped since */
        return SETTLED_MOVED;
    if (settle_vm_is_at_rest(here) && settle_vm_stands_still(there) && defined &&
        strcmp(there->reason, HV_REASON_USER) == 0) /* moved, and its owner paused it */
        return SETTLED_MOVED;
    return SETTLED_ODD;
}

/* Of a VM that is shut off the definition went, or did not. While the source has it, that one
 * counts: what the destination has may be older than this move, and is removed there if it is not.
 */
static enum settled decide_offline(const struct action *a, const struct hv_seen *here,
                                   const struct hv_seen *there)
{
    return here->present && settle_vm_is_at_rest(here) && settle_vm_is_at_rest(there)
               ? SETTLED_STAYED
               : decide_odd(a, here, there);
}

enum settled settle_decide(const struct action *a)
{
    const struct hv_seen *here = &a->here.seen, *there = &a->there.seen;
    bool settled_before = a->finished || !action_has_started(a);
    if (a->here.known && !a->there.known && settle_vm_is_live(a, here) && !here->job &&
        !settled_before)
        return SETTLED_ALONE;
    if (!a->here.known || !a->there.known)
        return SETTLED_NOT;
    bool defined = settle_has_kept_definition(a);
    if (a->finished) /* it was seen there once; its owner may have stopped it since */
        return there->present && there->state != SKEIN__VM_STATE__VM_INCOMING && defined &&
                       settle_vm_is_at_rest(here)
                   ? SETTLED_MOVED
                   : SETTLED_NOT;
    if (broken_postcopy(here) && action_has_started(a))
        return settle_vm_is_at_rest(there) || there->state == SKEIN__VM_STATE__VM_CRASHED
                   ? SETTLED_LOST
                   : SETTLED_BROKEN;
    if (here->job)
        return SETTLED_NOT;
    if (!action_has_started(a)) {
        if (here->present)
            return SETTLED_STAYED;
        return settle_vm_runs(there) ? SETTLED_ELSEWHERE : SETTLED_GONE;
    }
    enum handover_step step = settle_choose_handover_step(a);
    if (step != HANDOVER_NOTHING)
        return step == HANDOVER_UNCLEAR ? SETTLED_ODD : SETTLED_HANDOVER;
    if (a->move.handover && a->migrating && hv_paused_by_user(there))
        return SETTLED_NOT; /* the migration job is about to resume the VM */
    if (settle_vm_is_live(a, there) && defined && settle_vm_is_at_rest(here))
        return SETTLED_MOVED;
    if (settle_vm_is_live(a, here) && settle_vm_is_at_rest(there))
        return SETTLED_STAYED;
    if (there->job || there->state == SKEIN__VM_STATE__VM_INCOMING)
        return SETTLED_NOT;
    return a->move.how.mode == MIGRATE_OFFLINE ? decide_offline(a, here, there)
                                               : decide_odd(a, here, there);
}
