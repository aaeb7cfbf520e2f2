/* node_priv.h - within node: what its rooms share. Not for others. */
#ifndef SKEIN_AGENT_CORE_NODE_PRIV_H
#define SKEIN_AGENT_CORE_NODE_PRIV_H

#include "agent/core/api/api.h"
#include "agent/core/base/skew.h"
#include "agent/core/base/tally.h"
#include "agent/core/execution/manual_moves.h"
#include "agent/core/execution/start_gate.h"
#include "agent/core/execution/voter_wake.h"
#include "agent/core/fence/fence.h"
#include "agent/core/fleet/detail_parts.h"
#include "agent/core/gossip/membership.h"
#include "agent/core/gossip/news.h"
#include "agent/core/gossip/voter_discovery.h"
#include "agent/core/inventory/reporter.h"
#include "agent/core/managers/holder.h"
#include "agent/core/managers/member.h"
#include "agent/core/node.h"
#include "agent/core/plan/cache.h"
#include "agent/core/storage/sought.h"
#include "proto/base/hash.h"

/* node_bmc.c */
struct node_bmc {
    Skein__BmcTurns *turns; /* the last that the leader has given to this host, or NULL */
    msec received_mono;
    bool is_used;     /* an observation has started their checks */
    msec assign_mono; /* on the leader: when it next gives out turns */
    int64_t round;    /* on the leader: the last round that it has begun */
};

struct node {
    const struct node_conf *conf;
    struct view *view;
    struct membership *membership;
    struct state *state;
    struct leader *duty;
    struct reporter *reporter;
    struct start_gate *gate;
    struct exec *exec;
    struct reserve *reserve;
    struct voter_wake *voter_wake;
    struct manual_moves *handmade;
    struct member *member; /* NULL: no manager is configured */
    struct holder *holder; /* NULL: this host does not hold its credentials */
    struct api *api;
    struct voter_discovery *electorate;
    struct fence *fence;
    struct detail_parts detail_parts;
    struct tally tally;
    struct plan_cache plans;
    uint64_t rng, next_token;

    char leader[HV_NAME_MAX]; /* "" when nobody is known to plan */
    msec leader_changed_mono; /* 0: never */
    char named[HV_NAME_MAX];  /* planner by hearsay, to be called at the end of the step */
    uint64_t term;            /* the newest heard of ... */
    msec term_heard;          /* ... mono: when a voter last spoke of it */
    char other[HV_NAME_MAX];  /* who plans by a voter's own word in an older term; "": none does */
    uint64_t other_term;
    uint64_t voters; /* number of the group of voters; 0: not told */

    uint64_t observing;                     /* token of the observation under way; 0: none */
    msec observe_at, summary_at, detail_at; /* mono: when the next is due */
    msec look_at;          /* mono: the next look at what this host does: is it important? */
    bool changed;          /* it may be: somebody should wake for that look */
    uint64_t hosts_index;  /* of the state whose host records the view has last followed */
    msec tidy_at;          /* mono: the next state_tidy() */
    uint64_t sequence;     /* of this host's summaries */
    struct news news;      /* what the others know of this host already */
    Skein__Sought *sought; /* what the planner has all hosts look for; NULL: nothing */
    bool to_seek, seeking; /* a new path waits for an observation; for the end of this one */
    uint64_t order_since;  /* the time of the last drain or maintenance order for this host */
    bool confirms_order;   /* the poll under way is the first since that order */
    struct node_bmc bmc;
    Skein__UnwantedCopies *unwanted_copies; /* owned; for the next observation; NULL: none */
    msec judge_copies_mono;                 /* when the leader next judges the kept copies */
    bool hypervisor_responds;
    bool hypervisor_busy; /* the last poll failed only because the first list of VMs is slow */
    bool poll_failed;     /* the last poll failed; false until the first poll ends */
    char hung_mount[HV_NAME_MAX]; /* "": all shared mounts respond */
    uint8_t bulletin[HASH_SIZE];  /* digest of the last that was learnt */
    unsigned day_generation;      /* of the policies, when the view received the last day */
    struct hv_clock clock;        /* of the hypervisors' world ... */
    struct hv_past past;          /* ... and before its speed was changed */
    msec clock_agreed;            /* wall: it was seen to go by that line last */
    msec led_since;               /* mono: a planner was first known; 0: none yet */
    bool away;                    /* it has left the mesh, to sleep */
    struct refusals refusals;     /* of what other hosts and people ask */
    struct skew skew;             /* of this host's clock against the planner's */
};

/* ---- node.c ---- */

size_t node_count_actions(const struct node *node); /* as the source or as the destination */
struct api_context node_api_context(const struct node *node, struct step *s);
struct fence_context node_fence_context(const struct node *node, struct step *s);

/* ---- node_frames.c ---- */

void node_frame_received(struct node *node, struct step *s, const char *from,
                         const Skein__Frame *frame);
/* The membership's callback for a gossiped summary. arg is the node. */
void node_news_arrived(void *arg, struct step *s, const Skein__HostSummary *summary, msec age);
void node_set_leader(struct node *node, struct step *s, uint64_t term, const char *leader);
void node_announce_leader(struct node *node, struct step *s, const char *to);

/* ---- node_manager.c: all of it does nothing where no manager is configured ---- */

void node_manager_asked(struct node *node, struct step *s, const char *from,
                        const Skein__Request *request);
void node_manager_reply(struct node *node, struct step *s, const char *from,
                        const Skein__Reply *reply);
void node_manager_tick(struct node *node, struct step *s);
msec node_manager_deadline(const struct node *node);

/* ---- node_own.c ---- */

/* An observation's answer came. */
void node_own_observed(struct node *node, struct step *s, const struct hv_result *result);
/* Observes, and tells the others and the planner, when that is due. */
void node_observe_and_tell(struct node *node, struct step *s);
void node_tell_at_once(struct node *node, struct step *s);
void node_send_capability(const struct node *node, struct step *s, const char *to);
void node_give_bmc_turns(struct node *node, struct step *s); /* does nothing unless it leads */
void node_take_bmc_turns(struct node *node, const struct step *s, const Skein__BmcTurns *turns);
/* Returns a new message for the next observation. Each turn is returned only once. */
Skein__BmcTurns *node_use_bmc_turns(struct node *node, const struct step *s);
/* Returns this round's turns, or NULL if the leader may be too old to give out any. */
const Skein__BmcTurns *node_get_current_bmc_turns(const struct node *node, const struct step *s);

void node_judge_kept_copies(struct node *node, struct step *s); /* does nothing unless it leads */
void node_take_unwanted_copies(struct node *node, const Skein__UnwantedCopies *unwanted);

/* What the planner says is sought; it is copied. */
void node_take_sought(struct node *node, const struct step *s, const Skein__Sought *sought);
/* The planner has learnt of these VMs: what is new of their paths is sought at once. */
void node_note_sought(struct node *node, struct step *s, const Skein__HostDetail *detail);
/* The newest summary of this host; without an answer of the hypervisor, one that says just that.
 * To be freed. */
Skein__HostSummary *node_own_summary(struct node *node, struct step *s);

#endif
