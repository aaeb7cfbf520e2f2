#include "agent/ctl/plan/self_approval.h"

#include <unistd.h>

#include "agent/ctl/common/cert_args.h"
#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/fetch.h"
#include "agent/ctl/common/lifetime.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/plan/later_plans.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/text.h"
#include "planner/core/plan/plan_doc.h"
#include "proto/base/shell.h"
#include "proto/base/texts.h"
#include "proto/canon.h"

struct self_approval self_approval_open(const struct cli *cli, const struct signer *signer,
                                        const struct sign_args *sign, const struct wait_args *wait)
{
    _cleanup_json_ json_t *status = fetch_optional(cli, "/v1/status");
    bool terminal = isatty(STDIN_FILENO) && isatty(STDOUT_FILENO) && cli->format != CLI_JSON;
    bool possible = json_path_is_true(status, "one_person");
    command_print_warnings(json_at(status, "request_warnings"));
    return (struct self_approval){.cli = cli,
                                  .signer = signer,
                                  .enabled = possible && (terminal || (sign->yes && wait->given)),
                                  .ask = !sign->yes,
                                  .possible = possible};
}

void self_approval_hint(const struct self_approval *a)
{
    if (a->possible && !a->enabled)
        fputs("hint: with --yes --wait, this command also approves and runs its plan\n", stderr);
}

int plan_fetch_verified(const struct cli *cli, const char *id, json_t **ret,
                        char ret_digest[HASH_HEX_SIZE], struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = cli_http_get_json(cli, &doc, err, "/v1/plans/%s", id);
    if (rc < 0)
        return rc;
    json_t *body = json_object_get(doc, "body");
    if (!json_is_object(body))
        return err_set(err, ERR_INTERNAL, "the agent's response is not a plan");
    rc = plan_body_digest(body, ret_digest, err);
    if (rc < 0)
        return rc;
    const char *stated = text_of(doc, "digest");
    if (strcmp(ret_digest, stated) != 0)
        return err_set(err, ERR_CONFLICT,
                       "plan %.12s was altered: its content has the digest %s, but the agent "
                       "reports %.64s; nothing was signed",
                       id, ret_digest, stated);
    if (strncmp(ret_digest, id, strlen(id)) != 0)
        return err_set(err, ERR_CONFLICT, "requested plan %.64s, but the agent returned plan %.12s",
                       id, ret_digest);
    text_tidy_json(&doc);
    *ret = TAKE_PTR(doc);
    return 0;
}

bool plan_awaits_approval(const json_t *doc)
{
    const char *state = text_of(doc, "state");
    return strcmp(state, "PENDING_APPROVAL") == 0 || strcmp(state, "RECOMMENDED") == 0;
}

bool plan_approved_by(const json_t *doc, const char *user)
{
    JSON_EACH (vote, json_object_get(doc, "approvals"))
        if (json_path_equals(vote, "verdict", "approve") && json_path_equals(vote, "person", user))
            return true;
    return false;
}

msec plan_announce_approval(FILE *to, const json_t *doc, const struct signer *signer,
                            msec *announced)
{
    msec now = args_now(), delay = 0;
    if (text_at(doc, "gate.delay.until") != NULL)
        delay = MAX(sat_sub(time_at(doc, "gate.delay.until"), now), 0);
    msec forecast = sat_add(delay, MAX(number_at(doc, "body.predicted.makespan_ms"), 0));
    msec needed = lifetime_for_plan(sat_add(delay, plan_get_later_plans_lifetime(doc)),
                                    json_object_get(doc, "body"));
    JSON_EACH (vote, json_object_get(doc, "approvals"))
        if (text_at(vote, "expires_at") != NULL &&
            time_at(vote, "expires_at") <= sat_add(now, forecast))
            fprintf(stderr,
                    "warning: the signature of %s expires at %s, before the plan can end; %s "
                    "must sign a new plan with --lifetime %lldh\n",
                    text_of(vote, "person"), LOCAL_TIMESTAMP(time_at(vote, "expires_at")),
                    text_of(vote, "person"), (long long)(needed / LIFETIME_HOUR_MS));
    msec lifetime = sign_get_lifetime(signer, needed);
    if (lifetime != *announced || lifetime <= forecast)
        sign_print_lifetime(to, signer, needed, forecast);
    *announced = lifetime;
    return needed;
}

json_t *plan_make_vote(const char *type, const json_t *doc, const char *digest, bool rollback)
{
    json_t *command = json_pack("{s:s, s:s%, s:s}", "type", type, "plan", digest,
                                (size_t)(PLAN_ID_SIZE - 1), "digest", digest);
    if (text_is(type, "approve"))
        json_object_update_new(command, json_pack("{s:b, s:o*}", "rollback", rollback,
                                                  "later_plans", plan_get_later_plans(doc)));
    return command;
}

/* Approves a verified plan for the time `needed`, or cancels it. */
static int self_approval_vote(const struct self_approval *a, const json_t *doc, const char *digest,
                              bool approve, msec needed, struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    _cleanup_(freep) char *path =
        xasprintf("/v1/plans/%.12s/%s", digest, approve ? "approvals" : "cancel");
    json_t *command = plan_make_vote(approve ? "approve" : "cancel", doc, digest, false);
    int rc = sign_post_for(a->cli, a->signer, needed, command, path, &answer, err);
    if (rc == 0 && plan_awaits_approval(answer))
        fprintf(stderr, "plan %.12s needs further approvals; see: %s\n", digest,
                SHELL("skein plan show %.12s", digest));
    return rc;
}

static void report_refusal(const char *id, const struct err *err)
{
    _cleanup_(freep) char *message = text_escape(err->msg);
    fprintf(stderr,
            "warning: your approval was not recorded: %s\n"
            "the plan is waiting for approval; try: %s\n",
            message, SHELL("skein plan approve %s", id));
}

/* ---- drains and restores ---- */

enum coverage {
    COVERED,
    OTHER_MIGRATIONS, /* for example, to free capacity on a destination */
    OTHER_ACTIONS,    /* for example, a shutdown that another user's drain has ordered */
};

static enum coverage coverage_of(const json_t *doc, const char *side, const char *const *hosts,
                                 size_t n_hosts)
{
    enum coverage coverage = COVERED;
    const char *class = text_of(doc, "body.class");
    _cleanup_json_ json_t *actions = plan_list_actions(json_at(doc, "body"));
    if (strcmp(class, "drain") != 0 && strcmp(class, "restore") != 0 && strcmp(class, "user") != 0)
        return OTHER_ACTIONS;
    JSON_EACH (action, actions) {
        if (texts_contain_n(hosts, n_hosts, text_or(action, side, text_of(action, "host"))))
            continue;
        if (!text_is_move(action) && !json_path_equals(action, "type", "wake"))
            return OTHER_ACTIONS;
        coverage = OTHER_MIGRATIONS;
    }
    return coverage;
}

bool self_approve_for_hosts(struct self_approval *a, const char *id, const char *side,
                            const char *const *hosts, size_t n_hosts)
{
    _cleanup_json_ json_t *doc = NULL;
    char digest[HASH_HEX_SIZE];
    struct err err = {0};
    if (!a->enabled)
        return true;
    int rc = plan_fetch_verified(a->cli, id, &doc, digest, &err);
    if (rc == 0 && (!plan_awaits_approval(doc) || plan_approved_by(doc, sign_name(a->signer))))
        return true;
    if (rc == 0) {
        enum coverage coverage = coverage_of(doc, side, hosts, n_hosts);
        _cleanup_json_ json_t *scope = plan_get_later_plans(doc);
        JSON_EACH (host, json_object_get(scope, "hosts")) /* another user may drain hosts too */
            if (!texts_contain_n(hosts, n_hosts, or_empty(json_string_value(host))))
                json_object_del(json_object_get(doc, "gate"), "later_plans");
        plan_view_for_requester(cli_text_stream(a->cli), doc, a->cli->format == CLI_WIDE,
                                a->printed);
        fflush(cli_text_stream(a->cli));
        msec needed =
            plan_announce_approval(cli_text_stream(a->cli), doc, a->signer, &a->announced);
        if (coverage == OTHER_ACTIONS)
            rc = err_set(&err, ERR_DENIED, "the plan has actions that you did not request");
        else if (coverage == OTHER_MIGRATIONS && a->ask &&
                 !confirm("This plan also involves other hosts. Run it?"))
            rc = err_set(&err, ERR_CANCELLED, "you did not confirm the plan");
        else
            rc = self_approval_vote(a, doc, digest, true, needed, &err);
    }
    if (rc < 0 && wait_is_outage(&err))
        return false;
    if (rc < 0 && err.code != ERR_STALE) { /* stale: the plan was replaced and has a successor */
        report_refusal(id, &err);
        a->enabled = a->possible = false;
    }
    return true;
}

/* ---- single requests ---- */

int self_approve_request(struct self_approval *a, const json_t *answer,
                         const struct wait_args *wait)
{
    _cleanup_json_ json_t *doc = NULL;
    char digest[HASH_HEX_SIZE];
    struct err err = {0};
    const char *id = text_of(answer, "plan");
    if (!a->enabled || id[0] == '\0' || id[strspn(id, "0123456789abcdef")] != '\0') {
        self_approval_hint(a);
        if (!a->possible && wait->given)
            fputs("hint: another user must approve the plan with skein plan approve\n", stderr);
        return wait_answered(a->cli, answer, true, wait);
    }
    if (plan_fetch_verified(a->cli, id, &doc, digest, &err) < 0)
        return cli_failed(&err);
    if (a->cli->format != CLI_JSON && !isatty(STDOUT_FILENO))
        puts(id); /* scripts read the ID from the first line */
    plan_view_for_requester(cli_text_stream(a->cli), doc, a->cli->format == CLI_WIDE, NULL);
    fflush(stdout);
    msec needed = plan_announce_approval(cli_text_stream(a->cli), doc, a->signer, &a->announced);
    if (a->ask && !confirm("Run plan %s as %s?", id, sign_name(a->signer))) {
        if (self_approval_vote(a, doc, digest, false, 0, &err) == 0)
            err_set(&err, ERR_CANCELLED, "plan %s was cancelled, and nothing was changed", id);
        return cli_failed(&err);
    }
    if (plan_awaits_approval(doc) && self_approval_vote(a, doc, digest, true, needed, &err) < 0) {
        report_refusal(id, &err);
        if (!wait->given)
            return 0;
    }
    return wait_for_plan(a->cli, id, wait);
}
