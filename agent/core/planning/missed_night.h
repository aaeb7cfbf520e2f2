/* missed_night.h - notices a night that should have saved power and did not. Pure.
 *
 * A night is a window of a policy that saves power. It is missed as soon as all hosts have been
 * awake for three quarters of it, so the finding falls within the night and its summary. Its cause
 * is what kept the most promising host awake for the longest time. A new leader starts afresh. */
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
/* Takes a sample if one is due. */
void missed_night_tick(const struct planning *planning, const struct step *s,
                       const struct state *state);

/* Returns the reason with the member "host", or NULL unless the last night was missed. Borrowed. */
const json_t *missed_night_get_cause(const struct missed_night *night);
/* The same for the night that this leader watches. */
const json_t *missed_night_find_last(const struct planning *planning);

#endif
