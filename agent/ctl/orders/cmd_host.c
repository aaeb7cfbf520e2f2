/* skein host cordon, uncordon, maintenance, restore: signed orders about hosts. (cmd_drain.c
 * drains.) */
#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/consequences.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/progress_watch.h"
#include "agent/ctl/orders/drain_shut_off.h"
#include "agent/ctl/orders/force.h"
#include "agent/ctl/orders/host_order.h"
#include "agent/ctl/orders/restore_follow.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

#define HANDOVER_MS 45000 /* for two changes of the voters and one of the leader */

static const struct order {
    const char *type, *done;
} orders[] = {{"cordon", "cordoned"},
              {"uncordon", "up"},
              {"maintenance", "in maintenance"},
              {"restore", "up"}};

json_t *host_order(const char *type, char *const *hosts, size_t n)
{
    json_t *list = json_array();
    for (size_t i = 0; i < n; i++)
        if (json_array_append_new(list, json_string(hosts[i])) < 0) {
            json_decref(list);
            return NULL;
        }
    return json_pack("{s:s, s:o}", "type", type, "hosts", list);
}

int host_order_sign(const struct cli *cli, const struct sign_args *sign, json_t *command,
                    bool force, json_t **ret, struct err *err)
{
    if (command == NULL)
        return err_set(err, ERR_INVALID, "a host name is not valid UTF-8 text");
    _cleanup_(freep) char *path = force_prepare(cli, "/v1/maintenance", command, force);
    return sign_command(cli, sign, command, path, ret, err);
}

/* Refuses hosts with active VMs, unless that is allowed, and lists the VMs that are shut off. */
static int check_empty(const struct cli *cli, bool allow_active, json_t **ret_shut_off,
                       struct err *err)
{
    const struct drain_hosts hosts = {(const char **)cli->operands, (size_t)cli->n_operands};
    _cleanup_json_ json_t *doc = NULL;
    int rc = cli_call(cli, "/v1/vms", NULL, &doc, err);
    if (rc < 0)
        return allow_active ? 0 : rc;
    const json_t *vms = json_object_get(doc, "vms");
    JSON_EACH (name, json_at(doc, "unlisted_hosts")) {
        const char *host = json_string_value(name);
        if (!allow_active && drain_names(&hosts, host))
            return err_set(
                err, ERR_CONFLICT,
                "VMs may be running on %s, which has not listed them; check that its "
                "hypervisor responds and that no VM runs twice (skein status), or use --force",
                host);
    }
    for (size_t i = 0; !allow_active && i < json_array_size(vms); i++) {
        const json_t *vm = json_array_get(vms, i);
        const char *host = text_at(vm, "host"), *state = text_or(vm, "state", "");
        bool paused = strcmp(state, "paused") == 0;
        if (drain_names(&hosts, host) && (paused || strcmp(state, "running") == 0))
            return err_set(err, ERR_CONFLICT, "VM %.64s %s on %s; try: %s, or --force",
                           text_or(vm, "name", "?"), paused ? "is paused" : "runs", host,
                           SHELL("skein drain %s", host));
    }
    JSON_EACH (vm, json_at(doc, "arrivals")) {
        const char *host = text_at(vm, "host");
        if (!allow_active && drain_names(&hosts, host))
            return err_set(err, ERR_CONFLICT, "VM %.64s is on its way to %s; try: %s, or --force",
                           text_or(vm, "vm", "?"), host, SHELL("skein drain %s", host));
    }
    *ret_shut_off = shut_off_of_vms(vms, &hosts);
    return 0;
}

static void say_done(const struct cli *cli, const struct order *order, const json_t *answer)
{
    _cleanup_json_ json_t *tidy = json_deep_copy(answer);
    if (cli_print_or_tidy(cli, &tidy))
        return;
    for (int i = 0; i < cli->n_operands; i++)
        printf("%s is %s, by %s\n", cli->operands[i], order->done, text_or(tidy, "person", "?"));
}

/* Returns false if all these hosts are merely cordoned, so that no drain has moved their VMs. */
static bool were_drained(const struct cli *cli, const struct drain_hosts *hosts, bool *ret_has_away)
{
    _cleanup_json_ json_t *doc = fetch_optional(cli, "/v1/maintenance");
    size_t n_cordoned = 0;
    JSON_EACH (host, json_at(doc, "hosts")) {
        if (!drain_names(hosts, text_at(host, "host")))
            continue;
        *ret_has_away = *ret_has_away || json_array_size(json_at(host, "away")) > 0;
        n_cordoned += json_path_equals(host, "state", "cordoned");
    }
    return *ret_has_away || n_cordoned < hosts->n;
}

/* Returns true if the leader has refused the restore only because an earlier one has ended. */
static bool are_restored(const struct cli *cli, const struct drain_hosts *hosts, bool returns,
                         const struct err *refusal)
{
    _cleanup_json_ json_t *doc = NULL;
    if (refusal->code != ERR_CONFLICT ||
        cli_call(cli, "/v1/maintenance", NULL, &doc, &(struct err){0}) < 0)
        return false;
    JSON_EACH (host, json_at(doc, "hosts")) {
        /* A listed host that is up still waits for its VMs. */
        bool is_as_ordered = returns && json_path_equals(host, "state", "up");
        if (drain_names(hosts, text_at(host, "host")) && !is_as_ordered)
            return false;
    }
    return true;
}

static int restore_and_return(const struct cli *cli, const struct sign_args *sign,
                              const struct wait_args *wait, json_t *command, bool force,
                              struct err *err)
{
    const struct drain_hosts hosts = {(const char **)cli->operands, (size_t)cli->n_operands};
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *answer = NULL;
    _cleanup_(freep) char *path = force_prepare(cli, "/v1/maintenance", command, force);
    if (sign_open(cli, sign, &signer, err) < 0 || command_preview(cli, signer, command, err) < 0)
        return -(int)err->code;
    struct self_approval approval = self_approval_open(cli, signer, sign, wait);
    bool returns = !json_path_is_true(command, "no_return");
    bool has_away = false, was_drained = returns && were_drained(cli, &hosts, &has_away);
    if (approval.enabled && has_away &&
        command_confirm(cli, sign, command, "Restore, and run these migrations?") != 0)
        return err_set(err, ERR_CANCELLED,
                       "nothing was signed; to leave the VMs where they are, use --no-return");
    if (sign_post(cli, signer, json_incref(command), path, &answer, err) < 0) {
        /* A script repeats the command after a timeout, and needs the result of the first one. */
        if (!wait->given || !are_restored(cli, &hosts, returns, err))
            return -(int)err->code;
        answer = json_pack("{s:b}", "changed", false);
        int rc = restore_follow(&approval, &hosts, wait, answer, err);
        if (cli->format == CLI_JSON)
            cli_print_json(answer);
        return rc;
    }
    bool follows = approval.enabled || wait->given;
    _cleanup_json_ json_t *plans = follows ? NULL : restore_wait_for_move_back_plans(cli, &hosts);
    json_object_set(answer, "plans", plans);
    bool prints_last = follows && cli->format == CLI_JSON; /* with the final progress */
    if (!prints_last)
        say_done(cli, &orders[3], answer);
    if (was_drained && !approval.enabled && cli->format != CLI_JSON) {
        puts("drained VMs migrate back after you approve their plan (see skein plan list); a "
             "VM that the drain has stopped starts only if its fallback was restart");
        JSON_EACH (plan, plans)
            printf("plan %s waits for an approval; try: %s\n", json_string_value(plan),
                   SHELL("skein plan approve %s", json_string_value(plan)));
    }
    fflush(stdout);
    if (returns)
        self_approval_hint(&approval);
    int rc = follows ? restore_follow(&approval, &hosts, wait, answer, err) : 0;
    if (prints_last)
        say_done(cli, &orders[3], answer);
    return rc;
}

static bool has_handed_over(const json_t *progress)
{
    return !progress_has_code(progress, "handover");
}

static bool may_go_down(const json_t *progress)
{
    return has_handed_over(progress) && !progress_has_code(progress, "manager");
}

/* Users power a host off as soon as skein host maintenance returns. */
static int wait_until_ready(struct progress_watch *watch, bool force, struct err *err)
{
    watch->kind = "maintenance";
    watch->is_enough = force ? has_handed_over : may_go_down;
    int rc = progress_watch_wait(watch, (struct wait_loop){.limit = HANDOVER_MS}, err);
    progress_watch_warn(watch);
    if (rc < 0 && watch->progress == NULL && !force)
        return err_wrap(
            err,
            "the maintenance has begun, but it is not known whether the quorum needs the host");
    if (!force && progress_has_code(watch->progress, "manager"))
        return err_set(err, ERR_UNAVAILABLE, "the maintenance has begun, but keep the host on: %s",
                       text_of(watch->progress, "message"));
    if (has_handed_over(watch->progress) && !progress_has_code(watch->progress, "quorum"))
        return 0;
    if (force) {
        fputs("warning: no other host has taken over as the voter, so the cluster has no leader "
              "while this host is off; VMs keep running\n",
              stderr);
        return 0;
    }
    return err_set(err, ERR_UNAVAILABLE,
                   "the maintenance has begun, but the quorum still needs the host; keep it on "
                   "until skein status no longer lists it as a voter, or until all other voters "
                   "are back in service");
}

struct order_args {
    struct sign_args sign;
    struct wait_args wait;
    bool force, no_return, returns;
};

static bool should_all_stay_empty(const struct cli *cli)
{
    _cleanup_json_ json_t *power = fetch_optional(cli, "/v1/power");
    for (int i = 0; i < cli->n_operands; i++) {
        const json_t *host =
            json_find_object_by_string(json_at(power, "hosts"), "host", cli->operands[i]);
        if (!json_path_is_true(host, "should_stay_empty"))
            return false;
    }
    return true;
}

static int give(struct cli *cli, const struct order *order, struct order_args *a, struct err *err)
{
    bool maintenance = strcmp(order->type, "maintenance") == 0,
         restore = strcmp(order->type, "restore") == 0;
    _cleanup_json_ json_t *answer = NULL;
    int rc;
    if ((rc = wait_check(cli, &a->wait)) != 0 || (rc = sign_check(cli, &a->sign)) != 0)
        return rc;
    if (a->no_return && a->returns)
        return cli_usage(cli, "--return and --no-return exclude each other");
    if (restore && !a->no_return && !a->returns && should_all_stay_empty(cli)) {
        fputs("note: the drained VMs stay where they are, because power saving would copy their "
              "disks away again (--return overrides this default)\n",
              stderr);
        a->no_return = true;
    }
    _cleanup_json_ json_t *command =
        host_order(order->type, cli->operands, (size_t)cli->n_operands);
    if (a->no_return && command != NULL)
        json_object_set_new(command, "no_return", json_true());
    _cleanup_json_ json_t *shut_off = NULL;
    _cleanup_(progress_watch_done) struct progress_watch watch = {
        .cli = cli,
        .kind = "drain",
        .hosts = (const char *const *)cli->operands,
        .n_hosts = (size_t)cli->n_operands,
        .to = stderr};
    if (maintenance)
        progress_watch_warn(&watch);
    if (maintenance && check_empty(cli, a->force, &shut_off, err) < 0)
        return cli_failed(err);
    if (a->sign.dry_run)
        shut_off_print(cli_text_stream(cli), shut_off);
    /* With --no-return, --wait still waits for the host and for the VMs that start again. */
    bool has_sequel = restore && !a->sign.dry_run && (!a->no_return || a->wait.given);
    if (has_sequel && command != NULL)
        return restore_and_return(cli, &a->sign, &a->wait, command, a->force, err) < 0
                   ? cli_failed(err)
                   : 0;
    if (host_order_sign(cli, &a->sign, TAKE_PTR(command), a->force, &answer, err) < 0)
        return cli_failed(err);
    if (maintenance && wait_until_ready(&watch, a->force, err) < 0)
        return cli_failed(err);
    if (shut_off != NULL)
        json_object_set(answer, "shut_off", shut_off);
    say_done(cli, order, answer);
    if (strcmp(order->type, "cordon") == 0)
        consequences_print(cli, RESTRICTION_CORDON);
    if (cli->format != CLI_JSON)
        shut_off_print(stdout, shut_off);
    return 0;
}

CLI_COMMAND(
    cmd_cordon, struct order_args, a,
    (.name = "host cordon", .formats = CLI_JSON, .min = 1, .max = HOST_ORDER_MAX),
    "usage: skein host cordon [--key FILE] [--reason TEXT] HOST...\n\n"
    "Stop placing VMs on the hosts. Running VMs stay. The command also stops a drain that is in\n"
    "progress. Requires the operator or admin role.\n\n",
    SIGNING_OPTIONS(a.sign), HELP_ENTRY("-o json", "print the agent's response"),
    EXAMPLES("  skein host cordon --reason \"testing a new kernel\" hv3\n"))
{
    return give(cli, &orders[0], &a, err);
}

CLI_COMMAND(
    cmd_uncordon, struct order_args, a,
    (.name = "host uncordon", .formats = CLI_JSON, .min = 1, .max = HOST_ORDER_MAX),
    "usage: skein host uncordon [--key FILE] [--reason TEXT] HOST...\n\n"
    "Allow VMs on cordoned hosts again. For a host that is draining or in maintenance, use skein\n"
    "restore instead. Requires the operator or admin role.\n\n",
    SIGNING_OPTIONS(a.sign), HELP_ENTRY("-o json", "print the agent's response"),
    EXAMPLES("  skein host uncordon hv3\n"))
{
    return give(cli, &orders[1], &a, err);
}

CLI_COMMAND(
    cmd_maintenance, struct order_args, a,
    (.name = "host maintenance", .formats = CLI_JSON, .min = 1, .max = HOST_ORDER_MAX),
    "usage: skein host maintenance [--key FILE] [--reason TEXT] [--force] HOST...\n\n"
    "Put drained hosts into maintenance mode. They accept no VMs, and no warning is raised if\n"
    "they become unreachable. When the command has succeeded, you can power the hosts off.\n"
    "It is refused if VMs run on a host, if a host does not respond and is not known to be off,\n"
    "if a host serves storage or runs guests outside libvirt, if KubeVirt can still start VMs\n"
    "on a host, or if the quorum needs a host. Requires the operator or admin role.\n\n",
    SIGNING_OPTIONS(a.sign),
    OPTION("--force", a.force, "continue in these cases; running VMs are migrated as in a drain"),
    HELP_ENTRY("-o json", "print the agent's response"),
    EXAMPLES("  skein drain --wait hv3 && skein host maintenance hv3\n"))
{
    return give(cli, &orders[2], &a, err);
}

CLI_COMMAND(
    cmd_restore, struct order_args, a,
    (.name = "restore", .formats = CLI_JSON | CLI_WIDE, .min = 1, .max = HOST_ORDER_MAX),
    "usage: skein restore [--key FILE] [--reason TEXT] [--no-return] [--wait[=SECONDS]] HOST...\n\n"
    "Return hosts to service after a drain or maintenance, and migrate the drained VMs back.\n"
    "Requires the operator or admin role.\n\n" SELF_APPROVAL_HELP,
    SIGNING_OPTIONS(a.sign),
    OPTION_MAYBE("--wait[=SECONDS]", a.wait.given, a.wait.seconds,
                 "wait until the hosts and their VMs are back, at most SECONDS"),
    OPTION("--no-return", a.no_return, "leave the drained VMs on their current hosts"),
    OPTION("--return", a.returns, "also copy local disks back to a host that sleeps at night"),
    OPTION("--force", a.force, "continue even if a rolling update has failed or is running there"),
    HELP_ENTRY("-o json", "print the agent's response"),
    EXAMPLES("  skein restore hv3\n"
             "  skein restore --no-return hv3 hv4\n"))
{
    return give(cli, &orders[3], &a, err);
}
