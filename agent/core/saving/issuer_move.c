#include "agent/core/saving/issuer_move.h"

#include "agent/core/saving/forecast.h"
#include "planner/core/awake.h"
#include "planner/core/issuer_choice.h"
#include "proto/base/texts.h"

static void assume_move(struct model *m, int from, int to)
{
    m->hosts[from].standby_allowed = TRI_YES;
    m->hosts[from].stays_awake = NULL;
    if (m->hosts[to].standby_allowed != TRI_YES)
        return;
    m->hosts[to].standby_allowed = TRI_NO;
    m->hosts[to].stays_awake = AWAKE_ISSUER_DUTY;
}

struct power_issuer_move power_issuer_plan(struct model *m, const struct installation *how,
                                           const json_t *reachable)
{
    for (int from = 0; from < m->n_hosts; from++) {
        const struct model_host *issuer = &m->hosts[from];
        if (!text_is(issuer->stays_awake, AWAKE_ISSUER_DUTY))
            continue;
        bool is_preferred = text_is(model_tag(&issuer->tags, "standby"), "prefer");
        if (!is_preferred && power_forecast_any_host_sleeps(m, how, m->limits.n_plus))
            continue;
        const char *successor = issuer_choose_successor(m, reachable, issuer->name);
        if (successor == NULL || json_object_get(reachable, issuer->name) == NULL)
            continue;

        _cleanup_(installed_draft_done) struct model after = installed_draft(m);
        assume_move(&after, from, model_find_host(m, successor));
        if (!power_forecast_any_host_sleeps(&after, how, m->limits.n_plus))
            continue;
        assume_move(m, from, model_find_host(m, successor));
        return (struct power_issuer_move){issuer->name, successor};
    }
    return (struct power_issuer_move){0};
}
