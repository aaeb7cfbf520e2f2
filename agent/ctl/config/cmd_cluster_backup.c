/* skein cluster backup and restore: the replicated state in one file (core/state/backup.h). */
#include <sys/stat.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dry_run.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/output.h"
#include "agent/ctl/config/cmd_config_file.h"
#include "agent/ctl/orders/cmd_cluster.h"
#include "agent/ctl/policy/order_limits.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/text.h"
#include "proto/backup_limit.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define PART_BYTES (96u << 10) /* upload size; leaves room for 1,000 host names in the command */

static void describe(const json_t *file, FILE *to)
{
    _cleanup_json_ json_t *header = text_sanitize_json_copy(json_at(file, "backup"));
    const json_t *contents = json_at(header, "contents"), *orders = json_at(contents, "orders");
    local_time_printf(to, "Cluster:            %s\nTaken:              %s on %s\n",
                      text_of(header, "cluster"), text_of(header, "taken_at"),
                      text_of(header, "host"));
    fprintf(to, "High availability:  %s\n",
            json_path_is_true(contents, "ha_enabled") ? "enabled" : "disabled");
    fprintf(to,
            "Contents:           VMs %lld, tested fence devices %lld, rules %lld, settings and "
            "tags %lld\n",
            (long long)number_at(contents, "vms"), (long long)number_at(contents, "fence_devices"),
            (long long)number_at(contents, "rules"), (long long)number_at(contents, "settings"));
    JSON_EACH (order, orders)
        fprintf(to, "Standing order:     for policy %s, by %s\n", text_of(order, "policy"),
                text_of(order, "person"));
}

static int read_backup(const char *path, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    size_t len;
    if (file_read_text(path, CLUSTER_BACKUP_BYTES_MAX, &text, &len, err) < 0 ||
        canon_check_size(text, len, path, err) < 0)
        return -(int)err->code;
    if (canon_parse(text, len, path, ret, err) < 0)
        return err_wrap(err, "the file is not a complete backup");
    if (strcmp(text_of(*ret, "schema"), "skein.backup/1") != 0)
        return err_set(err, ERR_INVALID, "%s was not written by skein cluster backup", path);
    return 0;
}

/* ---- backup ---- */

static void list_host_files(const json_t *file)
{
    _cleanup_json_ json_t *files = text_sanitize_json_copy(json_at(file, "backup.host_files"));
    puts("\nThe backup does not contain these directories, so back them up too:");
    JSON_EACH (f, files)
        printf("  %-17s %s: %s\n", text_of(f, "path"), text_of(f, "where"), text_of(f, "content"));
}

/* Returns the path of the backup file. The operand may be a file name, a directory or NULL. In the
 * last two cases, the file is named after the cluster and the time of the backup. */
static char *backup_path(const char *operand, const json_t *file)
{
    struct stat st;
    if (operand != NULL && (stat(operand, &st) < 0 || !S_ISDIR(st.st_mode)))
        return xstrdup(operand);
    _cleanup_(freep) char *name =
        xasprintf("%s-%s.json", text_of(file, "backup.cluster"), text_of(file, "backup.taken_at"));
    for (char *c = name; (c = strpbrk(c, ":/")) != NULL;)
        *c = '-';
    return operand != NULL ? xasprintf("%s/%s", operand, name) : TAKE_PTR(name);
}

CLI_COMMAND(
    cmd_cluster_backup, struct sign_args, sign,
    (.name = "cluster backup", .formats = CLI_JSON, .max = 1),
    "usage: skein cluster backup [--key FILE] [FILE]\n\n"
    "Write the cluster state to one signed file: settings, tags, rules, policies, standing "
    "orders,\n"
    "high availability with the VM definitions and fence drills, and the history. The default\n"
    "file name consists of the cluster's name and the time, and \"-\" means standard output.\n"
    "The file contains the secrets in your settings. Requires the admin role.\n\n"
    "FILE can replace only an earlier backup. Each voter also keeps recent backups in\n"
    "/var/lib/skein-backups.\n\n",
    SIGNED_BY(sign), HELP_ENTRY("-o json", "print the file's name and description"),
    EXAMPLES("  skein cluster backup\n"
             "  skein cluster backup /srv/backup/skein.json\n"))
{
    _cleanup_json_ json_t *file = NULL, *earlier = NULL;
    if (sign_command(cli, &sign, json_pack("{s:s}", "type", "cluster-backup"), CLUSTER_ROUTE, &file,
                     err) < 0)
        return cli_failed(err);
    _cleanup_(freep) char *path = backup_path(cli->n_operands > 0 ? cli->operands[0] : NULL, file);
    if (strcmp(path, "-") == 0) {
        output_make_private();
        cli_print_json(file);
        return 0;
    }
    struct stat st;
    if (stat(path, &st) == 0 &&
        (!S_ISREG(st.st_mode) || (st.st_size > 0 && read_backup(path, &earlier, err) < 0))) {
        err_set(err, ERR_EXISTS, "%s exists and is not a backup; choose another name", path);
        return cli_failed(err);
    }
    _cleanup_(freep) char *text = json_dumps(file, JSON_INDENT(1) | JSON_SORT_KEYS);
    if (file_write(path, text, strlen(text), FILE_KEY_MODE, FILE_ANY_GROUP, err) < 0)
        return cli_failed(err);
    if (cli->format == CLI_JSON) {
        _cleanup_json_ json_t *result =
            json_pack("{s:o?, s:O?}", "file", json_string(path), "backup", json_at(file, "backup"));
        cli_print_json(result);
        return 0;
    }
    printf("File:               %s\n", path);
    describe(file, stdout);
    list_host_files(file);
    return 0;
}

/* ---- restore ---- */

struct restore_args {
    struct sign_args sign;
    bool replace, unverified, empty, force;
};

/* Returns the commands that send the backup in parts. */
static int list_parts(const struct cli *cli, const struct restore_args *a, const json_t *file,
                      json_t *parts, struct err *err)
{
    _cleanup_json_ json_t *hosts = NULL, *names = json_array();
    if (cli_call(cli, "/v1/hosts", NULL, &hosts, err) < 0)
        return -(int)err->code;
    JSON_EACH (host, json_at(hosts, "hosts"))
        json_array_append(names, json_at(host, "name"));
    _cleanup_(freep) char *text = json_dumps(file, JSON_COMPACT | JSON_ENSURE_ASCII);
    for (size_t offset = 0, size = strlen(text); offset < size; offset += PART_BYTES)
        json_array_append_new(
            parts, json_pack("{s:s, s:s%, s:I, s:I, s:O, s:b, s:b}", "type", "cluster-restore",
                             "source", text + offset, MIN(size - offset, (size_t)PART_BYTES),
                             "offset", (json_int_t)offset, "size", (json_int_t)size, "hosts", names,
                             "replace", a->replace, "unverified", a->unverified));
    return 0;
}

static int upload(const struct cli *cli, const struct restore_args *a, const json_t *file,
                  json_t **ret, struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *parts = json_array();
    if (sign_open(cli, &a->sign, &signer, err) < 0 || list_parts(cli, a, file, parts, err) < 0)
        return -(int)err->code;
    JSON_EACH (part, parts) {
        if (json_array_size(parts) > 1)
            fprintf(stderr, "sending the backup: %lld of %lld KiB\n",
                    (long long)number_at(part, "offset") >> 10,
                    (long long)number_at(part, "size") >> 10);
        json_decref(TAKE_PTR(*ret));
        if (sign_post(cli, signer, json_incref(part), CLUSTER_ROUTE, ret, err) < 0)
            return -(int)err->code;
    }
    return 0;
}

/* Without a difference, any standing order may end. */
static int check_drains(const struct cli *cli, const json_t *difference, struct err *err)
{
    if (difference == NULL)
        return order_check_removals(cli, "", NULL, err);
    JSON_EACH (policy, json_at(difference, "stopped_policies"))
        if (order_check_removals(cli, "", json_string_value(policy), err) < 0)
            return -(int)err->code;
    return 0;
}

static int accept_loss(const struct cli *cli, const struct sign_args *sign, struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    int rc = sign_prompt_for_confirmation(cli, sign, "Continue without the lost state?");
    if (rc != 0)
        return rc;
    if (sign_command(cli, sign, json_pack("{s:s}", "type", "cluster-accept-loss"), CLUSTER_ROUTE,
                     &answer, err) < 0)
        return cli_failed(err);
    return cli_print_result(cli, answer,
                            "The cluster continues with its current state. To protect the VMs "
                            "again, run: skein ha enable\n");
}

CLI_COMMAND(
    cmd_cluster_restore, struct restore_args, a,
    (.name = "cluster restore", .formats = CLI_JSON, .max = 1),
    "usage: skein cluster restore [--key FILE] [--dry-run] [--replace] FILE\n"
    "       skein cluster restore [--key FILE] --empty\n\n"
    "Restore the cluster state from a backup, after the voters have lost it. The agents must be\n"
    "running and have a leader. Requires the admin role.\n\n"
    "Users and revocations stay as they are now, and no plan, approval or token returns. Drained\n"
    "hosts return as cordoned. A protected VM that was running at the time of the backup and runs\n"
    "nowhere now is restarted only after every host has reported its VMs or is proven to be "
    "off.\n\n",
    KEY_OPTIONS(a.sign),
    OPTION("--dry-run", a.sign.dry_run, "only describe the backup, and show what would change"),
    OPTION("--replace", a.replace, "overwrite the configuration of a cluster that has one"),
    OPTION("--force", a.force, "continue even if a host's shutdown then stops its VMs"),
    OPTION("--unverified", a.unverified,
           "skip the check of the backup's signature, which fails if\n"
           "the signing host has been revoked since"),
    OPTION("--empty", a.empty, "accept the loss of the state, and continue without a backup"),
    HELP_ENTRY("-o json", "print the agent's response"),
    EXAMPLES("  skein cluster restore --dry-run /srv/backup/skein.json\n"
             "  skein cluster restore /srv/backup/skein.json\n"))
{
    _cleanup_json_ json_t *file = NULL, *answer = NULL;
    if (a.empty && (cli->n_operands > 0 || a.replace || a.unverified))
        return cli_usage(cli, "--empty cannot be used with a backup or its options");
    if (!a.empty && cli->n_operands == 0)
        return cli_usage(cli, "FILE is missing; each voter has backups in /var/lib/skein-backups");
    int rc =
        a.sign.dry_run && !a.empty ? sign_check_values(cli, &a.sign) : sign_check(cli, &a.sign);
    if (rc != 0)
        return rc;
    if (a.empty)
        return accept_loss(cli, &a.sign, err);
    if (read_backup(cli->operands[0], &file, err) < 0)
        return cli_failed(err);
    describe(file, cli_text_stream(cli));
    _cleanup_json_ json_t *status = a.replace ? fetch_optional(cli, "/v1/status") : NULL;
    if (json_path_is_true(file, "backup.contents.ha_enabled") &&
        json_is_false(json_at(status, "ha.enabled")))
        fputs("warning: the restore enables high availability again; to keep it disabled, run "
              "afterwards: skein ha disable\n",
              stderr);
    if (json_path_is_true(file, "backup.contents.ha_enabled") && !a.replace)
        fputs("warning: if a VM has migrated since the backup and is now shut off, you must start "
              "it yourself\n",
              stderr);
    _cleanup_json_ json_t *difference = NULL;
    if (a.sign.dry_run || a.replace)
        difference = config_show_restore_difference(cli, file, cli_text_stream(cli));
    if (a.replace && !a.force && check_drains(cli, difference, err) < 0)
        return cli_failed(err);
    if (a.sign.dry_run) {
        /* A backup can also be described without a cluster. */
        _cleanup_json_ json_t *parts = json_array(), *backup = json_copy(json_at(file, "backup"));
        json_object_update(backup, difference);
        if (difference == NULL || list_parts(cli, &a, file, parts, err) < 0)
            return cli_print_result(cli, backup, "Nothing was restored.\n");
        if (dry_run_report(cli, &a.sign, json_incref(json_array_get(parts, 0)), backup, err) < 0)
            return cli_failed(err);
        fputs("Nothing was restored.\n", cli_text_stream(cli));
        return 0;
    }
    if ((rc = sign_prompt_for_confirmation(cli, &a.sign, "Restore this backup?")) != 0)
        return rc;
    if (upload(cli, &a, file, &answer, err) < 0)
        return cli_failed(err);
    return cli_print_result(cli, answer,
                            "The backup is restored. Repeat the changes that were made after the "
                            "backup, and check: skein status\n");
}
