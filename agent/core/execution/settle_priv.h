/* settle_priv.h - what settle.c needs to learn the outcome of a migration, before it acts. */
#ifndef SKEIN_AGENT_CORE_EXECUTION_SETTLE_PRIV_H
#define SKEIN_AGENT_CORE_EXECUTION_SETTLE_PRIV_H

#include "agent/core/base/handover.h"
#include "agent/core/execution/action.h"

/* ---- settle_look.c ---- */

/* A round ends when a->here and a->there are done. */
void settle_begin_round(struct action *a, struct step *s);
void settle_tick_round(struct action *a, struct step *s);
/* Stores the answers of the last round in the action's record, as one line. */
void settle_keep_evidence(struct action *a);

/* ---- settle_decide.c ---- */

bool settle_vm_runs(const struct hv_seen *v);
/* The VM runs, or is paused as it was before the migration. */
bool settle_vm_is_live(const struct action *a, const struct hv_seen *v);
/* The host has no such VM or only its definition, so the VM cannot resume there by itself. */
bool settle_vm_is_at_rest(const struct hv_seen *v);
/* The VM has crashed, or is paused for a known reason other than a migration. */
bool settle_vm_stands_still(const struct hv_seen *v);
/* The destination has a persistent definition, or the VM needs none. */
bool settle_has_kept_definition(const struct action *a);
/* Returns the next handover step. After a successful migration call, no handover is needed. */
enum handover_step settle_choose_handover_step(const struct action *a);

#endif
