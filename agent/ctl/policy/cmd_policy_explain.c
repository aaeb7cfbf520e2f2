/* skein policy explain: why a VM is where it is, and why it does not go elsewhere; of the running
 * cluster with its active policies, or of a snapshot with one. */
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/params.h"
#include "agent/ctl/common/stored_policies.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "agent/ctl/policy/explain_vm.h"
#include "agent/ctl/policy/policy_prompt.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

#define PLANS_LOOKED_AT 20 /* for the one that brought the VM to its host */

/* ---- what is asked ---- */

struct words {
    const char *snapshot, *policy, *at, *seed, *lua_ms;
    struct policy_params params;
    char *text, *params_text; /* the snapshot and the parameters, owned */
};

static void words_done(struct words *w)
{
    policy_params_done(&w->params);
    free(w->text);
    free(w->params_text);
}

/* The options of a run; 0, or 2: said. */
static int take_run(const struct cli *cli, struct words *w, struct worker_request *run)
{
    int lua_ms = 0, rc;
    *run = (struct worker_request){.task = WORKER_PLAN, .power = true};
    if ((rc = cli_seed(cli, w->seed, &run->has_seed, &run->seed)) != 0 ||
        (rc = cli_time(cli, "--at", w->at, &run->has_at, &run->at)) != 0 ||
        (rc = cli_quantity(cli, "--lua-ms", w->lua_ms, UNIT_MILLISECONDS, 600000, &lua_ms)) != 0)
        return rc;
    run->limits.lua_ms = lua_ms;
    return policy_params_take(cli, &w->params);
}

static int add_policy(struct explain_vm *x, const json_t *stored, const char *operand,
                      struct err *err)
{
    char *source = NULL;
    size_t len;
    int rc = stored_policies_read_source(stored, operand, &source, &len, err);
    if (rc == 0)
        explain_vm_add(x, xstrdup(operand), source, len);
    return rc;
}

/* The drain policy rests while no host is being drained. */
static int add_active(struct explain_vm *x, const json_t *stored, const json_t *states,
                      struct err *err)
{
    JSON_EACH (p, stored) {
        const char *name = text_of(p, "name"), *source = text_at(p, "source");
        if (json_path_equals(json_find_object_by_string(states, "name", name), "state", "resting"))
            continue;
        if (json_path_is_true(p, "is_active") && source != NULL)
            explain_vm_add(x, xstrdup(name), xstrdup(source), strlen(source));
    }
    if (x->n == 0)
        return err_set(err, ERR_NOT_FOUND,
                       "no policy is active, so no VM moves automatically; see skein policy list, "
                       "or name a policy with --policy FILE");
    return 0;
}

static int read_input(const struct cli *cli, struct words *w, struct explain_vm *x, struct err *err)
{
    _cleanup_json_ json_t *stored = NULL, *list = NULL;
    /* Only the leader knows all VMs. Without one, this request is refused, and says so. */
    if (w->snapshot == NULL && cli_call(cli, "/v1/policies", NULL, &list, err) < 0)
        return -(int)err->code;
    if (policy_read_snapshot(cli, w->snapshot, w->policy, &w->text, &x->run.snapshot_len, err) <
            0 ||
        stored_policies_parse(w->text, x->run.snapshot_len, &stored, err) < 0)
        return -(int)err->code;
    x->run.snapshot = w->text;
    if (w->policy != NULL)
        return add_policy(x, stored, w->policy, err);
    return add_active(x, stored, json_at(list, "policies"), err);
}

/* ---- who brought it there ---- */

static bool brought(const json_t *plan, const json_t *doc)
{
    JSON_EACH (step, json_at(plan, "body.steps")) {
        JSON_EACH (action, json_object_get(step, "actions")) {
            if (!json_equal(json_object_get(action, "uuid"), json_object_get(doc, "uuid")))
                continue;
            JSON_EACH (result, json_object_get(plan, "results"))
                if (json_equal(json_object_get(result, "action"), json_object_get(action, "id")) &&
                    json_path_equals(result, "state", "SUCCEEDED"))
                    return json_equal(json_object_get(action, "to"), json_object_get(doc, "host"));
        }
    }
    return false;
}

/* Where it has moved lately: the plan that did it, if one did. */
static void add_plan(const struct cli *cli, json_t *doc)
{
    struct err err;
    int looked_at = 0;
    _cleanup_json_ json_t *plans = NULL;
    if (text_at(doc, "since") == NULL || cli_call(cli, "/v1/plans", NULL, &plans, &err) < 0)
        return;
    JSON_EACH (p, json_object_get(plans, "plans")) {
        _cleanup_json_ json_t *plan = NULL;
        if (number_at(p, "succeeded") <= 0)
            continue;
        if (looked_at++ == PLANS_LOOKED_AT ||
            cli_http_get_json(cli, &plan, &err, "/v1/plans/%s", text_of(p, "id")) < 0)
            return;
        if (!brought(plan, doc))
            continue;
        json_object_set_new(doc, "plan",
                            json_pack("{s:s, s:s?, s:s}", "id", text_or(p, "id", "?"), "policy",
                                      text_at(p, "policy"), "reason", text_of(p, "reason")));
        return;
    }
}

/* ---- for people ---- */

static const struct table_column answer_columns[] = {
    {.name = "HOST"}, {.name = "DECIDED BY"}, {.name = "ANSWER"}, {.name = "WHY", .wrap = true}};

static void print_where(const json_t *doc)
{
    const char *since = text_at(doc, "since"), *plan = text_at(doc, "plan.id");
    printf("%s is on %s", text_or(doc, "vm", "?"), text_or(doc, "host", "no known host"));
    if (since != NULL)
        local_time_printf(stdout, " since %s", since);
    if (plan != NULL)
        printf(", by plan %.12s: %s", plan, text_of(doc, "plan.reason"));
    printf("\n\n");
}

static const struct table_column policy_columns[] = {
    {"POLICY", .path = "name", .absent = "?"},
    {"MOVES IT TO", .path = "to"},
    {"WHY", .path = "outcome", .absent = "", .wrap = true},
};

/* "planner", or for whose plans alone it refuses. */
static char *who(const json_t *answer)
{
    struct buf b = {0};
    buf_adds(&b, text_or(answer, "by", "?"));
    JSON_EACH_AT (i, policy, json_object_get(answer, "policies"))
        buf_addf(&b, "%s%s", i == 0 ? ", for " : ", ", json_string_value(policy));
    return buf_take(&b);
}

static void print_answers(const json_t *doc)
{
    const json_t *answers = json_object_get(doc, "answers");
    const char *before = "";
    struct table *t = table_new(answer_columns, ARRAY_SIZE(answer_columns), false);
    JSON_EACH (a, answers) {
        const char *host = text_or(a, "host", "?"), *code = text_at(a, "code");
        const char *relax = text_at(a, "relax");
        _cleanup_(freep) char *by = who(a), *why = NULL;
        why = xasprintf("%s%s%s%s", text_of(a, code != NULL ? "message" : "reason"),
                        relax != NULL ? " (" : "", or_empty(relax), relax != NULL ? ")" : "");
        table_line(t);
        table_set(t, 0, strcmp(host, before) != 0 ? host : "");
        table_set(t, 1, by);
        table_set(t, 2, code != NULL ? code : MILLI_TEXT(milli_at(a, "score")));
        table_set(t, 3, why);
        before = host;
    }
    if (json_array_size(answers) > 0)
        putchar('\n');
    table_print(t, stdout);
}

static int explain(const struct cli *cli, struct words *w, struct explain_vm *x, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = read_input(cli, w, x, err);
    if (rc == 0 && w->params.all != NULL && x->n > 0) {
        _cleanup_json_ json_t *params = params_for_policy(
            w->params.all, w->params.texts, x->policies[0].source, x->policies[0].len);
        rc = canon_dump(params, &w->params_text, NULL, err);
        x->run.params = w->params_text;
    }
    if (rc == 0)
        rc = explain_vm_run(x, &doc, err);
    if (rc < 0)
        return rc;
    if (w->snapshot == NULL)
        add_plan(cli, doc);
    if (cli->format == CLI_JSON) {
        cli_print_json(doc);
        return 0;
    }
    text_tidy_json(&doc);
    print_where(doc);
    table_print_all(stdout, policy_columns, ARRAY_SIZE(policy_columns), json_at(doc, "policies"),
                    false);
    print_answers(doc);
    return 0;
}

CLI_COMMAND(
    cmd_policy_explain, struct words, given,
    (.name = "policy explain", .formats = CLI_JSON, .min = 1, .max = 3),
    "usage: skein policy explain [OPTION]... VM [HOST]\n"
    "       skein policy explain --snapshot FILE [OPTION]... POLICY VM [HOST]\n\n"
    "Explain why a VM is on its host, and why it does not move.\n"
    "Show what each active policy would do with the VM now. For every other host, or for HOST, "
    "show\n"
    "either the reason for a refusal and how to lift it, or the host's score from 0 to 100.\n\n",
    OPTION("--policy FILE", given.policy, "Evaluate only this policy, which need not be active"),
    OPTION("--snapshot FILE", given.snapshot,
           "Use this snapshot instead of the running cluster; - is standard input"),
    OPTION("--at TIME", given.at,
           "Evaluate as of TIME, such as 2026-11-22T01:30:00Z (default: taken_at)"),
    OPTION("--param NAME=VALUE", given.params.texts,
           "Set a parameter of the policies; may be repeated"),
    OPTION("--seed N", given.seed, "Use this seed instead of the snapshot's"),
    OPTION("--lua-ms N", given.lua_ms,
           "Limit the CPU time of each policy's Lua code to N milliseconds"),
    HELP_ENTRY("-o json", "Print the result as JSON"),
    EXAMPLES(
        "  skein policy explain web1\n"
        "  skein policy explain web1 hv3\n"
        "  skein policy explain --policy mine.lua -o json web1 | jq '.answers[] | select(.code)'\n"
        "  skein policy explain --snapshot now.json --at 2026-11-23T02:00:00Z night.lua web1\n"))
{
    _cleanup_(words_done) struct words w = given;
    _cleanup_(explain_vm_done) struct explain_vm x = {0};
    int rc = take_run(cli, &w, &x.run);
    if (rc != 0)
        return rc;
    int first = w.snapshot != NULL && w.policy == NULL; /* the policy's file */
    if (cli->n_operands < first + 1 || cli->n_operands > first + 2)
        return cli_usage(cli, first ? "name a policy, a VM, and optionally a host"
                                    : "name a VM, and optionally a host");
    if (first)
        w.policy = cli->operands[0];
    x.vm = cli->operands[first];
    x.host = cli->n_operands > first + 1 ? cli->operands[first + 1] : NULL;
    return explain(cli, &w, &x, err) < 0 ? cli_failed(err) : 0;
}
