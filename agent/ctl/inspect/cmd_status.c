/* skein status: the cluster on one screen. */
#include "agent/ctl/common/cli.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/inspect/status_view.h"
#include "proto/canon.h"

static const char help[] =
    "usage: skein status [-o table|json] [--socket PATH]\n\n"
    "Show a summary of the cluster: health, leader and voters, hosts, plans, running migrations\n"
    "and pending approvals. If nothing is migrating, the output explains why.\n"
    "The line that starts with \"planner\" names the leader.\n\n"
    "Examples:\n"
    "  skein status\n"
    "  skein status -o json | jq -r '.health[].code'\n";

int cmd_status(int argc, char **argv)
{
    struct cli cli = {.command = "status", .help = help, .formats = CLI_JSON};
    _cleanup_json_ json_t *status = NULL;
    struct err err = {0};
    int rc = cli_parse(&cli, argc, argv, NULL, 0, 0);
    if (rc != CLI_GO)
        return rc;
    if (cli_get(&cli, "/v1/status", &status, &err) < 0)
        return cli_failed(&err);
    if (cli.format == CLI_JSON)
        cli_print_json(status);
    else
        status_print(stdout, status);
    return 0;
}
