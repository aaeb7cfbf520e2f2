#include "agent/core/planning/power_pause.h"

#include "agent/core/orders/settings.h"
#include "planner/core/awake.h"
#include "planner/core/energy.h"
#include "proto/base/quantity.h"

int power_pause_validate_setting(const char *key, const char *text, struct err *err)
{
    msec until;
    if (quantity_parse_time(text, (struct time_rules){0}, &until, err) < 0)
        return err_wrap(err, "%s", key);
    return 0;
}

int power_pause_check(const struct state *state, msec wall, struct err *err)
{
    const char *text = settings_get(state_settings(state), ENERGY_PAUSE_KEY);
    msec until;
    if (text == NULL)
        return 0;
    if (quantity_parse_time(text, (struct time_rules){0}, &until, &(struct err){0}) < 0)
        return 0; /* the agent reports an invalid setting */
    if (wall >= until)
        return 0;
    return err_set(err, ERR_CONFLICT, AWAKE_PAUSE_PREFIX "%s (skein power resume)",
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
