/* codes.h - the states and codes of progress, and the codes of warnings.
 *
 * docs/reference/progress.md is generated from these tables. Scripts rely on the names, so never
 * change one. In a remedy, PLAN and HOST stand for the plan and the host that the code is about. */
#ifndef SKEIN_AGENT_CORE_PROGRESS_CODES_H
#define SKEIN_AGENT_CORE_PROGRESS_CODES_H

// clang-format off

/* Constant, name and meaning. */
#define PROGRESS_STATES(X) \
    X(RUNNING, "running", "The work is under way.") \
    X(WAITING, "waiting", "The work waits for something that ends without an operator.") \
    X(BLOCKED, "blocked", "The work continues after an operator has acted.") \
    X(SUCCEEDED, "succeeded", "The work has had its effect.") \
    X(FAILED, "failed", "The work has ended without its effect.")

/* Constant, name, state, meaning and remedy. The codes of the arbiter and the driver
 * (driver_find_obstacle()) are found by their names. */
#define PROGRESS_CODES(X) \
    X(RUNNING, "running", RUNNING, "An action or an update script is running.", "") \
    X(UPDATING, "updating", RUNNING, "The host is drained, but a rolling update is running its script there.", \
      "keep HOST on; see: skein roll show") \
    X(PLANNING, "planning", WAITING, "The leader has not made the next plan yet.", "") \
    X(STARTING, "starting", WAITING, "Nothing is in the way, and the next step is about to begin.", "") \
    X(FROZEN, "frozen", WAITING, "The cluster is frozen.", \
      "wait until the freeze ends, or run: skein cluster unfreeze") \
    X(WINDOW, "window", WAITING, "A time window is closed, or a notice period has not passed.", \
      "wait; to see until when, run: skein plan show PLAN") \
    X(BREAKER, "breaker", WAITING, "The circuit breaker is open, because too many migrations have failed.", \
      "fix the cause of the failures; for details, run: skein status") \
    X(HOURLY_LIMIT, "hourly-limit", WAITING, "The limit of migrations per hour is reached.", \
      "wait, or raise the limit that the message names, such as limits.moves_per_hour") \
    X(CLAIMED, "claimed", WAITING, "Another plan is using the VM or the host, or must end first.", \
      "wait for the other plan, or cancel it; see: skein plan list") \
    X(CANARY, "canary", WAITING, "An approval rule delays the other migrations after the first ones.", \
      "wait, and check the VMs that have moved; see: skein plan show PLAN") \
    X(HOOK, "hook", WAITING, "The hook of an approval rule has not agreed yet.", \
      "check the service behind the hook") \
    X(VALIDATION, "validation", WAITING, "An action is not safe at the moment, and is cancelled if that lasts.", \
      "for details, run: skein plan show PLAN") \
    X(SOURCE, "source", WAITING, "The host has a permit, but has not started the action.", \
      "for details, run: skein plan show PLAN") \
    X(CONCURRENCY, "concurrency", WAITING, "A limit on concurrent migrations is reached.", \
      "wait for the other migrations, or raise that limit") \
    X(RETRY, "retry", WAITING, "An attempt has failed, and is repeated after a pause.", "") \
    X(CANCELLING, "cancelling", WAITING, "The plan or one of its actions is being cancelled.", "") \
    X(HOST_AWAY, "host-away", WAITING, "The work waits for a limited time for a host that does not respond.", \
      "check the agent and the hypervisor on HOST; see: skein status") \
    X(BOOTING, "booting", WAITING, "The host's agent has started, but its hypervisor has not responded yet.", "") \
    X(UNCONFIRMED, "unconfirmed", WAITING, "The leader waits for the host's next report.", "") \
    X(BACKUP, "backup", WAITING, "A VM is being backed up.", "wait until the backup has finished") \
    X(BACK_OFF, "back-off", WAITING, "A VM's migration has failed, and is tried again later.", \
      "for the cause of the failure, run: skein report") \
    X(GUEST_SILENT, "guest-silent", WAITING, "A guest has stopped answering since it left the host, and is about to return.", \
      "keep HOST on; if this lasts, repair the network of the guest's new host; see: skein status") \
    X(VOTER_WAKING, "voter-waking", WAITING, "A voter must wake from standby before another voter may go down.", \
      "keep the drained host on until HOST is up") \
    X(HANDOVER, "handover", WAITING, "Another host is taking over as a voter.", \
      "keep HOST on; if this lasts, check that raft.replace_after_s is not 0") \
    X(MANAGER, "manager", WAITING, "The host is in maintenance, but its other manager can still start VMs there.", \
      "keep HOST on; if this lasts, take it out of service in that manager") \
    X(MEMBER, "member", WAITING, "The host is empty and has no vote, but is still a member of the cluster.", \
      "if the removal was interrupted, run: skein host remove HOST") \
    X(NO_NEXT_HOST, "no-next-host", WAITING, "A rolling update cannot empty any host now, and stops if that lasts.", \
      "for details, run: skein roll show") \
    X(GUESTS, "guests", WAITING, "VMs have not finished shutting down or starting with the cluster.", \
      "if this lasts, check these VMs; see: skein status") \
    X(APPROVAL, "approval", BLOCKED, "A plan needs an approval.", "run: skein plan approve PLAN") \
    X(PAUSED, "paused", BLOCKED, "A user has paused the plan or the rolling update.", \
      "run: skein plan resume PLAN") \
    X(UNMOVABLE, "unmovable", BLOCKED, "The planner finds no migration for the remaining VMs.", \
      "for each VM's reason and the fallbacks, run: skein drain --dry-run HOST") \
    X(HOST_SILENT, "host-silent", BLOCKED, "The work needs a host whose agent or hypervisor does not respond.", \
      "check the agent and the hypervisor on HOST; see: skein status") \
    X(COPIES_UNKNOWN, "copies-unknown", BLOCKED, "The drain must delete a host's kept copies, but the host is off or cannot read one of its pools.", \
      "wake HOST or switch it on, and mount its pools; to leave the copies, drain it again without --include-shut-off") \
    X(PLANNING_FAILED, "planning-failed", BLOCKED, "The drain policy fails, or a user has switched it off.", \
      "fix the policy or switch it on; see: skein policy list") \
    X(START_FAILED, "start-failed", BLOCKED, "A VM that the drain has shut down cannot start.", \
      "fix the cause, or start the VM yourself; see: skein status") \
    X(ROLL_STOPPED, "roll-stopped", BLOCKED, "A failure has stopped the rolling update.", \
      "fix the cause, and run: skein roll resume") \
    X(QUORUM, "quorum", BLOCKED, "The host is in maintenance, but the quorum needs it, and no other host can take over its vote.", \
      "keep HOST on until another voter is back in service") \
    X(VOTER, "voter", BLOCKED, "The host is to be removed, but no other host is taking over its vote.", \
      "make sure that a host without a vote is up, and run: skein host remove HOST") \
    X(DONE, "done", SUCCEEDED, "The work is complete.", "") \
    X(SKIPPED, "skipped", SUCCEEDED, "The work is complete, except for the VMs or hosts that were to be skipped.", "") \
    X(HELD, "held", SUCCEEDED, "The restore is complete, except for held VMs.", \
      "to let a held VM return, use skein vm release") \
    X(ASSUMED, "assumed", SUCCEEDED, "A host in maintenance had no VMs, but has not reported since the maintenance began.", \
      "if HOST is on, run virsh list on it before you power it off") \
    X(PLAN_FAILED, "plan-failed", FAILED, "Some or all actions of the plan have failed.", "run: skein report PLAN") \
    X(CANCELLED, "cancelled", FAILED, "A user has cancelled the work, or has rolled it back.", "") \
    X(REJECTED, "rejected", FAILED, "A user has rejected the plan.", "") \
    X(EXPIRED, "expired", FAILED, "The plan was not approved, or did not start, in time.", "") \
    X(SUPERSEDED, "superseded", FAILED, "The plan was replaced, or is no longer needed.", "") \
    X(NOT_ORDERED, "not-ordered", FAILED, "No user has ordered this work, or a later command has ended it.", "") \
    X(WAKE_FAILED, "wake-failed", FAILED, "The host has not woken.", "check the host's power, and run: skein host wake HOST") \
    X(INCOMPLETE, "incomplete", FAILED, "VMs may still run after a cluster shutdown, or are down after a start.", \
      "for details, run: skein status")

/* Constant, name, meaning and remedy. */
#define PROGRESS_WARNINGS(X) \
    X(HOST_SILENT, "host-silent", "The host does not report its VMs, so it may have some that Skein cannot see.", \
      "run virsh list on HOST before you power it off") \
    X(FROZEN, "frozen", "No migration will start until the freeze ends.", \
      "wait until the freeze ends, or run: skein cluster unfreeze") \
    X(BREAKER, "breaker", "No migration will start until the circuit breaker closes.", \
      "fix the cause of the failures; for details, run: skein status") \
    X(MAINTENANCE, "maintenance", "The drain ends the host's maintenance mode.", \
      "before you power it off, run: skein host maintenance HOST") \
    X(VOTER_WAKING, "voter-waking", "The drain also waits for a voter to wake.", "") \
    X(VOTER_ASLEEP, "voter-asleep", "A voter is in standby and is not being woken, so the quorum may need the drained host.", \
      "before you power the drained host off, run: skein host wake HOST") \
    X(QUORUM, "quorum", "Too many other voters are down or drained, so the quorum needs the host.", \
      "keep HOST on until another voter is back in service") \
    X(NO_SUCCESSOR, "no-successor", "No other host can take over the host's vote.", "")

// clang-format on

#define STATE_CONSTANT(constant, ...) PROGRESS_STATE_##constant,
#define CODE_CONSTANT(constant, ...) PROGRESS_##constant,
#define WARNING_CONSTANT(constant, ...) PROGRESS_WARNING_##constant,

enum progress_state { PROGRESS_STATES(STATE_CONSTANT) };

enum progress_code { PROGRESS_CODES(CODE_CONSTANT) PROGRESS_CODE_COUNT };

enum progress_warning { PROGRESS_WARNINGS(WARNING_CONSTANT) };

#undef STATE_CONSTANT
#undef CODE_CONSTANT
#undef WARNING_CONSTANT

#endif
