/* month_csv.c - a month as tables for spreadsheets. */
#include "agent/ctl/report/month_show.h"
#include "agent/ctl/show/csv.h"
#include "proto/canon.h"

struct column {
    const char *name, *path; /* path NULL: as the name */
};

static const struct column moves[] = {
    {"started_at", NULL},
    {"ended_at", NULL},
    {"plan", NULL},
    {"class", NULL},
    {"policy", NULL},
    {"type", NULL},
    {"vm", NULL},
    {"from", NULL},
    {"to", NULL},
    {"state", NULL},
    {"reason", NULL},
    {"approvers", NULL},
    {"duration_ms", NULL},
    {"predicted_duration_ms", "predicted.duration_ms"},
    {"downtime_ms", NULL},
    {"predicted_downtime_ms", "predicted.downtime_ms"},
    {"transferred_mib", NULL},
    {"predicted_transferred_mib", "predicted.transferred_mib"},
    {"failure", "failure.kind"},
    {"cause", "failure.cause"},
    {"message", NULL},
    {"saved_mib", NULL},
};

static const struct column days[] = {
    {"day", NULL},      {"host", NULL},          {"cpu_celsius", NULL}, {"inlet_celsius", NULL},
    {"at_limit", NULL}, {"standby_hours", NULL}, {"saved_kwh", NULL},
};

/* row NULL: the headings. */
static void put_row(FILE *to, const struct column *columns, size_t n, const json_t *row)
{
    for (size_t i = 0; i < n; i++) {
        const struct column *c = &columns[i];
        if (row == NULL)
            fputs(c->name, to);
        else
            csv_put_value(to, json_at(row, c->path != NULL ? c->path : c->name));
        fputs(i + 1 < n ? "," : "\r\n", to);
    }
}

void month_csv_moves(FILE *to, const json_t *doc)
{
    put_row(to, moves, ARRAY_SIZE(moves), NULL);
    JSON_EACH (action, json_object_get(doc, "actions"))
        put_row(to, moves, ARRAY_SIZE(moves), action);
}

void month_csv_days(FILE *to, const json_t *doc)
{
    put_row(to, days, ARRAY_SIZE(days), NULL);
    JSON_EACH (host, json_object_get(doc, "hosts")) {
        JSON_EACH (day, json_object_get(host, "days")) {
            _cleanup_json_ json_t *row = json_copy(day);
            json_object_set(row, "host", json_object_get(host, "name"));
            put_row(to, days, ARRAY_SIZE(days), row);
        }
    }
}
