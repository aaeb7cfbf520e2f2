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

#include "agent/core/driving/driver.h"
#include "agent/core/needs/needs.h"

struct leader;

struct leader *leader_new(const struct node_conf *conf); /* borrows conf */
void leader_free(struct leader *d);
DEFINE_CLEANUP(struct leader, leader_free)

/* The parts live as long as the leader. */
struct term *leader_get_term(const struct leader *d);
struct planning *leader_get_planning(const struct leader *d);
struct needs *leader_get_needs(const struct leader *d);
struct driver *leader_get_driver(const struct leader *d);

/* leader "" when none is known. */
void leader_role(struct leader *d, struct step *s, struct view *view, uint64_t term,
                 const char *leader);
bool leader_leads(const struct leader *d);
void leader_tick(struct leader *d, struct step *s, const struct view *view,
                 const struct state *state);
/* This agent will stop: the best voter that is there is asked to plan. */
void leader_resign(struct leader *d, struct step *s, const struct view *view,
                   const struct state *state);
/* A reply whose token has OWNER_LEADER. */
void leader_reply(struct leader *d, struct step *s, const struct view *view,
                  const struct state *state, const char *from, const Skein__Reply *reply);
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

/* Request.inventory from a host. A statement is answered after it has been applied. */
void leader_inventory_sync(struct leader *d, struct step *s, const struct view *view,
                           const struct state *state, const char *host, uint64_t id,
                           const Skein__InventorySync *sync);

void leader_roll_said(struct leader *d, struct step *s, const struct state *state, const char *host,
                      const Skein__RollSaid *said);
/* What a host of the roll waits for, or (NULL) the roll as a whole; "": nothing is to be said. */
const char *leader_roll_news(const struct leader *d, const struct step *s,
                             const struct state *state, const char *host);

const struct saturation *leader_get_saturation(const struct leader *d);

/* Returns the rule's state (planner/check/rule_states.h), or NULL if it is off or not checked. */
const json_t *leader_get_rule_state(const struct leader *d, const char *rule);

/* {"idle_reason", "policies": [{"name", "at", "outcome", "failures", "health"}], "stalled_plans":
 * [ID]}; a new reference.
 */
json_t *leader_status(const struct leader *d);

#endif
