/* skein policy external: the values from Prometheus in the running cluster's snapshot. */
#include <stdio.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "agent/ctl/show/table.h"
#include "proto/canon.h"

static void add_values(json_t *values, const char *variable, const char *of, const json_t *object)
{
    JSON_EACH_MEMBER (name, value, json_object_get(object, "external"))
        json_array_append_new(values, json_pack("{s:o, s:s, s:O}", "field",
                                                json_sprintf("%s.external.%s", variable, name),
                                                "of", of, "value", value));
}

static void add_list(json_t *values, const char *variable, const json_t *list)
{
    JSON_EACH (item, list)
        add_values(values, variable, text_or(item, "name", "?"), item);
}

static char *value_cell(const json_t *row)
{
    return xasprintf("%.15g", json_number_value(json_at(row, "value")));
}

static const struct table_column columns[] = {
    {"FIELD", .path = "field", .absent = ""},
    {"OF", .path = "of", .absent = ""},
    {"VALUE", .cell = value_cell},
};

CLI_PLAIN_COMMAND(
    cmd_policy_external, (.name = "policy external", .formats = CLI_JSON),
    "usage: skein policy external [-o json]\n\n"
    "List the values from Prometheus that policies currently see. A value that is not listed is\n"
    "nil in a policy. To add a query, see skein config set; skein status reports failing "
    "queries.\n\n",
    HELP_ENTRY("-o json", "Print {\"values\": [{\"field\", \"of\", \"value\"}]}"),
    EXAMPLES("  skein policy external\n"
             "  skein policy external -o json\n"))
{
    _cleanup_json_ json_t *snapshot = NULL, *doc = json_pack("{s:[]}", "values");
    if (cli_call(cli, "/v1/snapshot", NULL, &snapshot, err) < 0)
        return cli_failed(err);
    json_t *values = json_object_get(doc, "values");
    add_values(values, "c", text_or(snapshot, "cluster", "?"), snapshot);
    add_list(values, "host", json_object_get(snapshot, "hosts"));
    add_list(values, "vm", json_object_get(snapshot, "vms"));
    if (cli->format == CLI_JSON)
        cli_print_json(doc);
    else if (json_array_size(values) == 0)
        puts("No external value is known; try: skein config show, skein status");
    else
        table_print_all(stdout, columns, ARRAY_SIZE(columns), values, false);
    return 0;
}
