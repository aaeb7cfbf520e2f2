/* hosts.h - the replicated record of each host, and the rule for powering a host on. Pure.
 *
 * A record's phase combines membership with wanted and observed power:
 *
 *   phase             wanted  observed
 *   ON                on      the host reports
 *   UNKNOWN           on      it is silent, and nothing explains that
 *   ENTERING_STANDBY  off     it has announced the standby of an approved plan
 *   STANDBY           off     it has been silent since that announcement
 *   BOOTING           on      a wake action runs, and the host is not ready yet
 *   OFF               -       an operator or a fence device has confirmed that it is off
 *   REMOVED           -       it is no longer a member
 *
 * Power actions change the phase (power.c), and the leader corrects it from the hosts' reports
 * (leader/host_records.c). Until all voters run version 0.6.0, only hosts that have been in standby
 * have a record, and that record has no status. */
#ifndef SKEIN_AGENT_CORE_STATE_HOSTS_H
#define SKEIN_AGENT_CORE_STATE_HOSTS_H

#include "agent/core/state/state.h"

#define HOST_RECORDS_MAX 10000
#define HOST_PHASE(name) SKEIN__HOST_PHASE__PHASE_##name

/* Returns true once the state holds something that an older voter would not maintain. */
bool state_has_host_statuses(const struct state *st);
/* Returns NULL if there is none, or if this agent does not vote and so has no current state. st may
 * be NULL. */
const Skein__HostStatus *state_host_status(const struct state *st, const char *host);
bool state_host_is_removed(const struct state *st, const char *host);

/* Also accepts NULL, and a record without a status. */
Skein__HostPhase host_record_phase(const Skein__HostPower *record);
const char *host_phase_name(Skein__HostPhase phase);
/* Returns true if a standby explains why a host in this phase is silent. */
bool host_phase_explains_silence(Skein__HostPhase phase);
bool host_phase_may_be_corrected(Skein__HostPhase from, Skein__HostPhase to);
/* Returns true if the host sent the summary after the one that the status rests on. Both may be
 * NULL. */
bool host_status_predates(const Skein__HostStatus *status, const Skein__HostSummary *summary);

/* Returns the policy that last put the host into standby, "" for a user, or NULL if unknown. */
const char *state_get_standby_policy(const struct state *st, const char *host);

/* Returns true if the result of this standby or wake-up counts against its host. */
bool host_power_action_has_failed(const struct plan_item *item);

/* Returns true if the host has failed, and an operator or a fence device has confirmed it. */
bool state_host_is_confirmed_off(const struct state *st, const char *host);
/* Returns true if a drain leaves this host in maintenance, because the host does not report.
 * Nothing could migrate from it, and its silence would raise an alarm. */
bool state_drain_keeps_maintenance(const struct state *st, const char *host);
/* Decides whether a power-on command may be sent for the plan. With p == NULL, decides whether
 * Skein may choose to wake the host by itself. */
int state_check_power_on(const struct state *st, const char *host, const struct plan *p,
                         struct err *err);
/* Decides whether Skein may end the host's standby although no user has asked for that. */
int state_check_unasked_wake(const struct state *st, const char *host, struct err *err);

#endif
