/* history.h - what was measured of hosts and VMs over the last minutes, for policies.
 * Pure. Means of whole minutes by the clock that it is given; a minute without a measurement is
 * unknown. Hosts have an hour, VMs a quarter of one: there are many more of them, and only the
 * planner hears of all. What has not been heard of for that long is forgotten. */
#ifndef SKEIN_AGENT_CORE_FLEET_HISTORY_H
#define SKEIN_AGENT_CORE_FLEET_HISTORY_H

#include <jansson.h>

#include "proto/base/units.h"
#include "proto/base/util.h"
#include "proto/skein.pb-c.h"

#define HISTORY_EVERY 60000 /* milliseconds */
#define HISTORY_OF_HOST 60  /* samples */
#define HISTORY_OF_VM 15

struct history;

struct history *history_new(void);
void history_free(struct history *h);

/* If the clock was set back, moves the samples back with it, so that the history continues.
 * A step forward leaves a gap, because it looks like a suspension of the machine. */
void history_follow_clock(struct history *h, msec wall);

void history_host(struct history *h, const Skein__HostSummary *summary, msec wall);
void history_vm(struct history *h, const char *uuid, int64_t used_millicores, msec wall);
void history_note_stopped_vm(struct history *h, const char *uuid);

/* For how long no minute of a VM has been busy (MODEL_IDLE_MILLICORES). The VM's host and the
 * leader both keep this, so it survives a leader change, a migration or a restart of one agent. */
struct idle_time {
    msec length;
    bool is_exact; /* it began with a busy minute or a start, and not with the first measurement */
};

struct idle_time history_get_idle_time(const struct history *h, const char *uuid, msec wall);
/* Takes what the VM's host has reported. Call it after history_vm(). */
void history_merge_idle_time(struct history *h, const char *uuid, struct idle_time reported,
                             msec wall);

/* Returns since when the VM has been idle at least. That is QUANTITY_UNKNOWN while a short and
 * inexact time would suggest that the VM has just been busy. */
msec history_get_idle_since(const struct history *h, const char *uuid);

/* Returns the number of means in one series of a host. An unknown mean is INT32_MIN. */
size_t history_read_host(struct history *h, const char *host, const char *name, msec wall,
                         int32_t ret[HISTORY_OF_HOST]);

/* Drops the hosts and VMs that have no recent measurement. */
void history_expire(struct history *h, msec wall);

/* Copies the series of one host or VM, if there are any. */
void history_copy_host(struct history *to, const struct history *from, const char *name);
void history_copy_vm(struct history *to, const struct history *from, const char *uuid);

/* The snapshot's part: {every_s, until, hosts: {NAME: {"temp.inlet": [...]}}, vms: {UUID: ...}},
 * the oldest first, null where unknown; leading unknown ones are left out. A new reference. */
json_t *history_json(struct history *h, msec wall);
/* Appends the same as canonical JSON, with the members "day" and "week" unless they are NULL. */
void history_write(struct history *h, msec wall, const json_t *day, const json_t *week,
                   struct buf *out);

struct view;

/* Sets the last day from the archive, which may be NULL. view_history() always includes it, but
 * the snapshots of evaluations are smaller without it. These functions are defined in view.c. */
void view_set_day(struct view *view, json_t *day, bool policies_read_it);
const json_t *view_get_day(const struct view *view);
const struct history *view_get_history(const struct view *view);

#endif
