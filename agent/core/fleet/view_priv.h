/* view_priv.h - the structures that view.c and view_recall.c share. */
#ifndef SKEIN_AGENT_CORE_FLEET_VIEW_PRIV_H
#define SKEIN_AGENT_CORE_FLEET_VIEW_PRIV_H

#include "agent/core/fleet/trend.h"
#include "agent/core/fleet/view.h"
#include "agent/core/fleet/vm_index.h"
#include "planner/core/model/profile.h"

/* Which of two messages of a host is newer. */
struct stamp {
    uint64_t incarnation, sequence;
    msec mono; /* when it arrived here; 0: never */
};

struct entry {
    struct view_host host;
    char *name;                        /* owned */
    char *domain;                      /* owned; NULL: none */
    char *signed_domain;               /* likewise; replaces `domain` */
    Skein__HostSummary *summary;       /* owned; NULL: none */
    Skein__HostCapability *capability; /* owned; NULL: none */
    Skein__HostDetail *detail;         /* owned: the VMs are its; NULL: none */
    msec *runs_since;                  /* owned, of each VM */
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
    json_t *day;            /* owned; see view_set_day() */
    bool policies_read_day;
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
