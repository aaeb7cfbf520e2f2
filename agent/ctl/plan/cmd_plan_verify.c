/* skein plan verify: the independent checker's word on a plan. */
#include <limits.h>
#include <stdio.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/plan/cmd_plan_offline.h"
#include "agent/ctl/plan/whatif.h"
#include "planner/check/check.h"
#include "planner/core/model/settings.h"
#include "planner/worker/policy_file.h"
#include "proto/canon.h"
#include "tls/pki/file.h"

#define PLAN_MAX ((size_t)64 << 20)

static int report_json(const struct check_report *r, struct err *err)
{
    _cleanup_json_ json_t *doc = json_pack("{s:b, s:[]}", "ok", r->ok, "findings");
    for (int i = 0; i < r->n_findings; i++) {
        const struct check_finding *f = &r->findings[i];
        json_array_append_new(json_object_get(doc, "findings"),
                              json_pack("{s:i, s:s, s:s, s:s}", "step", f->step, "action",
                                        f->action, "code", f->code, "message", f->message));
    }
    return print_canonical_json(doc, err);
}

static void report_text(const struct check_report *r)
{
    if (r->ok)
        printf("the plan is safe on this snapshot\n");
    for (int i = 0; i < r->n_findings; i++) {
        const struct check_finding *f = &r->findings[i];
        fprintf(stderr, "refused: %s: ", f->code);
        if (f->step >= 0)
            fprintf(stderr, "step %d%s%s: ", f->step + 1, f->action[0] != '\0' ? ", " : "",
                    f->action);
        fprintf(stderr, "%s\n", f->message);
    }
}

/* 1: not safe. */
static int verify(const struct plan_args *a, struct err *err)
{
    _cleanup_(freep) char *snapshot = NULL, *plan = NULL, *policy = NULL;
    size_t snapshot_len, plan_len, policy_len;
    char digest[HASH_HEX_SIZE];
    int rc = whatif_snapshot(a, &snapshot, &snapshot_len, err);
    if (rc == 0)
        rc = file_read_text(a->cli.operands[0], PLAN_MAX, &plan, &plan_len, err);
    if (rc == 0 && a->policy != NULL)
        rc = policy_file_read(a->policy, POLICY_MAX, &policy, &policy_len, err);
    if (rc < 0)
        return rc;
    struct check_options options = {.now = a->has_at ? a->at : QUANTITY_UNKNOWN};
    if (policy != NULL) {
        settings_digest(policy, policy_len, digest);
        options.policy_digest = digest;
    }
    _cleanup_(check_report_freep) struct check_report *report = NULL;
    rc = plan_check(snapshot, snapshot_len, plan, plan_len, &options, &report, err);
    if (rc < 0)
        return rc;
    if (!a->json)
        report_text(report);
    else if ((rc = report_json(report, err)) < 0)
        return rc;
    return report->ok ? 0 : 1;
}

CLI_COMMAND(
    cmd_plan_verify, struct plan_args, given,
    (.name = "plan verify", .formats = CLI_JSON, .max = INT_MAX),
    "usage: skein plan verify --snapshot FILE [--policy FILE] [--at TIME] [-o json] PLAN\n\n"
    "Check a plan file with the independent checker. The plan must match its digest and the\n"
    "snapshot, and every step must satisfy all hard rules and limits. The exit status is 0 if the\n"
    "plan is safe. Otherwise it is 1, and the reasons are printed.\n\n",
    OPTION("--snapshot FILE", given.snapshot, "the cluster snapshot that the plan was made from"),
    OPTION("--policy FILE", given.policy, "require that the plan came from this policy"),
    OPTION("--at TIME", given.texts.at,
           "evaluate VM holds at this time (default: the snapshot's taken_at)"),
    HELP_ENTRY("-o json", "print {ok, findings} instead of text"),
    HELP_TEXT("\n"
              "If the plan was made with --fail, --add-host or --remove-rule, or with a policy and "
              "either\n"
              "of --drain and --drain-domain, pass the same options again. Alternatively, use the "
              "snapshot\n"
              "that was written by --save-snapshot.\n"),
    OPTION("--drain HOST", given.texts.drain, NULL), OPTION("--fail HOST", given.texts.fail, NULL),
    OPTION("--add-host FILE", given.texts.add, NULL),
    OPTION("--remove-rule NAME", given.texts.rules, NULL),
    OPTION("--drain-domain D", given.texts.domains, NULL),
    EXAMPLES(
        "  skein plan verify --snapshot now.json plan.json\n"
        "  skein plan verify --snapshot now.json --policy policies/thermal_relief.lua plan.json\n"
        "  skein plan verify --snapshot now.json --fail hv3 plan.json\n"))
{
    _cleanup_(plan_args_done) struct plan_args a = given;
    int rc = plan_args_validate_and_convert(&a, cli);
    if (rc != 0)
        return rc;
    if (a.cli.n_operands != 1)
        return cli_usage(&a.cli, "%s",
                         a.cli.n_operands == 0 ? "no plan file was given"
                                               : "specify only one plan");
    rc = verify(&a, err);
    return rc < 0 ? cli_failed(err) : rc;
}
