/* drain_list.c - what people have ordered of hosts, and how far it is. */
#include "agent/ctl/orders/drain.h"
#include "agent/ctl/orders/drain_shut_off.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

static const struct table_column columns[] = {
    {.name = "HOST"},
    {.name = "STATE"},
    {.name = "VMS", .right = true},
    {.name = "MOVING", .right = true},
    {.name = "STUCK", .right = true},
    {.name = "MOVED", .right = true},
    {.name = "UNTIL"},
    {.name = "BY"},
    {.name = "SINCE"},
    {.name = "REASON", .wrap = true},
};

static void set_count(struct table *t, size_t column, int64_t n)
{
    char text[TEXT_SIZE];
    table_set(t, column, text_number(n, text));
}

static int64_t length(const json_t *record, const char *key)
{
    return (int64_t)json_array_size(json_object_get(record, key));
}

int drain_list(const struct cli *cli, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    size_t i;
    const json_t *record;
    if (cli_call(cli, "/v1/maintenance", NULL, &doc, err) < 0)
        return -(int)err->code;
    if (cli->format == CLI_JSON) {
        cli_print_json(json_object_get(doc, "hosts"));
        return 0;
    }
    text_tidy_json(&doc);
    struct table *t = table_new(columns, ARRAY_SIZE(columns), false);
    json_array_foreach(json_object_get(doc, "hosts"), i, record)
    {
        table_line(t);
        table_set(t, 0, text_or(record, "host", "?"));
        table_set_state(t, 1, text_or(record, "state", "?"));
        set_count(t, 2, length(record, "vms"));
        set_count(t, 3, number_at(record, "moving"));
        set_count(t, 4, length(record, "blocked"));
        set_count(t, 5, length(record, "away"));
        table_set(t, 6, text_or(record, "deadline", "-"));
        table_set(t, 7, text_or(record, "person", "?"));
        table_set(t, 8, text_or(record, "since", "-"));
        table_set(t, 9, text_or(record, "reason", ""));
    }
    table_print(t, stdout);
    _cleanup_json_ json_t *shut_off = shut_off_of_records(json_object_get(doc, "hosts"));
    shut_off_print(stdout, shut_off);
    return 0;
}
