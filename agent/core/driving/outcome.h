/* outcome.h - the table that decides how an action has ended. Pure.
 *
 * A source normally reports the outcome itself (execution/settle_decide.c). The leader uses this
 * table for as long as it has no such report. The first row whose conditions hold applies. It ends
 * the action, or names the awaited evidence and a time limit. Unknown satisfies no condition. */
#ifndef SKEIN_AGENT_CORE_DRIVING_OUTCOME_H
#define SKEIN_AGENT_CORE_DRIVING_OUTCOME_H

#include "agent/core/plan/plan.h"
#include "planner/core/model/model.h"

/* The types and the stages are bits, so that a row can apply to several. */
enum outcome_type {
    OUTCOME_MIGRATION = 1 << 0,
    OUTCOME_DISK_MOVE = 1 << 1,
    OUTCOME_STOP = 1 << 2, /* a shutdown or a save */
    OUTCOME_START = 1 << 3,
    OUTCOME_RESTART = 1 << 4, /* by high availability */
    OUTCOME_STANDBY = 1 << 5,
    OUTCOME_WAKE = 1 << 6,
    OUTCOME_PREPARATION = 1 << 7, /* of a kept copy */
};

enum outcome_stage {
    OUTCOME_PERMITTED = 1 << 0, /* the action has a permit, and may be running */
    OUTCOME_UNDECIDED = 1 << 1, /* its state is UNKNOWN */
    OUTCOME_WATCHED = 1 << 2,   /* the leader queries the hosts; a result must last to count */
    OUTCOME_LATE = 1 << 3,      /* its state is NEEDS_OPERATOR */
};

enum evidence {
    EVIDENCE_NONE,

    /* From the hosts' lists of VMs. */
    EVIDENCE_ON_SOURCE, /* in a list that is newer than the permit, or than the action's end */
    EVIDENCE_ON_DESTINATION,
    EVIDENCE_SOURCE_IS_CLEAR, /* the host lacks the VM, is off, or is in standby */
    EVIDENCE_DESTINATION_IS_CLEAR,
    EVIDENCE_ACTIVE_ON_SOURCE,
    EVIDENCE_SHUT_OFF_ON_SOURCE,
    EVIDENCE_RUNS_ON_SOURCE,
    EVIDENCE_RUNS_ON_DESTINATION,
    EVIDENCE_SOURCE_IS_IDLE, /* it has no action in progress, and has had time to report */

    /* From the hosts' answers to the leader's queries. */
    EVIDENCE_SOURCE_SHOWS_VM,
    EVIDENCE_SOURCE_SHOWS_RUNNING,
    EVIDENCE_SOURCE_SHOWS_JOB,
    EVIDENCE_DESTINATION_SHOWS_VM,
    EVIDENCE_DESTINATION_SHOWS_ARRIVAL, /* the VM runs, has no job, and is defined if it was */
    EVIDENCE_POWER_STATE_REACHED,

    /* From the replicated state and the leader's own records. These are never unknown. */
    EVIDENCE_SOURCE_IS_OFF, /* proven by a fence device or an operator */
    EVIDENCE_DESTINATION_IS_OFF,
    EVIDENCE_DESTINATION_IS_REMOVED,
    EVIDENCE_SOURCE_RESPONDS,
    EVIDENCE_SOURCE_HAS_REPORTED,       /* it then also reports when the outcome changes */
    EVIDENCE_SOURCE_MAY_REPORT_ARRIVAL, /* it sees both ends, and so knows better */
    EVIDENCE_MAY_BE_PROGRESSING,
    EVIDENCE_PERMIT_HAS_EXPIRED,
    EVIDENCE_HOLDS_UP_OTHERS,
    EVIDENCE_HAS_ARRIVED, /* the destination has once listed the VM as running and defined */
    EVIDENCE_LISTED_ANYWHERE,
    EVIDENCE_RUNS_ON_THIRD_HOST,
    EVIDENCE_LEFT_BOTH_HOSTS,       /* both have just confirmed that, and a third one runs the VM */
    EVIDENCE_RECOVERED_FROM_SOURCE, /* high availability has planned a restart */
    EVIDENCE_RECOVERED_FROM_DESTINATION,
    EVIDENCE_RESTARTED_ON_THIRD_HOST,
    EVIDENCE_MIGRATED_BY_OTHER_PLAN,
    EVIDENCE_COPY_IS_RECORDED, /* the VM's stored definition names the copy of its disk */
    EVIDENCE_COPY_IS_IN_USE,   /* likewise, or a host lists the VM with that copy */
    EVIDENCE_RESTART_AWAITS_DISK_MOVE,
    EVIDENCE_IMAGE_IS_LOST,
    EVIDENCE_STANDBY_IS_ANNOUNCED,
    EVIDENCE_HOST_WAS_LOST_AWAKE,
    EVIDENCE_USER_HAS_CANCELLED, /* after the plan's end */
    EVIDENCE_IS_REQUESTED,       /* a user has asked for the VM on this destination */
    EVIDENCE_IS_OFFLINE,
    EVIDENCE_IS_POSTCOPY,
};

#define EVIDENCE_FIRST_RECORDED EVIDENCE_SOURCE_IS_OFF
#define EVIDENCE_COUNT (EVIDENCE_IS_POSTCOPY + 1)
#define OUTCOME_CONDITIONS_MAX 5

struct outcome_condition {
    enum evidence evidence; /* EVIDENCE_NONE ends the list */
    enum tri value;
};

struct outcome {
    unsigned types, stages;
    struct outcome_condition when[OUTCOME_CONDITIONS_MAX];

    /* The report of a row that ends the action. Texts may be NULL. A message may contain
     * {source}, {destination}, {host} for the host that runs the VM, and {user}. */
    Skein__ActionState state;
    enum err_code code;
    const char *cause, *message, *proof;

    /* Any other row waits. The action needs an operator after so long without progress. */
    const char *awaits;
    msec limit_ms;
};

/* Evidence is gathered only when a row needs it, because some of it takes a search. */
typedef enum tri outcome_ask_fn(const void *context, enum evidence evidence);

/* Returns the row that applies, which is static and never NULL. */
const struct outcome *outcome_decide(enum outcome_type type, enum outcome_stage stage,
                                     outcome_ask_fn *ask, const void *context);
/* Returns the number of rows. */
size_t outcome_get_table(const struct outcome **ret);

#endif
