/* operations.h - the table of what skein-hostd does for the agent, and on which evidence. */
#ifndef SKEIN_AGENT_HOSTD_OPERATIONS_H
#define SKEIN_AGENT_HOSTD_OPERATIONS_H

#include "agent/io/hostd/wire.h"

enum evidence {
    EVIDENCE_UNLISTED, /* the table has no row, so the operation is refused */
    EVIDENCE_NONE,

    /* With these three, the job is built from a grant (grant.h). */
    EVIDENCE_UNUSED_ACTION, /* an action with valid approvals that has not succeeded yet */
    EVIDENCE_ACTION,        /* an action with valid approvals; the job may be repeated */
    EVIDENCE_GRANT,         /* a stored grant, or else an action with valid approvals */

    EVIDENCE_CLUSTER_COMMAND, /* a signed shutdown or start of the cluster */
    EVIDENCE_RELEASE,         /* a signed release of this file */
    EVIDENCE_HA_ENABLED,      /* the newest "ha-enable" */
    EVIDENCE_HA_DISABLED,     /* an "ha-disable" that is not older than the newest "ha-enable" */
    EVIDENCE_FENCING,         /* a signed drill, or "ha-enable" within its hourly limit */
    EVIDENCE_STANDBY,         /* a standby of the host, with approvals that were valid then */
    EVIDENCE_DEFERRED_START,  /* root's record that the start gate refused the VM during the boot */

    /* These two depend on the request's content, so the function `serve` checks them. */
    EVIDENCE_SIGNED_CONTENT, /* the request is a document with its own signatures */
    EVIDENCE_CONFIGURATION,  /* root's configuration names the file */
};

/* This host's part in an action. An action on a single host has only a source. */
enum side { SIDE_SOURCE, SIDE_DESTINATION, SIDE_EITHER };

struct call;
struct check;
struct hostd;

struct operation {
    enum evidence evidence;

    enum hv_kind kind;
    enum hv_forget forget;
    enum fence_op fence;
    unsigned actions; /* a bit for each plan_action_type that may use this operation */
    enum side side;
    bool completes; /* once the job succeeds, the action's signatures are used up */
    /* Checks further conditions, and completes the job. May be NULL. */
    int (*build)(struct check *c, struct err *err);

    /* Set instead of the block above if the operation is not a hypervisor job. */
    int (*serve)(struct hostd *h, struct call *c, struct err *err);
};

/* Takes a value of HOSTD_OP(). Returns NULL if the operation is unknown. */
const struct operation *operation_find(unsigned number);

#endif
