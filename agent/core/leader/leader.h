/* leader.h - the planner's duty: from snapshots to plans, from approvals to permits, until every
 * plan has ended. Pure; active only while this agent leads.
 *
 * What it must know across a change of leader is in the replicated state, and only there: here are
 * timers, answers that are awaited and what the last evaluations said. A new leader therefore goes
 * on from the state alone; doing a thing twice is harmless, because the state refuses the second.
 */
#ifndef SKEIN_AGENT_CORE_LEADER_LEADER_H
#define SKEIN_AGENT_CORE_LEADER_LEADER_H

#include <jansson.h>
#include <stdbool.h>

#include "agent/core/arbiter/admission.h"
#include "agent/core/base/step.h"
#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

struct leader;

#define LEADER_RESEND_MS 2000    /* start, query and look, until there is an answer that counts */
#define LEADER_SILENT_MS 10000   /* a source that long without an answer: look at the destination */
#define LEADER_PROOF_MS 10000    /* both sides must look the same that long to decide without it */
#define LEADER_UNKNOWN_MS 600000 /* undecided that long: an operator is needed */
#define LEADER_HELD_UP_MS 120000 /* a host that long away holds up no moves between others */
#define LEADER_STALLED_MS 300000 /* longer than all attempts to start an action take */
#define LEADER_ATTEMPTS 4        /* permits an action gets before it has failed */
#define LEADER_ATTEMPTS_LATE 8   /* ... where its source, a busy host, had no time to begin */
#define LEADER_RETRY_MS 2000     /* before the second one, twice that before the third ... */
#define LEADER_RETURN_MS 15000   /* a host that is away after an attempt gets this to come back */
/* of the world: policies leave a VM alone after a move, well or not */
#define LEADER_COOLDOWN_MS 60000
/* evaluations in a row before a waiting plan is replaced or dropped ... */
#define LEADER_DISAGREED 3
#define LEADER_STAND_MS 30000 /* ... and so much time between the first and the last of them */
/* until hosts have told where VMs are after a plan: policies wait for it */
#define LEADER_SEEN_MS 6000
#define LEADER_SETTLE_MS 30000 /* of the world: a policy rests after its plan was carried out */
/* An action that validation refuses for this long is cancelled. Five observations of a host: one
 * outlying measurement must not cost an approval. */
#define LEADER_INVALID_MS 15000
#define LEADER_CHECK_FINDINGS 3 /* of a body that the checker refused, in the audit */

struct leader *leader_new(const struct node_conf *conf); /* borrows conf */
void leader_free(struct leader *d);
DEFINE_CLEANUP(struct leader, leader_free)

/* leader "" when none is known. */
void leader_role(struct leader *d, struct step *s, uint64_t term, const char *leader);
bool leader_leads(const struct leader *d);
void leader_tick(struct leader *d, struct step *s, const struct view *view,
                 const struct state *state);
/* This agent will stop: the best voter that is there is asked to plan. */
void leader_resign(struct leader *d, struct step *s, const struct view *view,
                   const struct state *state);
/* A result whose token has OWNER_LEADER: what hooks answered. */
void leader_hv(struct leader *d, struct step *s, const struct hv_result *result);
/* After every state_apply, refused or not, with state_last(state). Audits while leader. */
void leader_applied(struct leader *d, struct step *s, const struct state *state,
                    const struct state_change *change);
/* EVENT_PROPOSED and EVENT_EVALUATED with OWNER_LEADER tokens. */
void leader_proposed(struct leader *d, struct step *s, const struct state *state, uint64_t token,
                     const struct err *err);
void leader_evaluated(struct leader *d, struct step *s, const struct view *view,
                      const struct state *state, uint64_t token, const struct err *err,
                      const struct evaluated *answer);
/* A reply to an OWNER_LEADER request. */
void leader_reply(struct leader *d, struct step *s, const struct view *view,
                  const struct state *state, const char *host, const Skein__Reply *reply);
/* Request.report from a source (or destination): answered without error once it is committed, or
 * once there is nothing more to say of that action (ended otherwise, or unknown here). */
void leader_report(struct leader *d, struct step *s, const struct view *view,
                   const struct state *state, const char *host, uint64_t id,
                   const Skein__ActionReport *report);
void leader_progress(struct leader *d, struct step *s, const struct state *state, const char *host,
                     const Skein__Progress *progress);
/* The latest of a running action, or NULL; borrowed until the next call. */
const Skein__Progress *leader_progress_of(const struct leader *d, const char *plan,
                                          const char *action);

/* Request.inventory from a host. A statement is answered after it has been applied. */
void leader_inventory_sync(struct leader *d, struct step *s, const struct view *view,
                           const struct state *state, const char *host, uint64_t id,
                           const Skein__InventorySync *sync);

void leader_roll_said(struct leader *d, struct step *s, const struct state *state, const char *host,
                      const Skein__RollSaid *said);
/* Returns the JSON options that the running rolling update adds to a drain request, or NULL. */
json_t *leader_get_rolling_update_drain_options(const struct state *state);
/* What a host of the roll waits for, or (NULL) the roll as a whole; "": nothing is to be said. */
const char *leader_roll_news(const struct leader *d, const struct step *s,
                             const struct state *state, const char *host);

/* Why the site drain with this digest got no wave at the last attempt, or NULL. */
const char *leader_site_drain_obstacle(const struct leader *d, const char *digest);

#define LEADER_DRAIN_SETTING "policies.drain"

/* Returns the name of the policy that plans drains. */
const char *leader_get_drain_policy(const struct leader *d);
/* Returns false while the worker is testing a new policy that may become the drain policy. */
bool leader_has_chosen_drain_policy(const struct leader *d);
/* Refuses self-approval of a custom policy's drain; voters check only maintenance_drain plans. */
int leader_reject_drain_self_approval(const struct leader *d, const struct state *state,
                                      const struct gate_vote *vote, struct err *err);

/* Builds the worker's job that runs the policy and source of `version` on the current snapshot.
 * request is a preview of the kind "policy", and is borrowed. */
int leader_build_policy_preview(const struct leader *d, struct step *s, const struct view *view,
                                const struct state *state, json_t *request,
                                const struct evaluation *version, struct evaluation **ret,
                                struct err *err);

/* Builds the worker's job for a planning request (planner/core/plan_request.h) on the current
 * snapshot. Both plans and previews use this function. request is borrowed. */
int leader_build_planning_job(const struct leader *d, struct step *s, const struct view *view,
                              const struct state *state, json_t *request, struct evaluation **ret,
                              struct err *err);

const struct saturation *leader_get_saturation(const struct leader *d);

/* Returns the rule's state (planner/check/rule_states.h), or NULL if it is off or not checked. */
const json_t *leader_get_rule_state(const struct leader *d, const char *rule);

/* {"idle_reason", "policies": [{"name", "at", "outcome", "failures", "health"}], "stalled_plans":
 * [ID]}; a new reference.
 */
json_t *leader_status(const struct leader *d);

/* Returns true while many of the leader's proposals are unanswered. */
bool leader_has_proposal_backlog(const struct leader *d);

/* Call this function before leader_objections(). It asks the policy about a plan that has not
 * started, unless the last answer is recent. True: the answer is pending, so call it again soon. */
bool leader_preview(struct leader *d, struct step *s, const struct view *view,
                    const struct state *state, const struct plan *p);
/* Why actions of a plan that has not started would be refused now: a list of sentences, a new
 * reference. */
json_t *leader_objections(const struct leader *d, const struct step *s, const struct view *view,
                          const struct state *state, const struct plan *p);

/* Finds what delays an approved plan: the arbiter, a hook, validation or a limit on concurrency. */
void leader_find_obstacle(const struct leader *d, const struct step *s, const struct view *view,
                          const struct state *state, const struct plan *p, struct admission *ret);

/* Starts a plan's next migration without waiting for the next tick, if the plan has none running.
 * Call this after a log entry is committed or a worker has replied. */
void leader_start_next_migration(struct leader *d, struct step *s, const struct view *view,
                                 const struct state *state);

/* True if the next step of a restart should not wait for the next tick. */
bool leader_is_recovering(struct leader *d, const struct step *s, const struct state *state);
/* Adds each policy's c.memory to the snapshot's decision_state. */
void leader_add_policy_memory(const struct leader *d, json_t *snapshot);
/* Why no plan restarts this VM although the inventory allows it; NULL if nothing is in the way. */
const char *leader_restart_waits(const struct leader *d, const char *uuid);

#endif
