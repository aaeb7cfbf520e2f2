/* skein hosts, skein vms: what is there. */
#include "agent/ctl/common/cli.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/inspect/fleet_view.h"
#include "proto/canon.h"

static const char hosts_help[] =
    "usage: skein hosts [-o table|wide|name|json] [--socket PATH]\n\n"
    "List the hosts with their state, load and temperatures, as this agent sees them. SEEN is the\n"
    "time since the host's last status update. \"*\" marks the leader, and \"-\" means that a\n"
    "value is unknown. MEMORY is the memory in use and the total. ALLOCATED is the maximum memory\n"
    "of the host's VMs and the host's capacity for VMs; these two decide whether a VM fits.\n\n"
    "Examples:\n"
    "  skein hosts\n"
    "  skein hosts -o json | jq '.hosts[] | {name, inlet: .temperature.inlet_celsius}'\n";

static const char vms_help[] =
    "usage: skein vms [-o table|wide|name|json] [--socket PATH]\n\n"
    "List the VMs of all hosts. If no leader is available, only this host's VMs are listed.\n"
    "The state is \"unknown\" if the VM's host is unreachable, and \"down\" if the VM stopped\n"
    "without a shutdown. \"-\" means that a value is unknown.\n\n"
    "Examples:\n"
    "  skein vms\n"
    "  skein vms -o json | jq -r '.vms[] | select(.host == \"hv1\") | .name'\n";

struct listing {
    const char *command, *help, *path, *key;
    const struct fleet_view *view;
};

static void warn_of_stale(const json_t *list)
{
    size_t n = 0;
    for (size_t i = 0; i < json_array_size(list); i++)
        n += json_is_true(json_object_get(json_array_get(list, i), "stale"));
    if (n > 0)
        fprintf(stderr, "warning: the versions and tags of %zu host%s may be out of date\n", n,
                n == 1 ? "" : "s");
}

static int show_list(const struct listing *l, int argc, char **argv)
{
    struct cli cli = {
        .command = l->command, .help = l->help, .formats = CLI_JSON | CLI_WIDE | CLI_NAME};
    _cleanup_json_ json_t *doc = NULL;
    struct err err = {0};
    int rc = cli_parse(&cli, argc, argv, NULL, 0, 0);
    if (rc != CLI_GO)
        return rc;
    if (cli_get(&cli, l->path, &doc, &err) < 0)
        return cli_failed(&err);
    const json_t *list = json_object_get(doc, l->key);
    if (cli.format == CLI_JSON)
        cli_print_json(doc);
    else if (cli.format == CLI_NAME)
        fleet_print_names(stdout, list);
    else
        fleet_print(stdout, l->view, list, FLEET_BY_NAME, SIZE_MAX, cli.format == CLI_WIDE);
    if (json_is_true(json_object_get(doc, "partial")))
        fputs("warning: the leader is not responding; showing only this host's data\n", stderr);
    if (cli.format == CLI_WIDE)
        warn_of_stale(list);
    return 0;
}

int cmd_hosts(int argc, char **argv)
{
    static const struct listing hosts = {"hosts", hosts_help, "/v1/hosts", "hosts", &fleet_hosts};
    return show_list(&hosts, argc, argv);
}

int cmd_vms(int argc, char **argv)
{
    static const struct listing vms = {"vms", vms_help, "/v1/vms", "vms", &fleet_vms};
    return show_list(&vms, argc, argv);
}
