/* node.h - one agent, pure: feed events, perform the effects.
 * Owns the modules: view (what is known of the hosts), state (what the voters agreed on), duty (the
 * planner's work, when this agent leads), exec (moves that leave this host), reserve (moves that
 * arrive), api. Not thread-safe; a test runs fifty of them in one process. */
#ifndef SKEIN_AGENT_CORE_NODE_H
#define SKEIN_AGENT_CORE_NODE_H

#include <jansson.h>

#include "agent/core/base/step.h"

struct node; /* opaque */
struct state;

/* journal: every record the store holds, as written by earlier lives of this agent; borrowed. */
int node_new(const struct node_conf *conf, uint64_t seed,
             const Skein__JournalRecord *const *journal, size_t n_journal, struct node **ret,
             struct err *err);
void node_free(struct node *node);

/* Advance by one event. Effects are appended to out, which the caller clears. */
void node_step(struct node *node, const struct event *event, struct moment now,
               struct effects *out);

/* mono: when EVENT_TICK is due, as things stand; any step may bring it forward. now: at once, or as
 * soon as the shell likes (100 ms): something is under way. */
msec node_deadline(const struct node *node, msec now);

/* Borrowed, until the next step. */
const struct state *node_state(const struct node *node);
bool node_vm_inventory_is_synced(
    const struct node *node); /* true once the VM records have arrived */
const struct view *node_view(const struct node *node);
const struct hv_clock *node_clock(const struct node *node); /* of the hypervisor's world */
/* As it was last observed, borrowed until the next step; NULL: not yet. */
const struct view_host *node_own_host(const struct node *node);
bool node_knows_host(const struct node *node, const char *host); /* living or not */
/* See view_find_way(). */
void node_find_way(const struct node *node, struct hv_move *move);
const struct settings *node_get_settings(const struct node *node); /* may return NULL */
/* See member_problem(). Returns NULL on a host without a manager. */
char *node_manager_problem(const struct node *node, msec mono);
/* Returns the name of the policy that plans drains, or NULL unless this agent leads. */
const char *node_get_drain_policy(const struct node *node);
const char *node_planner(const struct node *node); /* "" when none is known */

/* What this life has learned of the fleet's week, and what the one before had: see view_week(). */
json_t *node_week(const struct node *node, int64_t *seen);
void node_week_take(struct node *node, const json_t *week);

/* The hosts that it knows, and those that the life before knew: see view_hosts(). */
json_t *node_hosts(const struct node *node, struct moment now);
/* Returns the admin's signed command that enabled high availability, or NULL if HA is disabled. */
const Skein__Vote *node_get_ha_enable_command(const struct node *node);
/* Gets the command that enabled HA, as the leader last reported it. Returns false before the first
 * report, and if this host rejects the signature. */
bool node_get_ha_enable_command_from_leader(const struct node *node, const Skein__Vote **ret);
const char *node_get_boot_gate_denial(const struct node *node); /* see start_gate.h */
void node_hosts_take(struct node *node, const json_t *hosts);
/* Records the version that a peer has named. Call it after the peer's EVENT_PEER_UP. */
void node_set_peer_version(struct node *node, const char *host, const char *version);
/* Refuses an agent that is too old for this cluster, and remembers that its host is running. */
int node_admit_peer(struct node *node, const char *host, const char *version, msec mono,
                    struct err *err);
void node_forget_host(struct node *node, const char *host); /* unless it lives */

/* The cluster as this node sees it: GET /v1/status; a new reference. */
json_t *node_status(struct node *node, struct moment now);
/* This node in numbers: metrics.h; the caller frees it. */
char *node_metrics(struct node *node, struct moment now);
/* The replicated state as packed StateImage, for the log's compaction; the caller frees it. */
uint8_t *node_image(const struct node *node, size_t *ret_len);

#endif
