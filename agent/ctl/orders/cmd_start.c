/* skein start: a signed request to start a VM on the best host. */
#include <stdio.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/plan/placement.h"
#include "agent/ctl/plan/reservations.h"
#include "agent/ctl/plan/self_approval.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

/* The XML travels in a signed command, which is encoded and limited to 192 KiB. */
#define DEFINITION_MAX (96u << 10)

static int check_kind(const json_t *answer, struct err *err)
{
    const char *kind = text_or(answer, "kind", ""), *name = text_or(answer, "vm.name", "");
    const char *host = text_or(answer, "vm.host", "");
    if (strcmp(kind, "migrate") == 0)
        return err_set(err, ERR_EXISTS, "VM %s is not shut off: it is active on %s", name, host);
    if (strcmp(kind, "exists") == 0)
        return err_set(err, ERR_EXISTS,
                       "VM %s already exists on %s; start it by name, or give the new VM another "
                       "name and UUID",
                       name, host);
    return 0;
}

/* Chooses the host, and returns the command to sign and the placement's response. */
static int make_command(const struct cli *cli, const json_t *xml, const char *host, json_t **ret,
                        json_t **ret_placed, struct err *err)
{
    const json_t *placement = json_at(xml, "request"), *source = json_at(xml, "definition");
    _cleanup_json_ json_t *answer = NULL;
    _cleanup_json_ json_t *request =
        xml != NULL ? json_deep_copy(placement) : json_pack("{s:s}", "vm", cli->operands[0]);
    int rc;
    if (request == NULL ||
        (host != NULL && json_object_set_new(request, "host", json_string(host)) < 0))
        return err_set(err, ERR_INVALID, "the name of the VM or host is not valid UTF-8 text");
    if (json_string_length(source) > DEFINITION_MAX)
        return err_set(err, ERR_LIMIT, "the domain XML is larger than %u KiB",
                       DEFINITION_MAX >> 10);
    if ((rc = placement_ask(cli, request, &answer, err)) < 0 || (rc = check_kind(answer, err)) < 0)
        return rc;
    if (text_at(answer, "wake.host") != NULL) /* the plan wakes the hosts first */
        json_object_set(answer, "host", json_at(answer, "wake.host"));
    if ((rc = placement_check(answer, true, err)) < 0)
        return rc;
    const json_t *vm = xml != NULL ? placement : json_at(answer, "vm");
    *ret = json_pack("{s:s, s:b, s:s, s:s, s:s, s:O*, s:O*}", "type", "migrate", "start", true,
                     "vm", text_or(vm, "name", ""), "uuid", text_or(vm, "uuid", ""), "to",
                     text_at(answer, "host"), "source", source, "placement", placement);
    *ret_placed = TAKE_PTR(answer);
    return 0;
}

/* After a refused start. A reservation that an earlier skein place made is kept. */
static void release_capacity(const struct cli *cli, const json_t *placed)
{
    _cleanup_json_ json_t *answer = NULL;
    struct err ignored; /* the reservation then expires */
    if (text_at(placed, "reservation") != NULL && !json_is_true(json_at(placed, "renewed")))
        reservations_ask_release(cli, text_at(placed, "reservation"), &answer, &ignored);
}

struct start_args {
    struct sign_args sign;
    struct wait_args wait;
    const char *file, *host;
};

CLI_COMMAND(
    cmd_start, struct start_args, a, (.name = "start", .formats = CLI_JSON, .max = 1),
    "usage: skein start [--host HOST] [--reason TEXT] [--wait[=SECONDS]] VM\n"
    "       skein start [--host HOST] [--reason TEXT] [--wait[=SECONDS]] --xml FILE\n\n"
    "Start a shut-off VM on the host that skein place chooses. If that is not the VM's current\n"
    "host, the plan first migrates the VM's definition. With --xml, define and start a new VM;\n"
    "the VM's disks must already exist. Requires the operator or admin role, and with --xml the\n"
    "admin role. The plan first wakes the hosts in standby that the start "
    "needs.\n\n" SELF_APPROVAL_HELP,
    OPTION("--xml FILE", a.file, "the libvirt domain XML of a new VM (-: standard input)"),
    OPTION("--host HOST", a.host, "start the VM on this host, if the host can take it"),
    SIGNING_OPTIONS(a.sign), WAIT_OPTION(a.wait),
    HELP_ENTRY("-o json", "print the agent's response, or with --wait the finished plan"),
    EXAMPLES("  skein start db2\n"
             "  skein start --xml web9.xml --yes --wait\n"))
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *xml = NULL, *placed = NULL, *answer = NULL;
    json_t *command = NULL;
    int rc;
    if ((a.file != NULL) == (cli->n_operands == 1))
        return cli_usage(cli, "specify either a VM or --xml FILE");
    if ((rc = wait_check(cli, &a.wait)) != 0 || (rc = sign_check(cli, &a.sign)) != 0)
        return rc;
    if ((a.file != NULL && placement_read_xml(a.file, &xml, err) < 0) ||
        sign_open(cli, &a.sign, &signer, err) < 0 ||
        make_command(cli, xml, a.host, &command, &placed, err) < 0 ||
        sign_post(cli, signer, command, "/v1/migrations", &answer, err) < 0) {
        release_capacity(cli, placed);
        return cli_failed(err);
    }
    struct self_approval approval = self_approval_open(cli, signer, &a.sign, &a.wait);
    return self_approve_request(&approval, answer, &a.wait);
}
