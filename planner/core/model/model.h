/* model.h - the frozen snapshot as plain C: what the planner knows, and nothing else.
 * Pure. Parsed once by model_parse(), then only read; index-based, so that arrays beside it
 * (one entry a host, one a VM) need no pointers. Every string belongs to the model and is interned:
 * within one model, equal strings have equal pointers.
 *
 * Quantities are int64 in the unit that the name says; milli where fractions matter (thousandths).
 * What was absent or null is QUANTITY_UNKNOWN (numbers), NULL (strings), TRI_UNKNOWN, or a list
 * with known == false. Unknown is never 0: who needs an unknown quantity must refuse. */
#ifndef SKEIN_PLANNER_CORE_MODEL_MODEL_H
#define SKEIN_PLANNER_CORE_MODEL_MODEL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "planner/core/model/arena.h"
#include "planner/core/model/metrics.h"
#include "planner/core/model/rule_types.h"
#include "planner/core/model/storage_rule.h"
#include "planner/core/model/thermal.h"
#include "proto/base/err.h"
#include "proto/base/hash.h"
#include "proto/base/units.h"

#define MODEL_NONE (-1) /* no host, no VM, no rule */

enum tri { TRI_UNKNOWN = -1, TRI_NO = 0, TRI_YES = 1 };

/* enum name, name in documents */
#define HOST_STATES(X)                                                                             \
    X(UNKNOWN, "unknown")                                                                          \
    X(UP, "up")                                                                                    \
    X(CORDONED, "cordoned")                                                                        \
    X(DRAINING, "draining")                                                                        \
    X(MAINTENANCE, "maintenance")                                                                  \
    X(QUARANTINE, "quarantine")                                                                    \
    X(STANDBY, "standby")                                                                          \
    X(OFFLINE, "offline")

#define VM_STATES(X)                                                                               \
    X(UNKNOWN, "unknown")                                                                          \
    X(RUNNING, "running")                                                                          \
    X(PAUSED, "paused")                                                                            \
    X(SUSPENDED, "suspended")                                                                      \
    X(STOPPED, "stopped")                                                                          \
    X(CRASHED, "crashed")

enum host_state {

#define X(name, text) HOST_##name,
    HOST_STATES(X)
#undef X
};

enum vm_state {

#define X(name, text) VM_##name,
    VM_STATES(X)
#undef X
};

/* So begin the names of rules that keep a VM where it is because its last moves failed. Each
 * snapshot has its own; what people ask for by name goes over them. */
#define MODEL_BACK_OFF "back-off: "
/* A rule named "claim: PLAN/NUMBER" keeps VMs in place because that plan is responsible for them.
 */
#define MODEL_CLAIM "claim: "

/* So begins the blocker of a VM on whose disk a block job runs: it passes, the others do not. */
#define MODEL_BLOCK_JOB "a block job"

struct model_strings {
    const char **items;
    int n;
    bool known; /* false: the snapshot does not say; known and n == 0: there are none */
};

#define model_list_has(list, interned) ARRAY_CONTAINS((list)->items, (list)->n, interned)

struct model_tag {
    const char *key, *value;
};

struct model_tags {
    struct model_tag *items; /* in the document's order */
    int n;
};

struct model_value {
    const char *name;
    milli value;
};

/* Named numbers from outside Skein. An unknown value has no item. */
struct model_values {
    struct model_value *items;
    int n;
};

struct model_alert {
    const char *name;
    msec since;
    struct model_tags labels;
};

struct model_hugepages {
    int64_t size_kib, total, free; /* pages */
};

struct model_numa {
    milli cores;
    int64_t memory_mib, free_mib;
};

struct model_storage {
    const char *name;
    const char *mount;            /* which shared file system, and where; or NULL */
    const char *mount_by_address; /* the same with the server's address for its name; or NULL */
    const char *fault;            /* why it takes no disks, as "PROBLEM; REMEDY"; or NULL */
    enum tri shared;
    int64_t free_mib, total_mib;
    int64_t planned_mib; /* the space that applied_new() has subtracted from free_mib */
};

#define MODEL_CURVE 11 /* watts at 0, 10, ... 100 % load */

struct model_host {
    const char *name;
    enum host_state state;
    const char *implausible; /* why nothing may enter it, or NULL */
    msec observed_at;        /* wall clock */
    msec last_failure;       /* wall clock: when it last became unreachable without a plan */
    int64_t incarnation;
    const char *failure_domain; /* path with '/', or NULL: a domain of its own */
    const char *site;           /* or NULL; all hosts without a site count as one site */
    const char *failover_site;  /* its VMs may also restart in this site; or NULL */
    const char *drain_to_site;  /* a site drain moves its VMs to this site; or NULL */
    struct model_tags tags;
    enum tri voter;
    const char *carrier;        /* the manager whose VMs it takes, or NULL */
    struct model_alert *alerts; /* that fire */
    int n_alerts;
    const char *drain_fallback; /* of VMs that cannot leave: "shutdown", "suspend", ...; or NULL */

    HOST_METRICS(METRIC_MEMBER)
    struct model_values external;

    milli inlet_critical_celsius;         /* inlet_max_celsius can be a mere warning */
    milli cpu_throttle_celsius;           /* the temperature at which the CPU throttles */
    milli throttled_percent, fan_percent; /* of the time, and of the fastest fan's full speed */
    const char *failed_parts;             /* fans and power supplies, by name; or NULL */
    struct thermal thermal;

    milli cores;
    milli cpu_overcommit; /* a setting: 1000 where absent */
    const char *cpu_model;
    struct model_strings cpu_features, usable_models;
    const char **cpu_sorted; /* cpu_features by name */
    int cpu_class;           /* equal where model and features are; MODEL_NONE: not known */

    int64_t total_mib;
    int64_t reserved_mib;    /* a setting: 0 where absent */
    milli memory_overcommit; /* a setting: 1000 where absent */

    struct model_hugepages *hugepages;
    int n_hugepages;
    bool hugepages_known;
    struct model_numa *numa;
    int n_numa;
    bool numa_known;

    milli curve_watts[MODEL_CURVE]; /* [0] is QUANTITY_UNKNOWN where the curve is not known */
    enum tri can_wake, standby_allowed;
    int64_t wake_seconds;
    msec last_wake_proof;
    msec woken_at;          /* when Skein last woke the host, unless that was a wake test */
    int64_t wakes_24h;      /* number of wake-ups in the last 24 hours, without wake tests */
    const char *standby_by; /* the policy that put the host into standby, or NULL */
    const char *needed_for; /* the reason to stay up: "plan", "roll", "placement" or NULL */
    /* The duty or missing wake path that forbids standby, as a clause, or NULL. */
    const char *stays_awake;
    /* Why the host might not return from standby after a failure, as a clause, or NULL. */
    const char *reserve_obstacle;
    int64_t written_mib;   /* its unpaid charge (write_budget.h); unknown: none */
    bool has_standby_wish; /* derived: the policy that is being evaluated names it in c:standby */
    enum tri stores_bmcs;  /* it can wake every host that has a BMC */
    bool spare_voter;      /* derived: it votes, but may enter standby (sleeping_reserve.h) */

    struct model_storage *storage;
    int n_storage;
    bool storage_known;
    struct model_strings networks, machines;
    struct model_network *connectivity; /* network.h; a network without an entry is not checked */
    int n_connectivity;
    struct model_strings offers;                 /* "KIND:VALUE" (constraints/needs.h) */
    int64_t migration_mbps;                      /* 10^6 bit/s */
    int64_t interface_mbps;                      /* observed; the path may be slower; 0: unknown */
    int64_t migration_limit_mib_s;               /* of all outgoing migrations; 0: none */
    enum tri counts_tls_records;                 /* TRI_NO for an agent before 0.5.0 (rekey.h) */
    int64_t zstd_mib_s;                          /* of one core at zstd level 3; 0: unknown */
    int64_t measured_out_mbps, measured_in_mbps; /* where moves found the link slower */
    int64_t measured_setup_ms;                   /* of a move that leaves: all but its copying */
    const char *arch, *qemu, *libvirt;
    struct model_strings fixed_defects;   /* backported fixes (defects.h) */
    const char *host_uuid, *lock_manager; /* as libvirt has them; NULL: unknown */
    struct model_strings saved_images;    /* names of VMs that have a managed save image here */

    enum tri shuts_down;                     /* its VMs stop unless they leave */
    const char *cannot_receive;              /* why every migration to it fails, or NULL */
    const char *may_not_receive;             /* why migrations to it probably fail, or NULL */
    int64_t failed_arrivals;                 /* recent migrations to it that failed in a row */
    struct model_strings hooks;              /* libvirt's hook scripts: "NAME DIGEST" */
    struct model_strings on_demand_networks; /* patterns of the networks that its hooks create */

    int *vms; /* indices of the VMs on it (stopped ones too), in the model's order */
    int n_vms;
};

struct model_device {
    const char *type;
    enum tri migratable; /* never unknown in a struct model */
};

/* "secret@vda:UUID" */
struct model_need {
    const char *kind, *of; /* "secret" or "file/cd", "vda"; of may be "" */
    const char *offer;     /* "secret:UUID", as the host that has it says */
};

/* A host's old copy of a file, from when the VM left that host (kept_copies.h). */
struct model_kept_copy {
    const char *host;
    int64_t unchanged_mib; /* an estimate */
};

/* A local file or device that a disk copy brings to the destination. */
struct model_file {
    const char *disk, *path; /* "vda" */
    const char *directory;   /* the directory part of `path` */
    const char *pool;        /* the pool, if the VM refers to the file as a volume; or NULL */
    int64_t mib;
    int64_t growth_mib;     /* by how much a thin disk can still grow; may be unknown */
    enum tri read_only;     /* TRI_YES: the file is copied only if the destination lacks it */
    enum tri deleted;       /* TRI_YES: the source deletes its file after the copy */
    enum tri needs_holes;   /* TRI_YES: the copy is refused if it would not stay sparse */
    enum tri by_difference; /* TRI_YES: only what differs is sent, and the source keeps a copy */
    const char *full_copy_reason; /* why that is not so for a running VM; or NULL */
    struct model_kept_copy *kept_copies;
    int n_kept_copies;
};

/* The sites to which a VM may go. The caller of the planner widens it; a snapshot cannot. */
enum site_reach { REACH_OWN_SITE, REACH_FAILOVER_SITE, REACH_ANY_SITE };

/* A VM is idle while the mean CPU use of each minute is below this. The timers of an unused guest
 * need a few hundredths of a core, whatever its number of vCPUs. */
#define MODEL_IDLE_MILLICORES 100

struct model_vm {
    const char *name, *uuid; /* one of them may be NULL */
    const char *id;          /* the uuid, or where there is none the name: unique, never NULL */
    int host;                /* index, or MODEL_NONE */
    int home;                /* the snapshot's host, whatever moves were applied since */
    const char *home_name;   /* the name of that host, or NULL */
    const int *namesakes;    /* all VMs of its name, where there are several */
    int n_namesakes;
    enum vm_state state;
    const char *owner;
    const char *manager; /* who else runs it, and alone may move or stop it; or NULL */
    bool carried;        /* ... and is asked for its moves: the snapshot names him as "carrier" */
    const char *carrier; /* as stated; the planner reads `manager` and `carried` instead */
    int64_t priority;    /* 50 where absent */
    struct model_tags tags;
    enum tri persistent, autostart;
    enum tri paused_by_user; /* TRI_YES: it can be migrated although it is paused */
    enum tri managed_save;   /* TRI_YES: it is stopped, and resumes from its saved memory */

    VM_METRICS(METRIC_MEMBER)
    struct model_values external;

    int64_t vcpus;
    int64_t memory_mib;
    struct model_strings storage; /* not known = no need, as all below */
    int64_t local_disk_mib;
    int64_t local_disks, largest_disk_mib; /* 0 unless the VM has several local disks */
    struct model_file *files;
    int n_files;
    /* These describe all local disks together, and count only if there is no list of files. */
    enum tri by_difference;
    struct model_kept_copy *kept_copies;
    int n_kept_copies;
    struct model_strings copy_refusals; /* "HOST CODE: MESSAGE"; HOST "*" means every host */
    struct model_strings networks;
    bool accepts_network_loss;   /* the request has --accept-loss networks */
    bool accepts_attribute_loss; /* or --accept-loss file-attributes */
    const char *machine, *cpu_model;
    struct model_strings cpu_features;
    struct model_strings cpu_without; /* what its host's processor has and it was started without */
    enum tri implicit_ht;             /* TRI_YES: its topology implies ht, which its CPU omits */
    int64_t hugepages_kib;            /* 0 or unknown: none */
    int64_t numa_nodes;               /* nodes it is bound to, 0 or unknown: none */
    int64_t memory_growth_mib;        /* see arrival_memory.h */
    const char *dedicated_cpus;       /* see cpu_list.h; NULL: none */
    const char *qemu;                 /* the version of its process; NULL: that of its host */
    struct model_device *devices;
    int n_devices;
    struct model_strings blockers;   /* model/blocker.h */
    struct model_strings need_texts; /* as stated; the planner reads `needs` instead */
    struct model_need *needs;
    int n_needs;
    int64_t max_downtime_ms;
    enum tri paused_handover; /* TRI_YES: it resumes only after the source's QEMU has exited */
    enum tri small_pages;     /* TRI_YES: its memory does not use transparent huge pages */
    enum tri postcopy_allowed;
    msec last_move, hold_until; /* wall clock */
    enum tri hold_after_move;   /* TRI_YES: only a manual migration causes the hold */
    msec idle_since;            /* wall clock; see MODEL_IDLE_MILLICORES */
    msec stopped_at;            /* wall clock; only for a VM that is shut off */
    const char *stopped_by;     /* the policy that shut it down, or NULL */
    const char *runs_despite;   /* the policies against which a user has started it, or NULL */
    msec runs_until;            /* wall clock; from skein vm start --for */
    const char *previous_host;  /* the name of the host that it left at last_move, or NULL */
    const char *drain_fallback; /* its host's drain says that of it alone; or NULL */
    int64_t moves_24h;
    int64_t moved_ms, moved_mib, moved_downtime_ms; /* its newest moves: means, and the longest */
    int64_t moved_zstd_mib; /* mean MiB sent by recent zstd migrations (not in moved_mib) */
    int keep_rule;          /* the first must rule of type keep that names it, or MODEL_NONE */
    bool in_flight; /* being moved right now: it stays out of any plan, and counts on both hosts */
    int in_flight_to; /* host or MODEL_NONE */
    enum site_reach reach;
};

struct model_rule {
    const char *name;
    enum rule_type type;
    bool must; /* else should */
    milli weight;
    enum rule_scope scope;
    int64_t level; /* leading components of the failure domain; QUANTITY_UNKNOWN: all */
    int *vms;      /* for depends-on in the document's order: the first depends on the others */
    int n_vms;
    int n_first;   /* separate: so many of vms are the first group, and the rest are the second */
    bool is_group; /* it is one of the rules that a rule with "each" stands for */
    int *hosts;    /* run-on, not-on */
    int n_hosts;
    int64_t minimum, maximum; /* spread, at-most: domains */
};

struct model_reservation {
    int host, vm; /* vm may be MODEL_NONE */
    int64_t memory_mib, vcpus;
};

/* Between two sites, for both directions together. */
struct model_link {
    const char *a, *b;
    int64_t mbps;          /* the budget for migrations; QUANTITY_UNKNOWN: none */
    int64_t round_trip_ms; /* as measured; or QUANTITY_UNKNOWN */
    const char *windows;   /* for site_windows_parse(); NULL: always open */
    const char *networks, *pools, *replicated; /* from a to b (site_map.h); or NULL */
    const char *policies; /* the policies that may migrate VMs across the link; or NULL */
    bool is_open;         /* to the policy that is being evaluated (site_open_links) */
};

/* Moves an hour where no limit is given: as many as VMs run, and so many at least, so that small
 * fleets still pack in one evening. */
#define MODEL_MOVES_LEAST 20
#define MODEL_MIN_UP_SECONDS 3600

struct model_limits {
    int64_t total, inflow_per_host, outflow_per_host; /* migrations in one step */
    int64_t drain_concurrency; /* if not 0, a drain may raise the three limits above to this */
    int64_t plan_actions, plan_bytes; /* if not 0, a larger drain is planned in parts */
    int64_t n_plus;
    const char *reserve;      /* "standby": hosts in standby count towards n_plus; or NULL */
    enum tri restarts;        /* whether high availability protects any VM */
    int64_t moves_per_hour;   /* that no one waits for; QUANTITY_UNKNOWN: see allowance.h */
    milli min_gain;           /* what moves must save for what they cost */
    int64_t min_up_seconds;   /* a woken host does not enter standby within this time */
    int64_t write_budget_gib; /* see write_budget.h */
};

struct model {
    const char *cluster;
    msec taken_at;
    uint64_t seed;
    struct model_host *hosts; /* sorted by name */
    int n_hosts;
    milli fewest_cores;   /* of any host; 0: there is none whose are known */
    struct model_vm *vms; /* sorted by id */
    int n_vms;
    struct model_vm *definitions; /* VMs as they would restart, if they run with other needs */
    int n_definitions;
    struct model_rule *rules; /* sorted by name */
    int n_rules;
    struct model_limits limits; /* defaults 5, 1, 2, 0 where absent */
    enum storage_local storage_local;
    bool policy_copies; /* derived: the plan is for a policy with the option copy_storage */
    bool saves_power;   /* derived: the plan is for a policy with the goal consolidate */
    struct model_strings movable_networks; /* the setting network.movable */
    bool is_automatic; /* no user has asked for the migrations that are being planned */
    struct model_values external;
    struct model_reservation *reservations;
    int n_reservations;
    struct model_link *links;
    int n_links;
    /* Parts the core does not read, as canonical JSON text; NULL where absent. */
    const char *history_json, *policies_json, *decision_state_json, *guards_json;
    const char **warnings; /* one line each, "hosts[3]: ..." */
    int n_warnings;
    char digest[HASH_HEX_SIZE]; /* of the canonical snapshot, hosts, VMs and rules sorted */
    struct arena arena;         /* owns everything above */
};

/* Parse skein.snapshot/1. Every number, name and reference is checked; the message names the place:
 * "snapshot: hosts[3].cpu.cores: ...". A near miss of a known key is an error, other unknown keys
 * are warnings. A new model in *ret, to be freed with model_free(). */
int model_parse(const char *text, size_t len, struct model **ret, struct err *err);
void model_free(struct model *m);

static inline void model_freep(struct model **m)
{
    model_free(*m);
}

/* Fills each host's list of VMs. All lists must be empty. */
void model_list_vms_by_host(struct model *m);

/* MODEL_NONE where there is none. A VM is found by uuid, or by its name where that is unique. */
int model_find_host(const struct model *m, const char *name);
int model_find_vm(const struct model *m, const char *name_or_uuid);
/* A binary search, which does not find the VMs that model_extend() has added. */
int model_find_vm_by_id(const struct model *m, const char *id);

const char *model_tag(const struct model_tags *tags, const char *key); /* value or NULL */

const char *host_state_name(enum host_state s);
const char *vm_state_name(enum vm_state s);
const char *rule_type_name(enum rule_type t);

/* The name people know a VM by; never NULL. */
static inline const char *vm_label(const struct model_vm *vm)
{
    return vm->name != NULL ? vm->name : vm->id;
}

/* Does it hold resources? Stopped and crashed ones do not. */
static inline bool vm_takes_resources(const struct model_vm *vm)
{
    return vm->state != VM_STOPPED && vm->state != VM_CRASHED;
}

/* Is the VM in a state that allows a live migration? */
static inline bool vm_can_migrate_live(const struct model_vm *vm)
{
    return vm->state == VM_RUNNING || (vm->state == VM_PAUSED && vm->paused_by_user == TRI_YES);
}

/* Is the VM stopped without saved memory? It then adapts to the host where it next starts. */
static inline bool vm_boots_afresh(const struct model_vm *vm)
{
    return vm->state == VM_STOPPED && vm->managed_save != TRI_YES;
}

/* What a host offers: memory for VMs and vCPUs, after reserve, huge-page pools and overcommit.
 * QUANTITY_UNKNOWN where a part is unknown. */
int64_t host_memory_for_vms_mib(const struct model_host *h);
int64_t host_vcpus(const struct model_host *h);

/* Milliwatts drawn at a load of used_cores, from its curve; QUANTITY_UNKNOWN without one. */
milli host_watts_at(const struct model_host *h, milli used_cores);

static inline bool host_vote_keeps_it_up(const struct model_host *h)
{
    return h->voter == TRI_YES && !h->spare_voter && h->state != HOST_STANDBY;
}

#endif
