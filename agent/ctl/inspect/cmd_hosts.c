/* skein host list, skein vm list: what is there. */
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/libvirt_uri.h"
#include "agent/ctl/common/subject.h"
#include "agent/ctl/common/vm_find.h"
#include "agent/ctl/inspect/fleet_view.h"
#include "agent/ctl/inspect/measurements.h"
#include "agent/ctl/orders/vm_holds.h"
#include "agent/ctl/show/text.h"
#include "planner/core/model/tag_list.h"
#include "proto/base/names.h"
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

static bool has_state(const json_t *item, const json_t *states)
{
    JSON_EACH (state, states)
        if (strcasecmp(json_string_value(state),
                       text_or(item, "availability", text_of(item, "state"))) == 0)
            return true;
    return json_array_size(states) == 0;
}

struct list_args {
    const char *host, *select, *state, *name; /* filters; NULL lists everything */
    const char *tags[CLI_MANY_MAX + 1];
    const char *sort;
};

#define LIST_OPTIONS(a)                                                                            \
    OPTION("--select TAGS", (a).select, "list only those with these tags, such as role=db"),       \
        OPTION("--tag KEY[=VALUE]", (a).tags, "list only those with this tag (repeatable)"),       \
        OPTION("--state LIST", (a).state, "list only those in one of these states"),               \
        OPTION("--name PATTERN", (a).name, "list only those whose name matches, such as 'db*'"),   \
        OPTION("--sort COLUMN", (a).sort,                                                          \
               "sort by a column, with the largest number first; -COLUMN\nreverses the order")

static int read_selectors(const struct list_args *a, json_t *selectors, struct err *err)
{
    _cleanup_json_ json_t *tags = json_object();
    if (a->select != NULL && tag_list_parse_into_object(a->select, tags, err) < 0)
        return err_wrap(err, "--select");
    JSON_EACH_MEMBER (key, value, tags)
        json_array_append_new(selectors, json_sprintf("%s=%s", key, json_string_value(value)));
    for (size_t i = 0; a->tags[i] != NULL; i++)
        if (tag_list_parse(a->tags[i], selectors, err) < 0)
            return err_wrap(err, "--tag");
    return 0;
}

static void keep_matching(json_t *list, const struct list_args *a, const json_t *hosts,
                          const json_t *selectors)
{
    _cleanup_json_ json_t *states = names_split(a->state, NAMES_COMMAS), *all = json_copy(list);
    bool is_state_used = false;
    json_array_clear(list);
    JSON_EACH (item, all) {
        if (!has_state(item, states))
            continue;
        is_state_used = true;
        if ((a->host == NULL || json_list_contains(hosts, text_at(item, "host"))) &&
            (a->name == NULL || host_pattern_matches(a->name, text_of(item, "name"))) &&
            tag_list_matches_object(selectors, json_at(item, "tags")))
            json_array_append(list, item);
    }
    if (a->state != NULL && !is_state_used)
        fprintf(stderr, "note: no row has \"%s\" in the column STATE\n", a->state);
}

static int show_list(const struct cli *cli, const char *key, const struct fleet_view *view,
                     const struct list_args *a, struct err *err)
{
    const char *host = a->host;
    _cleanup_json_ json_t *selectors = json_array();
    if (read_selectors(a, selectors, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    _cleanup_(freep) char *path = xasprintf("/v1/%s", key);
    _cleanup_json_ json_t *doc = NULL;
    if (cli->n_operands > 0)
        return cli_usage(
            cli, "unexpected argument \"%.64s\"; try: %s, or %s", cli->operands[0],
            SHELL("skein %s show %s", view == &fleet_vms ? "vm" : "host", cli->operands[0]),
            SHELL("skein why %s", cli->operands[0]));
    _cleanup_json_ json_t *named = host_list_parse(host);
    JSON_EACH (name, named)
        if (subject_check_host_exists(cli, json_string_value(name), err) < 0)
            return cli_failed(err);
    if (cli_get(cli, path, &doc, err) < 0)
        return cli_failed(err);
    json_t *list = json_object_get(doc, key);
    keep_matching(list, a, named, selectors);
    if ((a->sort != NULL || cli->format != CLI_JSON) &&
        fleet_sort(view, list, a->sort != NULL ? a->sort : "name", err) < 0)
        return cli_usage(cli, "--sort: %s", err->msg);
    if (cli->format == CLI_JSON)
        cli_print_json(doc);
    else if (cli->format == CLI_NAME)
        fleet_print_names(stdout, list);
    else if (cli->format == CLI_CSV)
        fleet_print_csv(stdout, view, list);
    else
        fleet_print_table(stdout, view, list, cli->format == CLI_WIDE);
    if (json_is_true(json_object_get(doc, "partial")))
        fputs("warning: the leader is not responding; showing only this host's data\n", stderr);
    if (cli->format == CLI_WIDE)
        warn_of_stale(list);
    return 0;
}

CLI_COMMAND(
    cmd_hosts, struct list_args, a,
    (.name = "host list", .formats = CLI_JSON | CLI_WIDE | CLI_NAME | CLI_CSV, .max = 1),
    "usage: skein host list [OPTION]... [-o table|wide|name|json|csv] [--socket PATH]\n\n"
    "List the hosts with their state, load and temperatures, as this agent sees them. SEEN is the\n"
    "time since the host's last status update. \"*\" marks the leader, and \"-\" means that a\n"
    "value is unknown. MEMORY is the memory in use and the total. ALLOCATED is the maximum memory\n"
    "of the host's VMs and the host's capacity for VMs; these two decide whether a VM fits.\n\n",
    LIST_OPTIONS(a),
    EXAMPLES(
        "  skein host list\n"
        "  skein host list -o json | jq '.hosts[] | {name, inlet: .temperature.inlet_celsius}'\n"))
{
    return show_list(cli, "hosts", &fleet_hosts, &a, err);
}

CLI_COMMAND(
    cmd_vms, struct list_args, a,
    (.name = "vm list", .formats = CLI_JSON | CLI_WIDE | CLI_NAME | CLI_CSV, .max = 1),
    "usage: skein vm list [--host HOST] [OPTION]... [-o table|wide|name|json|csv] [--socket "
    "PATH]\n\n"
    "List the VMs of all hosts. If no leader is available, only this host's VMs are listed.\n"
    "The state is \"unknown\" if the VM's host is unreachable, and \"down\" if the VM stopped\n"
    "without a shutdown. \"-\" means that a value is unknown.\n\n",
    OPTION("--host HOST", a.host, "list only the VMs of this host, or of a list of hosts"),
    LIST_OPTIONS(a),
    EXAMPLES("  skein vm list\n"
             "  skein vm list --tag role=db --sort memory -o csv\n"
             "  skein vm list --host hv1 -o name\n"))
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

struct show_args {
    const char *since, *uri;
};

#define SINCE_OPTION(a)                                                                            \
    OPTION("--since TIME", (a).since,                                                              \
           "add the mean and the highest load since TIME, such as 7d or 22:00")

CLI_COMMAND(cmd_host_show, struct show_args, a,
            (.name = "host show", .formats = CLI_JSON, .min = 1, .max = 1),
            "usage: skein host show [--since TIME] [-o json] HOST\n\n"
            "Show a host's state, load, temperatures, versions, tags, storage pools and VMs.\n\n",
            SINCE_OPTION(a),
            EXAMPLES("  skein host show hv1\n"
                     "  skein host show hv1 --since 22:00\n"))
{
    _cleanup_json_ json_t *host = NULL, *doc = NULL;
    int64_t seconds = 0;
    if (measurements_parse_time("--since", a.since, &seconds, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (find_item(cli, true, &host, err) < 0 ||
        measurements_attach(cli, host, "host", text_of(host, "name"), seconds, err) < 0 ||
        cli_http_get_json(cli, &doc, err, "/v1/vms?host=%s", text_of(host, "name")) < 0)
        return cli_failed(err);
    if (cli->format == CLI_JSON) {
        cli_print_json(host);
        return 0;
    }
    text_tidy_json(&doc);
    json_t *vms = json_at(doc, "vms");
    fleet_print_item(stdout, &fleet_hosts, host);
    measurements_print(host);
    fleet_print_pools(stdout, host);
    if (json_array_size(vms) > 0)
        putchar('\n');
    fleet_print(stdout, &fleet_vms, vms, FLEET_BY_NAME, SIZE_MAX, false);
    return 0;
}

/* Prints nothing unless a tool can connect to the VM's host now. */
static int print_uri(const struct cli *cli, const char *template, struct err *err)
{
    _cleanup_json_ json_t *vms = NULL, *hosts = NULL;
    const json_t *vm;
    if (cli_get(cli, "/v1/vms", &vms, err) < 0 || cli_get(cli, "/v1/hosts", &hosts, err) < 0 ||
        vm_find_in(vms, cli->operands[0], &vm, err) < 0)
        return -(int)err->code;
    const char *name = text_of(vm, "name"), *host = text_of(vm, "host");
    /* Without a leader, the agent may know only a definition that the VM has left behind. */
    if (json_path_is_true(vms, "partial") && !json_path_equals(vm, "state", "running"))
        return err_set(
            err, ERR_UNAVAILABLE,
            "the leader is not responding, so the host of VM %s is not known; try: skein status",
            name);
    const char *state = text_or(json_find_object_by_string(json_at(hosts, "hosts"), "name", host),
                                "state", "offline");
    if (strcmp(state, "standby") == 0)
        return err_set(err, ERR_UNAVAILABLE, "VM %s is on %s, which is in standby; try: %s", name,
                       host, SHELL("skein host wake %s", host));
    if (strcmp(state, "offline") == 0)
        return err_set(err, ERR_UNAVAILABLE,
                       "VM %s is on %s, which is unreachable; try: skein status", name, host);
    _cleanup_(freep) char *uri = libvirt_uri_format(template, host);
    puts(uri);
    return 0;
}

CLI_COMMAND(cmd_vm_show, struct show_args, a,
            (.name = "vm show", .formats = CLI_JSON | CLI_URI, .min = 1, .max = 1),
            "usage: skein vm show [--since TIME] [-o json|uri] VM\n\n"
            "Show a VM's host, state, load, tags, disks and holds. VM is a name or a UUID.\n"
            "With -o uri, print the libvirt URI of the VM's host, or fail if that host is off.\n\n",
            SINCE_OPTION(a), LIBVIRT_URI_OPTION(a.uri),
            EXAMPLES("  skein vm show web1\n"
                     "  skein vm show web1 --since 7d\n"
                     "  skein vm show web1 -o uri\n"))
{
    _cleanup_json_ json_t *vm = NULL, *all = NULL, *holds = NULL;
    int64_t seconds = 0;
    if (measurements_parse_time("--since", a.since, &seconds, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (cli->format == CLI_URI) {
        if (libvirt_uri_choose_template(&a.uri, err) < 0)
            return cli_usage(cli, "%s", err->msg);
        return print_uri(cli, a.uri, err) < 0 ? cli_failed(err) : 0;
    }
    if (find_item(cli, false, &vm, err) < 0 ||
        measurements_attach(cli, vm, "vm", text_of(vm, "uuid"), seconds, err) < 0)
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
    measurements_print(vm);
    fleet_print_disks(stdout, vm);
    if (json_array_size(holds) > 0)
        putchar('\n');
    vm_holds_print(holds);
    return 0;
}
