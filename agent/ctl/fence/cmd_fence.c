/* skein fence list and skein fence drill. */
#include "agent/ctl/fence/cmd_fence.h"

#include <stdio.h>

#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/subject.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/show/table.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define DRILL_INTERVAL_MS 250

/* ---- list ---- */

static int compare_devices(const void *a, const void *b)
{
    const json_t *const *const *x = a, *const *const *y = b;
    int order = strverscmp(text_of(**x, "host"), text_of(**y, "host"));
    return order != 0 ? order : (*x > *y) - (*x < *y);
}

/* A host never fences itself. An unreadable file has no ID, and is always listed. */
static json_t *without_own_devices(const json_t *devices)
{
    json_t *list = json_array();
    JSON_EACH (device, devices)
        if (text_at(device, "id") == NULL ||
            !json_path_equals(device, "host", text_of(device, "fencer")))
            json_array_append(list, device);
    return list;
}

static void warn_of_few_fencers(const json_t *devices)
{
    _cleanup_json_ json_t *hosts = json_object(); /* {host: {fencer: true}} */
    JSON_EACH (item, devices) {
        const char *host = text_or(item, "host", "?");
        json_t *fencers = json_put_object(hosts, host);
        if (text_at(item, "id") != NULL && strcmp(host, text_or(item, "fencer", "?")) != 0)
            json_object_set_new(fencers, text_or(item, "fencer", "?"), json_true());
    }
    fflush(stdout);
    JSON_EACH_MEMBER (host, item, hosts) {
        if (json_object_size(item) == 0)
            fprintf(stderr,
                    "warning: no other host has a fence device of %s; add the device on two other "
                    "fencers\n",
                    host);
        else if (json_object_size(item) == 1)
            fprintf(stderr, "warning: only %s can fence %s; add the device on a second fencer\n",
                    json_object_iter_key(json_object_iter(item)), host);
    }
}

static char *drill_cell(const json_t *device)
{
    return xstrdup(json_path_is_true(device, "verified") ? "passed" : "needed");
}

static const struct table_column columns[] = {
    {"HOST", .path = "host"},      {"DEVICE", .path = "name"},
    {"AGENT", .path = "agent"},    {"FENCER", .path = "fencer"},
    {"DRILL", .cell = drill_cell}, {"STATUS", .path = "message", .other = "status", .wrap = true},
};

static void print_devices(const json_t *devices)
{
    size_t n = json_array_size(devices);
    _cleanup_(freep) const json_t **items = xcalloc(n, sizeof(void *));
    _cleanup_(freep) const json_t ***sorted = xcalloc(n, sizeof(void *)); /* a stable sort */
    for (size_t i = 0; i < n; i++) {
        items[i] = json_array_get(devices, i);
        sorted[i] = &items[i];
    }
    qsort(sorted, n, sizeof(void *), compare_devices);
    struct table *t = table_new(columns, ARRAY_SIZE(columns), false);
    for (size_t i = 0; i < n; i++)
        table_add_row(t, *sorted[i]);
    table_print(t, stdout);
}

/* Warns about fence device files whose names match no host, because such files are never used. */
static void warn_of_unknown_hosts(const struct cli *cli, const json_t *devices)
{
    _cleanup_json_ json_t *answer = NULL, *known = json_object();
    struct err err;
    if (json_array_size(devices) == 0 || cli_get(cli, "/v1/hosts", &answer, &err) < 0)
        return;
    JSON_EACH (item, json_object_get(answer, "hosts"))
        json_object_set_new(known, text_of(item, "name"), json_true());
    JSON_EACH (item, devices) {
        const char *host = text_at(item, "host");
        if (host == NULL || json_object_get(known, host) != NULL)
            continue;
        json_object_set_new(known, host, json_true());
        fprintf(stderr,
                "warning: the cluster has no host %s; on %s, rename the device file to the name "
                "that skein host list lists\n",
                host, text_or(item, "fencer", "?"));
    }
}

static const char *describe_fencer(const json_t *fencer)
{
    if (!json_path_is_true(fencer, "reachable"))
        return " (unreachable)";
    return json_is_false(json_at(fencer, "reported")) ? " (has not listed its devices yet)" : "";
}

static void print_list(const json_t *answer)
{
    const json_t *drill = json_at(answer, "drill");
    _cleanup_json_ json_t *devices = without_own_devices(json_at(answer, "devices"));
    printf("Fencers:");
    JSON_EACH_AT (i, item, json_at(answer, "fencers"))
        printf("%s %s%s", i > 0 ? "," : "", text_or(item, "host", "?"), describe_fencer(item));
    printf("\n\n");
    if (json_array_size(devices) == 0)
        printf(
            "The fencers have listed no fence devices. To add one, see: skein fence add --help\n");
    else
        print_devices(devices);
    JSON_EACH_AT (i, item, json_at(answer, "losses"))
        printf("%s%s is unreachable: %s (fencer %s)\n", i == 0 ? "\n" : "",
               text_or(item, "host", "?"), text_or(item, "message", "?"),
               text_or(item, "fencer", "?"));
    if (text_at(drill, "message") != NULL)
        printf("\nDrill of %s (%s): %s\n", text_or(drill, "host", "?"),
               text_or(drill, "state", "?"), text_at(drill, "message"));
    warn_of_few_fencers(json_at(answer, "devices"));
}

static CLI_PLAIN_COMMAND(
    cmd_fence_list, (.name = "fence list", .formats = CLI_JSON, .column = 26),
    "usage: skein fence list [-o json]\n\n"
    "List the fence devices of every fencer, with the result of the last status check. Skein\n"
    "uses only devices that have passed a drill. The list also shows what the fencers are doing\n"
    "about unreachable hosts.\n\n",
    HELP_ENTRY("-o json", "print the agent's response"), EXAMPLES("  skein fence list\n"))
{
    _cleanup_json_ json_t *answer = NULL;
    if (cli_get(cli, "/v1/fence", &answer, err) < 0)
        return cli_failed(err);
    if (cli->format == CLI_JSON)
        cli_print_json(answer);
    else
        print_list(answer);
    warn_of_unknown_hosts(cli, json_at(answer, "devices"));
    return 0;
}

/* ---- drill ---- */

static int check_fencers(const json_t *answer, const char *host, struct err *err)
{
    JSON_EACH (fencer, json_at(answer, "fencers"))
        if (json_path_is_true(fencer, "reachable") && !json_path_equals(fencer, "host", host))
            return 0;
    return err_set(err, ERR_UNAVAILABLE,
                   "no fencer other than %s is reachable; try: skein fence list", host);
}

struct drill_watch {
    const struct cli *cli;
    const char *host;
    int64_t before; /* the number of the previous drill */
    char *printed;  /* the last message; owned */
    json_t **ret;   /* receives the finished drill */
};

/* Prints each step of the drill. */
static int watch_drill(struct wait_loop *loop, struct err *err)
{
    struct drill_watch *w = loop->arg;
    _cleanup_json_ json_t *answer = NULL;
    int rc = cli_get(w->cli, "/v1/fence", &answer, err);
    if (rc < 0)
        return rc;
    json_t *drill = json_object_get(answer, "drill");
    const char *message = text_of(drill, "message"), *fencer = text_at(drill, "fencer");
    if (number_at(drill, "number") == w->before)
        return WAIT_PENDING;
    if (!json_path_equals(drill, "host", w->host))
        return wait_failed(err, ERR_CONFLICT, "another drill has replaced the drill of %s",
                           w->host);
    if (!json_path_equals(drill, "state", "running")) {
        *w->ret = json_incref(drill);
        return WAIT_DONE;
    }
    if (fencer != NULL && strcmp(message, or_empty(w->printed)) != 0) {
        fprintf(stderr, "%s: %s (fencer %s)\n", w->host, message, fencer);
        replace_copy(&w->printed, message);
    }
    return WAIT_PENDING;
}

static int drill(const struct cli *cli, const struct sign_args *sign, json_t *command, json_t **ret,
                 struct err *err)
{
    const char *host = cli->operands[0];
    _cleanup_json_ json_t *before = NULL, *answer = NULL;
    if (subject_check_host_exists(cli, host, err) < 0 ||
        cli_get(cli, "/v1/fence", &before, err) < 0 || check_fencers(before, host, err) < 0 ||
        sign_command(cli, sign, json_incref(command), "/v1/ha", &answer, err) < 0)
        return -(int)err->code;
    struct drill_watch w = {
        .cli = cli, .host = host, .before = number_at(before, "drill.number"), .ret = ret};
    struct wait_loop loop = {.arg = &w,
                             .interval = DRILL_INTERVAL_MS,
                             .continuation = "the drill continues (see skein fence list)"};
    int rc = wait_run(&loop, watch_drill, err);
    free(w.printed);
    return rc;
}

static CLI_COMMAND(
    cmd_fence_drill, struct sign_args, sign,
    (.name = "fence drill", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein fence drill [--key FILE] [--cert FILE] [--yes] [-o json] HOST\n\n"
    "Verify a host's fence devices. For each device, a fencer cuts the host's power, checks that\n"
    "this host stops responding, powers it on, and waits for its agent. Skein uses a device only\n"
    "after it has passed this drill.\n\n"
    "The host must have no running VMs, so drain it first. Run this command on another host. The\n"
    "drill continues if you interrupt the command. Requires the admin role.\n\n",
    SIGNED_BY(sign), HELP_ENTRY("-o json", "print the finished drill"),
    EXAMPLES("  skein drain --key ada.key --wait hv3\n"
             "  skein fence drill --key ada.key hv3\n"
             "  skein restore --key ada.key hv3\n"))
{
    _cleanup_json_ json_t *result = NULL;
    _cleanup_json_ json_t *command =
        json_pack("{s:s, s:s}", "type", "ha-drill", "host", cli->operands[0]);
    if (command_confirm(cli, &sign, command,
                        "A device with a wrong address powers off another machine. Continue?") != 0)
        return 1;
    if (drill(cli, &sign, command, &result, err) < 0)
        return cli_failed(err);
    if (cli->format == CLI_JSON)
        cli_print_json(result);
    if (!json_path_equals(result, "state", "passed")) {
        err_set(err, ERR_CONFLICT, "the drill of %s failed: %s", cli->operands[0],
                text_or(result, "message", "no reason is known"));
        return cli_failed(err);
    }
    if (cli->format != CLI_JSON)
        printf("The fence devices of %s have passed the drill.\n", cli->operands[0]);
    return 0;
}

int cmd_fence(int argc, char **argv)
{
    static const struct command commands[] = {
        {"add", "Add or replace a host's fence device", cmd_fence_add},
        {"drill", "Verify a host's fence devices by powering the host off and on", cmd_fence_drill},
        {"list", "List fence devices and their status", cmd_fence_list},
        {"remove", "Remove a host's fence device", cmd_fence_remove},
    };
    return commands_run(
        "skein fence", commands, ARRAY_SIZE(commands),
        "Examples:\n  skein fence add hv3 fence_ipmilan ip=192.0.2.13 username=fencer lanplus=1\n"
        "  skein fence drill --key ada.key hv3\n",
        argc, argv);
}
