/* missed_night.h - notices a night that should have saved power and did not. Pure.
 *
 * A night is a window of a policy that saves power. It is missed as soon as all hosts have been
 * awake for three quarters of it, so the finding falls within the night and its summary. Its cause
 * is what kept the most promising host awake for the longest time. The leader stores its count in
 * the replicated state, from which the finding comes and a new leader continues. */
#ifndef SKEIN_AGENT_CORE_PLANNING_MISSED_NIGHT_H
#define SKEIN_AGENT_CORE_PLANNING_MISSED_NIGHT_H

#include "agent/core/planning/awake_hosts.h"

struct missed_night;

/* What holds at one moment. */
struct night_sample {
    msec at;             /* of the world */
    msec window_ends_at; /* as in struct awake_hosts */
    bool is_any_asleep;
    const char *host;     /* the tested host that is nearest to standby, or NULL if there is none */
    const json_t *reason; /* why that host is awake */
};

struct missed_night *missed_night_new(void);
void missed_night_free(struct missed_night *night);

void missed_night_add_sample(struct missed_night *night, const struct night_sample *sample);
/* Returns a new record of the night so far. */
Skein__NightRecord *missed_night_make_record(const struct missed_night *night);
/* Continues from an earlier leader's record, which may be NULL. */
void missed_night_resume(struct missed_night *night, const Skein__NightRecord *record, msec now);
/* Takes a sample if one is due, and stores the record if it has changed enough. */
void missed_night_tick(const struct planning *planning, struct step *s, const struct state *state);

/* Returns a new reason with the member "host" and a remedy that helps at any hour, or NULL unless
 * the record has a missed night. */
json_t *missed_night_read_cause(const Skein__NightRecord *record);

#endif
