/* ha.h - the simulation with high availability enabled (simulate --ha). It uses the same agents,
 * network, Raft model and users, and adds reboots, hung hosts, BMCs and libvirt's start hook.
 *
 *   ha_hosts.c      the hook, starts and power
 *   ha_bmc.c        fence devices that work, lie or are dead
 *   ha_checks.c     the invariants, which replace those of witness.c
 *   ha_run.c        one seed: set-up, random faults, and the operator who cleans up
 *   ha_restore.c    backups, the loss of the voters' state, the restore and the recovery
 *   ha_shortage.c   seeds with too little capacity, and their invariants
 *   ha_scenarios.c  public incidents, as scripts of faults */
#ifndef SKEIN_TESTS_SIM_HA_H
#define SKEIN_TESTS_SIM_HA_H

#include "tests/sim/sim.h"

#define HA_FOR_GOOD (INT64_MAX / 4)
#define HA_HOOKS_MAX 256
#define HA_DAY ((msec)86400000)
#define HA_AFTER_VM 1 /* starts after the first VM, in seeds with a start order */
#define HA_AFTER_TIMEOUT_S 60
#define HA_GUEST_STOP_MS 20000 /* the longest shutdown of a guest */
#define HA_CRASH_RESTARTS 4    /* within an hour, by default: three in place and one elsewhere */

enum bmc_kind {
    BMC_WORKS,
    BMC_NONE,        /* no device is configured */
    BMC_DEAD,        /* every call times out */
    BMC_IGNORES_OFF, /* it accepts "off" and does nothing */
    BMC_SAYS_OFF,    /* its address belongs to a machine that is off */
};

struct ha_sim_host {
    enum bmc_kind bmc;
    bool off;                 /* until it boots at power_until */
    bool fenced;              /* a fencer has powered it off while it ran, outside of a drill */
    bool never_wakes;         /* from standby */
    bool is_at_risk;          /* by the leader's last check, one of its VMs would not restart */
    bool gate;                /* the hook is installed ... */
    bool listed[SIM_VMS_MAX]; /* ... with this list */
    unsigned hooks;           /* that wait; libvirt answers no observation meanwhile */
    msec healthy_since;       /* its agent has been reachable by the voters; 0: it is not */
    msec answers_since[SIM_HOSTS_MAX]; /* its libvirt has been answering that host; 0: it is not */
};

/* A start that waits for libvirt's hook. */
struct hook {
    uint64_t token; /* 0: the slot is free */
    int host, vm;
    uint64_t boot;
    bool incoming;
    void (*done)(struct sim *s, const struct hook *hook, bool passed);
    uint64_t job;               /* of the agent's call, if the agent asked for the start ... */
    unsigned life;              /* ... in this life */
    struct migration migration; /* an incoming one */
};

struct ha_sim_vm {
    bool autostart;
    bool shut_down;           /* by a user, and not started by one since */
    bool shutdown_noticed;    /* the voters have recorded that */
    bool start_requested;     /* a user has tried to start it since */
    bool is_stopping;         /* the guest has received Skein's request to shut down */
    msec deaf_until;          /* it ignores such requests until then */
    unsigned restarts;        /* by Skein */
    unsigned crashes;         /* of its process, and panics */
    unsigned host_failures;   /* of hosts that had the VM, or may have been starting it */
    uint64_t failed_hosts;    /* one bit for each of these hosts */
    unsigned crash_restarts;  /* by Skein, since an operator last intervened */
    uint64_t restarted_after; /* the time of the crash that Skein has last answered */
    bool is_settled;          /* its record was running or crashed, with one holder at most */
    bool down_by_crash;       /* the voters have recorded a crash, and it has not started since */
    bool lost_host;           /* a host has failed under it since the last power cut of all hosts */
    unsigned priority;        /* 0: the default */
    bool is_gold;             /* its metadata has the tag tier=gold, and no start order */
    bool must_wait;           /* for the VM before it in the start order ... */
    uint64_t outage;          /* ... in the outage with this down_since_ms ... */
    msec waits_since;         /* ... which the voters recorded at this time */
    int host_in_backup;       /* -1: it did not run on one host */
    bool is_outdated;         /* it has changed since the backup, and has not been seen running */
    bool held_at_loss[SIM_HOSTS_MAX];
};

struct ha_sim {
    struct ha_sim_host hosts[SIM_HOSTS_MAX];
    struct ha_sim_vm vms[SIM_VMS_MAX];
    struct hook hooks[HA_HOOKS_MAX];
    uint64_t last_hook;
    bool ready;             /* all VMs are protected, and the invariants apply */
    bool is_disabled;       /* by a scenario, or in the mode of days.h */
    bool enters_standby;    /* the policy puts the hosts that do not vote into standby */
    bool restarts_panicked; /* the setting ha.on_panic */
    bool clocks_were_wrong; /* by more than faults.c makes them */
    bool had_blackout;      /* all hosts were off at the same time */
    bool has_order;         /* see HA_AFTER_VM */
    bool is_short;          /* of capacity */
    bool uses_standby;
    char *backup;       /* owned; NULL: none was made */
    msec state_lost_at; /* 0: never */
    unsigned fences_per_hour, start_failures /* in 100000 */;
};

/* ---- ha_hosts.c ---- */

void ha_hosts_make(struct sim *s);
void ha_add_metadata(const struct sim *s, int vm, Skein__VmDetail *detail); /* borrowed data */
void ha_hosts_tick(struct sim *s);
/* True if it was a call that only this mode has, or an observation. */
bool ha_job(struct sim *s, struct sim_host *h, struct effect *e);
void ha_answer(struct sim *s, int host, unsigned life, const struct hv_result *r, msec delay);
/* True if it was the agent's answer to a hook. */
bool ha_hook_answered(struct sim *s, const struct effect *e);
void ha_hook(struct sim *s, const struct hook *hook, bool incoming);
/* As virsh start, or as autostart. */
void ha_user_starts(struct sim *s, int host, int vm);
void ha_user_shuts_down(struct sim *s, int vm);
void ha_kill_vm(struct sim *s, int vm);  /* as the OOM killer does */
void ha_panic_vm(struct sim *s, int vm); /* libvirt preserves the guest */
void ha_set_clock(struct sim *s, int host, msec error);
void ha_power_off(struct sim *s, struct sim_host *h, msec duration);
void ha_power_on(struct sim *s, struct sim_host *h);
void ha_hang(struct sim *s, struct sim_host *h, msec duration);
void ha_isolate(struct sim *s, int host, msec duration);
int ha_running_on(const struct sim *s, int vm); /* -1: nowhere */

/* ---- ha_bmc.c ---- */

bool ha_libvirt_answers(const struct sim *s, int from, int host);
void ha_bmc_job(struct sim *s, struct sim_host *h, struct effect *e);

/* ---- ha_checks.c ---- */

void ha_check_tick(struct sim *s);
void ha_check_domain(struct sim *s, int host, int vm); /* it has changed */
void ha_check_committed(struct sim *s, const struct state_change *change);
void ha_check_started(struct sim *s, int host, int vm, bool by_skein);
void ha_check_destroy(struct sim *s, int host, int vm);
void ha_check_power_off(struct sim *s, const struct sim_host *fencer, int host);
/* The voters leave the VM to the operator, who may be told so only for a good reason. */
void ha_check_waits(struct sim *s, int vm);
void ha_check_recorded(struct sim *s); /* once the faults have ended */
/* The first VM that should run and does not; -1: none. */
int ha_first_down(const struct sim *s);

/* ---- ha_run.c ---- */

void ha_run(struct sim *s);
void ha_confirm(struct sim *s, int host); /* as the operator, if the host is off and lost */

/* ---- ha_restore.c ---- */

void ha_restore_make(struct sim *s);
void ha_back_up(struct sim *s);
void ha_lose_state(struct sim *s);
bool ha_is_state_lost(const struct sim *s); /* and not restored yet */
void ha_restore_backup(struct sim *s);      /* one attempt, if the state is lost */
/* As skein recover for the same voters, from a log that has only the first n_entries. */
void ha_recover_log(struct sim *s, size_t n_entries);

/* ---- ha_shortage.c ---- */

void ha_shortage_make(struct sim *s);
void ha_shortage_predicted(struct sim *s, const json_t *shortfalls);
void ha_shortage_play(struct sim *s);

/* ---- ha_scenarios.c ---- */

struct ha_scenario {
    const char *name;
    int hosts;
    void (*play)(struct sim *s);
    int voters;   /* 0: by the seed */
    bool standby; /* the hosts that do not vote are in standby, and a restart needs one of them */
};

const struct ha_scenario *ha_scenario_at(size_t i); /* NULL: there are no more */

/* ---- disks.c ---- */

char *disks_format_definition(const struct sim *s, int vm); /* the domain XML; to be freed */
uint64_t disks_hash_definition(const struct sim *s, int vm);
/* Skein starts the VM from this definition. */
void disks_check_definition(struct sim *s, int vm, const char *xml);
/* A user has requested a restart, and so has chosen the image that the inventory names. */
void disks_accept_stored_definition(struct sim *s, int vm, const Skein__VmRecord *record);

#endif
