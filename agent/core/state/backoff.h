/* backoff.h - what failed lately, and what follows from it. Read from the plans in the replicated
 * state, so that a new planner knows as much as the last. Pure. */
#ifndef SKEIN_AGENT_CORE_STATE_BACKOFF_H
#define SKEIN_AGENT_CORE_STATE_BACKOFF_H

#include "agent/core/state/state.h"

#define BACKOFF_FIRST_MS 60000 /* a VM whose move failed rests so long, ... */
#define BACKOFF_LONGEST_MS                                                                         \
    (60 * 60000) /* ... twice as long after each failure more, at most this */
#define BACKOFF_MEMORY_MS (24 * 60 * 60000LL) /* older failures are forgotten */

#define BREAKER_WINDOW_MS (15 * 60000)
#define BREAKER_FAILURES 5
#define BREAKER_PERCENT 50

/* A VM that is in back-off. Strings are borrowed from the state's plans. */
struct backoff {
    const char *uuid, *vm;
    const char *to;    /* the destination of the last failure */
    unsigned failures; /* in a row */
    msec failed_at, until;
};

/* Sorted by UUID; the caller frees the array. */
size_t setbacks(const struct state *st, msec wall, struct backoff **ret);

/* Returns a new object that maps hosts to the number of recent migrations to them that have failed
 * since the last successful one. */
json_t *backoff_count_failed_arrivals(const struct state *st, msec wall);

struct breaker {
    bool open;
    unsigned failed, ended; /* within the window */
    msec until;             /* open: when it closes unless more fails */
    msec last_failure;
};

int breaker_validate_setting(const char *key, const char *text, struct err *err);
void breaker_read(const struct state *st, msec wall, struct breaker *ret);
/* 0, or ERR_UNAVAILABLE: no migration of this kind of work begins now. */
int breaker_check(const struct state *st, enum work_kind kind, msec wall, struct err *err);

#endif
