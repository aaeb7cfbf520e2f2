/* What an agent counts, and how its numbers are written. */
#include "agent/core/api/metrics.h"
#include "tests/unit/agent/core/api/metrics_fixture.h"

static void record(struct tally *t, const char *text)
{
    json_t *doc = json_loads(text, 0, NULL);
    assert_non_null(doc);
    tally_record(t, doc);
    json_decref(doc);
}

static void records_are_counted_by_event_and_code(void **state _unused_)
{
    struct tally t = {0};
    record(&t, "{\"event\": \"plan.made\"}");
    record(&t, "{\"event\": \"approval.refused\", \"code\": \"EXPIRED\"}");
    record(&t, "{\"event\": \"approval.refused\", \"code\": \"DENIED\"}");
    record(&t, "{\"event\": \"approval.refused\", \"code\": \"EXPIRED\"}");
    record(&t, "{\"code\": \"no event\"}");
    assert_int_equal(t.n, 3);
    assert_string_equal(t.lines[1].event, "approval.refused");
    assert_string_equal(t.lines[1].code, "EXPIRED");
    assert_int_equal(t.lines[1].count, 2);
    tally_done(&t);
}

static void only_measured_moves_enter_the_histograms(void **state _unused_)
{
    struct tally t = {0};
    record(&t, "{\"event\": \"move.succeeded\", \"reporter\": \"hv2\"}"); /* another host's */
    record(&t, "{\"event\": \"move.undone\", \"measured\": {\"took_ms\": 900}}");
    record(&t, "{\"event\": \"move.succeeded\", \"measured\": {\"took_ms\": 2000, \"downtime_ms\": "
               "80, \"mib\": 17}}");
    record(&t, "{\"event\": \"move.succeeded\", \"measured\": {\"took_ms\": 7200000}}");
    assert_int_equal(t.durations.count, 2);
    assert_int_equal(t.durations.buckets[1], 1); /* at most 2 s */
    assert_int_equal(t.durations.buckets[TALLY_BUCKETS], 1);
    assert_int_equal(t.durations.sum_ms, 7202000);
    assert_int_equal(t.downtimes.count, 1);
    assert_int_equal(t.transferred_mib, 17);
    tally_done(&t);
}

/* Prometheus sees no increase where a counter appears with its first event. */
static void ends_of_moves_are_counted_from_0(void **state _unused_)
{
    static const char series[] = "skein_records_total{event=\"move.failed\",code=\"TIMEOUT\"} ";
    struct tally t = {0};
    for (int n = 0; n < 3; n++) {
        _cleanup_(buf_done) struct buf b = {0};
        metrics_tally(&b, &t);
        const char *line = strstr(b.data, series);
        assert_non_null(line);
        assert_int_equal(atoi(line + strlen(series)), n);
        assert_null(strstr(line + 1, series)); /* once */
        record(&t, "{\"event\": \"move.failed\", \"code\": \"TIMEOUT\"}");
    }
    tally_done(&t);
}

static void a_sample_is_written_as_prometheus_reads_it(void **state _unused_)
{
    _cleanup_(buf_done) struct buf b = {0};
    metrics_family(&b, "skein_x", "gauge", "What it is.");
    metrics_sample(&b, "skein_x", "a=\"b\"", 0.25);
    metrics_sample(&b, "skein_x", NULL, 274877906944.0);
    assert_string_equal(b.data, "# HELP skein_x What it is.\n# TYPE skein_x gauge\n"
                                "skein_x{a=\"b\"} 0.25\nskein_x 274877906944\n");
}

static void report(struct world *w, const char *host, Skein__HostState state, bool has_temperature)
{
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    summary.host = (char *)host;
    CODEC_SET(&summary, incarnation, 1);
    CODEC_SET(&summary, sequence, 2);
    CODEC_SET(&summary, state, state);
    summary.has_cpu_millicelsius = has_temperature;
    summary.cpu_millicelsius = 50000;
    detail.summary = &summary;
    view_detail(w->view, &detail, w->step.now, strcmp(host, w->conf.host) == 0);
}

static void a_host_without_a_temperature_is_not_cool(void **state _unused_)
{
    struct world *w = world_new("hv1");
    assert_false(has_metric(w, "skein_host_thermal_state "));
    report(w, "hv1", SKEIN__HOST_STATE__HOST_UP, true);
    assert_true(has_metric(w, "skein_host_thermal_state 0\n"));
    world_free(w);
}

static void a_leader_that_was_lost_with_the_quorum_is_not_known(void **state _unused_)
{
    struct world *w = world_new("hv2");
    assert_true(has_metric(w, "skein_planner_known 1\n"));
    view_peer(w->view, "hv2", false, w->step.now);
    w->step.now.mono += 60000;
    assert_true(has_metric(w, "skein_planner_known 0\n"));
    _cleanup_json_ json_t *status = api_status(&w->c);
    assert_true(json_is_null(json_object_get(status, "planner")));
    world_free(w);
}

static void the_leader_lists_the_hosts_in_standby(void **state _unused_)
{
    struct world *w = world_new("hv1");
    assert_true(has_metric(w, "skein_member_info{member=\"hv1\"} 1\n"));
    assert_false(has_metric(w, "skein_member_standby{"));
    report(w, "hv2", SKEIN__HOST_STATE__HOST_STANDBY, false);
    view_peer(w->view, "hv2", false, w->step.now);
    w->step.now.mono += 60000;
    assert_true(has_metric(w, "skein_member_standby{member=\"hv2\"} 1\n"));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(records_are_counted_by_event_and_code),
        cmocka_unit_test(only_measured_moves_enter_the_histograms),
        cmocka_unit_test(ends_of_moves_are_counted_from_0),
        cmocka_unit_test(a_sample_is_written_as_prometheus_reads_it),
        cmocka_unit_test(a_host_without_a_temperature_is_not_cool),
        cmocka_unit_test(a_leader_that_was_lost_with_the_quorum_is_not_known),
        cmocka_unit_test(the_leader_lists_the_hosts_in_standby),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
