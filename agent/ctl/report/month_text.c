/* month_text.c - a month in a few lines. */
#include "agent/ctl/report/month_show.h"
#include "agent/ctl/show/text.h"

static void put_counts(FILE *to, const char *what, const json_t *counts)
{
    if (json_object_size(counts) == 0)
        return;
    fprintf(to, "%-9s", what);
    JSON_EACH_MEMBER (key, n, counts) {
        fprintf(to, " %s %lld", key, (long long)json_integer_value(n));
    }
    fputc('\n', to);
}

static void put_plans(FILE *to, const json_t *o)
{
    put_counts(to, "plans", json_object_get(o, "states"));
    put_counts(to, "classes", json_object_get(o, "classes"));
    put_counts(to, "moves", json_object_get(o, "outcomes"));
    if (number_at(o, "stopped") > 0 || number_at(o, "started") > 0)
        fprintf(to, "VMs       %lld stopped, %lld started\n", (long long)number_at(o, "stopped"),
                (long long)number_at(o, "started"));
    put_counts(to, "failures", json_object_get(o, "failures"));
    if (number_at(o, "success_pct") != QUANTITY_UNKNOWN)
        fprintf(to, "success   %lld %%\n", (long long)number_at(o, "success_pct"));
    fprintf(to, "took      %s (median), longest %s\n", MS_TEXT(number_at(o, "duration_ms.median")),
            MS_TEXT(number_at(o, "duration_ms.longest")));
    fprintf(to, "pause     %s (median), longest %s\n", MS_TEXT(number_at(o, "downtime_ms.median")),
            MS_TEXT(number_at(o, "downtime_ms.longest")));
    fprintf(to, "copied    %s\n", MIB_TEXT(number_at(o, "transferred_mib")));
    if (number_at(o, "saved_mib") > 0)
        fprintf(to, "not sent  %s, which kept copies already had\n",
                MIB_TEXT(number_at(o, "saved_mib")));
    if (number_at(o, "prediction_error_pct") != QUANTITY_UNKNOWN)
        fprintf(to, "predicted %lld %% off (median)\n",
                (long long)number_at(o, "prediction_error_pct"));
}

void month_text(FILE *to, const json_t *o)
{
    long long plans = number_at(o, "plans"), moves = number_at(o, "moves");
    fprintf(to, "month     %s: %lld plan%s, %lld move%s\n", text_or(o, "month", "?"), plans,
            plans == 1 ? "" : "s", moves, moves == 1 ? "" : "s");
    if (plans > 0)
        put_plans(to, o);
    if (milli_at(o, "saved.host_hours") > 0) {
        fprintf(to, "saved     %s host hours", MILLI_TEXT(milli_at(o, "saved.host_hours")));
        if (milli_at(o, "saved.kwh") != QUANTITY_UNKNOWN)
            fprintf(to, ", about %s kWh", MILLI_TEXT(milli_at(o, "saved.kwh")));
        long long wakes = number_at(o, "saved.wake_ups");
        fprintf(to, ", with %lld wake-up%s\n", wakes, wakes == 1 ? "" : "s");
    }
    bool has_saved = milli_at(o, "saved.host_hours") > 0;
    milli bound = milli_at(o, "saved.bound_host_hours");
    if (bound == QUANTITY_UNKNOWN && has_saved) {
        fputs("bound     not known, because no policy was evaluated\n", to);
    } else if (bound > 0 || has_saved) {
        fprintf(to, "bound     at most %s host hours could be saved", MILLI_TEXT(bound));
        fprintf(to, " in the %s hours with readings\n",
                MILLI_TEXT(milli_at(o, "saved.bound_covers_hours")));
    }
    if (text_at(o, "forgotten_before") != NULL)
        fprintf(to, "missing   plans before %s\n", text_at(o, "forgotten_before"));
}
