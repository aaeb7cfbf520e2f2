/* leader_progress.h - the progress (progress/progress.h) of the leader's duties that need no plan.
 */
#ifndef SKEIN_AGENT_CORE_LEADER_LEADER_PROGRESS_H
#define SKEIN_AGENT_CORE_LEADER_LEADER_PROGRESS_H

#include "agent/core/leader/leader.h"
#include "agent/core/progress/progress.h"

static inline struct progress_context leader_get_progress_context(const struct leader *d,
                                                                  const struct step *s,
                                                                  const struct view *view,
                                                                  const struct state *state)
{
    return (struct progress_context){.s = s,
                                     .view = view,
                                     .state = state,
                                     .term = leader_get_term(d),
                                     .planning = leader_get_planning(d),
                                     .needs = leader_get_needs(d),
                                     .driver = leader_get_driver(d)};
}

/* ---- roll_progress.c ---- */

/* Returns a failed host that a retry cannot help, because the rolling update no longer holds it
 * drained, or NULL. */
const char *leader_find_roll_host_to_skip(const struct state *state);
/* Returns true if a duty, which leader_roll_news() names, delays a drained host's update. */
bool leader_roll_host_must_stay_up(const struct leader *d, const struct state *state,
                                   const char *host);
void leader_get_roll_progress(const struct leader *d, const struct progress_context *c,
                              struct progress *ret);

/* ---- cluster_progress.c ---- */

/* While a shutdown or a start is under way, these return what the leader has last noted. Only the
 * verdict after its end reads the inventory. */
void leader_get_shutdown_progress(const struct leader *d, const struct progress_context *c,
                                  struct progress *ret);
void leader_get_start_progress(const struct leader *d, const struct progress_context *c,
                               struct progress *ret);
/* `unconfirmed` is from shutdown_proof_list_unconfirmed_hosts(). */
void leader_note_shutdown_progress(struct leader *d, const struct progress_context *c,
                                   const json_t *unconfirmed);
void leader_note_start_progress(struct leader *d, const struct progress_context *c);

#endif
