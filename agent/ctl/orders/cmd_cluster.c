/* skein cluster shutdown and start. The agents do the work; these commands only show progress. */
#include "agent/ctl/orders/cmd_cluster.h"

#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/common/finding.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

#define POLL_US 300000
#define TIMEOUT_MAX_S 2700 /* the longest timeout that the voters accept */
#define GRACE_MS 15000     /* extra wait after the timeout, for the leader's last step */
#define NAMES_SHOWN 10

struct power_args {
    struct sign_args sign;
    const char *timeout;
    bool force, keeps_hosts, no_wait;
};

/* ---- waiting ---- */

/* Returns 1 if the wait is over. Otherwise adds the awaited hosts or VMs to `pending`. */
typedef int poll_function(const struct cli *cli, const json_t *vms, json_t *pending,
                          struct err *err);

/* Returns the first names of the list as a new string. */
static char *join_first_names(const json_t *names)
{
    _cleanup_json_ json_t *shown = json_array();
    for (size_t i = 0; i < MIN(json_array_size(names), (size_t)NAMES_SHOWN); i++)
        json_array_append(shown, json_array_get(names, i));
    if (json_array_size(names) > NAMES_SHOWN)
        json_array_append_new(shown, json_string("..."));
    char *text = json_join(shown, ", ");
    text_tidy(text);
    return text;
}

/* Polls until `poll` returns 1 or the deadline passes. Retries after errors, as in an election. */
static int wait_for(const struct cli *cli, poll_function *poll, const json_t *vms, const char *what,
                    msec deadline, struct err *err)
{
    for (size_t shown = 0;; usleep(POLL_US)) {
        _cleanup_json_ json_t *pending = json_array();
        int rc = poll(cli, vms, pending, err);
        size_t n = json_array_size(pending);
        if (rc > 0)
            return 0;
        if (rc == -ERR_CANCELLED)
            return rc;
        _cleanup_(freep) char *names = join_first_names(pending);
        if (args_now() >= deadline && rc < 0)
            return rc;
        if (args_now() >= deadline)
            return err_set(err, ERR_TIMEOUT, "%s (%zu): %s", what, n, names);
        if (n > 0 && n != shown)
            fprintf(stderr, "%s (%zu): %s\n", what, n, names);
        shown = n;
    }
}

static bool runs(const json_t *vm)
{
    const char *state = text_of(vm, "state");
    return strcmp(state, "running") == 0 || strcmp(state, "paused") == 0;
}

static bool is_shut_down(const json_t *cluster)
{
    const char *stage = text_of(cluster, "stage");
    return strcmp(stage, "stopping") == 0 || strcmp(stage, "down") == 0;
}

/* A shutdown ends without all confirmations if it was forced, or if the leader is older than 0.6.0.
 * Such a leader lists no hosts, but its VM records show what is left. */
static int check_all_stopped(const json_t *cluster, struct err *err)
{
    _cleanup_json_ json_t *hosts = json_array();
    JSON_EACH_MEMBER (host, reason, json_at(cluster, "unconfirmed_hosts"))
        json_array_append_new(hosts, json_string(host));
    bool is_old_leader = json_at(cluster, "unconfirmed_hosts") == NULL;
    JSON_EACH (vm, json_at(cluster, "vms"))
        if (is_old_leader && json_path_is_true(vm, "running") &&
            !json_list_contains(hosts, text_of(vm, "host")))
            json_array_append(hosts, json_at(vm, "host"));
    if (json_array_size(hosts) == 0)
        return 1;
    _cleanup_(freep) char *names = json_join(hosts, ", ");
    return err_set(err, ERR_CANCELLED,
                   "the shutdown has ended, but VMs may still be running; before you shut down the "
                   "storage, check that these hosts are off: %s",
                   names);
}

static int poll_stopped(const struct cli *cli, const json_t *unused _unused_, json_t *pending,
                        struct err *err)
{
    _cleanup_json_ json_t *cluster = NULL, *doc = NULL;
    if (cli_call(cli, CLUSTER_ROUTE, NULL, &cluster, err) < 0)
        return -(int)err->code;
    if (strcmp(text_of(cluster, "stage"), "down") == 0)
        return check_all_stopped(cluster, err);
    if (!is_shut_down(cluster))
        return err_set(err, ERR_CANCELLED,
                       "a user has cancelled the shutdown with skein cluster start");
    if (cli_call(cli, "/v1/vms", NULL, &doc, err) < 0)
        return -(int)err->code;
    JSON_EACH (vm, json_at(doc, "vms"))
        if (runs(vm))
            json_array_append(pending, json_at(vm, "name"));
    JSON_EACH_MEMBER (host, reason, json_at(cluster, "unconfirmed_hosts"))
        json_array_append_new(pending,
                              json_sprintf("host %s (%s)", host, json_string_value(reason)));
    return 0;
}

/* Polls the hosts of the stopped VMs until they are up. Other hosts may be off on purpose. */
static int poll_hosts(const struct cli *cli, const json_t *vms, json_t *pending, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    if (cli_call(cli, "/v1/hosts", NULL, &doc, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; i < json_array_size(vms); i++) {
        const char *name = text_of(json_array_get(vms, i), "host");
        const json_t *host = json_find_object_by_string(json_at(doc, "hosts"), "name", name);
        bool is_up = json_path_is_true(host, "hypervisor_ok") && json_path_is_true(host, "alive");
        if (!is_up && !json_list_contains(pending, name))
            json_array_append_new(pending, json_string(name));
    }
    return json_array_size(pending) == 0;
}

static bool is_down(const json_t *vm)
{
    return json_path_equals(vm, "availability", "down");
}

/* The state of a VM on a failed or unreachable host is only the last one that was reported. */
static bool is_known_to_run(const json_t *vm)
{
    return runs(vm) && !is_down(vm) && !json_path_equals(vm, "availability", "unknown");
}

/* Skein does not restart an unprotected VM that is down, so there is no point in waiting for it. */
static int check_none_down(const json_t *vms, struct err *err)
{
    _cleanup_json_ json_t *down = json_array();
    JSON_EACH (vm, vms)
        if (is_down(vm))
            json_array_append(down, json_at(vm, "name"));
    if (json_array_size(down) == 0)
        return 1;
    _cleanup_(freep) char *names = join_first_names(down);
    return err_set(err, ERR_CANCELLED,
                   "the cluster has started, but unprotected VMs are still down (%zu): %s; start "
                   "them with skein vm start, or run skein ha acknowledge",
                   json_array_size(down), names);
}

/* Polls until all VMs run. After a cancelled shutdown, a running guest may still shut down, so it
 * stays pending until it has restarted or the shutdown's timeout has passed. A VM that was already
 * down at the shutdown, as after an incomplete start, is not in `vms` but must run as well. */
static int poll_started(const struct cli *cli, const json_t *vms, json_t *pending, struct err *err)
{
    _cleanup_json_ json_t *cluster = NULL, *doc = NULL, *awaited = json_object();
    if (cli_call(cli, CLUSTER_ROUTE, NULL, &cluster, err) < 0 ||
        cli_call(cli, "/v1/vms", NULL, &doc, err) < 0)
        return -(int)err->code;
    if (is_shut_down(cluster))
        return err_set(err, ERR_CANCELLED, "a user has shut the cluster down again");
    JSON_EACH (vm, vms)
        json_object_set(awaited, text_of(vm, "uuid"), json_at(vm, "name"));
    JSON_EACH (vm, json_at(doc, "vms")) {
        if (is_known_to_run(vm))
            json_object_del(awaited, text_of(vm, "uuid"));
        else if (is_down(vm) && json_path_is_true(vm, "protected"))
            json_object_set(awaited, text_of(vm, "uuid"), json_at(vm, "name"));
    }
    JSON_EACH (vm, json_at(cluster, "vms"))
        json_object_set(awaited, text_of(vm, "uuid"), json_at(vm, "name"));
    JSON_EACH_MEMBER (uuid, name, awaited)
        json_array_append(pending, name);
    return json_array_size(pending) > 0 ? 0 : check_none_down(json_at(doc, "vms"), err);
}

/* ---- the commands ---- */

static CLI_COMMAND(
    cmd_shutdown, struct power_args, a, (.name = "cluster shutdown", .formats = CLI_JSON),
    "usage: skein cluster shutdown [--key FILE] [--timeout TIME] [--force] [--keep-hosts-on]\n\n"
    "Shut down all VMs in the reverse of their start order, and then power off the hosts. Until\n"
    "skein cluster start, no VM is migrated or restarted, and no host is fenced or drained. The\n"
    "agents continue if this command is interrupted. Requires the approver or admin role.\n\n",
    SIGNED_BY(a.sign),
    OPTION_OR("--timeout TIME", a.timeout, "5m",
              "how long the VMs may take (default: 5m); after half of this\n"
              "time, the order no longer applies"),
    OPTION("--force", a.force, "power the hosts off after the timeout, even if VMs still run"),
    OPTION("--keep-hosts-on", a.keeps_hosts, "shut down only the VMs"),
    OPTION("--no-wait", a.no_wait, "return as soon as the voters have recorded the command"),
    HELP_ENTRY("-o json", "print the agent's response"),
    EXAMPLES("  skein cluster shutdown --reason \"power maintenance\"\n"
             "  skein cluster shutdown --yes --force --timeout 2m --key /etc/nut/ups.key\n"))
{
    _cleanup_json_ json_t *answer = NULL;
    int64_t seconds;
    if (duration_parse("--timeout", a.timeout, TIMEOUT_MAX_S, &seconds, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    int rc =
        sign_prompt_for_confirmation(cli, &a.sign,
                                     a.keeps_hosts ? "Shut down all VMs of the cluster?"
                                                   : "Shut down all VMs and hosts of the cluster?");
    if (rc != 0)
        return rc;
    json_t *command =
        json_pack("{s:s, s:I, s:b, s:b}", "type", "cluster-shutdown", "timeout_seconds",
                  (json_int_t)seconds, "power_off", !a.keeps_hosts, "force", a.force);
    if (sign_command(cli, &a.sign, command, CLUSTER_ROUTE, &answer, err) < 0)
        return cli_failed(err);
    if (a.no_wait)
        return cli_print_result(cli, answer, "The cluster is shutting down.\n");
    msec deadline = args_now() + seconds * 1000 + (a.force ? GRACE_MS : 0);
    if (wait_for(cli, poll_stopped, NULL, "VMs and hosts that have not stopped", deadline, err) <
        0) {
        cli_failed(err);
        if (err->code != ERR_CANCELLED)
            fputs(
                "Leave the storage on. The shutdown continues when all hosts have confirmed that "
                "their VMs have stopped.\n"
                "Stop these VMs yourself, and start the agents of unreachable hosts. If a host is "
                "off, run skein ha confirm for it, or skein host maintenance if it was empty.\n"
                "You can also repeat the command with --force, or end the shutdown with: skein "
                "cluster start\n",
                stderr);
        return 1;
    }
    return cli_print_result(cli, answer,
                            a.keeps_hosts
                                ? "The cluster is down, and you can power the hosts off. "
                                  "To start the VMs again, run: skein cluster start\n"
                                : "The cluster is down, and the hosts now power off. After "
                                  "you have switched them on, run: skein cluster start\n");
}

static int poll_leader(const struct cli *cli, const json_t *unused _unused_, json_t *pending,
                       struct err *err)
{
    _cleanup_json_ json_t *cluster = NULL;
    int rc = cli_call(cli, CLUSTER_ROUTE, NULL, &cluster, err);
    if (rc < 0)
        json_array_append_new(pending, json_string(err->msg));
    return rc < 0 ? rc : 1;
}

static void warn_if_start_is_unfinished(const json_t *vms)
{
    _cleanup_json_ json_t *waiting = json_array();
    JSON_EACH (vm, vms)
        json_array_append(waiting, json_at(vm, "name"));
    if (json_array_size(waiting) == 0)
        return;
    _cleanup_(freep) char *names = join_first_names(waiting);
    fprintf(stderr, "warning: an earlier start still waits for VMs (%zu): %s\n",
            json_array_size(waiting), names);
}

static CLI_COMMAND(
    cmd_start_cluster, struct power_args, a, (.name = "cluster start", .formats = CLI_JSON),
    "usage: skein cluster start [--key FILE] [--timeout TIME] [--force]\n\n"
    "Start the VMs that skein cluster shutdown has stopped, by priority and in their start order.\n"
    "The command first waits for a leader and for the hosts of these VMs. It does nothing if the\n"
    "cluster is not shut down, so it can run at every boot. Requires the operator, approver or\n"
    "admin role.\n\n" START_ORDER_HELP "\n",
    SIGNED_BY(a.sign),
    OPTION_OR("--timeout TIME", a.timeout, "10m",
              "how long to wait for the hosts, and then for the VMs (default: 10m)"),
    OPTION("--force", a.force,
           "after the timeout, start without the missing hosts; their\n"
           "protected VMs start on other hosts"),
    OPTION("--no-wait", a.no_wait, "do not wait until the VMs are running"),
    HELP_ENTRY("-o json", "print the VMs that were stopped"),
    EXAMPLES("  skein cluster start\n"
             "  skein cluster start --force --timeout 1m\n"))
{
    _cleanup_json_ json_t *cluster = NULL, *answer = NULL;
    int64_t seconds;
    if (duration_parse("--timeout", a.timeout, TIMEOUT_MAX_S, &seconds, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    msec deadline = args_now() + seconds * 1000;
    if (wait_for(cli, poll_leader, NULL, "waiting for a leader", deadline, err) < 0 ||
        cli_call(cli, CLUSTER_ROUTE, NULL, &cluster, err) < 0)
        return cli_failed(err);
    const json_t *vms = json_at(cluster, "vms");
    if (!is_shut_down(cluster)) {
        warn_if_start_is_unfinished(vms);
        return cli_print_result(cli, cluster, "The cluster is not shut down.\n");
    }
    if (wait_for(cli, poll_hosts, vms, "hosts that are not up", deadline, err) < 0 && !a.force) {
        cli_failed(err);
        fputs("Nothing was started. To start without these hosts, use --force.\n", stderr);
        return 1;
    }
    if (sign_command(cli, &a.sign, json_pack("{s:s}", "type", "cluster-start"), CLUSTER_ROUTE,
                     &answer, err) < 0)
        return cli_failed(err);
    finding_warn_if_freeze_blocks_ha(cli);
    json_object_set(answer, "vms", (json_t *)vms);
    if (a.no_wait)
        return cli_print_result(cli, answer, "The cluster is starting.\n");
    deadline = args_now() + MAX(seconds * 1000, (msec)GRACE_MS);
    if (wait_for(cli, poll_started, vms, "VMs that have not started yet", deadline, err) < 0) {
        cli_failed(err);
        if (err->code != ERR_CANCELLED)
            fputs("The shutdown has ended. For the reasons, see skein status and skein events.\n",
                  stderr);
        return 1;
    }
    return cli_print_result(cli, answer, "The cluster has started, and all its VMs are running.\n");
}

int cmd_cluster(int argc, char **argv)
{
    static const struct command commands[] = {
        {"backup", "Write the cluster state to a signed file", cmd_cluster_backup},
        {"restore", "Restore the cluster state from a backup", cmd_cluster_restore},
        {"shutdown", "Shut down all VMs and hosts", cmd_shutdown},
        {"start", "Start the VMs again after a shutdown", cmd_start_cluster},
        {"status", UNLISTED, cmd_status},
        {"history", UNLISTED, cmd_history},
        {"freeze", UNLISTED, cmd_freeze},
        {"unfreeze", UNLISTED, cmd_unfreeze},
    };
    return commands_run("skein cluster", commands, ARRAY_SIZE(commands), NULL, argc, argv);
}
