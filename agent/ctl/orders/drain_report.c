/* drain_report.c - the migrations of a drain, from the reports of its plans. */
#include "agent/ctl/orders/drain.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "agent/ctl/show/vm_outcomes.h"
#include "proto/canon.h"

static const struct table_column columns[] = {
    {"VM", .path = "vm", .absent = "?"},
    {"FROM", .path = "from", .absent = "?"},
    {"TO", .cell = text_to_cell},
    {"STATE", .path = "state", .unit = CELL_STATE, .absent = "?"},
    {"TOOK", .path = "duration_ms", .unit = CELL_MS},
    {"PAUSE", .path = "downtime_ms", .unit = CELL_MS},
    {"COPIED", .path = "transferred_mib", .unit = CELL_MIB},
    {"REMARK", .path = "message", .absent = "", .wrap = true, .optional = true},
};

void drain_print_report(const struct cli *cli, const json_t *plans, FILE *to)
{
    _cleanup_json_ json_t *actions = json_array();
    size_t n = 0;
    struct table *t = table_new(columns, ARRAY_SIZE(columns), false);
    JSON_EACH (plan, plans) {
        struct err err;
        _cleanup_json_ json_t *report = NULL;
        if (cli_http_get_json(cli, &report, &err, "/v1/plans/%s/report", json_string_value(plan)) <
                0 ||
            json_path_equals(report, "state", "SUPERSEDED"))
            continue;
        n++;
        text_tidy_json(&report);
        JSON_EACH (move, json_object_get(report, "moves")) {
            json_array_append(actions, move);
            table_add_row(t, move);
        }
    }
    table_print(t, to);
    _cleanup_(freep) char *outcomes = vm_outcomes_describe(actions);
    if (outcomes != NULL)
        fprintf(to, "\n%s by %zu plan%s\n", outcomes, n, n == 1 ? "" : "s");
}
