/* all.h - every feature together (simulate --all). On the machines of days.h, random users and
 * faults meet the real leader, planner and policies. Each seed draws its own world, and enables
 * each feature independently of the others.
 *
 *   all_layout.c     draws the hosts and the VMs
 *   all_gates.c      draws approval rules, and judges which VMs they delay
 *   all_rules.c      draws placement rules, and judges where they let a VM go
 *   all_placement.c  searches for migrations of several VMs that the rules allow
 *   all_settings.c   draws and applies cluster settings
 *   all_world.c      rooms, update programs, and what the agents' shells would do
 *   all_office.c     the policy that stops VMs outside their hours
 *   all_faults.c     the faults, and their end
 *   all_hosts.c      the retirement, removal and return of hosts, and the restart of all agents
 *   all_client.c     requests to the API
 *   all_commands.c   draws commands from the product's command table
 *   all_members.c    draws their optional members from the product's schema
 *   all_bursts.c     scripts that fill the queues, and invariant P for their reserves
 *   all_progress.c   invariant P: approved, feasible work starts within a minute
 *   all_progress_load.c  invariant P for saturated hosts, and the hourly limit
 *   all_quorum.c     the sleeping voter, and invariant P for the quorum
 *   all_feasible.c   what work is feasible
 *   all_excuses.c    what may delay it
 *   all_slots.c      the limits on concurrent migrations
 *   all_effects.c    invariant T for the replicated state: a successful command has had its effect
 *   all_truth.c      invariant T for the machines
 *   all_findings.c   invariant T for the listings and the health
 *   all_told.c       invariant T for the progress that users are told, with all_told_*.c
 *   all_rest.c       invariant R: the printed remedies lead to rest and to health OK
 *   all_report.c     violations, coverage, and the overlaps of features
 *   all_run.c        one seed
 *   all_scenarios.c  written regression tests under the same invariants, with all_scenarios_*.c
 *   all_restrictions.c  scenarios for what holds, rules, cordons, pauses and freezes stop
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
    X(P_ANSWER, "P9", "a user's request gets a plan or a refusal") \
    X(P_WAKE, "P10", "a host wakes if the running hosts are saturated") \
    X(P_FALLBACK, "P11", "a drain stops a VM that cannot move, if its fallback says so") \
    X(P_RELIEF, "P12", "the optimising policy relieves a saturated host") \
    X(P_QUORUM, "P13", "the sleeping voter restores a lost quorum") \
    X(P_RESERVE, "P14", "a full queue refuses no urgent command, and drops no unique alert") \
    X(P_KEPT_QUORUM, "P15", "no unforced command and no change of the voters gives the quorum away") \
    X(T_STATE, "T1", "an accepted command has changed the replicated state") \
    X(T_RESTRICTION, "T2", "no migration begins against a freeze or a cordon") \
    X(T_ACTION, "T3", "a successful action has taken place") \
    X(T_CANCEL, "T4", "a cancelled plan ends") \
    X(T_CLUSTER, "T5", "no VM runs after a cluster shutdown") \
    X(T_ROLL, "T6", "a rolling update runs its program, and only on empty hosts") \
    X(T_HOSTS, "T7", "exactly the members are listed, each in its true state or as unknown") \
    X(T_HEALTH, "T8", "a dead host, a hot room and a VM that is down are findings") \
    X(T_HEAT, "T9", "automatic work uses no room that was reported to be failing") \
    X(T_WAKE, "T10", "no removed host is woken, and only a voter during a freeze") \
    X(T_RESTART, "T11", "a restart of all agents changes no verdict") \
    X(T_EMPTY, "T12", "no VM runs on or migrates to a drained host that is reported as empty") \
    X(T_SELECTION, "T13", "a VM that high availability selects is protected") \
    X(T_IMMOVABLE, "T14", "no VM leaves its device or its local disk behind") \
    X(T_FALLBACK, "T15", "a drain stops no VM that could migrate, and none without a fallback") \
    X(T_SUCCESS, "T16", "work whose progress says \"succeeded\" has had its effect") \
    X(T_CAUSE, "T17", "work that waits for a minute names a true cause") \
    X(T_OFFICE, "T18", "a policy stops no VM within its hours, and none that a user has started") \
    X(R_RESTRICTION, "R1", "the remedy for a user's restriction lifts it") \
    X(R_REST, "R2", "all plans and rolling updates end") \
    X(R_HEALTH, "R3", "the health becomes OK")

/* Constant, name, and the percentage of seeds that enable it. */
#define ALL_FEATURES(X) \
    X(WITH_WITNESS, "witness", 30) \
    X(WITH_RETIRED, "retired", 50) \
    X(WITH_VM_KINDS, "vm-kinds", 50) \
    X(WITH_SETTINGS, "settings", 50) \
    X(WITH_BURSTS, "bursts", 20) \
    X(WITH_REQUESTS, "requests", 70) \
    X(WITH_DRAINS, "drains", 70) \
    X(WITH_HOLDS, "holds", 40) \
    X(WITH_POLICIES, "api-1", 70) \
    X(WITH_API_2, "api-2", 50) \
    X(WITH_APPROVALS, "approvals", 55) \
    X(WITH_RULES, "rules", 40) \
    X(WITH_ROOMS, "cooling", 50) \
    X(WITH_HA, "ha", 70) \
    X(WITH_STANDBY, "standby", 70) \
    X(WITH_REMOVALS, "removals", 40) \
    X(WITH_VOTERS, "voters", 60) \
    X(WITH_ROLLS, "rolls", 40) \
    X(WITH_SITES, "sites", 35) \
    X(WITH_SHUTDOWN, "shutdown", 30) \
    X(WITH_LOAD, "load", 60) \
    X(WITH_GUESTS, "guests", 50) \
    X(WITH_HOST_FAULTS, "host-faults", 65) \
    X(WITH_AGENT_FAULTS, "agent-faults", 50) \
    X(WITH_PARTITIONS, "partitions", 40) \
    X(WITH_JOB_FAULTS, "job-faults", 40) \
    X(WITH_SLEEPING_VOTER, "sleeping-voter", 20) \
    X(WITH_OFFICE, "office-hours", 35)

#define ALL_CONSTANT(constant, ...) constant,
enum all_check { ALL_CHECKS(ALL_CONSTANT) ALL_CHECK_COUNT };
enum all_feature { ALL_FEATURES(ALL_CONSTANT) ALL_FEATURE_COUNT };

// clang-format on

#define ALL_HOSTS_MAX 9
#define ALL_ROOMS 2
#define ALL_COMMANDS_MAX 128
#define ALL_MEMBERS_MAX 512
#define ALL_SETTINGS_MAX 64
#define ALL_MINUTE_MS ((msec)60000)
#define ALL_STEP_MS 2000     /* between two runs of the checks */
#define ALL_NOTICED_MS 20000 /* by then the leader knows of a change */
#define ALL_RULED_VMS 3      /* placement rules name the first VMs, which users never delete */
#define ALL_SPARE_VOTER 1    /* the voter that is prepared for standby */
#define ALL_ADMIN "dora"
#define ALL_OFFICE_POLICY "office_hours"
#define ALL_TICKET "CHG1"
#define ALL_VM_TAG "tier" /* see ha_sim_vm.is_gold */
#define ALL_VM_TAG_VALUE "gold"
#define ALL_HOST_TAG "rack"
#define ALL_HOST_TAG_VALUE "a"

#define ALL_PLAN(state) SKEIN__PLAN_STATE__PLAN_##state
#define ALL_ACTION(state) SKEIN__ACTION_STATE__ACTION_##state

/* The sums over all seeds. */
struct all_report {
    unsigned judged[ALL_CHECK_COUNT];                        /* seeds in which the check applied */
    unsigned overlaps[ALL_FEATURE_COUNT][ALL_FEATURE_COUNT]; /* seeds */
    unsigned accepted[ALL_COMMANDS_MAX];                     /* by the index of signed_row() */
    unsigned settings[ALL_SETTINGS_MAX];                     /* by the row in all_settings.c */
    unsigned filled[SHARED_LIMITS];                          /* seeds in which the row was full */
    const struct command_member *members[ALL_MEMBERS_MAX];   /* that some command has had */
    size_t n_members;
    unsigned n_incomplete; /* seeds in which a search for a placement has given up */
};

/* A retired host is out of service from the set-up on, as in a hardware refresh. */
enum all_service {
    SERVICE_NORMAL,
    SERVICE_MAINTENANCE,
    SERVICE_MAINTENANCE_OFF,
    SERVICE_OFF, /* nobody has told Skein */
};

enum all_vm_kind {
    KIND_SHARED_DISK,
    KIND_LOCAL_DISK, /* it migrates only with a copy of its disk */
    KIND_IMMOVABLE,  /* it has a device of its host */
};

/* The levels of docs/reference/plan-classes.md, kept independent of the product's table. */
enum all_priority {
    PRIORITY_OPTIMISE,
    PRIORITY_RELIEF,
    PRIORITY_REQUEST,
    PRIORITY_THERMAL,
    PRIORITY_PROTECT, /* a drain */
    PRIORITY_SAFETY,
    PRIORITY_EMERGENCY,
};

/* What should happen to one VM. */
struct all_work {
    int vm;
    const char *class;
    enum all_priority priority;
    const struct plan *plan; /* NULL: the leader must also make the plan */
};

/* The members that end in _ms are the clocks of all_watch(). */
struct all_host {
    enum all_service service;
    json_t *known_hosts;        /* owned; the agent's state file */
    Skein__HostChecks checks;   /* what the shell reports */
    msec unwell_at;             /* when it last had a fault or was off */
    msec well_at;               /* when it had last been without a fault for a while */
    msec ready_at;              /* when its hypervisor last responded */
    msec running_at;            /* when its agent was last seen running */
    bool was_voter;             /* at the last look */
    bool lacks_vlan;            /* other hosts cannot reach its guests */
    msec asleep_at;             /* when it last was */
    msec vote_needed_at;        /* when it last was a voter that had to be awake */
    bool was_seen_awake;        /* it has been well since its last standby */
    msec removed_at;            /* 0: it is a member */
    bool is_joining;            /* it has not been well since it was added */
    msec closed_since;          /* 0: it accepts VMs */
    char updated[ROLL_ID_SIZE]; /* the rolling update whose program it last ran */
    msec update_ends_at;
    size_t most_applied; /* the newest log entry that any of its agents has applied */
    msec unsaturated_at; /* when it last had CPU time to spare */
    msec relief_ms, voter_ms, listing_ms, finding_ms;
};

/* A shutdown by a drain with the fallback "restart", after which the VM has to start again. */
enum all_drain_stop { DRAIN_STOP_NONE, DRAIN_STOP_PERMITTED, DRAIN_STOP_DONE };

struct all_vm {
    enum all_vm_kind kind;
    bool has_address;         /* the source of its migration probes the guest */
    bool moves_by_difference; /* its host describes its local disk */
    bool is_spare;            /* it is shut off from the start */
    bool is_unborn;           /* a user creates it later */
    bool is_deleted;          /* or unborn */
    bool is_given_up;         /* a user has accepted that it is down */
    bool is_parked;           /* it ran when the cluster was shut down */
    bool is_left_out;         /* a forced shutdown has ended while its host was away */
    bool was_protected;       /* when it last ran, and high availability has stayed enabled since */
    bool is_resting;          /* the policy may have shut it down, and it has not started since */
    bool is_start_unreported; /* Skein has ended that rest, but no host has reported the start */
    bool works_late;          /* a user has started it after the policy's shutdown */
    bool is_start_hidden;     /* ... while its host was cut off, and the host is not back yet */
    msec closes_at, opens_at; /* wall clock; the policy keeps it off in between. 0: never */
    msec kept_off_at;         /* wall clock; when a user or an open plan last delayed its start */
    enum all_drain_stop drain_stop;
    int drained_host;    /* the host of that drain */
    int last_host;       /* on which it last ran */
    unsigned n_failures; /* in a row */
    msec failed_at;
    msec disk_moving_at;        /* when its disk was last being moved; 0: no move matters */
    msec ran_at[ALL_HOSTS_MAX]; /* when it last started or stopped running there */
    msec lone_plan_ms, plan_ms, drain_ms, evacuation_ms, restart_ms, cluster_ms, finding_ms;
    msec fallback_ms, selection_ms;
    msec stuck_at; /* when it last had a stopping fallback and could not migrate; 0: never */
};

struct all_room {
    milli celsius;
    milli rise;       /* per minute; 0: the cooling works */
    msec settling_ms; /* how much longer its hosts can be strained by past heat */
    msec reported_at; /* when the health first showed its failure; 0: not yet */
    msec finding_ms;
};

struct all_sim {
    bool has[ALL_FEATURE_COUNT];
    bool is_mostly_asleep;     /* the hosts without a vote begin in standby */
    bool has_slow_hypervisors; /* after a wake-up, the agent starts before libvirt */
    struct rng rng;            /* see all_reseed() */
    uint64_t step;
    struct all_host hosts[ALL_HOSTS_MAX];
    struct all_vm vms[SIM_VMS_MAX];
    struct all_room rooms[ALL_ROOMS];
    struct gate_rules *gates; /* owned, or NULL */
    json_t *rules;            /* owned; the placement rules that bind */
    char *backup;             /* owned, or NULL */
    msec longest_migration;
    msec migrations_fail_until;
    int voters_wanted; /* raft.wanted in agent.conf */
    msec policy_delay; /* the longest time to a policy's plan that the settings have allowed */
    unsigned crash_restarts; /* the lowest ha.crash_restarts that has been set */
    unsigned scripts;        /* a bit for each script of all_bursts.c that runs */
    bool was_full[SHARED_LIMITS];
    int n_burst_commands, n_alerts;
    msec burst_sent_at;
    uint64_t term;
    int sleeping_voter;     /* it has been in standby since the last quorum; -1: none */
    size_t wake_allowed_by; /* the log entry that has last lifted a ban on waking that voter */
    msec quorum_ms;
    msec leaderless_at, listed_at, frozen_since, ha_frozen_since, cancel_ms, wake_ms;

    json_t *told; /* owned, or NULL; what all_told.c remembers of each piece of work */

    uint64_t awaited; /* the token of the open request */
    unsigned status;  /* of its answer; 0: none */
    json_t *answer;   /* owned */

    bool has_search_given_up; /* see all_placement.h */
    bool judged[ALL_CHECK_COUNT];
    bool overlapped[ALL_FEATURE_COUNT][ALL_FEATURE_COUNT];
};

static inline msec all_wall(const struct sim *s)
{
    return SIM_WALL + s->skipped + s->now;
}

static inline int all_draw(struct sim *s, int n)
{
    return (int)rng_below(&s->all->rng, (uint64_t)n);
}

static inline bool all_percent(struct sim *s, unsigned percent)
{
    return rng_chance(&s->all->rng, percent * 1000);
}

static inline msec all_between(struct sim *s, msec low, msec high)
{
    return rng_between(&s->all->rng, low, high);
}

/* ---- all_layout.c ---- */

void all_draw_layout(struct sim *s);
bool all_is_witness(const struct sim *s, int host);
bool all_is_retired(const struct sim *s, int host);
bool all_serves(const struct sim *s, int host); /* it is neither a witness nor retired */
int all_count_serving_hosts(const struct sim *s);
bool all_is_remote(const struct sim *s, int host); /* in the second site */
bool all_has_rack_tag(int host);
void all_describe_host(struct sim *s, int host);
void all_describe_vm(const struct sim *s, int vm, Skein__VmDetail *detail); /* borrowed data */

/* ---- all_gates.c ---- */

const char *all_draw_window(struct sim *s);
void all_draw_gates(struct sim *s);
void all_set_gates(struct sim *s, json_t *rules); /* takes the list; before the agents start */
/* Returns true if a window, a notice period or a canary may delay the VM in this plan. */
bool all_gates_delay(const struct sim *s, const struct plan *p, int vm);
/* Returns true if the work reaches a rule's min_actions only with the VMs that other plans claim.
 */
bool all_gates_count_claimed_vms(const struct sim *s, const struct all_work *work, int n_own,
                                 int n_claimed);
/* Returns true if a closed window keeps work of this class from moving the VM from or to there. */
bool all_gates_close_host(const struct sim *s, const char *class, int vm, int host);

/* ---- all_rules.c ---- */

json_t *all_draw_rule(struct sim *s, const char *name);
void all_copy_rules(struct sim *s); /* from the replicated state, for the next functions */
bool all_rules_allow(const struct sim *s, int vm, int host);
bool all_rules_select(const struct sim *s, int vm);
/* These two judge a cluster without open plans, all of whose serving hosts accept VMs. */
bool all_rule_can_be_repaired(const struct sim *s, size_t index); /* or it holds already */
bool all_rules_block_drain(const struct sim *s, int host);

/* ---- all_settings.c ---- */

void all_apply_defaults(struct sim *s);
void all_copy_settings(struct sim *s); /* to every host, which the shells would do */
/* Returns the values of a config-set command, with each setting at this probability. */
json_t *all_draw_settings(struct sim *s, unsigned percent);
void all_list_undrawn_settings(const struct all_report *report, struct buf *ret);
void all_print_exempt_settings(void);

/* ---- all_world.c ---- */

void all_make_world(struct sim *s);
void all_advance_world(struct sim *s); /* by one step */
struct all_room *all_get_room(const struct sim *s, int host);
bool all_room_is_hot(const struct all_room *room); /* so hot that it must be evacuated */
bool all_room_is_cool(const struct all_room *room);
bool all_is_powered(const struct sim *s, int host);
/* The host has been running and connected to the leader for ALL_NOTICED_MS. */
bool all_is_well(const struct sim *s, int host);
bool all_has_quorum(const struct sim *s);
bool all_has_stable_leader(const struct sim *s);
bool all_is_frozen(const struct sim *s);
bool all_is_ha_frozen(const struct sim *s);                     /* by a freeze without --keep-ha */
bool all_is_open(const struct sim *s, int host);                /* no user has closed it to VMs */
bool all_fallback_stops(const struct sim *s, int host, int vm); /* in the host's drain */
bool all_is_voter(const struct sim *s, int host);
int all_count_vms(const struct sim *s, int host);
void all_start_vm(struct sim *s, int vm); /* as a careful user does with virsh */
void all_press_power_button(struct sim *s, int host);
void all_delay_hypervisor(struct sim *s, int host); /* of a host that has just woken */
void all_note_domain(struct sim *s, int host, int vm, const struct dom *next);
/* Decides the migration's fate and duration. */
void all_begin_migration(struct sim *s, struct migration *m);
void all_run_roll_task(struct sim *s, struct sim_host *h, const struct effect *e);

/* ---- all_office.c ---- */

void all_draw_office_hours(struct sim *s); /* sends a request */
/* `vms` has one bit for each VM. Their hours end after so many minutes. Sends a request. */
void all_set_office_hours(struct sim *s, uint64_t vms, int least_minutes, int most_minutes);
void all_advance_office(struct sim *s);                                 /* by one step */
void all_note_office_stop(struct sim *s, const struct plan *p, int vm); /* at its permit */
void all_note_office_start(struct sim *s, int vm, bool by_skein);
/* Returns true if the policy has shut the VM down, and its start is not overdue. */
bool all_may_rest(const struct sim *s, int vm);

/* ---- all_quorum.c ---- */

bool all_is_spare_voter(const struct sim *s, int host);
void all_let_reserve_sleep(struct sim *s); /* before the agents start */
bool all_is_voter_wake_forbidden(const struct sim *s);
void all_note_needed_voters(struct sim *s); /* sets all_host.vote_needed_at */
void all_check_quorum(struct sim *s);
/* For a command that was sent at `sent_at` without force, and has been accepted. */
void all_check_order_is_safe(struct sim *s, const json_t *command, msec sent_at);

/* ---- all_faults.c ---- */

void all_draw_fault(struct sim *s);
void all_overload_running_hosts(struct sim *s);
void all_heal(struct sim *s);

/* ---- all_hosts.c ---- */

bool all_is_removed(const struct sim *s, int host);
void all_retire_hosts(struct sim *s);              /* sends requests */
bool all_stays_off(const struct sim *s, int host); /* it is retired, and switched off */
void all_switch_host_off(struct sim *s);
void all_remove_host(struct sim *s); /* sends requests; one host at most is removed at a time */
void all_add_removed_host(struct sim *s);
void all_spread_revocations(struct sim *s); /* which the shells would do */
void all_check_restart(struct sim *s);      /* of a cluster at rest; sends requests */

/* ---- all_client.c ---- */

/* These functions run the cluster until the answer arrives, so events must not call them. */

/* Takes the command. Returns true if it was accepted. */
bool all_send_as(struct sim *s, const char *user, json_t *command);
bool all_send(struct sim *s, json_t *command);  /* as the admin */
bool all_force(struct sim *s, json_t *command); /* likewise, as with --force */
bool all_send_about_plan(struct sim *s, const char *user, const char *type, const char *plan);
json_t *all_get(struct sim *s, const char *path); /* a new reference, or NULL */
/* Returns a new reference to the answer or the refusal, or NULL after a timeout. */
json_t *all_post_and_wait(struct sim *s, const char *path, const json_t *body);
/* Takes the body, and does not wait. `query` and `user` may be NULL. */
void all_post(struct sim *s, const char *path, const char *query, const char *user, json_t *body);
/* Approves each waiting plan with this probability. */
void all_approve_plans(struct sim *s, unsigned percent);
void all_take_answer(struct sim *s, const struct effect *e);

/* ---- all_commands.c ---- */

void all_draw_command(struct sim *s);
/* Sends a command of this type, if it has a subject now. Returns true if it was accepted. */
bool all_try_command(struct sim *s, const char *type);
const char *all_find_exemption(const char *type); /* why it is never drawn, or NULL */
json_t *all_make_order(const struct sim *s, const char *policy); /* NULL: no such policy */

/* ---- all_members.c ---- */

void all_draw_members(struct sim *s, json_t *command);
void all_note_members(struct all_report *report, const json_t *command);
void all_list_undrawn_members(const struct all_report *report, struct buf *ret);

/* ---- all_bursts.c ---- */

void all_draw_burst(struct sim *s);                       /* one for each seed */
void all_start_scripts(struct sim *s, const char *names); /* with spaces; NULL: all scripts */
void all_continue_burst(struct sim *s);                   /* refills the queues from time to time */
void all_refill_queues(struct sim *s);
void all_note_full_queue(struct sim *s, const struct effect *answer);
const char *all_find_queue_exemption(enum shared_limit limit); /* why it is never full, or NULL */
bool all_is_burst_plan(const struct sim *s, const struct plan *p); /* it waits for an absent user */
void all_withdraw_burst(struct sim *s);                            /* sends requests */

/* ---- all_excuses.c ---- */

enum all_priority all_get_priority(const struct plan_body *body);
bool all_plan_is_open(const struct plan *p);
bool all_was_turned_down(const struct plan *p); /* by a user */
const struct plan_item *all_find_open_action(const struct sim *s, const struct plan *p, int vm);
bool all_is_at_work(const struct sim *s, const struct plan_item *i);
/* Returns the number of the VM's migrations that have ended in this state after `since`. */
unsigned all_count_results(const struct sim *s, int vm, Skein__ActionState state, msec since,
                           msec *ret_last);
/* Returns true if the work's own approval, or work of at least equal priority, delays it. */
bool all_is_held_up(const struct sim *s, const struct all_work *work);
bool all_is_backing_off(const struct sim *s, const struct all_work *work);
bool all_is_breaker_open(const struct sim *s, const char *class);
bool all_may_migrate(const struct sim *s, const struct all_work *work);

/* ---- all_slots.c ---- */

/* Returns true if the slots are taken by migrations that are entitled to them. */
bool all_may_wait_for_slot(const struct sim *s, const struct plan_move *wanted,
                           enum all_priority priority);
/* Returns true if the slots are taken at all. */
bool all_has_reached_limit(const struct sim *s, const struct plan *p,
                           const struct plan_move *wanted);

/* ---- all_feasible.c ---- */

bool all_can_move(const struct sim *s, int vm); /* in a drain or an evacuation */
bool all_can_move_as(const struct sim *s, int vm, const char *class);
/* Returns true if no waiting would let a drain migrate the VM. */
bool all_must_stay(const struct sim *s, int vm, int host);
bool all_is_in_site_drain(const struct sim *s, int host);
bool all_can_take(const struct sim *s, const struct all_work *work, int host);
/* Returns true if the work's plan can migrate the VM there together with its affinity group. */
bool all_can_take_group(const struct sim *s, const struct all_work *work, int host);
/* The same for work without a plan. `vms` has one bit for each VM of the group. */
bool all_can_take_all(const struct sim *s, const struct all_work *work, uint64_t vms, int host);
bool all_can_empty(const struct sim *s, int host); /* by the open rolling update */
/* Returns true unless the reserve of skein roll start --n-plus clearly remains without the host. */
bool all_roll_may_lack_reserve(const struct sim *s, int host);
bool all_has_destination(const struct sim *s, const struct all_work *work, int source);

/* ---- all_progress_load.c ---- */

bool all_exceeds_hourly_limit(const struct sim *s, const struct plan *p);
void all_check_load(struct sim *s);

/* ---- the invariants ---- */

bool all_awaits_restart(const struct sim *s, int vm);
void all_check_progress(struct sim *s);
void all_check_refusal(struct sim *s, const json_t *command, const json_t *answer);
void all_check_reserve(struct sim *s, const json_t *command, const json_t *answer);
void all_check_effect(struct sim *s, const json_t *command, const json_t *answer);
void all_check_committed(struct sim *s, const struct state_change *change);
void all_check_migration(struct sim *s, const struct migration *m);
void all_check_order(struct sim *s, const struct hv_move *move); /* to migrate a VM */
void all_check_wake(struct sim *s, int waker, int host);
void all_check_cancellations(struct sim *s);
void all_note_stuck_vms(struct sim *s);
void all_check_listings(struct sim *s, msec elapsed); /* sends requests */
void all_check_drains(struct sim *s);                 /* sends requests */
void all_check_told(struct sim *s);
void all_come_to_rest(struct sim *s);

/* ---- all_report.c ---- */

/* Records that the check has applied, and fails the seed unless `holds`. */
void all_require(struct sim *s, enum all_check check, bool holds, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/* Advances the clock while `is_due`, and resets it otherwise. Returns true once, at the limit. */
bool all_watch(msec *clock, bool is_due, msec elapsed, msec limit);
void all_note_overlaps(struct sim *s);
void all_add_to_report(const struct sim *s);
/* Adds a line for each command that was never accepted, and each member or setting never drawn. */
void all_list_uncovered(const struct all_report *report, struct buf *ret);
bool all_is_check(const char *name);
/* Returns false if some pair of features has never overlapped, or some queue was never full. */
bool all_print_report(const struct all_report *report);

/* ---- all_run.c ---- */

void all_make(struct sim *s); /* draws the features and the cluster's size */
void all_run(struct sim *s);
/* Makes the next draws depend only on the seed, the step of the run and `choice`. A seed then keeps
 * most of its commands and faults when the product changes. */
void all_reseed(struct sim *s, uint64_t choice);
void all_wait(struct sim *s);          /* for one step */
void all_finish_drills(struct sim *s); /* waits for the wake tests and the fence drill */
void all_free(struct all_sim *all);    /* NULL is fine */

/* ---- all_scenarios.c ---- */

struct all_scenario {
    const char *name;
    int hosts;
    const char *features; /* their names, separated by spaces */
    const char *vms;      /* the number of each VM's host, such as "1123" */
    void (*play)(struct sim *s);
    void (*arrange)(struct sim *s); /* changes the world before the agents start; may be NULL */
};

const struct all_scenario *all_scenario_at(size_t i); /* NULL: there are no more */

/* ---- all_restrictions.c ---- */

const struct all_scenario *all_restriction_scenario_at(size_t i); /* likewise */

#endif
