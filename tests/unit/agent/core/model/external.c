/* The labels of a Prometheus series find their host or VM, or are reported. */
#include "tests/lib/test.h"

#include "agent/core/fleet/view.h"
#include "agent/core/model/external.h"
#include "proto/canon.h"

#define UUID "0000000a-0000-4000-8000-000000000001"

static void add_host(struct view *view, const char *name, const char *address, bool has_vm)
{
    Skein__HostCapability capability = SKEIN__HOST_CAPABILITY__INIT;
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *vms[] = {&vm};
    capability.host = summary.host = (char *)name;
    capability.mesh_address = (char *)address;
    vm.uuid = (char *)UUID;
    vm.name = (char *)"web1";
    detail.capability = &capability;
    detail.summary = &summary;
    detail.vms = vms;
    detail.n_vms = has_vm;
    view_detail(view, &detail, (struct moment){.mono = 1000}, 0);
}

/* The series have the value 1. Returns the value of the subject, or -1. */
static int64_t value_of(enum external_scope scope, const char *label, const char *other_label,
                        const char *subject, struct err *problem)
{
    static const char format[] = "{s:{s:s}, s:[i, s]}";
    const char *key = scope == EXTERNAL_HOST ? "instance" : "vm";
    struct view *view = view_new();
    add_host(view, "hv1", "192.0.2.1:7440", true);
    add_host(view, "hv2.example.org", "[2001:db8::2]:7440", false);
    _cleanup_json_ json_t *series = NULL,
                          *data = json_pack(
                              "{s:s, s:[o, o]}", "resultType", "vector", "result",
                              json_pack(format, "metric", key, label, "value", 0, "1"),
                              json_pack(format, "metric", key, other_label, "value", 0, "1"));
    assert_ok(external_read(scope, data, &series, problem), problem);
    _cleanup_json_ json_t *values =
        external_map_metrics_to_hosts_or_vms(scope, series, view, problem);
    view_free(view);
    const json_t *value = json_object_get(values, subject);
    return json_is_integer(value) ? json_integer_value(value) / 1000 : -1;
}

static void a_label_can_differ_from_the_name(void **state _unused_)
{
    static const char *const labels[][2] = {{"HV1", "hv2"},
                                            {"hv1.example.org:9100", "HV2.example.org"},
                                            {"192.0.2.1:9100", "[2001:db8::2]:9100"},
                                            {"https://hv1:9100/metrics", " hv2 "}};
    struct err problem;
    for (size_t i = 0; i < ARRAY_SIZE(labels); i++) {
        assert_int_equal(value_of(EXTERNAL_HOST, labels[i][0], labels[i][1], "hv1", &problem), 1);
        assert_int_equal(
            value_of(EXTERNAL_HOST, labels[i][0], labels[i][1], "hv2.example.org", &problem), 1);
        assert_int_equal(problem.code, ERR_OK);
    }
    assert_int_equal(value_of(EXTERNAL_VM, "WEB1", "other", UUID, &problem), 1);
    assert_int_equal(
        value_of(EXTERNAL_VM, "0000000A-0000-4000-8000-000000000001", "other", UUID, &problem), 1);
    assert_int_equal(problem.code, ERR_OK);
}

static void a_label_that_matches_nothing_is_reported(void **state _unused_)
{
    struct err problem;
    assert_int_equal(value_of(EXTERNAL_HOST, "hv01", "hv2", "hv1", &problem), -1);
    assert_non_null(strstr(problem.msg, "\"hv01\", which matches no host of the cluster"));
    assert_int_equal(value_of(EXTERNAL_VM, "web-1", "none", UUID, &problem), -1);
    assert_non_null(strstr(problem.msg, "\"web-1\", which matches no VM"));
}

static void two_series_for_one_host_give_no_value(void **state _unused_)
{
    struct err problem;
    assert_int_equal(value_of(EXTERNAL_HOST, "hv1.a.org", "hv1.b.org", "hv1", &problem), -1);
    assert_non_null(strstr(problem.msg, "several series that match hv1"));
    assert_int_equal(value_of(EXTERNAL_HOST, "hv1.a.org", "hv1", "hv1", &problem), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_label_can_differ_from_the_name),
        cmocka_unit_test(a_label_that_matches_nothing_is_reported),
        cmocka_unit_test(two_series_for_one_host_give_no_value),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
