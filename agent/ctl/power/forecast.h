/* forecast.h - estimates what skein power enable would save, from a snapshot. Pure. */
#ifndef SKEIN_AGENT_CTL_POWER_FORECAST_H
#define SKEIN_AGENT_CTL_POWER_FORECAST_H

#include "planner/core/model/model.h"

#define FORECAST_ASSUMED_WATTS 100 /* the idle power of a host without a power sensor */

struct power_forecast {
    int candidates;  /* hosts that would have neither a vote nor another reason to stay awake */
    int untested;    /* those of them that need a wake test */
    int asleep_now;  /* how many could be in standby at the present load */
    int asleep_idle; /* the same if the VMs used no CPU */
    int64_t watts;   /* the mean idle power of the candidates */
    bool watts_assumed;
};

/* Assumes that `released` voters give up their vote, and that all wake tests pass. The model is
 * changed temporarily. */
struct power_forecast power_forecast_compute(struct model *m, int released);

/* Returns true if only a vote or a missing wake test can keep the host awake. */
bool power_forecast_host_may_sleep(const struct model_host *h);

#endif
