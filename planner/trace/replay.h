/* replay.h - a trace lived through again, with somebody deciding what moves.
 * Pure. The fleet's state between samples follows from the plans that are handed in: migrations
 * take the time that their plan predicts and cost the VM 10 % of its processor meanwhile (as in
 * CloudSim), hosts draw power as in energy.h, and where the first snapshot shows how warm a host is
 * at how many watts, its processor follows the power drawn with one lag.
 *
 * Measures (Beloglazov and Buyya, CCPE 24(13), 2012): SLATAH is the share of active host time in
 * which VMs asked for more than the host has; PDM what migrations kept from VMs, of all that was
 * asked for; SLAV their product; ESV that times the energy. */
#ifndef SKEIN_PLANNER_TRACE_REPLAY_H
#define SKEIN_PLANNER_TRACE_REPLAY_H

#include "planner/core/plan/plan_doc.h"
#include "planner/trace/trace.h"

struct replay;

/* Borrows the trace. */
int replay_new(const struct trace *t, struct replay **ret, struct err *err);
void replay_free(struct replay *r);
DEFINE_CLEANUP(struct replay, replay_free)

void replay_set_standby_watts(struct replay *r, double watts);

msec replay_now(const struct replay *r);
bool replay_ended(const struct replay *r);
/* Returns true if the trace has no measurements now, so that nothing should be decided. */
bool replay_is_in_gap(const struct replay *r);
/* Is a plan being carried out? Of this policy? A policy is not evaluated while its plan runs. */
bool replay_busy(const struct replay *r);
bool replay_runs_plan_of(const struct replay *r, const char *policy);

/* Put an entry into a list of every later snapshot ("guards", "policies"). It updates the entry
 * with the same "name", if there is one. Steals the entry. */
void replay_put_named(struct replay *r, const char *list, json_t *entry);

/* skein.snapshot/1 as of now, to be freed. */
int replay_snapshot(struct replay *r, char **ret, size_t *ret_len, struct err *err);

/* Begin a plan made from that snapshot; copies what it needs. Actions that do not fit the fleet are
 * skipped, as an agent's pre-check would. Plans of different policies run side by side, as in a
 * cluster (agent/core/arbiter/proposal.c): if two concern one VM, or one host in opposite
 * directions, the plan that only optimises gives way. Returns whether the plan has begun. */
bool replay_begin(struct replay *r, const struct plan_doc *plan);

/* Makes a policy's earlier stop of this VM final. id may be NULL. */
void replay_retire_vm(struct replay *r, const char *id);

/* Lets time pass within the sample. Returns false, and does nothing, if the sample would end. */
bool replay_wait(struct replay *r, msec duration);

/* On to the next sample. */
void replay_advance(struct replay *r);

struct replay_totals {
    double joules, asked, unmet, unmet_moving; /* core seconds */
    double active_s, overloaded_s;             /* of hosts */
    long migrations, pingpongs, excursions;    /* excursions: times a processor passed its limit */
    double moved_mib;                          /* memory size of the VMs that moved */
    double written_mib;                        /* by disk copies */
    double throttled_vm_s;                     /* of VMs on hosts at their throttling temperature */
    double overheated_s;                       /* of hosts above their maximum CPU temperature */
    double standby_s;                          /* of hosts */
    long wakes;
    long shutdowns, starts; /* by plans */
    int most_power_changes; /* the most times that one host changed its power state in a UTC day */
    long vms_gone;          /* that CloudSim takes for completed */
};

const struct replay_totals *replay_totals(const struct replay *r);

/* A host as it is now. */
struct replay_host {
    const char *name;
    double celsius; /* CPU temperature, or NAN if it is not known */
    double asked, cores, watts;
    double celsius_per_watt, inlet_celsius; /* NAN: not known */
    double written_mib;                     /* by disk copies, so far */
    int vms;
    bool awake;
};

void replay_host(const struct replay *r, int host, struct replay_host *ret);
/* Updates what replay_host() returns, for the current sample and placement. */
void replay_update_hosts(struct replay *r);
int replay_vm_host(const struct replay *r, int vm);     /* or -1 */
double replay_vm_asked(const struct replay *r, int vm); /* cores, now */

/* Every move that has ended, in order. */
struct replay_move {
    msec at;
    int vm, from, to;
    const char *vm_name, *policy; /* the replay's; policy may be NULL */
    double mib;
    bool reverses; /* back to the host that the VM left within a day */
    int mover;     /* private */
};

const struct replay_move *replay_moves(const struct replay *r, int *ret_n);

/* Every standby that a plan has begun, in order. */
struct replay_standby {
    int host;
    msec from, until; /* until is 0 while it lasts */
};

const struct replay_standby *replay_standbys(const struct replay *r, int *ret_n);

/* Every standby, wake-up, shutdown and start, in order. Omits the VMs that the trace switches. */
struct replay_power_change {
    msec at;
    enum plan_action_type type;
    int host;
    const char *vm_name, *policy; /* the replay's; each may be NULL */
};

const struct replay_power_change *replay_power_changes(const struct replay *r, int *ret_n);

/* Begin these moves (vm, to) all at once, without a plan; in a trace of trace_cloudsim(). */
void replay_begin_moves(struct replay *r, const struct replay_move *moves, size_t n);

/* One row a sample, for the picture. */
struct replay_row {
    msec at;
    int active_hosts, moves;
    double asked, watts; /* cores */
    double imbalance;    /* mean absolute deviation of the use of hosts that are awake, percent */
    int busiest;         /* the host whose VMs ask for the largest share of its CPU, or -1 */
    double busiest_pct;
    double joules; /* from the start of the replay to the end of this sample */
};

const struct replay_row *replay_rows(const struct replay *r, int *ret_n);

#endif
