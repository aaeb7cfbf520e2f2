/* skein plan approve, reject, cancel, pause, resume: a person's signature over a plan's digest.
 * What is signed is what was shown: the digest is recomputed here, from the body that is printed,
 * and characters that a terminal would hide or obey are printed as escapes. */
#include <unistd.h>

#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/plan/self_approval.h"
#include "agent/ctl/plan/wait.h"
#include "agent/ctl/show/text.h"
#include "planner/core/plan/plan_doc.h"
#include "proto/base/shell.h"
#include "proto/canon.h"
#include "proto/json_write.h"

static const struct verb {
    const char *type, *path, *done;
    const char *end; /* that is wanted; NULL: SUCCEEDED alone */
} verbs[] = {{"approve", "approvals", "approved", NULL},
             {"reject", "approvals", "rejected", "REJECTED"},
             {"cancel", "cancel", "cancelled", "CANCELLED"},
             {"pause", "pause", "paused", NULL},
             {"resume", "resume", "resumed", NULL}};

struct vote_args {
    struct sign_args sign;
    struct wait_args wait;
    const char *ticket;
    bool rollback, this_plan_only;
};

/* A script that approves the plans of a return one by one must not fail at the second plan. */
static bool is_included_in_earlier_approval(const json_t *doc, const struct signer *signer)
{
    const char *state = text_of(doc, "state");
    return json_path_equals(doc, "body.class", "restore") &&
           plan_approved_by(doc, sign_name(signer)) &&
           (!plan_has_ended(state) || strcmp(state, "SUCCEEDED") == 0);
}

static int sign_vote(const struct cli *cli, const struct verb *verb, const struct vote_args *args,
                     char ret_digest[HASH_HEX_SIZE], json_t **ret, struct err *err)
{
    _cleanup_(sign_closep) struct signer *signer = NULL;
    _cleanup_json_ json_t *doc = NULL;
    int rc = plan_fetch_verified(cli, cli->operands[0], &doc, ret_digest, err);
    if (rc < 0)
        return rc;
    if (args->this_plan_only || strcmp(verb->type, "approve") != 0)
        json_object_del(json_object_get(doc, "gate"), "later_plans");
    FILE *output = cli_text_stream(cli);
    msec needed = 0;
    plan_view(output, doc, cli->format == CLI_WIDE);
    fflush(stdout);
    if ((rc = sign_open(cli, &args->sign, &signer, err)) < 0)
        return rc;
    bool approves = strcmp(verb->type, "approve") == 0 && !args->sign.dry_run;
    if (approves && is_included_in_earlier_approval(doc, signer)) {
        *ret = json_pack("{s:s, s:s, s:s, s:s, s:s}", "plan", text_of(doc, "id"), "verdict",
                         verb->type, "person", sign_name(signer), "state", text_of(doc, "state"),
                         "reason", text_of(doc, "reason"));
        return 0;
    }
    if (approves)
        needed = plan_announce_approval(output, doc, signer, &(msec){0});
    _cleanup_json_ json_t *command = plan_make_vote(verb->type, doc, ret_digest, args->rollback);
    json_put_text(command, "ticket", args->ticket);
    if (!args->sign.dry_run) /* the signed command gets the refusal, which the audit log records */
        command_preview_unsigned(cli, command, &(struct err){0});
    if (!args->sign.yes &&
        !confirm("%s plan %.12s as %s?", verb->type, ret_digest, sign_name(signer)))
        return err_set(err, ERR_CANCELLED, "nothing was signed");
    _cleanup_(freep) char *to = xasprintf("/v1/plans/%.12s/%s", ret_digest, verb->path);
    return sign_post_for(cli, signer, needed, TAKE_PTR(command), to, ret, err);
}

static void say_done(const struct cli *cli, const struct verb *verb, bool follows, json_t *answer)
{
    _cleanup_json_ json_t *tidy = json_incref(answer);
    if (cli_print_or_tidy(cli, &tidy))
        return;
    const char *plan = text_or(tidy, "plan", "?"), *state = text_or(tidy, "state", "?");
    printf("%s by %s: plan %s", verb->done, text_or(tidy, "person", "?"), plan);
    if (follows) /* the next lines show the state */
        putchar('\n');
    else if (plan_has_ended(state))
        printf(" is %s\n", state);
    else
        printf(" is %s; try: %s\n", state, SHELL("skein plan show -f %s", plan));
    _cleanup_(freep) char *path = xasprintf("/v1/plans/%s", plan);
    _cleanup_json_ json_t *doc =
        strcmp(state, "PENDING_APPROVAL") == 0 ? fetch_optional(cli, path) : NULL;
    if (text_at(doc, "gate.message") != NULL)
        printf("waiting: %s\n", text_at(doc, "gate.message"));
    bool cancels = strcmp(verb->type, "cancel") == 0;
    if (cancels && plan_has_ended(state) && strcmp(state, verb->end) != 0)
        printf("the plan had ended; its alarm clears for each VM that is on neither host\n");
}

static int vote(struct cli *cli, const struct verb *verb, struct vote_args *args, struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    char digest[HASH_HEX_SIZE];
    args->wait.wanted = verb->end;
    if ((args->rollback || args->ticket != NULL) && strcmp(verb->type, "approve") != 0)
        return cli_usage(cli, "--rollback and --ticket can only be used with skein plan approve");
    int rc;
    if ((rc = cli_plan_id(cli, cli->operands[0])) != 0 ||
        (rc = wait_check(cli, &args->wait)) != 0 || (rc = sign_check(cli, &args->sign)) != 0)
        return rc;
    if (!args->sign.yes && !isatty(STDIN_FILENO))
        return cli_usage(cli, "cannot ask for confirmation without a terminal; use --yes");
    if (sign_vote(cli, verb, args, digest, &answer, err) < 0)
        return cli_failed(err);
    if (!args->wait.given || cli->format != CLI_JSON)
        say_done(cli, verb, args->wait.given, answer);
    digest[PLAN_ID_SIZE - 1] = '\0';
    return args->wait.given ? wait_for_plan(cli, digest, &args->wait) : 0;
}

CLI_COMMAND(
    cmd_plan_approve, struct vote_args, a,
    (.name = "plan approve", .formats = CLI_JSON | CLI_WIDE, .min = 1, .max = 1),
    "usage: skein plan approve [--key FILE] [--cert FILE] [--yes] [--wait[=SECONDS]] PLAN\n\n"
    "Show a plan, ask for confirmation, and approve the plan by signing its digest. The approval\n"
    "covers exactly the actions that are shown. Requires the approver or admin role.\n"
    "If a drain or a return needs several plans, the approval also covers its later plans.\n"
    "By default, the approval lasts at least four times the plan's predicted duration.\n\n",
    SIGNING_OPTIONS(a.sign), WAIT_OPTION(a.wait), WIDE_PLAN_ENTRY,
    HELP_ENTRY("-o json", "print the agent's response, or with --wait the finished plan"),
    OPTION("--rollback", a.rollback, "also approve a later rollback of this plan"),
    OPTION("--this-plan-only", a.this_plan_only,
           "do not approve the later plans of a drain or return"),
    OPTION("--ticket TEXT", a.ticket, "the change ticket, if an approval rule requires one"),
    EXAMPLES("  skein plan approve --key ~/.skein/anna.key 3f2a9c1b7d10\n"
             "  SKEIN_KEY=anna.key skein plan approve --yes --wait=300 3f2a9c1b7d10\n"))
{
    return vote(cli, &verbs[0], &a, err);
}

/* The options of the other votes. They accept the approval options only to print a helpful error.
 */
#define VOTE_OPTIONS(a, wait_option)                                                               \
    SIGNING_OPTIONS((a).sign), wait_option((a).wait),                                              \
        HELP_ENTRY("-o json", "print the agent's response, or with --wait the finished plan"),     \
        OPTION("--rollback", (a).rollback, NULL), OPTION("--ticket TEXT", (a).ticket, NULL)

CLI_COMMAND(
    cmd_plan_reject, struct vote_args, a,
    (.name = "plan reject", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein plan reject [--key FILE] [--cert FILE] [--yes] [--reason TEXT] PLAN\n\n"
    "Reject a plan, so that it never runs. One rejection is enough. Requires the approver or\n"
    "admin role.\n\n",
    VOTE_OPTIONS(a, WAIT_END_OPTION),
    EXAMPLES("  skein plan reject --reason \"backup is running\" 3f2a9c1b7d10\n"))
{
    return vote(cli, &verbs[1], &a, err);
}

CLI_COMMAND(
    cmd_plan_cancel, struct vote_args, a,
    (.name = "plan cancel", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein plan cancel [--key FILE] [--cert FILE] [--yes] [--reason TEXT] PLAN\n\n"
    "Cancel a plan. No further migration starts, and running migrations are aborted if that is\n"
    "safe. Requires the operator, approver or admin role.\n\n"
    "The policy or drain that proposed the plan can propose a new one. To end a drain, run skein\n"
    "host cordon or skein restore.\n\n"
    "If a plan has ended with a migration that needs an operator, cancelling it confirms that\n"
    "you have deleted the VM. The alarm clears if neither host has the VM.\n\n",
    VOTE_OPTIONS(a, WAIT_END_OPTION), EXAMPLES("  skein plan cancel --wait 3f2a9c1b7d10\n"))
{
    return vote(cli, &verbs[2], &a, err);
}

CLI_COMMAND(
    cmd_plan_pause, struct vote_args, a,
    (.name = "plan pause", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein plan pause [--key FILE] [--cert FILE] [--yes] [--reason TEXT] PLAN\n\n"
    "Pause a running plan, so that it starts no new migrations until you resume it. Running\n"
    "migrations finish. Requires the operator, approver or admin role.\n\n",
    VOTE_OPTIONS(a, WAIT_OPTION),
    EXAMPLES("  skein plan pause --reason \"backup window\" 3f2a9c1b7d10\n"))
{
    return vote(cli, &verbs[3], &a, err);
}

CLI_COMMAND(
    cmd_plan_resume, struct vote_args, a,
    (.name = "plan resume", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein plan resume [--key FILE] [--cert FILE] [--yes] [--reason TEXT] PLAN\n\n"
    "Resume a paused plan. The plan continues only if its approvals have not expired. Requires\n"
    "the operator, approver or admin role.\n\n",
    VOTE_OPTIONS(a, WAIT_OPTION), EXAMPLES("  skein plan resume --wait 3f2a9c1b7d10\n"))
{
    return vote(cli, &verbs[4], &a, err);
}
