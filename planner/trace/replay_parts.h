/* replay_parts.h - the fleet as replay.c and replay_snapshot.c see it. */
#ifndef SKEIN_PLANNER_TRACE_REPLAY_PARTS_H
#define SKEIN_PLANNER_TRACE_REPLAY_PARTS_H

#include "planner/core/energy.h"
#include "planner/core/model/model.h"
#include "planner/core/model/profile.h"
#include "planner/core/model/write_budget.h"
#include "planner/trace/replay.h"

enum fleet_power { FLEET_ON, FLEET_STANDBY, FLEET_WAKING };

/* A host at CloudSim's last look, in MIPS. wanted: what it would give if it had enough. */
struct fleet_look {
    double asked, wanted, given;
};

struct fleet_host {
    json_t *doc; /* within replay.doc */
    const char *name;
    enum fleet_power power;
    enum host_state first_state; /* HOST_UP for a host in standby */
    double cores;
    struct energy_model energy;
    bool has_curve; /* policies see the power only if it was measured */
    msec wake_ms;
    msec woken_at;          /* wall time of the last wake-up; 0: none during the replay */
    msec woken_before;      /* time of the wake-up before woken_at */
    int64_t power_day;      /* day of the last power state change, in days since 1970 */
    int power_changes;      /* number of power state changes on that day */
    msec standby_at;        /* wall time of the last standby; 0: none during the replay */
    const char *standby_by; /* its policy; within replay.movers */

    struct {
        const char *of, *by;
    } undone; /* the policies of a standby, and of a wake-up that soon ended it; or NULL */

    double celsius, inlet, limit, celsius_per_watt; /* NAN: not known */
    double throttle_celsius;
    bool follows_watts;           /* if false, celsius_per_watt refers to heat_relative_power() */
    double celsius_before, trend; /* at the sample before; degrees a minute since, NAN: not known */
    /* As last counted. */
    double asked, watts; /* cores */
    int n_vms;
    struct fleet_look look;
    double capacity_mib; /* for VMs; 0: not known */
    double capacity_vcpus;
    double used_mib;    /* follows the moves; NAN: not known */
    double written_mib; /* by all disk copies */
    struct write_charge charge;
};

/* A plan's shutdown or start overrules the trace. */
enum fleet_switch {
    FLEET_AS_RECORDED,
    FLEET_STOPPED, /* until a plan starts the VM */
    FLEET_STARTED, /* without a load, until the trace shows that the VM runs */
};

#define VM_VALUE(member) VM_VALUE_##member

enum vm_value {

#define X(member, ...) VM_VALUE(member),
    VM_METRICS(X)
#undef X
        N_VM_VALUES
};

/* A host's copy of one file of a VM that has left. */
struct fleet_copy {
    int file, host;
    int64_t unchanged_mib; /* at `since` */
    msec since;
};

struct fleet_vm {
    json_t *doc;     /* within replay.doc; change it only through fleet_edit_vm() */
    const char *id;  /* its UUID, or else its name; within doc */
    struct buf text; /* doc as canonical JSON; empty after a change */
    /* The measurements that change with every sample are kept out of doc (replay_text.c). */
    milli values[N_VM_VALUES];

    struct {
        int host, moves_24h;
        msec last_move;
        bool is_idle;
        int64_t copies_hour; /* counted from 1970 */
    } written;               /* what doc says */

    int host; /* -1: nowhere */
    int left; /* the host before, or -1 */
    bool moving;
    bool is_active; /* running or paused */
    enum fleet_switch switched;
    int n_stops;            /* by plans */
    const char *stopped_by; /* the policy of the last one; within replay.movers */
    bool gone;              /* for good: no snapshot has it any more */
    msec last_move;         /* wall, or QUANTITY_UNKNOWN */
    int moves_24h;
    double vcpus, memory_mib, used_mib;
    struct fleet_copy *copies; /* owned */
    size_t n_copies, cap_copies;
};

/* A host during one sample; NAN: not known. */
struct fleet_past {
    double values[5]; /* see replay_history.c */
};

#define FLEET_PAST 60 /* samples that are kept */

/* One action of a plan under way. */
struct fleet_act {
    enum plan_action_type type;
    int mover;       /* whose plan it is: index of replay.movers */
    int step, vm;    /* vm -1: concerns the host */
    int from, to;    /* from -1: not known */
    bool is_offline; /* the VM was shut off when the plan began */
    bool is_final;   /* of a shutdown */
    bool copies_disks;
    bool saves_power; /* its disk copy is charged to the write budget */
    msec takes, ends; /* ends -1: not begun */
};

struct fleet_key {
    const char *key; /* UUID or name, within replay.doc */
    int vm;
};

struct replay {
    const struct trace *t; /* borrowed */
    json_t *doc;           /* the snapshot as it was last made */
    struct fleet_host *hosts;
    const json_t *vm_externals; /* those that the VMs' docs have; within the trace, or NULL */
    json_t *host_index;         /* {NAME: position in hosts}; owned */
    struct fleet_vm *vms;
    int n_vms;              /* as t->n_vms, but the trace may be freed first */
    struct fleet_key *keys; /* sorted */
    size_t n_keys;
    struct fleet_past *past; /* [FLEET_PAST][n_hosts], in turn */
    struct fleet_act *acts;  /* left of the plans under way, each in the order of its steps */
    size_t n_acts;
    msec now;
    int sample, moves;
    struct profile
        profile;     /* learned since the beginning, and what the first snapshot had learned */
    json_t *movers;  /* [{policy, class}] of all that have begun a plan; owned */
    bool overlapped; /* the plans under way were made without knowing a later change */
    struct replay_totals totals;
    struct replay_totals rates; /* what a second adds to them since CloudSim's last look */
    struct replay_row *rows;
    struct replay_move *log;
    size_t n_log, cap_log;
    struct replay_standby *standbys;
    size_t n_standbys, cap_standbys;
    struct replay_power_change *power_changes;
    size_t n_power_changes, cap_power_changes;
    double standby_watts;
    int64_t write_budget_gib;
};

void fleet_count(struct replay *r); /* what each host is asked for */

/* Returns the state that the trace gives the host now. It is HOST_UP during a standby. */
enum host_state fleet_get_host_state(const struct replay *r, int host);
bool fleet_is_offline(const struct replay *r, int host);

int fleet_host_named(const struct replay *r, const char *name); /* or -1 */
int fleet_vm_named(const struct replay *r, const char *uuid, const char *name);
const char *fleet_vm_id(const struct replay *r, int vm); /* its UUID, or else its name */

/* Moves the VM's measurements from its doc into its values. */
void fleet_take_vm_values(struct fleet_vm *vm);
/* Returns the VM's doc for a change. */
json_t *fleet_edit_vm(struct fleet_vm *vm);
/* Writes replay.doc as JSON, with the VMs' values and history. */
int replay_write_text(struct replay *r, struct buf *out, struct err *err);

/* Starts, stops and restarts the VMs, and sets their memory use, as in the current sample. */
void fleet_follow_vms(struct replay *r);
/* Carry out a plan's shutdown and start. */
void fleet_stop_vm(struct replay *r, struct fleet_vm *vm, const char *policy, bool is_final);
void fleet_start_vm(struct replay *r, struct fleet_vm *vm, const char *policy);
void fleet_set_vm_memory(struct replay *r, struct fleet_vm *vm, double used_mib);
void fleet_change_power(struct replay *r, struct fleet_host *h, enum fleet_power power,
                        const char *policy);

/* Reads the first snapshot's kept copies and write budget. */
void fleet_init_disks(struct replay *r);
/* Call this before the migration's VM changes its host. */
void fleet_copy_disks(struct replay *r, const struct fleet_act *a);
/* Writes the present state of the kept copies and the write budget into replay.doc. */
void fleet_update_disks(struct replay *r);

/* End the actions that are due, and begin the steps that follow them. */
void fleet_end_due(struct replay *r);

/* Keep what the hosts are like in this sample; put what was kept into the snapshot's history. */
void past_note(struct replay *r);
void past_put(const struct replay *r, json_t *history);
/* Appends a comma and the history's member "vms", unless the first snapshot's history holds. */
void past_write_vms(const struct replay *r, struct buf *out);

/* Let time pass, counted as CloudSim does; take away the VMs that it takes for completed now. */
void cloudsim_pass(struct replay *r, msec until);
void cloudsim_end_idle(struct replay *r);

#endif
