#include "agent/core/planning/air_probe.h"

#include "agent/core/fleet/view_thermal.h"
#include "agent/core/plan/plan.h"
#include "planner/core/model/thermal_model.h"
#include "proto/base/texts.h"

#define DAY_MS ((msec)24 * 3600000)
#define POLICY_HEAD_START 2 /* the leader waits this many times as long as a policy */

static msec get_world_age(const struct step *s, msec wall)
{
    return moment_world(&s->now) - hv_clock_at(&s->now.clock, wall);
}

/* Each probe that finds the air still hot lengthens the wait for the next one. */
static int64_t count_recent_wakes(const struct step *s, const struct state *state, const char *host)
{
    int64_t n = 0;
    FOR_EACH_PLAN (p, state) {
        if (get_world_age(s, p->changed_at) >= DAY_MS || work_kind_of(p->body) == WORK_DRILL)
            continue;
        for (const struct plan_item *i = p->items; i < p->items + p->body->n_moves; i++)
            n += i->move->type == PLAN_WAKE && i->permit != NULL && text_is(i->move->to, host);
    }
    return n;
}

/* Returns true if a running host is in hot air, or a host is already on its way to measure. */
static bool is_probe_useless(const struct view *view, const struct state *state)
{
    FOR_EACH_VIEW_HOST (host, view) {
        const struct view_thermal *t = view_thermal_of(host, false);
        if (t == NULL || t->verdict.air != THERMAL_AIR_HOT)
            continue;
        if (t->presence != THERMAL_IN_STANDBY || state_find_wake_plan(state, host->name) != NULL)
            return true;
    }
    return false;
}

bool air_probe_is_due(const struct step *s, const struct view *view, const struct state *state,
                      const Skein__HostPower *power)
{
    const struct view_host *host = view_find(view, power->host);
    const struct view_thermal *t = host != NULL ? view_thermal_of(host, false) : NULL;
    if (t == NULL || t->verdict.cause != THERMAL_BY_LAST_READING || is_probe_useless(view, state))
        return false;
    const struct model_host probed = {.wakes_24h = count_recent_wakes(s, state, power->host)};
    return get_world_age(s, (msec)power->since_ms) >= POLICY_HEAD_START * host_probe_delay(&probed);
}
