/* Which hosts the leader's own wake-up chooses, and how a dense host is emptied. */
#include "tests/lib/test.h"

#include "planner/worker/plan/planning.h"
#include "proto/canon.h"
#include "proto/json_read.h"

static json_t *make_host(const char *name, const char *state, int gib, const char *storage)
{
    return json_pack("{s:s, s:s, s:{s:i, s:i, s:i}, s:{s:i}, s:[{s:s, s:b}], s:i, s:{s:b, s:b}}",
                     "name", name, "state", state, "cpu", "cores", 16, "overcommit", 32,
                     "used_cores", 0, "memory", "total_mib", gib * 1024, "storage", "name", storage,
                     "shared", true, "migration_mbps", 10000, "power", "can_wake", true,
                     "standby_allowed", true);
}

static void add_host(json_t *snapshot, json_t *host, int n_vms, milli cores_each)
{
    const char *name = text_of(host, "name");
    json_object_set_new(json_at(host, "cpu"), "used_cores", canon_milli(n_vms * cores_each));
    json_array_append_new(json_at(snapshot, "hosts"), host);
    for (int i = 0; i < n_vms; i++)
        json_array_append_new(json_at(snapshot, "vms"),
                              json_pack("{s:o, s:s, s:s, s:i, s:o, s:i, s:i, s:[s]}", "name",
                                        json_sprintf("%s-%d", name, i), "host", name, "state",
                                        "running", "vcpus", 4, "cpu_used_cores",
                                        canon_milli(cores_each), "memory_mib", 4096, "dirty_mib_s",
                                        1, "storage", "ceph"));
}

static json_t *make_snapshot(void)
{
    return json_pack("{s:s, s:s, s:[], s:[], s:{s:i}}", "schema", "skein.snapshot/1", "taken_at",
                     "2026-11-22T23:00:00Z", "hosts", "vms", "limits", "drain_concurrency", 8);
}

static json_t *handle(const json_t *snapshot, const json_t *doc)
{
    _cleanup_(freep) char *text = json_dumps(snapshot, JSON_REAL_PRECISION(12));
    _cleanup_(model_freep) struct model *m = NULL;
    struct plan_request request;
    struct err err;
    json_t *answer = NULL;
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    assert_ok(plan_request_parse(doc, &request, &err), &err);
    assert_ok(planning_handle_with_builtin_policy(&request, "night_consolidation", m, strlen(text),
                                                  &answer, &err),
              &err);
    return answer;
}

/* Only d and e can take the VMs of the saturated host. */
static void assert_wakes(const char *members, const char *expected)
{
    _cleanup_json_ json_t *snapshot = make_snapshot();
    add_host(snapshot, make_host("a", "up", 64, "ceph"), 4, 4000);
    add_host(snapshot, make_host("b", "standby", 2, "ceph"), 0, 0);
    add_host(snapshot, make_host("c", "standby", 128, "nfs"), 0, 0);
    add_host(snapshot, make_host("d", "standby", 64, "ceph"), 0, 0);
    add_host(snapshot, make_host("e", "standby", 64, "ceph"), 0, 0);
    _cleanup_(freep) char *text = xasprintf("{'kind': 'wake', 'reason': 'test', %s}", members);
    for (char *quote = text; (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    _cleanup_json_ json_t *request = json_loads(text, 0, NULL);
    _cleanup_json_ json_t *answer = handle(snapshot, request);
    _cleanup_(buf_done) struct buf woken = {0};
    JSON_EACH (step, json_at(answer, "body.steps"))
        JSON_EACH (action, json_at(step, "actions")) {
            assert_string_equal(text_of(action, "type"), "wake");
            buf_adds(&woken, text_of(action, "host"));
        }
    assert_string_equal(or_empty(woken.data), expected);
}

static void a_host_wakes_only_if_it_can_take_the_vms(void **state _unused_)
{
    assert_wakes("'saturated': ['a'], 'hosts': ['b', 'c', 'd', 'e']", "d");
    assert_wakes("'saturated': ['a'], 'hosts': ['b', 'c']", "");
    assert_wakes("'saturated': ['a'], 'hosts': ['e'], 'booting': ['d']", "");
    assert_wakes("'saturated': ['a'], 'hosts': ['e'], 'booting': ['b']", "e");
    assert_wakes("'saturated': ['a'], 'hosts': ['e'], 'booting': ['d'], 'ignored': ['d']", "e");
}

static void an_unreliable_host_is_the_last_resort(void **state _unused_)
{
    assert_wakes("'saturated': ['a'], 'hosts': ['e'], 'unreliable': ['d']", "e");
    assert_wakes("'saturated': ['a'], 'hosts': ['b'], 'unreliable': ['d']", "d");
}

static void a_warm_host_does_not_replace_a_wake_up(void **state _unused_)
{
    for (int celsius = 40; celsius <= 80; celsius += 40) {
        _cleanup_json_ json_t *snapshot = make_snapshot();
        _cleanup_json_ json_t *request =
            json_pack("{s:s, s:s, s:[s], s:[s]}", "kind", "wake", "reason", "test", "saturated",
                      "a", "hosts", "c");
        json_t *idle = make_host("b", "up", 64, "ceph");
        json_object_set_new(idle, "temperature",
                            json_pack("{s:i, s:i}", "cpu_celsius", celsius, "inlet_celsius", 22));
        add_host(snapshot, make_host("a", "up", 64, "ceph"), 4, 4000);
        add_host(snapshot, idle, 2, 2000);
        add_host(snapshot, make_host("c", "standby", 64, "ceph"), 0, 0);
        _cleanup_json_ json_t *answer = handle(snapshot, request);
        assert_int_equal(json_array_size(json_at(answer, "body.steps")), celsius == 80);
    }
}

static bool wakes_despite(const char *body)
{
    _cleanup_json_ json_t *snapshot = make_snapshot(), *answer = NULL;
    _cleanup_json_ json_t *doc = json_pack("{s:s, s:s, s:[s], s:[s]}", "kind", "wake", "reason",
                                           "test", "saturated", "a", "hosts", "b");
    add_host(snapshot, make_host("a", "up", 64, "ceph"), 4, 4000);
    add_host(snapshot, make_host("b", "standby", 64, "ceph"), 0, 0);
    json_t *source = json_sprintf(
        "local P = policy { name = 'p', api = 2 } function P.allow(c, vm, host) %s end", body);
    json_object_set_new(snapshot, "guards",
                        json_pack("[{s:s, s:o}]", "name", "p", "source", source));
    _cleanup_(freep) char *text = json_dumps(snapshot, 0);
    _cleanup_(model_freep) struct model *m = NULL;
    struct worker_request task = {.policy = "", .policy_name = "wake", .power = true};
    struct plan_request request;
    struct err err;
    worker_limits_default(&task.limits);
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    assert_ok(plan_request_parse(doc, &request, &err), &err);
    assert_ok(planning_handle_request(&(struct planning){&request, &task, m, NULL}, &answer, &err),
              &err);
    return json_array_size(json_at(answer, "body.steps")) > 0;
}

static void only_a_lasting_refusal_keeps_a_host_in_standby(void **state _unused_)
{
    assert_false(wakes_despite("return host.name ~= 'b' or c:during('07-22')"));
    assert_true(wakes_despite("return host.name ~= 'b' or c:during('22-07')"));
    assert_true(wakes_despite("return host.external.healthy == 1"));
    assert_true(wakes_despite("return host.state == 'up'"));
    assert_true(wakes_despite("error('broken')"));
}

static void a_named_host_wakes_without_load(void **state _unused_)
{
    assert_wakes("'hosts': ['a', 'b']", "b");
}

/* Applies the plan's migrations to the snapshot, and returns their number. */
static int apply_moves(json_t *snapshot, const json_t *answer, int *n_standbys)
{
    int n_moves = 0;
    JSON_EACH (step, json_at(answer, "body.steps"))
        JSON_EACH (action, json_at(step, "actions")) {
            *n_standbys += json_path_equals(action, "type", "standby");
            if (!json_path_equals(action, "type", "migrate"))
                continue;
            json_t *vm =
                json_find_object_by_string(json_at(snapshot, "vms"), "name", text_of(action, "vm"));
            json_object_set(vm, "host", json_at(action, "to"));
            assert_true(json_integer_at_path(action, "parameters.concurrent") > 1);
            n_moves++;
        }
    return n_moves;
}

static void a_dense_host_is_emptied_by_several_concurrent_plans(void **state _unused_)
{
    static const char *const names[] = {"a", "b", "c"};
    static const int expected_moves[] = {40, 40, 30};
    _cleanup_json_ json_t *snapshot = make_snapshot();
    _cleanup_json_ json_t *request = json_pack("{s:s}", "kind", "policy");
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        json_t *host = make_host(names[i], "up", 2048, "ceph");
        json_object_set_new(json_at(host, "cpu"), "cores", json_integer(64));
        json_object_set_new(host, "voter", json_boolean(i < 2));
        add_host(snapshot, host, 110, 20);
    }
    int n_standbys = 0;
    for (size_t i = 0; i < ARRAY_SIZE(expected_moves); i++) {
        assert_int_equal(n_standbys, 0);
        _cleanup_json_ json_t *answer = handle(snapshot, request);
        assert_int_equal(apply_moves(snapshot, answer, &n_standbys), expected_moves[i]);
        assert_in_range(json_array_size(json_at(answer, "body.steps")), 1, 2);
    }
    assert_int_equal(n_standbys, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_host_wakes_only_if_it_can_take_the_vms),
        cmocka_unit_test(an_unreliable_host_is_the_last_resort),
        cmocka_unit_test(a_warm_host_does_not_replace_a_wake_up),
        cmocka_unit_test(only_a_lasting_refusal_keeps_a_host_in_standby),
        cmocka_unit_test(a_named_host_wakes_without_load),
        cmocka_unit_test(a_dense_host_is_emptied_by_several_concurrent_plans),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
