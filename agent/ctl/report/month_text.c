/* month_text.c - a month in a few lines. */
#include "agent/ctl/report/month_show.h"
#include "agent/ctl/show/text.h"

static void put_counts(FILE *to, const char *what, const json_t *counts)
{
    const char *key;
    json_t *n;
    if (json_object_size(counts) == 0)
        return;
    fprintf(to, "%-9s", what);
    json_object_foreach((json_t *)(uintptr_t)counts, key, n)
    {
        fprintf(to, " %s %lld", key, (long long)json_integer_value(n));
    }
    fputc('\n', to);
}

static void put_plans(FILE *to, const json_t *o)
{
    char a[TEXT_SIZE], b[TEXT_SIZE];
    put_counts(to, "plans", json_object_get(o, "states"));
    put_counts(to, "classes", json_object_get(o, "classes"));
    put_counts(to, "moves", json_object_get(o, "outcomes"));
    put_counts(to, "failures", json_object_get(o, "failures"));
    if (number_at(o, "success_pct") != QUANTITY_UNKNOWN)
        fprintf(to, "success   %lld %%\n", (long long)number_at(o, "success_pct"));
    fprintf(to, "took      %s (median), longest %s\n",
            text_ms(number_at(o, "duration_ms.median"), a),
            text_ms(number_at(o, "duration_ms.longest"), b));
    fprintf(to, "pause     %s (median), longest %s\n",
            text_ms(number_at(o, "downtime_ms.median"), a),
            text_ms(number_at(o, "downtime_ms.longest"), b));
    fprintf(to, "copied    %s\n", text_mib(number_at(o, "transferred_mib"), a));
    if (number_at(o, "prediction_error_pct") != QUANTITY_UNKNOWN)
        fprintf(to, "predicted %lld %% off (median)\n",
                (long long)number_at(o, "prediction_error_pct"));
}

void month_text(FILE *to, const json_t *o)
{
    char a[TEXT_SIZE];
    long long plans = number_at(o, "plans"), moves = number_at(o, "moves");
    fprintf(to, "month     %s: %lld plan%s, %lld move%s\n", text_or(o, "month", "?"), plans,
            plans == 1 ? "" : "s", moves, moves == 1 ? "" : "s");
    if (plans > 0)
        put_plans(to, o);
    if (milli_at(o, "saved.host_hours") > 0) {
        fprintf(to, "saved     %s host hours", text_milli(milli_at(o, "saved.host_hours"), a));
        if (milli_at(o, "saved.kwh") != QUANTITY_UNKNOWN)
            fprintf(to, ", about %s kWh", text_milli(milli_at(o, "saved.kwh"), a));
        long long wakes = number_at(o, "saved.wake_ups");
        fprintf(to, ", with %lld wake-up%s\n", wakes, wakes == 1 ? "" : "s");
    }
    bool has_saved = milli_at(o, "saved.host_hours") > 0;
    milli bound = milli_at(o, "saved.bound_host_hours");
    if (bound == QUANTITY_UNKNOWN && has_saved) {
        fputs("bound     not known without readings; try: systemctl enable --now "
              "skein-report-keep.timer\n",
              to);
    } else if (bound > 0 || has_saved) {
        fprintf(to, "bound     at most %s host hours", text_milli(bound, a));
        fprintf(to, " in the %s hours with readings\n",
                text_milli(milli_at(o, "saved.bound_covers_hours"), a));
    }
    if (text_at(o, "forgotten_before") != NULL)
        fprintf(to,
                "missing   plans before %s; try: systemctl enable --now skein-report-keep.timer\n",
                text_at(o, "forgotten_before"));
}
