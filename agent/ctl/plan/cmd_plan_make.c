/* skein plan make: a policy's plan, or the core's own, from a snapshot file. */
#include <limits.h>
#include <stdio.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/plan/cmd_plan_offline.h"
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/plan/whatif.h"
#include "agent/ctl/show/text.h"
#include "planner/core/plan/plan_doc.h"
#include "planner/core/planner.h"
#include "planner/worker/plan/planning.h"
#include "planner/worker/worker.h"
#include "proto/base/failure_domain.h"
#include "proto/base/suggest.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* ---- for people */

static void print_health(const json_t *health)
{
    if (json_integer_value(json_object_get(health, "errors")) == 0)
        return;
    JSON_EACH_MEMBER (hook, h, json_object_get(health, "hooks")) {
        const char *last = json_string_value(json_object_get(h, "last_error"));
        if (last != NULL)
            fprintf(stderr, "warning: hook %s failed %lld times: %s\n", hook,
                    (long long)json_integer_value(json_object_get(h, "errors")), last);
    }
}

static void print_lines(const char *before, const json_t *list)
{
    JSON_EACH (line, list)
        fprintf(stderr, "%s: %s\n", before, json_string_value(line));
}

/* Where less than was asked for could be kept. */
static void print_n_plus(const json_t *body)
{
    const json_t *n_plus = json_object_get(json_object_get(body, "predicted"), "n_plus");
    long long asked = json_integer_value(json_object_get(n_plus, "asked"));
    long long kept = json_integer_value(json_object_get(n_plus, "kept"));
    if (asked > 0 && json_integer_at_path(n_plus, "kept_without_tied") == asked)
        fprintf(stderr,
                "warning: the plan keeps N+%lld, except for the VMs that no other host could run\n",
                asked);
    else if (kept < asked)
        fprintf(stderr,
                "warning: N+%lld does not hold in this snapshot: the VMs of failed hosts could not "
                "all restart on the hosts that are up, within capacity and must rules; the plan "
                "keeps N+%lld\n",
                asked, kept);
}

static void add_field(json_t *doc, const char *name, json_t *value)
{
    if (value != NULL && (json_object_size(value) > 0 || json_array_size(value) > 0))
        json_object_set(doc, name, value);
}

/* The plan's envelope, with what the run said beside it. */
static int show_result(const struct worker_result *r, bool json, struct err *err)
{
    _cleanup_json_ json_t *doc = NULL;
    int rc = plan_doc_new(r->body, &doc, err);
    if (rc < 0)
        return rc;
    add_field(doc, "health", r->health);
    add_field(doc, "warnings", r->warnings);
    add_field(doc, "notes", r->notes);
    print_lines("policy", r->log);
    if (json)
        return print_canonical_json(doc, err);
    text_tidy_json(&doc);
    plan_view(stdout, doc, false);
    print_n_plus(r->body);
    print_lines("warning", r->warnings);
    print_health(r->health);
    return 0;
}

/* ---- by the core alone */

static int choose_mode(const struct plan_args *a, enum planner_mode *ret)
{
    static const enum planner_mode modes[] = {PLANNER_BALANCE, PLANNER_CONSOLIDATE,
                                              PLANNER_ENFORCE, PLANNER_SECURE,
                                              PLANNER_DRAIN,   PLANNER_RESTART};

    *ret = a->fail.n > 0                        ? PLANNER_RESTART
           : a->drain.n > 0 || a->domains.n > 0 ? PLANNER_DRAIN
                                                : PLANNER_BALANCE;
    for (size_t i = 0; a->mode != NULL && i < ARRAY_SIZE(modes); i++)
        if (strcmp(a->mode, planner_mode_name(modes[i])) == 0) {
            *ret = modes[i];
            return 0;
        }
    if (a->mode != NULL)
        return cli_usage(&a->cli,
                         "--mode \"%.20s\" is not known; use balance, consolidate, enforce, "
                         "secure, drain or restart",
                         a->mode);
    return 0;
}

static int no_host(const struct model *m, const char *name, struct err *err)
{
    _cleanup_(freep) const char **names = xcalloc((size_t)m->n_hosts + 1, sizeof *names);
    for (int h = 0; h < m->n_hosts; h++)
        names[h] = m->hosts[h].name;
    return err_set(err, ERR_NOT_FOUND, "the snapshot has no host \"%.64s\"%s", name,
                   SUGGEST(name, names, ""));
}

/* Appends the hosts of the given names and failure domains to ret, each once. */
static int find_sources(const struct model *m, const struct plan_names *names,
                        const struct plan_names *domains, json_t *ret, struct err *err)
{
    _cleanup_(freep) bool *is_source = xcalloc((size_t)m->n_hosts + 1, sizeof *is_source);
    for (int i = 0; i < names->n; i++) {
        int h = model_find_host(m, names->items[i]);
        if (h == MODEL_NONE)
            return no_host(m, names->items[i], err);
        is_source[h] = true;
    }
    for (int i = 0; i < domains->n; i++) {
        bool any = false;
        for (int h = 0; h < m->n_hosts; h++)
            if (failure_domain_is_within(m->hosts[h].failure_domain, domains->items[i]))
                is_source[h] = any = true;
        if (!any)
            return err_set(err, ERR_NOT_FOUND, "no host is in failure domain \"%.64s\"",
                           domains->items[i]);
    }
    for (int h = 0; h < m->n_hosts; h++)
        if (is_source[h])
            json_array_append_new(ret, json_string(m->hosts[h].name));
    return 0;
}

/* Formats the plan's reason, such as "draining: hv1 hv2". */
static void write_reason(const struct plan_args *a, const char *lead, char ret[FIT_TEXT_MAX])
{
    const struct plan_names *names = a->fail.n > 0 ? &a->fail : &a->drain;
    size_t at = (size_t)snprintf(ret, FIT_TEXT_MAX, "%s", lead);
    for (int i = 0; i < names->n && at < FIT_TEXT_MAX; i++)
        at += (size_t)snprintf(ret + at, FIT_TEXT_MAX - at, " %s", names->items[i]);
    for (int i = 0; i < a->domains.n && at < FIT_TEXT_MAX; i++)
        at += (size_t)snprintf(ret + at, FIT_TEXT_MAX - at, " all of %s", a->domains.items[i]);
}

/* Hooks are untrusted code, so a plan that may call them is made in the sandboxed worker. */
static int plan_in_worker(const struct plan_args *a, const struct plan_request *request,
                          const char *snapshot, size_t len, json_t **ret, struct err *err)
{
    _cleanup_(worker_result_done) struct worker_result result = {0};
    _cleanup_(freep) char *text = planning_write_goal_request(request);
    int rc = plan_args_run_request(a, text, snapshot, len, &result, err);
    if (rc == 0)
        *ret = json_pack("{s:O}", "body", result.body);
    return rc;
}

static int make_for_goal(const struct plan_args *a, enum planner_mode mode, const char *snapshot,
                         size_t len, struct err *err)
{
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_json_ json_t *sources = json_array(), *warnings = json_array(), *answer = NULL;
    char reason[FIT_TEXT_MAX];
    const char *lead = planner_mode_name(mode);
    const struct worker_request task = {
        .has_at = a->has_at, .at = a->at, .has_seed = a->has_seed, .seed = a->seed};
    const struct plan_goal goal = {.mode = mode,
                                   .power = a->standby,
                                   .max_moves = a->max_moves,
                                   .deadline = (msec)a->deadline_s * 1000,
                                   .n_plus = a->n_plus};
    struct plan_request request = {.kind = PLAN_KIND_GOAL,
                                   .hosts = sources,
                                   .copy_storage = a->copy_storage,
                                   .goal = &goal,
                                   .class = "optimise",
                                   .reason = reason};
    int rc = model_parse(snapshot, len, &m, err);
    if (rc == 0 && mode == PLANNER_DRAIN) {
        request.class = "drain";
        lead = "draining:";
        rc = find_sources(m, &a->drain, &a->domains, sources, err);
    } else if (rc == 0 && mode == PLANNER_RESTART) {
        request.class = "safety";
        lead = "failed hosts:";
        rc = find_sources(m, &a->fail, &(struct plan_names){0}, sources, err);
    }
    write_reason(a, lead, reason);
    if (rc == 0 && (a->policy != NULL || m->guards_json != NULL))
        rc = plan_in_worker(a, &request, snapshot, len, &answer, err);
    else if (rc == 0)
        rc = planning_handle_request(&(struct planning){&request, &task, m, NULL}, &answer, err);
    if (rc < 0)
        return rc;
    for (int i = 0; i < m->n_warnings; i++)
        json_array_append_new(warnings, json_string(m->warnings[i]));
    const struct worker_result result = {.body = json_at(answer, "body"), .warnings = warnings};
    return show_result(&result, a->json, err);
}

/* ---- by a policy */

static int make_by_policy(const struct plan_args *a, enum planner_mode mode, const char *snapshot,
                          size_t len, struct err *err)
{
    _cleanup_(worker_result_done) struct worker_result result = {0};
    int rc = plan_args_run_policy(a, snapshot, len, &result, err);
    if (rc < 0)
        return rc;
    /* A policy without a trigger plans no drain or restart itself, but its hooks apply to them. */
    const json_t *hooks = json_object_get(result.manifest, "hooks");
    if (mode != PLANNER_BALANCE && !json_list_contains(hooks, "trigger"))
        return make_for_goal(a, mode, snapshot, len, err);
    return show_result(&result, a->json, err);
}

/* ---- the command */

static int check_usage(struct plan_args *a, enum planner_mode *mode)
{
    bool hosts = a->drain.n > 0 && a->domains.n + a->fail.n == 0;
    bool lost = a->fail.n > 0 && a->drain.n + a->domains.n == 0;
    struct plan_names *more = hosts ? &a->drain : &a->fail;
    for (int i = 0; i < a->cli.n_operands; i++) { /* --drain hv1 hv2: those behind are hosts too */
        if ((!hosts && !lost) || more->n == PLAN_NAMES_MAX)
            return cli_usage(&a->cli, "unexpected argument \"%s\"", a->cli.operands[i]);
        more->items[more->n++] = a->cli.operands[i];
    }
    bool own = a->mode != NULL || a->copy_storage || a->standby || a->n_plus != QUANTITY_UNKNOWN ||
               a->max_moves > 0 || a->deadline_s > 0;
    bool what_if = a->drain.n + a->domains.n + a->fail.n + a->add.n + a->rules.n > 0;
    if (a->policy == NULL && !own && !what_if)
        return cli_usage(&a->cli, "--policy is missing; to plan without a policy, give --mode");
    if (a->policy != NULL && own)
        return cli_usage(
            &a->cli, "--mode, --copy-storage, --standby, --n-plus, --max-moves and --deadline "
                     "cannot be combined with --policy; set the policy's parameters with --param");
    int rc = choose_mode(a, mode);
    if (rc != 0)
        return rc;
    if (*mode == PLANNER_DRAIN && a->drain.n + a->domains.n == 0)
        return cli_usage(&a->cli, "--mode drain requires --drain or --drain-domain");
    if (*mode == PLANNER_RESTART && a->fail.n == 0)
        return cli_usage(&a->cli, "--mode restart requires --fail");
    return 0;
}

CLI_COMMAND(
    cmd_plan_make, struct plan_args, given,
    (.name = "plan make", .formats = CLI_JSON, .max = INT_MAX, .column = 23),
    "usage: skein plan make --snapshot FILE --policy FILE [--param NAME=VALUE]... [WHAT-IF]...\n"
    "       skein plan make --snapshot FILE --mode MODE [WHAT-IF]...\n"
    "       skein plan make --snapshot FILE --drain HOST...\n\n"
    "Make a plan from a cluster snapshot. No agent is needed, and nothing is changed.\n"
    "With --policy, print the plan of that policy. Without it, run the planner alone.\n"
    "The same inputs always give the same plan.\n"
    "If the cluster already tolerates fewer host failures than --n-plus, the plan keeps that "
    "number.\n\n",
    OPTION("--snapshot FILE", given.snapshot,
           "Read the snapshot (skein.snapshot/1) from FILE; - is standard input"),
    OPTION("--policy FILE", given.policy,
           "Evaluate this Lua file, or the shipped policy of this name"),
    OPTION("--param NAME=VALUE", given.texts.params, "Set a parameter of the policy"),
    OPTION("--lua-ms N", given.texts.lua_ms,
           "Limit the CPU time of the policy's Lua code to N milliseconds"),
    OPTION("--seed N", given.texts.seed, "Use this seed instead of the snapshot's"),
    OPTION("--at TIME", given.texts.at,
           "Plan as of TIME, such as 2026-11-22T01:30:00Z (default: taken_at)"),
    HELP_ENTRY("-o json", "Print the plan document (skein.plan/1)"),
    HELP_TEXT("\n"
              "Without a policy:\n"),
    OPTION("--mode MODE", given.mode,
           "Set the goal: balance, consolidate, enforce, secure (restore N+k\n"
           "capacity), drain or restart (default: drain with --drain, restart\n"
           "with --fail, otherwise balance)"),
    OPTION("--copy-storage", given.copy_storage, "Allow local disks to be copied"),
    OPTION("--standby", given.standby, "Allow waking hosts, and putting empty hosts into standby"),
    OPTION("--n-plus K", given.texts.n_plus,
           "Keep capacity for the loss of K hosts (default: from the snapshot,\n"
           "or 0 with --fail)"),
    OPTION("--max-moves N", given.texts.max_moves, "Move at most N VMs"),
    OPTION("--deadline TIME", given.texts.deadline,
           "Plan only migrations that finish within TIME (90s, 30m, 2h)"),
    HELP_TEXT("\n"
              "What-if changes to the snapshot:\n"),
    OPTION("--drain HOST...", given.texts.drain, "Drain these hosts"),
    OPTION("--drain-domain D", given.texts.domains, "Drain all hosts of this failure domain"),
    OPTION("--fail HOST...", given.texts.fail,
           "Treat these hosts as failed, and restart their VMs elsewhere"),
    OPTION("--add-host FILE", given.texts.add,
           "Add a host (an object as in \"hosts\") or a list of hosts"),
    OPTION("--remove-rule NAME", given.texts.rules, "Remove this placement rule"),
    OPTION("--save-snapshot FILE", given.save,
           "Write the changed snapshot, for use with skein plan verify"),
    EXAMPLES("  skein plan make --snapshot now.json --policy policies/thermal_relief.lua\n"
             "  skein plan make --snapshot now.json --policy night.lua --at 2026-11-23T02:00:00Z "
             "-o json\n"
             "  skein plan make --snapshot now.json --drain hv1 hv2\n"
             "  skein plan make --snapshot now.json --fail hv3 -o json\n"
             "  skein plan make --snapshot now.json --mode enforce --remove-rule web-spread\n"))
{
    _cleanup_(plan_args_done) struct plan_args a = given;
    _cleanup_(freep) char *snapshot = NULL;
    enum planner_mode mode = PLANNER_BALANCE;
    size_t len;
    int rc = plan_args_validate_and_convert(&a, cli);
    if (rc != 0)
        return rc;
    if ((rc = check_usage(&a, &mode)) != 0)
        return rc;
    rc = whatif_snapshot(&a, &snapshot, &len, err);
    if (rc == 0)
        rc = a.policy != NULL ? make_by_policy(&a, mode, snapshot, len, err)
                              : make_for_goal(&a, mode, snapshot, len, err);
    return rc < 0 ? cli_failed(err) : 0;
}
