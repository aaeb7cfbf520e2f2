/* proof.h - carries the destination's proof of its disk copies to the source's hypervisor, which
 * deletes no original without one (agent/io/libvirt/storage/disks_proof.h).
 *
 * | Verdict       | Before the switchover                  | After it                             |
 * |---------------|----------------------------------------|--------------------------------------|
 * | Intact        | The migration goes on.                 | The originals are deleted.           |
 * | Unproven      | A shut-off VM stays; another goes on.  | The originals stay.                  |
 * | Lost, damaged | The migration is aborted.              | They stay; an operator is needed.    |
 * | None yet      | An upload waits; a mirror goes on.     | The action waits.                    |
 */
#ifndef SKEIN_AGENT_CORE_EXECUTION_PROOF_H
#define SKEIN_AGENT_CORE_EXECUTION_PROOF_H

#include "agent/core/base/copy_verdict.h"
#include "agent/core/execution/action.h"

/* Returns the time from this progress report until the next poll. It is short near the end of a
 * comparison, after which the migration is idle until a report has called for the proof. */
msec proof_choose_poll_period(const struct hv_progress *p);

/* While the migration runs: requests the proof that the last progress report has called for. */
void proof_watch(struct action *a, struct step *s);

/* After the arrival: returns true once a proof has decided about the originals, and otherwise
 * requests it. A loss is then in the cause of the action's record. */
bool proof_is_finished(struct action *a, struct step *s);

/* These return true if the answer was for this action. */
bool proof_reply(struct action *a, struct step *s, const char *from, const Skein__Reply *reply);
bool proof_hv(struct action *a, const struct step *s, const struct hv_result *result);

#endif
