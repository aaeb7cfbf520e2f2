/* skein plan explain: why a plan makes these moves and not others. Everything is said in the plan
 * itself, so that a file explains as well as an agent does. */
#include <stdio.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/dispatch.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/text.h"
#include "planner/core/plan/plan_doc.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define PLAN_MAX ((size_t)64 << 20)

/* ---- for people ---- */

/* What the goal asks for may cost more than staying: the cost is of the placement alone. */
static void explain_staying(int64_t cost, bool first)
{
    if (cost >= 0)
        printf("%snot moving %+lld", first ? "          would cost: " : ", ", (long long)cost);
    else
        printf(
            "%sthe move raises the planner's cost by %lld, but the plan's goal requires the move",
            first ? "          " : "; ", -(long long)cost);
}

/* "would cost: h3 +120, not moving +5000"; "h4: MEMORY: ..." */
static void explain_alternatives(const json_t *action)
{
    const char *from = text_or(action, "from", "");
    bool first = true;
    JSON_EACH (x, json_object_get(action, "alternatives")) {
        const char *host = text_or(x, "host", "?");
        if (text_at(x, "code") != NULL)
            continue;
        if (strcmp(host, from) == 0)
            explain_staying(number_at(x, "cost"), first);
        else
            printf("%s%s %+lld", first ? "          would cost: " : ", ", host,
                   (long long)number_at(x, "cost"));
        first = false;
    }
    if (!first)
        putchar('\n');
    JSON_EACH (x, json_object_get(action, "alternatives"))
        if (text_at(x, "code") != NULL)
            printf("          %s: %s: %s\n", text_or(x, "host", "?"), text_or(x, "code", "?"),
                   text_or(x, "message", ""));
}

static void explain_action(const json_t *action, size_t step)
{
    const char *to = text_to(action, NULL);
    int64_t fit = number_at(action, "hosts_fit");
    printf("step %zu  %s", step, text_or(action, "vm", text_or(action, "host", "?")));
    if (to != NULL && strcmp(text_or(action, "type", ""), "start") == 0)
        printf("  start on %s", to);
    else if (to != NULL)
        printf("  %s -> %s", text_or(action, "from", "?"), to);
    else
        printf("  %s", text_or(action, "type", "?"));
    printf(": %s\n", text_or(action, "reason", "no reason is given"));
    if (fit != QUANTITY_UNKNOWN)
        printf("          %lld host%s can run this VM\n", (long long)fit, fit == 1 ? "" : "s");
    explain_alternatives(action);
}

/* ---- for programs ---- */

/* {"plan", "reason", "steps", "refused"}, the last narrowed to one VM. */
static json_t *explain_json(const json_t *doc, const char *vm)
{
    json_t *refused = json_array();
    JSON_EACH (refusal, json_at(doc, "body.refused"))
        if (plan_view_concerns(refusal, vm))
            json_array_append(refused, refusal);
    return json_pack("{s:s, s:O?, s:O?, s:O?, s:o}", "plan", text_or(doc, "id", "?"), "reason",
                     json_at(doc, "body.reason"), "steps", json_at(doc, "body.steps"), "predicted",
                     json_at(doc, "body.predicted"), "refused", refused);
}

/* ---- the plan ---- */

static int read_file(const char *path, json_t **ret, struct err *err)
{
    _cleanup_(freep) char *text = NULL;
    _cleanup_(plan_doc_freep) struct plan_doc *plan = NULL;
    size_t len;
    int rc = file_read_text(path, PLAN_MAX, &text, &len, err);
    if (rc == 0)
        rc = canon_check_size(text, len, "the plan", err);
    if (rc == 0)
        rc = plan_doc_parse(text, len, &plan, err);
    if (rc < 0)
        return rc;
    bool whole = json_object_get(plan->json, "body") != NULL;
    *ret = whole ? json_incref(plan->json)
                 : json_pack("{s:s, s:O}", "id", plan->id, "body", plan->json);
    return 0;
}

static bool is_file(const char *operand)
{
    return strcmp(operand, "-") == 0 || file_exists(operand);
}

static int get_plan(const struct cli *cli, json_t **ret, struct err *err)
{
    const char *plan = cli->operands[0];
    if (is_file(plan)) {
        int rc = read_file(plan, ret, err);
        if (rc == 0 && cli->format != CLI_JSON)
            text_tidy_json(ret);
        return rc;
    }
    _cleanup_(freep) char *path = xasprintf("/v1/plans/%s", plan);
    return cli_get(cli, path, ret, err);
}

CLI_COMMAND(
    cmd_plan_explain, const char *, vm,
    (.name = "plan explain", .formats = CLI_JSON, .min = 1, .max = 1),
    "usage: skein plan explain [--vm VM] [-o table|json] [--socket PATH] PLAN\n\n"
    "Explain the decisions in a plan. For each migration, show why the destination was chosen,\n"
    "the extra cost of each alternative, and why other hosts were refused. For each VM that\n"
    "cannot migrate, show the reasons and the smallest change that would allow the migration.\n\n"
    "PLAN is a plan ID, an ID prefix, or a file written by skein plan make -o json.\n\n",
    OPTION("--vm VM", vm, "explain only this VM"),
    EXAMPLES("  skein plan explain 3f2a9c\n"
             "  skein plan explain 3f2a9c --vm db1\n"
             "  skein plan make --snapshot now.json --drain hv1 -o json >plan.json\n"
             "  skein plan explain plan.json -o json | jq '.refused[].relax.text'\n"))
{
    _cleanup_json_ json_t *doc = NULL;
    int rc;
    if (!is_file(cli->operands[0]) && (rc = cli_plan_id(cli, cli->operands[0])) != 0)
        return rc;
    if (get_plan(cli, &doc, err) < 0)
        return cli_failed(err);
    if (cli->format == CLI_JSON) {
        _cleanup_json_ json_t *out = explain_json(doc, vm);
        cli_print_json(out);
        return 0;
    }
    printf("plan %s: %s\n", text_or(doc, "id", "?"), text_or(doc, "body.reason", "-"));
    if (json_array_size(json_at(doc, "body.steps")) == 0)
        printf("there is nothing to do\n");
    JSON_EACH_AT (i, step, json_at(doc, "body.steps"))
        JSON_EACH (action, json_object_get(step, "actions"))
            if (vm == NULL || json_path_equals(action, "vm", vm))
                explain_action(action, i + 1);
    plan_view_refusals(stdout, doc, vm);
    return 0;
}
