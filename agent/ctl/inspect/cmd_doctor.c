/* skein doctor: what is wrong with this host, or in the way of a move. */
#include "agent/ctl/common/cli.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/inspect/doctor_codes.h"
#include "agent/ctl/inspect/doctor_planner.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

static const char help[] =
    "usage: skein doctor [-o table|json] [--socket PATH] [VM HOST]\n"
    "       skein doctor --codes [-o table|json]\n\n"
    "Without arguments, check this agent's host: libvirt and QEMU settings, certificates, lock\n"
    "manager, clock and limits.\n\n"
    "With VM and HOST, list everything that prevents the migration of VM to HOST. Run the command\n"
    "on the host where the VM runs. It checks both hosts through libvirt, and also placement\n"
    "rules, memory and disk capacity, and operator commands such as cordon and hold. The same\n"
    "checks run again before every migration.\n\n"
    "Each finding has a code, the evidence and a remedy. A finding that does not block migrations\n"
    "is marked as advice. The exit status is 1 if there are any findings.\n\n"
    "  --codes  explain every reason code, including those that appear in plans\n\n"
    "Examples:\n"
    "  skein doctor\n"
    "  skein doctor web1 hv2\n"
    "  skein doctor -o json | jq -r '.findings[].code'\n";

static const struct table_column columns[] = {
    {.name = "CODE"}, {.name = "FOUND", .wrap = true}, {.name = "TO DO", .wrap = true}};

/* The VM's UUID, if it runs on the host of this agent and is to leave it. */
static int find_vm(const struct cli *cli, const char *name, const char *to, char uuid[UUID_SIZE],
                   struct err *err)
{
    _cleanup_json_ json_t *vms = NULL, *status = NULL;
    size_t i;
    const json_t *vm;
    if (cli_get(cli, "/v1/vms", &vms, err) < 0 || cli_get(cli, "/v1/status", &status, err) < 0)
        return -(int)err->code;
    const char *own = text_or(status, "host", "");
    json_array_foreach(json_object_get(vms, "vms"), i, vm)
    {
        const char *host = text_or(vm, "host", "?");
        if (strcmp(text_or(vm, "name", ""), name) != 0 &&
            strcmp(text_or(vm, "uuid", ""), name) != 0)
            continue;
        if (strcmp(host, to) == 0)
            return err_set(err, ERR_CONFLICT, "%s is on %s already", name, to);
        if (own[0] != '\0' && strcmp(own, host) != 0)
            return err_set(
                err, ERR_CONFLICT,
                "%s is on %s: run the command on that host, or connect to its agent with --url",
                name, host);
        snprintf(uuid, UUID_SIZE, "%s", text_or(vm, "uuid", ""));
        return 0;
    }
    return err_set(err, ERR_NOT_FOUND, "there is no VM \"%.64s\"; see: skein vms", name);
}

/* Asked of a host that nobody has heard of, its hypervisor would seem to be silent. */
static int check_host(const struct cli *cli, const char *name, struct err *err)
{
    _cleanup_json_ json_t *hosts = NULL;
    size_t i;
    const json_t *host;
    if (cli_get(cli, "/v1/hosts", &hosts, err) < 0)
        return -(int)err->code;
    json_array_foreach(json_object_get(hosts, "hosts"), i, host)
    {
        if (strcmp(text_or(host, "name", ""), name) == 0)
            return 0;
    }
    return err_set(err, ERR_NOT_FOUND, "there is no host \"%.64s\"; try: skein hosts", name);
}

/* What the planner knows besides: rules, room, orders. Without it the rest is said. */
static void add_planners(const struct cli *cli, const char *uuid, const char *to, json_t *answer)
{
    _cleanup_json_ json_t *snapshot = NULL;
    struct err err = {0};
    if (cli_get(cli, "/v1/snapshot", &snapshot, &err) < 0 ||
        doctor_add_planners(snapshot, uuid, to, json_object_get(answer, "findings"), &err) < 0)
        fprintf(stderr, "skein doctor: skipped the checks that need the leader: %s\n", err.msg);
}

static void print_findings(const json_t *answer, const char *none)
{
    const json_t *findings = json_object_get(answer, "findings"), *f;
    size_t i;
    if (json_array_size(findings) == 0) {
        puts(none);
        return;
    }
    struct table *t = table_new(columns, ARRAY_SIZE(columns), false);
    json_array_foreach(findings, i, f)
    {
        table_line(t);
        table_set(t, 0, text_or(f, "code", "?"));
        table_set(t, 1, text_or(f, "evidence", ""));
        _cleanup_(freep) char *remedy =
            xasprintf("%s%s", json_is_true(json_object_get(f, "advice")) ? "(advice) " : "",
                      text_or(f, "remedy", ""));
        table_set(t, 2, remedy);
    }
    table_print(t, stdout);
}

static int print_codes(const struct cli *cli)
{
    if (cli->n_operands > 0)
        return cli_usage(cli, "--codes cannot be used with VM and HOST");
    if (cli->format == CLI_JSON) {
        _cleanup_json_ json_t *doc = doctor_codes_json();
        cli_print_json(doc);
    } else {
        doctor_codes_print();
    }
    return 0;
}

int cmd_doctor(int argc, char **argv)
{
    struct cli cli = {.command = "doctor", .help = help, .formats = CLI_JSON};
    _cleanup_json_ json_t *answer = NULL;
    struct err err = {0};
    char uuid[UUID_SIZE];
    bool codes = false;
    const struct cli_option options[] = {{"codes", '\0', &codes, NULL}, {0}};
    int rc = cli_parse(&cli, argc, argv, options, 0, 2);
    if (rc != CLI_GO)
        return rc;
    if (codes)
        return print_codes(&cli);
    if (cli.n_operands == 1) {
        fprintf(stderr,
                "skein doctor: specify both VM and HOST, or neither; see skein doctor --help\n");
        return 2;
    }
    const char *vm = cli.n_operands == 2 ? cli.operands[0] : NULL;
    const char *to = vm != NULL ? cli.operands[1] : "";
    if (vm != NULL && (check_host(&cli, to, &err) < 0 || find_vm(&cli, vm, to, uuid, &err) < 0))
        return cli_failed(&err);
    _cleanup_(freep) char *path =
        vm != NULL ? xasprintf("/v1/doctor/%s?to=%s", uuid, to) : xstrdup("/v1/doctor");
    if (cli_get(&cli, path, &answer, &err) < 0)
        return cli_failed(&err);
    doctor_rename(json_object_get(answer, "findings"));
    if (vm != NULL)
        add_planners(&cli, uuid, to, answer);
    _cleanup_(freep) char *none =
        vm != NULL ? xasprintf("nothing is in the way of moving %s to %s", vm, to)
                   : xasprintf("nothing is wrong with %s", text_or(answer, "host", "?"));
    if (cli.format == CLI_JSON)
        cli_print_json(answer);
    else
        print_findings(answer, none);
    return json_array_size(json_object_get(answer, "findings")) > 0 ? 1 : 0;
}
