/* The VMs of a drain or an emergency get one plan for each set of approval rules. */
#include "tests/lib/test.h"

#include "planner/check/check.h"
#include "planner/worker/worker.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define CLOSED "'opens_at':'2026-11-22T03:30:00Z','wait_ms':7200000"

static const char drain[] =
    "local P = policy { name = 'drain', api = 1, goal = 'drain', class = 'drain' }\n"
    "function P.sources(c) return c.hosts:where { state = 'draining' } end\n"
    "function P.trigger(c) return true, 'draining' end\n"
    "return P\n";

static const char emergency[] =
    "local P = policy { name = 'evacuate', api = 1, goal = 'drain', class = 'thermal' }\n"
    "function P.sources(c) return c.hosts:where { state = 'draining' } end\n"
    "function P.trigger(c) return true, 'hot' end\n"
    "function P.objective(c) return { emergency = true } end\n"
    "return P\n";

/* Parses JSON that is written with single quotes. */
static json_t *parse(const char *text)
{
    _cleanup_(freep) char *copy = xstrdup(text);
    for (char *c = copy; *c != '\0'; c++)
        if (*c == '\'')
            *c = '"';
    json_t *doc = json_loads(copy, 0, NULL);
    assert_non_null(doc);
    return doc;
}

/* a, b and c run on hv1, and d on hv2. Both hosts are draining, and hv3 and hv4 are empty. */
static json_t *make_snapshot(const char *approval_rules)
{
    json_t *hosts = json_array(), *vms = json_array();
    for (int i = 1; i <= 4; i++) {
        json_array_append_new(
            hosts, json_pack("{s:o, s:s, s:{s:i}, s:{s:i}, s:i}", "name", json_sprintf("hv%d", i),
                             "state", i <= 2 ? "draining" : "up", "cpu", "cores", 64, "memory",
                             "total_mib", 65536, "migration_mbps", 25000));
        json_array_append_new(vms, json_pack("{s:o, s:o, s:s, s:s, s:i, s:i, s:i}", "name",
                                             json_sprintf("%c", 'a' + i - 1), "uuid",
                                             json_sprintf("00000000-0000-4000-8000-%012d", i),
                                             "host", i < 4 ? "hv1" : "hv2", "state", "running",
                                             "vcpus", 1, "memory_mib", 1024, "dirty_mib_s", 1));
    }
    return json_pack("{s:s, s:s, s:o, s:o, s:{s:{s:o, s:o}}}", "schema", "skein.snapshot/1",
                     "taken_at", "2026-11-22T01:30:00Z", "hosts", hosts, "vms", vms,
                     "decision_state", "approval_rules", "drain", parse(approval_rules), "thermal",
                     parse(approval_rules));
}

static void update(json_t *snapshot, const char *list, size_t index, const char *members)
{
    json_object_update_new(json_array_get(json_at(snapshot, list), index), parse(members));
}

/* Returns the checked plan, or the outcome of a preview. */
static json_t *run(const json_t *snapshot, const char *policy, const char *preview)
{
    _cleanup_(freep) char *text = NULL, *body = NULL;
    _cleanup_(worker_result_done) struct worker_result result = {0};
    _cleanup_(check_report_freep) struct check_report *report = NULL;
    struct err err = {0};
    size_t len, body_len;
    assert_ok(canon_dump(snapshot, &text, &len, &err), &err);
    const struct worker_request request = {.task = preview != NULL ? WORKER_REQUEST : WORKER_PLAN,
                                           .moves = preview,
                                           .snapshot = text,
                                           .snapshot_len = len,
                                           .policy = policy,
                                           .policy_len = strlen(policy),
                                           .policy_name = "policy.lua"};
    assert_ok(worker_run(&request, &result, &err), &err);
    if (preview != NULL)
        return json_incref(result.notes);
    assert_ok(canon_dump(result.body, &body, &body_len, &err), &err);
    const struct check_options options = {.now = 1795311000000};
    assert_ok(plan_check(text, len, body, body_len, &options, &report, &err), &err);
    if (!report->ok)
        fail_msg("%s", report->findings[0].message);
    return json_incref(result.body);
}

/* Carries out one plan after another. `expected` lists their VMs, such as "abd c". A capital letter
 * is a VM that is shut down. */
static void assert_plans(json_t *snapshot, const char *policy, const char *expected)
{
    _cleanup_(buf_done) struct buf plans = {0};
    for (int round = 0; round < 5; round++) {
        _cleanup_json_ json_t *body = run(snapshot, policy, NULL);
        if (json_array_size(json_at(body, "steps")) > 0 && round > 0)
            buf_adds(&plans, " ");
        JSON_EACH (vm, json_at(snapshot, "vms"))
            JSON_EACH (step, json_at(body, "steps")) {
                const char *name = text_of(vm, "name");
                const json_t *action =
                    json_find_object_by_string(json_at(step, "actions"), "vm", name);
                if (json_path_equals(action, "type", "migrate")) {
                    json_object_set(vm, "host", json_at(action, "to"));
                    buf_adds(&plans, name);
                } else if (action != NULL) {
                    json_object_set_new(vm, "state", json_string("stopped"));
                    buf_addf(&plans, "%c", name[0] - 'a' + 'A');
                }
            }
    }
    assert_string_equal(plans.data, expected);
}

static void each_set_of_rules_gets_a_plan(void **state _unused_)
{
    static const struct {
        const char *rules, *plans;
    } cases[] = {
        {"[{'name':'all'," CLOSED "}]", "abcd"},
        {"[{'name':'window','vms':['a']," CLOSED "}]", "bcd a"},
        {"[{'name':'canary','vms':['b'],'delays':true}]", "acd b"},
        {"[{'name':'source','hosts':['hv1']," CLOSED "}]", "d abc"},
        {"[{'name':'tag','tagged_hosts':['hv2']," CLOSED "}]", "abc d"},
        {"[{'name':'two','vms':['a'],'needs_people':true}, {'name':'window','vms':['b']," CLOSED
         "}, {'name':'canary','vms':['c'],'delays':true}]",
         "d c b a"},
        /* Together, a plan for a and d would have both the rule's host and its tag. */
        {"[{'name':'both','vms':['d'],'hosts':['hv1']," CLOSED "}]", "abc d"},
        /* The only destinations are closed. */
        {"[{'name':'all','hosts':['hv3','hv4']," CLOSED "}]", "abcd"},
        /* No part may be too small for a rule that applies to the whole. */
        {"[{'name':'w','vms':['a']," CLOSED "}, {'name':'large','min_actions':4}]", "abcd"},
        {"[{'name':'w','vms':['a']," CLOSED "}, {'name':'large','min_actions':2}]", "abcd"},
        {"[{'name':'w','vms':['a','b']," CLOSED "}, {'name':'large','min_actions':2}]", "cd ab"},
        {"[{'name':'w','vms':['a']," CLOSED "}, {'name':'large','min_actions':5}]", "bcd a"},
    };

    for (size_t i = 0; i < 2 * ARRAY_SIZE(cases); i++) {
        _cleanup_json_ json_t *snapshot = make_snapshot(cases[i / 2].rules);
        assert_plans(snapshot, i % 2 == 0 ? drain : emergency, cases[i / 2].plans);
    }
}

static void vms_that_must_stay_together_share_a_plan(void **state _unused_)
{
    _cleanup_json_ json_t *snapshot = make_snapshot("[{'name':'w','vms':['a']," CLOSED "}]");
    json_object_set_new(
        snapshot, "rules",
        parse("[{'name':'r','type':'affinity','enforcement':'must','vms':['a','b']}]"));
    assert_plans(snapshot, drain, "cd ab");
}

static void the_first_group_leaves_capacity_for_the_others(void **state _unused_)
{
    _cleanup_json_ json_t *snapshot = make_snapshot("[{'name':'w','vms':['a']," CLOSED "}]");
    update(snapshot, "vms", 0, "{'memory_mib':61440}");
    update(snapshot, "hosts", 3, "{'memory':{'total_mib':32768}}");
    for (size_t i = 1; i < 4; i++)
        update(snapshot, "vms", i, "{'memory_mib':8192}");
    assert_plans(snapshot, drain, "bcd a");
}

static void a_fallback_comes_with_the_last_plan(void **state _unused_)
{
    const char *const restricted[] = {"a", "c"}, *const plans[] = {"bd aC", "abd C"};
    for (size_t i = 0; i < ARRAY_SIZE(plans); i++) {
        _cleanup_(freep) char *rules =
            xasprintf("[{'name':'w','vms':['%s']," CLOSED "}]", restricted[i]);
        _cleanup_json_ json_t *snapshot = make_snapshot(rules);
        update(snapshot, "hosts", 0, "{'drain_fallback':'shutdown'}");
        update(snapshot, "vms", 2, "{'blockers':['a USB device']}");
        assert_plans(snapshot, drain, plans[i]);
    }
}

static void migrations_avoid_a_closed_destination(void **state _unused_)
{
    const char *const closed[] = {"hv3", "hv4"};
    for (size_t i = 0; i < 4; i++) {
        _cleanup_(freep) char *rules =
            xasprintf("[{'name':'w','hosts':['%s']," CLOSED "}]", closed[i / 2]);
        _cleanup_json_ json_t *snapshot = make_snapshot(rules);
        assert_plans(snapshot, i % 2 == 0 ? drain : emergency, "abcd");
        assert_null(json_find_object_by_string(json_at(snapshot, "vms"), "host", closed[i / 2]));
    }
}

static void the_first_plan_describes_the_whole_drain(void **state _unused_)
{
    _cleanup_json_ json_t *snapshot = make_snapshot("[{'name':'w','vms':['a']," CLOSED "}]");
    _cleanup_json_ json_t *body = run(snapshot, drain, NULL);
    assert_int_equal(json_integer_at_path(body, "operation.migrations"), 4);
    assert_int_equal(json_integer_at_path(body, "operation.wait_ms"), 7200000);
    assert_true(json_path_is_true(body, "operation.by_approval_rules"));
    assert_int_equal(json_array_size(json_at(body, "refused")), 0);
}

static void a_preview_names_the_vms_that_wait(void **state _unused_)
{
    const char *const rules[] = {"[{'name':'w','vms':['a']," CLOSED "}]",
                                 "[{'name':'w','vms':['a']," CLOSED
                                 "}, {'name':'large','min_actions':3}]"};
    for (size_t i = 0; i < ARRAY_SIZE(rules); i++) {
        _cleanup_json_ json_t *snapshot = make_snapshot(rules[i]);
        _cleanup_json_ json_t *preview =
            run(snapshot, drain, "{\"kind\": \"drain\", \"preview\": true, \"hosts\": [\"hv1\"]}");
        const json_t *caution = json_array_get(json_at(preview, "cautions"), 0);
        assert_int_equal(json_array_size(json_at(preview, "moves")), 4);
        assert_non_null(
            strstr(text_of(caution, "text"), "rule w, which opens at 2026-11-22T03:30"));
        assert_int_equal(json_array_size(json_at(caution, "vms")), i == 0 ? 1 : 4);
    }
}

int main(int argc, char **argv)
{
    worker_main_if_asked(argc, argv);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_set_of_rules_gets_a_plan),
        cmocka_unit_test(vms_that_must_stay_together_share_a_plan),
        cmocka_unit_test(the_first_group_leaves_capacity_for_the_others),
        cmocka_unit_test(a_fallback_comes_with_the_last_plan),
        cmocka_unit_test(migrations_avoid_a_closed_destination),
        cmocka_unit_test(the_first_plan_describes_the_whole_drain),
        cmocka_unit_test(a_preview_names_the_vms_that_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
