#include "agent/io/managers/ovirt/migration.h"

#include <stdio.h>

/* Event codes, as in the engine's AuditLogType. */
enum {
    VM_MIGRATION_START = 62,
    VM_MIGRATION_DONE = 63,
    VM_MIGRATION_FAILED = 65,
    VM_MIGRATION_START_SYSTEM_INITIATED = 67,
    VM_MIGRATION_TO_SERVER_FAILED = 120,
    VM_CANCEL_MIGRATION = 161,
};

void ovirt_migration_read_own(struct ovirt_migration *m, const struct manager_move *move,
                              const json_t *events)
{
    JSON_EACH (event, events) {
        uint64_t code = ovirt_number(event, "code");
        if (!json_path_equals(event, "correlation_id", move->key))
            continue;
        if (code == VM_MIGRATION_START)
            m->start_index = ovirt_number(event, "id");
        m->completed |= code == VM_MIGRATION_DONE;
        if (code == VM_MIGRATION_FAILED || code == VM_MIGRATION_TO_SERVER_FAILED) {
            m->failed = true;
            snprintf(m->failure, sizeof m->failure, "%s", text_of(event, "description"));
        }
    }
}

void ovirt_migration_read_later(struct ovirt_migration *m, const struct manager_move *move,
                                const json_t *events)
{
    uint64_t next_start = UINT64_MAX, first_cancel = UINT64_MAX;
    JSON_EACH (event, events) {
        uint64_t code = ovirt_number(event, "code"), index = ovirt_number(event, "id");
        if (index <= m->start_index || !json_path_equals(event, "vm.id", move->uuid))
            continue;
        if (code == VM_MIGRATION_START || code == VM_MIGRATION_START_SYSTEM_INITIATED)
            next_start = MIN(next_start, index);
        if (code == VM_CANCEL_MIGRATION)
            first_cancel = MIN(first_cancel, index);
    }
    m->superseded = next_start != UINT64_MAX;
    m->cancelled = first_cancel < next_start;
}

bool ovirt_migration_is_open(const struct ovirt_migration *m)
{
    return m->start_index != 0 && !m->completed && !m->failed && !m->superseded;
}

static struct manager_progress in_phase(Skein__CarryPhase phase, const char *text)
{
    struct manager_progress progress = {.phase = phase};
    snprintf(progress.text, sizeof progress.text, "%s", text);
    return progress;
}

struct manager_progress ovirt_migration_progress(const struct ovirt_migration *m,
                                                 const struct manager_move *move, const json_t *vm)
{
    if (m->completed)
        return in_phase(SKEIN__CARRY_PHASE__CARRY_DONE, "");
    if (m->failed)
        return in_phase(SKEIN__CARRY_PHASE__CARRY_FAILED, m->failure);
    if (vm == NULL)
        return in_phase(SKEIN__CARRY_PHASE__CARRY_FAILED, "the VM was deleted");
    if (!m->superseded && json_path_equals(vm, "status", "migrating"))
        return m->start_index != 0
                   ? in_phase(SKEIN__CARRY_PHASE__CARRY_RUNS, "migrating")
                   : in_phase(SKEIN__CARRY_PHASE__CARRY_WAITS, "waiting for the engine's event");
    if (!m->superseded && json_path_equals(vm, "status", "unknown"))
        return in_phase(SKEIN__CARRY_PHASE__CARRY_WAITS, "the engine cannot reach the VM's host");
    if (json_path_equals(vm, "host.id", move->mark))
        return in_phase(SKEIN__CARRY_PHASE__CARRY_DONE, "");
    if (m->start_index == 0)
        return in_phase(SKEIN__CARRY_PHASE__CARRY_NONE, "");
    struct manager_progress progress =
        in_phase(SKEIN__CARRY_PHASE__CARRY_FAILED,
                 m->cancelled ? "the migration was cancelled"
                              : "the migration ended, and the VM is not on the destination; see "
                                "the VM's events in the Administration Portal");
    progress.cancelled = m->cancelled;
    return progress;
}

void ovirt_migration_add_sizes(const json_t *vm, const json_t *statistics,
                               struct manager_progress *progress)
{
    const json_t *values = json_at(
        json_find_object_by_string(statistics, "name", "migration.progress"), "values.value");
    if (json_array_size(values) == 0)
        return;
    uint64_t percent = ovirt_number(json_array_get(values, 0), "datum");
    progress->total_mib = ovirt_number(vm, "memory") >> 20;
    progress->transferred_mib = progress->total_mib * MIN(percent, (uint64_t)100) / 100;
    progress->remaining_mib = progress->total_mib - progress->transferred_mib;
}
