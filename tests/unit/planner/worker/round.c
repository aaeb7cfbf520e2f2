/* Hosts emptied in turn: few moves, and no turn that rules, N+k or the voters forbid. */
#include "tests/lib/test.h"

#include "planner/core/round.h"
#include "planner/worker/plan/planning.h"
#include "proto/canon.h"

/* Hosts hv0... of 64 GiB, the first three of which vote; VMs of 1 to 4 GiB, dealt out in turn. */
static json_t *fleet(int hosts, int vms)
{
    json_t *h = json_array(), *v = json_array();
    for (int i = 0; i < hosts; i++)
        json_array_append_new(h, json_pack("{s:o, s:s, s:b, s:{s:i}, s:{s:i}}", "name",
                                           json_sprintf("hv%d", i), "state", "up", "voter", i < 3,
                                           "cpu", "cores", 64, "memory", "total_mib", 65536));
    for (int i = 0; i < vms; i++)
        json_array_append_new(v, json_pack("{s:o, s:o, s:s, s:i, s:i}", "name",
                                           json_sprintf("vm%d", i), "host",
                                           json_sprintf("hv%d", i % hosts), "state", "running",
                                           "vcpus", 2, "memory_mib", 1024 * (i % 7 % 4 + 1)));
    return json_pack("{s:s, s:s, s:o, s:o}", "schema", "skein.snapshot/1", "taken_at",
                     "2026-11-22T01:30:00Z", "hosts", h, "vms", v);
}

static void set(json_t *snapshot, const char *list, size_t i, const char *key, json_t *value)
{
    json_object_set_new(json_array_get(json_object_get(snapshot, list), i), key, value);
}

static json_t *forecast_with_fallback(const json_t *snapshot, unsigned parallel, unsigned n_plus,
                                      const char *fallback)
{
    _cleanup_json_ json_t *names = json_array();
    json_t *host, *ret = NULL;
    struct err err;
    size_t i;
    json_array_foreach(json_object_get(snapshot, "hosts"), i, host)
        json_array_append(names, json_object_get(host, "name"));
    const struct plan_request request = {.kind = PLAN_KIND_ROLL,
                                         .preview = true,
                                         .waiting = names,
                                         .fallback = fallback,
                                         .parallel = parallel,
                                         .n_plus = n_plus};
    _cleanup_(freep) char *text = json_dumps(snapshot, JSON_COMPACT);
    _cleanup_(model_freep) struct model *m = NULL;
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    assert_ok(planning_handle_with_builtin_policy(&request, "maintenance_drain", m, 0, &ret, &err),
              &err);
    json_t *outcome = json_incref(json_object_get(ret, "notes"));
    json_decref(ret);
    return outcome;
}

static json_t *forecast(const json_t *snapshot, unsigned parallel, unsigned n_plus)
{
    return forecast_with_fallback(snapshot, parallel, n_plus, NULL);
}

static size_t size_of(const json_t *o, const char *key)
{
    return json_array_size(json_object_get(o, key));
}

static const char *blocked(const json_t *forecast, size_t i, const char *key)
{
    return json_string_value(
        json_object_get(json_array_get(json_object_get(forecast, "blocked"), i), key));
}

static void only_the_first_hosts_vms_move_twice(void **state _unused_)
{
    for (int hosts = 4; hosts <= 10; hosts += 3) {
        _cleanup_json_ json_t *s = fleet(hosts, 12 * hosts - 1), *f = forecast(s, 1, 1);
        assert_int_equal(size_of(f, "waves"), hosts);
        assert_int_equal(json_integer_value(json_object_get(f, "moves")), 12 * hosts - 1 + 11);
    }
}

static void the_host_that_should_sleep_goes_last(void **state _unused_)
{
    for (size_t spare = 0; spare < 3; spare++) {
        _cleanup_json_ json_t *s = fleet(3, 8);
        json_object_set_new(s, "limits", json_pack("{s:s}", "reserve", "standby"));
        set(s, "hosts", spare, "power",
            json_pack("{s:b, s:b}", "can_wake", true, "standby_allowed", true));
        _cleanup_json_ json_t *f = forecast(s, 1, 0);
        _cleanup_json_ json_t *expected = json_pack("[o]", json_sprintf("hv%zu", spare));
        const json_t *last = json_array_get(json_object_get(f, "waves"), 2);
        assert_true(json_equal(json_object_get(last, "hosts"), expected));
    }
}

/* The empty host receives VMs in the first turn, and only a drain may copy their disks. */
static void the_host_that_should_sleep_goes_last_with_local_disks(void **state _unused_)
{
    _cleanup_json_ json_t *s = fleet(3, 8);
    json_object_set_new(s, "limits", json_pack("{s:s}", "reserve", "standby"));
    json_object_set_new(s, "storage_local", json_string("drain"));
    for (size_t i = 0; i < 3; i++)
        set(s, "hosts", i, "storage",
            json_pack("[{s:s, s:b, s:i}]", "name", "default", "shared", false, "free_mib", 900000));
    for (size_t i = 0; i < 8; i++) {
        set(s, "vms", i, "host", json_string(i < 4 ? "hv1" : "hv2"));
        set(s, "vms", i, "storage", json_pack("[s]", "default"));
        set(s, "vms", i, "local_disk_mib", json_integer(4096));
    }
    set(s, "hosts", 0, "power", json_pack("{s:b, s:b}", "can_wake", true, "standby_allowed", true));
    _cleanup_json_ json_t *f = forecast(s, 1, 0);
    const json_t *last = json_array_get(json_object_get(f, "waves"), 2);
    assert_string_equal(json_string_value(json_array_get(json_object_get(last, "hosts"), 0)),
                        "hv0");
}

static void a_vm_that_cannot_move_keeps_its_host_alone_back(void **state _unused_)
{
    _cleanup_json_ json_t *s = fleet(4, 8);
    set(s, "vms", 0, "devices", json_pack("[s]", "mdev"));
    _cleanup_json_ json_t *f = forecast(s, 1, 0);
    assert_int_equal(size_of(f, "waves"), 3);
    assert_string_equal(blocked(f, 0, "vm"), "vm0");
    assert_string_equal(blocked(f, 0, "code"), "DEVICE");
}

static void a_guest_leaves_a_nat_network_only_if_that_is_allowed(void **state _unused_)
{
    _cleanup_json_ json_t *s = fleet(4, 8);
    for (size_t i = 0; i < 4; i++) {
        set(s, "hosts", i, "networks", json_pack("[s]", "default"));
        set(s, "hosts", i, "connectivity",
            json_pack("[{s:s, s:s, s:s}]", "name", "default", "uplink", "none", "forward", "nat"));
    }
    set(s, "vms", 0, "networks", json_pack("[s]", "default"));
    _cleanup_json_ json_t *f = forecast(s, 1, 0);
    assert_int_equal(size_of(f, "waves"), 3);
    assert_string_equal(blocked(f, 0, "vm"), "vm0");
    assert_string_equal(blocked(f, 0, "code"), "LOCAL_NETWORK");
    assert_non_null(strstr(blocked(f, 0, "relax"), "skein config set network.movable default"));

    json_object_set_new(s, "movable_networks", json_pack("[s]", "default"));
    _cleanup_json_ json_t *allowed = forecast(s, 1, 0);
    assert_int_equal(size_of(allowed, "waves"), 4);
}

static void no_turn_takes_the_reserve(void **state _unused_)
{
    _cleanup_json_ json_t *s = fleet(4, 68), *without = forecast(s, 1, 0),
                          *with = forecast(s, 1, 1);
    assert_int_equal(size_of(without, "waves"), 4);
    assert_int_equal(size_of(with, "waves"), 0);
}

static void empty_hosts_can_fail_too(void **state _unused_)
{
    _cleanup_json_ json_t *s = fleet(3, 1), *one = forecast(s, 1, 1), *two = forecast(s, 1, 2);
    assert_int_equal(size_of(one, "waves"), 3);
    assert_int_equal(size_of(two, "waves"), 0);
    assert_string_equal(blocked(two, 0, "code"), "N_PLUS");
}

static void no_turn_takes_the_voters_majority(void **state _unused_)
{
    _cleanup_json_ json_t *s = fleet(5, 5);
    set(s, "hosts", 0, "state", json_string("offline"));
    _cleanup_json_ json_t *f = forecast(s, 1, 0);
    assert_int_equal(size_of(f, "waves"), 2);
    assert_string_equal(blocked(f, 0, "code"), "HOST_STATE");
    assert_string_equal(blocked(f, 1, "code"), "VOTERS");
}

static void hosts_of_a_wave_share_a_failure_domain(void **state _unused_)
{
    _cleanup_json_ json_t *s = fleet(9, 18);
    for (size_t i = 0; i < 9; i++)
        set(s, "hosts", i, "failure_domain", json_sprintf("dc/r%zu", i % 3));
    _cleanup_json_ json_t *f = forecast(s, 5, 1), *rack = json_pack("[sss]", "hv0", "hv3", "hv6");
    assert_int_equal(size_of(f, "waves"), 3);
    assert_true(
        json_equal(json_object_get(json_array_get(json_object_get(f, "waves"), 0), "hosts"), rack));
}

static void no_vm_is_stopped_for_a_larger_wave(void **state _unused_)
{
    _cleanup_json_ json_t *s = fleet(5, 4);
    json_object_set_new(s, "rules",
                        json_pack("[{s:s, s:s, s:[ssss]}]", "name", "apart", "type",
                                  "anti-affinity", "vms", "vm0", "vm1", "vm2", "vm3"));
    _cleanup_json_ json_t *f = forecast_with_fallback(s, 2, 0, "shutdown");
    assert_int_equal(size_of(f, "stopped"), 0);
    assert_int_equal(size_of(f, "waves"), 5);
}

static void vms_that_are_stopped_anyway_do_not_shrink_a_wave(void **state _unused_)
{
    _cleanup_json_ json_t *s = fleet(6, 6);
    for (size_t i = 0; i < 6; i++)
        set(s, "vms", i, "devices", json_pack("[s]", "mdev"));
    _cleanup_json_ json_t *f = forecast_with_fallback(s, 2, 0, "shutdown");
    assert_int_equal(size_of(f, "stopped"), 6);
    assert_int_equal(size_of(f, "waves"), 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_first_hosts_vms_move_twice),
        cmocka_unit_test(the_host_that_should_sleep_goes_last),
        cmocka_unit_test(the_host_that_should_sleep_goes_last_with_local_disks),
        cmocka_unit_test(a_vm_that_cannot_move_keeps_its_host_alone_back),
        cmocka_unit_test(a_guest_leaves_a_nat_network_only_if_that_is_allowed),
        cmocka_unit_test(no_turn_takes_the_reserve),
        cmocka_unit_test(empty_hosts_can_fail_too),
        cmocka_unit_test(no_turn_takes_the_voters_majority),
        cmocka_unit_test(hosts_of_a_wave_share_a_failure_domain),
        cmocka_unit_test(no_vm_is_stopped_for_a_larger_wave),
        cmocka_unit_test(vms_that_are_stopped_anyway_do_not_shrink_a_wave),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
