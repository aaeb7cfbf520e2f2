/* skein fence add and skein fence remove: edit a fencer's device files, on this host or over SSH.
 * Credentials never pass through the cluster. */
#include "agent/ctl/fence/cmd_fence.h"

#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/ssh.h"
#include "agent/ctl/fence/device_store.h"
#include "agent/ctl/show/text.h"
#include "agent/setup/fence_devices.h"
#include "proto/base/fd.h"
#include "proto/base/names.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define PASSWORD_MAX 4096

#define PLACE_OPTIONS(c)                                                                           \
    OPTION("--on FENCER,...", (c).on,                                                              \
           "make the change on these hosts over SSH, each given as\n"                              \
           "[USER@]HOST[:PORT] (default: on this host)"),                                          \
        OPTION_OR("--directory DIR", (c).directory, FENCE_DIRECTORY,                               \
                  "the agent's fence.directory (default: " FENCE_DIRECTORY ")"),                   \
        HELP_ENTRY("-o json", "print the result as JSON")

struct change {
    const char *host, *name, *directory, *on;
    struct fence_device *device; /* NULL: a removal */
    bool no_check;
};

/* ---- on this host ---- */

static int query_status(const struct fence_device *device, bool *ret_on, struct err *err)
{
    struct run run;
    if (device_query_start(device, &run, err) < 0)
        return -(int)err->code;
    int rc = device_query_end(device, &run, ret_on, err);
    bool is_refused = rc == -ERR_UNAUTHENTICATED && fence_device_uses_ipmi(device);
    if (rc != -ERR_IO && !is_refused)
        return rc;
    _cleanup_(freep) char *cause = xstrdup(is_refused ? "the login was refused" : err->msg);
    return err_set(err, ERR_UNAVAILABLE,
                   "%s; check the address, user name, password and options, or add --no-check",
                   cause);
}

static int put_device(struct fence_devices *devices, const struct fence_device *device,
                      struct err *err)
{
    struct fence_device *copy;
    int rc = fence_devices_put(devices, device->name, &copy, err);
    if (rc == 0)
        rc = fence_device_set(copy, "agent", device->agent, err);
    for (size_t i = 0; rc == 0 && i < device->n_options; i++)
        rc = fence_device_set(copy, device->options[i].key, device->options[i].value, err);
    return rc;
}

/* file: an entry of the directory. The fencer itself reports a file that cannot be read. */
static int check_other_host(const struct change *c, const char *file, struct err *err)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    _cleanup_(freep) char *host = xstrdup(file), *path = xasprintf("%s/%s", c->directory, file);
    char *suffix = strrchr(host, '.');
    struct err ignored;
    if (suffix == NULL || strcmp(suffix, FENCE_FILE_SUFFIX) != 0)
        return 0;
    *suffix = '\0';
    if (!fence_name_is_valid(host) || strcmp(host, c->host) == 0 ||
        device_store_load(path, &devices, &ignored) < 0)
        return 0;
    for (size_t i = 0; i < devices.n; i++)
        if (fence_device_same_target(&devices.items[i], c->device))
            return err_set(err, ERR_CONFLICT,
                           "device %s of %s already uses this address, and one device cannot power "
                           "off two hosts; correct the address, or first run: %s",
                           devices.items[i].name, host,
                           SHELL("skein fence remove %s %s", host, devices.items[i].name));
    return 0;
}

static int check_address_is_unused(const struct change *c, struct err *err)
{
    FOR_EACH_DIR_ENTRY (entry, dir, c->directory)
        if (check_other_host(c, entry->d_name, err) < 0)
            return -(int)err->code;
    return 0;
}

/* *ret_power: "on", "off", or NULL if the device was not queried. */
static int change_here(const struct change *c, const char **ret_power, struct err *err)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    _cleanup_(freep) char *path = xasprintf("%s/%s" FENCE_FILE_SUFFIX, c->directory, c->host);
    bool on = false;
    if (geteuid() != 0 && strcmp(c->directory, FENCE_DIRECTORY) == 0)
        return err_set(err, ERR_DENIED, "only root can change %s; use sudo, or --on", c->directory);
    if (c->device == NULL && c->name == NULL)
        return file_exists(path) ? device_store_save(c->directory, path, &devices, err)
                                 : err_set(err, ERR_NOT_FOUND, "%s has no fence devices", c->host);
    if (device_store_load(path, &devices, err) < 0)
        return -(int)err->code;
    if (c->device == NULL && !fence_devices_remove(&devices, c->name))
        return err_set(err, ERR_NOT_FOUND, "%s has no fence device %s; try: skein fence list",
                       c->host, c->name);
    if (c->device != NULL &&
        (check_address_is_unused(c, err) < 0 || put_device(&devices, c->device, err) < 0))
        return -(int)err->code;
    if (c->device != NULL && !c->no_check) {
        if (query_status(c->device, &on, err) < 0)
            return -(int)err->code;
        *ret_power = on ? "on" : "off";
    }
    return device_store_save(c->directory, path, &devices, err);
}

/* ---- over SSH ---- */

/* The options travel on standard input. */
static char *remote_command(const struct change *c)
{
    struct buf command = {0};
    shell_append_quoted_printf(&command, "skein fence %s -o json --directory",
                               c->device != NULL ? "add" : "remove");
    shell_append_quoted_printf(&command, " %s", c->directory);
    if (c->device != NULL) {
        buf_addf(&command, "%s --options-file - --name", c->no_check ? " --no-check" : "");
        shell_append_quoted_printf(&command, " %s", c->name);
    }
    shell_append_quoted_printf(&command, " %s", c->host);
    if (c->device != NULL || c->name != NULL)
        shell_append_quoted_printf(&command, " %s", c->device != NULL ? c->device->agent : c->name);
    return buf_take(&command);
}

static json_t *result_of(const char *fencer, const char *power, const char *error)
{
    _cleanup_(freep) char *label = error != NULL ? text_label(error, ERR_MSG_MAX) : NULL;
    return json_pack("{s:s?, s:s?, s:s?}", "fencer", fencer, "power", power, "error", label);
}

static json_t *remote_result(struct ssh_task *task)
{
    _cleanup_json_ json_t *answer = task->out != NULL ? json_loads(task->out, 0, NULL) : NULL;
    const json_t *result = json_array_get(json_at(answer, "fencers"), 0);
    const char *error = text_at(result, "error");
    if (error == NULL && task->status != 0)
        error = ssh_complaint(task);
    return result_of(task->host->name, text_at(result, "power"), error);
}

static int change_remotely(const struct change *c, json_t *results, struct err *err)
{
    _cleanup_(inventory_done) struct inventory fencers = {0};
    _cleanup_(ssh_close) struct ssh ssh = {0};
    _cleanup_(buf_done) struct buf input = {0};
    _cleanup_(freep) char *command = remote_command(c);
    _cleanup_json_ json_t *names = host_list_parse(c->on);
    JSON_EACH (name, names)
        if (inventory_add(&fencers, json_string_value(name), err) < 0)
            return err_wrap(err, "--on");
    if (fencers.n == 0)
        return err_set(err, ERR_INVALID, "--on names no host");
    if (ssh_open(&ssh, err) < 0)
        return -(int)err->code;
    for (size_t i = 0; c->device != NULL && i < c->device->n_options; i++)
        buf_addf(&input, "%s=\"%s\"\n", c->device->options[i].key, c->device->options[i].value);
    _cleanup_(freep) struct ssh_task *tasks = xcalloc(fencers.n, sizeof *tasks);
    for (size_t i = 0; i < fencers.n; i++)
        tasks[i] =
            (struct ssh_task){.host = &fencers.hosts[i], .input = input.data, .len = input.len};
    ssh_all(&ssh, command, tasks, fencers.n);
    for (size_t i = 0; i < fencers.n; i++) {
        json_array_append_new(results, remote_result(&tasks[i]));
        ssh_task_done(&tasks[i]);
    }
    return 0;
}

/* ---- both commands ---- */

static void print_result(const struct change *c, const json_t *result)
{
    const char *fencer = text_at(result, "fencer"), *power = text_at(result, "power");
    const char *on = fencer != NULL ? " on " : "";
    if (text_at(result, "error") != NULL) {
        fprintf(stderr, "error%s%s: %s\n", on, text_of(result, "fencer"), text_at(result, "error"));
        return;
    }
    printf("%s fence device%s%s of %s%s%s.", c->device != NULL ? "Saved" : "Removed",
           c->name != NULL ? " " : "s", or_empty(c->name), c->host, on, text_of(result, "fencer"));
    if (power != NULL)
        printf(" The device reports that the power is %s.",
               strcmp(power, "on") == 0 ? "on" : "off");
    printf("\n");
}

/* A device may be added before its host joins, or while the agent is stopped, so these are only
 * warnings. */
static void warn_of_unusable_device(const struct cli *cli, const char *host)
{
    _cleanup_json_ json_t *status = NULL, *answer = NULL;
    struct err err;
    if (cli_call(cli, "/v1/status", NULL, &status, &err) < 0 ||
        cli_call(cli, "/v1/hosts", NULL, &answer, &err) < 0)
        return;
    if (json_path_equals(status, "host", host))
        fprintf(stderr, "warning: %s never fences itself; add the device on two other fencers\n",
                host);
    if (json_find_object_by_string(json_object_get(answer, "hosts"), "name", host) != NULL)
        return;
    fprintf(stderr, "warning: the cluster has no host %s; if the name is wrong, run: %s\n", host,
            SHELL("skein fence remove %s", host));
}

static int make_change(const struct cli *cli, const struct change *c)
{
    _cleanup_json_ json_t *results = json_array();
    const char *power = NULL;
    struct err err = {0};
    bool failed = false;
    if (c->device != NULL && !c->no_check && cli->format != CLI_JSON && isatty(STDERR_FILENO))
        fprintf(stderr, "Querying the device, which can take up to 30 s...\n");
    if (c->on == NULL) {
        int rc = change_here(c, &power, &err);
        json_array_append_new(results, result_of(NULL, power, rc < 0 ? err.msg : NULL));
    } else if (change_remotely(c, results, &err) < 0) {
        return cli_failed(&err);
    }
    JSON_EACH (result, results) {
        failed = failed || text_at(result, "error") != NULL;
        if (cli->format != CLI_JSON)
            print_result(c, result);
    }
    if (cli->format == CLI_JSON) {
        _cleanup_json_ json_t *doc =
            json_pack("{s:s, s:s?, s:O}", "host", c->host, "name", c->name, "fencers", results);
        cli_print_json(doc);
    } else if (c->device != NULL && !failed) {
        printf("Skein uses a new device only after a drill: %s\n",
               SHELL("skein fence drill %s", c->host));
        if (c->on == NULL)
            warn_of_unusable_device(cli, c->host);
    }
    return failed ? 1 : 0;
}

static int check_names(const struct cli *cli, const struct change *c)
{
    if (!fence_name_is_valid(c->host))
        return cli_usage(cli, "the first argument must be a host's name, as in skein host list");
    if (c->name != NULL && !fence_section_name_is_valid(c->name))
        return cli_usage(cli, FENCE_NAME_RULE);
    return 0;
}

CLI_COMMAND(
    cmd_fence_remove, struct change, c,
    (.name = "fence remove", .formats = CLI_JSON, .min = 1, .max = 2, .column = 26),
    "usage: skein fence remove [--on FENCER,...] HOST [NAME]\n\n"
    "Remove a fence device of HOST, a part such as pdu/a, or all of its devices. After the last\n"
    "fencer has removed a device, the device needs a new drill to be used again. Requires "
    "root.\n\n",
    PLACE_OPTIONS(c), EXAMPLES("  skein fence remove --on hv1,hv2 hv3 pdu\n"))
{
    int rc;
    c.host = cli->operands[0];
    c.name = cli->n_operands > 1 ? cli->operands[1] : NULL;
    return (rc = check_names(cli, &c)) != 0 ? rc : make_change(cli, &c);
}

static int set_argument(struct fence_device *device, const char *argument, struct err *err)
{
    _cleanup_(freep) char *key = xstrdup(argument);
    char *value = strchr(key, '=');
    if (value == NULL)
        return err_set(err, ERR_INVALID, "expected OPTION=VALUE, such as ip=192.0.2.13");
    *value++ = '\0';
    if (fence_option_is_secret(key))
        return err_set(err, ERR_INVALID,
                       "other users can read a command line, so pass %s with --password-file or "
                       "--options-file",
                       key);
    return fence_device_set(device, key, value, err);
}

static int read_password(struct fence_device *device, const char *file, bool may_prompt,
                         struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    if (file != NULL) {
        if (file_read_text(file, PASSWORD_MAX, &text, NULL, err) < 0)
            return -(int)err->code;
        text[strcspn(text, "\r\n")] = '\0';
        return fence_device_set(device, "password", text, err);
    }
    for (size_t i = 0; i < device->n_options; i++)
        may_prompt = may_prompt && strstr(device->options[i].key, "passw") == NULL;
    const char *typed = may_prompt ? getpass("Password of the device (empty for none): ") : NULL;
    return is_nonempty(typed) ? fence_device_set(device, "password", typed, err) : 0;
}

/* Fills devices with the one device that the arguments describe. */
static int read_device(const struct cli *cli, const char *name, const char *options_file,
                       const char *password_file, struct fence_devices *devices, struct err *err)
{
    _cleanup_(freep) char *options = NULL;
    if (strpbrk(cli->operands[1], "=\n") != NULL)
        return err_set(err, ERR_INVALID, "expected an agent such as fence_ipmilan after the host");
    if (options_file != NULL &&
        file_read_text(options_file, FENCE_FILE_MAX, &options, NULL, err) < 0)
        return -(int)err->code;
    _cleanup_(freep) char *text =
        xasprintf("[%s]\n%s\nagent=%s\n", name, or_empty(options), cli->operands[1]);
    if (fence_devices_parse(text, devices, err) < 0) {
        const char *colon = strstr(err->msg, ": "); /* the line number is not the user's */
        _cleanup_(freep) char *cause = xstrdup(colon != NULL ? colon + 2 : err->msg);
        return err_set(err, ERR_INVALID, "%s", cause);
    }
    if (devices->n != 1)
        return err_set(err, ERR_INVALID, "--options-file must contain only OPTION=VALUE lines");
    for (int i = 2; i < cli->n_operands; i++)
        if (set_argument(&devices->items[0], cli->operands[i], err) < 0)
            return -(int)err->code;
    return read_password(&devices->items[0], password_file,
                         options_file == NULL && isatty(STDIN_FILENO), err);
}

static const char *default_name(const char *agent)
{
    const char *slash = strrchr(agent, '/'), *name = slash != NULL ? slash + 1 : agent;
    if (starts_with(name, "fence_"))
        name += strlen("fence_");
    return fence_name_is_valid(name) ? name : "device";
}

struct add_args {
    struct change c;
    const char *options_file, *password_file;
};

CLI_COMMAND(
    cmd_fence_add, struct add_args, a,
    (.name = "fence add", .formats = CLI_JSON, .min = 2, .max = 2 + FENCE_OPTIONS_MAX,
     .column = 26),
    "usage: skein fence add [--name NAME] [--password-file FILE] [--on FENCER,...]\n"
    "                       HOST AGENT OPTION=VALUE...\n\n"
    "Add a device that can power off HOST, such as its BMC or a PDU outlet. A device with the\n"
    "same name is replaced. Skein tries a host's devices in the order in which you add them.\n\n"
    "If HOST has power supplies on several PDUs, add each PDU as a part of one device, with\n"
    "names such as pdu/a and pdu/b. The device is off only if all of its parts are off.\n\n"
    "AGENT is a program from the package fence-agents, and its manual page lists the options\n"
    "under STDIN PARAMETERS. The command queries the power status once, and saves the device\n"
    "only if that works. Add every device on at least two fencers, which are the voters by\n"
    "default, and then run skein fence drill. Requires root.\n\n",
    OPTION("--name NAME", a.c.name, "the device's name (default: the agent's name without fence_)"),
    OPTION("--password-file FILE", a.password_file,
           "read the password from FILE, or with - from standard input\n"
           "(default: prompt on a terminal)"),
    OPTION("--options-file FILE", a.options_file,
           "read more OPTION=VALUE lines from FILE, such as other secrets"),
    OPTION("--no-check", a.c.no_check, "save the device without querying it"), PLACE_OPTIONS(a.c),
    EXAMPLES(
        "  skein fence add --on hv1,hv2 hv3 fence_ipmilan ip=192.0.2.13 username=fencer lanplus=1\n"
        "  skein fence add --name pdu/a hv3 fence_apc ip=192.0.2.50 plug=7 username=apc ssh=1\n"
        "  skein fence add --name pdu/b hv3 fence_apc ip=192.0.2.51 plug=7 username=apc ssh=1\n"))
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    int rc;
    a.c.host = cli->operands[0];
    if (a.c.name == NULL)
        a.c.name = default_name(cli->operands[1]);
    if ((rc = check_names(cli, &a.c)) != 0)
        return rc;
    if (read_device(cli, a.c.name, a.options_file, a.password_file, &devices, err) < 0)
        return cli_failed(err);
    a.c.device = &devices.items[0];
    return make_change(cli, &a.c);
}
