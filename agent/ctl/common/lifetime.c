#include "agent/ctl/common/lifetime.h"

#include "agent/ctl/show/text.h"
#include "proto/base/window.h"
#include "proto/canon.h"
#include "tls/signed/envelope.h"

#define FORECAST_MARGIN 4
/* A forecast assumes the speed of the link, but disks may deliver only 1 Gbit/s. */
#define SLOW_PATH_MS_PER_MIB 9
#define SLOWEST_LINK_MIB_S 10 /* 100 Mbit/s */
#define WINDOW_STEP_MS ((msec)5 * 60000)

static msec whole_hours(msec ms)
{
    ms = MIN(ms, ENVELOPE_LIFETIME_MAX);
    return (ms + LIFETIME_HOUR_MS - 1) / LIFETIME_HOUR_MS * LIFETIME_HOUR_MS;
}

msec lifetime_for_work(msec delay, msec forecast, int64_t mib)
{
    msec work =
        MAX(sat_mul(MAX(forecast, 0), FORECAST_MARGIN), sat_mul(MAX(mib, 0), SLOW_PATH_MS_PER_MIB));
    return whole_hours(sat_add(MAX(delay, 0), MAX(work, LIFETIME_HOUR_MS)));
}

msec lifetime_for_plans(msec delay, const json_t *body, int64_t n_plans)
{
    _cleanup_json_ json_t *actions = plan_list_actions(body);
    int64_t mib = sum_at(actions, "estimate.mib");
    return lifetime_for_work(delay,
                             sat_mul(MAX(number_at(body, "predicted.makespan_ms"), 0), n_plans),
                             sat_mul(mib, n_plans));
}

msec lifetime_for_plan(msec delay, const json_t *body)
{
    return lifetime_for_plans(delay, body, 1);
}

msec lifetime_for_request(int64_t mib, int64_t bandwidth_mib_s)
{
    int64_t mib_s = SLOWEST_LINK_MIB_S;
    if (bandwidth_mib_s > 0)
        mib_s = MIN(mib_s, bandwidth_mib_s);
    return lifetime_for_work(0, sat_mul(MAX(mib, 0), 1000) / mib_s, mib);
}

msec lifetime_within_windows(msec needed, const json_t *windows, msec now)
{
    _cleanup_(freep) struct window *parsed = xcalloc(json_array_size(windows) + 1, sizeof *parsed);
    struct err ignored; /* the voters refuse an invalid window */
    size_t n = 0;
    JSON_EACH (text, windows)
        if (window_parse(or_empty(json_string_value(text)), &parsed[n], &ignored) == 0)
            n++;
    msec elapsed = 0;
    for (; needed > 0 && elapsed < ENVELOPE_LIFETIME_MAX; elapsed += WINDOW_STEP_MS)
        if (window_open(parsed, n, now + elapsed))
            needed -= WINDOW_STEP_MS;
    return whole_hours(elapsed);
}
