/* sample.h - the measurements of the whole cluster at one moment. Pure. */
#ifndef SKEIN_AGENT_CORE_ARCHIVE_SAMPLE_H
#define SKEIN_AGENT_CORE_ARCHIVE_SAMPLE_H

#include "agent/core/archive/block.h"
#include "agent/core/fleet/view.h"

struct state;

enum archive_presence {
    PRESENCE_RUNNING,
    PRESENCE_STANDBY,
    PRESENCE_OFFLINE,
    PRESENCE_UNKNOWN, /* unreachable, but the fault may be in this agent's own connection */
};

/* All members are borrowed. For a host in standby, the messages are its last ones. */
struct archive_host {
    const char *name;
    const char *failure_domain; /* may be NULL */
    enum archive_presence presence;
    const Skein__HostSummary *summary;       /* may be NULL unless the host is running */
    const Skein__HostCapability *capability; /* may be NULL */
    Skein__VmDetail *const *vms;             /* only if they are current */
    size_t n_vms;
    bool is_booting;    /* it counts as in standby, but already uses power */
    bool woke_recently; /* within a day */
};

struct archive_sample {
    /* Set these four before adding hosts, and everything else to zero. */
    milli standby_watts;   /* the power of one host in standby */
    milli standby_bound;   /* see planner/core/standby_bound.h; may be QUANTITY_UNKNOWN */
    bool has_all_reports;  /* this agent is the leader, and has had time to hear from all hosts */
    const json_t *origins; /* {UUID: HOST} in the saving's baseline; borrowed, and may be NULL */

    milli saved_watts;
    struct buf shards[ARCHIVE_SHARDS]; /* unsorted blocks for one second */
};

void archive_sample_done(struct archive_sample *sample);

/* Adds all hosts, their zones and the cluster. Call this once for a sample. */
void archive_sample_add_hosts(struct archive_sample *sample, const struct archive_host *hosts,
                              size_t n);
void archive_sample_add_vm(struct archive_sample *sample, const Skein__VmDetail *vm);
/* Adds the hosts of the view. Only the leader has current VMs and external values to add. */
void archive_sample_add_view(struct archive_sample *sample, const struct view *view,
                             const struct state *state, const struct step *s, bool is_leader);

#endif
