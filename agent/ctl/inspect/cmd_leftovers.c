/* skein leftovers: the files that migrations have left on the hosts. */
#include "agent/ctl/common/cli.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

static const char help[] =
    "usage: skein leftovers [-o table|wide|json] [--socket PATH]\n\n"
    "List the files that migrations have left on the hosts, and why Skein has not deleted them.\n"
    "To remove a file, delete it on its host (virsh vol-delete PATH, or rm). It then disappears\n"
    "from the list.\n\n"
    "Examples:\n"
    "  skein leftovers\n"
    "  skein leftovers -o json | jq -r '.leftovers[] | select(.host == \"hv1\") | .path'\n";

static const struct table_column columns[] = {{.name = "HOST"},
                                              {.name = "VM"},
                                              {.name = "KIND"},
                                              {.name = "SIZE", .right = true},
                                              {.name = "SINCE", .wide = true},
                                              {.name = "PATH"},
                                              {.name = "KEPT BECAUSE", .wrap = true}};
static const char *const keys[] = {"host", "vm", "kind", "size_mib", "since", "path", "reason"};

static void print_leftovers(const json_t *list, bool wide)
{
    char size[TEXT_SIZE];
    struct table *t = table_new(columns, ARRAY_SIZE(columns), wide);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *file = json_array_get(list, i);
        table_line(t);
        for (size_t k = 0; k < ARRAY_SIZE(keys); k++) {
            const json_t *value = json_object_get(file, keys[k]);
            table_set(t, k,
                      json_is_integer(value) ? text_mib(json_integer_value(value), size)
                                             : text_or(file, keys[k], "-"));
        }
    }
    table_print(t, stdout);
}

int cmd_leftovers(int argc, char **argv)
{
    struct cli cli = {.command = "leftovers", .help = help, .formats = CLI_JSON | CLI_WIDE};
    _cleanup_json_ json_t *doc = NULL;
    struct err err = {0};
    int rc = cli_parse(&cli, argc, argv, NULL, 0, 0);
    if (rc != CLI_GO)
        return rc;
    if (cli_get(&cli, "/v1/leftovers", &doc, &err) < 0)
        return cli_failed(&err);
    const json_t *list = json_object_get(doc, "leftovers");
    if (cli.format == CLI_JSON)
        cli_print_json(doc);
    else if (json_array_size(list) == 0)
        puts("no leftover files");
    else
        print_leftovers(list, cli.format == CLI_WIDE);
    if (json_is_true(json_object_get(doc, "partial")))
        fputs("warning: the leader is not responding; showing only this host's data\n", stderr);
    return 0;
}
