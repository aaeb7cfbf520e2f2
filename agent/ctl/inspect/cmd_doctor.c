/* skein doctor: what is wrong with this host, or in the way of a move. */
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/preview.h"
#include "agent/ctl/common/subject.h"
#include "agent/ctl/common/vm_find.h"
#include "agent/ctl/inspect/doctor_planner.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "planner/core/common_cpu.h"
#include "proto/canon.h"
#include "proto/refusals.h"

/* Returns the VM's item of the list, and the path that examines its migration on its host. */
static int find_vm(const struct cli *cli, const char *name, const char *to, json_t **ret,
                   char **ret_path, struct err *err)
{
    _cleanup_json_ json_t *vms = NULL;
    const json_t *vm = NULL;
    if (cli_get(cli, "/v1/vms?fields=name,uuid,host,state", &vms, err) < 0 ||
        vm_find_in(vms, name, &vm, err) < 0)
        return -(int)err->code;
    if (json_path_equals(vm, "host", to))
        return err_set(err, ERR_CONFLICT, "%s is on %s already", name, to);
    *ret = json_deep_copy(vm);
    *ret_path =
        xasprintf("/v1/doctor/%s?to=%s&host=%s", text_of(vm, "uuid"), to, text_of(vm, "host"));
    return 0;
}

/* Previews skein migrate for the VM, with a copy of its local disks. */
static json_t *preview_migration(const struct cli *cli, const json_t *vm, const char *to)
{
    json_t *preview = NULL;
    struct err err;
    json_t *request = json_pack("{s:s, s:[{s:s, s:s}], s:b}", "kind", "moves", "moves", "vm",
                                text_of(vm, "uuid"), "to", to, "copy_storage", true);
    if (json_path_equals(vm, "state", "stopped"))
        json_object_set_new(request, "parameters", json_pack("{s:s}", "mode", "offline"));
    if (preview_fetch_plan(cli, request, &preview, &err) < 0)
        fprintf(stderr, "skein doctor: skipped the checks that need the leader: %s\n", err.msg);
    return preview;
}

static bool has_cpu_finding(const json_t *answer)
{
    const json_t *findings = json_at(answer, "findings");
    return json_find_object_by_string(findings, "code", "CPU_MODEL") != NULL ||
           json_find_object_by_string(findings, "code", "CPU_FEATURE") != NULL;
}

/* Adds what only the whole fleet shows. vm is NULL for the check of the host itself. */
static void add_obstacles(const struct cli *cli, const json_t *vm, const char *host, json_t *answer)
{
    _cleanup_(freep) char *path =
        xasprintf("/v1/obstacles?to=%s%s%s", host, vm != NULL ? "&vm=" : "", text_of(vm, "uuid"));
    _cleanup_json_ json_t *known = fetch_optional(cli, path);
    if (vm != NULL) {
        _cleanup_json_ json_t *preview = preview_migration(cli, vm, host);
        doctor_merge_findings(json_at(answer, "findings"), json_at(preview, "refused"),
                              json_at(known, "findings"));
    }
    json_object_set(answer, "cautions", json_at(known, "cautions"));
    if (vm == NULL || has_cpu_finding(answer))
        json_object_set(answer, "common_cpu", json_at(known, "common_cpu"));
    text_tidy_json(&known);
    JSON_EACH (warning, json_at(known, "warnings"))
        fprintf(stderr, "warning: %s\n", json_string_value(warning));
}

static char *remedy_cell(const json_t *finding)
{
    return xasprintf("%s%s", json_path_is_true(finding, "advice") ? "(advice) " : "",
                     text_of(finding, "remedy"));
}

static const struct table_column columns[] = {
    {"CODE", .path = "code", .absent = "?"},
    {"FOUND", .path = "evidence", .absent = "", .wrap = true},
    {"TO DO", .cell = remedy_cell, .wrap = true},
};

static bool has_problems(const json_t *answer)
{
    return json_array_size(json_at(answer, "findings")) > 0 ||
           text_at(answer, "wake_card.obstacle") != NULL;
}

static void print_wake_card(const json_t *card)
{
    if (card == NULL)
        return;
    _cleanup_(freep) char *text =
        text_at(card, "obstacle") != NULL
            ? xasprintf("Wake-on-LAN cannot wake this host: %s", text_of(card, "obstacle"))
            : xasprintf("Wake-on-LAN uses the card %s (%s).", text_of(card, "name"),
                        text_of(card, "mac"));
    text_tidy(text);
    puts(text);
}

static void print_findings(const json_t *answer, const char *none)
{
    const json_t *findings = json_at(answer, "findings");
    if (!has_problems(answer))
        puts(none);
    table_print_all(stdout, columns, ARRAY_SIZE(columns), findings, false);
    plan_print_cautions(stdout, answer);
    print_wake_card(json_at(answer, "wake_card"));
    if (json_at(answer, "common_cpu") != NULL) {
        _cleanup_(freep) char *advice =
            common_cpu_format_recommendation(json_at(answer, "common_cpu"));
        text_tidy(advice);
        printf("\n%s\n", advice);
    }
}

static const char *const about[] = {
    [OF_VM] = "vm", [OF_MOVE] = "move", [OF_HOST] = "host", [OF_PLAN] = "plan"};
static const char *const lasts[] = {
    [FINAL] = "until changed", [PASSES] = "may pass", [ADVICE] = "advice"};

static const struct table_column code_columns[] = {{"CODE", .path = "code"},
                                                   {"OF", .path = "of"},
                                                   {"LASTS", .path = "lasts"},
                                                   {"MEANING", .path = "meaning", .wrap = true},
                                                   {"TO DO", .path = "remedy", .wrap = true}};

/* Lists every code of refusals and findings. */
static json_t *codes_json(void)
{
    json_t *list = json_array();
    for (int c = FIT_OK + 1; c < FIT_COUNT; c++) {
        const struct refusal_info *why = refusal_get((enum fit_code)c);
        json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:s, s:s, s:s*}", "code", why->name,
                                              "of", about[why->of], "lasts", lasts[why->lasts],
                                              "meaning", why->text, "remedy", why->remedy,
                                              "formerly", refusal_former((enum fit_code)c)));
    }
    return json_pack("{s:o}", "codes", list);
}

static int print_codes(const struct cli *cli)
{
    if (cli->n_operands > 0)
        return cli_usage(cli, "--codes cannot be used with VM and HOST");
    _cleanup_json_ json_t *doc = codes_json();
    if (cli->format == CLI_JSON)
        cli_print_json(doc);
    else
        table_print_all(stdout, code_columns, ARRAY_SIZE(code_columns), json_at(doc, "codes"),
                        false);
    return 0;
}

CLI_COMMAND(
    cmd_doctor, bool, codes, (.name = "doctor", .formats = CLI_JSON, .max = 2),
    "usage: skein doctor [-o table|json] [--socket PATH] [HOST | VM HOST]\n"
    "       skein doctor --codes [-o table|json]\n\n"
    "Check a host: libvirt and QEMU settings, certificates, lock manager, clock and limits. The\n"
    "default is the host of the agent that you are connected to.\n\n"
    "With VM and HOST, list everything that prevents the migration of VM to HOST. The command\n"
    "checks both hosts through libvirt, and also placement rules, memory and disk capacity, and\n"
    "operator commands such as cordon and hold. The same checks run again before every\n"
    "migration.\n\n"
    "Each finding has a code, the evidence and a remedy. A finding that does not block migrations\n"
    "is marked as advice. The exit status is 1 if there are any findings.\n\n",
    OPTION("--codes", codes, "explain every reason code, including those that appear in plans"),
    EXAMPLES("  skein doctor\n"
             "  skein doctor hv2\n"
             "  skein doctor web1 hv2\n"
             "  skein doctor -o json | jq -r '.findings[].code'\n"))
{
    _cleanup_json_ json_t *answer = NULL, *found = NULL;
    if (codes)
        return print_codes(cli);
    const char *vm = cli->n_operands == 2 ? cli->operands[0] : NULL;
    const char *to = cli->n_operands > 0 ? cli->operands[cli->n_operands - 1] : "";
    _cleanup_(freep) char *path = NULL;
    /* An unknown host would otherwise look like a host whose hypervisor does not respond. */
    if (cli->n_operands > 0 && subject_check_host_exists(cli, to, err) < 0) {
        if (vm == NULL && err->code == ERR_NOT_FOUND)
            return cli_usage(cli, "%s; to check a VM, specify both VM and HOST", err->msg);
        return cli_failed(err);
    }
    if (vm == NULL)
        path = xasprintf("/v1/doctor%s%s", to[0] != '\0' ? "?host=" : "", to);
    else if (find_vm(cli, vm, to, &found, &path, err) < 0)
        return cli_failed(err);
    if (cli_get(cli, path, &answer, err) < 0)
        return cli_failed(err);
    add_obstacles(cli, found, vm != NULL ? to : text_of(answer, "host"), answer);
    if (cli->format != CLI_JSON)
        text_tidy_json(&answer);
    _cleanup_(freep) char *none =
        vm != NULL ? xasprintf("nothing is in the way of moving %s to %s", vm, to)
                   : xasprintf("nothing is wrong with %s", text_or(answer, "host", "?"));
    if (cli->format == CLI_JSON)
        cli_print_json(answer);
    else
        print_findings(answer, none);
    return has_problems(answer) ? 1 : 0;
}
