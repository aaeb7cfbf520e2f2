#include "planner/core/model/rekey.h"

#include "planner/core/model/defects.h"
#include "proto/base/util.h"

#define BUDGET_MIB ((int64_t)(REKEY_RECORD_BUDGET / REKEY_RECORDS_PER_MIB))
/* Up to this size, the handshakes and buffers of more connections cost more than they gain. */
#define SMALL_VM_MIB 256
/* The budget must allow for this many passes over the memory. Post-copy needs one pass before the
 * switch and at most one after it. */
#define PRECOPY_PASSES 3
#define POSTCOPY_PASSES 2
/* Parallel connections exceed QEMU's bandwidth limit by 15 MiB/s, which matters up to this limit.
 */
#define LOW_LIMIT_MIB_S 100
#define MIB_PER_CONNECTION 8192 /* a smaller share takes a connection only a few seconds */
/* Zero pages, xbzrle pages and device state are buffered. A full record has 16 KiB. */
#define BUFFERED_BYTES_PER_RECORD 8192

/* A VM keeps its QEMU process when the host's package is upgraded, so the host's version proves
 * nothing. A destination has at least the version of the process, and that of a machine type such
 * as "pc-q35-10.1". */
static bool runs_on_fixed_qemu(const struct rekey_vm *vm)
{
    const char *qemu = vm->qemu != NULL ? vm->qemu : defect_qemu_of_machine(vm->machine);
    return qemu != NULL && !defect_is_in_version(QEMU_TLS_KEY_UPDATE, qemu);
}

enum rekey_risk rekey_assess(const struct migration_choice *how, const struct rekey_vm *vm)
{
    bool is_postcopy = migrate_is_postcopy(how->mode);
    bool sends_memory = is_postcopy || how->mode == MIGRATE_PRECOPY;
    if (!sends_memory || how->plain || how->parallel > 1 || runs_on_fixed_qemu(vm))
        return REKEY_NONE;

    int64_t passes = is_postcopy ? POSTCOPY_PASSES : PRECOPY_PASSES;
    if (vm->memory_mib > BUDGET_MIB / passes || vm->forecast_mib > BUDGET_MIB)
        return REKEY_LIKELY;
    if (vm->memory_mib <= SMALL_VM_MIB && (how->auto_converge || is_postcopy))
        return REKEY_REMOTE;
    return REKEY_NEAR;
}

bool rekey_needs_one_connection(const struct migration_choice *how)
{
    return migrate_is_postcopy(how->mode) || how->xbzrle || how->parallel == 1;
}

uint32_t rekey_count_connections(const struct migration_choice *how, const struct rekey_vm *vm)
{
    int64_t n = MIN(vm->memory_mib / MIB_PER_CONNECTION, (int64_t)MIGRATION_CONNECTIONS_MAX);
    if (how->bandwidth_mib_s > 0)
        n = MIN(n, (int64_t)how->bandwidth_mib_s / MIGRATION_MIB_S_PER_CONNECTION);
    return (uint32_t)MAX(n, (int64_t)2);
}

void rekey_use_connections(struct migration_choice *how, uint32_t connections)
{
    /* This mode excludes auto-converge only because it always converges without it. */
    if (how->mode == MIGRATE_POSTCOPY_AFTER_PRECOPY)
        how->auto_converge = true;
    how->mode = MIGRATE_PRECOPY;
    how->xbzrle = false;
    how->parallel = connections;
}

bool rekey_avoid(struct migration_choice *how, const struct rekey_vm *vm, bool is_watched)
{
    enum rekey_risk risk = rekey_assess(how, vm);
    bool has_low_limit = how->bandwidth_mib_s > 0 && how->bandwidth_mib_s <= LOW_LIMIT_MIB_S;
    if (risk == REKEY_NONE || risk == REKEY_REMOTE)
        return false;
    if (risk == REKEY_NEAR && is_watched && (has_low_limit || rekey_needs_one_connection(how)))
        return false;
    rekey_use_connections(how, rekey_count_connections(how, vm));
    return true;
}

uint64_t rekey_count_records(uint64_t bytes, uint64_t pages, uint64_t page_bytes)
{
    uint64_t in_page_records = pages * MIN(page_bytes, (uint64_t)BUFFERED_BYTES_PER_RECORD);
    return 2 * pages + (bytes - MIN(bytes, in_page_records)) / BUFFERED_BYTES_PER_RECORD;
}
