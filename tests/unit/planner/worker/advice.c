/* What a snapshot tells its operators: a lost host, a VM that cannot move, hosts that differ. */
#include "tests/lib/test.h"

#include "planner/core/advice.h"
#include "planner/worker/plan/planning.h"
#include "proto/canon.h"

/* Two hosts of 16 GiB: what runs on hv1 fits on hv2 but for the database. */
static const char two[] =
    "{\"schema\": \"skein.snapshot/1\", \"taken_at\": \"2026-11-22T12:00:00Z\", \"hosts\": ["
    "{\"name\": \"hv1\", \"state\": \"up\", \"cpu\": {\"cores\": 8, \"used_cores\": 4}, "
    "\"memory\": "
    "{\"total_mib\": 16384}, \"networks\": [\"br0\", \"br1\"]},"
    "{\"name\": \"hv2\", \"state\": \"up\", \"cpu\": {\"cores\": 8, \"used_cores\": 1}, "
    "\"memory\": "
    "{\"total_mib\": 16384}, \"networks\": [\"br0\"], \"power\": {\"watts\": 90}}],"
    "\"vms\": ["
    "{\"name\": \"db\", \"host\": \"hv1\", \"state\": \"running\", \"vcpus\": 2, \"memory_mib\": "
    "10240, "
    "\"networks\": [\"br1\"]},"
    "{\"name\": \"web\", \"host\": \"hv1\", \"state\": \"running\", \"vcpus\": 2, \"memory_mib\": "
    "2048, "
    "\"networks\": [\"br0\"]},"
    "{\"name\": \"mail\", \"host\": \"hv2\", \"state\": \"running\", \"vcpus\": 2, \"memory_mib\": "
    "2048, "
    "\"networks\": [\"br0\"]}]}";

static int plan(const struct model *m, const struct plan_request *request, json_t **ret,
                struct err *err)
{
    _cleanup_json_ json_t *answer = NULL;
    int rc = planning_handle_with_builtin_policy(request, "maintenance_drain", m, 0, &answer, err);
    *ret = json_incref(json_object_get(answer, "notes"));
    return rc;
}

static json_t *advice_of(const char *snapshot)
{
    struct err err = {0};
    _cleanup_(model_freep) struct model *m = NULL;
    json_t *advice = NULL;
    assert_ok(model_parse(snapshot, strlen(snapshot), &m, &err), &err);
    assert_ok(advice_make(m, &(struct advice_hooks){.plan = plan}, &advice, &err), &err);
    return advice;
}

static const json_t *host(const json_t *advice, size_t i)
{
    return json_array_get(json_object_get(advice, "hosts"), i);
}

static const char *text(const json_t *o, const char *key)
{
    return json_string_value(json_object_get(o, key));
}

static void a_host_that_may_not_fail_is_named(void **state _unused_)
{
    _cleanup_json_ json_t *advice = advice_of(two);
    const json_t *loss = json_object_get(host(advice, 0), "loss");
    assert_int_equal(json_array_size(json_object_get(loss, "vms")), 1);
    assert_string_equal(json_string_value(json_array_get(json_object_get(loss, "vms"), 0)), "db");
    assert_int_equal(json_integer_value(json_object_get(loss, "missing_mib")), 10240);
    assert_int_equal(
        json_array_size(json_object_get(json_object_get(host(advice, 1), "loss"), "vms")), 0);
}

static void a_vm_that_cannot_move_has_its_reason(void **state _unused_)
{
    _cleanup_json_ json_t *advice = advice_of(two);
    const json_t *stuck = json_object_get(advice, "stuck");
    assert_int_equal(json_array_size(stuck), 1);
    assert_string_equal(text(json_array_get(stuck, 0), "vm"), "db");
    assert_string_equal(text(json_array_get(stuck, 0), "relax"), "attach br1 to hv2");
    const json_t *works = json_object_get(host(advice, 0), "works");
    assert_int_equal(json_integer_value(json_object_get(works, "moves")), 1);
}

static void what_hosts_differ_in_is_told(void **state _unused_)
{
    _cleanup_json_ json_t *advice = advice_of(two);
    const json_t *differences = json_object_get(advice, "differences");
    assert_int_equal(json_array_size(differences), 1);
    assert_string_equal(text(json_array_get(differences, 0), "what"), "network br1");
}

/* Every other host has `busy` VMs, the rest one. The first VM has a device. */
static json_t *advice_of_fleet(int hosts, int busy)
{
    json_t *host_list = json_array(), *vms = json_array();
    for (int h = 0; h < hosts; h++) {
        char name[16], vm[32];
        int n = h % 2 == 0 ? busy : 1;
        snprintf(name, sizeof name, "hv%03d", h);
        json_array_append_new(host_list, json_pack("{s:s, s:s, s:{s:i, s:i}, s:{s:i}}", "name",
                                                   name, "state", "up", "cpu", "cores", 32,
                                                   "used_cores", n, "memory", "total_mib", 65536));
        for (int i = 0; i < n; i++) {
            snprintf(vm, sizeof vm, "%s-%d", name, i);
            json_array_append_new(vms, json_pack("{s:s, s:s, s:s, s:i, s:i, s:i}", "name", vm,
                                                 "host", name, "state", "running", "vcpus", 1,
                                                 "cpu_used_cores", 1, "memory_mib", 2048));
        }
    }
    json_object_set_new(json_array_get(vms, 0), "devices", json_pack("[s]", "hostdev"));
    _cleanup_json_ json_t *doc =
        json_pack("{s:s, s:s, s:o, s:o}", "schema", "skein.snapshot/1", "taken_at",
                  "2026-11-22T12:00:00Z", "hosts", host_list, "vms", vms);
    _cleanup_(freep) char *snapshot = json_dumps(doc, 0);
    return advice_of(snapshot);
}

static void a_large_fleet_gets_the_same_answers(void **state _unused_)
{
    _cleanup_json_ json_t *small = advice_of_fleet(4, 5), *large = advice_of_fleet(150, 5);
    assert_null(json_object_get(host(small, 0), "estimated"));
    assert_non_null(json_object_get(host(large, 0), "estimated"));
    assert_int_equal(json_array_size(json_object_get(large, "stuck")), 1);
    assert_true(json_equal(json_object_get(small, "stuck"), json_object_get(large, "stuck")));
    for (size_t h = 0; h < 4; h++) {
        const json_t *exact = json_object_get(host(small, h), "works"),
                     *quick = json_object_get(host(large, h), "works");
        assert_true(json_equal(json_object_get(host(small, h), "loss"),
                               json_object_get(host(large, h), "loss")));
        assert_true(json_equal(json_object_get(exact, "moves"), json_object_get(quick, "moves")));
        assert_true(json_equal(json_object_get(exact, "stays"), json_object_get(quick, "stays")));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_host_that_may_not_fail_is_named),
        cmocka_unit_test(a_vm_that_cannot_move_has_its_reason),
        cmocka_unit_test(what_hosts_differ_in_is_told),
        cmocka_unit_test(a_large_fleet_gets_the_same_answers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
