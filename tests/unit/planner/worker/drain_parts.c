#include "tests/lib/test.h"

#include "planner/worker/worker.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define N_VMS 30

static const char policy[] =
    "local P = policy { name = 'drain', api = 1, goal = 'drain', class = 'drain' }\n"
    "function P.sources(c) return { c.hosts[1] } end\n"
    "function P.trigger(c) return true, 'draining' end\n"
    "return P\n";

static json_t *make_host(const char *name, const char *state)
{
    return json_pack("{s:s, s:s, s:{s:i}, s:{s:i}, s:i}", "name", name, "state", state, "cpu",
                     "cores", 256, "memory", "total_mib", 1048576, "migration_mbps", 25000);
}

static json_t *plan_drain(int actions_max, int bytes_max)
{
    json_t *vms = json_array();
    for (int i = 0; i < N_VMS; i++)
        json_array_append_new(
            vms, json_pack("{s:o, s:o, s:s, s:s, s:i, s:i, s:i}", "name", json_sprintf("vm%d", i),
                           "uuid", json_sprintf("00000000-0000-4000-8000-%012d", i), "host", "hv1",
                           "state", "running", "vcpus", 1, "memory_mib", 256, "dirty_mib_s", 1));
    _cleanup_json_ json_t *snapshot = json_pack(
        "{s:s, s:s, s:[o,o], s:o, s:{s:i, s:i}}", "schema", "skein.snapshot/1", "taken_at",
        "2026-11-22T01:30:00Z", "hosts", make_host("hv1", "draining"), make_host("hv2", "up"),
        "vms", vms, "limits", "plan_actions", actions_max, "plan_bytes", bytes_max);
    _cleanup_(freep) char *text = json_dumps(snapshot, JSON_COMPACT);
    const struct worker_request request = {.task = WORKER_PLAN,
                                           .snapshot = text,
                                           .snapshot_len = strlen(text),
                                           .policy = policy,
                                           .policy_len = strlen(policy),
                                           .policy_name = "drain.lua"};
    _cleanup_(worker_result_done) struct worker_result result = {0};
    struct err err = {0};
    assert_ok(worker_run(&request, &result, &err), &err);
    return json_incref(result.body);
}

static size_t count_actions(const json_t *body)
{
    size_t n = 0;
    JSON_EACH (step, json_object_get(body, "steps"))
        n += json_array_size(json_object_get(step, "actions"));
    return n;
}

static void drain_within_limits_is_one_plan(void **state)
{
    (void)state;
    _cleanup_json_ json_t *body = plan_drain(N_VMS, 1000000);
    assert_int_equal(count_actions(body), N_VMS);
    assert_null(json_object_get(body, "operation"));
}

static void too_many_actions_split_drain(void **state)
{
    (void)state;
    _cleanup_json_ json_t *body = plan_drain(20, 1000000);
    assert_int_equal(count_actions(body), 10);
    assert_int_equal(json_integer_at_path(body, "operation.migrations"), N_VMS);
    assert_int_equal(json_array_size(json_object_get(body, "refused")), 0);
}

static void too_many_bytes_split_drain(void **state)
{
    (void)state;
    _cleanup_json_ json_t *body = plan_drain(1000, 10000);
    assert_in_range(count_actions(body), 1, N_VMS - 1);
    assert_in_range(json_dumpb(body, NULL, 0, JSON_COMPACT), 1, 10000);
    assert_int_equal(json_integer_at_path(body, "operation.migrations"), N_VMS);
}

int main(int argc, char **argv)
{
    worker_main_if_asked(argc, argv);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(drain_within_limits_is_one_plan),
        cmocka_unit_test(too_many_actions_split_drain),
        cmocka_unit_test(too_many_bytes_split_drain),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
