/* skein plan replay: was this plan really what the policy said of that snapshot? The run is made
 * again, here, from what it is stored to have read. */
#include <stdio.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "agent/ctl/policy/policy_held.h"
#include "agent/ctl/show/text.h"
#include "planner/check/check.h"
#include "planner/core/model/settings.h"
#include "planner/core/plan/plan_doc.h"
#include "planner/worker/policy_file.h"
#include "planner/worker/worker.h"
#include "proto/canon.h"

struct run {
    const struct cli *cli;
    const char *policy_file; /* --policy; NULL: the cluster's */
    json_t *plan;
    char *snapshot, *policy;
    size_t snapshot_len, policy_len;
};

static void run_done(struct run *r)
{
    json_decref(r->plan);
    free(r->snapshot);
    free(r->policy);
}

/* ---- what the planner had ---- */

static int fetch_snapshot(struct run *r, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    const char *digest = text_or(r->plan, "body.snapshot_digest", "");
    if (strlen(digest) != HASH_HEX_SIZE - 1 || digest[strspn(digest, "0123456789abcdef")] != '\0')
        return err_set(err, ERR_INVALID, "the plan has no valid snapshot digest");
    if (cli_http_get_json(r->cli, &doc, err, "/v1/snapshots/%s", digest) < 0)
        return err_wrap(err,
                        "cannot fetch snapshot %.12s, which only the leader and the voters keep, "
                        "for a limited time",
                        digest);
    return canon_dump(doc, &r->snapshot, &r->snapshot_len, err);
}

static int fetch_policy(struct run *r, struct err *err)
{
    const char *name = text_or(r->plan, "body.policy.name", "");
    const char *digest = text_or(r->plan, "body.policy.digest", "");
    char found[HASH_HEX_SIZE];
    if (r->policy_file != NULL) {
        int rc = policy_file_read(r->policy_file, POLICY_MAX, &r->policy, &r->policy_len, err);
        if (rc < 0)
            return rc;
        settings_digest(r->policy, r->policy_len, found);
        return strcmp(found, digest) == 0
                   ? 0
                   : err_set(err, ERR_CONFLICT,
                             "%s is version %.12s, but the plan was made with version %.12s",
                             r->policy_file, found, digest);
    }
    _cleanup_json_ json_t *record = NULL;
    if (name[0] == '\0' || name[strspn(name, POLICY_NAME_CHARS)] != '\0')
        return err_set(err, ERR_INVALID, "the plan's policy name is invalid");
    int rc = cli_http_get_json(r->cli, &record, err, "/v1/policies/%s", name);
    if (rc < 0 && err->code != ERR_NOT_FOUND)
        return rc;
    r->policy = policy_held(record, digest, &r->policy_len);
    return r->policy != NULL ? 0
                             : err_set(err, ERR_NOT_FOUND,
                                       "the cluster no longer has version %.12s of policy %s; pass "
                                       "it with --policy FILE",
                                       digest, name);
}

/* ---- again ---- */

enum likeness { DIFFERENT, SAME_ACTIONS, IDENTICAL };

/* The part of a plan's body that decides what happens. Explanations and estimates are left out,
 * because they change between versions of Skein. */
static json_t *effects_of(const json_t *body)
{
    static const char *const explanations[] = {"reason", "alternatives", "hosts_fit", "estimate"};
    json_t *steps = json_deep_copy(json_object_get(body, "steps"));
    json_t *approvals = json_deep_copy(json_object_get(body, "approvals_required"));
    JSON_EACH (step, steps)
        JSON_EACH (item, json_object_get(step, "actions"))
            for (size_t e = 0; e < ARRAY_SIZE(explanations); e++)
                json_object_del(item, explanations[e]);
    JSON_EACH (item, approvals)
        json_object_del(item, "reason");
    return json_pack("[s, o?, o?]", text_or(body, "class", ""), steps, approvals);
}

static enum likeness compare(const json_t *stored, const json_t *replayed)
{
    if (strcmp(text_or(stored, "digest", ""), text_or(replayed, "digest", "")) == 0)
        return IDENTICAL;
    _cleanup_json_ json_t *before = effects_of(json_object_get(stored, "body"));
    _cleanup_json_ json_t *now = effects_of(json_object_get(replayed, "body"));
    return json_equal(before, now) ? SAME_ACTIONS : DIFFERENT;
}

static int run_once(const struct run *r, bool power, json_t **ret, struct err *err)
{
    const json_t *body = json_object_get(r->plan, "body");
    _cleanup_(freep) char *file = xasprintf("%s.lua", text_or(body, "policy.name", "policy"));
    bool cut = strcmp(text_or(body, "stopped_by", ""), "clock") == 0;
    struct worker_request request = {
        .task = WORKER_PLAN,
        .snapshot = r->snapshot,
        .snapshot_len = r->snapshot_len,
        .policy = r->policy,
        .policy_len = r->policy_len,
        .policy_name = file,
        .has_seed = true,
        .seed = (uint64_t)number_at(body, "seed"),
        .power = power,
        .effort = cut ? number_at(body, "effort") : 0,
    };
    _cleanup_(worker_result_done) struct worker_result result = {0};
    int rc = worker_run(&request, &result, err);
    if (rc == 0 && cut) /* the clock's word is the one thing that does not come again */
        json_object_set_new(result.body, "stopped_by", json_string("clock"));
    return rc < 0 ? rc : plan_doc_new(result.body, ret, err);
}

/* Whether hosts could sleep is the one thing that the planner saw outside of the snapshot: a plan
 * is the same where it is the same either way. */
static int run_again(const struct run *r, char **ret_digest, enum likeness *ret, struct err *err)
{
    *ret = DIFFERENT;
    for (int power = 1; power >= 0 && *ret != IDENTICAL; power--) {
        _cleanup_json_ json_t *doc = NULL;
        int rc = run_once(r, power != 0, &doc, err);
        if (rc < 0)
            return rc;
        enum likeness likeness = compare(r->plan, doc);
        if (likeness < *ret)
            continue;
        *ret = likeness;
        replace_copy(ret_digest, text_or(doc, "digest", ""));
    }
    return 0;
}

static int check(const struct run *r, struct check_report **ret, struct err *err)
{
    _cleanup_(freep) char *plan = NULL;
    size_t len;
    struct check_options options = {.now = QUANTITY_UNKNOWN};
    int rc = canon_dump(r->plan, &plan, &len, err);
    return rc < 0 ? rc : plan_check(r->snapshot, r->snapshot_len, plan, len, &options, ret, err);
}

/* ---- the answer ---- */

static void tell(const struct run *r, const char *digest, enum likeness likeness,
                 const struct check_report *c)
{
    const json_t *body = json_object_get(r->plan, "body");
    if (digest == NULL)
        printf("plan %s was not made by a policy, so there is no policy to replay\n",
               text_or(r->plan, "id", "?"));
    else if (likeness == IDENTICAL)
        printf("plan %s comes out the same, byte for byte (policy %s %.12s, seed %lld, %lld "
               "evaluations)\n",
               text_or(r->plan, "id", "?"), text_or(body, "policy.name", "?"),
               text_or(body, "policy.digest", "?"), (long long)number_at(body, "seed"),
               (long long)number_at(body, "effort"));
    else if (likeness == SAME_ACTIONS)
        printf("plan %s comes out with the same actions, as %.12s; only explanations or estimates "
               "differ, which is expected if another version of Skein made the plan\n",
               text_or(r->plan, "id", "?"), digest);
    else
        printf("plan %s comes out with different actions, as %.12s: either another version of "
               "Skein made it, "
               "or it is not the policy's result for that snapshot\n",
               text_or(r->plan, "id", "?"), digest);
    if (digest != NULL && likeness != IDENTICAL && text_at(body, "policy.tzdata") != NULL)
        printf("the plan was made with version %s of the time zone database; an identical result "
               "requires the same version of the package tzdata\n",
               text_or(body, "policy.tzdata", "?"));
    if (c->ok)
        puts("the independent checker finds the plan safe on that snapshot");
    for (int i = 0; i < c->n_findings; i++)
        printf("refused by the checker: %s: %s\n", c->findings[i].code, c->findings[i].message);
}

/* 1: not so. */
static int replay(struct run *r, const char *id, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("/v1/plans/%s", id), *digest = NULL;
    _cleanup_(check_report_freep) struct check_report *report = NULL;
    enum likeness likeness = IDENTICAL;
    int rc = cli_call(r->cli, path, NULL, &r->plan, err);
    bool by_policy = text_at(r->plan, "body.policy.name") != NULL;
    if (rc == 0)
        rc = fetch_snapshot(r, err);
    if (rc == 0 && by_policy)
        rc = fetch_policy(r, err);
    if (rc == 0 && by_policy)
        rc = run_again(r, &digest, &likeness, err);
    if (rc == 0)
        rc = check(r, &report, err);
    if (rc < 0)
        return rc;
    if (r->cli->format == CLI_JSON) {
        _cleanup_json_ json_t *doc = json_pack(
            "{s:s, s:s, s:s?, s:b, s:b, s:b}", "plan", text_or(r->plan, "id", ""), "digest",
            text_or(r->plan, "digest", ""), "replayed", digest, "same", likeness == IDENTICAL,
            "same_actions", likeness != DIFFERENT, "safe", report->ok);
        cli_print_json(doc);
    } else {
        text_tidy_json(&r->plan);
        tell(r, digest, likeness, report);
    }
    return likeness != DIFFERENT && report->ok ? 0 : 1;
}

CLI_COMMAND(
    cmd_plan_replay, struct run, given,
    (.name = "plan replay", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein plan replay [--policy FILE] [-o table|json] [--socket PATH] PLAN\n\n"
    "Recompute a plan on this machine from its stored inputs: the cluster snapshot, the policy\n"
    "version, the seed and the search effort. The exit status is 0 if the result has the same\n"
    "actions and the independent checker finds the plan safe, and 1 otherwise.\n\n"
    "With the version of Skein that made the plan, the result is identical (\"same\" in JSON).\n"
    "With another version, explanations and estimates can differ (\"same_actions\").\n"
    "Only the voters keep snapshots, for a limited time, so connect to a voter.\n\n"
    "A plan that a user requested (a migration, rollback or wake test) has no policy, so it is "
    "only\n"
    "checked.\n\n",
    OPTION("--policy FILE", given.policy_file,
           "read the policy from FILE, if the cluster no longer has that version"),
    EXAMPLES("  skein plan replay 3f2a9c\n"
             "  skein plan replay --policy old/balance.lua -o json 3f2a9c | jq .same\n"))
{
    _cleanup_(run_done) struct run run = given;
    run.cli = cli;
    int rc = cli_plan_id(cli, cli->operands[0]);
    if (rc != 0)
        return rc;
    rc = replay(&run, cli->operands[0], err);
    return rc < 0 ? cli_failed(err) : rc;
}
