/* skein cluster shutdown and start. The agents do the work; these commands only show progress. */
#include "agent/ctl/orders/cmd_cluster.h"

#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/common/progress_watch.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

#define INTERVAL_MS 300    /* the hosts power off soon after the last VM has stopped */
#define TIMEOUT_MAX_S 2700 /* the longest timeout that the voters accept */
#define GRACE_MS 15000     /* extra wait after the timeout, for the leader's last step */

struct power_args {
    struct sign_args sign;
    const char *timeout;
    bool force, keeps_hosts, no_wait;
};

/* ---- waiting ---- */

/* Hosts are off or booting, so an outage may last until the timeout. */
static struct wait_loop make_loop(msec limit, const char *continuation)
{
    return (struct wait_loop){.limit = limit,
                              .interval = INTERVAL_MS,
                              .outage = INT64_MAX,
                              .notices = stderr,
                              .continuation = continuation};
}

/* Waits for the shutdown or the start, and adds its last progress to the agent's answer. Prints the
 * JSON document if the wait fails. */
static int follow(const struct cli *cli, const char *kind, struct wait_loop loop, json_t *answer,
                  struct err *err)
{
    _cleanup_(progress_watch_done) struct progress_watch watch = {
        .cli = cli, .kind = kind, .to = stderr};
    int rc = progress_watch_wait(&watch, loop, err);
    json_object_set(answer, "progress", watch.progress);
    if (rc < 0 && cli->format == CLI_JSON)
        cli_print_json(answer);
    return rc;
}

static bool is_shut_down(const json_t *cluster)
{
    const char *stage = text_of(cluster, "stage");
    return strcmp(stage, "stopping") == 0 || strcmp(stage, "down") == 0;
}

struct boot_watch {
    const struct cli *cli;
    const json_t *vms;
    size_t n_printed; /* hosts in the last line */
};

/* Waits until the hosts of the stopped VMs are up. Other hosts may be off on purpose. */
static int watch_hosts(struct wait_loop *loop, struct err *err)
{
    struct boot_watch *w = loop->arg;
    _cleanup_json_ json_t *doc = NULL, *pending = json_array();
    if (cli_call(w->cli, "/v1/hosts", NULL, &doc, err) < 0)
        return -(int)err->code;
    JSON_EACH (vm, w->vms) {
        const char *name = text_of(vm, "host");
        const json_t *host = json_find_object_by_string(json_at(doc, "hosts"), "name", name);
        bool is_up = json_path_is_true(host, "hypervisor_ok") && json_path_is_true(host, "alive");
        if (!is_up && !json_list_contains(pending, name))
            json_array_append_new(pending, json_string(name));
    }
    size_t n = json_array_size(pending);
    if (n == 0)
        return WAIT_DONE;
    _cleanup_(freep) char *names = text_join_names(pending, NULL, TEXT_NAMES_SHOWN);
    text_tidy(names);
    wait_pending(err, "hosts that are not up (%zu): %s", n, names);
    if (n != w->n_printed)
        fprintf(stderr, "%s\n", err->msg);
    w->n_printed = n;
    return WAIT_PENDING;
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
    _cleanup_json_ json_t *command =
        json_pack("{s:s, s:I, s:b, s:b}", "type", "cluster-shutdown", "timeout_seconds",
                  (json_int_t)seconds, "power_off", !a.keeps_hosts, "force", a.force);
    int rc = command_confirm(cli, &a.sign, command, "Shut the cluster down?");
    if (rc != 0)
        return rc;
    if (sign_command(cli, &a.sign, TAKE_PTR(command), CLUSTER_ROUTE, &answer, err) < 0)
        return cli_failed(err);
    if (a.no_wait)
        return cli_print_result(cli, answer, "The cluster is shutting down.\n");
    msec limit = seconds * 1000 + (a.force ? GRACE_MS : 0);
    if (follow(cli, "shutdown", make_loop(limit, "the shutdown continues; try: skein status"),
               answer, err) < 0) {
        cli_failed(err);
        if (err->code != ERR_CANCELLED)
            fputs(
                "Leave the storage on. The shutdown continues when all hosts have confirmed that "
                "their VMs have stopped.\n"
                "Stop these VMs yourself, and start the agents of unreachable hosts. If a host is "
                "off, run skein ha confirm for it, even if it is in maintenance.\n"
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

/* Succeeds also if another command has just ended the shutdown, because every host may run this
 * command at boot. */
static int send_start(const struct cli *cli, const struct power_args *a, json_t **ret,
                      struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    int rc = sign_open(cli, &a->sign, &signer, err);
    if (rc < 0)
        return rc;
    json_t *command = json_pack("{s:s}", "type", "cluster-start");
    rc = command_post_if_changed(cli, signer, command, CLUSTER_ROUTE, ret, err);
    if (rc != -ERR_CONFLICT)
        return rc;
    _cleanup_json_ json_t *cluster = NULL;
    if (cli_call(cli, CLUSTER_ROUTE, NULL, &cluster, &(struct err){0}) < 0 || is_shut_down(cluster))
        return rc;
    *ret = TAKE_PTR(cluster);
    return 0;
}

static int finish_start(const struct cli *cli, const struct power_args *a, msec timeout,
                        json_t *answer, struct err *err)
{
    if (a->no_wait)
        return cli_print_result(cli, answer, "The cluster is starting.\n");
    struct wait_loop loop =
        make_loop(MAX(timeout, (msec)GRACE_MS), "the start continues; try: skein status");
    if (follow(cli, "start", loop, answer, err) < 0) {
        cli_failed(err);
        if (err->code != ERR_CANCELLED)
            fputs("Some VMs are not running. For the reasons, see skein status and skein events.\n",
                  stderr);
        return 1;
    }
    return cli_print_result(cli, answer, "The cluster has started, and all its VMs are running.\n");
}

static CLI_COMMAND(
    cmd_start_cluster, struct power_args, a, (.name = "cluster start", .formats = CLI_JSON),
    "usage: skein cluster start [--key FILE] [--timeout TIME] [--force]\n\n"
    "Start the VMs that skein cluster shutdown has stopped, by priority and in their start order.\n"
    "The command first waits for a leader and for the hosts of these VMs. If the cluster is not\n"
    "shut down, it only waits for an unfinished start, so it can run at every boot. Requires the\n"
    "operator, approver or admin role.\n\n" START_ORDER_HELP "\n",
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
    if (a.sign.dry_run) {
        sign_command(cli, &a.sign, json_pack("{s:s}", "type", "cluster-start"), CLUSTER_ROUTE,
                     &answer, err);
        return cli_failed(err);
    }
    msec deadline = wait_deadline(seconds * 1000);
    struct wait_loop loop = make_loop(seconds * 1000, NULL);
    loop.retried = ~0U; /* at a boot, the agent's socket may not even be accessible yet */
    if (wait_call(loop, cli, CLUSTER_ROUTE, NULL, &cluster, err) < 0)
        return cli_failed(err);
    const json_t *vms = json_at(cluster, "vms");
    if (!is_shut_down(cluster)) {
        if (json_is_object(json_at(cluster, "progress")))
            return finish_start(cli, &a, seconds * 1000, cluster, err);
        return cli_print_result(cli, cluster, "The cluster is not shut down.\n");
    }
    struct boot_watch boot = {.cli = cli, .vms = vms};
    loop.arg = &boot;
    loop.limit = wait_time_left(deadline);
    if (wait_run(&loop, watch_hosts, err) < 0 && !a.force) {
        cli_failed(err);
        fputs("Nothing was started. To start without these hosts, use --force.\n", stderr);
        return 1;
    }
    if (send_start(cli, &a, &answer, err) < 0)
        return cli_failed(err);
    json_object_set(answer, "vms", (json_t *)vms);
    return finish_start(cli, &a, seconds * 1000, answer, err);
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
