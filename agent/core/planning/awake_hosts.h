/* awake_hosts.h - the leader's answer to why a host is awake (planner/core/awake.h). Pure.
 *
 * It is the last answer of the policies that save power, unless a pause, a freeze or an open plan
 * has overtaken that answer. */
#ifndef SKEIN_AGENT_CORE_PLANNING_AWAKE_HOSTS_H
#define SKEIN_AGENT_CORE_PLANNING_AWAKE_HOSTS_H

#include "agent/core/planning/planning.h"
#include "planner/core/awake.h"

struct awake_hosts {
    json_t *everywhere;  /* a pause or a freeze, or NULL */
    json_t *by_host;     /* {HOST: reason} */
    json_t *otherwise;   /* for a host that no policy has explained */
    msec window_ends_at; /* of the open window of such a policy, in the world's time; 0: none */
};

void awake_hosts_init(struct awake_hosts *a, const struct planning *planning, const struct step *s,
                      const struct state *state);
void awake_hosts_done(struct awake_hosts *a);

/* Returns a borrowed reason. obstacle is awake_find_obstacle() for the present fleet, which is
 * newer than any evaluation. */
json_t *awake_hosts_explain(const struct awake_hosts *a, const char *host, json_t *obstacle);
/* The same without a model of the fleet. */
json_t *awake_hosts_get_last(const struct awake_hosts *a, const char *host);

#endif
