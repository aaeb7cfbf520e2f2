#include "agent/core/execution/boot_starts.h"

#include <stdio.h>

#include "agent/core/ha/whole.h"

void boot_starts_add(struct boot_starts *b, const char *uuid)
{
    for (size_t i = 0; i < b->n; i++)
        if (strcmp(b->vms[i].uuid, uuid) == 0)
            return;
    ARRAY_RESERVE(b->vms, b->cap, b->n + 1);
    b->vms[b->n] = (struct hv_move){0};
    snprintf(b->vms[b->n++].uuid, UUID_SIZE, "%s", uuid);
}

static void drop_first(struct boot_starts *b, struct reporter *reporter)
{
    reporter_claim_end(reporter, b->claim);
    b->claim = b->job = 0;
    memmove(b->vms, b->vms + 1, --b->n * sizeof *b->vms);
}

static void end_first(struct boot_starts *b, struct step *s, struct reporter *reporter,
                      const struct err *result)
{
    bool started = result->code == ERR_OK;
    effect_audit(s, started ? "ha.boot_start_succeeded" : "ha.boot_start_failed",
                 "{s:s, s:s, s:s*}", "vm", b->vms[0].vm, "uuid", b->vms[0].uuid, "reason",
                 started ? NULL : result->msg);
    drop_first(b, reporter);
}

static bool is_due(const Skein__VmRecord *vm, const char *host)
{
    if (vm == NULL) /* no other host has reported it either */
        return true;
    if (strcmp(vm->host, host) != 0 || desired_of(vm).target == DESIRED(OFF_UNTIL))
        return false;
    /* A VM that has lost its protection while the host was down gets no recovery plan. */
    return !vm->protect || vm->state == HA_RECORD(STOPPED) || vm->state == HA_RECORD(CRASHED);
}

void boot_starts_tick(struct boot_starts *b, struct step *s, struct reporter *reporter)
{
    while (b->n > 0 && b->job == 0) {
        struct hv_move *first = &b->vms[0];
        if (b->claim == 0) {
            const Skein__VmRecord *vm = reporter_record(reporter, first->uuid);
            if (!is_due(vm, s->conf->host)) {
                drop_first(b, reporter);
                continue;
            }
            snprintf(first->vm, sizeof first->vm, "%s", vm != NULL ? vm->name : first->uuid);
            /* Unlike the hook, this claim can wait for as long as the leader needs. */
            b->claim = reporter_claim_boot_start(reporter, s, first->uuid);
        }
        struct err refusal;
        int granted = reporter_claim_result(reporter, b->claim, &refusal);
        if (granted == 0)
            return;
        if (granted < 0)
            end_first(b, s, reporter, &refusal);
        else
            b->job = effect_job(s, OWNER_GATE, &(struct hv_job){.kind = HV_START, .move = *first});
    }
}

bool boot_starts_hv(struct boot_starts *b, struct step *s, struct reporter *reporter,
                    const struct hv_result *result)
{
    if (result->job != b->job)
        return false;
    end_first(b, s, reporter, &result->err);
    return true;
}
