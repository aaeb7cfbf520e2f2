/* migration.h - derives the state of one migration from the engine's events and the VM. Pure.
 *
 * The API has no migration resource. Skein sends the permit ID as the request's correlation ID,
 * which the engine copies to the migration's events. Events are kept for weeks, whereas finished
 * jobs are deleted after ten minutes. A migration that is cancelled, or that outlives an engine
 * restart, gets no final event with that ID. The VM's status and host then give the result. */
#ifndef SKEIN_AGENT_IO_MANAGERS_OVIRT_MIGRATION_H
#define SKEIN_AGENT_IO_MANAGERS_OVIRT_MIGRATION_H

#include "agent/core/base/manager_call.h"
#include "agent/io/managers/ovirt/object.h"

struct ovirt_migration {
    uint64_t start_index; /* of its start event; 0: the engine has not logged a start */
    bool completed, failed;
    bool cancelled;  /* a cancellation was logged; the migration can still complete */
    bool superseded; /* the engine has started another migration of the VM */
    char failure[MANAGER_TEXT_MAX];
};

/* Both functions ignore unrelated events, and accept events in any order. */
void ovirt_migration_read_own(struct ovirt_migration *m, const struct manager_move *move,
                              const json_t *events);
void ovirt_migration_read_later(struct ovirt_migration *m, const struct manager_move *move,
                                const json_t *events);

/* Whether the engine has logged a start, but no end and no later migration. */
bool ovirt_migration_is_open(const struct ovirt_migration *m);

/* `vm` must have been read after the migration's own events; NULL means that the VM was deleted.
 * move->mark is the ID of the destination host. */
struct manager_progress ovirt_migration_progress(const struct ovirt_migration *m,
                                                 const struct manager_move *move, const json_t *vm);

/* The engine reports only a percentage, so the sizes are that share of the VM's memory. */
void ovirt_migration_add_sizes(const json_t *vm, const json_t *statistics,
                               struct manager_progress *progress);

#endif
