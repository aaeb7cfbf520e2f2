/* reasons.h - the sentences of an explanation, with the main reason first. Pure. */
#ifndef SKEIN_AGENT_CORE_API_REASONS_H
#define SKEIN_AGENT_CORE_API_REASONS_H

#include "agent/core/api/api_priv.h"

#define REASONS_DETAILS_MAX 3 /* sentences from one list, such as a plan's refusals */

/* An explanation is an object with "reasons": [{"code", "message", "remedy"}] and "command", which
 * is the first remedy. A remedy is a command, or NULL. Returns the new reason, which is borrowed.
 */
json_t *reasons_add(json_t *explanation, const char *code, const char *remedy, const char *format,
                    ...) __attribute__((format(printf, 4, 5)));

/* Sets the command, unless an earlier reason has. NULL is ignored. */
void reasons_suggest(json_t *explanation, const char *command);

/* ---- sentences that several explanations have; `status` is the leader's ---- */

/* Returns true if the cluster is frozen or the policies are paused. */
bool reasons_add_freeze_and_pause(json_t *explanation, const struct api_context *c,
                                  const json_t *status);
/* Adds the findings about this name. */
void reasons_add_findings(json_t *explanation, const json_t *status, const char *about);
/* Adds the first items of a list of refusals. */
void reasons_add_refusals(json_t *explanation, const json_t *refusals);
/* Adds the "next_step" of a finding or a rule. */
void reasons_add_step(json_t *explanation, const json_t *step);
/* Adds a progress object. Returns false if `progress` is none. */
bool reasons_add_progress(json_t *explanation, const json_t *progress);
/* Adds the last decision of a policy's run, after the given words. */
void reasons_add_decision(json_t *explanation, const char *words, const json_t *run);

/* Appends the load of an item of GET /v1/hosts after `prefix`, if the load is known. */
void reasons_describe_load(const json_t *host, const char *prefix, struct buf *text);

#endif
