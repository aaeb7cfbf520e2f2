/* skein plan list, show: reading plans. */

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/listing.h"
#include "agent/ctl/common/progress_watch.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/table.h"
#include "proto/canon.h"

/* ---- list ---- */

static const struct table_column list_columns[] = {
    {"PLAN", .path = "id", .absent = "?"},
    {"STATE", .path = "state", .unit = CELL_STATE, .absent = "?"},
    {"CLASS", .path = "class"},
    {"MOVES", .path = "actions", .unit = CELL_NUMBER},
    {"POLICY", .path = "policy", .wide = true},
    {"AUTHOR", .path = "author", .wide = true},
    {"MADE", .path = "made_at", .unit = CELL_AGO},
    {"EXPIRES", .path = "expires_at", .wide = true},
    {"REASON", .path = "reason", .cut = true},
};

static void warn_if_empty(const json_t *doc)
{
    if (json_array_size(json_at(doc, "plans")) == 0)
        fputs("there are no plans; try: skein status\n", stderr);
}

CLI_COMMAND(
    cmd_plan_list, int, limit, (.name = "plan list", .formats = CLI_JSON | CLI_WIDE | CLI_NAME),
    "usage: skein plan list [--limit N] [-o table|wide|name|json] [--socket PATH]\n\n"
    "List the plans that the cluster has stored, newest first.\n\n",
    OPTION_NUMBER("-n, --limit N", limit, 0, 500, "show at most N plans (default: 100)"),
    EXAMPLES("  skein plan list\n"
             "  skein plan list -o json | jq -r '.plans[] | select(.state == \"FAILED\") | .id'\n"))
{
    _cleanup_(freep) char *path =
        limit > 0 ? xasprintf("/v1/plans?limit=%d", limit) : xstrdup("/v1/plans");
    const struct listing plans = {path, "plans", list_columns, ARRAY_SIZE(list_columns),
                                  warn_if_empty};
    return listing_print_all(cli, &plans);
}

/* ---- show ---- */

static int follow(const struct cli *cli, const json_t *doc)
{
    _cleanup_json_ json_t *last = NULL;
    struct err err = {0};
    bool json = cli->format == CLI_JSON;
    FILE *to = json ? stderr : stdout;
    fputc('\n', to);
    if (plan_follow(cli, text_or(doc, "id", cli->operands[0]), to, 0, &last, &err) < 0)
        return cli_failed(&err);
    if (json)
        cli_print_json(last);
    return 0;
}

CLI_COMMAND(cmd_plan_show, bool, follows,
            (.name = "plan show", .formats = CLI_JSON | CLI_WIDE, .min = 1, .max = 1),
            "usage: skein plan show [-f] [-o table|wide|json] [--socket PATH] PLAN\n\n"
            "Show a plan's actions, their reasons and their progress. PLAN is a plan ID or an ID "
            "prefix.\n\n",
            OPTION("-f, --follow", follows, "show the progress until the plan ends"),
            HELP_ENTRY("-o wide",
                       "also show the tuning of each migration, all refusals and the digest"),
            EXAMPLES("  skein plan show 3f2a9c\n"
                     "  skein plan show -f 3f2a9c\n"
                     "  skein plan show 3f2a9c -o json | jq .body.refused\n"))
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = cli_plan_id(cli, cli->operands[0]);
    if (rc != 0)
        return rc;
    _cleanup_(freep) char *path = xasprintf("/v1/plans/%s", cli->operands[0]);
    if (cli_get(cli, path, &doc, err) < 0)
        return cli_failed(err);
    if (cli->format != CLI_JSON)
        plan_view(stdout, doc, cli->format == CLI_WIDE);
    else if (!follows)
        cli_print_json(doc);
    if (follows)
        return follow(cli, doc);
    if (cli->format != CLI_JSON && !plan_has_ended(text_of(doc, "state"))) {
        const json_t *progress = json_at(doc, "plan_progress");
        progress_print_obstacle(stdout, progress);
    }
    return 0;
}
