/* timeline.h - who moved what, when and why: the records behind skein history. Pure.
 *
 * The timeline is part of the replicated state, so it outlives every single host. It is not an
 * input of any vote. The actions of a plan enter the timeline only when the state drops the plan;
 * until then, readers take them from the plan with timeline_record_of(). */
#ifndef SKEIN_AGENT_CORE_STATE_TIMELINE_H
#define SKEIN_AGENT_CORE_STATE_TIMELINE_H

#include "agent/core/state/state.h"

#define TIMELINE_MAX 10000 /* records; about 2 MiB of the state image */

struct timeline; /* opaque */

struct timeline *timeline_new(void);
void timeline_free(struct timeline *t);
const struct timeline *state_timeline(const struct state *st); /* never NULL */

/* Returns a new record for the action. Returns NULL for an action that has not started, unless its
 * plan was cancelled, was rejected or has failed. */
Skein__TimelineRecord *timeline_record_of(const struct plan *p, const struct plan_item *item);
void timeline_keep_plan(struct timeline *t, const struct plan *p);
void timeline_note_command(struct timeline *t, const struct admin_command *c, msec at);
/* Adds a signed command to the history, if nothing else records it. Call this after applying it.
 * `before` is the result of changes_read_values() from before the command. */
void timeline_add_command(struct state *st, const struct trust_command *c, const json_t *before);
/* The roster or the revocation list has changed. author may be NULL. */
void timeline_add_trust_change(struct state *st, const char *author, const char *what);

/* A failure, or an automatic step in the response to a failure. vm may be NULL. */
struct timeline_event {
    const char *event, *host, *reason;
    const Skein__VmRecord *vm;
};

void timeline_add_event(struct timeline *t, const struct timeline_event *e, msec at);

/* In the order of recording, which is not the order of time; borrowed until the next change. */
size_t timeline_records(const struct timeline *t, Skein__TimelineRecord *const **ret);
/* The VM's last recorded migration if that happened outside Skein, or NULL. */
const Skein__TimelineRecord *timeline_manual_move(const struct timeline *t, const char *uuid);
/* The time of the host's last recorded deletion of a kept copy, or 0. It outlasts that record only
 * until a restart, so the result of a log entry must not depend on it. */
uint64_t timeline_get_last_deletion(const struct timeline *t, const char *host);

void timeline_image(const struct timeline *t, Skein__StateImage *image);
void timeline_restore(struct timeline *t, const Skein__StateImage *image);

#endif
