/* ledger.h - which notices one receiver gets, and when: each once, when it has lasted, together
 * with those that came about the same time; and once more when it has been over as long. Pure.
 *
 * It compares what is wanted with what the receiver has taken, so nothing queues up behind one that
 * is away: it is told what holds when it is back. */
#ifndef SKEIN_AGENT_CORE_NOTICES_LEDGER_H
#define SKEIN_AGENT_CORE_NOTICES_LEDGER_H

#include <jansson.h>

#include "agent/core/state/state.h"

struct ledger; /* opaque */

/* known: what the receiver was told before, or NULL. after: how long something has to last. */
struct ledger *ledger_new(const char *receiver, const Skein__Told *known, msec after);
void ledger_free(struct ledger *l); /* NULL is fine */
DEFINE_CLEANUP(struct ledger, ledger_free)

/* wanted: wanted.h. now: mono. The message that is due, {"id", "notices": [...]}, the gravest
 * first; a new reference, or NULL. The same message has the same id with every planner.
 * unobservable: an object with the keys that must not be reported as over, or NULL. */
json_t *ledger_due(struct ledger *l, const json_t *wanted, const json_t *unobservable,
                   const struct state *state, msec now);
/* The receiver has taken the message that was due last. */
void ledger_taken(struct ledger *l);
/* What it knows; borrowed until the next call. */
const Skein__Told *ledger_told(const struct ledger *l);

#endif
