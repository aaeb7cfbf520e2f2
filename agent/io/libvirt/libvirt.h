/* libvirt.h - what the files of the libvirt implementation share.
 *
 * Each call has a connection of its own while it lasts; idle ones are kept for the next. They are
 * never shared: in libvirt before 10.3 a second thread that calls on a connection where one waits
 * leaves an event source behind that points into the first one's dead stack (CVE-2024-4418; seen as
 * a crash here, with libvirtd stopped). For the same reason they have no keepalive, which is sent
 * by another thread: a call on a libvirtd that hangs hangs with it, and agent/io/effects/jobs.c
 * gives it up. One more connection brings the events; no call is made on it, and its keepalive
 * tells us of a libvirtd that hangs.
 *
 * One thread at a time opens connections, as that may hang too; others wait a little for it.
 * lv->lock guards the fields named below it and is never held across a call that leaves the
 * process. libvirt's event loop runs in one thread for the whole process, for ever. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_LIBVIRT_H
#define SKEIN_AGENT_IO_LIBVIRT_LIBVIRT_H

#include <libvirt/libvirt.h>
#include <libvirt/virterror.h>
#include <pthread.h>

#include "agent/io/hypervisor/hypervisor.h"
#include "proto/base/util.h"

extern const struct hypervisor_ops hypervisor_libvirt_ops;

#define LIBVIRT_EVENTS 10
#define LIBVIRT_TLS_PORT "16514"
#define LIBVIRT_PEER_URI "qemu+tls://HOST/system" /* the default */
#define LIBVIRT_IDLE 4                            /* connections kept for the next calls */
#define LIBVIRT_LOOKS 16                          /* connections to other hosts at once */
#define LIBVIRT_CONNECTION_LOST "the connection to libvirtd was lost while reading the host's state"

struct subject;  /* host/host.h: a VM that would leave */
struct observer; /* observe/observer.h: what is kept from one observation to the next */

/* A migration that this process carries out. On the stack of its thread, listed in lv->moves. */
/* The files that a migration uploads itself (host/file_copy.h). */
struct libvirt_uploads {
    bool is_copying;
    bool is_comparing; /* only the blocks that differ are sent (host/file_patch.h) */
    uint64_t expected_bytes, done_bytes; /* of the current pass over the files, without holes */
    uint64_t sent_bytes, compressed_away_bytes;
    msec began;           /* monotonic; 0: not yet */
    uint32_t limit_mib_s; /* 0: none */
    bool limits_reading;  /* the limit applies to what is compared, and not only to what is sent */
    int64_t next_ns;      /* monotonic; when the limit allows more data */

    Skein__CopyStage stage;  /* of which a proof is needed (storage/disks_proof.h) */
    uint64_t checked_bytes;  /* read for the originals' checksums */
    Skein__CopyProof *proof; /* owned; the latest one of the stage WRITTEN, or NULL */
    msec proof_at;           /* monotonic; 0: none has come */
};

struct libvirt_move {
    struct libvirt_move *next;
    const char *uuid;
    bool only_prepares;    /* a copy, so the VM does not count as migrating */
    bool cancelled;        /* asked for; the migration may not have begun */
    bool completed;        /* libvirt told the job's end: */
    struct hv_stats stats; /* as it said */
    uint64_t disk_mib;     /* the disks' part of stats.transferred_mib */
    msec paused_at;        /* monotonic; when the switchover began, or 0 */

    struct libvirt_uploads files;

    const struct hv_move *shaped; /* NULL: the traffic is not shaped; see site_link.h */
    msec shaped_at;               /* monotonic; the last check of the rules */
};

struct libvirt {
    struct hypervisor base;
    char *uri, *peer_uri;
    char *far_mounts;   /* see hypervisor_conf */
    char *state_dir;    /* likewise */
    char *migration_ip; /* likewise */
    struct sensors *sensors;
    struct observer *observer;

    pthread_mutex_t lock;
    pthread_cond_t cond; /* a connection attempt or a migration's job ended */
    unsigned refs;       /* the owner's and one for each registered callback and running query */
    bool closed;         /* only queries that hang still use the struct */
    unsigned generation; /* of connections: older ones are not used again */
    virConnectPtr idle[LIBVIRT_IDLE];
    unsigned idle_generation[LIBVIRT_IDLE];
    virConnectPtr events; /* NULL: none */
    int event_ids[LIBVIRT_EVENTS];
    bool opening;
    unsigned failures;
    msec retry_at;        /* monotonic; not before */
    struct err last_open; /* why it failed */
    hypervisor_changed changed;
    void *changed_arg;
    struct libvirt_move *moves;
    char *looking[LIBVIRT_LOOKS]; /* keys of the connections to other hosts */
};

bool libvirt_is_local(const struct libvirt *lv); /* it manages this very machine */
void libvirt_ref(struct libvirt *lv);
void libvirt_unref(void *lv);
void libvirt_request_observation(struct libvirt *lv);

/* Opens a connection that is not kept for other calls. Returns NULL on failure. */
virConnectPtr libvirt_connect(const char *uri, bool read_only, struct err *err);

/* A connection for one call. */
struct libvirt_call {
    struct libvirt *lv;
    virConnectPtr conn; /* NULL: none */
    virDomainPtr dom;   /* set by libvirt_begin_domain() */
    unsigned generation;
};

/* Waits a little while another thread connects. ERR_UNAVAILABLE, ERR_TLS, ERR_DENIED. */
int libvirt_begin(struct libvirt *lv, struct libvirt_call *ret, struct err *err);
/* Also looks up the domain, or fails with ERR_NOT_FOUND. End the call after a failure too. */
int libvirt_begin_domain(struct hypervisor *hv, const char *uuid, struct libvirt_call *ret,
                         struct err *err);
void libvirt_end(struct libvirt_call *call);

/* libvirt's last error of this thread as one line: "DOING: MESSAGE (libvirt error CODE)". */
int libvirt_error(struct err *err, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* The domain, or ERR_NOT_FOUND. */
int libvirt_domain(virConnectPtr conn, const char *uuid, virDomainPtr *ret, struct err *err);

bool libvirt_domain_is_running(virDomainPtr dom); /* false if the state cannot be read */

/* A virDomainJobType: one that has ended, well or not, may be told of until its call returns. */
bool libvirt_job_runs(int type);
/* What libvirt knows of this domain's state; asks for the job only where it matters. */
int libvirt_seen(virDomainPtr dom, struct hv_seen *ret, struct err *err);

/* One VM on this connection; absent is an answer. */
int libvirt_look_on(virConnectPtr conn, const char *uuid, struct hv_seen *ret, struct err *err);
/* Names and addresses become parts of URIs; also: characters that may stand in it beside the
 * ordinary ones. */
int libvirt_check_name(const char *what, const char *name, const char *also, struct err *err);
/* ERR_UNAVAILABLE when libvirtd there accepts no connection within 3 s. */
int libvirt_check_reachable(const struct libvirt *lv, const char *host, struct err *err);

/* ERR_UNAVAILABLE when nothing can get to the ports where QEMU there will receive; libvirtd would
 * wait for minutes. there: its libvirt, which knows the host's name where the move says no address;
 * NULL: such a move is not held up. */
int libvirt_check_ports(const struct hv_move *move, virConnectPtr there, struct err *err);

/* A connection to another host's libvirt. */
struct libvirt_peer {
    struct libvirt *lv; /* NULL: none */
    size_t slot;
    virConnectPtr conn;
};

enum libvirt_peer_use {
    LIBVIRT_PEER_LOOK,  /* reads only */
    LIBVIRT_PEER_ASK,   /* asks what libvirt answers only to those who may change things */
    LIBVIRT_PEER_REUSE, /* like ASK, but may take a connection that was opened a few seconds ago */
};

/* Returns REUSE for a migration that is one of many, and ASK otherwise. */
enum libvirt_peer_use libvirt_peer_use_for(const struct hv_move *move);
char *libvirt_peer_uri(const struct libvirt *lv, const char *host); /* the caller frees it */

/* Of equal keys only one is open at a time: a libvirtd that hangs there holds one thread here. */
int libvirt_peer_begin(struct libvirt *lv, const char *host, const char *key,
                       enum libvirt_peer_use use, struct libvirt_peer *ret, struct err *err);
/* Like ASK, for uploads and downloads, which must not end abruptly (tls/transport/relay.h). */
int libvirt_peer_begin_for_streams(struct libvirt *lv, const char *host, const char *key,
                                   struct libvirt_peer *ret, struct err *err);
/* The same for the disks of a move. It connects to the destination's migration address. */
int libvirt_peer_begin_for_files(struct libvirt *lv, const struct hv_move *move, const char *key,
                                 struct libvirt_peer *ret, struct err *err);
/* Returns an error if that connection would have to bypass the migration network. */
int libvirt_peer_check_for_files(const struct libvirt *lv, const struct hv_move *move,
                                 struct err *err);
void libvirt_peer_end(struct libvirt_peer *peer);

/* Adds all that only both hosts together can say: what runs on the VM's disks, and what the other
 * host lacks of its needs. Fails where the other one cannot be asked. */
int libvirt_compare(struct libvirt *lv, virDomainPtr dom, const struct subject *s,
                    const struct hv_move *move, struct hv_findings *f, struct err *err);

/* A domain's state and reason in our words. incoming decides between the two ends of a migration.
 */
Skein__VmState libvirt_vm_state(int state, int reason, bool incoming);
bool libvirt_is_starting(int state, int reason); /* QEMU starts, also for an incoming migration */
bool libvirt_maybe_incoming(int state, int reason);
bool libvirt_paused_by_user(int state, int reason);

enum libvirt_event {
    LIBVIRT_EVENT_CHANGED,
    LIBVIRT_EVENT_SETTLED, /* a start or a stop has ended, so libvirt has released the domain's lock
                            */
    LIBVIRT_EVENT_TERMINATED, /* QEMU is exiting because of a signal, and not because of its guest
                               */
    LIBVIRT_EVENT_STARTED,    /* like SETTLED, for a new run */
    LIBVIRT_EVENT_STOPS_FOR_NOW, /* see vm/autostart.h */
    LIBVIRT_EVENT_LEAVES,        /* a migration to another host has begun */
    LIBVIRT_EVENT_SWITCHES_OVER, /* that migration has paused the domain */
};

/* Records an event for the next observation, from any thread. uuid NULL: events may have been lost.
 */
void libvirt_note_event(struct libvirt *lv, const char *uuid, enum libvirt_event kind);

struct observer *observer_new(struct libvirt *lv);
void observer_free(struct observer *o);

int libvirt_observe(struct hypervisor *hv, Skein__HostDetail **ret, struct hv_clock *ret_clock,
                    struct err *err);
int libvirt_look(struct hypervisor *hv, const char *uuid, struct hv_seen *ret, struct err *err);
int libvirt_look_remote(struct hypervisor *hv, const struct hv_move *move, struct hv_seen *ret,
                        struct err *err);
int libvirt_precheck(struct hypervisor *hv, const struct hv_move *move, struct err *err);
int libvirt_examine(struct hypervisor *hv, const struct hv_move *move, struct hv_findings *ret,
                    struct err *err);
/* What is wrong with what this host's libvirt has, and its sensors. */
void libvirt_examine_host(virConnectPtr conn, struct sensors *sensors, struct hv_findings *ret);
int libvirt_baseline(struct hypervisor *hv, const struct hv_move *move, struct baseline *ret,
                     struct err *err);
/* Checks that this host has what TLS or RDMA requires. end: "client" or "server". */
int libvirt_check_transport(const struct hv_move *move, const Skein__HostCapability *host,
                            const char *end, struct err *err);
int libvirt_admit(struct hypervisor *hv, const struct hv_move *move, const Skein__VmDetail *vm,
                  struct err *err);
int libvirt_migrate(struct hypervisor *hv, const struct hv_move *move, struct hv_stats *ret,
                    struct err *err);
int libvirt_progress(struct hypervisor *hv, const char *uuid, struct hv_progress *ret,
                     struct err *err);
int libvirt_tune(struct hypervisor *hv, const struct hv_move *move, struct err *err);
int libvirt_postcopy(struct hypervisor *hv, const char *uuid, struct err *err);
int libvirt_abort(struct hypervisor *hv, const char *uuid, struct err *err);
int libvirt_prepare_copy(struct hypervisor *hv, enum hv_kind kind, const struct hv_move *move,
                         const Skein__VmDetail *vm, struct hv_stats *ret, struct err *err);
/* Returns the running HV_MIGRATE of this VM, or NULL. Requires lv->lock. */
struct libvirt_move *libvirt_find_move(struct libvirt *lv, const char *uuid);
/* Has the running HV_MIGRATE of this VM been aborted? */
bool libvirt_is_cancelled(struct libvirt *lv, const char *uuid);
int libvirt_transfer(struct hypervisor *hv, const struct hv_move *move, struct err *err);
int libvirt_tidy(struct hypervisor *hv, const char *uuid, struct err *err);
int libvirt_resume(struct hypervisor *hv, const char *uuid, struct err *err);
int libvirt_shutdown(struct hypervisor *hv, const struct hv_move *move, struct err *err);
/* Restores <on_poweroff> of a running VM that has ignored a shutdown. `xml` is its live XML. */
int libvirt_restore_poweroff_action(virDomainPtr dom, const char *xml, time_t now, struct err *err);
int libvirt_suspend(struct hypervisor *hv, const char *uuid, struct err *err);
int libvirt_start(struct hypervisor *hv, const struct hv_job *job, struct hv_result *ret);
/* Returns ERR_DENIED if the definition gives access to the host (definition/xml_privileges.h). */
int libvirt_reject_host_privileged_xml(virConnectPtr conn, const char *vm, const char *definition,
                                       struct err *err);
int libvirt_gate(struct hypervisor *hv, const struct hv_job *job, struct err *err);
/* The VM has left with its disks. Lets the start gate refuse a new VM of its name. */
void libvirt_guard_departed_name(struct libvirt *lv, const struct hv_move *move);
/* Loads the start gate, so that it refuses a start without an overlay that the move records. */
void libvirt_guard_overlays(struct libvirt *lv, const struct hv_move *move);
int libvirt_autostart(struct hypervisor *hv, const char *uuid, struct err *err);
int libvirt_discard(struct hypervisor *hv, const char *uuid, struct err *err);
int libvirt_disk(struct hypervisor *hv, enum hv_kind kind, const struct hv_move *move,
                 struct hv_disk *ret, struct err *err);

/* Targets of the disks that a move copies. */
struct libvirt_disks {
    char **targets;
    size_t n;
};

/* Those that the move names, else all that are on this host only and are written; libvirt itself
 * would copy disks on shared storage onto themselves. ERR_INVALID: one named is not such a disk. */
int libvirt_copied_disks(const struct subject *s, const struct hv_move *move,
                         struct libvirt_disks *ret, struct err *err);
void libvirt_disks_done(struct libvirt_disks *d);
/* Refuses to mirror the disks of a running VM if QEMU can lose a write. A plan is made only for a
 * paused VM then, but a user may have resumed it since. */
int libvirt_check_mirror(virDomainPtr dom, const struct hv_move *move, struct err *err);

/* ---- cleanup ---- */

static inline void libvirt_domp(virDomainPtr *p)
{
    if (*p != NULL)
        virDomainFree(*p);
}

#define _cleanup_call_ _cleanup_(libvirt_end)
#define _cleanup_dom_ _cleanup_(libvirt_domp)

DEFINE_CLEANUP(virStoragePool, virStoragePoolFree)
DEFINE_CLEANUP(virStorageVol, virStorageVolFree)
#define _cleanup_pool_ _cleanup_(virStoragePoolFreep)
#define _cleanup_volume_ _cleanup_(virStorageVolFreep)

/* ---- the results of libvirt's ListAll functions ---- */

#define LIBVIRT_DEFINE_LIST(type)                                                                  \
    struct type##_list {                                                                           \
        type##Ptr *items;                                                                          \
        int n; /* negative: the call has failed */                                                 \
    };                                                                                             \
    static inline void type##_list_done(struct type##_list *list)                                  \
    {                                                                                              \
        for (int i = 0; i < list->n; i++)                                                          \
            type##Free(list->items[i]);                                                            \
        free(list->items);                                                                         \
    }

LIBVIRT_DEFINE_LIST(virDomain)
LIBVIRT_DEFINE_LIST(virDomainCheckpoint)
LIBVIRT_DEFINE_LIST(virDomainSnapshot)
LIBVIRT_DEFINE_LIST(virInterface)
LIBVIRT_DEFINE_LIST(virNetwork)
LIBVIRT_DEFINE_LIST(virNWFilter)
LIBVIRT_DEFINE_LIST(virSecret)
LIBVIRT_DEFINE_LIST(virStoragePool)
LIBVIRT_DEFINE_LIST(virStorageVol)

/* Declares `list` with the result of list_all(). Its objects are freed at the end of the scope. */
#define LIBVIRT_LIST(type, list, list_all, owner, flags)                                           \
    _cleanup_(type##_list_done) struct type##_list list = ({                                       \
        type##Ptr *items_ = NULL;                                                                  \
        int n_ = list_all(owner, &items_, flags);                                                  \
        (struct type##_list){items_, n_};                                                          \
    })

/* Loops over the result of list_all(), and declares `item`. A failed call gives no items. The body
 * may use continue and return, but not break. */
#define LIBVIRT_EACH(type, item, list_all, owner, flags)                                           \
    for (int item##_at_ = 0; item##_at_ == 0; item##_at_ = -1)                                     \
        for (LIBVIRT_LIST(type, item##_of_, list_all, owner, flags); item##_at_ < item##_of_.n;    \
             item##_at_++)                                                                         \
            for (type##Ptr item = item##_of_.items[item##_at_]; item != NULL; item = NULL)

#endif
