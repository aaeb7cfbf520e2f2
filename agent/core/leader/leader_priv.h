/* leader_priv.h - the leader's parts, and the state of its duties that need no plan. */
#ifndef SKEIN_AGENT_CORE_LEADER_LEADER_PRIV_H
#define SKEIN_AGENT_CORE_LEADER_LEADER_PRIV_H

#include "agent/core/leader/leader.h"
#include "agent/core/progress/progress.h"

/* Between two looks at newer files; one that finds none costs nothing. */
#define LEADER_ROOTS_MS 500
#define LEADER_EXPLAIN_MS 1000 /* between two makings of the idle reason when nothing happens */

struct leader_told { /* what an agent that does not vote was told of people's orders */
    char *host;      /* owned */
    msec at;         /* mono; 0: never */
    uint64_t index;  /* of the state, when its bulletin was last compared */
    uint8_t hash[HASH_SIZE];
    msec settings_sent, settings_at;    /* which version of the settings, and when (mono) */
    struct settings_transfer *transfer; /* owned; NULL: none is under way or has just ended */
};

/* What this planner knows of the present stage of one host of the roll. */
struct roll_watch {
    uint64_t since_ms; /* the stage's, in the state */
    msec began, heard; /* mono: its time counts from there; its last answer, or 0 */
    msec well_since;   /* mono: all answers since were yes */
    msec probed_since; /* mono: the round of probes before its script begins */
    Skein__RollAnswer answer;
    char message[ERR_MSG_MAX];
    bool must_stay_up; /* the message names a duty of the drained host, and no routine step */
};

struct leader_roll {
    char id[ROLL_ID_SIZE];
    struct roll_watch *hosts; /* as the roll has them; owned */
    msec look_at, wave_at;    /* mono: not before */
    uint64_t token;           /* identifies the pending request to choose the next hosts; 0: none */
    msec stuck_since;         /* mono: no host can be next; 0: not so */
    char waits[400];          /* why none is */
    bool seeks_other_host;    /* the planner has chosen a host that must stay up */
};

struct leader {
    const struct node_conf *conf;
    struct term *term;
    struct planning *planning;
    struct needs *needs;
    struct driver *driver;

    msec upgrade_at;  /* mono: when the versions of the hosts are compared again */
    msec roots_at;    /* mono: when roots are looked at again */
    msec bulletin_at; /* mono */
    size_t
        bulletin_next; /* the host in the view at which the current round of bulletins continues */
    struct leader_told *told; /* sorted by host */
    size_t n_told, cap_told;
    char idle[512];
    msec leader_lost;   /* monotonic time at which a leader was last known; 0: never */
    msec outage_ended;  /* monotonic time at which the last long period without a leader ended */
    msec records_at;    /* mono: when the host records are compared with the reports again */
    msec voters_at;     /* mono: when it is looked again who should vote */
    msec yield_at;      /* mono: not before it is another one asked to plan */
    msec yield_vote_at; /* mono: the same for leader_yield_vote() */
    msec voters_probed_since; /* mono: the round of probes for a change of the voters, or 0 */
    char sleeping_voter[HV_NAME_MAX]; /* as of the last look at the voters; "": none */
    msec shutdowns_at;                /* mono: when hosts' word of them is looked at again */
    struct leader_roll roll;

    struct {
        uint64_t index;            /* log index of the cluster shutdown or start */
        msec look_at, progress_at; /* mono */
        msec started_at;           /* mono: when a VM last started, or an awaited host returned */
        size_t n_left;             /* the VMs that have yet to start */
        size_t n_awaited;          /* the VMs whose hosts are awaited */
        msec down_since; /* mono: when this leader first saw the shutdown; 0: there is none */
        struct progress progress; /* as of the last look */
    } cluster_power;

    json_t *vm_hosts;     /* owned; the host of each running VM, by UUID (leader/origins.c) */
    msec manual_moves_at; /* mono: the next search for migrations outside Skein */
    json_t *next_losses;  /* owned; {host: monotonic time before which no new loss is opened} */
    struct leader_protection *protection; /* the HA restart check; NULL before its first run */
    json_t *rule_states;                  /* owned, or NULL; see planner/check/rule_states.h */
    msec rules_at; /* monotonic time of the next check of the placement rules */
    uint64_t rules_job;
};

/* ---- leader/rule_watch.c ---- */

void leader_update_rule_states(struct leader *d, struct step *s, const struct view *view,
                               const struct state *state);

/* ---- leader/idle.c ---- */

/* Makes the idle reason: at once when something was agreed on, evaluated or elected; what only time
 * changes, every second. */
void leader_explain(struct leader *d, const struct step *s, const struct view *view,
                    const struct state *state);

/* ---- leader/origins.c ---- */

/* Records the migrations that hosts have seen happen outside Skein, and the kept copies that they
 * have deleted. */
void leader_record_unplanned(struct leader *d, struct step *s, const struct view *view,
                             const struct state *state);

/* ---- leader/inventory.c ---- */

void leader_inventory_committed(struct step *s, const struct state *state, const struct proposal *p,
                                const struct err *err);
/* Tracks periods without a leader. Call this before d->term->leader changes. */
void leader_track_quorum_loss(struct leader *d, const struct step *s, const char *leader);
void leader_open_losses(struct leader *d, struct step *s, const struct view *view,
                        const struct state *state);
void leader_inventory_audit(struct step *s, const struct state *state,
                            const struct state_change *change);

/* ---- leader/protection.c ---- */

void leader_update_ha_restart_forecast(struct leader *d, struct step *s, const struct view *view,
                                       const struct state *state);
void leader_free_ha_restart_forecast(struct leader *d);

/* ---- leader/tell.c ---- */

void leader_tell_others(struct leader *d, struct step *s, const struct view *view,
                        const struct state *state);
void leader_told_clear(struct leader *d);

/* ---- leader/roll.c, leader/cluster_power.c ---- */

void leader_roll(struct leader *d, struct step *s, const struct view *view,
                 const struct state *state);
void leader_roll_clear(struct leader *d);
void leader_advance_cluster_shutdown_or_start(struct leader *d, struct step *s,
                                              const struct view *view, const struct state *state);

/* ---- leader/yield.c ---- */

struct voters_host;

/* Sets should_not_lead for each voter that would have a reason to hand over. */
void leader_mark_unfit_leaders(const struct leader *d, const struct step *s,
                               const struct view *view, const struct state *state,
                               struct voters_host *hosts, size_t n);

/* Hands over to this voter, so that the leader's own vote can move. Does nothing if `to` is NULL.
 */
void leader_yield_vote(struct leader *d, struct step *s, const char *to);

/* Where people empty this host another voter plans, if there is one that they do not empty. */
void leader_yield(struct leader *d, struct step *s, const struct view *view,
                  const struct state *state);

/* ---- leader/voters.c ---- */

/* Proposes another group of voters, where there should be one. */
void leader_voters(struct leader *d, struct step *s, const struct view *view,
                   const struct state *state);

#endif
