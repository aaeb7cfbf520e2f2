/* alarms.h - turns the raw findings into the one ranked list that the command line, the console,
 * notifications, the archive and the metrics read. Pure.
 *
 * The steps are: set routine work aside (routine.h), link consequences to their causes
 * (findings/causes.h), apply the acknowledgements (state/alarms.h), and rank (proto/finding.h). */
#ifndef SKEIN_AGENT_CORE_API_ALARMS_H
#define SKEIN_AGENT_CORE_API_ALARMS_H

#include "agent/core/api/api.h"

/* Rewrites "health" in the status, and extends "expected". */
void alarms_triage(const struct api_context *c, json_t *status);
/* Combines this agent's findings with those of the leader's status, whose version prevails. */
void alarms_merge(json_t *status, const json_t *leaders);

/* Checks a signed command. The leader also checks it against the current alarms. */
int alarms_admit(const struct api_context *c, const struct trust_command *t, json_t *receipt,
                 struct err *err);

/* The leader ends an acknowledgement once its alarm is resolved or has got worse. */
struct alarm_watch {
    msec due;             /* mono */
    json_t *absent_since; /* owned; mono, by the alarm's key */
};

void alarms_tick(struct alarm_watch *watch, const struct api_context *c);

#endif
