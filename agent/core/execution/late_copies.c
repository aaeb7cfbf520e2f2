#include "agent/core/execution/late_copies.h"

#include <stdio.h>

#include "proto/base/texts.h"

#define BEGIN_MS 5000 /* the other host's answer is valid for this long */

static void start_job(struct late_copy *c, struct step *s, enum hv_kind kind)
{
    struct hv_job job = {.kind = kind};
    memcpy(job.move.uuid, c->uuid, sizeof c->uuid);
    memcpy(job.move.vm, c->vm, sizeof c->vm);
    memcpy(job.move.to, c->host, sizeof c->host);
    if (kind == HV_FORGET) {
        job.move.forget = HV_FORGET_LATE_COPY;
        job.begin_by_mono = s->now.mono + BEGIN_MS;
    }
    c->job = effect_job(s, OWNER_GATE, &job);
}

void late_copies_tick(struct late_copies *l, struct step *s, const struct reporter *reporter)
{
    size_t cursor = 0;
    while (l->n < LATE_COPIES_MAX) {
        const Skein__VmRecord *vm = reporter_next_late_copy(reporter, s->conf->host, &cursor);
        if (vm == NULL)
            return;
        if (FIND_BY_TEXT(l->items, l->n, uuid, vm->uuid) != NULL)
            continue;
        struct late_copy *c = &l->items[l->n++];
        snprintf(c->uuid, sizeof c->uuid, "%s", vm->uuid);
        snprintf(c->vm, sizeof c->vm, "%s", vm->name);
        snprintf(c->host, sizeof c->host, "%s", vm->host);
        start_job(c, s, HV_LOOK_REMOTE);
    }
}

static bool confirms_running_vm(const struct hv_result *result)
{
    if (result->err.code != ERR_OK || !result->seen.present)
        return false;
    /* A job may be a migration to this host. */
    return result->seen.state == SKEIN__VM_STATE__VM_RUNNING && !result->seen.job;
}

bool late_copies_hv(struct late_copies *l, struct step *s, struct reporter *reporter,
                    const struct hv_result *result)
{
    struct late_copy *c = FIND_BY_VALUE(l->items, l->n, job, result->job);
    if (c == NULL)
        return false;
    if (result->kind == HV_LOOK_REMOTE && confirms_running_vm(result)) {
        start_job(c, s, HV_FORGET);
        return true;
    }
    if (result->kind == HV_FORGET && result->err.code == ERR_OK)
        effect_audit(s, "ha.copy_removed", "{s:s, s:s, s:s, s:s}", "vm", c->vm, "uuid", c->uuid,
                     "removed", "second copy after a boot", "belongs_to", c->host);
    else if (result->kind == HV_FORGET)
        effect_notice(s, "the second copy of VM %s keeps running: %s", c->vm, result->err.msg);
    reporter_end_late_copy(reporter, c->uuid);
    *c = l->items[--l->n];
    return true;
}
