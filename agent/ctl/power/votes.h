/* votes.h - moves the votes to the hosts that stay awake anyway.
 *
 * The command chooses, and records its choice in host tags. The leader does not choose by itself,
 * because a host that gives up its vote still needs a wake test. */
#ifndef SKEIN_AGENT_CTL_POWER_VOTES_H
#define SKEIN_AGENT_CTL_POWER_VOTES_H

#include "agent/ctl/power/steps.h"
#include "agent/survey/installed.h"

/* Returns a new list of the hosts that should vote. It is empty if the present voters are as good,
 * or if the choice makes no difference. */
json_t *power_votes_choose(const struct model *m, const struct installation *how);

/* Gives the tag voter=preferred to exactly these hosts, unless the list is empty. */
int power_votes_prefer(const struct steps *s, const struct model *m, const json_t *hosts,
                       struct err *err);

/* Returns true if each voter in the response of /v1/status is one of these hosts, or stays awake
 * anyway. The leader has the last word, and may prefer a host of the second kind. */
bool power_votes_have_moved(const json_t *status, const struct model *m, const json_t *hosts);

#endif
