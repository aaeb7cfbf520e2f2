/* storage_check.h - a host's own check of a migration against the signed storage rules. Pure. */
#ifndef SKEIN_AGENT_CORE_PERMITS_STORAGE_CHECK_H
#define SKEIN_AGENT_CORE_PERMITS_STORAGE_CHECK_H

#include "agent/core/base/step.h"
#include "agent/core/orders/admin.h"
#include "agent/core/plan/plan.h"

/* Returns ERR_DENIED if storage.local forbids the disk copy of the move, or if this host is the
 * destination and storage.unlocked forbids the move. The source checks the locks in its pre-check,
 * from the VM's current definition. orders and vm may be NULL. */
int storage_check_settings_allow_migration(const struct step *s, const struct admin *orders,
                                           const struct plan_body *body,
                                           const struct plan_move *move, const Skein__VmDetail *vm,
                                           struct err *err);

#endif
