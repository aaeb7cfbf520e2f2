/* skein vm holds and skein vm release: list and end the holds and cooldowns of VMs. */
#include "agent/ctl/orders/vm_holds.h"

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/listing.h"
#include "agent/ctl/common/vm_find.h"
#include "agent/ctl/show/text.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_write.h"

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
    "  user       The host has the tag standby=never or standby=keep, or saving is paused\n"
    "  failure    Policies wait after a failed standby or wake-up\n"
    "  budget     Power saving would exceed power.write_budget_gib\n",
    EXAMPLES("  skein vm holds\n"))
{
    return listing_print_all(
        cli, &(struct listing){"/v1/holds", "all", columns, ARRAY_SIZE(columns), print_footer});
}

static json_t *name_vm(const json_t *vm)
{
    return json_pack("{s:O*, s:O}", "vm", json_at(vm, "name"), "uuid", json_at(vm, "uuid"));
}

/* Returns the VMs that the operands name, each once, as a command names them. */
static int find_operands(const struct cli *cli, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL, *vms = json_array();
    const json_t *vm;
    if (cli_call(cli, "/v1/vms?fields=name,uuid,state,host", NULL, &doc, err) < 0)
        return -(int)err->code;
    for (int i = 0; i < cli->n_operands; i++) {
        if (vm_find_in(doc, cli->operands[i], &vm, err) < 0)
            return -(int)err->code;
        if (json_find_object_by_string(vms, "uuid", text_of(vm, "uuid")) == NULL)
            json_array_append_new(vms, name_vm(vm));
    }
    *ret = TAKE_PTR(vms);
    return 0;
}

static json_t *make_command(const char *type, const json_t *vms)
{
    json_t *command = json_copy(json_array_get(vms, 0));
    json_put_string(command, "type", type);
    for (size_t i = 1; i < json_array_size(vms); i++)
        json_array_append(json_put_array(command, "with"), json_array_get(vms, i));
    return command;
}

int vm_holds_sign(const struct cli *cli, const struct sign_args *sign, json_t *terms,
                  const char *path, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *owned = terms, *vms = NULL;
    if (find_operands(cli, &vms, err) < 0)
        return -(int)err->code;
    json_t *command = make_command(text_of(terms, "type"), vms);
    json_object_update(command, owned);
    return sign_command(cli, sign, command, path, ret, err);
}

int vm_holds_end_cooldowns_on_host(const struct cli *cli, const struct sign_args *sign,
                                   const char *host, struct err *err)
{
    _cleanup_json_ json_t *vms = NULL, *holds = NULL, *releases = json_array(), *answer = NULL;
    if (cli_call(cli, "/v1/vms?fields=name,uuid,host", NULL, &vms, err) < 0 ||
        cli_get(cli, "/v1/holds", &holds, err) < 0)
        return -(int)err->code;
    JSON_EACH (vm, json_at(vms, "vms")) {
        if (!json_path_equals(vm, "host", host) || json_array_size(releases) == VM_HOLDS_MAX)
            continue;
        _cleanup_json_ json_t *rows = vm_holds_filter_by_uuid(holds, text_of(vm, "uuid"));
        const json_t *row = json_array_get(rows, 0);
        /* The cooldown of a policy that is not active yet is not listed, but ends too. */
        if (row == NULL)
            json_array_append_new(releases, name_vm(vm));
        else if (json_array_size(rows) == 1 && json_path_equals(row, "source", "cooldown"))
            json_array_append(releases, json_at(row, "release"));
    }
    if (json_array_size(releases) == 0)
        return 0;
    return sign_command(cli, sign, make_command("release-all", releases), "/v1/holds", &answer,
                        err);
}

/* Prints what the release has ended for one VM. Returns 1 if the VM had no hold, or stays held. */
static int report_release(const struct cli *cli, const json_t *vm, const json_t *holds)
{
    _cleanup_json_ json_t *all = vm_holds_filter_by_uuid(holds, text_of(vm, "uuid"));
    _cleanup_json_ json_t *rows = text_sanitize_json_copy(all);
    _cleanup_(buf_done) struct buf ended = {0};
    const json_t *backup = json_find_object_by_string(rows, "source", "backup");
    struct err err;
    JSON_EACH (row, rows)
        if (json_is_object(json_at(row, "release")))
            buf_addf(&ended, "%s%s", ended.len > 0 ? ", " : "", text_of(row, "source"));
    if (ended.len > 0 && cli->format != CLI_JSON)
        printf("%s is released from: %s\n", text_of(json_array_get(rows, 0), "vm"), ended.data);
    if (backup != NULL)
        err_set(&err, ERR_CONFLICT,
                "VM %s stays held, because %s; if no backup is running, run on %s: %s",
                text_of(vm, "vm"), text_of(backup, "reason"), text_of(backup, "host"),
                SHELL("skein vm release --local %s",
                      shell_choose_vm_name_or_uuid(text_at(vm, "vm"), text_at(vm, "uuid"))));
    else if (ended.len == 0)
        err_set(&err, ERR_NOT_FOUND, "VM %s has no hold or cooldown", text_of(vm, "vm"));
    else
        return 0;
    return cli_failed(&err);
}

int vm_holds_release(const struct cli *cli, const struct sign_args *sign, struct err *err)
{
    _cleanup_json_ json_t *vms = NULL, *holds = NULL, *releases = json_array(), *answer = NULL;
    int status = 0;
    if (find_operands(cli, &vms, err) < 0 || cli_get(cli, "/v1/holds", &holds, err) < 0)
        return cli_failed(err);
    JSON_EACH (vm, vms) {
        JSON_EACH (row, json_at(holds, "all")) {
            if (!json_path_equals(row, "release.uuid", text_of(vm, "uuid")))
                continue;
            json_array_append(releases, json_at(row, "release"));
            break;
        }
    }
    if (json_array_size(releases) > 0 &&
        sign_command(cli, sign, make_command("release-all", releases), "/v1/holds", &answer, err) <
            0)
        return cli_failed(err);
    if (answer != NULL && cli->format == CLI_JSON)
        cli_print_json(answer);
    JSON_EACH (vm, vms) {
        int rc = report_release(cli, vm, holds);
        status = MAX(status, rc);
    }
    return status;
}
