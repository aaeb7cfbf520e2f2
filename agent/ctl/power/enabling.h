/* enabling.h - what skein power enable has found out, and what it is going to change. */
#ifndef SKEIN_AGENT_CTL_POWER_ENABLING_H
#define SKEIN_AGENT_CTL_POWER_ENABLING_H

#include "agent/ctl/power/steps.h"
#include "planner/core/energy.h"
#include "planner/core/model/model.h"

struct enabling {
    struct steps steps;
    json_t *request;  /* for POST /v1/power/preview */
    json_t *proposal; /* the leader's response */
    json_t *settings; /* the NAME=VALUE texts to pass to the policy */
    struct model *model;
    json_t *night; /* from estimate_night(); NULL if that has failed */
    json_t *week;  /* from estimate_week(); likewise */
    struct energy_price price;
    json_t *replaced; /* {HOST in standby: the preferred host that should sleep in its place} */
};

#endif
