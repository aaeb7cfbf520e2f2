/* wanted.h - what wants a person now: the findings of the status, and plans that wait. Also the
 * recent events that users are told about: automatic plans and finished rolling updates. Pure.
 *
 * A notice is a finding (base/health.h) with "headline", "state": "open" or "over", and perhaps
 * "page", a place on the console. Its key is "CODE ABOUT". */
#ifndef SKEIN_AGENT_CORE_NOTICES_WANTED_H
#define SKEIN_AGENT_CORE_NOTICES_WANTED_H

#include <jansson.h>

#include "agent/core/state/state.h"

#define WANTED_NO_PLANNER "SKEIN_NO_PLANNER "
/* Events are announced once, and are never "over". A receiver that is down for longer than this
 * misses them. */
#define WANTED_EVENT_MS (6 * (msec)3600000)

/* Key to notice; a new reference. health: the status' findings. ignored: codes. */
json_t *wanted_now(const json_t *health, const struct state *state, msec wall,
                   const char *const *ignored, size_t n_ignored);
/* Adds an event for each recent automatic plan. Otherwise only the plans that have stopped a VM are
 * announced, and the morning summary counts the others. */
void wanted_add_routine_plans(json_t *wanted, const struct state *state, msec wall,
                              const char *const *ignored, size_t n_ignored);
/* Adds the event for a night that has ended. summary is a response of GET /v1/summary. */
void wanted_add_summary(json_t *wanted, json_t *summary, const char *const *ignored,
                        size_t n_ignored);
bool wanted_is_summary(const json_t *notice); /* notice may be NULL */
/* Returns a new finding with the key's code and subject, or NULL for an unknown code. */
json_t *wanted_parse_key(const char *key);
/* What is said when it is over; a new reference. NULL: nothing. */
json_t *wanted_no_more(const char *key, const struct state *state);
/* Is nothing said when it is over? */
bool wanted_ends_silently(const char *key);
/* True if the notice is sent without the usual delay. An agent that was stopped in an orderly way,
 * as in an upgrade, is not urgent. */
bool wanted_is_urgent(const json_t *notice);
/* It is not among the wanted: is that only because nothing is heard of its host? */
bool wanted_perhaps(const json_t *wanted, const char *key);
bool wanted_knows(const char *code);

#endif
