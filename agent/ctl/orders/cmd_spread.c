/* skein vm spread: previews the migrations that even out the hosts, and requests them. */
#include <unistd.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/dry_run.h"
#include "agent/ctl/common/lifetime.h"
#include "agent/ctl/common/preview.h"
#include "agent/ctl/plan/self_approval.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

#define STAYING_LINES 10

struct spread_args {
    struct sign_args sign;
    struct wait_args wait;
    bool no_copy;
};

/* ---- the preview ---- */

static char *vms_cell(const json_t *host)
{
    return xasprintf("%lld -> %lld", (long long)number_at(host, "vms_before"),
                     (long long)number_at(host, "vms_after"));
}

static char *memory_cell(const json_t *host)
{
    return xasprintf("%s -> %s", MIB_TEXT(number_at(host, "memory_mib_before")),
                     MIB_TEXT(number_at(host, "memory_mib_after")));
}

static const struct table_column host_columns[] = {
    {"HOST", .path = "host"},
    {"VMS", .cell = vms_cell},
    {"MEMORY", .cell = memory_cell},
};

static const struct table_column move_columns[] = {
    {"VM", .path = "vm"},
    {"MIGRATION", .path = "from", .other = "to", .join = text_route},
    {"DISKS TO COPY", .path = "disk_mib", .unit = CELL_MIB},
    {"TIME", .path = "ms", .unit = CELL_MS, .prefix = "~"},
};

static size_t count_copies(const json_t *moves)
{
    size_t n = 0;
    JSON_EACH (move, moves)
        n += json_at(move, "disk_mib") != NULL;
    return n;
}

static void print_staying(FILE *to, const json_t *staying)
{
    JSON_EACH_AT (i, vm, staying)
        if (i < STAYING_LINES)
            fprintf(to, "%s stays on %s: %s: %s\n", text_of(vm, "vm"), text_of(vm, "host"),
                    text_of(vm, "code"), text_of(vm, "message"));
    if (json_array_size(staying) > STAYING_LINES)
        fputs("More VMs cannot move; try: skein vm spread --dry-run -o json\n", to);
}

static void print_hosts_below_share(FILE *to, const json_t *hosts)
{
    JSON_EACH (host, hosts) {
        fprintf(to, "%s stays below its share, because it cannot take %s: %s: %s\n",
                text_of(host, "host"), text_of(host, "vm"), text_of(host, "code"),
                text_of(host, "message"));
        if (text_at(host, "remedy") != NULL)
            fprintf(to, "  remedy: %s\n", text_at(host, "remedy"));
    }
}

/* A command that goes on to run the plan omits the migrations, because the plan lists them. */
static void print_preview(FILE *to, const json_t *preview, bool with_moves)
{
    _cleanup_json_ json_t *safe = text_sanitize_json_copy(preview);
    const json_t *moves = json_at(safe, "moves");
    size_t n_copies = count_copies(moves);
    table_print_all(to, host_columns, ARRAY_SIZE(host_columns), json_at(safe, "hosts"), false);
    fputc('\n', to);
    if (with_moves && json_array_size(moves) > 0) {
        table_print_all(to, move_columns, ARRAY_SIZE(move_columns), moves, false);
        fputc('\n', to);
    }
    print_staying(to, json_at(safe, "staying"));
    print_hosts_below_share(to, json_at(safe, "below_share"));
    if (json_array_size(moves) == 0 && json_array_size(json_at(safe, "below_share")) == 0)
        fputs("No migration would spread the VMs more evenly.\n", to);
    if (n_copies > 0)
        fprintf(to,
                "The local disks of %zu VM%s (%s) are copied, and removed from their old paths. To "
                "leave such VMs alone, add --no-copy.\n",
                n_copies, n_copies == 1 ? "" : "s", MIB_TEXT(sum_at(moves, "disk_mib")));
    if (json_path_is_true(safe, "limited"))
        fputs("One plan cannot hold all migrations, so run the command again afterwards.\n", to);
    fflush(to);
}

/* ---- the request ---- */

static json_t *make_command(const json_t *preview)
{
    json_t *moves = json_array();
    const json_t *planned = json_at(preview, "moves");
    JSON_EACH (move, planned)
        json_array_append_new(moves, json_pack("{s:s, s:s}", "uuid", text_of(move, "uuid"), "to",
                                               text_of(move, "to")));
    return json_pack("{s:s, s:o, s:b}", "type", "spread", "moves", moves, "copy_storage",
                     count_copies(planned) > 0);
}

static int request(const struct cli *cli, const struct spread_args *a, const json_t *preview,
                   struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *answer = NULL;
    if (sign_open(cli, &a->sign, &signer, err) < 0)
        return cli_failed(err);
    struct self_approval approval = self_approval_open(cli, signer, &a->sign, &a->wait);
    /* Scripts read the plan's ID from the first line. */
    bool is_for_user = cli->format != CLI_JSON && isatty(STDOUT_FILENO);
    print_preview(is_for_user ? stdout : stderr, preview, !approval.enabled);
    const json_t *planned = json_at(preview, "moves");
    msec needed = lifetime_for_work(0, sum_at(planned, "ms"), sum_at(planned, "mib"));
    if (sign_post_for(cli, signer, needed, make_command(preview), "/v1/migrations", &answer, err) <
        0)
        return cli_failed(err);
    return self_approve_request(&approval, answer, &a->wait);
}

CLI_COMMAND(
    cmd_vm_spread, struct spread_args, a, (.name = "vm spread", .formats = CLI_JSON),
    "usage: skein vm spread [--dry-run] [--no-copy] [--reason TEXT] [--yes] [--wait[=SECONDS]]\n\n"
    "Spread the running VMs evenly over the hosts, once. Use it after you add a host, or after a\n"
    "rolling update. Each host that is up gets a share in proportion to its memory, also if the\n"
    "VMs are idle. Rules, holds, cordons, freezes and approval rules apply, and hosts in standby\n"
    "stay off. A busy or hot host gets no VMs, but a host that sleeps at night does. The command\n"
    "names the obstacle of each host that stays below its share. Requires the operator or admin\n"
    "role.\n\n"
    "Local disks are copied, unless storage.local is stay. The command says how much it would\n"
    "copy before the plan is approved.\n\n" SELF_APPROVAL_HELP,
    OPTION("--dry-run", a.sign.dry_run, "show the migrations without requesting them"),
    OPTION("--no-copy", a.no_copy, "leave the VMs with local disks on their hosts"),
    KEY_OPTIONS(a.sign), WAIT_OPTION(a.wait),
    HELP_ENTRY("-o json", "print the agent's response, or with --wait the finished plan;\n"
                          "with --dry-run, or if no VM has to move, print the preview"),
    EXAMPLES("  skein vm spread --dry-run\n"
             "  skein host add hv4 && skein vm spread\n"
             "  skein vm spread --no-copy --yes --wait\n"))
{
    _cleanup_json_ json_t *preview = NULL;
    int rc = wait_check(cli, &a.wait);
    if (rc == 0 && !a.sign.dry_run)
        rc = sign_check(cli, &a.sign);
    if (rc != 0)
        return rc;
    json_t *question = json_pack("{s:s, s:b}", "kind", "spread", "copy_storage", !a.no_copy);
    if (preview_fetch_plan(cli, question, &preview, err) < 0)
        return cli_failed(err);
    bool moves = json_array_size(json_at(preview, "moves")) > 0;
    if (moves && !a.sign.dry_run)
        return request(cli, &a, preview, err);
    if (cli->format != CLI_JSON)
        print_preview(stdout, preview, true);
    if (moves)
        return dry_run_report(cli, &a.sign, make_command(preview), preview, err) < 0
                   ? cli_failed(err)
                   : 0;
    if (cli->format == CLI_JSON)
        cli_print_json(preview);
    return 0;
}
