/* hypervisor.h - what carries out agent/core/base/hv.h on this host.
 *
 * One vtable, an implementation a scheme: "libvirt:URI", "sim:SOCKET", "kubevirt:CGROUPS"; they
 * register in schemes.c. Every operation blocks and runs in a worker (agent/io/effects/jobs.h),
 * several at once, so implementations are thread-safe; only hypervisor_close() must not run beside
 * another call. A call that hangs must not keep the others: no lock is held across a call that
 * leaves the process.
 *
 * What the hypervisor answers is outside input: implementations bound and validate it. Errors are
 * one line each with the hypervisor's own code; ERR_UNAVAILABLE when it does not answer at all. */
#ifndef SKEIN_AGENT_IO_HYPERVISOR_HYPERVISOR_H
#define SKEIN_AGENT_IO_HYPERVISOR_HYPERVISOR_H

#include "agent/core/base/hv.h"
#include "agent/core/model/judge.h"
#include "agent/io/host/sensors/sensors.h"
#include "agent/io/hypervisor/firewall.h"
#include "agent/io/hypervisor/power_driver.h"
#include "agent/io/integrations/hooks.h"
#include "agent/io/managers/driver.h"
#include "proto/base/err.h"
#include "proto/base/units.h"

/* All strings are copied. */
struct hypervisor_conf {
    const char *uri;      /* the configuration's value: "libvirt:qemu:///system" */
    const char *host;     /* this host's name: which of a simulated world's it is */
    const char *peer_uri; /* how to reach another host's hypervisor, HOST in it is replaced by its
                           * name; NULL: "qemu+tls://HOST/system" */
    /* Not NULL: uri leads to another host, which is only looked at, without any right to change
     * it: its table of mounts, "" where that is not known. Nothing of this machine is read. */
    const char *far_mounts;
    const char *hooks;           /* folder of the gate rules' hooks; NULL: HOOKS_DIRECTORY */
    const char *fence_directory; /* of the fence devices; NULL: FENCE_DIRECTORY */
    const char *state_dir;    /* for the records of unfinished transfers; NULL: none can be kept */
    const char *migration_ip; /* this host's address on the migration network; NULL: unknown */
    const char *migration_address;    /* as configured; NULL or "": libvirt chooses it */
    const struct hypervisor_ops *ops; /* if set, overrides the driver that uri selects */
    const char *firewall_ports; /* to be closed to all but reserved sources; NULL: no firewall */
    struct sensors *sensors;    /* temperatures; taken, also on failure; NULL: none known */
    struct power_driver
        *power; /* how it sleeps and wakes others; taken likewise; NULL: it does not */
    struct manager_driver *manager; /* taken likewise; NULL: this host holds no credentials */
};

struct hypervisor; /* begins with its ops */

/* Something about a VM or the connection changed: observe soon. Called from any thread; must only
 * post. Calls may come in bursts. */
typedef void (*hypervisor_changed)(void *arg);

struct hypervisor_ops {
    const char *scheme;
    int (*open)(const struct hypervisor_conf *conf, const char *rest, struct hypervisor **ret,
                struct err *err);
    void (*close)(struct hypervisor *hv);
    /* Call changed from now on; NULL: no more, and none is running when this returns. */
    void (*watch)(struct hypervisor *hv, hypervisor_changed changed, void *arg);
    /* Switches to new connections after a call has hung. Never blocks. May be NULL. */
    void (*reset)(struct hypervisor *hv);
    /* summary (observed_at, cores, used, memory, pressure, temperature, vms, hypervisor_ok),
     * capability (what the hypervisor and the hardware have) and vms, sorted by UUID. What only the
     * configuration or the mesh knows (host, incarnation, tags, addresses, state...) is absent.
     * *ret_clock is left alone where the wall clock is the world's. */
    int (*observe)(struct hypervisor *hv, Skein__HostDetail **ret, struct hv_clock *ret_clock,
                   struct err *err);
    int (*look)(struct hypervisor *hv, const char *uuid, struct hv_seen *ret, struct err *err);
    int (*look_remote)(struct hypervisor *hv, const struct hv_move *move, struct hv_seen *ret,
                       struct err *err);
    int (*precheck)(struct hypervisor *hv, const struct hv_move *move, struct err *err);
    /* Adds findings about obstacles to the migration or, without move.uuid, about this host. Fails
     * only if the checks cannot run. May be NULL. */
    int (*examine)(struct hypervisor *hv, const struct hv_move *move, struct hv_findings *ret,
                   struct err *err);
    /* What the VM is like, to be compared after a move, and whether its guest is heard at
     * move.how.answers; NULL: this hypervisor does not say. */
    int (*baseline)(struct hypervisor *hv, const struct hv_move *move, struct baseline *ret,
                    struct err *err);
    /* As hv_result has them; NULL: this hypervisor has no definitions. */
    int (*definition)(struct hypervisor *hv, const char *uuid, Skein__VmDefinition **ret,
                      const char **ret_obstacle, struct err *err);
    int (*admit)(struct hypervisor *hv, const struct hv_move *move, const Skein__VmDetail *vm,
                 struct err *err);
    /* ret is filled as far as it is known, also on failure. */
    int (*migrate)(struct hypervisor *hv, const struct hv_move *move, struct hv_stats *ret,
                   struct err *err);
    int (*progress)(struct hypervisor *hv, const char *uuid, struct hv_progress *ret,
                    struct err *err);
    /* Adjusts a running migration. NULL if the hypervisor needs no tuning. */
    int (*tune)(struct hypervisor *hv, const struct hv_move *move, struct err *err);
    int (*postcopy)(struct hypervisor *hv, const char *uuid, struct err *err);
    int (*abort)(struct hypervisor *hv, const char *uuid, struct err *err);
    /* HV_ADMIT, HV_MIGRATE, HV_TUNE and HV_ABORT in the mode MIGRATE_PREPARE. May be NULL. */
    int (*prepare_copy)(struct hypervisor *hv, enum hv_kind kind, const struct hv_move *move,
                        const Skein__VmDetail *vm, struct hv_stats *ret, struct err *err);
    /* Deletes these kept copies. Only for a hypervisor with is_local_libvirt. */
    void (*delete_copies)(const Skein__UnwantedCopies *unwanted);
    int (*tidy)(struct hypervisor *hv, const char *uuid, struct err *err);
    int (*resume)(struct hypervisor *hv, const char *uuid, struct err *err);
    int (*shutdown)(struct hypervisor *hv, const struct hv_move *move, struct err *err);
    int (*suspend)(struct hypervisor *hv, const char *uuid, struct err *err);
    /* HV_DESCRIBE, HV_START or HV_FORGET; fills ret->vm, ret->seen and ret->err. */
    int (*start)(struct hypervisor *hv, const struct hv_job *job, struct hv_result *ret);
    /* HV_GATE. NULL: this hypervisor has no start gate. */
    int (*gate)(struct hypervisor *hv, const struct hv_job *job, struct err *err);
    /* Restores the VM's autostart flag. NULL if a migration preserves that flag. */
    int (*autostart)(struct hypervisor *hv, const char *uuid, struct err *err);
    /* NULL: this hypervisor never reports a pending transfer. */
    int (*transfer)(struct hypervisor *hv, const struct hv_move *move, struct err *err);
    /* NULL, both: this hypervisor has no disk files, and never asks for a proof. */
    int (*prove)(struct hypervisor *hv, const struct hv_move *move, Skein__CopyProof **ret,
                 struct err *err);
    int (*take_proof)(struct hypervisor *hv, const struct hv_move *move,
                      const Skein__CopyProof *proof, struct err *err);
    /* One of HV_DISK_*, of the disk that move.how names; ret: of HV_DISK_LOOK. */
    int (*disk)(struct hypervisor *hv, enum hv_kind kind, const struct hv_move *move,
                struct hv_disk *ret, struct err *err);
    int (*discard)(struct hypervisor *hv, const char *uuid, struct err *err);
    /* Resumes or removes a paused copy. NULL if the hypervisor ignores move.handover. */
    int (*handover)(struct hypervisor *hv, const struct hv_move *move, struct err *err);
    /* Where a host's VMs are known only to their manager: this host's part of what the manager
     * knows, whenever that is new; borrowed. Such a hypervisor only observes, looks and examines:
     * its other operations may be NULL. NULL: it sees the VMs by itself. */
    void (*told)(struct hypervisor *hv, const Skein__ManagerFacts *facts);
    /* Forwards each job that needs root to another process, in place of `observe` and the
     * operations after it. If NULL, this process runs the jobs itself. */
    void (*forward)(const struct hv_job *job, struct hv_result *ret);
};

/* The parts that differ between the agent and skein-hostd, which links neither the simulator, nor
 * the planner, nor a client of another system. */
struct hypervisor_program {
    int (*find_ops)(const char *uri, const struct hypervisor_ops **ret, struct err *err);
    int (*judge)(const struct judge_pair *pair, judge_found found, void *arg, struct err *err);
    /* Performs HV_ASK or HV_MANAGER. */
    int (*call_outside)(struct hypervisor *hv, const struct hv_job *job, struct hv_result *ret);
};

extern const struct hypervisor_program hypervisor_in_agent; /* also used by the survey */

struct hypervisor {
    const struct hypervisor_ops *ops;
    const struct hypervisor_program *program;
    struct power_driver *power;      /* owned; hypervisor.c's */
    struct power_facts *power_facts; /* likewise */
    struct sensors *sensors;         /* borrowed from the driver; or NULL */
    char host[HV_NAME_MAX];
    char migration_address[HV_NAME_MAX];
    struct manager_driver *manager; /* owned by hypervisor.c; NULL: none */
    struct firewall *firewall;      /* owned by hypervisor.c; NULL: none */
    char *hooks;                    /* likewise: the folder of the gate rules' hooks; never NULL */
    char *fence_directory;          /* likewise */
    bool is_local_libvirt;          /* its VMs run on this machine, and may hold sanlock leases */
};

/* Checks the URI and prepares; a hypervisor that does not answer yet is no error (calls say so).
 * Unknown schemes: ERR_INVALID naming those that exist. */
int hypervisor_open(const struct hypervisor_conf *conf, struct hypervisor **ret, struct err *err);
int hypervisor_open_in(const struct hypervisor_program *program, const struct hypervisor_conf *conf,
                       struct hypervisor **ret, struct err *err);
int hypervisor_load_libvirt(const struct hypervisor_ops **ret, struct err *err);
int hypervisor_check_uri(const char *uri, struct err *err); /* checks only the URI scheme */
void hypervisor_close(struct hypervisor *hv);               /* NULL is fine */

/* What forbids a move; what is only to be known. evidence is formatted; beyond HV_FINDINGS_MAX
 * nothing is added. remedy NULL: that of proto/refusals.h. */
void finding_add(struct hv_findings *f, const char *code, const char *remedy, const char *evidence,
                 ...) __attribute__((format(printf, 4, 5)));
void finding_advise(struct hv_findings *f, const char *code, const char *remedy,
                    const char *evidence, ...) __attribute__((format(printf, 4, 5)));

/* Returns ERR_CONFLICT if any VM is active on this host. Blocks. */
int hypervisor_check_no_active_vms(struct hypervisor *hv, struct err *err);

/* Carry out one job; blocks. Fills all of *ret (job, kind and err included). */
void hypervisor_call(struct hypervisor *hv, const struct hv_job *job, struct hv_result *ret);

#endif
