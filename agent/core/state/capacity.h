/* capacity.h - the limits of the replicated state's tables, and how full they are. Pure.
 *
 * Version 0.5.0 raised the limits for tags, VM definitions, signed commands and backups. All voters
 * must refuse the same entries, so these "large tables" apply only from the first log entry that
 * the leader has marked. They then stay on, even while the version of a voter is unknown. */
#ifndef SKEIN_AGENT_CORE_STATE_CAPACITY_H
#define SKEIN_AGENT_CORE_STATE_CAPACITY_H

#include "agent/core/state/state.h"

#define CAPACITY_WARNING_PERCENT 80

#define HEADS_MAX 10000 /* audit checkpoints, one for each host */
#define HEAD_BYTES_MAX (8u << 10)
#define STATE_RESERVATION_BYTES (8u << 20)

bool state_has_large_tables(const struct state *st);

enum table_unit { TABLE_ENTRIES, TABLE_BYTES };

struct table_usage {
    const char *name;    /* one word */
    const char *content; /* a plural noun for messages */
    enum table_unit unit;
    size_t used, limit;
    const char *advice;
};

typedef void table_visitor(void *arg, const struct table_usage *table);

/* Visits each table that refuses or drops current entries when it is full. */
void state_visit_tables(const struct state *st, msec wall, table_visitor *visit, void *arg);

#endif
