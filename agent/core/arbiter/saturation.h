/* saturation.h - tracks the hosts whose VMs lack CPU time or memory, and for how long. Pure.
 *
 * The input is the host summaries, which every agent receives. All voters track them, so that a
 * leader change does not restart the durations. */
#ifndef SKEIN_AGENT_CORE_ARBITER_SATURATION_H
#define SKEIN_AGENT_CORE_ARBITER_SATURATION_H

#include "agent/core/fleet/view.h"
#include "agent/core/state/state.h"

#define SATURATION_LASTING_MS 120000 /* a saturation of this length is a health finding */

enum saturation_kind { SATURATION_NONE, SATURATION_CPU, SATURATION_MEMORY };

struct saturated_host {
    char name[HV_NAME_MAX];
    enum saturation_kind kind;
    msec began;    /* mono */
    msec duration; /* in the hypervisors' time; includes what arriving VMs suffered elsewhere */
};

struct saturation {
    struct saturated_host *hosts; /* owned; sorted by name */
    size_t n_hosts;
    msec first_update, last_update; /* mono */
    msec surge_began;    /* mono: the first of several hosts that saturate together; 0: never */
    msec ended_at;       /* mono: the last recovery of a host */
    msec ended_duration; /* the longest of the saturations that have just ended, or 0 */
};

/* Call this at every tick. It reads the hosts once a second. */
void saturation_update(struct saturation *saturation, const struct step *s, const struct view *view,
                       const struct state *state);
void saturation_done(struct saturation *saturation);

/* Returns NULL unless the host is saturated. */
const struct saturated_host *saturation_find(const struct saturation *saturation, const char *host);

/* Returns true if the saturation has outlasted a spike, and the policies' first reaction. */
bool saturation_is_confirmed(const struct saturated_host *host, const struct step *s);

/* Returns the monotonic time by which all hosts have reported since the last surge began. Until
 * then, a host that the same surge has saturated can still look idle. */
msec saturation_get_reports_due(const struct saturation *saturation, const struct step *s);

#endif
