/* skein copies: lists, prepares and deletes the copies that hosts keep of the disks of VMs. */
#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/host_files.h"
#include "agent/ctl/inspect/prepare_copies.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

struct copies_args {
    struct sign_args sign;
    struct file_selection s;
    struct wait_args wait;
    const char *from, *bandwidth;
    bool deletes, prepares;
};

static char *state_cell(const json_t *copy)
{
    return xstrdup(json_path_is_true(copy, "incomplete") ? "incomplete" : "complete");
}

static void print_copies(FILE *to, const json_t *copies, bool wide)
{
    static const struct table_column columns[] = {
        {"HOST", .path = "host"},
        {"VM", .path = "vm"},
        {"DISK", .path = "disk"},
        {"SIZE", .path = "size_mib", .unit = CELL_MIB},
        {"STATE", .cell = state_cell},
        {"SINCE", .path = "since"},
        {"UUID", .path = "uuid", .wide = true},
        {"PATH", .path = "path", .wide = true},
    };
    _cleanup_json_ json_t *list = text_sanitize_json_copy(copies);
    if (json_array_size(list) == 0)
        fputs("no kept copies\n", to);
    else
        table_print_all(to, columns, ARRAY_SIZE(columns), list, wide);
}

static int delete_copies(const struct cli *cli, const struct sign_args *sign, json_t *doc,
                         struct err *err)
{
    json_t *copies = json_at(doc, "kept_copies");
    size_t failed = 0;
    if (host_files_delete(cli, sign, copies, doc, err) < 0)
        return -(int)err->code;
    JSON_EACH (copy, copies)
        failed += json_is_false(json_at(copy, "deleted"));
    if (failed == 0)
        return 0;
    return err_set(err, ERR_CONFLICT, "%zu of %zu copies remain, for the reasons above", failed,
                   json_array_size(copies));
}

static int prepare(const struct cli *cli, struct copies_args *a, struct err *err)
{
    int mib_s = PREPARE_DEFAULT_MIB_S, rc;
    if (a->deletes)
        return cli_usage(cli, "--prepare cannot be combined with --delete");
    if (a->s.vm != NULL && a->from != NULL)
        return cli_usage(cli, "give either --vm or --from");
    if ((rc = wait_check(cli, &a->wait)) != 0 || (rc = sign_check(cli, &a->sign)) != 0)
        return rc;
    if (args_quantity("--bandwidth", a->bandwidth, UNIT_MIB, 1000000, &mib_s, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (mib_s <= 0)
        return cli_usage(cli, "--bandwidth must be at least 1 MiB/s");
    const struct preparation_request request = {a->s.vm, a->from, a->s.host, (uint32_t)mib_s};
    return prepare_copies(cli, &request, &a->sign, &a->wait, err);
}

CLI_COMMAND(
    cmd_copies, struct copies_args, a, (.name = "copies", .formats = CLI_JSON | CLI_WIDE),
    "usage: skein copies [--host HOST] [--vm VM] [--delete] [options]\n"
    "       skein copies --prepare [--vm VM | --from HOST] [--host HOST] [--bandwidth MIB]\n"
    "                    [--wait[=SECONDS]] [options]\n\n"
    "List the disks that hosts keep of VMs that have left, so that a move back sends only what\n"
    "has changed. A kept copy never holds data that a VM needs, and Skein deletes it when its\n"
    "space is needed. To keep none, run: skein config set storage.keep_copies off\n\n"
    "--prepare makes such copies in the background, so that a first move is fast too. It selects\n"
    "all running VMs with local disks, and the host to which each would move. The VMs are not\n"
    "touched, and any migration goes first. Run it again to bring the copies up to date.\n\n",
    OPTION("--host HOST", a.s.host,
           "only the copies on this host; with --prepare, their destination"),
    OPTION("--vm VM", a.s.vm, "only the copies of this VM (name or UUID)"),
    OPTION("--delete", a.deletes, "delete the listed copies (operator or admin role)"),
    OPTION("--prepare", a.prepares, "make or update copies (operator or admin role)"),
    OPTION("--from HOST", a.from, "prepare only the VMs that run on this host"),
    OPTION("--bandwidth MIB", a.bandwidth, "read and send at most MIB MiB/s (default: 25)"),
    OPTION_MAYBE("--wait[=SECONDS]", a.wait.given, a.wait.seconds,
                 "wait until the copies are prepared, at most SECONDS"),
    SIGNING_OPTIONS(a.sign),
    EXAMPLES("  skein copies\n"
             "  skein copies --prepare --from hv2\n"
             "  skein copies --vm web1 --delete\n"))
{
    _cleanup_json_ json_t *doc = NULL;
    int rc;
    if (a.prepares)
        return prepare(cli, &a, err);
    if (a.from != NULL || a.bandwidth != NULL || a.wait.given)
        return cli_usage(cli, "--from, --bandwidth and --wait require --prepare");
    if (a.sign.dry_run && !a.deletes)
        return cli_usage(cli, "--dry-run requires --delete or --prepare");
    if (a.deletes && (rc = sign_check(cli, &a.sign)) != 0)
        return rc;
    if (a.deletes && !a.sign.yes && !isatty(STDIN_FILENO))
        return cli_usage(cli, "cannot ask for confirmation without a terminal; use --yes");
    if (host_files_fetch(cli, "kept_copies", &a.s, &doc, err) < 0)
        return cli_failed(err);
    json_t *copies = json_object_get(doc, "kept_copies");
    FILE *to = cli_text_stream(cli);
    if (cli->format != CLI_JSON || a.deletes)
        print_copies(to, copies, cli->format == CLI_WIDE);
    if (json_is_true(json_object_get(doc, "partial")))
        fputs("warning: the leader is not responding; showing only this host's data\n", stderr);
    rc = a.deletes ? delete_copies(cli, &a.sign, doc, err) : 0;
    if (cli->format == CLI_JSON && !a.sign.dry_run)
        cli_print_json(doc);
    return rc < 0 ? cli_failed(err) : 0;
}
