/* skein audit: this host's log of records, under a Merkle tree whose head is signed, cosigned by
 * voters and committed. */
#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/inspect/audit_check.h"
#include "agent/ctl/inspect/audit_fetch.h"
#include "agent/ctl/inspect/cmd_audit_archive.h"
#include "agent/ctl/inspect/record.h"
#include "agent/ctl/show/table.h"
#include "proto/canon.h"

#define PAGE 500      /* entries asked for at once by prove */
#define LIST_MAX 1000 /* the store gives no more at once */

/* ---- list ---- */

static char *details_cell(const json_t *entry)
{
    return record_details(json_at(entry, "record"), false);
}

static const struct table_column columns[] = {
    {"SEQ", .path = "seq", .unit = CELL_NUMBER},      {"AT", .path = "at"},
    {"EVENT", .path = "record.event", .absent = "?"}, {"PLAN", .path = "record.plan", .absent = ""},
    {"DETAILS", .cell = details_cell, .wrap = true},
};

static char *entries_path(int from, int limit)
{
    return from > 0 ? xasprintf("/v1/audit?from=%d&limit=%d", from, limit)
                    : xasprintf("/v1/audit?limit=%d", limit);
}

struct list_args {
    const char *host;
    int from, limit;
};

static CLI_COMMAND(
    cmd_audit_list, struct list_args, a, (.name = "audit list", .formats = CLI_JSON),
    "usage: skein audit list [--host HOST] [--from SEQ] [--limit N] [-o table|json]\n\n"
    "List the newest records in one host's audit log. To see who moved which VM in the whole\n"
    "cluster, use skein history.\n\n",
    OPTION("--host HOST", a.host,
           "read the log of this host (default: the host that you are connected to)"),
    OPTION_NUMBER("--from SEQ", a.from, 0, INT32_MAX, "start at this sequence number instead"),
    OPTION_NUMBER("-n, --limit N", a.limit, 100, LIST_MAX, "show at most N records (default: 100)"),
    EXAMPLES("  skein audit list --limit 20\n"
             "  skein audit list -o json | jq '.entries[].record | select(.event == "
             "\"move.failed\")'\n"))
{
    _cleanup_json_ json_t *doc = NULL;
    if (a.host != NULL && a.host[strcspn(a.host, " &#%?")] != '\0')
        return cli_usage(cli, "--host: this is not a host name");
    _cleanup_(freep) char *entries = entries_path(a.from, a.limit);
    _cleanup_(freep) char *path =
        xasprintf("%s%s%s", entries, a.host != NULL ? "&host=" : "", a.host != NULL ? a.host : "");
    if (cli_get(cli, path, &doc, err) < 0)
        return cli_failed(err);
    if (cli->format == CLI_JSON)
        cli_print_json(doc);
    else
        table_print_all(stdout, columns, ARRAY_SIZE(columns), json_object_get(doc, "entries"),
                        false);
    return 0;
}

/* ---- verify ---- */

static const struct table_column log_columns[] = {
    {"HOST", .path = "host", .absent = "?"},
    {"RECORDS", .path = "records", .unit = CELL_NUMBER},
    {"SIGNED AT", .path = "at", .absent = "?"},
    {"COSIGNED BY", .path = "cosigned_by", .unit = CELL_LIST, .absent = "nobody"},
    {"ROOT", .path = "root", .absent = "?"},
};

static void print_logs(const json_t *doc)
{
    table_print_all(stdout, log_columns, ARRAY_SIZE(log_columns), json_at(doc, "logs"), false);
    JSON_EACH (log, json_object_get(doc, "proofs"))
        printf("%s: record %lld is in its log: %s\n", text_or(log, "host", "?"),
               (long long)number_at(log, "seq"),
               text_or(log, "record", "(the log continues from the older checkpoint)"));
    JSON_EACH (text, json_object_get(doc, "notes"))
        printf("note: %s\n", json_string_value(text));
}

static int verify_files(struct cli *cli, const struct audit_check_args *args)
{
    _cleanup_json_ json_t *doc = NULL;
    struct err err = {0};
    if (audit_check(args, cli->operands, cli->n_operands, args_now(), &doc, &err) < 0)
        return cli_failed(&err);
    if (cli_print_or_tidy(cli, &doc))
        return 0;
    print_logs(doc);
    puts("intact");
    return 0;
}

static int verify_here(struct cli *cli)
{
    _cleanup_json_ json_t *doc = NULL;
    struct err err = {0};
    if (audit_fetch_verdict(cli, NULL, &doc, &err) < 0)
        return cli_failed(&err);
    bool intact = json_is_true(json_object_get(doc, "intact"));
    if (cli->format == CLI_JSON)
        cli_print_json(doc);
    else if (intact)
        printf("intact: %lld records, root %s\n", (long long)MAX(number_at(doc, "entries"), 0),
               text_or(doc, "root", "?"));
    if (intact && cli->format != CLI_JSON && number_at(doc, "archived") > 0)
        printf("note: the first %lld records are archived; verify their files separately\n",
               (long long)number_at(doc, "archived"));
    if (intact)
        return 0;
    err_set(&err, ERR_CONFLICT, "the audit log is corrupt at record %lld: %s",
            (long long)MAX(number_at(doc, "broken_seq"), 0),
            text_or(doc, "message", "no reason is given"));
    return cli_failed(&err);
}

static CLI_COMMAND(
    cmd_audit_verify, struct audit_check_args, args,
    (.name = "audit verify", .formats = CLI_JSON, .max = INT32_MAX),
    "usage: skein audit verify [-o table|json] [--socket PATH]\n"
    "       skein audit verify [--roots PATH] [--anchors FILE] [--cosigned N] [--all] [-o FORMAT] "
    "FILE...\n\n"
    "Verify that an audit log has not been changed. The exit status is 1 if a record was altered,\n"
    "removed, inserted or moved.\n\n"
    "Without FILE, the agent checks its whole log against the signed checkpoints and those that\n"
    "the voters committed. With FILE, the command verifies the output of skein audit export or\n"
    "skein audit prove offline, using only the host root CA. Use - for standard input.\n"
    "For a log that is older than a root CA replacement, pass a file with both root CAs. If the\n"
    "directory has a crl.pem, signatures made after a host's revocation are rejected, and its\n"
    "earlier checkpoints count only if a voter that is not revoked, or an anchor, confirms "
    "them.\n\n",
    OPTION_OR("--roots PATH", args.roots, "/etc/pki/skein",
              "machines.pem, or the directory that contains it (default: /etc/pki/skein)"),
    OPTION("--anchors FILE", args.anchors,
           "also check against these externally stored checkpoints, one per line"),
    OPTION_NUMBER("--cosigned N", args.cosigned, 0, 16,
                  "require cosignatures from N other hosts (default: 0)"),
    OPTION("--all", args.all,
           "fail if the exports mention a log or archive that is not among the files"),
    EXAMPLES("  skein audit verify\n"
             "  skein audit verify --roots dc1/machines.pem hv1.audit hv2.audit hv3.audit\n"
             "  skein audit verify --roots dc1 --anchors /mnt/worm/skein.anchors hv1.audit\n"))
{
    if (cli->n_operands == 0 && (args.anchors != NULL || args.cosigned > 0 || args.all))
        return cli_usage(cli,
                         "--anchors, --cosigned and --all can only be used with exported files");
    return cli->n_operands > 0 ? verify_files(cli, &args) : verify_here(cli);
}

/* ---- export ---- */

static CLI_PLAIN_COMMAND(
    cmd_audit_export, (.name = "audit export"),
    "usage: skein audit export [--socket PATH]\n\n"
    "Export this host's audit log, except for archived records, to verify it elsewhere. The\n"
    "first line has a new checkpoint, cosigned by voters, and the latest checkpoints of the other\n"
    "hosts. Each following line is one record. Do not edit or reformat the file, because the\n"
    "signature covers the exact bytes.\n",
    EXAMPLES("  skein audit export > hv1.audit\n"
             "  skein audit export | jq -c 'select(.event == \"move.failed\")'\n"))
{
    _cleanup_(audit_export_done) struct audit_export e = {0};
    if (audit_export_fetch(cli, &e, err) < 0 ||
        audit_export_write(&e, stdout, "standard output", err) < 0)
        return cli_failed(err);
    return 0;
}

/* ---- prove ---- */

static int print_proof(const struct cli *cli, const char *what, int64_t number, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = cli_http_get_json(cli, &doc, err, "/v1/audit/%s%lld", what, (long long)number);
    if (rc < 0)
        return rc;
    json_dumpf(doc, stdout, JSON_COMPACT | JSON_SORT_KEYS);
    putchar('\n');
    return 0;
}

static bool is_about(const json_t *entry, const char *plan, const char *action)
{
    return strncmp(text_or(entry, "record.plan", ""), plan, strlen(plan)) == 0 &&
           (action == NULL || strcmp(text_or(entry, "record.action", ""), action) == 0);
}

/* Looks through the whole log. */
static int prove_plan(const struct cli *cli, const char *plan, const char *action, struct err *err)
{
    bool found = false;
    for (int64_t next = 1, n = PAGE; n == PAGE;) {
        _cleanup_json_ json_t *doc = NULL;
        _cleanup_(freep) char *path = entries_path((int)next, PAGE);
        int rc = cli_call(cli, path, NULL, &doc, err);
        if (rc < 0)
            return rc;
        JSON_EACH (entry, json_object_get(doc, "entries")) {
            next = number_at(entry, "seq") + 1; /* the log starts after its archived records */
            if (!is_about(entry, plan, action))
                continue;
            found = true;
            if ((rc = print_proof(cli, "proof?seq=", number_at(entry, "seq"), err)) < 0)
                return rc;
        }
        n = (int64_t)json_array_size(json_object_get(doc, "entries"));
    }
    return found ? 0
                 : err_set(err, ERR_NOT_FOUND,
                           "this host's audit log has no matching record; run the command on the "
                           "source, the destination or the leader");
}

struct prove_args {
    const char *plan, *action, *from;
};

static CLI_COMMAND(
    cmd_audit_prove, struct prove_args, a, (.name = "audit prove", .max = INT32_MAX),
    "usage: skein audit prove SEQ... [--socket PATH]\n"
    "       skein audit prove --plan PLAN [--action ACTION] [--socket PATH]\n"
    "       skein audit prove --from N [--socket PATH]\n\n"
    "Print proof that records are in this host's audit log. Anyone who has the host root CA can\n"
    "verify the proof. Each line of JSON contains a record, its Merkle path, and a new checkpoint\n"
    "that voters have cosigned.\n\n",
    OPTION("--plan PLAN", a.plan, "prove all records about this plan (an ID or an ID prefix)"),
    OPTION("--action ACTION", a.action, "prove only the records about this action of the plan"),
    OPTION("--from N", a.from,
           "prove that the log was only appended to since the checkpoint of N records"),
    EXAMPLES("  skein audit prove 117 > proof; skein audit verify --roots machines.pem proof\n"
             "  skein audit prove --plan 3f2a9c1b7d10 --action a1\n"
             "  skein audit prove --from 5210 | skein audit verify --anchors kept.jsonl -\n"))
{
    int number;
    int rc;
    if ((a.plan != NULL && (rc = cli_plan_id(cli, a.plan)) != 0))
        return rc;
    if ((a.plan != NULL) + (a.from != NULL) + (cli->n_operands > 0) != 1)
        return cli_usage(cli, "specify exactly one of SEQ, --plan and --from");
    if (a.action != NULL && a.plan == NULL)
        return cli_usage(cli, "--action requires --plan");
    if (a.plan != NULL)
        return prove_plan(cli, a.plan, a.action, err) < 0 ? cli_failed(err) : 0;
    if (a.from != NULL && args_number("--from", a.from, INT32_MAX, &number, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (a.from != NULL)
        return print_proof(cli, "consistency?from=", number, err) < 0 ? cli_failed(err) : 0;
    for (int i = 0; i < cli->n_operands; i++) {
        if (args_number("SEQ", cli->operands[i], INT32_MAX, &number, err) < 0)
            return cli_usage(cli, "%s", err->msg);
        if (print_proof(cli, "proof?seq=", number, err) < 0)
            return cli_failed(err);
    }
    return 0;
}

int cmd_audit(int argc, char **argv)
{
    static const struct command commands[] = {
        {"list", "List the records in this host's audit log", cmd_audit_list},
        {"verify", "Verify this host's log, or verify exported logs offline", cmd_audit_verify},
        {"export", "Export the whole log and its checkpoint as JSON lines", cmd_audit_export},
        {"archive", "Move old records from a host into a file", cmd_audit_archive},
        {"prove", "Print proof that a record is in the log", cmd_audit_prove},
    };
    return commands_run("skein audit", commands, ARRAY_SIZE(commands), NULL, argc, argv);
}
