/* skein plan replay: a stored plan is identical, has the same actions, or is different. */
#include "tests/unit/agent/ctl/canned_agent.h"

#include "planner/worker/worker.h"

#define SNAPSHOT "tests/lua/snapshots/hot-host.json"
#define POLICY "policies/thermal_relief.lua"

static json_t *make_body(void)
{
    assert_int_equal(skein("plan make --snapshot " SNAPSHOT " --policy " POLICY " -o json"), 0);
    _cleanup_json_ json_t *plan = json_loads(printed, 0, NULL);
    return json_incref(json_object_get(plan, "body"));
}

static json_t *first_action(const json_t *body)
{
    const json_t *step = json_array_get(json_object_get(body, "steps"), 0);
    return json_array_get(json_object_get(step, "actions"), 0);
}

/* Serves a plan with this body, replays it, and checks the JSON result. */
static void expect_replay(json_t *body, int status, bool same, bool same_actions)
{
    struct err err = {0};
    _cleanup_json_ json_t *plan = NULL;
    assert_ok(plan_doc_new(body, &plan, &err), &err);
    _cleanup_(freep) char *text = json_dumps(plan, JSON_COMPACT), *snapshot = slurp(SNAPSHOT);
    _cleanup_(freep) char *path = xasprintf("/v1/snapshots/%s", text_at(body, "snapshot_digest"));
    answer_with("GET", "/v1/plans/abc", 200, text);
    answer_with("GET", path, 200, snapshot);
    assert_int_equal(skein("plan replay --policy " POLICY " -o json abc"), status);
    forget_answers();
    _cleanup_json_ json_t *result = json_loads(printed, 0, NULL);
    assert_int_equal(json_is_true(json_object_get(result, "same")), same);
    assert_int_equal(json_is_true(json_object_get(result, "same_actions")), same_actions);
}

static void an_unchanged_plan_is_identical(void **state _unused_)
{
    _cleanup_json_ json_t *body = make_body();
    expect_replay(body, 0, true, true);
}

static void a_reworded_plan_has_the_same_actions(void **state _unused_)
{
    _cleanup_json_ json_t *body = make_body();
    json_object_set_new(body, "reason", json_string("an older wording"));
    json_object_set_new(first_action(body), "reason", json_string("an older wording"));
    expect_replay(body, 0, false, true);
}

static void other_parameters_are_different(void **state _unused_)
{
    _cleanup_json_ json_t *body = make_body();
    json_object_set_new(json_object_get(first_action(body), "parameters"), "downtime_ms",
                        json_integer(499));
    expect_replay(body, 1, false, false);
}

static void another_destination_is_different(void **state _unused_)
{
    _cleanup_json_ json_t *body = make_body();
    bool to_hv2 = strcmp(text_at(first_action(body), "to"), "hv2") == 0;
    json_object_set_new(first_action(body), "to", json_string(to_hv2 ? "hv3" : "hv2"));
    expect_replay(body, 1, false, false);
}

int main(int argc, char **argv)
{
    worker_main_if_asked(argc, argv);
    const struct CMUnitTest tests[] = {
        TEST(an_unchanged_plan_is_identical),
        TEST(a_reworded_plan_has_the_same_actions),
        TEST(other_parameters_are_different),
        TEST(another_destination_is_different),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
