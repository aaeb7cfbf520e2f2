/* view.h - what this agent knows of every host: summaries, details, capabilities, links.
 * Pure. Ages count on this host's monotonic clock, from when something arrived here less the time
 * it was on its way through relays: other hosts' clocks are not asked. Older lives and reordered
 * messages never replace newer ones. Temperatures that no machine has (0, -3, 900 degrees) are kept
 * out: unknown. Where a host sends no trend, it is computed here from the samples that arrived. */
#ifndef SKEIN_AGENT_CORE_FLEET_VIEW_H
#define SKEIN_AGENT_CORE_FLEET_VIEW_H

#include <jansson.h>

#include "agent/core/base/step.h"

/* The build defines this outside fleet/ and gossip/. Use reports.h instead of these members. */
#ifdef SKEIN_HIDE_RAW_REPORTS
#pragma GCC poison hypervisor_ok has_hypervisor_ok
#endif

struct view; /* opaque */

struct view *view_new(void);
void view_free(struct view *view);

/* A read-only view of the hosts i for which wanted[i] is true. It borrows the hosts, and must be
 * freed before `view` changes. */
struct view *view_subset(const struct view *view, const bool *wanted, bool with_history);

/* Messages are copied. The caller has checked that the sender speaks for itself. own: this host's
 * own observation, which is always the newest. A detail carries a summary and perhaps a capability;
 * without VMs it says that there are none. */
void view_detail(struct view *view, const Skein__HostDetail *detail, struct moment now, bool own);
void view_summary(struct view *view, const Skein__HostSummary *summary, struct moment now,
                  msec age); /* of what it says: relays hold it for a while */
void view_capability(struct view *view, const Skein__HostCapability *capability, struct moment now);
/* Records this agent's summary while its hypervisor gives no detail. */
void view_own_summary(struct view *view, const Skein__HostSummary *summary, struct moment now);
void view_protocol_version(struct view *view, const char *host, unsigned version);
void view_peer(struct view *view, const char *host, bool up, struct moment now);

/* What the mesh says of a member. */
struct view_member {
    bool gone;      /* dead, or it said goodbye ... */
    bool left;      /* ... the latter */
    bool suspected; /* a watcher cannot reach it */
    bool cloned;    /* two hosts speak in its name */
    const char *failure_domain;
};

void view_member(struct view *view, const char *host, const struct view_member *member);

struct settings;
struct view_host;

/* Lets the hosts' signed failure domains replace the reported ones. Cheap if nothing has changed.
 */
void view_apply_failure_domains(struct view *view, const struct settings *settings);
/* Gives this host its configured failure domain, which holds even before it has a capability. */
void view_set_own_domain(struct view *view, const struct node_conf *conf);
/* Returns the signed failure domain, or else the last reported one, or NULL. */
const char *view_get_failure_domain(const struct view_host *host);

/* The hosts but this one (own), for the next life: {"hosts": [{"failure_domain", "gone",
 * "heard_ms", "name", "speaks"}]}; a new reference. heard_ms: wall, of those that live to some
 * minutes; absent: never. */
json_t *view_hosts(const struct view *view, const char *own, struct moment now);
json_t *view_list_host_names(const struct view *view); /* a new list of all hosts' names */
/* What an earlier life knew. Those who do not speak up soon are then known as silent since. */
void view_recall(struct view *view, const json_t *hosts);
/* It is no host of ours any more. Nothing where it lives, as far as is known. */
void view_forget(struct view *view, const char *host);
/* Adds a host, or a host's protocol version, that only its replicated record knows. */
void view_add_recorded(struct view *view, const char *host, const Skein__HostStatus *status);
/* Notes that the host's certificate is revoked, until the host reports again. */
void view_mark_revoked(struct view *view, const char *host);

#define VIEW_BOOT_MS 120000 /* from the start of an agent until its hypervisor should respond */

struct host_evidence; /* opaque */

/* What one host has last reported, however long ago. reports.h says whether that still holds.
 * Everything is borrowed until the view's next change. A host that the view lacks can be written as
 * (struct view_host){.name = NAME}. */
struct view_host {
    const char *name;
    const char *failure_domain;              /* NULL: not known, or none */
    const Skein__HostSummary *summary;       /* NULL: none yet */
    const Skein__HostCapability *capability; /* NULL: none yet */
    Skein__VmDetail *const *vms;
    size_t n_vms;
    const Skein__VmDetail **incoming; /* the target domains of migrations among `vms` */
    size_t n_incoming;
    const struct host_evidence *evidence; /* private to fleet/ and gossip/ */
};

size_t view_count(const struct view *view);
size_t view_count_vms(const struct view *view); /* the domains that all hosts have reported */
const struct view_host *view_at(const struct view *view, size_t i); /* sorted by name */
/* Loops over the hosts of the view, declaring `host`. The body must not add or remove hosts. */
#define FOR_EACH_VIEW_HOST(host, view)                                                             \
    for (size_t host##_index_ = 0, host##_once_ = 1; host##_once_; host##_once_ = 0)               \
        for (const struct view_host *host;                                                         \
             host##_index_ < view_count(view) && (host = view_at(view, host##_index_++), true);)
const struct view_host *view_find(const struct view *view, const char *host);

/* Returns the VM's authoritative copy, or NULL. A running copy is preferred to a paused, crashed or
 * stopped one, then the copy that ran last, then the copy seen last. The target domain of an
 * incoming migration is never returned. */
const Skein__VmDetail *view_vm(const struct view *view, const char *uuid,
                               const struct view_host **ret_host);

/* One that would be harmed if the host went down: it runs, is paused or arrives. NULL: none. */
const Skein__VmDetail *view_active_vm(const struct view_host *host);

/* What this agent reports as HostCapability.speaks. */
#define VIEW_SPEAKS CLUSTER_VERSION_NEWEST
/* Returns the newest cluster version that the host was last known to support, even if it has been
 * down since this agent started, or 0. */
unsigned view_get_protocol_version(const struct view *view, const char *host);
/* Returns a new {HOST: true}, which includes the hosts from before the agent's restart. */
json_t *view_collect_host_names(const struct view *view);

/* Is it a copy that counts at all; and does copy a count rather than copy b of the same VM? */
bool view_counts(const Skein__VmDetail *vm);
bool view_prefers(const Skein__VmDetail *a, const struct view_host *a_host,
                  const Skein__VmDetail *b, const struct view_host *b_host);

/* What was measured of hosts and VMs before: the snapshot's `history`, a new reference. */
json_t *view_history(const struct view *view, struct moment now);
/* Appends view_history() as canonical JSON. */
void view_write_history(const struct view *view, struct moment now, struct buf *out);

/* The fleet's week as it is known (planner/core/model/profile.h), where that has changed since
 * *seen was set here (0: ever): a new reference, or NULL. And what an earlier life knew, before
 * anything else is heard; NULL is fine. */
json_t *view_week(const struct view *view, int64_t *seen);
void view_week_take(struct view *view, const json_t *week);

/* The number of its store (group.h); 0: not known. And does it live, but without the store that
 * voted? */
uint64_t view_store(const struct view_host *host); /* NULL is fine, here and there */
bool view_lost_store(const struct view_host *host, const struct group_voter *voter);

/* ---- the contact with a host's agent; `host` may be NULL ---- */

enum host_contact {
    CONTACT_NONE,      /* the mesh has never admitted it, so it is never declared dead either */
    CONTACT_LOST,      /* the mesh has declared it dead, or it has left */
    CONTACT_SUSPECTED, /* a watcher cannot reach it, and this agent has no link to it */
    CONTACT_UP,        /* this agent, a host with a working link, or a live member of the mesh */
};

enum host_contact view_contact(const struct view_host *host);
/* Returns true if a message can be sent to the host (CONTACT_UP). */
bool view_reachable(const struct view_host *host);
/* Returns true if this agent has a working link to the host. Few hosts have one. */
bool view_linked(const struct view_host *host);
/* Also accepts a link that has outlasted the host's death by a few seconds. */
bool view_has_connection(const struct view_host *host);

bool view_is_own(const struct view_host *host);
/* Returns true if the mesh has ever admitted the host. That excludes this agent's own host. */
bool view_is_member(const struct view_host *host);
/* Returns true for a member that no watcher suspects, and whose identity is not used twice. */
bool view_is_undisputed_member(const struct view_host *host);
bool view_is_cloned(const struct view_host *host);
bool view_is_revoked(const struct view_host *host);
/* Returns true if the host's agent has announced its exit. */
bool view_agent_was_stopped(const struct view_host *host);
/* Adds the members "linked", "alive" and "suspected" of the API's host objects. */
void view_put_contact(const struct view_host *host, json_t *object);

/* ---- the age of reports, for timeouts and for display ---- */

/* How long nothing was heard of this host, by this life or an earlier one; negative: never was. */
msec view_silence(const struct view_host *host, struct moment now);
/* Returns true if a report has arrived during this life of the agent, at most max_age ago. */
bool view_was_heard_within(const struct view_host *host, struct moment now, msec max_age);
/* Returns when the host last sent a summary or a capability (monotonic), or 0. For fencing. */
msec view_get_last_sign_of_life(const struct view_host *host);

#define VIEW_NEVER (INT64_MAX / 4) /* an age that exceeds every limit, and cannot overflow */

enum view_event {
    VIEW_ADDED,        /* the host entered this view */
    VIEW_STARTED,      /* it first reported after a recent start or wake-up */
    VIEW_LINK_CHANGED, /* the link to it came up or went down */
    VIEW_LISTED_VMS,   /* its last list of VMs arrived */
    VIEW_DESCRIBED,    /* its last capability arrived */
};

/* Returns the time since the event, or VIEW_NEVER. */
msec view_time_since(const struct view_host *host, enum view_event event, struct moment now);

/* Each number changes when such a report arrives, and is 0 before the first one. For caches. */
struct view_revisions {
    uint64_t summary, list, capability;
};

struct view_revisions view_get_revisions(const struct view_host *host);

/* ---- the last list of VMs, however old ---- */

bool view_has_list(const struct view_host *host);
/* Returns true if a VM that is starting may be missing from the list, or be shown as off. */
bool view_list_is_partial(const struct view_host *host);
/* Returns true if the list shows host->vms[i] as running. */
bool view_vm_is_running(const struct view_host *host, size_t i);
/* Returns since when (monotonic) all lists have shown host->vms[i] as running, or 0. */
msec view_vm_runs_since(const struct view_host *host, size_t i);
/* Returns for how long both hosts have reported their VMs a->vms[i] and b->vms[k] as running. */
msec view_time_running_together(const struct view_host *a, size_t i, const struct view_host *b,
                                size_t k);

/* Return true if any report since the start of the host's agent had such a reading. */
bool view_had_cpu_temperature(const struct view_host *host);
bool view_had_inlet_temperature(const struct view_host *host);

/* Where the memory of a move to move->to will go, as that host says or has said; NULL, and a host
 * that has not: not known. */
void view_find_way(const struct view *view, struct hv_move *move);
void view_set_way(struct hv_move *move, const char *address, const char *ports);

#endif
