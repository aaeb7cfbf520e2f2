/* term.h - what every part of the leader needs to know about the current Raft term: the role, the
 * proposed entries, and how current the hosts' reports are. Pure. */
#ifndef SKEIN_AGENT_CORE_TERM_TERM_H
#define SKEIN_AGENT_CORE_TERM_TERM_H

#include "agent/core/base/step.h"
#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"
#include "agent/core/term/jobs.h"
#include "agent/core/term/limits.h"
#include "agent/core/term/probes.h"
#include "proto/canon.h"
#include "proto/codec.h"

/* What was handed to the replicated log, or refused a moment ago: its subject ("PLAN",
 * "PLAN/ACTION", "policy NAME", "request NONCE") is left alone until it is answered. */
struct proposal {
    uint64_t token; /* 0: answered with a refusal */
    char key[LEADER_KEY_SIZE];
    msec until;                             /* mono */
    char reply_host[HV_NAME_MAX];           /* "" or whose report it is ... */
    uint64_t reply_id;                      /* ... and the request's id */
    char request[HASH_HEX_SIZE];            /* a plan for this request */
    char out[HV_NAME_MAX], in[HV_NAME_MAX]; /* a permit: between these hosts */
    char starts_on[HV_NAME_MAX];            /* a permit: a VM starts on this host */
    bool statement;                         /* the proposal is a statement of reply_host */
    bool permit;                            /* the proposal is a permit of any kind */
    bool stores_plan;                       /* the proposal is a new plan ... */
    enum work_kind kind;                    /* ... of this kind */
};

struct leader_absence { /* of a voter */
    char host[HV_NAME_MAX];
    msec since; /* mono */
};

struct term {
    const struct node_conf *conf;
    uint64_t number;
    bool leads;
    char leader[HV_NAME_MAX];
    msec began; /* mono: leads since then */
    /* mono: only urgent actions get a permit until then, unless this voter group has been replaced
     */
    msec permits_held_until;
    uint64_t permits_held_for_group;
    struct jobs jobs;
    struct probes probes;
    struct proposal *proposals;
    size_t n_proposals, cap_proposals;
    struct leader_absence absences[GROUP_VOTERS_MAX];
    size_t n_absences;
    bool voter_change_waits; /* for the voter in standby to wake */
    msec explain_at;         /* mono: when the idle reason is renewed */
};

/* Builds a temporary log entry of this kind, valid until the end of the enclosing block. */
#define LEADER_ENTRY(kind, member, content)                                                        \
    (&(Skein__Entry){PROTOBUF_C_MESSAGE_INIT(&skein__entry__descriptor),                           \
                     .kind_case = SKEIN__ENTRY__KIND_##kind, .member = (content)})

/* ---- freshness.c ---- */

/* Is it known what time it is where the hypervisors live? Until then nothing is planned. */
bool term_time_known(const struct term *term, const struct step *s);
/* Is that less than this time of the hypervisors' world ago, or so little real time that not all
 * hosts have told what came of it? wall is what an agent's clock said. */
bool term_is_recent(const struct step *s, msec wall, msec world_time);
/* Returns true if the action was permitted, and its end is recent in that sense. */
bool term_has_just_acted(const struct step *s, const struct plan_item *item, msec world_time);
/* Returns false during a new leader's short wait for the first reports of the reachable hosts. */
bool term_knows_fleet(const struct term *term, const struct step *s, const struct view *view);
/* Also waits for the hosts that only their records name. After that, the leader plans with the
 * hosts that it knows, however many others are silent. */
int term_check_can_plan(const struct term *term, const struct step *s, const struct view *view,
                        const struct state *state, struct err *err);
/* These return true while the hosts' reports may not show the action's result yet. */
bool term_has_just_succeeded(const struct step *s, const struct plan_item *item);
bool term_has_just_migrated(const struct step *s, const struct plan_item *item);
/* Returns a migration that has just ended and whose VM no host reports yet, or NULL. A snapshot
 * would omit that VM, and its capacity would appear free. */
const struct plan_move *term_find_unreported_migration(const struct step *s,
                                                       const struct view *view,
                                                       const struct state *state);

/* ---- proposals.c ---- */

/* Is there a proposal about this, not yet answered or just refused? */
bool term_is_busy(const struct term *term, const char *key);
/* Returns true while many of the leader's proposals are unanswered. */
bool term_has_proposal_backlog(const struct term *term);
/* Returns false if routine work has to wait, so that Raft's queue keeps room for urgent work. */
bool term_has_room_for_routine_entry(const struct term *term);
/* Proposes; borrowed until the next call. */
struct proposal *term_propose(struct term *term, struct step *s, const char *key,
                              Skein__Entry *entry);
void term_forget_old_proposals(struct term *term, const struct step *s);
/* Text for an entry: without control characters, short, cut between characters. To be freed. */
char *term_clean_text(const char *text);
void term_action_key(char key[LEADER_KEY_SIZE], const char *plan, const char *action);
void term_change_plan(struct term *term, struct step *s, const struct plan *p, Skein__PlanState to,
                      const char *reason);

#endif
