#include "agent/core/driving/outcome.h"

#include "agent/core/term/limits.h"
#include "proto/base/cause.h"

#define SUCCEEDED SKEIN__ACTION_STATE__ACTION_SUCCEEDED
#define FAILED SKEIN__ACTION_STATE__ACTION_FAILED
#define CANCELLED SKEIN__ACTION_STATE__ACTION_CANCELLED
#define SKIPPED SKEIN__ACTION_STATE__ACTION_SKIPPED
#define NEEDS_OPERATOR SKEIN__ACTION_STATE__ACTION_NEEDS_OPERATOR

#define STARTS (OUTCOME_START | OUTCOME_RESTART)
#define IN_PLACE (OUTCOME_DISK_MOVE | OUTCOME_STOP | STARTS)
#define LIVE (OUTCOME_PERMITTED | OUTCOME_UNDECIDED)

#define YES(name)                                                                                  \
    {                                                                                              \
        EVIDENCE_##name, TRI_YES                                                                   \
    }
#define NO(name)                                                                                   \
    {                                                                                              \
        EVIDENCE_##name, TRI_NO                                                                    \
    }

static const struct outcome table[] = {
    /* Nothing relies on a kept copy, so no outcome of its preparation needs an operator. */
    {.types = OUTCOME_PREPARATION,
     .stages = OUTCOME_UNDECIDED | OUTCOME_LATE,
     .state = FAILED,
     .code = ERR_UNAVAILABLE,
     .cause = CAUSE_HOST_AWAY,
     .message = "{source} has stopped reporting on the copy; {destination} keeps what has arrived"},

    /* ---- a host has failed ---- */

    {.types = OUTCOME_STANDBY,
     .stages = LIVE | OUTCOME_LATE,
     .when = {NO(STANDBY_IS_ANNOUNCED), YES(DESTINATION_IS_REMOVED)},
     .state = FAILED,
     .code = ERR_UNAVAILABLE,
     .cause = CAUSE_HOST_AWAY,
     .message = "{destination} has been removed from the cluster"},

    {.types = OUTCOME_STANDBY,
     .stages = LIVE | OUTCOME_LATE,
     .when = {NO(STANDBY_IS_ANNOUNCED), YES(DESTINATION_IS_OFF)},
     .state = FAILED,
     .code = ERR_UNAVAILABLE,
     .cause = CAUSE_HOST_AWAY,
     .message = "{destination} has failed and is powered off"},

    /* A host enters standby only after the voters have recorded its announcement. */
    {.types = OUTCOME_STANDBY,
     .stages = LIVE,
     .when = {NO(SOURCE_RESPONDS), YES(PERMIT_HAS_EXPIRED), YES(HOST_WAS_LOST_AWAKE),
              NO(MAY_BE_PROGRESSING)},
     .state = FAILED,
     .code = ERR_UNAVAILABLE,
     .cause = CAUSE_HOST_AWAY,
     .message = "{destination} became unreachable before it entered standby"},

    /* The source finds such a VM on neither host. */
    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_UNDECIDED | OUTCOME_LATE,
     .when = {YES(RESTARTED_ON_THIRD_HOST)},
     .state = FAILED,
     .code = ERR_UNAVAILABLE,
     .cause = CAUSE_HOST_AWAY,
     .message = "the VM stopped during the migration",
     .proof = "high availability has taken over the VM"},

    /* The definition from which the VM restarts decides which of the two images is in use. */
    {.types = OUTCOME_DISK_MOVE,
     .stages = LIVE | OUTCOME_LATE,
     .when = {YES(SOURCE_IS_OFF), YES(COPY_IS_RECORDED)},
     .state = SUCCEEDED,
     .message = "the host failed after the move, so the old image may remain",
     .proof = "the VM's stored definition names the copy"},

    {.types = OUTCOME_DISK_MOVE,
     .stages = LIVE | OUTCOME_LATE,
     .when = {YES(SOURCE_IS_OFF), YES(RECOVERED_FROM_SOURCE)},
     .state = FAILED,
     .code = ERR_UNAVAILABLE,
     .cause = CAUSE_HOST_AWAY,
     .message = "{source} failed during the action, and is powered off; the copy may remain",
     .proof = "high availability restarts the VM from the old image"},

    /* High availability plans a restart only if no host can still be running the VM. */
    {.types = OUTCOME_MIGRATION | OUTCOME_STOP | STARTS,
     .stages = LIVE | OUTCOME_LATE,
     .when = {YES(SOURCE_IS_OFF), YES(RECOVERED_FROM_SOURCE)},
     .state = FAILED,
     .code = ERR_UNAVAILABLE,
     .cause = CAUSE_HOST_AWAY,
     .message = "{source} failed during the action, and is powered off",
     .proof = "high availability has taken over the VM"},

    {.types = OUTCOME_STOP | OUTCOME_START,
     .stages = LIVE,
     .when = {YES(SOURCE_IS_OFF)},
     .state = FAILED,
     .code = ERR_UNAVAILABLE,
     .cause = CAUSE_HOST_AWAY,
     .message = "{source} failed during the action, and is powered off",
     .proof = "the VM's host is off"},

    {.types = OUTCOME_MIGRATION,
     .stages = LIVE,
     .when = {YES(SOURCE_IS_OFF), NO(DESTINATION_SHOWS_VM), NO(HAS_ARRIVED)},
     .state = FAILED,
     .code = ERR_UNAVAILABLE,
     .cause = CAUSE_HOST_AWAY,
     .message = "{source} failed during the action, and is powered off",
     .proof = "the VM is not on the destination"},

    /* A VM that ran on the destination with its definition cannot vanish in a crash. It was deleted
       or migrated again, which a source that has missed the arrival cannot know. */
    {.types = OUTCOME_MIGRATION,
     .stages = LIVE,
     .when = {YES(HAS_ARRIVED), NO(ON_DESTINATION), NO(ON_SOURCE)},
     .state = SUCCEEDED,
     .message = "the VM was removed from the destination after the migration",
     .proof = "seen running and defined on the destination, and later on neither host"},

    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_UNDECIDED,
     .when = {YES(RECOVERED_FROM_DESTINATION), YES(HAS_ARRIVED)},
     .state = SUCCEEDED,
     .message = "the destination failed after the migration",
     .proof = "high availability has taken over the VM from the destination"},

    /* The restart proves no arrival, because a user may have deleted the VM on the source. */
    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_UNDECIDED,
     .when = {YES(RECOVERED_FROM_DESTINATION)},
     .state = FAILED,
     .code = ERR_UNAVAILABLE,
     .cause = CAUSE_HOST_AWAY,
     .message = "the destination failed before it reported the VM's arrival",
     .proof = "high availability has taken over the VM from the destination"},

    /* ---- others wait for a silent source, whose report counts when it returns ---- */

    {.types = IN_PLACE,
     .stages = OUTCOME_UNDECIDED,
     .when = {NO(SOURCE_RESPONDS), YES(HOLDS_UP_OTHERS)},
     .state = NEEDS_OPERATOR,
     .code = ERR_UNAVAILABLE,
     .cause = CAUSE_HOST_AWAY,
     .message = "{source} became unreachable during the action"},

    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_UNDECIDED,
     .when = {NO(SOURCE_RESPONDS), NO(DESTINATION_SHOWS_VM), YES(HOLDS_UP_OTHERS)},
     .state = NEEDS_OPERATOR,
     .code = ERR_UNAVAILABLE,
     .cause = CAUSE_HOST_AWAY,
     .message =
         "{source} became unreachable during the action, and the VM is not on {destination}"},

    /* ---- the source is silent or has no record, so the leader watches the hosts ---- */

    {.types = OUTCOME_STANDBY | OUTCOME_WAKE,
     .stages = OUTCOME_WATCHED,
     .when = {YES(POWER_STATE_REACHED)},
     .state = SUCCEEDED},

    {.types = OUTCOME_STANDBY | OUTCOME_WAKE,
     .stages = OUTCOME_WATCHED,
     .when = {NO(POWER_STATE_REACHED)},
     .state = FAILED},

    {.types = STARTS,
     .stages = OUTCOME_WATCHED,
     .when = {NO(SOURCE_SHOWS_JOB), YES(SOURCE_SHOWS_RUNNING)},
     .state = SUCCEEDED},

    {.types = STARTS,
     .stages = OUTCOME_WATCHED,
     .when = {NO(SOURCE_SHOWS_JOB), YES(SOURCE_RESPONDS), YES(PERMIT_HAS_EXPIRED)},
     .state = FAILED},

    {.types = OUTCOME_STOP,
     .stages = OUTCOME_WATCHED,
     .when = {YES(SOURCE_SHOWS_VM), NO(SOURCE_SHOWS_JOB), NO(SOURCE_SHOWS_RUNNING)},
     .state = SUCCEEDED},

    {.types = OUTCOME_DISK_MOVE,
     .stages = OUTCOME_WATCHED,
     .when = {YES(COPY_IS_IN_USE), NO(SOURCE_SHOWS_JOB), YES(SOURCE_RESPONDS),
              YES(PERMIT_HAS_EXPIRED)},
     .state = SUCCEEDED,
     .message = "{source} has not reported the end of the move, so the old image may remain",
     .proof = "the VM uses the copy"},

    {.types = OUTCOME_STOP | OUTCOME_DISK_MOVE,
     .stages = OUTCOME_WATCHED,
     .when = {YES(SOURCE_SHOWS_VM), NO(SOURCE_SHOWS_JOB), YES(SOURCE_RESPONDS),
              YES(PERMIT_HAS_EXPIRED)},
     .state = FAILED},

    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_WATCHED,
     .when = {YES(LEFT_BOTH_HOSTS)},
     .state = FAILED},

    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_WATCHED,
     .when = {YES(DESTINATION_SHOWS_ARRIVAL), NO(SOURCE_RESPONDS)},
     .state = SUCCEEDED},

    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_WATCHED,
     .when = {YES(DESTINATION_SHOWS_ARRIVAL), NO(SOURCE_SHOWS_RUNNING)},
     .state = SUCCEEDED},

    /* The VM need not be running, because its host may have lost power. */
    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_WATCHED,
     .when = {YES(SOURCE_SHOWS_VM), NO(SOURCE_SHOWS_JOB), YES(SOURCE_RESPONDS),
              NO(DESTINATION_SHOWS_VM), YES(PERMIT_HAS_EXPIRED)},
     .state = FAILED},

    /* ---- the action has needed an operator ---- */

    /* The source reports a deletion itself, unless it has lost its journal. */
    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_LATE,
     .when = {NO(IS_POSTCOPY), NO(ON_SOURCE), NO(ON_DESTINATION), NO(LISTED_ANYWHERE),
              YES(IS_REQUESTED)},
     .state = CANCELLED,
     .code = ERR_NOT_FOUND,
     .cause = CAUSE_VM_ENDED,
     .message = "the VM no longer exists",
     .proof = "the VM is on neither host"},

    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_LATE,
     .when = {NO(IS_POSTCOPY), NO(ON_SOURCE), NO(ON_DESTINATION), NO(LISTED_ANYWHERE)},
     .state = SKIPPED,
     .code = ERR_NOT_FOUND,
     .cause = CAUSE_VM_ENDED,
     .message = "the VM no longer exists",
     .proof = "the VM is on neither host"},

    /* If post-copy may have lost the VM, or if one of the hosts is off, a user decides. */
    {.types = OUTCOME_MIGRATION | IN_PLACE,
     .stages = OUTCOME_LATE,
     .when = {YES(USER_HAS_CANCELLED), NO(RESTART_AWAITS_DISK_MOVE), YES(SOURCE_IS_CLEAR),
              YES(DESTINATION_IS_CLEAR)},
     .state = CANCELLED,
     .code = ERR_CANCELLED,
     .message = "{user} has confirmed that the VM was deleted",
     .proof = "the VM is on neither host"},

    /* A source that never began the migration reports nothing. */
    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_LATE,
     .when = {NO(SOURCE_HAS_REPORTED), YES(SHUT_OFF_ON_SOURCE), YES(DESTINATION_IS_CLEAR),
              NO(IS_OFFLINE)},
     .state = FAILED,
     .code = ERR_CONFLICT,
     .message = "the VM was not migrated, and is shut off on {source}",
     .proof = "the VM is not on the destination"},

    /* The source waits for an answer that a removed destination never gives. */
    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_LATE,
     .when = {YES(DESTINATION_IS_REMOVED), YES(SHUT_OFF_ON_SOURCE), YES(DESTINATION_IS_CLEAR),
              NO(HAS_ARRIVED), NO(IS_OFFLINE)},
     .state = FAILED,
     .code = ERR_CONFLICT,
     .message = "the VM was not migrated, and is shut off on {source}",
     .proof = "the destination has been removed from the cluster"},

    /* The VM of an offline migration is also shut off while its source is still copying it. */
    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_LATE,
     .when = {NO(SOURCE_HAS_REPORTED), YES(SHUT_OFF_ON_SOURCE), YES(DESTINATION_IS_CLEAR),
              YES(SOURCE_IS_IDLE)},
     .state = FAILED,
     .code = ERR_CONFLICT,
     .message = "the VM was not migrated, and is shut off on {source}",
     .proof = "the VM is not on the destination"},

    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_LATE,
     .when = {NO(SOURCE_HAS_REPORTED), YES(MIGRATED_BY_OTHER_PLAN), YES(SOURCE_IS_CLEAR)},
     .state = SKIPPED,
     .message = "another plan has migrated the VM to {destination}"},

    /* A host that never began its stop, start or disk move, or lost its journal, reports nothing.
     */
    {.types = OUTCOME_STOP,
     .stages = OUTCOME_LATE,
     .when = {NO(SOURCE_HAS_REPORTED), YES(SOURCE_IS_IDLE), YES(SHUT_OFF_ON_SOURCE)},
     .state = SUCCEEDED,
     .proof = "the VM is shut off"},

    {.types = OUTCOME_STOP,
     .stages = OUTCOME_LATE,
     .when = {NO(SOURCE_HAS_REPORTED), YES(SOURCE_IS_IDLE), NO(SHUT_OFF_ON_SOURCE)},
     .state = FAILED,
     .code = ERR_UNKNOWN,
     .message = "{source} has no record of the action",
     .proof = "the source has no action in progress"},

    {.types = STARTS,
     .stages = OUTCOME_LATE,
     .when = {NO(SOURCE_HAS_REPORTED), YES(SOURCE_IS_IDLE), YES(RUNS_ON_SOURCE)},
     .state = SUCCEEDED,
     .proof = "the VM is running"},

    /* A host that has entered standby instead is never idle, and reports nothing. */
    {.types = OUTCOME_START,
     .stages = OUTCOME_LATE,
     .when = {NO(SOURCE_HAS_REPORTED), YES(SOURCE_IS_CLEAR)},
     .state = FAILED,
     .code = ERR_UNAVAILABLE,
     .cause = CAUSE_HOST_AWAY,
     .message = "{source} has not started the VM",
     .proof = "the VM does not run on the source"},

    /* If the VM is active but not running, QEMU may still be starting. */
    {.types = STARTS,
     .stages = OUTCOME_LATE,
     .when = {NO(SOURCE_HAS_REPORTED), YES(SOURCE_IS_IDLE), NO(ACTIVE_ON_SOURCE)},
     .state = FAILED,
     .code = ERR_UNKNOWN,
     .message = "{source} has no record of the action",
     .proof = "the source has no action in progress"},

    {.types = OUTCOME_DISK_MOVE,
     .stages = OUTCOME_LATE,
     .when = {NO(SOURCE_HAS_REPORTED), YES(SOURCE_IS_IDLE), YES(COPY_IS_IN_USE), NO(IMAGE_IS_LOST)},
     .state = SUCCEEDED,
     .message = "{source} has not reported the end of the move, so the old image may remain",
     .proof = "the VM uses the copy"},

    {.types = OUTCOME_DISK_MOVE,
     .stages = OUTCOME_LATE,
     .when = {NO(SOURCE_HAS_REPORTED), YES(SOURCE_IS_IDLE), NO(COPY_IS_IN_USE)},
     .state = FAILED,
     .code = ERR_UNKNOWN,
     .message = "{source} has no record of the action",
     .proof = "the source has no action in progress"},

    /* The destination may be unable to verify that the image was saved, so a user can decide. */
    {.types = OUTCOME_MIGRATION | IN_PLACE,
     .stages = OUTCOME_LATE,
     .when = {YES(IMAGE_IS_LOST), YES(USER_HAS_CANCELLED)},
     .state = CANCELLED,
     .code = ERR_CANCELLED,
     .message = "{user} has acknowledged the lost disk image",
     .proof = "the destination has not verified the VM's images"},

    /* The VM may be running without its data. */
    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_LATE,
     .when = {YES(IMAGE_IS_LOST)},
     .state = NEEDS_OPERATOR},

    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_LATE,
     .when = {YES(RUNS_ON_SOURCE), NO(SOURCE_HAS_REPORTED), YES(DESTINATION_IS_CLEAR)},
     .state = FAILED,
     .code = ERR_CONFLICT,
     .message = "the VM still runs on {source}, as before"},

    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_LATE,
     .when = {YES(RUNS_ON_DESTINATION), NO(SOURCE_MAY_REPORT_ARRIVAL), YES(SOURCE_IS_CLEAR)},
     .state = SUCCEEDED,
     .proof = "the VM runs on the destination; the source can no longer report"},

    {.types = OUTCOME_MIGRATION,
     .stages = OUTCOME_LATE,
     .when = {YES(RUNS_ON_THIRD_HOST), YES(SOURCE_IS_CLEAR), YES(DESTINATION_IS_CLEAR)},
     .state = FAILED,
     .code = ERR_CONFLICT,
     .message = "the VM was moved outside this plan and runs on {host}"},

    {.types = OUTCOME_MIGRATION | IN_PLACE | OUTCOME_STANDBY | OUTCOME_WAKE,
     .stages = OUTCOME_LATE,
     .state = NEEDS_OPERATOR},

    /* ---- nothing is decided yet ---- */

    {.types = OUTCOME_MIGRATION,
     .stages = LIVE | OUTCOME_WATCHED,
     .awaits = "the source's result, or both hosts' answer on where the VM runs",
     .limit_ms = LEADER_UNKNOWN_MS},

    {.types = OUTCOME_DISK_MOVE,
     .stages = LIVE | OUTCOME_WATCHED,
     .awaits = "the host's report on which image the VM uses",
     .limit_ms = LEADER_UNKNOWN_MS},

    {.types = OUTCOME_PREPARATION,
     .stages = OUTCOME_PERMITTED | OUTCOME_WATCHED,
     .awaits = "the source's result",
     .limit_ms = LEADER_UNKNOWN_MS},

    {.types = OUTCOME_STOP,
     .stages = LIVE | OUTCOME_WATCHED,
     .awaits = "the host's report on whether the VM is shut off",
     .limit_ms = LEADER_UNKNOWN_MS},

    {.types = STARTS,
     .stages = LIVE | OUTCOME_WATCHED,
     .awaits = "the host's report on whether the VM runs",
     .limit_ms = LEADER_UNKNOWN_MS},

    {.types = OUTCOME_STANDBY,
     .stages = LIVE | OUTCOME_WATCHED,
     .awaits = "the host's announcement of its standby",
     .limit_ms = LEADER_UNKNOWN_MS},

    {.types = OUTCOME_WAKE,
     .stages = LIVE | OUTCOME_WATCHED,
     .awaits = "a report from the woken host",
     .limit_ms = LEADER_UNKNOWN_MS},
};

static bool applies(const struct outcome *row, outcome_ask_fn *ask, const void *context)
{
    for (size_t i = 0; i < OUTCOME_CONDITIONS_MAX && row->when[i].evidence != EVIDENCE_NONE; i++)
        if (ask(context, row->when[i].evidence) != row->when[i].value)
            return false;
    return true;
}

const struct outcome *outcome_decide(enum outcome_type type, enum outcome_stage stage,
                                     outcome_ask_fn *ask, const void *context)
{
    const struct outcome *found = NULL;
    for (const struct outcome *row = table; found == NULL && row < table + ARRAY_SIZE(table); row++)
        if ((row->types & type) != 0 && (row->stages & stage) != 0 && applies(row, ask, context))
            found = row;
    REQUIRE(found != NULL);
    return found;
}

size_t outcome_get_table(const struct outcome **ret)
{
    *ret = table;
    return ARRAY_SIZE(table);
}
