/* fence.h - proves that a lost host is off, with a standard fence agent or a lease. Pure; runs on
 * every agent.
 *
 * An agent can have four roles:
 * - The leader (dispatch.c) tells the fencers about open losses and drills, and proposes the
 *   changes that they sign. It decides nothing.
 * - A fencer holds the credentials of the fence devices. It handles losses (loss.c) and drills
 *   (drill.c), and checks its devices regularly (checks.c).
 * - A voter (voter.c) answers the fencer from its own state and its own attempts to reach the host.
 * - Every host answers pings.
 *
 * No host ever acts against itself: there is no watchdog, and a loss of quorum stops nothing. */
#ifndef SKEIN_AGENT_CORE_FENCE_FENCE_H
#define SKEIN_AGENT_CORE_FENCE_FENCE_H

#include "agent/core/fleet/view.h"
#include "agent/core/state/fence.h"

struct fence; /* opaque */

/* Borrowed for one call. */
struct fence_context {
    struct step *step;
    const struct view *view;
    const struct state *state;
    const struct ha_consent *consent; /* as this agent has verified it; NULL: disabled */
    const char *leader;               /* "": none is known */
    const Skein__BmcTurns *bmc_turns; /* of this round; NULL: checks need no turn */
};

struct fence *fence_new(void);
void fence_free(struct fence *f);

void fence_role(struct fence *f, struct fence_context c); /* c->leader has changed */
void fence_heard(struct fence *f, const struct step *s, const char *host); /* any frame */
void fence_frame(struct fence *f, struct fence_context c, const char *from,
                 const ProtobufCBinaryData *bytes);
void fence_hv(struct fence *f, struct fence_context c, const struct hv_result *result);
void fence_applied(struct fence *f, struct fence_context c, const struct state_change *change);
void fence_tick(struct fence *f, struct fence_context c);
bool fence_waits(const struct fence *f); /* it needs a tick every 100 ms */

/* ---- on the leader ---- */

/* {"fencers", "devices", "losses", "drill"}: GET /v1/fence. A new reference. */
json_t *fence_show(const struct fence *f, const struct fence_context *c);
/* The other reachable fencers that have a verified, working device of the host. A new reference. */
json_t *fence_show_fencers(const struct fence *f, const struct fence_context *c, const char *host);

enum fence_reading {
    FENCE_READS_PENDING, /* call again soon */
    FENCE_READS_ON,
    FENCE_READS_NOT_ON, /* the host is off, has no stored BMC, or the query has failed */
};

/* Returns what the host's BMC has answered to a query that began at `since` (mono) or later. */
enum fence_reading fence_read_power(struct fence *f, struct step *s, const char *host, msec since);

/* Appends findings to the array health. */
void fence_health(const struct fence *f, const struct fence_context *c, json_t *health);

#endif
