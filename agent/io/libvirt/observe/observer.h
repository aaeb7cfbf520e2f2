/* observer.h - what is kept from one observation of the host to the next. Private to observe*.c.
 *
 * | Step | File             | Waits for                | If it takes too long                     |
 * |------|------------------|--------------------------|------------------------------------------|
 * | 1    | observe_host.c   | libvirtd                 | The hypervisor is reported as silent.    |
 * | 2    | observe_list.c   | the lock of every domain | The last list is updated from events.    |
 * | 3    | observe_domain.c | one QEMU and its storage | That domain keeps its last description.  |
 * | 4    | observe_report.c | no libvirt call          |                                          |
 *
 * One observation runs at a time, and only its thread uses these structs. Queries (query.h) work on
 * copies. */
#ifndef SKEIN_AGENT_IO_LIBVIRT_OBSERVE_OBSERVER_H
#define SKEIN_AGENT_IO_LIBVIRT_OBSERVE_OBSERVER_H

#include <stdatomic.h>

#include "agent/io/host/load/cpu_rate.h"
#include "agent/io/host/load/host_load.h"
#include "agent/io/libvirt/observe/vm_load.h"
#include "agent/io/libvirt/query.h"
#include "agent/io/libvirt/storage/disks.h"
#include "proto/base/hash.h"

#define DOMAIN_INACTIVE ((unsigned)-1) /* the id of a domain that is shut off */

/* The host's capability and pools. Immutable, so that queries can share it. */
struct host_facts {
    atomic_uint refs;
    Skein__HostCapability *capability;
    struct host_pools pools;
};

struct description {
    struct domain_xml xml; /* vm is NULL if the definition cannot be read */
    bool is_complete;      /* false: only the XML has been parsed */
    bool persistent;
    bool may_sample_pages; /* see vm_load_may_sample_pages() */

    /* If the definition cannot be read: */
    char unreadable[128];
    uint32_t vcpus;
    uint64_t memory_mib;
};

struct measurements {
    msec at; /* monotonic; 0: never */
    struct cpu_rate cpu;
    struct vm_load load;
    unsigned vcpus;             /* 0: unknown */
    unsigned long long rss_kib; /* 0: unknown */
    msec monitor_busy_for;      /* with a command of another client */
    msec job_busy_since;        /* monotonic; every measurement since found it busy during a job */
};

/* Why a domain has to be described, in ascending order of urgency. */
enum describe_need {
    DESCRIBE_NONE,
    DESCRIBE_ROUTINE,  /* in case an event was lost */
    DESCRIBE_OUTDATED, /* a file has changed, or a blocker may have ended */
    DESCRIBE_NEW_INACTIVE,
    DESCRIBE_NEW_ACTIVE,
    DESCRIBE_CHANGED, /* libvirt has sent an event */
};

/* One run of a domain, or the time between two runs. */
struct known_domain {
    char uuid[UUID_SIZE];
    char *name;
    unsigned id;
    int state, reason;
    uint64_t listed_in; /* number of the list that the state is from */
    bool is_gone;       /* kept until no older list can arrive */
    bool autostart;
    bool was_running; /* on this host, so it cannot be incoming any more */
    bool is_incoming, is_leaving, is_unresponsive;
    msec skein_stop_until; /* monotonic: a shutdown before then follows a policy's request */
    bool run_noted;        /* see host/last_run.h */

    struct description description;
    enum describe_need need;
    uint64_t described_in;   /* round */
    uint64_t stamp;          /* see disks_outdated() */
    Skein__VmDetail *detail; /* the complete description with the state of the disks, or NULL */
    char warned[256];        /* the last warning that was logged */
    struct measurements measured;

    struct query query;
};

struct domain_event {
    char uuid[UUID_SIZE];
    enum libvirt_event kind;
};

struct observer {
    /* Shared with other threads. */
    pthread_mutex_t lock;
    pthread_cond_t idle;
    bool is_busy, has_lost_events;
    unsigned waiting; /* observations */
    struct domain_event *events;
    size_t n_events, cap_events;
    /* The UUIDs of the domains whose last run a signal has ended. libvirt's state says "shut down"
     * for them, and only the event tells the difference. */
    char **terminated;
    size_t n_terminated;
    /* Likewise for a shutdown or virsh destroy. libvirt forgets the reason of a deleted domain. */
    char **stopped;
    size_t n_stopped;

    struct libvirt *lv; /* owns the observer */
    uint64_t round;     /* counts the observations */
    msec deadline;      /* monotonic; of the running observation */

    /* observe_host.c */
    Skein__HostCapability *capability; /* the part that changes only with an upgrade */
    struct host_facts *facts;
    struct host_devices devices;
    struct pacemaker pacemaker;
    struct host_load load;
    msec capability_at, facts_at;
    msec suspended_ms; /* the time that the machine had spent in suspension at facts_at */
    uint64_t contents_stamp;
    uint64_t mounts_changed_in; /* the round that last found other shared mounts */
    int64_t huge_pools_kib;
    char **hung_pools;
    size_t n_hung_pools;
    struct leftovers_cache leftovers;
    struct query leftovers_query, edits_query;

    /* observe_list.c */
    struct known_domain **domains; /* sorted by UUID */
    size_t n_domains, cap_domains;
    struct query full_list, partial_list;
    uint64_t lists, full_list_number;
    bool has_list;      /* a full list has arrived at least once */
    msec partial_since; /* monotonic; 0: this observation has its own full list */
    char **to_relist;   /* UUIDs of the domains with a lifecycle event since the last list */
    size_t n_to_relist;

    /* observe_domain.c */
    size_t next_measured, next_refreshed; /* positions in domains */
    msec dirty_rate_at;                   /* when the last measurement of any VM began */
};

/* ---- observe.c ---- */

/* Returns true if a signal has ended the domain's last run. */
bool observer_was_terminated(const struct observer *o, const char *uuid);
/* Records from any thread whether the domain's last run has been shut down or destroyed. */
void observer_note_stop(struct observer *o, const char *uuid, bool is_stopped);
bool observer_was_stopped(struct observer *o, const char *uuid);
/* Returns the monotonic time until which to wait for a query that has just been started. */
msec observer_wait_until(const struct observer *o, msec timeout);
/* Returns true if a step that began at `began` and has this budget may do more work. */
bool observer_has_time(struct observer *o, msec began, msec budget);

/* ---- observe_host.c ---- */

int observe_host(struct observer *o, virConnectPtr conn, Skein__HostSummary *summary,
                 struct err *err);
void observe_edits(struct observer *o);
void observe_leftovers(struct observer *o, Skein__HostDetail *detail);
void observe_host_done(struct observer *o);
struct host_facts *host_facts_ref(struct host_facts *facts);
void host_facts_unref(struct host_facts *facts); /* NULL is fine */

/* ---- observe_list.c ---- */

int observe_list(struct observer *o, struct err *err);
void observe_list_done(struct observer *o);
struct known_domain *observer_find_domain(const struct observer *o, const char *uuid);
/* Reads and parses the domain's XML. Returns the text, which the caller frees, or NULL. */
char *description_read(virDomainPtr dom, struct description *ret);
/* If the domain has a fixed port, makes the next observation read the host's ports again. */
void observer_note_ports(struct observer *o, const struct known_domain *k);

/* ---- observe_domain.c ---- */

void observe_domains(struct observer *o);

/* ---- observe_report.c ---- */

/* Builds k->detail, which reads the headers of the domain's local disks. */
void observer_refresh_detail(const struct observer *o, struct known_domain *k);
/* Returns an unresponsive pool that has a volume of the domain, or NULL. */
const char *observer_find_hung_pool(const struct observer *o, const struct known_domain *k);
void observer_report(const struct observer *o, Skein__HostDetail *detail);

#endif
