/* skein history: who moved what, when and why, in the whole cluster. */
#include <time.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/subject.h"
#include "agent/ctl/inspect/measurements.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/table.h"
#include "proto/canon.h"

#define LIMIT_DEFAULT 50
#define LIMIT_MAX 100000

static char *time_cell(const json_t *record)
{
    return xstrdup(LOCAL_TIMESTAMP(time_at(record, "at")));
}

static char *host_cell(const json_t *record)
{
    if (text_at(record, "to") == NULL)
        return xstrdup(text_or(record, "host", "-"));
    return xasprintf("%s -> %s", text_or(record, "host", "?"), text_at(record, "to"));
}

/* Appends text like " (limit: 75 -> 80)". */
static void add_changes(struct buf *text, const json_t *changes)
{
    JSON_EACH_AT (i, change, changes) {
        buf_addf(text, "%s%s", i == 0 ? " (" : "; ", text_of(change, "key"));
        if (text_at(change, "old") != NULL || text_at(change, "new") != NULL)
            buf_addf(text, ": %s -> %s", text_or(change, "old", "unset"),
                     text_or(change, "new", "unset"));
    }
    if (json_array_size(changes) > 0)
        buf_adds(text, ")");
}

static char *why_cell(const json_t *record)
{
    _cleanup_(buf_done) struct buf why = {0};
    buf_adds(&why, text_of(record, "reason"));
    if (text_at(record, "message") != NULL)
        buf_addf(&why, " (%s)", text_at(record, "message"));
    add_changes(&why, json_at(record, "changes"));
    return plan_describe_transfer(why.data, json_at(record, "parameters"));
}

static const struct table_column columns[] = {
    {"TIME", .cell = time_cell},
    {"EVENT", .path = "event", .absent = "?"},
    {"VM", .path = "vm", .other = "uuid"},
    {"HOST", .cell = host_cell},
    {"RESULT", .path = "state", .unit = CELL_STATE},
    {"BY", .path = "person", .other = "approvers"},
    {"APPROVED BY", .path = "approvers", .wide = true},
    {"DOWNTIME", .path = "downtime_ms", .unit = CELL_MS, .wide = true},
    {"COPIED", .path = "transferred_mib", .unit = CELL_MIB, .wide = true},
    {"NOT SENT", .path = "saved_mib", .unit = CELL_MIB, .wide = true},
    {"PLAN", .path = "plan"},
    {"WHY", .cell = why_cell, .wrap = true},
};

static void print_history(const struct cli *cli, const json_t *doc)
{
    const json_t *records = json_object_get(doc, "records");
    size_t n = json_array_size(records);
    table_print_all(stdout, columns, ARRAY_SIZE(columns), records, cli->format == CLI_WIDE);
    fflush(stdout);
    if (n == 0)
        puts("no matching records");
    else if (number_at(doc, "total") > (int64_t)n)
        fprintf(stderr, "showing the newest %zu of %lld records; use --limit to see more\n", n,
                (long long)number_at(doc, "total"));
}

static void add_name(struct buf *path, const char *key, const char *name)
{
    buf_addf(path, "&%s=", key);
    buf_add_url_encoded(path, name, "-._");
}

/* key NULL: the records of all hosts and VMs. */
static int fetch(const struct cli *cli, const char *base, const char *key, const char *name,
                 json_t **ret, struct err *err)
{
    _cleanup_(buf_done) struct buf path = {0};
    buf_adds(&path, base);
    if (key != NULL)
        add_name(&path, key, name);
    json_decref(TAKE_PTR(*ret));
    return cli_get(cli, path.data, ret, err);
}

static int fetch_for(const struct cli *cli, const char *base, const char *word, json_t **ret,
                     struct err *err)
{
    _cleanup_(subject_ref_done) struct subject_ref subject = {0};
    int rc = subject_find(cli, word, &subject, err);
    if (rc == 0)
        return fetch(cli, base, subject.is_host ? "host" : "vm", subject.id, ret, err);
    if (rc != -ERR_NOT_FOUND)
        return rc;
    /* A deleted VM or a removed host is still in the history. */
    const struct err unknown = *err;
    rc = fetch(cli, base, subject.is_host ? "host" : "vm", subject.id, ret, err);
    if (rc == 0 && number_at(*ret, "total") == 0 && subject.id == word)
        rc = fetch(cli, base, "host", subject.id, ret, err);
    if (rc == 0 && number_at(*ret, "total") == 0)
        rc = fetch(cli, base, "rule", starts_with(word, "rule/") ? word + strlen("rule/") : word,
                   ret, err);
    if (rc < 0 || number_at(*ret, "total") > 0)
        return rc;
    *err = unknown;
    return -ERR_NOT_FOUND;
}

/* Explains an empty result if the whole history has no record of the user. */
static void note_unknown_user(const struct cli *cli, const char *user)
{
    _cleanup_json_ json_t *doc = NULL;
    struct err err = {0};
    if (fetch(cli, "/v1/timeline?limit=1", "user", user, &doc, &err) == 0 &&
        number_at(doc, "total") == 0)
        fprintf(stderr,
                "note: no user \"%.64s\" appears in the history; for the users' names, run: skein "
                "user list\n",
                user);
}

struct history_args {
    const char *since, *until, *user;
    int limit;
};

CLI_COMMAND(
    cmd_history, struct history_args, a,
    (.name = "history", .formats = CLI_JSON | CLI_WIDE, .max = 1),
    "usage: skein history [--since TIME] [--until TIME] [--user NAME] [--limit N]\n"
    "                     [-o table|wide|json] [VM|HOST|RULE]\n\n"
    "Show who moved which VM, when and why, oldest first. The history covers the whole cluster,\n"
    "and every agent gives the same answer. It includes migrations by users and policies,\n"
    "migrations outside Skein (virsh), drains, rolling updates, cordons, holds and freezes.\n"
    "It also has the start and end of each alarm, and the old and new value of each change.\n\n"
    "With VM or HOST, show only its records, even if it no longer exists. If a host and a VM have\n"
    "the same name, write host/NAME or vm/NAME.\n\n",
    OPTION("--since TIME", a.since,
           "show only the records since TIME, such as 90m, 7d, 22:00,\n"
           "10pm, yesterday, monday or 2026-12-24, in your local time zone"),
    OPTION("--until TIME", a.until, "show only the records before TIME"),
    OPTION("--user NAME", a.user, "show only what this user requested or approved"),
    OPTION_NUMBER("-n, --limit N", a.limit, LIMIT_DEFAULT, LIMIT_MAX,
                  "show the newest N records (default: 50)"),
    HELP_ENTRY("-o wide", "add the approvers, the downtime, and the data sent and saved"),
    EXAMPLES("  skein history\n"
             "  skein history web1\n"
             "  skein history hv3 --since 7d\n"
             "  skein history --since 22:00\n"
             "  skein history --user anna -o json | jq -r '.records[].vm'\n"))
{
    _cleanup_json_ json_t *doc = NULL;
    _cleanup_(buf_done) struct buf path = {0};
    int64_t seconds = 0, until_ago = 0;
    if (measurements_parse_time("--since", a.since, &seconds, err) < 0 ||
        measurements_parse_time("--until", a.until, &until_ago, err) < 0)
        return cli_usage(cli, "%s", err->msg);
    if (a.since != NULL && until_ago >= seconds)
        return cli_usage(cli, "--until must be later than --since");
    buf_addf(&path, "/v1/timeline?limit=%d", a.limit);
    if (a.since != NULL)
        buf_addf(&path, "&seconds=%lld", (long long)seconds);
    if (a.until != NULL)
        buf_addf(&path, "&until=%lld", (long long)(time(NULL) - until_ago));
    if (a.user != NULL)
        add_name(&path, "user", a.user);
    int rc = cli->n_operands > 0 ? fetch_for(cli, path.data, cli->operands[0], &doc, err)
                                 : fetch(cli, path.data, NULL, NULL, &doc, err);
    if (rc < 0)
        return cli_failed(err);
    if (cli->format == CLI_JSON)
        cli_print_json(doc);
    else
        print_history(cli, doc);
    if (a.user != NULL && number_at(doc, "total") == 0)
        note_unknown_user(cli, a.user);
    return 0;
}
