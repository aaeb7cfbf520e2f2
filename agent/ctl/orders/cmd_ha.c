/* skein ha: enable high availability, confirm that a host is off, and deal with VMs that are down.
 */
#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/output.h"
#include "agent/ctl/common/vm_find.h"
#include "agent/ctl/orders/cmd_cluster.h"
#include "agent/ctl/orders/force.h"
#include "agent/ctl/orders/ha.h"
#include "agent/ctl/show/text.h"
#include "planner/core/model/ha_options.h"
#include "planner/core/model/tag_list.h"
#include "proto/base/console_password.h"
#include "proto/base/names.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

#define CONFIRM_MARGIN_S (25 * 3600)
#define VMS_PER_COMMAND 200 /* as the voters accept them */
#define FENCE_TIMEOUT_MAX_S 3600
#define FENCES_PER_HOUR_MAX 100

/* ---- signing ---- */

/* Takes command. Returns the exit status. */
static int submit(const struct cli *cli, const struct sign_args *sign, json_t *command,
                  const char *done)
{
    _cleanup_json_ json_t *answer = NULL;
    struct err err = {0};
    if (sign_command(cli, sign, command, "/v1/ha", &answer, &err) < 0)
        return cli_failed(&err);
    return cli_print_result(cli, answer, "%s\n", done);
}

/* Fetches the state of one host, which must be in the inventory. */
static int fetch_host(const struct cli *cli, const char *host, json_t **ret, struct err *err)
{
    if (ha_fetch(cli, host, ret, err) < 0)
        return -(int)err->code;
    if (json_array_size(json_object_get(*ret, "hosts")) == 0)
        return err_set(err, ERR_NOT_FOUND,
                       "the inventory lists no VMs on host \"%.64s\"; try: skein ha status", host);
    text_tidy_json(ret);
    return 0;
}

/* ---- enable, disable ---- */

struct enable_args {
    struct sign_args sign;
    const char *tags[CLI_MANY_MAX + 1], *fencers, *timeout, *per_hour;
    bool power_on;
};

static CLI_COMMAND(
    cmd_enable, struct enable_args, a, (.name = "ha enable", .formats = CLI_JSON),
    "usage: skein ha enable [--tag KEY[=VALUE]]... [--fencers HOST,...] [--fence-timeout TIME]\n"
    "                       [--fences-per-hour N] [--power-on]\n\n"
    "Restart the VMs of a failed host on other hosts. A VM is restarted only after there is proof\n"
    "that its host is off: from a fence device, a storage lease, the host itself after a reboot,\n"
    "or you (skein ha confirm). Skein also restarts crashed VMs, and migrates running VMs if a\n"
    "restart needs their capacity. Each agent installs a libvirt hook, the start gate, which\n"
    "lets a protected VM start only while a quorum of voters is reachable.\n\n"
    "Requires the admin role and three voters. The setting lasts until you disable it. An admin\n"
    "who removes your key takes it over. A repeated command keeps the fencing limits and "
    "fencers.\n\n",
    OPTION("--tag KEY[=VALUE]", a.tags,
           "protect only the VMs with one of these tags (default: all VMs)"),
    OPTION("--fencers HOST,...", a.fencers,
           "the hosts that may use fence devices (default: the voters)"),
    OPTION("--fence-timeout TIME", a.timeout,
           "how long a running host must be unreachable before it is powered\n"
           "off (default: 2m)"),
    OPTION("--fences-per-hour N", a.per_hour,
           "how many running hosts may be powered off per hour (default: 1)"),
    OPTION("--power-on", a.power_on,
           "always power a fenced host on again (default: only for VMs that\n"
           "cannot restart elsewhere)"),
    SIGNING_OPTIONS(a.sign),
    EXAMPLES("  skein ha enable\n"
             "  skein ha enable --tag tier=gold --tag critical --yes\n"))
{
    int64_t per_hour = 0;
    int seconds = 0, rc;
    _cleanup_json_ json_t *ha = NULL;
    _cleanup_json_ json_t *command =
        json_pack("{s:s, s:b, s:[], s:[], s:b}", "type", "ha-enable", "until_revoked", true, "tags",
                  "fencers", "power_on", a.power_on);
    for (size_t i = 0; a.tags[i] != NULL; i++)
        if (tag_list_parse(a.tags[i], json_object_get(command, "tags"), err) < 0)
            return cli_usage(cli, "--tag: %s", err->msg);
    json_object_set_new(command, "fencers", host_list_parse(a.fencers));
    if (cli_quantity(cli, "--fence-timeout", a.timeout, UNIT_SECONDS, FENCE_TIMEOUT_MAX_S,
                     &seconds) != 0)
        return 2;
    if (a.timeout != NULL)
        json_object_set_new(command, "fence_timeout_s", json_integer(seconds));
    if (a.per_hour != NULL && !quantity_parse_count(a.per_hour, 0, FENCES_PER_HOUR_MAX, &per_hour))
        return cli_usage(cli, "--fences-per-hour: expected a number from 0 to %d",
                         FENCES_PER_HOUR_MAX);
    if (a.per_hour != NULL)
        json_object_set_new(command, "fences_per_hour", json_integer(per_hour));
    if ((rc = sign_check(cli, &a.sign)) != 0)
        return rc;
    if (ha_fetch(cli, "-", &ha, err) < 0) /* no host has this name, so no VMs are listed */
        return cli_failed(err);
    text_tidy_json(&ha);
    if (a.fencers == NULL && json_at(ha, "consent.fencers") != NULL)
        json_object_set(command, "fencers", json_at(ha, "consent.fencers"));
    _cleanup_json_ json_t *limits =
        json_pack("{s:O*, s:O*}", "fence_timeout_s", json_at(ha, "consent.fence_timeout_s"),
                  "fences_per_hour", json_at(ha, "consent.fences_per_hour"));
    json_object_update_missing(command, limits);
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *answer = NULL;
    if (sign_open(cli, &a.sign, &signer, err) < 0)
        return cli_failed(err);
    if ((rc = command_preview(cli, signer, command, err)) < 0)
        return cli_failed(err);
    if (rc == 0) {
        answer = command_unchanged_response(signer, command);
        return cli_print_result(cli, answer,
                                "High availability is enabled, and its options are unchanged.\n");
    }
    if (json_is_true(json_object_get(ha, "enabled"))) {
        _cleanup_(freep) char *previous = ha_options_text(json_at(ha, "consent"));
        fprintf(stderr, "note: the options until now: %s\n", previous);
    }
    if ((rc = command_confirm(cli, &a.sign, command, "Enable high availability?")) != 0)
        return rc;
    _cleanup_(freep) char *done = xasprintf(
        "High availability is enabled for %s. To see which VMs are protected, run: skein ha status",
        a.tags[0] != NULL ? "the VMs with the selected tags" : "all VMs");
    if (sign_post(cli, signer, TAKE_PTR(command), "/v1/ha", &answer, err) < 0)
        return cli_failed(err);
    return cli_print_result(cli, answer, "%s\n", done);
}

static CLI_COMMAND(
    cmd_disable, struct sign_args, sign, (.name = "ha disable", .formats = CLI_JSON),
    "usage: skein ha disable\n\n"
    "Stop restarting VMs, and remove the start gate from all hosts. Running VMs are not affected,\n"
    "and the cluster keeps its inventory of VMs. Requires the admin role.\n\n"
    "Protected VMs that are down stay down, unless skein cluster start is still starting\n"
    "them. The command names these VMs first. Start each of them with skein vm start.\n\n",
    SIGNED_BY(sign), EXAMPLES("  skein ha disable --reason \"moving to another data centre\"\n"))
{
    return submit(cli, &sign, json_pack("{s:s}", "type", "ha-disable"),
                  "High availability is disabled.");
}

/* ---- confirm, forget ---- */

static int check_confirmable(const json_t *ha, const json_t *h, struct err *err)
{
    const char *host = text_or(h, "host", "?");
    if (!json_is_true(json_object_get(ha, "enabled")))
        return err_set(err, ERR_CONFLICT,
                       "high availability is disabled, so Skein restarts no VMs; to define a VM "
                       "on another host yourself, see skein ha definition --help");
    if (json_is_true(json_object_get(h, "reachable")))
        return err_set(err, ERR_CONFLICT,
                       "host %s is not lost: its agent is reachable; a failure is detected within "
                       "about 5 s",
                       host);
    if (!json_is_integer(json_object_get(h, "loss")))
        return err_set(err, ERR_CONFLICT,
                       "host %s has no open loss: it was running no VMs, or the leader has not "
                       "recorded the loss yet; try: skein ha status",
                       host);
    return 0;
}

struct confirm_args {
    struct sign_args sign;
    bool force;
};

static CLI_COMMAND(
    cmd_confirm, struct confirm_args, a,
    (.name = "ha confirm", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein ha confirm [--force] HOST\n\n"
    "Confirm that a lost host is powered off, so that Skein restarts its protected VMs on other\n"
    "hosts. Check the host's power first. If the host is still running, its VMs then run twice\n"
    "and can corrupt their disks. The signature names this one loss, and is valid for 25 hours\n"
    "before and after now, in case clocks are wrong. Requires the operator or admin role.\n\n"
    "If the host's BMC is stored and reports that the power is on, the command fails.\n\n",
    SIGNED_BY(a.sign),
    OPTION("--force", a.force, "confirm even if the BMC reports that the power is on"),
    EXAMPLES("  skein ha confirm --reason \"power supply failed\" hv2\n"))
{
    _cleanup_json_ json_t *ha = NULL;
    int rc;
    const char *host = cli->operands[0];
    if (fetch_host(cli, host, &ha, err) < 0)
        return cli_failed(err);
    const json_t *h = json_array_get(json_object_get(ha, "hosts"), 0);
    if (check_confirmable(ha, h, err) < 0)
        return cli_failed(err);
    _cleanup_json_ json_t *answer = NULL;
    _cleanup_json_ json_t *command = json_pack("{s:s, s:s, s:O}", "type", "ha-confirm", "host",
                                               host, "loss", json_at(h, "loss"));
    _cleanup_(freep) char *since = ha_lost_since_text(h);
    _cleanup_(freep) char *question =
        xasprintf("Host %s has been unreachable since %s%s.\n"
                  "If %s is still running, its VMs will run twice and can corrupt their disks.\n"
                  "Is %s powered off?",
                  host, since,
                  json_is_true(json_object_get(h, "agent_stopped"))
                      ? ", when its agent was stopped. The host itself may still be running"
                      : "",
                  host, host);
    if ((rc = command_confirm(cli, &a.sign, command, question)) != 0)
        return rc;
    _cleanup_(freep) char *done = xasprintf(
        "Host %s is confirmed to be off. To follow the restarts, run: skein ha status", host);
    a.sign.backdate = a.sign.lifetime_default = CONFIRM_MARGIN_S;
    _cleanup_(freep) char *path = force_prepare(cli, "/v1/ha", command, a.force);
    if (sign_command(cli, &a.sign, TAKE_PTR(command), path, &answer, err) < 0)
        return cli_failed(err);
    return cli_print_result(cli, answer, "%s\n", done);
}

static CLI_COMMAND(
    cmd_forget, struct sign_args, sign,
    (.name = "ha forget", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein ha forget HOST\n\n"
    "Delete the VMs of a host that will not return from the inventory, with their stored\n"
    "definitions. No disk is deleted. Requires the operator or admin role.\n\n",
    SIGNED_BY(sign), EXAMPLES("  skein ha forget --reason \"scrapped\" hv2\n"))
{
    _cleanup_json_ json_t *command =
        json_pack("{s:s, s:s}", "type", "ha-acknowledge", "host", cli->operands[0]);
    int rc = command_confirm(cli, &sign, command,
                             "The stored definitions may be the last copies; skein ha definition "
                             "prints them.\nDelete them?");
    if (rc != 0)
        return rc;
    return submit(cli, &sign, TAKE_PTR(command), "The host's VMs were deleted from the inventory.");
}

/* ---- restart, acknowledge ---- */

static bool is_affected(const json_t *vm, bool restart)
{
    const char *state = text_or(vm, "availability", "");
    if (restart)
        return strcmp(state, "down") == 0 && json_is_true(json_object_get(vm, "protected"));
    return strcmp(state, "down") == 0 || strcmp(state, "unknown") == 0;
}

static int select_vms(const struct cli *cli, const char *host, bool restart, json_t *uuids,
                      struct err *err)
{
    _cleanup_json_ json_t *ha = NULL;
    const json_t *vm;
    if ((host != NULL ? fetch_host(cli, host, &ha, err) : ha_fetch(cli, NULL, &ha, err)) < 0)
        return -(int)err->code;
    const json_t *vms = json_object_get(ha, "vms");
    for (int k = 0; k < cli->n_operands; k++) {
        if (vm_find(vms, cli->operands[k], &vm, err) < 0)
            return -(int)err->code;
        if (strcmp(text_or(vm, "availability", ""), "running") == 0)
            return err_set(err, ERR_CONFLICT, "VM %.64s is running on %s", cli->operands[k],
                           text_or(vm, "host", "?"));
        if (strcmp(text_or(vm, "availability", ""), "io-error") == 0)
            return err_set(
                err, ERR_CONFLICT,
                "VM %.64s is paused by an I/O error; repair its storage, then run on %s: %s",
                cli->operands[k], text_or(vm, "host", "?"),
                SHELL("virsh resume %s", text_of(vm, "name")));
        json_array_append(uuids, json_object_get(vm, "uuid"));
    }
    JSON_EACH (item, host != NULL ? vms : NULL)
        if (is_affected(item, restart) && json_array_size(uuids) < VMS_PER_COMMAND)
            json_array_append(uuids, json_object_get(item, "uuid"));
    if (json_array_size(uuids) == 0)
        return err_set(err, ERR_NOT_FOUND, "no %sVM of host %s is down; try: skein ha status",
                       restart ? "protected " : "", host);
    return 0;
}

struct vms_args {
    struct sign_args sign;
    const char *host;
    bool force;
};

static int sign_for_vms(struct cli *cli, struct vms_args *a, bool restart, struct err *err)
{
    const char *host = a->host;
    _cleanup_json_ json_t *uuids = json_array();
    if ((host == NULL) == (cli->n_operands == 0))
        return cli_usage(cli, "name either VMs or a host (--host)");
    int rc = sign_check(cli, &a->sign);
    if (rc != 0)
        return rc;
    if (select_vms(cli, host, restart, uuids, err) < 0)
        return cli_failed(err);
    size_t n = json_array_size(uuids);
    _cleanup_(freep) char *done = xasprintf(
        "%zu VM%s %s.%s", n, n == 1 ? "" : "s", restart ? "will be started" : "recorded as stopped",
        host != NULL && n == VMS_PER_COMMAND ? " Repeat the command for the rest." : "");
    return submit(cli, &a->sign,
                  json_pack("{s:s, s:O, s:o*}", "type", restart ? "ha-restart" : "ha-acknowledge",
                            "uuids", uuids, "force", a->force ? json_true() : NULL),
                  done);
}

static CLI_COMMAND(
    cmd_restart, struct vms_args, a,
    (.name = "ha restart", .formats = CLI_JSON, .max = VMS_PER_COMMAND),
    "usage: skein ha restart VM...\n"
    "       skein ha restart --host HOST\n\n"
    "Start protected VMs that Skein does not restart automatically: a VM that has panicked,\n"
    "a VM that has crashed or was interrupted repeatedly, or a VM that was shut off when its host\n"
    "failed. Skein chooses the host. Requires the operator or admin role.\n\n"
    "A VM that starts on another host loses the memory that virsh managedsave has saved on the\n"
    "failed host. To keep that memory, wait for the host to return.\n\n",
    OPTION("--host HOST", a.host, "all VMs of this host that are down"), SIGNING_OPTIONS(a.sign),
    EXAMPLES("  skein ha restart db1\n"))
{
    return sign_for_vms(cli, &a, true, err);
}

static CLI_COMMAND(
    cmd_acknowledge, struct vms_args, a,
    (.name = "ha acknowledge", .formats = CLI_JSON, .max = VMS_PER_COMMAND),
    "usage: skein ha acknowledge VM...\n"
    "       skein ha acknowledge --host HOST\n\n"
    "Accept that VMs are down. The VMs are recorded as stopped, so Skein neither reports nor\n"
    "restarts them. Their definitions stay in the inventory. This also works without high\n"
    "availability. Requires the operator or admin role.\n\n",
    OPTION("--force", a.force, "delete the definitions of VMs that their host no longer has"),
    OPTION("--host HOST", a.host,
           "all VMs of this host that are down or in an unknown state;\n"
           "protected VMs first need proof that the host is off"),
    SIGNING_OPTIONS(a.sign),
    EXAMPLES("  skein ha acknowledge test1 test2\n"
             "  skein ha acknowledge --host hv2\n"))
{
    return sign_for_vms(cli, &a, false, err);
}

/* ---- definition ---- */

static CLI_PLAIN_COMMAND(
    cmd_definition, (.name = "ha definition", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein ha definition [-o json] VM\n\n"
    "Print the libvirt XML of a VM, as its host last reported it to the voters. This also works\n"
    "while the host is down and without high availability. A console that had a password gets a\n"
    "random one. Before you start the VM on another host, make sure that its old host is off.\n",
    EXAMPLES("  skein ha definition db1 > db1.xml\n"))
{
    _cleanup_json_ json_t *ha = NULL, *doc = NULL;
    const json_t *vm;
    if (ha_fetch(cli, NULL, &ha, err) < 0 ||
        vm_find(json_object_get(ha, "vms"), cli->operands[0], &vm, err) < 0 ||
        cli_http_get_json(cli, &doc, err, "/v1/vms/%s/definition", text_or(vm, "uuid", "?")) < 0)
        return cli_failed(err);
    if (json_path_is_true(doc, "had_console_password")) {
        _cleanup_(freep) char *closed = console_password_add(text_of(doc, "xml"));
        REQUIRE(closed != NULL); /* getrandom() does not fail for a few bytes */
        json_object_set_new(doc, "xml", json_string(closed));
        output_make_private();
    }
    if (cli->format == CLI_JSON) {
        cli_print_json(doc);
        return 0;
    }
    for (const char *c = text_or(doc, "xml", ""); *c != '\0'; c++)
        if ((unsigned char)*c >= ' ' || *c == '\n' || *c == '\t') /* XML allows no others */
            putchar(*c);
    putchar('\n');
    return 0;
}

int cmd_ha(int argc, char **argv)
{
    static const struct command commands[] = {
        {"status", "Show which VMs are protected, and which hosts are lost", cmd_ha_status},
        {"enable", "Restart the VMs of failed hosts automatically", cmd_enable},
        {"disable", "Stop restarting VMs", cmd_disable},
        {"confirm", "Confirm that a lost host is powered off", cmd_confirm},
        {"restart", "Start protected VMs that wait for an operator", cmd_restart},
        {"acknowledge", "Accept that VMs are down", cmd_acknowledge},
        {"definition", "Print the stored libvirt XML of a VM", cmd_definition},
        {"forget", "Delete the VMs of a scrapped host from the inventory", cmd_forget},
    };
    return commands_run("skein ha", commands, ARRAY_SIZE(commands), "\n" START_ORDER_HELP, argc,
                        argv);
}
