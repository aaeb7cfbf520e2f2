/* skein status: the cluster on one screen. */
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/output.h"
#include "agent/ctl/inspect/status_view.h"
#include "proto/canon.h"

static int save_snapshot(const struct cli *cli, const json_t *status, const char *path,
                         struct err *err)
{
    _cleanup_json_ json_t *snapshot = NULL;
    _cleanup_(freep) char *text = NULL;
    size_t len;
    if (!json_is_object(json_object_get(status, "planner")))
        return err_set(err, ERR_UNAVAILABLE,
                       "the cluster has no leader, so a snapshot would lack the VMs of other "
                       "hosts; try: skein status");
    int rc = cli_call(cli, "/v1/snapshot", NULL, &snapshot, err);
    if (rc < 0 || (rc = canon_dump(snapshot, &text, &len, err)) < 0)
        return rc;
    if ((rc = output_write(path, text, len, err)) == 0 && strcmp(path, "-") != 0)
        fprintf(stderr, "Saved a snapshot of %zu hosts and %zu VMs in %s.\n",
                json_array_size(json_object_get(snapshot, "hosts")),
                json_array_size(json_object_get(snapshot, "vms")), path);
    return rc;
}

CLI_COMMAND(
    cmd_status, const char *, save, (.name = "status", .formats = CLI_JSON),
    "usage: skein status [-o table|json] [--save FILE] [--socket PATH]\n\n"
    "Show a summary of the cluster: health, leader and voters, hosts, plans, running migrations\n"
    "and pending approvals. If nothing is migrating, the output explains why.\n\n",
    OPTION("--save FILE", save,
           "instead, save a snapshot of the cluster for the commands that have the option\n"
           "--snapshot (-: standard output)"),
    EXAMPLES("  skein status\n"
             "  skein status --save now.json\n"
             "  skein status -o json | jq -r '.health[].code'\n"))
{
    _cleanup_json_ json_t *status = NULL;
    if (cli_get(cli, "/v1/status", &status, err) < 0)
        return cli_failed(err);
    if (save != NULL)
        return save_snapshot(cli, status, save, err) < 0 ? cli_failed(err) : 0;
    if (cli->format == CLI_JSON)
        cli_print_json(status);
    else
        status_print(stdout, status);
    return 0;
}
