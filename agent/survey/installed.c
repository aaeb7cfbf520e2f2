#include "agent/survey/installed.h"

#include <math.h>

#include "agent/core/sensors/curve.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* A BMC reports a few watts for a host that is off, and nonsense after an error. */
#define RUNNING_WATTS_MIN 15
#define RUNNING_WATTS_MAX 20000

bool installed_learn_power(json_t *host, const float *used_cores, const float *watts, size_t n)
{
    double cores = json_number_value(json_at(host, "cpu.cores"));
    double sum_cores = 0, sum_watts = 0, count = 0;
    struct curve curve = {0};
    for (size_t i = 0; i < n && cores > 0; i++) {
        bool is_running = watts[i] >= RUNNING_WATTS_MIN && watts[i] <= RUNNING_WATTS_MAX;
        if (!is_running || isnan(used_cores[i]))
            continue;
        double used = fmin(used_cores[i], cores);
        curve_add_mean(&curve, used / cores, watts[i]);
        sum_cores += used;
        sum_watts += watts[i];
        count++;
    }
    if (count == 0)
        return false;
    const milli *learned = curve_tell(&curve);
    json_t *points = learned != NULL ? json_array() : NULL;
    for (int i = 0; learned != NULL && i < CURVE_LOADS; i++)
        json_array_append_new(points, canon_milli(learned[i]));
    _cleanup_json_ json_t *update =
        json_pack("{s:{s:f}, s:{s:f, s:o*}}", "cpu", "used_cores", sum_cores / count, "power",
                  "watts", sum_watts / count, "curve_watts", points);
    json_object_update_recursive(host, update);
    return true;
}
