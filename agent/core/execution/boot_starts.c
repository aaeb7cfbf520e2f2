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

static void drop_first(struct boot_starts *b)
{
    memmove(b->vms, b->vms + 1, --b->n * sizeof *b->vms);
}

static bool is_due(const Skein__VmRecord *vm, const char *host)
{
    if (vm == NULL || strcmp(vm->host, host) != 0 || desired_of(vm).target == DESIRED(OFF_UNTIL))
        return false;
    /* A VM that has lost its protection while the host was down gets no recovery plan. */
    return !vm->protect || vm->state == HA_RECORD(STOPPED) || vm->state == HA_RECORD(CRASHED);
}

void boot_starts_tick(struct boot_starts *b, struct step *s, const struct reporter *reporter)
{
    while (b->n > 0 && b->job == 0) {
        const Skein__VmRecord *vm = reporter_record(reporter, b->vms[0].uuid);
        if (!is_due(vm, s->conf->host)) {
            drop_first(b);
            continue;
        }
        snprintf(b->vms[0].vm, sizeof b->vms[0].vm, "%s", vm->name);
        struct hv_job job = {.kind = HV_START, .move = b->vms[0]};
        b->job = effect_job(s, OWNER_GATE, &job);
    }
}

bool boot_starts_hv(struct boot_starts *b, struct step *s, const struct hv_result *result)
{
    if (result->job != b->job)
        return false;
    bool started = result->err.code == ERR_OK;
    effect_audit(s, started ? "ha.boot_start_succeeded" : "ha.boot_start_failed",
                 "{s:s, s:s, s:s*}", "vm", b->vms[0].vm, "uuid", b->vms[0].uuid, "reason",
                 started ? NULL : result->err.msg);
    b->job = 0;
    drop_first(b);
    return true;
}
