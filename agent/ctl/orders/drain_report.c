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
    size_t n = 0, n_succeeded = 0;
    JSON_EACH (plan, plans) {
        struct err err;
        _cleanup_json_ json_t *report = NULL;
        if (cli_http_get_json(cli, &report, &err, "/v1/plans/%s/report", json_string_value(plan)) <
            0)
            continue;
        if (json_path_equals(report, "state", "SUPERSEDED"))
            continue;
        n++;
        n_succeeded += json_path_equals(report, "state", "SUCCEEDED");
        text_tidy_json(&report);
        json_array_extend(actions, json_object_get(report, "moves"));
    }
    /* The last lines of a single successful plan have said all this. */
    if (n == 0 || (n == 1 && n_succeeded == 1 && cli->format != CLI_WIDE))
        return;
    struct table *t = table_new(columns, ARRAY_SIZE(columns), false);
    JSON_EACH (action, actions)
        table_add_row(t, action);
    table_print(t, to);
    _cleanup_(freep) char *outcomes = vm_outcomes_describe(actions);
    if (outcomes != NULL)
        fprintf(to, "\n%s by %zu plan%s\n", outcomes, n, n == 1 ? "" : "s");
}
