/* stored_plans.h - keeps a large plan in the journal once, instead of in each action's record.
 *
 * The plan's record has a body and a permit, which provides the digest, but no action. It is
 * written before the first action's record, and deleted some time after the last action has ended.
 */
#ifndef SKEIN_AGENT_CORE_EXECUTION_STORED_PLANS_H
#define SKEIN_AGENT_CORE_EXECUTION_STORED_PLANS_H

#include "agent/core/base/step.h"

struct stored_plan {
    char digest[HASH_HEX_SIZE];
    msec needed_at; /* mono: when an action last needed it; 0: it has just been loaded */
};

struct stored_plans {
    struct stored_plan *items;
    size_t n, cap;
};

/* Returns a shallow copy of a record that has the body of its plan, if the action needs one. */
Skein__JournalRecord stored_plans_complete_record(const Skein__JournalRecord *record,
                                                  const Skein__JournalRecord *const *journal,
                                                  size_t n);
/* Registers the record if it is a plan's. */
void stored_plans_load(struct stored_plans *all, const Skein__JournalRecord *record);
void stored_plans_done(struct stored_plans *all);

/* Keeps the plan of an action in the journal. Returns true if the action's own record may omit the
 * body. Call this for every action before each stored_plans_expire(). */
bool stored_plans_keep(struct stored_plans *all, struct step *s,
                       const Skein__JournalRecord *action);
void stored_plans_expire(struct stored_plans *all, struct step *s);

#endif
