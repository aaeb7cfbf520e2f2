/* events.h - copies the timeline and the plans from the replicated state, which keeps them only
 * for days in a busy cluster, into events for the archive. Pure.
 *
 * Every voter derives the same ID for an event, so the copies merge without duplicates. */
#ifndef SKEIN_AGENT_CORE_ARCHIVE_EVENTS_H
#define SKEIN_AGENT_CORE_ARCHIVE_EVENTS_H

#include "agent/core/fleet/view.h"

struct state;

/* The numbers are stored on disk. */
enum archive_event_kind {
    ARCHIVED_REPORT, /* of a finished plan; all other kinds are records of GET /v1/timeline */
    ARCHIVED_RECORD,
    ARCHIVED_STANDBY,   /* that has succeeded */
    ARCHIVED_MIGRATION, /* that has succeeded */
    ARCHIVED_FAILED_MIGRATION,
    ARCHIVED_ALARM,
    ARCHIVED_KINDS
};

struct archive_event {
    int64_t id;
    int64_t version; /* a higher version replaces a lower one */
    enum archive_event_kind kind;
    msec at; /* wall */
    /* The same time on the clock of the measurements, which differs only in a simulation. For an
     * alarm it is the end, and TIME_MAX while the alarm is open. */
    msec world;
    json_t *document;
};

struct archive_events {
    struct archive_event *items; /* own their documents */
    size_t n, cap;
};

void archive_events_done(struct archive_events *events);

/* What has been collected so far. Initialise it with zeros. */
struct archive_collector {
    int64_t last_record; /* ID */
    json_t *plans;       /* by ID, a string with the states of the plan and its actions */
};

/* Frees the collector's memory. The next collection starts from the beginning. */
void archive_collector_reset(struct archive_collector *collector);
/* Appends the new and changed events. Returns false if more remain for the next call. */
bool archive_collect_events(struct archive_collector *collector, const struct state *state,
                            const struct view *view, const struct hv_clock *clock,
                            struct archive_events *events);

/* Returns the status findings that count as alarms, with "host" or "vm" and "uuid" if they are
 * about one. The result is a new object whose keys are "CODE ABOUT". */
json_t *archive_select_alarms(const json_t *health, const struct view *view);

#endif
