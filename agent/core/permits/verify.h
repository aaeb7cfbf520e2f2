/* verify.h - what source and destination both check of a request to act, before anything else.
 * Pure. Each calls it with its own trust, clock and name; nobody's check stands for another's. */
#ifndef SKEIN_AGENT_CORE_PERMITS_VERIFY_H
#define SKEIN_AGENT_CORE_PERMITS_VERIFY_H

#include "agent/core/base/step.h"
#include "agent/core/fleet/view.h"
#include "agent/core/orders/gate.h"
#include "agent/core/orders/settings.h"
#include "agent/core/plan/plan.h"
#include "agent/core/state/state.h"

/* The cause of a refusal if the permit came with a revoked standing order. A new order may have
 * taken the plan over since, so the leader tries again with the plan's current approvals. */
#define VERIFY_ORDER_REVOKED "order-revoked"

/* What this host knows by itself. */
struct verify_facts {
    /* The move's VM, as its host describes it. If this is NULL, the caller must not act on an
     * existing VM, because its holds are not checked. */
    const Skein__VmDetail *vm;
    const struct admin *orders;
    const Skein__HostCapability *host; /* whose tags gate rules go by; NULL: this host's */
    /* Skips the check of the permit's age. skein-hostd sets this, because permits are unsigned. */
    bool signatures_only;
};

/* Verified: the gate is open for exactly this body and this VM, the permit names one of its actions
 * with its hosts and is of now, the gate rules' windows are open, and the VM is not held where it
 * is. *ret_body is new; *ret_move is within it. Errors: INVALID, DENIED, EXPIRED, UNSUPPORTED and
 * what trust says. ret_verdict is filled in where the gate was asked (NULL allowed). Whether voters
 * committed the permit is not asked here: confirm.h. */
int verify_action(const struct step *s, const ProtobufCBinaryData *body,
                  const ProtobufCBinaryData *approvals, size_t n_approvals,
                  const Skein__Permit *permit, const struct verify_facts *known,
                  struct gate_verdict *ret_verdict, struct plan_body **ret_body,
                  const struct plan_move **ret_move, struct err *err);

/* The part of verify_action() that needs no cluster state, which omits holds and storage rules.
 * skein-hostd repeats it. */
int verify_signed_action(const struct step *s, const ProtobufCBinaryData *body,
                         const ProtobufCBinaryData *approvals, size_t n_approvals,
                         const Skein__Permit *permit, const struct verify_facts *known,
                         struct gate_verdict *ret_verdict, struct plan_body **ret_body,
                         const struct plan_move **ret_move, struct err *err);

/* Adds the approval rules that apply through signed tags; names holds their borrowed names. An
 * unknown VM may have any tag. */
void verify_add_tagged_rules(const struct step *s, struct gate_facts *facts, bool is_vm_unknown,
                             char *names[GATES_MAX]);

/* Returns true if a request to this host may omit the plan's body (plan/cache.h). */
bool verify_can_omit_body(const struct view *view, const char *host,
                          const ProtobufCBinaryData *body);

/* A host lets a policy shut down or start a VM only if the VM's tag TAG_POWER_POLICY names that
 * policy. The voters do not know a VM's metadata, so this check on the VM's host is the one that
 * limits a faulty leader. Returns 0 for any other kind of action. settings and vm may be NULL. */
int power_policy_check(const struct settings *settings, const struct plan_body *body,
                       const struct plan_move *move, const Skein__VmDetail *vm, struct err *err);

/* Returns ERR_DENIED if storage.local forbids the disk copy of the move, or if this host is the
 * destination and storage.unlocked forbids the move. The source checks the locks in its pre-check,
 * from the VM's current definition. orders and vm may be NULL. */
int storage_check_settings_allow_migration(const struct step *s, const struct admin *orders,
                                           const struct plan_body *body,
                                           const struct plan_move *move, const Skein__VmDetail *vm,
                                           struct err *err);

/* Do the operators' orders, as this host knows them, allow the move? Only a voter that has seen the
 * permit refuses for good. Any other host may be behind, and answers ERR_UNAVAILABLE. */
int verify_orders(const struct step *s, const struct state *state, const struct plan_body *body,
                  const struct plan_move *move, const Skein__Permit *permit, struct err *err);

/* The latest monotonic moment to start under a permit that is valid now: a wall clock that is set
 * back meanwhile cannot prolong it. */
msec verify_start_by(const struct step *s, const Skein__Permit *permit);
/* Like verify_start_by(), but uses the permit's duration if the action ignores wall clocks. */
msec verify_get_start_deadline(const struct step *s, const struct plan_body *body,
                               const struct plan_move *move, const Skein__Permit *permit);

/* Refusals that were audited: a request that is repeated every second is told once. */
#define VERIFY_REFUSALS 32

struct verify_refusals {
    char seen[VERIFY_REFUSALS][96];
    unsigned next;
};

/* Audits EVENT with {plan, action, from, code, reason} unless it did lately. */
void verify_refused(struct verify_refusals *r, struct step *s, const char *event, const char *from,
                    const Skein__Permit *permit, const struct err *err);

/* Send a request; again with the same *token once it has one, so that a late answer to an earlier
 * try still counts. */
void verify_ask(struct step *s, enum owner owner, const char *host, Skein__Request *request,
                uint64_t *token);

#endif
