/* enabling.h - what skein power enable has found out, and what it is going to change. */
#ifndef SKEIN_AGENT_CTL_POWER_ENABLING_H
#define SKEIN_AGENT_CTL_POWER_ENABLING_H

#include "agent/ctl/power/forecast.h"
#include "agent/ctl/power/issuer.h"
#include "agent/ctl/power/wake_tests.h"
#include "planner/core/energy.h"

struct enabling {
    struct steps steps;
    json_t *status;
    json_t *settings; /* the NAME=VALUE texts to pass to the policy */
    json_t *params;   /* the policy's resulting parameters, as far as they concern the schedule */
    struct model *model;
    int voters_now, voters;
    bool has_protected_vms;
    bool proposes_reserve; /* no host can sleep without reserve=standby, which `params` now has */
    json_t *disks;         /* from power_local_disks_list(), or NULL */
    bool proposes_copies;  /* no host can sleep without copies, and --copy-disks is not given */
    bool allows_copies;    /* storage.local becomes "power" */
    json_t *preferred;     /* from power_votes_choose() */
    struct power_issuer_move issuer;
    bool is_automatic; /* the policy already is */
    bool is_paused;    /* `model` shows the hosts as they are after the pause */
    struct power_forecast forecast;
    json_t *night; /* from estimate_night(); NULL if that has failed */
    json_t *week;  /* from estimate_week(); likewise */
    struct energy_price price;
    bool lacks_bmcs;  /* no host could enter standby without further BMCs, which `night` assumes */
    json_t *pinned;   /* {HOST: why it cannot be emptied} */
    json_t *replaced; /* {HOST in standby: the preferred host that should sleep in its place} */
    struct wake_test_preview previewed; /* the sum over n_previewed hosts */
    int n_previewed;
};

/* Returns true if a running host has neither a BMC nor another power driver. */
bool enabling_lacks_drivers(const struct enabling *e);
/* Describes the cluster after the changes, with this number of voters. */
struct installation enabling_plan_installation(const struct enabling *e, int voters);
/* Extrapolates a sum over the previewed wake tests to all of them. */
int64_t enabling_scale_to_all_tests(const struct enabling *e, int64_t previewed);

#endif
