/* forecast.h - counts the hosts that skein power enable would test and could spare. Pure. */
#ifndef SKEIN_AGENT_CORE_SAVING_FORECAST_H
#define SKEIN_AGENT_CORE_SAVING_FORECAST_H

#include "agent/core/saving/installation.h"

struct power_forecast {
    int candidates;    /* hosts that would have neither a vote nor another reason to stay awake */
    int untested;      /* those of them that need a wake test */
    int asleep_now;    /* how many could be in standby at the present load */
    int asleep_idle;   /* the same if the VMs used no CPU */
    const char *voter; /* the one that may sleep, or NULL; borrowed from the model */
    const struct model_host *slowest; /* the candidate with the longest wake time, or NULL */
};

struct power_forecast power_forecast_compute(const struct model *m, const struct installation *how,
                                             int64_t n_plus);

/* Returns true if any host could be emptied and enter standby, if the VMs used no CPU. */
bool power_forecast_any_host_sleeps(const struct model *m, const struct installation *how,
                                    int64_t n_plus);

#endif
