/* hv.h - the jobs that the pure cores submit to a hypervisor, and their results, as plain structs.
 * Worker threads run the jobs through the blocking calls of agent/io/hypervisor/hypervisor.h. Each
 * member reaches skein-hostd or returns from it only if proto/hostd.proto lists it. */
#ifndef SKEIN_AGENT_CORE_BASE_HV_H
#define SKEIN_AGENT_CORE_BASE_HV_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "agent/core/base/baseline.h"
#include "agent/core/base/fence_call.h"
#include "agent/core/base/manager_call.h"
#include "planner/core/model/migration.h"
#include "planner/core/model/site_map.h"
#include "proto/base/err.h"
#include "proto/base/hash.h"
#include "proto/base/units.h"
#include "proto/skein.pb-c.h"

#define HV_NAME_MAX 256

/* The clock of the world that the hypervisors live in, as a line: it showed world when the wall
 * clock showed wall, and speed_milli thousandths of a second pass there in a real second. All 0, as
 * for real hypervisors: it is the wall clock. */
struct hv_clock {
    msec wall, world;
    uint32_t speed_milli;
    msec ends_at;               /* the world's time at which this speed ends; 0: it lasts */
    const struct hv_past *past; /* how it went before that; borrowed, or NULL */
};

/* Where the line had a corner, because its speed was changed; the newest first. Earlier times are
 * only extrapolated, so the corners must cover the days that a simulation looks back. */
struct hv_past {
    struct {
        msec wall, world;
    } corners[256];

    unsigned n;
};

/* How much time passes there in that much real time. */
static inline msec hv_clock_span(const struct hv_clock *clock, msec real)
{
    return clock->speed_milli == 0 ? real : sat_mul(real, (int64_t)clock->speed_milli) / 1000;
}

static inline msec hv_clock_at(const struct hv_clock *clock, msec wall)
{
    msec end = clock->wall, world = clock->world;
    if (clock->speed_milli == 0)
        return wall;
    for (unsigned i = 0; clock->past != NULL && i < clock->past->n && wall < end; i++) {
        msec from = clock->past->corners[i].wall, there = clock->past->corners[i].world;
        if (wall >= from)
            return there + sat_mul(wall - from, world - there) / MAX(end - from, (msec)1);
        end = from;
        world = there;
    }
    world = sat_add(world, hv_clock_span(clock, sat_sub(wall, end)));
    return clock->ends_at != 0 ? MIN(world, clock->ends_at) : world;
}

enum hv_kind {
    HV_OBSERVE,     /* the host and all of its VMs -> detail */
    HV_LOOK,        /* one VM, here -> seen */
    HV_LOOK_REMOTE, /* one VM, at move.to, through that host's hypervisor: when its agent is silent
                     * -> seen */
    HV_PRECHECK,    /* source: can this VM leave for that host now? error code and message if not;
                     * else what it is like -> baseline */
    HV_EXAMINE,     /* source: all that is in the way of this VM's leaving -> findings; without a
                     * UUID: what is wrong with this host's hypervisor */
    HV_ADMIT,       /* destination: can this VM arrive now? what its VmDetail needs is here */
    HV_BASELINE,    /* destination: what is a VM like that has arrived? -> baseline */
    HV_MIGRATE,     /* source: carry it out; blocks until done -> stats. ERR_CONFLICT: it was not
                     * begun, the VM is not running or has another job */
    HV_PROGRESS,    /* source: of the running job -> progress */
    HV_TUNE,        /* source: allow the running job a pause of move.first_downtime_ms, and
                     * move.bandwidth_mib_s */
    HV_POSTCOPY,  /* source: the running job's guest goes on at the destination now, and the rest of
                   * its memory follows; no way back from there */
    HV_ABORT,     /* source: abort the running job; ends HV_MIGRATE with ERR_CANCELLED. One that was
                   * switched to post-copy only loses its connection, and can be recovered */
    HV_TIDY,      /* source: remove the definition that a finished migration left behind; refuses
                   * unless the VM is shut off here */
    HV_RESUME,    /* source: a VM that an unfinished migration left paused goes on here; refuses
                   * unless that is why it is paused. One that goes on already gets its disks back
                   * (HV_REASON_UNPAUSED) */
    HV_DISCARD,   /* source: remove such a VM, which was seen running at the destination; refuses
                   * likewise */
    HV_HANDOVER,  /* resume or remove the paused copy if still necessary (base/handover.h). move.to
                   * is the other host; move.arrived is set on the destination */
    HV_AUTOSTART, /* destination: a VM that arrived starts with its host, as it did where it came
                   * from: libvirt does not carry that over. Refuses unless it is active here */
    HV_TRANSFER,  /* source: finish the transfer of the VM's state that HV_MIGRATE began: deliver it
                   * to move.to if move.arrived, otherwise restore it here. Blocks until done */
    HV_PROVE,     /* destination: are the VM's disk copies intact at move.copy_stage? -> proof */
    HV_TAKE_PROOF, /* source: here is that proof. It lets HV_MIGRATE go on, or decides about the
                    * originals after the arrival */
    HV_SHUTDOWN,   /* source: ask the guest to shut down. OK: it was asked */
    HV_SUSPEND,  /* source: save the VM's memory to disk, and stop it: it goes on from there when it
                  * is started. Blocks until done */
    HV_DESCRIBE, /* before a start: the VM of the job's definition, or else the VM that is defined
                  * on this host -> vm, seen */
    HV_START,    /* define the VM if the job has a definition, and start it. Blocks until done */
    HV_FORGET,   /* remove this host's obsolete copy of a VM, as move.forget says, with its saved
                  * memory. Keeps its disks, NVRAM and TPM state */
    HV_GATE,     /* the job's definition lists the protected UUIDs, one per line: install the start
                  * gate with that list. NULL: keep the gate only for `boot_guarded` */
    HV_DISK_LOOK, /* source: the disk of a VM that stays, and the copy that move.copy names -> disk.
                   * An answer, too: it is not running */
    HV_DISK_COPY, /* source: begin that copy; refuses where a block job runs on the disk. OK: it
                   * runs */
    HV_DISK_PIVOT, /* source: the VM goes on on the copy, which is whole. Refuses before */
    HV_DISK_ABORT, /* source: end that copy; the VM goes on where it was */
    HV_DISK_TIDY,  /* source: remove the disk's file move.left, or (where that is "") the copy,
                    * which is not the VM's any more or yet. Refuses what anything known uses.
                    * Destination, without move.how: remove the files created for a VM that stayed */
    HV_STANDBY, /* this host goes to sleep; refuses while a VM is active here. OK: it was ordered,
                 * or is over */
    HV_WAKE,    /* wakes move.to, whose card is mac, by this host's means; OK: it was ordered */
    HV_FENCE,   /* fencer: query, switch or probe the host move.to -> fence */
    HV_ASK,     /* planner, source: may this move begin, by the hooks of the gate rules? OK: yes;
                 * ERR_DENIED: no; all else: not yet */
    HV_OPEN,    /* destination, with a firewall: what move.sources sends may come in for
                 * move.timeout_ms */
    HV_CLOSE,   /* destination: no more */
    HV_MANAGER, /* holder of another manager's credentials: call -> facts, carried */
    HV_TELL,    /* this host's part of what its manager knows is now facts */
    HV_DEFINITION, /* the definition of move.uuid, for the VM inventory -> definition */
    HV_REACH,      /* on the leader: tests that each ADDRESS:PORT in the job's `definition` (a
                      space-separated list) accepts a TCP connection */
    HV_KINDS
};

#define HV_MAC_SIZE 24 /* "52:54:00:12:34:56" */

/* hv_seen's reason of a VM that a person has paused; that goes on after a pause, and has perhaps
 * not got its disks back if a migration was what had paused it; that a migration has paused; of
 * both ends of one that was switched to post-copy; and of both ends of one that broke after that.
 */
#define HV_REASON_USER "user"
#define HV_REASON_UNPAUSED "unpaused"
#define HV_REASON_DESTROYED "destroyed"
#define HV_REASON_SHUT_DOWN "shut down"
#define HV_REASON_MIGRATED "migrated"
#define HV_REASON_MIGRATING "migrating"
#define HV_REASON_POSTCOPY "post-copy"
#define HV_REASON_POSTCOPY_FAILED "post-copy failed"

#define HV_JOB_BACKUP "backup" /* hv_seen's job_name */

#define HV_PATH_MAX 512

/* What HV_FORGET may remove. It refuses anything else with ERR_CONFLICT. */
enum hv_forget {
    HV_FORGET_NOTHING,
    HV_FORGET_DEFINITION, /* of a VM that is shut off */
    HV_FORGET_COPY,       /* the definition, after destroying the VM if it is active */
    HV_FORGET_MIGRATION,  /* destroy one half of an unfinished migration; keep the definition */
    HV_FORGET_PANIC,      /* destroy a guest that has panicked; keep the definition */
    HV_FORGET_LATE_COPY,  /* stop a VM that has started with this host's boot; keep the
                           * definition, and clear its autostart flag */
};

/* One move. Empty strings and 0 mean "not asked for". */
struct hv_move {
    char uuid[UUID_SIZE];
    char vm[HV_NAME_MAX];
    char to[HV_NAME_MAX];                /* destination host's name */
    char migration_address[HV_NAME_MAX]; /* of the destination, as it said when it reserved */
    char migration_ports[16];            /* likewise: "49152-49215" */
    bool persistent;                     /* define at the destination, undefine here */
    struct migration_choice how;
    struct site_map map;
    bool unlocked;         /* the VM may migrate without disk locks */
    bool handover;         /* the VM arrives paused and is resumed later (base/handover.h) */
    bool discards;         /* HANDOVER: remove the paused copy instead of resuming it */
    bool recover;          /* goes on with a post-copy that broke */
    bool starts;           /* ADMIT: the VM is started, not migrated */
    bool restarts;         /* DESCRIBE, START: the VM ran on a host that was lost, so its disks,
                            * NVRAM and TPM state must be on shared storage */
    bool privileged;       /* DESCRIBE, START: the domain XML may give the VM access to the host */
    bool autostart;        /* START, with a definition: set that flag. SHUTDOWN: suspend it */
    bool console_password; /* START, with a definition: give the console a random password */
    enum hv_forget forget; /* FORGET */
    bool arrived;          /* TRANSFER: the VM is at the destination */
    Skein__CopyStage copy_stage; /* PROVE */
    bool confirms;              /* LOOK_REMOTE: a check by skein-hostd; `to` must be another host */
    bool keeps_copies;          /* MIGRATE: storage.keep_copies is on for the VM */
    bool synchronous_writes;    /* MIGRATE, DISK_COPY: the guest's writes wait for the copy */
    bool loses_writes;          /* MIGRATE, DISK_COPY: QEMU has the defect mirror-writes */
    uint32_t bandwidth_mib_s;   /* its share now, within how's; 0: no limit */
    uint32_t first_downtime_ms; /* to begin with, where HV_TUNE can allow more; 0: how's */
    uint32_t timeout_ms;        /* see effects/jobs.h; 0: none */
    uint32_t run;               /* SHUTDOWN: refuse any other hv_seen.run; 0: accept any */
    char sources[HV_NAME_MAX];  /* OPEN, CLOSE: addresses, separated by blanks */
    char copy[HV_NAME_MAX];     /* DISK: the new file's name in how.pool; nobody else gives it */
    char left[HV_PATH_MAX];     /* DISK_TIDY */
    const char *files;          /* MIGRATE, DISK_COPY: hv_job.files; set only during the call */
    msec released; /* DISK_TIDY: left is the disk that a move to another site has kept since this
                    * time, a user has released it, and the VM runs on the host `to` */
    char released_by[128]; /* DISK_TIDY: that user */
};

/* Where a disk is that is copied to another pool. */
#define HV_DISK_PLACES(X)                                                                          \
    X(OLD)     /* where it was; nothing runs on it */                                              \
    X(COPYING) /* likewise; our copy is not whole yet */                                           \
    X(WHOLE)   /* likewise; all that is written goes to both */                                    \
    X(NEW)     /* the VM uses the copy, and will when it is started again */                       \
    X(BUSY)    /* a block job runs on it that is not ours */

enum hv_disk_place {

#define X(name) HV_DISK_##name,
    HV_DISK_PLACES(X)
#undef X
};

struct hv_disk {
    bool running; /* the VM */
    enum hv_disk_place place;
    char path[HV_PATH_MAX]; /* of the disk, as it is now; "": it has none, or a longer one */
    uint64_t total_mib, done_mib;
};

struct hv_seen {
    bool present;
    Skein__VmState state;
    bool persistent;
    bool autostart;        /* starts with this host; false where it is not asked */
    bool job;              /* a migration job runs on it */
    msec job_ms;           /* for so long, in real time; 0: not known */
    char job_name[16];     /* "backup", "dump" and so on; "": the job is a migration */
    bool transfer_pending; /* HV_TRANSFER is needed; also if the VM is not present */
    bool receives_disks;   /* another host is sending its disks, before the migration */
    bool awaits_proof;     /* HV_TAKE_PROOF is needed if the VM has arrived */
    uint32_t run;          /* changes with every start; 0: the VM is off, or it is not known */
    char reason[64];       /* the hypervisor's reason for the state, "migrated" and the like */
};

static inline bool hv_paused_by_user(const struct hv_seen *seen)
{
    return seen->present && seen->state == SKEIN__VM_STATE__VM_PAUSED &&
           strcmp(seen->reason, HV_REASON_USER) == 0;
}

struct hv_progress {
    bool running;  /* a job is there */
    bool postcopy; /* the guest runs at the destination already */
    bool shaped;   /* the host's kernel keeps the traffic within the budget of the link */
    uint64_t total_mib, remaining_mib, transferred_mib, elapsed_ms;
    uint64_t tls_records; /* sent so far, if one connection carries the memory; 0: unknown */
    uint32_t dirty_milli_mib_s, bandwidth_milli_mib_s, iteration;
    uint32_t throttle_percent;   /* of the guest's processor time that auto-converge takes away */
    Skein__CopyStage copy_stage; /* of which the migration needs a proof */
    uint64_t checked_bytes;      /* of the originals, read for that proof */
    bool is_comparing;           /* the disks are read, and only the blocks that differ are sent */
};

struct hv_stats {
    uint32_t downtime_ms;
    uint64_t transferred_mib, elapsed_ms;
    uint64_t saved_mib; /* the disks' data that the destination already had */
};

/* One thing that is in the way, for people. */
struct hv_finding {
    char code[32]; /* stable: "NO_DISK_LOCK" */
    bool advice;   /* it forbids no move */
    char evidence[512];
    char remedy[256];
};

#define HV_FINDINGS_MAX 32

struct hv_findings {
    struct hv_finding items[HV_FINDINGS_MAX];
    size_t n;
};

struct hv_job {
    uint64_t id;
    enum hv_kind kind;
    msec begin_by_mono;    /* later it is not begun: ERR_UNAVAILABLE; 0: at any time */
    struct hv_move move;   /* all kinds but OBSERVE; of STANDBY and WAKE only to */
    bool power_off;        /* STANDBY: power off instead of suspending, even if VMs are active */
    bool ends_standby;     /* WAKE: `action` is the standby of move.to, and not a wake action */
    char mac[HV_MAC_SIZE]; /* WAKE, and STANDBY with wake-on-LAN; "": not known */
    Skein__VmDetail *vm;   /* ADMIT: what will arrive; owned by the job */
    char *definition;      /* DESCRIBE, START: domain XML or NULL; owned by the job */
    char *files;           /* MIGRATE, DISK_COPY: see approved_files.h; owned by the job */
    char *boot_guarded;    /* GATE: see reporter_list_boot_guarded(); NULL: unchanged; likewise */
    char *questions;       /* ASK: as hook_questions makes them; owned by the job */
    struct manager_call *call;       /* MANAGER; likewise */
    struct fence_call *fence;        /* FENCE; likewise */
    Skein__ManagerFacts *facts;      /* TELL; likewise */
    Skein__CopyProof *proof;         /* TAKE_PROOF; likewise */
    Skein__Sought *sought;           /* OBSERVE: files to look for, or NULL; likewise */
    Skein__UnwantedCopies *unwanted; /* OBSERVE: kept copies to delete, or NULL; likewise */
    /* OBSERVE: replaces the sensor settings, unless it is NULL; owned by the job */
    Skein__SensorSettings *sensors;
    Skein__BmcTurns *bmc_turns; /* OBSERVE: the BMCs to check, or NULL; owned by the job */
    /* The signed authorization of the job, which skein-hostd verifies again
     * (agent/hostd/guard.h). The job owns these members, and each may be NULL. */
    Skein__StartAction *action; /* the plan, its approvals and the permit */
    Skein__Vote *command;       /* a signed command, or the command that enabled HA */
    char *address_seal;         /* MIGRATE: the destination's signature on move.migration_address */
};

struct hv_result {
    uint64_t job;
    enum hv_kind kind;
    struct err err;                  /* code ERR_OK when it went well */
    Skein__HostDetail *detail;       /* OBSERVE; owned */
    struct hv_clock clock;           /* OBSERVE */
    char hung_mount[HV_NAME_MAX];    /* OBSERVE, also if it failed; "": none */
    struct hv_seen seen;             /* LOOK, LOOK_REMOTE */
    Skein__VmDetail *vm;             /* DESCRIBE; owned */
    struct hv_progress progress;     /* PROGRESS */
    struct hv_stats stats;           /* MIGRATE */
    struct hv_findings *findings;    /* EXAMINE; owned */
    struct hv_disk disk;             /* DISK_LOOK */
    struct fence_result fence;       /* FENCE */
    struct baseline baseline;        /* PRECHECK, BASELINE; owned; empty: not known */
    Skein__ManagerFacts *facts;      /* MANAGER; owned */
    struct manager_progress carried; /* MANAGER */
    Skein__VmDefinition *definition; /* DEFINITION: xml and console_password; owned */
    Skein__CopyProof *proof;         /* PROVE; owned; NULL: this hypervisor gives none */
    const char *obstacle;            /* DEFINITION: static (ha/protection.h); NULL: none */
    char *address_seal;              /* ADMIT: see tls/signed/seal.h; owned; NULL: none */
};

/* A copy that owns what job owned. */
struct hv_job hv_job_take(struct hv_job *job);
/* Attaches a copy of a signed command to the job. */
void hv_job_attach_signed_command(struct hv_job *job, const ProtobufCBinaryData *envelope, msec at);
void hv_job_done(struct hv_job *job);
void hv_result_done(struct hv_result *result);

#endif
