/* skein leftovers: lists the files that migrations have left on the hosts, and releases the source
 * disks that moves to another site have kept. */
#include <unistd.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/host_files.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

/* ---- tables ---- */

static void print_files(FILE *to, const json_t *files, bool wide, const char *title,
                        const char *last_key)
{
    const struct table_column columns[] = {
        {"HOST", .path = "host"},
        {"VM", .path = "vm"},
        {"KIND", .path = "kind"},
        {"SIZE", .path = "size_mib", .unit = CELL_MIB},
        {"SINCE", .path = "since", .wide = true},
        {"PATH", .path = "path"},
        {title, .path = last_key, .wrap = true},
    };
    _cleanup_json_ json_t *list = text_sanitize_json_copy(files);
    table_print_all(to, columns, ARRAY_SIZE(columns), list, wide);
}

/* ---- releasing ---- */

static bool can_release(const json_t *file)
{
    return text_at(file, "release.runs_on") != NULL;
}

static json_t *planned_action(const json_t *file)
{
    if (can_release(file))
        return json_sprintf("delete: the VM runs on %s with %s", text_at(file, "release.runs_on"),
                            text_or(file, "release.copy", "?"));
    if (json_object_get(file, "release") != NULL)
        return json_sprintf("keep: %s", text_or(file, "release.obstacle", "?"));
    return json_sprintf("keep: it cannot be released, because %s", text_or(file, "reason", "?"));
}

/* Files that no release applies to, such as backing files, do not count as a failure. */
static bool has_failed(const json_t *file)
{
    return (json_object_get(file, "release") != NULL ||
            json_is_true(json_object_get(file, "modified"))) &&
           !json_is_true(json_object_get(file, "deleted"));
}

static int release(const struct cli *cli, const struct sign_args *sign, json_t *doc,
                   struct err *err)
{
    _cleanup_json_ json_t *releasable = json_array();
    json_t *list = json_object_get(doc, "leftovers");
    FILE *to = cli_text_stream(cli);
    size_t kept = 0;
    if (json_is_true(json_object_get(doc, "partial")))
        return err_set(err, ERR_UNAVAILABLE,
                       "the leader is not responding, so the VMs cannot be located; try: skein "
                       "status");
    JSON_EACH (file, list) {
        json_object_set_new(file, "action", planned_action(file));
        json_object_set_new(file, "deleted", json_false());
        if (can_release(file))
            json_array_append(releasable, file);
    }
    if (json_array_size(list) == 0)
        fputs("no leftover files match; try: skein leftovers\n", to);
    else
        print_files(to, list, cli->format == CLI_WIDE, "ACTION", "action");
    if (host_files_delete(cli, sign, releasable, doc, err) < 0)
        return -(int)err->code;
    if (sign->dry_run)
        return 0;
    if (cli->format == CLI_JSON)
        cli_print_json(doc);
    JSON_EACH (item, list)
        kept += has_failed(item);
    if (kept == 0)
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "%zu source disk%s not released; fix the cause, and run the command again", kept,
                   kept == 1 ? " was" : "s were");
}

/* ---- the command ---- */

static void show(const struct cli *cli, const json_t *doc)
{
    const json_t *list = json_object_get(doc, "leftovers");
    bool has_releasable = false;
    if (cli->format == CLI_JSON)
        cli_print_json(doc);
    else if (json_array_size(list) == 0)
        puts("no leftover files");
    else
        print_files(stdout, list, cli->format == CLI_WIDE, "KEPT BECAUSE", "reason");
    JSON_EACH (item, list)
        has_releasable = has_releasable || can_release(item);
    if (has_releasable && cli->format != CLI_JSON)
        puts(
            "To delete the disks of VMs that have moved to another site: skein leftovers --release "
            "--site SITE");
    if (json_is_true(json_object_get(doc, "partial")))
        fputs("warning: the leader is not responding; showing only this host's data\n", stderr);
}

struct leftovers_args {
    struct sign_args sign;
    struct file_selection s;
    bool releases;
};

CLI_COMMAND(
    cmd_leftovers, struct leftovers_args, a, (.name = "leftovers", .formats = CLI_JSON | CLI_WIDE),
    "usage: skein leftovers [--site SITE] [--host HOST] [--vm VM] [-o table|wide|json]\n"
    "       skein leftovers --release [--dry-run] --site SITE | --host HOST | --vm VM [options]\n\n"
    "List the files that migrations have left on the hosts, and why Skein has not deleted them.\n\n"
    "--release deletes the source disks that were kept after a move to another site. The command\n"
    "lists the files and asks for confirmation. A host deletes a file only if the VM runs on\n"
    "another host with its own copy, and no VM, image or process uses the file.\n"
    "To remove any other file, delete it on its host (virsh vol-delete PATH, or rm).\n\n",
    OPTION("--site SITE", a.s.site, "only the files on the hosts of this site"),
    OPTION("--host HOST", a.s.host, "only the files on this host"),
    OPTION("--vm VM", a.s.vm, "only the files of this VM (name or UUID)"),
    OPTION("--release", a.releases, "delete the kept source disks (operator or admin role)"),
    OPTION("--dry-run", a.sign.dry_run, "with --release: list the files, and delete nothing"),
    KEY_OPTIONS(a.sign),
    EXAMPLES("  skein leftovers\n"
             "  skein leftovers --host hv1 -o json | jq -r '.leftovers[].path'\n"
             "  skein leftovers --release --site ams --dry-run\n"
             "  skein leftovers --release --vm web1 --reason \"verified in fra\"\n"))
{
    _cleanup_json_ json_t *doc = NULL;
    int rc;
    if (a.sign.dry_run && !a.releases)
        return cli_usage(cli, "--dry-run requires --release");
    if (a.releases && a.s.site == NULL && a.s.host == NULL && a.s.vm == NULL)
        return cli_usage(cli, "--release requires --site, --host or --vm");
    if (a.releases && !a.sign.dry_run && (rc = sign_check(cli, &a.sign)) != 0)
        return rc;
    if (a.releases && !a.sign.dry_run && !a.sign.yes && !isatty(STDIN_FILENO))
        return cli_usage(cli, "cannot ask for confirmation without a terminal; use --yes");
    if (host_files_fetch(cli, "leftovers", &a.s, &doc, err) < 0)
        return cli_failed(err);
    if (a.releases)
        return release(cli, &a.sign, doc, err) < 0 ? cli_failed(err) : 0;
    show(cli, doc);
    return 0;
}
