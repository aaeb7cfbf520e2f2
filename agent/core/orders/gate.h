/* gate.h - may this plan be acted on? Asked by the voters, the source and the destination, each
 * with its own trust and its own clock. Pure.
 *
 * Every plan needs a standing order that covers it, or one approver (role approver or admin) who
 * neither asked for it nor ordered the drain or restoration that it serves, unless the roster says
 * that one person suffices; gate rules that match
 * it (proto/gates.h, signed by admins in the roster) demand more. One rejection by an approver or
 * admin vetoes; a cancel by an operator, approver or admin ends it. A plan of class "user", which
 * overrides holds, also needs the signed request (operator or admin) of exactly its move, whose
 * signer is its author: no planner can invent one. A plan of class "rollback" needs the signed
 * request (operator or admin) that names every one of its moves; it is open by a fresh approval, or
 * by one of the plan rolled back that said that this is included. A plan of class "drill" does
 * nothing but put one host on standby and wake it, and needs the signed request (operator or admin)
 * that names it. A signed spread requests a plan of class "user" with any of the moves that it
 * names. */
#ifndef SKEIN_AGENT_CORE_ORDERS_GATE_H
#define SKEIN_AGENT_CORE_ORDERS_GATE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/core/base/trust.h"
#include "agent/core/orders/admin.h"
#include "agent/core/orders/command.h"
#include "agent/core/orders/later_plans.h"
#include "agent/core/orders/order.h"
#include "agent/core/plan/plan.h"
#include "proto/base/err.h"
#include "proto/base/hash.h"
#include "proto/base/units.h"
#include "proto/gates.h"
#include "proto/skein.pb-c.h"

#define GATE_ENVELOPE_MAX COMMAND_POLICY_MAX
#define GATE_VOTES_MAX 16 /* envelopes a plan may carry */
#define GATE_REASON_MAX COMMAND_REASON_MAX
#define GATE_PARAMETERS_MAX 512

const char *gate_verb_name(enum gate_verb v); /* "approve" */
bool gate_verb_is_wake_standby_or_wake_test(
    enum gate_verb v);                     /* true for drill, wake and standby */
bool gate_asks_for_plan(enum gate_verb v); /* a request, not a word about a plan that there is */

#define GATE_GROUP_MAX 31 /* maximum number of additional VMs in one migration request */

/* A verified command about a plan, or a request for a move. */
struct gate_vote {
    enum gate_verb verb;
    char person[128], key[HASH_HEX_SIZE], nonce[HASH_HEX_SIZE];
    char envelope_digest[HASH_HEX_SIZE];
    unsigned roles;
    msec issued_at, expires_at;
    char plan[PLAN_ID_SIZE], digest[HASH_HEX_SIZE]; /* all but migrate */
    bool rollback;                                  /* approve: putting things back included */
    char vm[256], uuid[UUID_SIZE], to[256];         /* migrate; drill: to, the host */
    char parameters[GATE_PARAMETERS_MAX];           /* migrate: how, as JSON; "": as is best */
    char with[GATE_GROUP_MAX][UUID_SIZE]; /* migrate: other VMs that move to the same host */
    size_t n_with;
    msec run_for;                 /* start: how long policies leave the VM running; 0: not given */
    bool privileged;              /* the VM gets host access, so several admins may have to sign */
    char reason[GATE_REASON_MAX]; /* may be empty */
    char ticket[GATES_TICKET_MAX + 1]; /* approve; may be empty */
    struct later_plans later_plans;    /* approve */
    struct order order;                /* order; order-remove: its id is in digest */
};

/* Returns true if the plan migrates the requested VM and no VM outside the request. Each VM must
 * migrate once, to the requested host and with the requested parameters. */
bool gate_plan_matches_migration_request(const struct gate_vote *request,
                                         const struct plan_body *body);

/* Reads a command that was verified: known type, all fields well formed, a role that may give it.
 */
int gate_command(const struct trust_command *c, struct gate_vote *ret, struct err *err);
/* Verifies one envelope as of wall and reads its command: known type, all fields well formed, a
 * role that may give it. ERR_DENIED for the role, trust's errors for the rest. */
int gate_read(const struct trust *trust, const char *cluster_uuid, const uint8_t *envelope,
              size_t len, msec wall, struct gate_vote *ret, struct err *err);

/* How the VM of a request is to be moved, by its parameters, which were checked when they came in;
 * all 0 where nothing is said (NULL, ""). */
void gate_how(const char *parameters, struct migration_choice *ret);
/* Is that how? Who said it is the author of nothing else. */
bool gate_same_how(const char *parameters, const struct migration_choice *how);

struct gate_verdict {
    bool open; /* it may be acted on */
    bool rejected, cancelled, rollback;
    unsigned approvals, needed; /* distinct people who count; of the rule that asks most */
    char author[128];           /* class user: who asked; else "" */
    char approvers[256];        /* "anna, bert", cut if longer */
    char order[HASH_HEX_SIZE];  /* of the standing order that approves it; "": people do */
    char order_name[65];
    unsigned order_moves_per_hour;
    msec open_until;    /* open: when the approvals that count have expired */
    bool one_person;    /* who asked for it approved it, as the roster allows */
    bool has_threshold; /* enough admins for the roster have requested or approved the plan */
};

/* Precedes a name in gate_facts.rules if the plan has the rule's tags, and reaches its min_actions
 * together with the VMs that other plans claim. */
#define GATE_BY_SIZE "size:"

/* What gate rules ask about VMs and hosts, which a body does not say. */
struct gate_facts {
    const Skein__VmDetail *vm;         /* whoever acts: its move's VM as it is; NULL: not known */
    const Skein__HostCapability *host; /* whoever acts: itself; each of the two hosts judges by its
                                        * own tags. NULL: nobody acts */
    char *const *rules;                /* voters: names of the rules that tags bring in */
    size_t n_rules;
    /* What people ordered of hosts, as far as it is known here: who ordered what a plan does does
     * not approve it, nor count as an approver of what he has rolled back. NULL: not looked at. */
    const struct admin *orders;
    /* Does whoever else judges this plan know of rosters for which one person suffices? */
    bool one_person;
};

/* May who asked for a plan approve it? rules and facts may be NULL. */
bool gate_one_person(const struct gate_rules *rules, const struct gate_facts *facts);

/* Did this person order, of hosts, what the plan does? */
bool gate_ordered_by(const struct gate_vote *v, const struct gate_facts *facts,
                     const struct plan_body *body);

/* Does this rule concern the plan? facts may be NULL. A rule for tags concerns it where the VM
 * known has them, or where it is named. */
bool gate_rule_concerns(const struct gate_rule *rule, const struct plan_body *body,
                        const struct gate_facts *facts);

/* The rules over votes already verified; those expired at wall or about another plan do not count.
 * 0 when open; else ERR_DENIED with the reason in one line. ret is filled either way. rules and
 * facts may be NULL. */
int gate_judge(const struct gate_rules *rules, const struct gate_facts *facts,
               const struct plan_body *body, const struct gate_vote *votes, size_t n, msec wall,
               struct gate_verdict *ret, struct err *err);

/* Returns true if the plan does only what a "drill", "wake" or "standby" command requests. */
bool gate_plan_matches_power_command(const char *verb, const struct plan_body *body,
                                     const char *host);
const char *
gate_plan_class_for_power_command(const char *verb); /* the plan class for a power command */

/* May moves of this plan begin at wall, by the rules' windows? begun: the plan has (whoever acts
 * cannot tell, and says yes). 0, or ERR_UNAVAILABLE, which passes with time. */
int gate_when(const struct gate_rules *rules, const struct gate_facts *facts,
              const struct plan_body *body, bool begun, msec wall, struct err *err);

/* Returns the first time after `from` at which all rules' windows are open, or else `from`. */
msec gate_find_next_window(const struct gate_rule *const *rules, size_t n, msec from);

/* Checks that one of the envelopes is a signed rollback or spread, as `verb` says, that names every
 * move of the body. */
int gate_request_names_moves(const struct trust *trust, const char *cluster_uuid,
                             enum gate_verb verb, const struct plan_body *body,
                             const ProtobufCBinaryData *approvals, size_t n, msec wall,
                             struct err *err);

/* Everything from bytes: recomputes the digest from the body, verifies each envelope, judges by
 * trust's rules. What does not verify does not count; err then says why the first such one did not.
 * 0 when open. */
int gate_check(const struct trust *trust, const char *cluster_uuid, const uint8_t *body,
               size_t body_len, const ProtobufCBinaryData *approvals, size_t n,
               const struct gate_facts *facts, msec wall, char ret_digest[HASH_HEX_SIZE],
               struct gate_verdict *ret, struct err *err);
/* The same, for a body that is already parsed. */
int gate_check_parsed(const struct trust *trust, const char *cluster_uuid,
                      const struct plan_body *b, const ProtobufCBinaryData *approvals, size_t n,
                      const struct gate_facts *facts, msec wall, struct gate_verdict *ret,
                      struct err *err);

#endif
