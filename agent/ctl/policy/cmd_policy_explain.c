/* skein policy explain: why a VM is where it is, and why it does not go elsewhere; of the running
 * cluster with its active policies, or of a snapshot with one. */
#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/params.h"
#include "agent/ctl/common/plan_args.h"
#include "agent/ctl/common/stored_policies.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "agent/ctl/policy/explain_vm.h"
#include "agent/ctl/policy/policy_prompt.h"
#include "agent/ctl/show/local_time.h"
#include "agent/ctl/show/table.h"
#include "agent/ctl/show/text.h"
#include "proto/canon.h"

/* ---- what is asked ---- */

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

/* *ret_text is the snapshot, which x borrows. */
static int read_input(const struct cli *cli, const struct plan_args *w, struct explain_vm *x,
                      char **ret_text, struct err *err)
{
    _cleanup_json_ json_t *stored = NULL, *list = NULL;
    /* Only the leader knows all VMs. Without one, this request is refused, and says so. */
    if (w->snapshot == NULL && cli_call(cli, "/v1/policies", NULL, &list, err) < 0)
        return -(int)err->code;
    if (policy_read_snapshot(cli, w->snapshot, w->policy, ret_text, &x->run.snapshot_len, err) <
            0 ||
        stored_policies_parse(*ret_text, x->run.snapshot_len, &stored, err) < 0)
        return -(int)err->code;
    x->run.snapshot = *ret_text;
    if (w->policy != NULL)
        return add_policy(x, stored, w->policy, err);
    return add_active(x, stored, json_at(list, "policies"), err);
}

/* ---- who brought it there ---- */

/* Where it has moved lately: the plan that did it, if one did. */
static void add_plan(const struct cli *cli, json_t *doc)
{
    _cleanup_json_ json_t *why = NULL, *plan = NULL;
    struct err err;
    if (text_at(doc, "since") == NULL ||
        cli_http_get_json(cli, &why, &err, "/v1/vms/%s/why", text_of(doc, "uuid")) < 0)
        return;
    const json_t *move = json_find_object_by_string(json_at(why, "reasons"), "code", "migrated");
    if (text_at(move, "plan") != NULL &&
        cli_http_get_json(cli, &plan, &err, "/v1/plans/%s", text_at(move, "plan")) == 0)
        json_object_set_new(doc, "plan",
                            json_pack("{s:s, s:s?, s:s}", "id", text_of(plan, "id"), "policy",
                                      text_at(plan, "body.policy.name"), "reason",
                                      text_of(plan, "body.reason")));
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

static int explain(const struct cli *cli, const struct plan_args *w, struct explain_vm *x,
                   struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    _cleanup_(freep) char *snapshot = NULL, *params_text = NULL;
    x->run = plan_args_make_request(w);
    int rc = read_input(cli, w, x, &snapshot, err);
    if (rc == 0 && w->params != NULL && x->n > 0) {
        _cleanup_json_ json_t *params = params_for_policy(
            w->params, w->texts.params, x->policies[0].source, x->policies[0].len);
        rc = canon_dump(params, &params_text, NULL, err);
        x->run.params = params_text;
    }
    if (rc == 0)
        rc = explain_vm_run(x, &doc, err);
    if (rc < 0)
        return rc;
    if (w->snapshot == NULL)
        add_plan(cli, doc);
    if (cli_print_or_tidy(cli, &doc))
        return 0;
    print_where(doc);
    table_print_all(stdout, policy_columns, ARRAY_SIZE(policy_columns), json_at(doc, "policies"),
                    false);
    print_answers(doc);
    return 0;
}

CLI_COMMAND(
    cmd_policy_explain, struct plan_args, given,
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
    OPTION("--at TIME", given.texts.at,
           "Evaluate as of TIME, such as 2026-11-22T01:30:00Z (default: taken_at)"),
    OPTION("--param NAME=VALUE", given.texts.params,
           "Set a parameter of the policies; may be repeated"),
    OPTION("--seed N", given.texts.seed, "Use this seed instead of the snapshot's"),
    OPTION("--lua-ms N", given.texts.lua_ms,
           "Limit the CPU time of each policy's Lua code to N milliseconds"),
    HELP_ENTRY("-o json", "Print the result as JSON"),
    EXAMPLES(
        "  skein policy explain web1\n"
        "  skein policy explain web1 hv3\n"
        "  skein policy explain --policy mine.lua -o json web1 | jq '.answers[] | select(.code)'\n"
        "  skein policy explain --snapshot now.json --at 2026-11-23T02:00:00Z night.lua web1\n"))
{
    _cleanup_(plan_args_done) struct plan_args w = given;
    _cleanup_(explain_vm_done) struct explain_vm x = {0};
    w.may_use_cluster = true;
    int rc = plan_args_validate_and_convert(&w, cli);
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
