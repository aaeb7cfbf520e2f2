/* skein vm holds and skein vm release: list and end the holds and cooldowns of VMs. */
#include "agent/ctl/orders/vm_holds.h"

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/listing.h"
#include "agent/ctl/common/vm_find.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

#define RELEASE_MAX_S (365 * 86400)

static const struct table_column columns[] = {
    {"VM", .path = "vm", .absent = "?"},
    {"SOURCE", .path = "source", .absent = "?"},
    {"BY", .path = "person"},
    {"UNTIL", .path = "until"},
    {"REASON", .path = "reason", .absent = "", .wrap = true},
};

static const struct table_column host_columns[] = {
    {"HOST", .path = "host", .absent = "?"},
    {"SOURCE", .path = "source", .absent = "?"},
    {"UNTIL", .path = "until"},
    {"REASON", .path = "reason", .absent = "", .wrap = true},
};

json_t *vm_holds_filter_by_uuid(const json_t *response, const char *uuid)
{
    json_t *rows = json_array();
    JSON_EACH (row, json_at(response, "all"))
        if (strcmp(text_of(row, "uuid"), uuid) == 0)
            json_array_append(rows, row);
    return rows;
}

void vm_holds_print(const json_t *rows)
{
    table_print_all(stdout, columns, ARRAY_SIZE(columns), rows, false);
}

static void print_footer(const json_t *response)
{
    if (json_array_size(json_at(response, "all")) == 0)
        puts("no VM is held");
    if (json_array_size(json_at(response, "hosts")) == 0)
        return;
    putchar('\n');
    table_print_all(stdout, host_columns, ARRAY_SIZE(host_columns), json_at(response, "hosts"),
                    false);
}

CLI_PLAIN_COMMAND(
    cmd_vm_holds, (.name = "vm holds", .formats = CLI_JSON | CLI_NAME),
    "usage: skein vm holds [-o table|name|json]\n\n"
    "List every hold and cooldown. skein vm release ends them. SOURCE is one of:\n"
    "  user       A user has run skein vm hold\n"
    "  migration  A user has migrated the VM within the last hour, with Skein or virsh\n"
    "  metadata   The VM's libvirt metadata has hold_until\n"
    "  cooldown   A policy waits after the VM's last migration; the longest wait is shown\n"
    "  failure    Policies wait after a failed migration\n"
    "  backup     A backup or a local hold on the VM's host, which no plan overrides\n\n"
    "A second table lists what keeps a host awake or in standby:\n"
    "  wake-up    The host has woken within limits.min_up_s\n"
    "  work       A plan, a placement or a rolling update needs the host\n"
    "  user       The host has the tag standby=never or standby=keep\n"
    "  failure    Policies wait after a failed standby or wake-up\n"
    "  budget     Power saving would exceed power.write_budget_gib\n",
    EXAMPLES("  skein vm holds\n"))
{
    return listing_print_all(
        cli, &(struct listing){"/v1/holds", "all", columns, ARRAY_SIZE(columns), print_footer});
}

/* Builds the "release-all" command, which lasts until the longest cooldown would have ended. */
static json_t *release_command(const json_t *vm, const json_t *rows)
{
    const json_t *cooldown = json_find_object_by_string(rows, "source", "cooldown");
    msec left = cooldown != NULL ? sat_sub(time_at(cooldown, "until"), args_now()) : 0;
    return json_pack("{s:s, s:O*, s:O, s:I, s:s*}", "type", "release-all", "vm",
                     json_at(vm, "name"), "uuid", json_at(vm, "uuid"), "seconds",
                     (json_int_t)MIN(MAX(left, (msec)0) / 1000 + 1, (msec)RELEASE_MAX_S),
                     "metadata_until",
                     text_at(json_find_object_by_string(rows, "source", "metadata"), "until"));
}

int vm_holds_end_cooldowns_on_host(const struct cli *cli, const struct sign_args *sign,
                                   const char *host, struct err *err)
{
    _cleanup_json_ json_t *vms = NULL, *holds = NULL;
    _cleanup_(sign_closep) struct signer *signer = NULL;
    if (cli_call(cli, "/v1/vms?fields=name,uuid,host", NULL, &vms, err) < 0 ||
        cli_get(cli, "/v1/holds", &holds, err) < 0 || sign_open(cli, sign, &signer, err) < 0)
        return -(int)err->code;
    JSON_EACH (vm, json_at(vms, "vms")) {
        if (!json_path_equals(vm, "host", host))
            continue;
        _cleanup_json_ json_t *rows = vm_holds_filter_by_uuid(holds, text_of(vm, "uuid")),
                              *answer = NULL;
        /* The cooldown of a policy that is not active yet is not listed, but ends too. */
        size_t cooldowns = json_find_object_by_string(rows, "source", "cooldown") != NULL;
        if (json_array_size(rows) > cooldowns)
            continue;
        if (sign_post(cli, signer, release_command(vm, rows), "/v1/holds", &answer, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

int vm_holds_release(const struct cli *cli, const struct sign_args *sign, struct err *err)
{
    _cleanup_json_ json_t *vms = NULL, *holds = NULL, *answer = NULL;
    _cleanup_(buf_done) struct buf ended = {0};
    const json_t *vm;
    if (cli_call(cli, "/v1/vms?fields=name,uuid", NULL, &vms, err) < 0 ||
        vm_find_in(vms, cli->operands[0], &vm, err) < 0 ||
        cli_get(cli, "/v1/holds", &holds, err) < 0)
        return cli_failed(err);
    _cleanup_json_ json_t *rows = vm_holds_filter_by_uuid(holds, text_of(vm, "uuid"));
    const json_t *backup = json_find_object_by_string(rows, "source", "backup");
    JSON_EACH (row, rows)
        if (strcmp(text_of(row, "source"), "backup") != 0)
            buf_addf(&ended, "%s%s", ended.len > 0 ? ", " : "", text_of(row, "source"));
    if (ended.len == 0 && backup == NULL)
        err_set(err, ERR_NOT_FOUND, "VM %s has no hold or cooldown", cli->operands[0]);
    else if (ended.len > 0 &&
             sign_command(cli, sign, release_command(vm, rows), "/v1/holds", &answer, err) < 0)
        return cli_failed(err);

    if (answer != NULL && cli->format == CLI_JSON)
        cli_print_json(answer);
    else if (answer != NULL)
        printf("%s is released from: %s\n", text_of(json_array_get(rows, 0), "vm"), ended.data);
    if (backup != NULL)
        err_set(err, ERR_CONFLICT,
                "VM %s stays held, because %s; if no backup is running, run on %s: %s",
                cli->operands[0], text_of(backup, "reason"), text_of(backup, "host"),
                SHELL("skein vm release --local %s",
                      shell_choose_vm_name_or_uuid(text_at(vm, "name"), text_at(vm, "uuid"))));
    return answer != NULL && backup == NULL ? 0 : cli_failed(err);
}
