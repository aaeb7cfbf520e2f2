/* old_rules.h - how the voters replay the log entries of releases before 0.8.0. Pure.
 *
 * A stored log has refused entries but not their verdicts, so each entry must be judged as it was
 * when it was written. Those releases marked an entry once all voters knew a rule. From cluster
 * version 0.8 on, every entry counts as marked, so a branch for a missing mark only reads stored
 * data. Never change such a branch, and add no mark. These conditions guard the branches:
 *
 *   condition                      since  without it
 *   last.with_ha_rules             0.4.0  no VM failure is counted (ha/failures.h)
 *   has_large_tables               0.5.0  smaller limits (capacity.h)
 *   last.with_disks                0.6.0  no record of written disks or deleted VMs (ha/writers.h)
 *   last.with_claims               0.6.0  a running plan locks all its VMs
 *   state_has_host_statuses()      0.6.0  only hosts that have slept have a record (hosts.h)
 *   last.with_reserves             0.7.0  no reserves for urgent work (plan/shared_limits.h)
 *   state_follows_0_7_rules()      0.7.0  stopped VMs follow from the plans (records_0_7.h) */
#ifndef SKEIN_AGENT_CORE_STATE_OLD_RULES_H
#define SKEIN_AGENT_CORE_STATE_OLD_RULES_H

#include "agent/core/state/state.h"

/* Selects the rules for an entry that is about to be applied. */
void old_rules_select(struct state *st, const Skein__Entry *entry);
/* Starts the records that all voters keep from this accepted entry on. */
void old_rules_accept(struct state *st, const Skein__Entry *entry);

/* Refuses a plan that has not started if a running plan locks one of its subjects. */
int old_rules_check_lock(const struct state *st, const struct plan_body *body, struct err *err);

#endif
