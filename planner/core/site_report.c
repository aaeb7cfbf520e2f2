#include "planner/core/site_report.h"

#include "planner/core/site_waves.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/json_read.h"

static int64_t get_amount(const json_t *figures, const char *key)
{
    return MAX((int64_t)json_integer_at_path(figures, key), (int64_t)0);
}

void site_report_add_totals(json_t *doc, const char *key)
{
    int64_t vms = 0, mib = 0, ms = 0, downtime_ms = 0;
    JSON_EACH (wave, json_at(doc, "waves")) {
        JSON_EACH (move, json_at(wave, "moves")) {
            const json_t *figures = json_at(move, key);
            if (!text_is(text_or(move, "state", "SUCCEEDED"), "SUCCEEDED"))
                continue;
            vms++;
            mib = sat_add(mib, get_amount(figures, "mib"));
            ms = sat_add(ms, get_amount(figures, "ms"));
            downtime_ms = MAX(downtime_ms, get_amount(figures, "downtime_ms"));
        }
    }
    json_object_set_new(doc, "vms", json_integer(vms));
    json_object_set_new(doc, key, site_wave_totals(mib, ms, downtime_ms));
}

char *site_drain_format_command(const json_t *order)
{
    struct buf line = {0};
    json_int_t wave_size = json_integer_at_path(order, "wave_size");
    shell_append_quoted_printf(&line, "skein drain --site %s --to-site %s",
                               text_or(order, "site", "SITE"), text_or(order, "to_site", "SITE"));
    if (text_at(order, "together") != NULL)
        shell_append_quoted_printf(&line, " --together %s", text_at(order, "together"));
    if (wave_size > 0 && wave_size != SITE_WAVE_SIZE)
        shell_append_quoted_printf(&line, " --wave-size %lld", (long long)wave_size);
    return buf_take(&line);
}
