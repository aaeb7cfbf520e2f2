#include "agent/ctl/inspect/cmd_audit_archive.h"

#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <unistd.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/duration.h"
#include "agent/ctl/common/sign.h"
#include "agent/ctl/inspect/audit_fetch.h"
#include "proto/base/clock.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define KEEP_MAX_S ((int64_t)3650 * 86400)

struct archive_args {
    struct sign_args sign;
    const char *host, *keep;
};

static void format_root(const struct merkle_tree *tree, char ret[HASH_HEX_SIZE])
{
    uint8_t root[HASH_SIZE];
    merkle_root(tree, root);
    hash_hex(root, ret);
}

static int check_export(const struct audit_export *e, struct err *err)
{
    char hex[HASH_HEX_SIZE];
    format_root(&e->tree, hex);
    if (json_path_equals(e->head, "checkpoint.body.root", hex))
        return 0;
    return err_set(err, ERR_CONFLICT,
                   "the records do not match the signed checkpoint, so nothing was archived; run: "
                   "skein audit verify");
}

static int sync_directory_of(const char *path, struct err *err)
{
    _cleanup_(freep) char *copy = xstrdup(path);
    int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC), rc = 0;
    if (fd < 0 || fsync(fd) < 0)
        rc = err_set(err, ERR_IO, "cannot sync the directory of %s: %m", path);
    if (fd >= 0)
        close(fd);
    return rc;
}

/* The file becomes the only copy of the records, so it must be on the disk before they are deleted.
 */
static int write_archive(const struct audit_export *e, const char *path, struct err *err)
{
    FILE *file = fopen(path, "wxe");
    if (file == NULL)
        return err_set(err, ERR_IO, "cannot create %s: %m", path);
    int rc = audit_export_write(e, file, path, err);
    if (rc == 0 && fsync(fileno(file)) < 0)
        rc = err_set(err, ERR_IO, "cannot write to %s: %m", path);
    fclose(file);
    if (rc == 0)
        rc = sync_directory_of(path, err);
    if (rc < 0)
        unlink(path);
    return rc;
}

static int delete_records(const struct cli *cli, const struct signer *signer,
                          const struct audit_export *e, struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    _cleanup_(freep) char *route = audit_path(e->host, "/archive");
    char root[HASH_HEX_SIZE];
    format_root(&e->old_tree, root);
    json_t *command =
        json_pack("{s:s, s:s, s:I, s:s}", "type", "audit-archive", "host", text_of(e->head, "host"),
                  "records", (json_int_t)e->n_old, "root", root);
    return sign_post(cli, signer, command, route, &answer, err);
}

/* Returns the exit status. */
static int archive(const struct cli *cli, const struct archive_args *a, int64_t keep_s,
                   struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_(audit_export_done) struct audit_export e = {.host = a->host,
                                                          .cutoff = clock_wall() - keep_s * 1000};
    const char *path = cli->operands[0];
    if (sign_open(cli, &a->sign, &signer, err) < 0 || audit_export_fetch(cli, &e, err) < 0 ||
        check_export(&e, err) < 0)
        return cli_failed(err);
    uint64_t n = e.n_old - e.n_archived;
    _cleanup_json_ json_t *result =
        json_pack("{s:s, s:o?, s:I, s:I}", "host", text_of(e.head, "host"), "file",
                  n > 0 ? json_string(path) : NULL, "deleted", (json_int_t)n, "archived",
                  (json_int_t)e.n_old);
    if (n == 0)
        return cli_print_result(cli, result,
                                "No record is older than %s, so no file was written.\n", a->keep);
    if (!a->sign.dry_run && write_archive(&e, path, err) < 0)
        return cli_failed(err);
    if (delete_records(cli, signer, &e, err) < 0) {
        if (!a->sign.dry_run)
            err_wrap(err, "%s was written, but the host has not confirmed the deletion", path);
        return cli_failed(err);
    }
    return cli_print_result(cli, result,
                            "Moved the records %" PRIu64 " to %" PRIu64
                            " to %s, which is now their only copy.\n",
                            e.n_archived + 1, e.n_old, path);
}

CLI_COMMAND(
    cmd_audit_archive, struct archive_args, a,
    (.name = "audit archive", .formats = CLI_JSON, .max = 1),
    "usage: skein audit archive [--key FILE] [--host HOST] [--keep TIME] FILE\n\n"
    "Export a host's audit log to a new file, and then delete the old records from the host.\n"
    "To verify the whole history, pass all archives and a new export to skein audit verify.\n"
    "Requires the admin role.\n\n",
    SIGNED_BY(a.sign),
    OPTION("--host HOST", a.host, "archive the log of this host (default: the connected host)"),
    OPTION_OR("--keep TIME", a.keep, "365d", "keep newer records on the host (default: 365d)"),
    EXAMPLES("  skein audit archive hv1-2026.audit\n"
             "  skein audit archive --host hv2 --keep 90d hv2-2026.audit\n"))
{
    int64_t keep_s;
    if (cli->n_operands == 0 || strcmp(cli->operands[0], "-") == 0)
        return cli_usage(cli, "specify the name of a new file");
    if (duration_parse("--keep", a.keep, KEEP_MAX_S, &keep_s, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (access(cli->operands[0], F_OK) == 0) {
        err_set(err, ERR_EXISTS, "%s exists; choose another name", cli->operands[0]);
        return cli_failed(err);
    }
    int rc = sign_prompt_for_confirmation(cli, &a.sign,
                                          "Delete the old records from the host after the export?");
    return rc != 0 ? rc : archive(cli, &a, keep_s, err);
}
