#include "agent/ctl/plan/plan_requests.h"

#include "agent/ctl/common/command_check.h"
#include "agent/ctl/common/wait_loop.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/text.h"
#include "planner/core/plan/plan_doc.h"
#include "proto/canon.h"
#include "proto/json_write.h"

#define REQUESTS_MAX 32 /* in one batch; half of what the voters keep for all users */

json_t *plan_requests_add(json_t *steps, const char *route, json_t *command, json_t *subject)
{
    json_t *step = batch_add(steps, route, command);
    json_object_set(step, "subject", subject);
    return step;
}

void plan_requests_add_migration(json_t *steps, json_t *vm, const struct migration_choice *how,
                                 msec needed)
{
    json_t *command = json_pack("{s:s, s:s, s:s, s:s, s:o}", "type", "migrate", "vm",
                                text_of(vm, "vm"), "uuid", text_of(vm, "uuid"), "to",
                                text_of(vm, "to"), "parameters", migration_request(how));
    json_put_integer(plan_requests_add(steps, "/v1/migrations", command, vm), "needed_ms", needed);
}

/* The user has not seen the plan, so it may only do what was requested, and wake hosts for that. */
static int check_plan(const json_t *doc, const json_t *command, struct err *err)
{
    bool is_copy = json_path_equals(command, "parameters.mode", "prepare");
    _cleanup_json_ json_t *actions = plan_list_actions(json_at(doc, "body"));
    JSON_EACH (action, actions) {
        bool is_requested =
            json_path_equals(action, "type", is_copy ? "prepare-copy" : "migrate") &&
            json_equal(json_at(action, "uuid"), json_at(command, "uuid")) &&
            json_equal(json_at(action, "to"), json_at(command, "to"));
        if (!is_requested && !json_path_equals(action, "type", "wake"))
            return err_set(err, ERR_DENIED, "the plan has actions that you did not request");
    }
    return 0;
}

/* Waits for the step's plan, and appends its approval. */
static int add_approval(struct self_approval *a, json_t *step, json_t *approvals, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    char digest[HASH_HEX_SIZE];
    if (batch_wait_for_plan(a->cli, step, err) < 0)
        return -(int)err->code;
    const char *id = text_of(step, "response.plan");
    if (!is_hex(id, PLAN_ID_SIZE - 1))
        return err_set(err, ERR_INTERNAL, "the agent's response has no plan ID");
    json_put_string(json_at(step, "subject"), "plan", id);
    if (!a->enabled)
        return 0;
    if (plan_fetch_verified(a->cli, id, &doc, digest, err) < 0 ||
        check_plan(doc, json_at(step, "command"), err) < 0)
        return -(int)err->code;
    if (!plan_awaits_approval(doc))
        return 0;
    _cleanup_(freep) char *route = xasprintf("/v1/plans/%s/approvals", id);
    json_t *approval = plan_requests_add(
        approvals, route, plan_make_vote("approve", doc, digest, false), json_at(step, "subject"));
    plan_print_cautions(stderr, json_at(doc, "body"));
    msec needed = plan_announce_approval(stderr, doc, a->signer, &a->announced);
    json_put_integer(approval, "needed_ms", MAX(needed, number_at(step, "needed_ms")));
    return 0;
}

static int post(struct self_approval *a, const json_t *steps, struct err *err)
{
    int rc = batch_post(a->cli, a->signer, steps, err);
    JSON_EACH (step, steps)
        if (rc < 0 && !sign_is_dry_run(a->signer))
            json_put_string(json_at(step, "subject"), "error", err->msg);
    return rc;
}

static int submit_together(struct self_approval *a, const json_t *steps, struct err *err)
{
    _cleanup_json_ json_t *approvals = json_array();
    int rc = post(a, steps, err);
    JSON_EACH (step, steps) {
        json_t *subject = json_at(step, "subject");
        if (rc < 0 && (subject == NULL || sign_is_dry_run(a->signer)))
            return rc;
        if (rc == 0 && subject != NULL && add_approval(a, step, approvals, err) < 0)
            json_put_string(subject, "error", err->msg);
    }
    post(a, approvals, err);
    return 0;
}

/* The leader would refuse the whole batch because of such a request. */
static bool is_refused(const struct cli *cli, const json_t *step)
{
    _cleanup_json_ json_t *preview = NULL;
    struct err err;
    json_t *subject = json_at(step, "subject");
    if (subject == NULL ||
        command_check(cli, NULL, json_at(step, "command"), NULL, &preview, &err) == 0)
        return false;
    json_put_string(subject, "error", err.msg);
    return true;
}

int plan_requests_submit(struct self_approval *approval, const json_t *steps, struct err *err)
{
    _cleanup_json_ json_t *part = json_array();
    size_t max =
        json_array_size(steps) > 1 && !cluster_is_upgrading(approval->cli) ? REQUESTS_MAX : 1;
    bool is_dry_run = sign_is_dry_run(approval->signer);
    if (is_dry_run && json_array_size(steps) > 1) /* it ends with the first part */
        max = SIZE_MAX;
    JSON_EACH_AT (i, step, steps) {
        if (max == 1 || !is_refused(approval->cli, step))
            json_array_append(part, step);
        else if (is_dry_run)
            text_print_line(stderr, "warning: left out: %s", text_of(step, "subject.error"));
        if (json_array_size(part) < max && i + 1 < json_array_size(steps))
            continue;
        if (submit_together(approval, part, err) < 0)
            return -(int)err->code;
        json_array_clear(part);
    }
    return 0;
}

int plan_requests_follow(const struct cli *cli, const json_t *subjects, FILE *to, msec limit,
                         struct err *err)
{
    msec end = wait_deadline(limit);
    JSON_EACH (subject, subjects) {
        _cleanup_json_ json_t *doc = NULL;
        if (text_at(subject, "plan") == NULL || text_at(subject, "error") != NULL)
            continue;
        if (plan_follow(cli, text_at(subject, "plan"), to, wait_time_left(end), &doc, err) < 0)
            return -(int)err->code;
        json_object_set(subject, "state", json_at(doc, "state"));
        if (plan_check_success(doc, err) < 0)
            json_put_string(subject, "error", err->msg);
    }
    return 0;
}
