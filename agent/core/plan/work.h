/* work.h - the kinds of work: which plan goes first, and which restrictions it obeys. Pure.
 *
 * A plan's kind is derived from its body, and is neither signed nor stored. The voters apply the
 * columns `approval`, `overrides_holds` and `never_waits` to old log entries too, so a change to
 * them needs a new protocol version. */
#ifndef SKEIN_AGENT_CORE_PLAN_WORK_H
#define SKEIN_AGENT_CORE_PLAN_WORK_H

#include <stdbool.h>
#include <stddef.h>

struct plan_body;

enum work_kind {
    WORK_RECOVERY,
    WORK_MAKE_ROOM,
    WORK_WAKE,
    WORK_EMERGENCY,
    WORK_SAFETY,
    WORK_DRAIN,
    WORK_THERMAL,
    WORK_USER,
    WORK_ROLLBACK,
    WORK_DRILL,
    WORK_RESTORE,
    WORK_START,
    WORK_RELIEF,
    WORK_VM_POWER,
    WORK_OPTIMISE,
};

#define WORK_KINDS (WORK_OPTIMISE + 1)
#define WORK_PRIORITY_FIRST 1
#define WORK_PRIORITY_LAST 7

enum work_approval {
    APPROVAL_USER,     /* a user, or a standing order */
    APPROVAL_REQUEST,  /* the same, for a plan that answers a user's signed request */
    APPROVAL_HA,       /* the admin's consent to high availability */
    APPROVAL_STANDBY,  /* the approval of the host's standby */
    APPROVAL_SHUTDOWN, /* the approval of the VM's shutdown */
};

/* Each scope has at most one approved plan, and different scopes run side by side. */
enum work_scope {
    SCOPE_NONE,   /* no policy makes such plans */
    SCOPE_POLICY, /* all plans of a policy */
    SCOPE_HOSTS,  /* the hosts that a plan relieves */
    SCOPE_DRAIN,  /* the VMs that a plan has yet to move */
};

enum work_hourly_limit {
    HOURLY_EXEMPT,
    HOURLY_OWN_CLASS, /* only the migrations of the same class count */
    HOURLY_ALL,
};

struct work {
    const char *name, *class, *purpose;
    unsigned priority;     /* the lowest number goes first */
    size_t reserved_plans; /* open plans for which no other kind takes the room (shared_limits.h) */
    enum work_approval approval;
    enum work_scope scope;
    enum work_hourly_limit hourly_limit; /* a plan for an urgent host is always exempt */
    bool overrides_holds;                /* unless the hold is newer than the plan */
    bool passes_ha_freeze;               /* a freeze with --keep-ha does not stop it */
    bool passes_breaker;
    bool never_waits;      /* for other plans, or for approval rules that do not name its class */
    bool skips_debouncing; /* the policy's first proposal becomes a plan */
    bool protects;         /* it is a finding if its policy is triggered but cannot act */
    bool is_preference;    /* it needs the full N+1 reserve, and reserves nothing until approved */
};

const struct work *work_get(enum work_kind kind);
/* Returns true if the kind goes before a user's request. All other work is routine. */
bool work_is_urgent(enum work_kind kind);
/* Returns the ordinary kind of a class. An unknown class, from a newer leader, only optimises. */
enum work_kind work_kind_of_class(const char *class);
enum work_kind work_kind_of(const struct plan_body *body);
const struct work *work_of(const struct plan_body *body);

#endif
