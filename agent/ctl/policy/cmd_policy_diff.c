/* skein policy diff: what a changed policy would do otherwise on a snapshot. */
#include <limits.h>
#include <stdio.h>

#include "agent/ctl/common/declare.h"
#include "agent/ctl/common/plan_args.h"
#include "agent/ctl/policy/cmd_policy.h"
#include "agent/ctl/show/text.h"
#include "planner/worker/worker.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

static json_t *moves_of(const json_t *body)
{
    _cleanup_json_ json_t *actions = plan_list_actions(body);
    json_t *moves = json_array();
    JSON_EACH (a, actions)
        json_array_append_new(moves, json_pack("{s:s, s:O?, s:s, s:s, s:s}", "vm", text_of(a, "vm"),
                                               "uuid", json_object_get(a, "uuid"), "from",
                                               text_of(a, "from"), "to", text_of(a, "to"), "reason",
                                               text_of(a, "reason")));
    return moves;
}

/* {"reason": text, "moves": [{vm, uuid, from, to, reason}]} of one policy. */
static int run(struct plan_args *a, const char *path, const char *snapshot, size_t len,
               json_t **ret, struct err *err)
{
    _cleanup_(worker_result_done) struct worker_result r = {0};
    a->policy = path;
    int rc = plan_args_run_policy(a, snapshot, len, &r, err);
    if (rc < 0)
        return rc;
    *ret = json_pack("{s:s, s:o}", "reason", text_of(r.body, "reason"), "moves", moves_of(r.body));
    return 0;
}

/* The moves of `of` that `in` has too (both), or has not. */
static json_t *pick(const json_t *of, const json_t *in, bool both)
{
    json_t *out = json_array();
    JSON_EACH (m, json_object_get(of, "moves"))
        if ((json_find_object_by_two_members(json_at(in, "moves"), m, "uuid", "to") != NULL) ==
            both)
            json_array_append(out, m);
    return out;
}

static void print_moves(const char *sign, const json_t *moves)
{
    JSON_EACH (m, moves)
        printf("%s %s  %s -> %s  %s\n", sign, text_of(m, "vm"), text_of(m, "from"),
               text_of(m, "to"), text_of(m, "reason"));
}

static int diff(struct plan_args *a, struct err *err)
{
    _cleanup_(freep) char *snapshot = NULL;
    _cleanup_json_ json_t *old = NULL, *new = NULL, *doc = NULL;
    size_t len;
    int rc = file_read_text(a->snapshot, SNAPSHOT_MAX, &snapshot, &len, err);
    if (rc == 0)
        rc = run(a, a->cli.operands[0], snapshot, len, &old, err);
    if (rc == 0)
        rc = run(a, a->cli.operands[1], snapshot, len, &new, err);
    if (rc < 0)
        return rc;
    doc = json_pack("{s:s, s:s, s:o, s:o, s:o}", "old_reason", text_of(old, "reason"), "new_reason",
                    text_of(new, "reason"), "removed", pick(old, new, false), "added",
                    pick(new, old, false), "kept", pick(new, old, true));
    if (a->json)
        return print_canonical_json(doc, err);
    printf("old: %s\nnew: %s\n", text_of(doc, "old_reason"), text_of(doc, "new_reason"));
    print_moves("-", json_object_get(doc, "removed"));
    print_moves("+", json_object_get(doc, "added"));
    print_moves(" ", json_object_get(doc, "kept"));
    if (json_array_size(json_at(doc, "removed")) + json_array_size(json_at(doc, "added")) == 0)
        puts("The moves of the two policies do not differ.");
    return 0;
}

CLI_COMMAND(
    cmd_policy_diff, struct plan_args, given,
    (.name = "policy diff", .formats = CLI_JSON, .max = INT_MAX),
    "usage: skein policy diff --snapshot FILE [OPTION]... OLD NEW\n\n"
    "Compare the moves of two policies on one snapshot, with the same time, seed and parameters.\n"
    "Moves that only OLD makes are marked -, and moves that only NEW makes are marked +.\n\n",
    POLICY_RUN_OPTIONS(given), OPTION("--policy FILE", given.policy, NULL),
    EXAMPLES("  skein policy diff --snapshot now.json policies/balance.lua mine.lua\n"
             "  skein policy diff --snapshot now.json --param threshold=5 balance.lua mine.lua\n"))
{
    _cleanup_(plan_args_done) struct plan_args a = given;
    int status = plan_args_validate_and_convert(&a, cli);
    if (status != 0)
        return status;
    if (a.cli.n_operands != 2 || a.policy != NULL)
        return cli_usage(&a.cli, "name two policies: the old one and the new one");
    return diff(&a, err) < 0 ? cli_failed(err) : 0;
}
