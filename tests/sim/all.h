/* all.h - every feature together (simulate --all). On the machines of days.h, random users and
 * faults meet the real leader, planner and policies, with the default limits. Each seed enables
 * each feature independently of the others.
 *
 *   all_world.c     rooms, sites, update programs, and what the agents' shells would do
 *   all_faults.c    the faults, and their end
 *   all_hosts.c     the removal and return of hosts, and the restart of all agents
 *   all_client.c    requests to the API
 *   all_commands.c  draws commands from the product's command table
 *   all_progress.c  invariant P: approved, feasible work starts within a minute
 *   all_effects.c   invariant T for the replicated state: a successful command has had its effect
 *   all_truth.c     invariant T for the machines
 *   all_rest.c      invariant R: the printed remedies lead to rest and to health OK
 *   all_report.c    violations, the coverage of commands, and the overlaps of features
 *   all_run.c       one seed
 *
 * The safety invariants of ha_checks.c apply as well. */
#ifndef SKEIN_TESTS_SIM_ALL_H
#define SKEIN_TESTS_SIM_ALL_H

#include "agent/core/state/cluster.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tests/sim/days.h"

// clang-format off

/* The checks of the invariants: constant, name, and what it requires. */
#define ALL_CHECKS(X) \
    X(P_LONE_PLAN, "P1", "the only open plan proceeds while all hosts are well") \
    X(P_PLAN, "P2", "any approved migration starts") \
    X(P_DRAIN, "P3", "VMs leave a draining host") \
    X(P_EVACUATION, "P4", "VMs leave a room that has lost its cooling") \
    X(P_RESTART, "P5", "protected VMs restart") \
    X(P_REQUEST, "P6", "only open work of at least equal priority refuses a request") \
    X(P_VOTER, "P7", "a dead voter is replaced") \
    X(P_CLUSTER, "P8", "a cluster shutdown or start reaches every VM") \
    X(T_STATE, "T1", "an accepted command has changed the replicated state") \
    X(T_RESTRICTION, "T2", "no migration begins against a freeze or a cordon") \
    X(T_ACTION, "T3", "a successful action has taken place") \
    X(T_CANCEL, "T4", "a cancelled plan ends") \
    X(T_CLUSTER, "T5", "no VM runs after a cluster shutdown") \
    X(T_ROLL, "T6", "a rolling update runs its program, and only on empty hosts") \
    X(T_HOSTS, "T7", "exactly the members are listed, each in its true state or as unknown") \
    X(T_HEALTH, "T8", "a dead host, a hot room and a VM that is down are findings") \
    X(T_HEAT, "T9", "automatic work uses no room that was reported to be failing") \
    X(T_WAKE, "T10", "no wake command is sent during a freeze, or to a removed host") \
    X(T_RESTART, "T11", "a restart of all agents changes no verdict") \
    X(T_EMPTY, "T12", "no VM runs on or migrates to a drained host that is reported as empty") \
    X(R_RESTRICTION, "R1", "the remedy for a user's restriction lifts it") \
    X(R_REST, "R2", "all plans and rolling updates end") \
    X(R_HEALTH, "R3", "the health becomes OK")

/* Constant, name, and the percentage of seeds that enable it. */
#define ALL_FEATURES(X) \
    X(WITH_REQUESTS, "requests", 70) \
    X(WITH_DRAINS, "drains", 70) \
    X(WITH_HOLDS, "holds", 40) \
    X(WITH_POLICIES, "api-1", 70) \
    X(WITH_API_2, "api-2", 50) \
    X(WITH_APPROVALS, "approvals", 40) \
    X(WITH_RULES, "rules", 40) \
    X(WITH_ROOMS, "cooling", 50) \
    X(WITH_HA, "ha", 70) \
    X(WITH_STANDBY, "standby", 70) \
    X(WITH_REMOVALS, "removals", 40) \
    X(WITH_VOTERS, "voters", 60) \
    X(WITH_ROLLS, "rolls", 40) \
    X(WITH_SITES, "sites", 25) \
    X(WITH_SHUTDOWN, "shutdown", 30) \
    X(WITH_LOAD, "load", 50) \
    X(WITH_GUESTS, "guests", 50) \
    X(WITH_HOST_FAULTS, "host-faults", 65) \
    X(WITH_AGENT_FAULTS, "agent-faults", 50) \
    X(WITH_PARTITIONS, "partitions", 40) \
    X(WITH_JOB_FAULTS, "job-faults", 40)

#define ALL_CONSTANT(constant, ...) constant,
enum all_check { ALL_CHECKS(ALL_CONSTANT) ALL_CHECK_COUNT };
enum all_feature { ALL_FEATURES(ALL_CONSTANT) ALL_FEATURE_COUNT };

// clang-format on

#define ALL_HOSTS_MAX 9
#define ALL_ROOMS 2
#define ALL_COMMANDS_MAX 128
#define ALL_MINUTE_MS ((msec)60000)
#define ALL_STEP_MS 2000     /* between two runs of the checks */
#define ALL_NOTICED_MS 20000 /* by then the leader knows of a change */
#define ALL_RULED_VMS 2      /* the placement rule keeps the first VMs apart */
#define ALL_ADMIN "dora"

#define ALL_PLAN(state) SKEIN__PLAN_STATE__PLAN_##state
#define ALL_ACTION(state) SKEIN__ACTION_STATE__ACTION_##state

/* The sums over all seeds. */
struct all_report {
    unsigned judged[ALL_CHECK_COUNT];                        /* seeds in which the check applied */
    unsigned overlaps[ALL_FEATURE_COUNT][ALL_FEATURE_COUNT]; /* seeds */
    unsigned accepted[ALL_COMMANDS_MAX];                     /* by the index of signed_row() */
};

/* The members that end in _ms are the clocks of all_watch(). */
struct all_host {
    json_t *known_hosts;        /* owned; the agent's state file */
    Skein__HostChecks checks;   /* what the shell reports */
    msec unwell_at;             /* when it last had a fault or was off */
    msec well_at;               /* when it had last been without a fault for a while */
    msec awake_at, asleep_at;   /* when it last was */
    bool was_seen_awake;        /* it has been well since its last standby */
    msec removed_at;            /* 0: it is a member */
    bool is_joining;            /* it has not been well since it was added */
    msec closed_since;          /* 0: it accepts VMs */
    char updated[ROLL_ID_SIZE]; /* the rolling update whose program it last ran */
    msec update_ends_at;
    msec voter_ms, listing_ms, finding_ms;
};

struct all_vm {
    bool is_deleted;
    bool is_given_up; /* a user has accepted that it is down */
    bool is_parked;   /* it ran when the cluster was shut down */
    unsigned n_failures;
    msec failed_at;
    msec ran_at[ALL_HOSTS_MAX]; /* when it last started or stopped running there */
    msec lone_plan_ms, plan_ms, drain_ms, evacuation_ms, restart_ms, cluster_ms, finding_ms;
};

struct all_room {
    milli celsius;
    milli rise;       /* per minute; 0: the cooling works */
    msec reported_at; /* when the health first showed its failure; 0: not yet */
    msec finding_ms;
};

struct all_sim {
    bool has[ALL_FEATURE_COUNT];
    bool is_mostly_asleep; /* two thirds of the hosts begin in standby */
    struct all_host hosts[ALL_HOSTS_MAX];
    struct all_vm vms[SIM_VMS_MAX];
    struct all_room rooms[ALL_ROOMS];
    struct gate_rules *gates; /* owned, or NULL */
    char *backup;             /* owned, or NULL */
    msec longest_migration;
    msec migrations_fail_until;
    unsigned n_injected_failures; /* of migrations */
    uint64_t term;
    msec leaderless_at, listed_at, frozen_since, cancel_ms;

    uint64_t awaited; /* the token of the open request */
    unsigned status;  /* of its answer; 0: none */
    json_t *answer;   /* owned */

    bool judged[ALL_CHECK_COUNT];
    bool overlapped[ALL_FEATURE_COUNT][ALL_FEATURE_COUNT];
};

static inline msec all_wall(const struct sim *s)
{
    return SIM_WALL + s->skipped + s->now;
}

static inline int all_draw(struct sim *s, int n)
{
    return (int)rng_below(&s->rng, (uint64_t)n);
}

static inline bool all_percent(struct sim *s, unsigned percent)
{
    return sim_chance(s, percent * 1000);
}

/* ---- all_world.c ---- */

void all_make_world(struct sim *s);
void all_copy_settings(struct sim *s); /* to every host, which the shells would do */
void all_advance_world(struct sim *s); /* by one step */
struct all_room *all_get_room(const struct sim *s, int host);
bool all_room_is_hot(const struct all_room *room); /* so hot that it must be evacuated */
bool all_room_is_cool(const struct all_room *room);
bool all_is_remote(const struct sim *s, int host); /* in the second site */
bool all_is_powered(const struct sim *s, int host);
/* The host has been running and connected to the leader for ALL_NOTICED_MS. */
bool all_is_well(const struct sim *s, int host);
bool all_has_stable_leader(const struct sim *s);
bool all_is_frozen(const struct sim *s);
bool all_is_open(const struct sim *s, int host); /* no user has closed it to VMs */
bool all_is_voter(const struct sim *s, int host);
int all_count_vms(const struct sim *s, int host);
void all_start_vm(struct sim *s, int vm); /* as a careful user does with virsh */
void all_press_power_button(struct sim *s, int host);
/* Decides the migration's fate and duration. */
void all_begin_migration(struct sim *s, struct migration *m);
void all_run_roll_task(struct sim *s, struct sim_host *h, const struct effect *e);

/* ---- all_faults.c ---- */

void all_draw_fault(struct sim *s);
void all_heal(struct sim *s);

/* ---- all_hosts.c ---- */

bool all_is_removed(const struct sim *s, int host);
void all_switch_host_off(struct sim *s);
void all_remove_host(struct sim *s); /* sends requests; one host at most is removed at a time */
void all_add_removed_host(struct sim *s);
void all_spread_revocations(struct sim *s); /* which the shells would do */
void all_check_restart(struct sim *s);      /* of a cluster at rest; sends requests */

/* ---- all_client.c ---- */

/* These functions run the cluster until the answer arrives, so events must not call them. */

/* Takes the command. Returns true if it was accepted. */
bool all_send_as(struct sim *s, const char *user, json_t *command);
bool all_send(struct sim *s, json_t *command); /* as the admin */
bool all_send_about_plan(struct sim *s, const char *user, const char *type, const char *plan);
json_t *all_get(struct sim *s, const char *path); /* a new reference, or NULL */
/* Approves each waiting plan with this probability. */
void all_approve_plans(struct sim *s, unsigned percent);
void all_take_answer(struct sim *s, const struct effect *e);

/* ---- all_commands.c ---- */

void all_draw_command(struct sim *s);
/* Sends a command of this type, if it has a subject now. Returns true if it was accepted. */
bool all_try_command(struct sim *s, const char *type);
const char *all_find_exemption(const char *type); /* why it is never drawn, or NULL */
json_t *all_make_order(const struct sim *s, const char *policy); /* NULL: no such policy */

/* ---- the invariants ---- */

void all_check_progress(struct sim *s);
void all_check_refusal(struct sim *s, const json_t *command, const json_t *answer);
void all_check_effect(struct sim *s, const json_t *command, const json_t *answer);
void all_check_committed(struct sim *s, const struct state_change *change);
void all_check_migration(struct sim *s, const struct migration *m);
void all_check_wake(struct sim *s, int waker, int host);
void all_check_cancellations(struct sim *s);
void all_check_listings(struct sim *s, msec elapsed); /* sends requests */
void all_check_drains(struct sim *s);                 /* sends requests */
void all_come_to_rest(struct sim *s);

/* ---- all_report.c ---- */

/* Records that the check has applied, and fails the seed unless `holds`. */
void all_require(struct sim *s, enum all_check check, bool holds, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* Advances the clock while `is_due`, and resets it otherwise. Returns true once, at the limit. */
bool all_watch(msec *clock, bool is_due, msec elapsed, msec limit);
void all_note_overlaps(struct sim *s);
void all_add_to_report(const struct sim *s);
/* Returns a type of command that is neither accepted nor exempt, or NULL. */
const char *all_find_uncovered_command(const struct all_report *report);
/* Returns false if some pair of features has never overlapped. */
bool all_print_report(const struct all_report *report);

/* ---- all_run.c ---- */

void all_make(struct sim *s); /* draws the features and the cluster's size */
void all_run(struct sim *s);
void all_wait(struct sim *s);          /* for one step */
void all_finish_drills(struct sim *s); /* waits for the wake tests and the fence drill */
void all_free(struct all_sim *all);    /* NULL is fine */

#endif
