#include "agent/core/base/handover.h"

bool handover_source_has_stopped(const struct hv_seen *source, bool persistent)
{
    if (!source->present)
        return persistent;
    return source->state == SKEIN__VM_STATE__VM_STOPPED &&
           strcmp(source->reason, HV_REASON_MIGRATED) == 0;
}

enum handover_step handover_decide_paused_vm_action(const struct hv_seen *source,
                                                    const struct hv_seen *destination,
                                                    bool persistent)
{
    if (!hv_paused_by_user(destination) || destination->job || source->job)
        return HANDOVER_NOTHING;
    if (source->present && source->state != SKEIN__VM_STATE__VM_STOPPED)
        return HANDOVER_DISCARD;
    return handover_source_has_stopped(source, persistent) ? HANDOVER_RESUME : HANDOVER_UNCLEAR;
}
