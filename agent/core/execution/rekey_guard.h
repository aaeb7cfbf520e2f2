/* rekey_guard.h - how the hosts of a migration prevent the TLS key update that crashes QEMU. Pure.
 *
 * The planner normally chooses parallel connections (planner/core/model/rekey.h). The hosts do not
 * rely on that, because a plan may repeat an API request. */
#ifndef SKEIN_AGENT_CORE_EXECUTION_REKEY_GUARD_H
#define SKEIN_AGENT_CORE_EXECUTION_REKEY_GUARD_H

#include "agent/core/base/hv.h"
#include "planner/core/model/rekey.h"

enum rekey_advice {
    REKEY_CONTINUE,
    REKEY_SWITCH, /* switch to post-copy now, while the rest of the memory fits into the budget */
    REKEY_ABORT   /* the VM stays on the source, and the next attempt uses parallel connections */
};

/* Returns the number of connections that the source must use instead of the planned single one, or
 * 0 to keep the plan's settings. `was_aborted` means that an earlier attempt reached the budget. */
uint32_t rekey_guard_choose_connections(const struct migration_choice *how,
                                        const Skein__VmDetail *vm, bool was_aborted);

/* Judges a running migration, assuming that it has kept its rate for the `age` of the sample.
 * `vm` may be NULL if the VM has not been observed yet. */
enum rekey_advice rekey_guard_check_progress(const struct migration_choice *how,
                                             const Skein__VmDetail *vm,
                                             const struct hv_progress *progress, msec age);

/* Returns true if the migration is safe only while its records are counted. `vm` may be NULL. */
bool rekey_guard_is_needed(const struct migration_choice *how, const Skein__VmDetail *vm);

#endif
