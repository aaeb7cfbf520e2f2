/* month_hosts.h - the hosts in a month: how hot each was on each day, and how long it slept. Pure.
 *
 * Readings and plans come in any order. A host slept from an action that put it on standby to the
 * one that woke it, or to the last reading that shows it asleep. Where no such action is known, a
 * reading counts until the next, for a quarter of an hour at most. What it saved is estimated as
 * its idle power for that time: its VMs use elsewhere what they would have used there. */
#ifndef SKEIN_AGENT_CTL_REPORT_MONTH_HOSTS_H
#define SKEIN_AGENT_CTL_REPORT_MONTH_HOSTS_H

#include <jansson.h>

#include "agent/ctl/report/month.h"
#include "proto/base/util.h"

struct month_hosts; /* opaque */

struct month_hosts *month_hosts_new(const struct month *month);
void month_hosts_free(struct month_hosts *m);
DEFINE_CLEANUP(struct month_hosts, month_hosts_free)

/* hosts: as in a snapshot. Those of other months may tell how a sleep began or ended. */
void month_hosts_reading(struct month_hosts *m, msec at, const json_t *hosts);
/* Adds an item of GET /v1/measurements/days. It replaces the estimates for that host and day. */
void month_hosts_add_archived_day(struct month_hosts *m, const json_t *archived);
/* Records the maximum number of hosts that could be in standby at that time (standby_bound.h). The
 * value applies until the next sample, but only for a limited time. */
void month_record_max_standby_hosts(struct month_hosts *m, msec at, int hosts);
void month_hosts_plan(struct month_hosts *m, const json_t *report);
/* All that month_hosts_reading looks at, to be kept. A new reference. */
json_t *month_hosts_essence(const json_t *hosts);

/* Adds the month's totals to doc; call this once, at the end. The members are {hosts: [{name,
 * idle_watts, standby_hours, wake_ups, saved_kwh, days: [{day, cpu_celsius, inlet_celsius,
 * at_limit, standby_hours, saved_kwh}]}], days_read, saved: {host_hours, wake_ups, kwh, mean_watts,
 * hours_without_watts, bound_host_hours, bound_covers_hours}}. Hosts are sorted by name and list
 * every day. Temperatures are daily maxima, or null. mean_watts covers the month up to now. */
void month_hosts_sum(struct month_hosts *m, msec now, json_t *doc);

#endif
