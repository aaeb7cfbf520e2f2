/* lifetime.h - how long a signature must be valid to cover the work that it authorises. Hosts
 * check the signatures before every action, so work stops when they expire.
 * agent/console/page/lifetime.js applies the same rules in the browser. */
#ifndef SKEIN_AGENT_CTL_COMMON_LIFETIME_H
#define SKEIN_AGENT_CTL_COMMON_LIFETIME_H

#include <jansson.h>

#include "proto/base/units.h"

#define LIFETIME_HOUR_MS ((msec)3600 * 1000)

/* All functions return whole hours, at most the maximum lifetime of a signature. A negative
 * argument means that the value is unknown. */

/* For work that begins after `delay`, is forecast to take `forecast`, and copies `mib`. */
msec lifetime_for_work(msec delay, msec forecast, int64_t mib);
msec lifetime_for_plan(msec delay, const json_t *body);
/* The same for a series of similar plans. */
msec lifetime_for_plans(msec delay, const json_t *body, int64_t n_plans);
/* For a request, which is signed before there is a forecast. bandwidth_mib_s may be 0. */
msec lifetime_for_request(int64_t mib, int64_t bandwidth_mib_s);
/* Returns the time from `now` until the windows (a list of texts) have been open for `needed`. */
msec lifetime_within_windows(msec needed, const json_t *windows, msec now);

#endif
