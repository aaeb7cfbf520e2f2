/* skein plan rollback: a signed request that what a plan moved goes back to where it was. */
#include <unistd.h>

#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/lifetime.h"
#include "agent/ctl/plan/self_approval.h"
#include "agent/ctl/show/text.h"
#include "planner/core/plan/plan_doc.h"
#include "proto/base/shell.h"
#include "proto/canon.h"

#define MOVES_MAX 150 /* what fits into one signed command */

struct rollback_args {
    struct sign_args sign;
    struct wait_args wait;
};

static bool has_succeeded(const json_t *doc, const char *action)
{
    return json_path_equals(json_find_object_by_string(json_at(doc, "results"), "action", action),
                            "state", "SUCCEEDED");
}

/* [{"uuid", "to"}]: each VM to where its first move took it from. Lines for people on `to`. */
static int moves_back(const json_t *doc, FILE *to, json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *moves = json_array(), *actions = plan_list_actions(json_at(doc, "body"));
    JSON_EACH (action, actions) {
        const char *uuid = text_of(action, "uuid"), *from = text_of(action, "from");
        if (!text_is_move(action) || !has_succeeded(doc, text_of(action, "id")) ||
            json_find_object_by_string(moves, "uuid", uuid) != NULL)
            continue;
        json_array_append_new(moves, json_pack("{s:s, s:s}", "uuid", uuid, "to", from));
        fprintf(to, "  %s  back to %s\n", text_or(action, "vm", "?"), from);
    }
    fflush(to);
    if (json_array_size(moves) == 0)
        return err_set(err, ERR_CONFLICT,
                       "plan %s has not migrated any VM, so there is nothing to roll back",
                       text_or(doc, "id", "?"));
    if (json_array_size(moves) > MOVES_MAX)
        return err_set(err, ERR_LIMIT,
                       "the plan has %zu migrations, but a rollback can have at most %d",
                       json_array_size(moves), MOVES_MAX);
    *ret = TAKE_PTR(moves);
    return 0;
}

/* The plan as it is named by its own body, not by who answered. */
static int read_plan(const struct cli *cli, json_t **ret, char digest[HASH_HEX_SIZE],
                     struct err *err)
{
    if (plan_fetch_verified(cli, cli->operands[0], ret, digest, err) < 0)
        return -(int)err->code;
    if (!plan_has_ended(text_of(*ret, "state")))
        return err_set(err, ERR_CONFLICT,
                       "plan %.12s is %s and must end before a rollback; try: %s", digest,
                       text_or(*ret, "state", "?"), SHELL("skein plan cancel %.12s", digest));
    return 0;
}

static int request(const struct cli *cli, const struct rollback_args *args, struct signer **signer,
                   json_t **ret, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL, *moves = NULL;
    char digest[HASH_HEX_SIZE];
    int rc;
    if ((rc = read_plan(cli, &doc, digest, err)) < 0 ||
        (rc = moves_back(doc, cli_text_stream(cli), &moves, err)) < 0)
        return rc;
    _cleanup_json_ json_t *command =
        json_pack("{s:s, s:s%, s:s, s:O}", "type", "rollback", "plan", digest,
                  (size_t)(PLAN_ID_SIZE - 1), "digest", digest, "moves", moves);
    if (!args->sign.dry_run) /* the signed command gets the exact reason for a refusal */
        command_preview_unsigned(cli, command, &(struct err){0});
    if ((rc = sign_open(cli, &args->sign, signer, err)) < 0)
        return rc;
    if (!args->sign.yes && !confirm("roll back plan %.12s as %s?", digest, sign_name(*signer)))
        return err_set(err, ERR_CANCELLED, "nothing was signed");
    _cleanup_(freep) char *path = xasprintf("/v1/plans/%.12s/rollback", digest);
    /* The VMs return with the same data, but may get a smaller share of the link. */
    msec needed = 2 * lifetime_for_plan(0, json_object_get(doc, "body"));
    return sign_post_for(cli, *signer, needed, TAKE_PTR(command), path, ret, err);
}

CLI_COMMAND(
    cmd_plan_rollback, struct rollback_args, args,
    (.name = "plan rollback", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein plan rollback [--key FILE] [--yes] [--reason TEXT] [--wait[=SECONDS]] PLAN\n\n"
    "Migrate the VMs of a finished plan back to their original hosts. The command shows the\n"
    "migrations, asks for confirmation, and prints the ID of a new plan. If PLAN is still\n"
    "running, cancel it first. Requires the operator or admin role.\n\n"
    "The new plan must satisfy all rules. It needs approval, unless PLAN was approved with skein\n"
    "plan approve --rollback and that approval is still valid. If the roster allows\n"
    "self-approval, the command shows the new plan and asks whether to run it. In a script, use\n"
    "--yes --wait for the same result.\n\n"
    "If VMs return to a site that is being drained, the request pauses that drain.\n\n",
    SIGNING_OPTIONS(args.sign), WAIT_OPTION(args.wait),
    HELP_ENTRY("-o json", "print the agent's response, or with --wait the finished plan"),
    EXAMPLES("  skein plan rollback --dry-run 3f2a9c1b7d10\n"
             "  skein plan rollback --wait 3f2a9c1b7d10\n"))
{
    _cleanup_json_ json_t *answer = NULL;
    int rc;
    if ((rc = cli_plan_id(cli, cli->operands[0])) != 0 || (rc = wait_check(cli, &args.wait)) != 0 ||
        (rc = sign_check(cli, &args.sign)) != 0)
        return rc;
    if (!args.sign.yes && !isatty(STDIN_FILENO))
        return cli_usage(cli, "cannot ask for confirmation without a terminal; use --yes");
    _cleanup_(sign_closep) struct signer *signer = NULL;
    if (request(cli, &args, &signer, &answer, err) < 0)
        return cli_failed(err);
    if (strcmp(text_or(answer, "state", "?"), "PENDING_APPROVAL") != 0)
        return wait_answered(cli, answer, false, &args.wait);
    struct self_approval approval = self_approval_open(cli, signer, &args.sign, &args.wait);
    return self_approve_request(&approval, answer, &args.wait);
}
