/* state.h - the replicated state machine: plans, permits, what people signed.
 * Deterministic: the same entries give the same state, and the same image to the byte, on every
 * voter; time comes from the entries. What an entry may not do is refused, and then changes nothing
 * but index and term. It is here that a planner is held to the rules: no permit without approval,
 * one live permit an action, no state that people alone may give. */
#ifndef SKEIN_AGENT_CORE_STATE_STATE_H
#define SKEIN_AGENT_CORE_STATE_STATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/core/base/step.h"
#include "agent/core/base/timer.h"
#include "agent/core/ha/ha.h"
#include "agent/core/orders/admin.h"
#include "agent/core/orders/gate.h"
#include "agent/core/orders/library.h"
#include "agent/core/orders/rulebook.h"
#include "agent/core/orders/settings.h"
#include "agent/core/orders/tokens.h"
#include "agent/core/plan/plan.h"
#include "agent/core/plan/shared_limits.h"
#include "agent/core/state/version.h"
#include "proto/base/err.h"
#include "proto/skein.pb-c.h"

#define STATE_ENDED_MAX 500           /* ended plans that are kept, ... */
#define STATE_ENDED_BYTES (16u << 20) /* ... within so many bytes of bodies */
#define STATE_USED_MAX 4096           /* envelopes that are remembered until they expire */
#define STATE_ALERTS_MAX ROUTINE_ALERTS_MAX
#define STATE_ALERT_LABELS_MAX 32
#define STATE_PERMIT_MAX_MS (5 * 60000) /* no permit lives longer */

#define STATE_OPEN_MAX (ROUTINE_PLANS_MAX + RESERVED_PLANS)
#define STATE_TOLD_KEYS_MAX (ROUTINE_NOTICES_MAX + RESERVED_NOTICES)

struct state;

enum state_change_kind {
    STATE_PLAN_NEW,
    STATE_PLAN_CHANGED,
    STATE_APPROVAL, /* approve, reject, cancel, or a standing order; the plan's state may have
                       changed with it */
    STATE_PERMIT,
    STATE_REPORT,
    STATE_COMMAND,   /* a request for a move came or was closed */
    STATE_MANUAL,    /* a migration outside Skein, or the deletion of kept copies, was recorded */
    STATE_ADMIN,     /* a person ordered something of hosts, VMs or the whole */
    STATE_ORDER,     /* a standing order was given or taken back: verb, about */
    STATE_HEAD,      /* of a host's audit log */
    STATE_POLICY,    /* a policy came or changed its stage: about; policy, unless from a file */
    STATE_RULE,      /* a person gave a rule or took one back: about, its name; rule */
    STATE_SETTINGS,  /* a user changed cluster settings: about, their keys */
    STATE_TOKEN,     /* a token was given, taken back or used: about, its host; token; digest */
    STATE_VOTERS,    /* the group of voters has ended: state_next_group */
    STATE_ROOTS,     /* roots, revocations or roster: about */
    STATE_TOLD,      /* a receiver of notices has taken a message */
    STATE_ALARM,     /* an acknowledgement has changed; stage: the audit event; about; reason */
    STATE_ALERTS,    /* alerts came or were resolved; repeated: none is new */
    STATE_ROLL,      /* a person said something of the roll: roll */
    STATE_ROLL_STEP, /* about: hosts; stage */
    STATE_SHUTDOWN,  /* about: the host that shuts down, or is back */
    STATE_INVENTORY, /* a host's statement was applied: about, the host */
    STATE_LOST,      /* losses were opened: about, the hosts */
    STATE_HA,        /* a signed command: ha, about, reason */
    STATE_FENCE, /* stage: the audit event; who: the fencer; about; digest: the device; reason */

    STATE_RESERVATIONS, /* placement reservations were added or have ended */
    STATE_HOSTS,        /* host records have changed */
    STATE_STOPPED_VMS,  /* the leader has released VMs */
    STATE_NIGHT,        /* the leader has recorded a night without standby */
    STATE_POLICY_FACTS, /* the hooks or the memory of a policy version were recorded */
    STATE_CLUSTER, /* a cluster command; sets `stage` (audit event or NULL), `about`, `reason` */
    STATE_VERSION, /* about: the cluster version; repeated: it has not risen */
    STATE_REFUSED,
};

/* What the last state_apply did. */
struct state_change {
    enum state_change_kind kind;
    uint64_t index, term;
    msec at;
    bool with_ha_rules;              /* see ha/failures.h */
    bool with_disks;                 /* see ha/writers.h */
    bool with_claims;                /* see exclusion.h */
    bool with_reserves;              /* see plan/shared_limits.h */
    char plan[PLAN_ID_SIZE];         /* "" where none is concerned */
    char action[PLAN_ACTION_ID_MAX]; /* PERMIT, REPORT */
    bool repeated;                   /* REPORT: it was known already; nothing changed */
    Skein__PlanState from, to;       /* equal where the plan's state stays */
    bool command;                    /* a person's: APPROVAL, COMMAND, ADMIN, REFUSED */
    enum gate_verb verb;             /* APPROVAL */
    bool one_person;                 /* APPROVAL: by who asked for the plan, as the roster allows */
    bool is_forced;                  /* ADMIN, HA: the user has overridden the leader's checks */
    enum admin_verb admin;           /* ADMIN */
    enum library_verb policy;        /* POLICY with command */
    enum rulebook_verb rule;         /* RULE */
    enum tokens_verb token;          /* TOKEN */
    enum ha_verb ha;                 /* HA */
    enum roll_verb roll;             /* ROLL */
    const char *stage;               /* ROLL_STEP: static; NULL: the roll stopped */
    char about[512];                 /* ADMIN: hosts, the VM, or until when; POLICY: its name ... */
    char digest[HASH_HEX_SIZE];      /* ... and the version */
    char reason[COMMAND_REASON_MAX]; /* ADMIN */
    char who[128];                   /* ... the person */
    char request[HASH_HEX_SIZE];     /* COMMAND, PLAN_NEW of class user: its nonce */
    struct err err;                  /* REFUSED */
};

/* Borrows conf (trust, cluster_uuid). */
struct state *state_new(const struct node_conf *conf);
void state_free(struct state *st);
DEFINE_CLEANUP(struct state, state_free)

/* Returns false on a host that is not a voter, where only its own orders are kept up to date. */
bool state_has_whole_log(const struct state *st);

/* 0, or negative: refused, err says why. term is the one that the entry was committed in. */
int state_apply(struct state *st, const Skein__Entry *entry, uint64_t index, uint64_t term,
                struct err *err);

/* Like timer_period(), at the speed that the log records, so that all voters agree. */
msec state_timer(const struct state *st, msec duration);
const struct state_change *state_last(const struct state *st); /* of the last state_apply */

/* The whole state; free with skein__state_image__free_unpacked(image, NULL). */
Skein__StateImage *state_image(const struct state *st);
/* Replaces everything; on failure nothing changes. */
int state_restore(struct state *st, const Skein__StateImage *image, struct err *err);

/* Plans are borrowed until the next state_apply or state_restore. NULL: none, or not unique. */
struct plan *state_plan(const struct state *st, const char *id_or_unique_prefix);
/* Returns the plans, oldest first. If st is NULL, there are no plans. */
size_t state_plans(const struct state *st, struct plan *const **ret);
/* The bounds of the same list. Neither is NULL. */
struct plan *const *state_plans_begin(const struct state *st);
struct plan *const *state_plans_end(const struct state *st);
/* These loops declare `struct plan *p`. The body must not add or remove plans. */
#define FOR_EACH_PLAN(p, st)                                                                       \
    for (struct plan * p, *const *p##_at_ = state_plans_begin(st);                                 \
         p##_at_ != state_plans_end(st) && (p = *p##_at_++) != NULL;)
#define FOR_EACH_PLAN_NEWEST_FIRST(p, st)                                                          \
    for (struct plan * p, *const *p##_at_ = state_plans_end(st);                                   \
         p##_at_ != state_plans_begin(st) && (p = *--p##_at_) != NULL;)

/* A position among the actions of all running plans. Start with {0}. */
struct running_cursor {
    const struct plan *plan;
    const struct plan_item *item;
    size_t plan_index, next_item;
};

/* Advances to the next action. Returns false after the last one. */
bool state_next_running_item(const struct state *st, struct running_cursor *at);
/* A permit that is the newest of its action, or NULL; and the term it was committed in. */
const Skein__Permit *state_permit(const struct state *st, const char *permit_id,
                                  uint64_t *ret_term_committed);
/* May an action be started under this permit at wall? What a voter answers to ConfirmPermit: the
 * permit is the newest of its action, unchanged, of the present term and not expired; the plan is
 * ONGOING, its gate open, the action not ended. 0, or why not. */
int state_confirm(const struct state *st, const Skein__Permit *permit, msec wall, struct err *err);

/* The VM inventory, holders and losses; never NULL, and empty on an agent that does not vote. */
const struct ha *state_ha(const struct state *st);
void state_tidy(struct state *st); /* saves memory and changes no content; see ha_tidy() */

/* The policies and their stages; never NULL. */
const struct library *state_library(const struct state *st);
/* The rules that people gave; never NULL. */
const struct rulebook *state_rulebook(const struct state *st);
/* The cluster settings; never NULL. Only current on a voter; see node_conf for other hosts. */
const struct settings *state_settings(const struct state *st);
/* The tokens by which hosts may join; never NULL. */
const struct tokens *state_tokens(const struct state *st);
/* What people have ordered of hosts, VMs and the whole; never NULL. */
const struct admin *state_admin(const struct state *st);
/* On an agent that does not vote: what the planner tells it of these orders; as admin_learn. */
void state_learn(struct state *st, const Skein__Bulletin *bulletin, msec wall);

/* People's requests, oldest first; open ones have neither plan nor message. */
size_t state_requests(const struct state *st, Skein__RequestRecord *const **ret);
const Skein__RequestRecord *state_request(const struct state *st, const char *nonce);
bool state_request_open(const Skein__RequestRecord *r); /* it has neither a plan nor a refusal */
/* Returns true if the signed request names a group of VMs and covers all the plan's migrations. */
bool state_plan_matches_vm_group_request(const struct state *st, const Skein__RequestRecord *r,
                                         const struct plan_body *body, msec wall);

/* Standing orders in force (some may have expired), oldest first; key is the order's digest. */
size_t state_orders(const struct state *st, Skein__Vote *const **ret);
int state_read_order(const Skein__Vote *v, struct order *ret, struct err *err);
/* Returns how many actions count against the hourly limit of the order with this digest. */
unsigned state_count_order_actions(const struct state *st, const char *digest, msec at);
/* One that would approve this waiting plan at wall, its budget included; NULL, and why not. */
const Skein__Vote *state_order_for(const struct state *st, const struct plan *p, msec wall,
                                   struct err *err);

/* The newest roll, or NULL; and where there is one, what was signed of it. */
const Skein__Roll *state_roll(const struct state *st);
const struct roll_terms *state_roll_terms(const struct state *st);
/* Returns true if an update's script may have begun on the host, and nobody has seen its end. */
bool state_roll_script_may_run(const struct state *st, const char *host);
/* May a host's drain or program begin at wall? ERR_UNAVAILABLE passes with time. */
int state_roll_goes(const struct state *st, msec wall, struct err *err);

/* By what the voters judge what people signed; NULL: nothing is agreed on yet. */
const struct trust_roots *state_roots(const struct state *st);
/* Checks that the voters would accept these documents at wall, and that they drop no change of the
 * agreed ones. Sets their numbers. `ancestors` is as for trust.check_successor. */
int state_check_roots(const struct state *st, struct trust_roots *roots, const json_t *ancestors,
                      msec wall, struct err *err);
/* By what commands are judged when they are applied. */
int state_trust(const struct state *st, const struct trust **ret, struct err *err);
Skein__Roots *state_roots_message(const struct trust_roots *roots); /* new */

/* A host's record (hosts.h), or NULL; and all records, sorted by host. */
const Skein__HostPower *state_power(const struct state *st, const char *host);
size_t state_powers(const struct state *st, Skein__HostPower *const **ret);
/* Returns what the leader has recorded about the last night, or NULL. */
const Skein__NightRecord *state_night(const struct state *st);
/* Returns an open plan that has yet to wake the host, preferably a running plan, or NULL. */
const struct plan *state_find_wake_plan(const struct state *st, const char *host);

/* The newest signed heads of the hosts' audit logs, sorted by host. */
size_t state_heads(const struct state *st, Skein__AuditHead *const **ret);

/* What a receiver of notices knows; NULL: nothing. */
const Skein__Told *state_told(const struct state *st, const char *receiver);

/* The reservations of placements, oldest first; some may have expired. */
size_t state_reservations(const struct state *st, Skein__Reservation *const **ret);

/* The alerts that were heard of, oldest first; and does one still count at wall? */
size_t state_alerts(const struct state *st, Skein__Alert *const **ret);
bool state_alert_fires(const Skein__Alert *alert, msec wall);
/* Does a standing order let this person's alerts about host reach policy? NULL: any host, any
 * policy. */
bool state_admits_alerts(const struct state *st, const char *person, const char *host,
                         const char *policy, msec wall);

/* The gate of a plan in the state, by the votes verified when they were applied; as gate_judge. */
int state_gate(const struct state *st, const struct plan *p, msec wall, struct gate_verdict *ret,
               struct err *err);
/* What is known of a plan's VMs for the rules, and of who ordered what it does. */
struct gate_facts state_gate_facts(const struct state *st, const struct plan *p);
/* May its moves begin, by the gate rules' windows and notices: ERR_UNAVAILABLE passes with time. */
int state_gate_when(const struct state *st, const struct plan *p, msec wall, struct err *err);
/* May this action begin, by the rules' canaries: ERR_UNAVAILABLE passes, ERR_CANCELLED does not. */
int state_gate_canary(const struct state *st, const struct plan *p, const struct plan_item *i,
                      msec wall, struct err *err);
/* The rules that the voters judge by; NULL: none. */
const struct gate_rules *state_gates(const struct state *st);

/* The group of voters that was named, the last that was applied in the present one; or NULL. */
const struct voter_group *state_next_group(const struct state *st);
/* The voters of the configuration are others now. */
void state_voters_changed(struct state *st);

uint64_t state_index(const struct state *st);
uint64_t state_term(const struct state *st);

#endif
