/* skein hosts, skein vms: what is there. */
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/inspect/fleet_view.h"
#include "proto/canon.h"

static void warn_of_stale(const json_t *list)
{
    size_t n = 0;
    for (size_t i = 0; i < json_array_size(list); i++)
        n += json_is_true(json_object_get(json_array_get(list, i), "stale"));
    if (n > 0)
        fprintf(stderr, "warning: the versions and tags of %zu host%s may be out of date\n", n,
                n == 1 ? "" : "s");
}

static int show_list(const struct cli *cli, const char *key, const struct fleet_view *view,
                     struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("/v1/%s", key);
    _cleanup_json_ json_t *doc = NULL;
    if (cli_get(cli, path, &doc, err) < 0)
        return cli_failed(err);
    const json_t *list = json_object_get(doc, key);
    if (cli->format == CLI_JSON)
        cli_print_json(doc);
    else if (cli->format == CLI_NAME)
        fleet_print_names(stdout, list);
    else
        fleet_print(stdout, view, list, FLEET_BY_NAME, SIZE_MAX, cli->format == CLI_WIDE);
    if (json_is_true(json_object_get(doc, "partial")))
        fputs("warning: the leader is not responding; showing only this host's data\n", stderr);
    if (cli->format == CLI_WIDE)
        warn_of_stale(list);
    return 0;
}

CLI_PLAIN_COMMAND(
    cmd_hosts, (.name = "hosts", .formats = CLI_JSON | CLI_WIDE | CLI_NAME),
    "usage: skein hosts [-o table|wide|name|json] [--socket PATH]\n\n"
    "List the hosts with their state, load and temperatures, as this agent sees them. SEEN is the\n"
    "time since the host's last status update. \"*\" marks the leader, and \"-\" means that a\n"
    "value is unknown. MEMORY is the memory in use and the total. ALLOCATED is the maximum memory\n"
    "of the host's VMs and the host's capacity for VMs; these two decide whether a VM fits.\n",
    EXAMPLES("  skein hosts\n"
             "  skein hosts -o json | jq '.hosts[] | {name, inlet: .temperature.inlet_celsius}'\n"))
{
    return show_list(cli, "hosts", &fleet_hosts, err);
}

CLI_PLAIN_COMMAND(
    cmd_vms, (.name = "vms", .formats = CLI_JSON | CLI_WIDE | CLI_NAME),
    "usage: skein vms [-o table|wide|name|json] [--socket PATH]\n\n"
    "List the VMs of all hosts. If no leader is available, only this host's VMs are listed.\n"
    "The state is \"unknown\" if the VM's host is unreachable, and \"down\" if the VM stopped\n"
    "without a shutdown. \"-\" means that a value is unknown.\n",
    EXAMPLES("  skein vms\n"
             "  skein vms -o json | jq -r '.vms[] | select(.host == \"hv1\") | .name'\n"))
{
    return show_list(cli, "vms", &fleet_vms, err);
}
