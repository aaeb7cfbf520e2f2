/* skein hosts, skein vms: what is there. */
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/subject.h"
#include "agent/ctl/inspect/fleet_view.h"
#include "agent/ctl/orders/vm_holds.h"
#include "planner/core/model/tag_list.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

static void warn_of_stale(const json_t *list)
{
    size_t n = 0;
    JSON_EACH (item, list)
        n += json_path_is_true(item, "stale");
    if (n > 0)
        fprintf(stderr, "warning: the versions and tags of %zu host%s may be out of date\n", n,
                n == 1 ? "" : "s");
}

static void keep_vms_of(json_t *vms, const char *host)
{
    for (size_t i = json_array_size(vms); i-- > 0;)
        if (strcmp(text_of(json_array_get(vms, i), "host"), host) != 0)
            json_array_remove(vms, i);
}

static void keep_tagged(json_t *list, json_t *tags)
{
    JSON_EACH_MEMBER (key, value, tags)
        for (size_t i = json_array_size(list); i-- > 0;)
            if (!json_equal(json_object_get(json_at(json_array_get(list, i), "tags"), key), value))
                json_array_remove(list, i);
}

struct list_args {
    const char *host, *select; /* filters; NULL lists everything */
};

#define SELECT_OPTION(a)                                                                           \
    OPTION("--select TAGS", (a).select, "list only those with these tags, such as role=db")

static int show_list(const struct cli *cli, const char *key, const struct fleet_view *view,
                     const struct list_args *a, struct err *err)
{
    const char *host = a->host;
    _cleanup_json_ json_t *tags = json_object();
    if (a->select != NULL && tag_list_parse_into_object(a->select, tags, err) < 0)
        return cli_usage(cli, "--select: %s", err->msg);
    _cleanup_(freep) char *path = xasprintf("/v1/%s", key);
    _cleanup_json_ json_t *doc = NULL;
    if (cli->n_operands > 0)
        return cli_usage(
            cli, "unexpected argument \"%.64s\"; try: %s, or %s", cli->operands[0],
            SHELL("skein %s show %s", view == &fleet_vms ? "vm" : "host", cli->operands[0]),
            SHELL("skein why %s", cli->operands[0]));
    _cleanup_json_ json_t *named = json_pack("[s*]", host);
    if ((host != NULL && subject_check_hosts(cli, named, err) < 0) ||
        cli_get(cli, path, &doc, err) < 0)
        return cli_failed(err);
    json_t *list = json_object_get(doc, key);
    if (host != NULL)
        keep_vms_of(list, host);
    keep_tagged(list, tags);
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

CLI_COMMAND(
    cmd_hosts, struct list_args, a,
    (.name = "hosts", .formats = CLI_JSON | CLI_WIDE | CLI_NAME, .max = 1),
    "usage: skein hosts [--select TAGS] [-o table|wide|name|json] [--socket PATH]\n\n"
    "List the hosts with their state, load and temperatures, as this agent sees them. SEEN is the\n"
    "time since the host's last status update. \"*\" marks the leader, and \"-\" means that a\n"
    "value is unknown. MEMORY is the memory in use and the total. ALLOCATED is the maximum memory\n"
    "of the host's VMs and the host's capacity for VMs; these two decide whether a VM fits.\n\n",
    SELECT_OPTION(a),
    EXAMPLES("  skein hosts\n"
             "  skein hosts -o json | jq '.hosts[] | {name, inlet: .temperature.inlet_celsius}'\n"))
{
    return show_list(cli, "hosts", &fleet_hosts, &a, err);
}

CLI_COMMAND(
    cmd_vms, struct list_args, a,
    (.name = "vms", .formats = CLI_JSON | CLI_WIDE | CLI_NAME, .max = 1),
    "usage: skein vms [--host HOST] [--select TAGS] [-o table|wide|name|json] [--socket PATH]\n\n"
    "List the VMs of all hosts. If no leader is available, only this host's VMs are listed.\n"
    "The state is \"unknown\" if the VM's host is unreachable, and \"down\" if the VM stopped\n"
    "without a shutdown. \"-\" means that a value is unknown.\n\n",
    OPTION("--host HOST", a.host, "list only the VMs of this host"), SELECT_OPTION(a),
    EXAMPLES("  skein vms\n"
             "  skein vms --host hv1 -o name\n"))
{
    return show_list(cli, "vms", &fleet_vms, &a, err);
}

/* Returns a new reference to the list entry of the host or VM that the first operand names. */
static int find_item(const struct cli *cli, bool is_host, json_t **ret, struct err *err)
{
    _cleanup_(subject_ref_done) struct subject_ref subject = {0};
    _cleanup_(freep) char *word = xasprintf("%s/%s", is_host ? "host" : "vm", cli->operands[0]);
    _cleanup_json_ json_t *doc = NULL;
    if (subject_find(cli, word, &subject, err) < 0 ||
        cli_get(cli, is_host ? "/v1/hosts" : "/v1/vms", &doc, err) < 0)
        return -(int)err->code;
    *ret =
        json_incref(is_host ? json_find_object_by_string(json_at(doc, "hosts"), "name", subject.id)
                            : json_find_object_by_string(json_at(doc, "vms"), "uuid", subject.id));
    return *ret != NULL ? 0 : err_set(err, ERR_NOT_FOUND, "%s has just disappeared", word);
}

CLI_PLAIN_COMMAND(cmd_host_show, (.name = "host show", .formats = CLI_JSON, .min = 1, .max = 1),
                  "usage: skein host show [-o json] HOST\n\n"
                  "Show a host's state, load, temperatures, versions, tags and VMs.\n",
                  EXAMPLES("  skein host show hv1\n"))
{
    _cleanup_json_ json_t *host = NULL, *doc = NULL;
    if (find_item(cli, true, &host, err) < 0 || cli_get(cli, "/v1/vms", &doc, err) < 0)
        return cli_failed(err);
    if (cli->format == CLI_JSON) {
        cli_print_json(host);
        return 0;
    }
    json_t *vms = json_at(doc, "vms");
    keep_vms_of(vms, text_of(host, "name"));
    fleet_print_item(stdout, &fleet_hosts, host);
    if (json_array_size(vms) > 0)
        putchar('\n');
    fleet_print(stdout, &fleet_vms, vms, FLEET_BY_NAME, SIZE_MAX, false);
    return 0;
}

CLI_PLAIN_COMMAND(cmd_vm_show, (.name = "vm show", .formats = CLI_JSON, .min = 1, .max = 1),
                  "usage: skein vm show [-o json] VM\n\n"
                  "Show a VM's host, state, load, tags and holds. VM is a name or a UUID.\n",
                  EXAMPLES("  skein vm show web1\n"))
{
    _cleanup_json_ json_t *vm = NULL, *all = NULL, *holds = NULL;
    if (find_item(cli, false, &vm, err) < 0)
        return cli_failed(err);
    if (cli_get(cli, "/v1/holds", &all, err) < 0)
        fprintf(stderr, "warning: the holds are not known: %s\n", err->msg);
    holds = vm_holds_filter_by_uuid(all, text_of(vm, "uuid"));
    json_object_set(vm, "holds", holds);
    if (cli->format == CLI_JSON) {
        cli_print_json(vm);
        return 0;
    }
    fleet_print_item(stdout, &fleet_vms, vm);
    if (json_array_size(holds) > 0)
        putchar('\n');
    vm_holds_print(holds);
    return 0;
}
