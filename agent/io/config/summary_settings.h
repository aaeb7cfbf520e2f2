/* summary_settings.h - the cluster settings of the night's summary and of the energy saving. */
#ifndef SKEIN_AGENT_IO_CONFIG_SUMMARY_SETTINGS_H
#define SKEIN_AGENT_IO_CONFIG_SUMMARY_SETTINGS_H

#include <jansson.h>

#include "agent/io/integrations/notifier_settings.h"
#include "proto/base/window.h"

#define SUMMARY_NIGHT_KEY "summary.night"
#define SUMMARY_NIGHT_DEFAULT "20:00-08:00" /* without a power policy */
#define SUMMARY_POWER_POLICY "night_consolidation"
#define SUMMARY_SEND_KEY "summary.send"
#define SUMMARY_SEND_DEFAULT "auto"
#define NOTICES_PLANS_KEY "notices.plans"
#define NOTICES_PLANS_DEFAULT "summary"
#define ENERGY_PRICE_KEY "energy.price"
#define ENERGY_STANDBY_KEY "energy.standby_watts"
#define ENERGY_STANDBY_DEFAULT "5"

struct settings;

struct summary_settings {
    struct window night;
    struct routine_notices notices;
    double price;      /* of one kWh; 0: not set */
    char currency[16]; /* may be empty */
    milli standby_watts;
    double estimate_kwh; /* of one night; 0: not set */
};

/* These three functions can load the time zone database, so call them only on the main thread. */
int summary_validate_setting(const char *key, const char *text, struct err *err);
/* An invalid value counts as the default. settings may be NULL. */
struct summary_settings summary_read_settings(const struct settings *settings);
/* Sets the night to the hours and the time zone in the power policy's parameters. Of several
 * windows, the night is the one that is open at night on the most days. */
void summary_follow_power_policy(const json_t *params, struct window *night);

/* Finds the last night that has begun, which may not have ended. Times are seconds since 1970. */
void summary_find_night(const struct window *night, int64_t now, int64_t *ret_from,
                        int64_t *ret_until);

#endif
