/* reports.h - the one judgement of what this agent knows about a host and its VMs. Pure.
 *
 * A report can be missing, old or partial, and none of these is a fact about the host. The flags
 * and times from which that is decided are private to fleet/ and gossip/ (view_priv.h), so every
 * other module asks here. Each question about one host takes constant time, apart from a lookup.
 *
 * `host` may be NULL unless a function says otherwise, and so may `state`. */
#ifndef SKEIN_AGENT_CORE_FLEET_REPORTS_H
#define SKEIN_AGENT_CORE_FLEET_REPORTS_H

#include "agent/core/fleet/view.h"
#include "planner/core/model/model.h"

struct state;

enum host_condition {
    /* The host has reported recently, and this agent has its current list of VMs. */
    CONDITION_CURRENT,
    /* Its agent has just started or woken, and the hypervisor has not responded yet. */
    CONDITION_BOOTING,
    /* Its agent reports, but cannot list the VMs. They may still be running. */
    CONDITION_HYPERVISOR_SILENT,
    /* It works, but has not sent its VMs to this agent since either of them took up its role. Only
     * the leader receives the lists, so on other agents this is the usual condition. */
    CONDITION_UNREPORTED,
    /* It has no recent report, or the mesh has declared it dead, and nothing explains that. Its VMs
     * may still be running. A host that is merely suspected keeps its condition. */
    CONDITION_UNREACHABLE,
    /* It announced a standby, and has been silent since. */
    CONDITION_ASLEEP,
    /* An operator or a fence device has confirmed that it is off, or it has been removed. */
    CONDITION_OFF,
};

/* host must not be NULL. */
enum host_condition reports_judge(const struct view_host *host, const struct state *state,
                                  const struct step *s);
/* The same for a host that the view may lack. */
enum host_condition reports_judge_by_name(const struct view *view, const struct state *state,
                                          const struct step *s, const char *name);
/* Returns a text that follows the host's name, such as "is unreachable". */
const char *reports_describe(enum host_condition condition);

/* ---- groups of conditions that need no replicated state ---- */

/* Current, booting, hypervisor silent or unreported: the host's summary can be trusted. */
bool reports_are_recent(const struct view_host *host, const struct step *s);
/* Current. */
bool reports_are_current(const struct view_host *host, const struct step *s);
/* Current or unreported. */
bool reports_hypervisor_works(const struct view_host *host, const struct step *s);
/* Booting or hypervisor silent. */
bool reports_hypervisor_is_down(const struct view_host *host, const struct step *s);

/* ---- questions that can demand a new report ----
 *
 * `since` is a time on this agent's monotonic clock. Only a report for which the host queried its
 * hypervisor at that time or later counts, no matter when the report arrived. */

#define REPORTS_ANY_TIME ((msec)0)

/* Converts the time of an event in the replicated state, such as the end of an action. If this
 * agent's clock has been set back since then, any recent report counts. */
msec reports_since_wall(const struct step *s, msec wall);

/* Does the host have the VM, in any state? Only a current host answers yes or no. */
enum tri reports_has_vm(const struct view_host *host, const struct step *s, const char *uuid,
                        msec since);
/* The same, and sets *ret_vm if the answer is yes. */
enum tri reports_find_vm(const struct view_host *host, const struct step *s, const char *uuid,
                         msec since, const Skein__VmDetail **ret_vm);
/* Does the host have the VM in a state other than shut off? */
enum tri reports_has_active_vm(const struct view_host *host, const struct step *s, const char *uuid,
                               msec since);
/* Returns true if this agent has a complete list of the VMs from then or later. That stays true
 * when the host becomes silent. */
bool reports_has_listed_vms(const struct view_host *host, msec since);
/* The same for the number of active VMs in the summary, which every agent receives. */
bool reports_has_counted_vms(const struct view_host *host, msec since);
/* Returns true if the host's hypervisor works, and the host is not entering standby. */
bool reports_is_awake(const struct view_host *host, const struct step *s, msec since);

/* ---- the list of VMs, whatever the host's condition ---- */

/* Did the host have the VM in its last list, however old that is? The answer is unknown if there is
 * no list, or if a partial list lacks the VM. *ret_vm is NULL unless the answer is yes. Use this
 * for a VM's properties, and reports_find_vm() for where the VM is now. */
enum tri reports_recall_vm(const struct view_host *host, const char *uuid,
                           const Skein__VmDetail **ret_vm);
/* Returns true if this agent is the leader, and has received no list from the host as such. An
 * older list shows VMs that have moved since, and a missing one looks like an empty host. */
bool reports_leader_lacks_list(const struct view_host *host);
/* Returns true if host->vms was received during this leadership and the host's present life. */
bool reports_has_valid_list(const struct view_host *host);
/* Returns true if the list is valid, and also newer than the last change of the link to the host.
 */
bool reports_has_list_since_reconnection(const struct view_host *host);

/* ---- the host's clock ---- */

/* Returns how far the host's clock was ahead of this agent's when its last summary arrived, or 0. A
 * summary that was delayed makes the clock look slow. */
msec reports_get_clock_offset(const struct view_host *host);
/* Returns true if that offset and the host's own measurement are both too large for a permit. */
bool reports_clock_is_wrong(const struct view_host *host, const struct step *s);

/* ---- the whole cluster ---- */

/* Witnesses, and hosts that are booting, asleep or off, are in neither count. */
struct reports_census {
    size_t current;
    size_t silent; /* unexpectedly, which excludes hosts in maintenance */
};

/* `state` must not be NULL. */
struct reports_census reports_count_hosts(const struct view *view, const struct state *state,
                                          const struct step *s);

/* ---- the age of a condition ---- */

/* Returns how long the hypervisor has been reported as not responding, or 0. */
msec reports_get_outage_duration(const struct view_host *host, struct moment now);

/* Tells the judgement whether this agent is the leader, and so receives the hosts' lists. */
void reports_set_leading(struct view *view, const struct step *s, bool leads);

/* Write and read the hypervisor's state in a summary, for this host's own report and for display.
 */
void reports_put_hypervisor_state(Skein__HostSummary *summary, bool responds);
enum tri reports_get_hypervisor_state(const Skein__HostSummary *summary);

#endif
