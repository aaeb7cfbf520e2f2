/* drain_list.c - what people have ordered of hosts, and how far it is. */
#include "agent/ctl/orders/drain.h"
#include "agent/ctl/orders/drain_shut_off.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

static const struct table_column columns[] = {
    {"HOST", .path = "host", .absent = "?"},
    {"STATE", .path = "state", .unit = CELL_STATE, .absent = "?"},
    {"VMS", .path = "vms", .unit = CELL_COUNT},
    {"MOVING", .path = "moving", .unit = CELL_NUMBER},
    {"STUCK", .path = "blocked", .unit = CELL_COUNT},
    {"MOVED", .path = "away", .unit = CELL_COUNT},
    {"UNTIL", .path = "deadline"},
    {"BY", .path = "person", .absent = "?"},
    {"SINCE", .path = "since"},
    {"REASON", .path = "reason", .absent = "", .wrap = true},
};

int drain_list(const struct cli *cli, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (cli_call(cli, "/v1/maintenance", NULL, &doc, err) < 0)
        return -(int)err->code;
    if (cli->format == CLI_JSON) {
        cli_print_json(json_object_get(doc, "hosts"));
        return 0;
    }
    text_tidy_json(&doc);
    table_show(stdout, columns, ARRAY_SIZE(columns), json_at(doc, "hosts"), false);
    _cleanup_json_ json_t *shut_off = shut_off_of_records(json_object_get(doc, "hosts"));
    shut_off_print(stdout, shut_off);
    return 0;
}
