#include "agent/core/planning/power_pause.h"

#include "agent/core/orders/settings.h"
#include "planner/core/energy.h"
#include "proto/base/quantity.h"
#include "proto/base/texts.h"

int power_pause_validate_setting(const char *key, const char *text, struct err *err)
{
    msec until;
    if (quantity_parse_time(text, (struct time_rules){0}, &until, err) < 0)
        return err_wrap(err, "%s", key);
    return 0;
}

msec power_pause_get_end(const struct state *state, msec wall)
{
    const char *text = settings_get(state_settings(state), ENERGY_PAUSE_KEY);
    msec until;
    if (text == NULL)
        return 0;
    if (quantity_parse_time(text, (struct time_rules){0}, &until, &(struct err){0}) < 0)
        return 0; /* the agent reports an invalid setting */
    return until > wall ? until : 0;
}

int power_pause_check(const struct state *state, msec wall, struct err *err)
{
    msec until = power_pause_get_end(state, wall);
    if (until == 0)
        return 0;
    return err_set(err, ERR_CONFLICT, "power saving is paused until %s (skein power resume)",
                   TIME_TEXT(until));
}

void power_pause_mark_fleet(const struct state *state, msec wall, struct fleet_model *fleet)
{
    struct err why;
    if (power_pause_check(state, wall, &why) == 0)
        return;
    FOR_EACH_FLEET_HOST (h, fleet) {
        if (h->state == HOST_STANDBY || h->standby_allowed != TRI_YES)
            continue;
        if (h->thermal.justifies >= THERMAL_POWER_OFF)
            continue;
        h->standby_allowed = TRI_NO;
        h->stays_awake = fleet_copy_text(fleet, why.msg);
    }
}

bool power_pause_has_marked(const struct state *state, msec wall, const struct model_host *h)
{
    struct err why;
    return power_pause_check(state, wall, &why) < 0 && text_is(h->stays_awake, why.msg);
}
