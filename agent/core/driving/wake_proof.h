/* wake_proof.h - decides what the end of a wake action says about the host's wake path. Pure. */
#ifndef SKEIN_AGENT_CORE_DRIVING_WAKE_PROOF_H
#define SKEIN_AGENT_CORE_DRIVING_WAKE_PROOF_H

#include "agent/core/fleet/view.h"
#include "agent/core/plan/plan.h"

struct state;

/* A host that was not in standby may be running without its agent. Neither its silence nor a
 * refused wake command then says anything about the wake path. No attempt counts as a failure, and
 * the last one is cancelled. The report may then borrow its message from `text`. */
void wake_proof_excuse_running_host(const struct state *state, const struct plan_item *item,
                                    Skein__ActionReport *report, char text[ERR_MSG_MAX]);

/* Returns true while the successful end of a wake test must not be recorded yet, because the host
 * has not reported or still differs from before its standby. The waker repeats its report. */
bool wake_proof_awaits_host(const struct step *s, const struct view *view,
                            const struct state *state, const struct plan *p,
                            const struct plan_item *item, const Skein__ActionReport *report);
/* After that wait, fails the test of such a host. The report may then borrow from `text`. */
void wake_proof_compare_host(const struct step *s, const struct view *view,
                             const struct state *state, const struct plan *p,
                             const struct plan_item *item, Skein__ActionReport *report,
                             char text[ERR_MSG_MAX]);

/* Sets report->wake before the report is proposed, and fails a wake test that proved nothing.
 * The report must borrow its strings. Reports of other actions are not changed. */
void wake_proof_judge_report(const struct plan *p, const struct plan_item *item,
                             Skein__ActionReport *report);

#endif
