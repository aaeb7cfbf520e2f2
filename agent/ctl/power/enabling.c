#include "agent/ctl/power/enabling.h"

#include "planner/core/constraints/sleeping_reserve.h"

bool enabling_lacks_drivers(const struct enabling *e)
{
    const struct model *m = e->model;
    for (const struct model_host *h = m->hosts; h < m->hosts + m->n_hosts; h++)
        if (h->state == HOST_UP && h->standby_allowed == TRI_UNKNOWN)
            return true;
    return false;
}

struct installation enabling_plan_installation(const struct enabling *e, int voters)
{
    return (struct installation){.voters = voters,
                                 .witnesses =
                                     MAX(e->voters_now - installed_count_voters(e->model), 0),
                                 .repeats_tests = true,
                                 .reserve_sleeps = sleeping_reserve_is_requested(e->params)};
}

int64_t enabling_scale_to_all_tests(const struct enabling *e, int64_t previewed)
{
    return sat_mul(previewed, e->forecast.untested) / MAX(e->n_previewed, 1);
}
