#include "agent/core/execution/rekey_guard.h"

#include "proto/base/util.h"

/* No single TLS connection is faster than this. */
#define FASTEST_MIB_PER_MS UINT64_C(2)
/* A switch to post-copy that was requested at the budget must have happened by this count. */
#define LATEST_SWITCH_RECORDS ((REKEY_RECORD_BUDGET + REKEY_RECORDS) / 2)

static struct rekey_vm describe_vm(const Skein__VmDetail *vm)
{
    if (vm == NULL || !vm->has_memory_mib)
        return (struct rekey_vm){.memory_mib = INT64_MAX};
    return (struct rekey_vm){.memory_mib = (int64_t)MIN(vm->memory_mib, (uint64_t)INT64_MAX),
                             .machine = vm->machine,
                             .qemu = vm->qemu};
}

uint32_t rekey_guard_choose_connections(const struct migration_choice *how,
                                        const Skein__VmDetail *vm, bool was_aborted)
{
    const struct rekey_vm size = describe_vm(vm);
    enum rekey_risk risk = rekey_assess(how, &size);
    if (risk == REKEY_LIKELY || (risk != REKEY_NONE && was_aborted))
        return rekey_count_connections(how, &size);
    return 0;
}

enum rekey_advice rekey_guard_check_progress(const struct migration_choice *how,
                                             const Skein__VmDetail *vm,
                                             const struct hv_progress *progress, msec age)
{
    const struct rekey_vm size = describe_vm(vm);
    if (progress->postcopy || progress->tls_records == 0 || rekey_assess(how, &size) == REKEY_NONE)
        return REKEY_CONTINUE;

    /* The last phase cannot be aborted, so it counts in advance. Post-copy may have to send every
     * page again. The switchover of a pre-copy sends what fits into the downtime. */
    bool is_postcopy = migrate_is_postcopy(how->mode);
    uint64_t last_phase_mib = MIN(progress->total_mib, (uint64_t)size.memory_mib);
    if (!is_postcopy)
        last_phase_mib = MIN(last_phase_mib, how->downtime_ms * FASTEST_MIB_PER_MS);
    uint64_t unseen_mib = (uint64_t)sat_mul(age, progress->bandwidth_milli_mib_s) / 1000000;
    uint64_t records =
        progress->tls_records + (unseen_mib + last_phase_mib) * REKEY_RECORDS_PER_MIB;

    if (records < REKEY_RECORD_BUDGET)
        return REKEY_CONTINUE;
    /* A switch could not be undone at a user's deadline. */
    if (is_postcopy && how->deadline_s == 0 && records < LATEST_SWITCH_RECORDS)
        return REKEY_SWITCH;
    return REKEY_ABORT;
}

bool rekey_guard_is_needed(const struct migration_choice *how, const Skein__VmDetail *vm)
{
    const struct rekey_vm size = describe_vm(vm);
    enum rekey_risk risk = rekey_assess(how, &size);
    return risk == REKEY_NEAR || risk == REKEY_LIKELY;
}
