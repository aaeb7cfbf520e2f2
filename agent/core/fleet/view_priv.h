/* view_priv.h - the view's structures, with the raw evidence about each host. */
#ifndef SKEIN_AGENT_CORE_FLEET_VIEW_PRIV_H
#define SKEIN_AGENT_CORE_FLEET_VIEW_PRIV_H

#ifdef SKEIN_HIDE_RAW_REPORTS
#error "only fleet/ and gossip/ may read a host's raw flags and times; use fleet/reports.h"
#endif

#include "agent/core/fleet/trend.h"
#include "agent/core/fleet/view.h"
#include "agent/core/fleet/vm_index.h"
#include "planner/core/model/profile.h"

/* Which of two messages of a host is newer. */
struct stamp {
    uint64_t incarnation, sequence;
    msec mono; /* when it arrived here; 0: never */
};

/* All times but heard_wall are on this agent's monotonic clock, and 0 means never. */
struct host_evidence {
    const struct view *view; /* the whole view, never a subset */

    bool own;                                   /* this agent's host; it is never a member */
    bool member, gone, left, suspected, cloned; /* member: the mesh knows it; see view_member */
    bool revoked;                               /* see view_mark_revoked() */
    bool linked;                                /* this agent has a link to it */
    bool mute;                                  /* that link has outlasted the host's death */
    msec link_changed_mono;

    /* When the newest report of each kind arrived, less its time in relays. */
    msec summary_mono, detail_mono, capability_mono;
    msec heard_wall; /* when an earlier life of this agent last heard of it */
    struct view_revisions revisions;

    /* When the host began to query its hypervisor, which can be long before the report arrives. */
    msec observed_mono; /* for its newest summary with a working hypervisor */
    msec counted_mono;  /* the same, unless the list of VMs was known to be partial */
    msec listed_mono;   /* for its newest complete list of VMs */

    msec clock_offset; /* its clock minus this agent's, when its newest summary arrived */

    uint64_t list_incarnation; /* of the agent that sent the list */
    bool has_partial_list;
    msec *runs_since;   /* owned; for each VM, all lists since then show it as running */
    msec *active_since; /* owned; the same for a copy that counts in second_copy.h */

    msec added_mono;   /* about when it entered this view */
    msec started_mono; /* its first report after a recent start or wake-up */
    msec booting_mono; /* the same until its hypervisor responds, and then 0 */
    msec outage_mono;  /* its first report that its hypervisor does not respond; 0: it responds */

    bool had_cpu_temperature, had_inlet_temperature; /* in any report since its agent started */
};

/* host may be NULL, or a host that the view lacks. */
static inline const struct host_evidence *evidence_of(const struct view_host *host)
{
    static const struct host_evidence none;
    return host != NULL && host->evidence != NULL ? host->evidence : &none;
}

struct entry {
    struct view_host host;
    struct host_evidence evidence;
    char *name;                        /* owned */
    char *domain;                      /* owned; NULL: none */
    char *signed_domain;               /* likewise; replaces `domain` */
    char *agent_version;               /* owned; NULL: not known */
    Skein__HostSummary *summary;       /* owned; NULL: none */
    Skein__HostCapability *capability; /* owned; NULL: none */
    Skein__HostDetail *detail;         /* owned: the VMs are its; NULL: none */
    struct vm_copy *copies;            /* its entries in the index */
    msec settings_version;             /* from which signed_domain was read */
    unsigned known_speaks;             /* its protocol version, if it has sent no capability */
    struct stamp summary_stamp, detail_stamp;
    struct trend trend;
    struct view_thermal *thermal; /* owned; NULL: ok */
};

struct view {
    struct entry **entries; /* sorted by name */
    size_t n, cap;
    struct vm_index index;
    bool is_subset; /* the entries and the index of all hosts are borrowed */
    struct history *history;
    struct profile profile; /* of the whole fleet's load */
    msec thermal_due;       /* monotonic */
    msec first_mono;        /* when something was first heard; 0: nothing yet */
    msec last_mono;         /* when something was last heard */
    msec load_world;        /* when the load was last looked at */
    json_t *recalled;       /* owned: hosts of an earlier life; NULL: none, or they are entries */
    json_t *refusals;       /* owned; see agent_versions_note_refusal() */
    json_t *day;            /* owned; see view_set_day() */
    bool policies_read_day;

    /* See reports_set_leading(). */
    bool has_led, is_follower;
    msec led_until, lists_valid_since; /* monotonic */
};

static inline struct entry *entry_of(const struct view_host *host)
{
    _Static_assert(offsetof(struct entry, host) == 0, "a host is its entry");
    return (struct entry *)host;
}

size_t view_find_entry_index(const struct view *view, const char *name, bool *ret_found);
struct entry *view_get_entry(struct view *view, const char *name); /* adds a missing entry */
void view_set_entry_domain(struct entry *e, const char *domain);
void view_add_recalled_hosts(struct view *view, struct moment now);

#endif
