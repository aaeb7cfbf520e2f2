/* Tables of load become traces: their forms, their ambiguities, and VMs that start and stop. */
#include <math.h>

#include "planner/trace/csv.h"
#include "planner/trace/replay.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tests/lib/test.h"

#define NOVEMBER_13 1794528000000
#define HOST(name)                                                                                 \
    "{\"name\":\"" name                                                                            \
    "\",\"state\":\"up\",\"cpu\":{\"cores\":4},\"memory\":{\"total_mib\":8192,\"used_mib\":4500}}"
#define VM(name, host)                                                                             \
    "{\"name\":\"" name "\",\"host\":\"" host                                                      \
    "\",\"state\":\"running\",\"vcpus\":4,\"memory_mib\":2000,\"cpu_used_cores\":1}"
#define FLEET(hour, vms)                                                                           \
    "{\"schema\":\"skein.snapshot/1\",\"taken_at\":\"2026-11-22T" hour                             \
    ":00:00Z\",\"hosts\":[" HOST("h1") "," HOST("h2") "],\"vms\":[" vms "]}"

static const char fleet[] = FLEET("02", VM("a", "h1") "," VM("b", "h1") "," VM("c", "h2"));

struct result {
    struct trace *t;
    json_t *report;
    struct err err;
};

static void result_done(struct result *r)
{
    trace_free(r->t);
    json_decref(r->report);
}

static struct result read_table(const char *text, struct csv_options options)
{
    struct result r = {0};
    _cleanup_(import_done) struct import im = {0};
    _cleanup_(csv_import_done) struct csv_import csv = {.import = &im, .options = &options};
    assert_ok(import_init(&im, fleet, strlen(fleet), &r.err), &r.err);
    if (csv_add_table(&csv, "week/a.csv", text, &r.err) == 0 && csv_finish(&csv, &r.err) == 0)
        import_finish(&im, &r.t, &r.report, &r.err);
    return r;
}

static bool one_hour_east(const char *zone _unused_, int64_t at _unused_, int64_t *ret)
{
    *ret = 3600;
    return true;
}

static void every_form_gives_the_same_loads(void **state _unused_)
{
    static const struct {
        const char *text;
        struct csv_options options;
    } forms[] = {
        {"Time,VM,Memory usage %,CPU usage %\n2026/11/13 00:00,a,90,25\n2026/11/13 06:00,a,90,50",
         {0}},
        {"time,vm,cpu_percent,mem_usage_percent\n1794549600,a,50,9\n1794528000,a,25,9", {0}},
        {"time,vm,cpu_percent,\"long\nnote\"\r\n1794549600,a,50,\"x,\r\n\r\n# "
         "\"\"y\"\"\n\"\r\n1794528000,a,25,5\" disk",
         {0}},
        {"note;time;vm;cpu_percent\n\"\nx;y\";1794549600;a;50\n;1794528000;a;25", {0}},
        {"a,time\n25 %,46339\n50 %,46339.25", {0}},
        {"Time,\"{domain=\"\"a\"\"}\"\r11/13/2026 12:00 AM,25\r11/13/2026 6:00 AM,50", {0}},
        {"Time,{job=\"b\",domain=\"a\"}\n13 Nov 2026,1\n13 Nov 2026 06:00,2",
         {.load_unit = "cores"}},
        {"Load by time, daily\nDate:;13.11.2026\n\nDate;Time;a "
         "(cores)\n13.11.26;0:00;1,0\n13.11.26;6:00;2",
         {0}},
        {"Timestamp [ms];\tCPU cores;\tCPU usage [MHZ];\tCPU usage "
         "[%]\n1794528000;\t4;\t900;\t25\n1794549600;\t4;\t1800;\t50",
         {0}},
        {"time,vm,%CPU\n1794528000,a,100\n1794549600,a,200", {.load_unit = "core-percent"}},
        {"time,vm,cores\n1794528000,a,1\n1794528000,a,1\n1794549600,a,2", {0}},
        {"Time,a\n1794528000,0.25\n1794549600,0.5", {.load_unit = "fraction"}},
        {"time,vm,CPU (mCores)\n1794528000,a,1000\n1794549600,a,2000", {0}},
        {"time,vm,cpu (‰)\n1794528000,a,250\n1794549600,a,500", {0}},
        {"time,vm,MetricId,Value,Unit\n1794528000,a,cpu.usage,1000,millicores\n"
         "1794549600,a,cpu.usage,2000,millicores",
         {0}},
        {"time,vm,unit,cpu %\n1794528000,a,sales,25\n1794549600,a,sales,50", {0}},
        {"time,vm,cores\n11/13/2026 12:00:00 AM,a,1\n11/13/2026 6:00:00 AM,a,2", {0}},
        {"1794528000000,a,25\n1794549600000,a,50", {0}},
        {"time,vm,cpu max %,cpu mean %\n1794528000,a,99,25\n1794549600,a,99,50",
         {.load_column = "4"}},
        {"time,cores\n2026-11-13 01:00,1\ntime,cores\n2026-11-13T06:00:00Z,2",
         {.time_zone = "east", .zone_offset = one_hour_east}},
    };

    for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
        _cleanup_(result_done) struct result r = read_table(forms[i].text, forms[i].options);
        assert_string_equal(r.err.msg, "");
        assert_int_equal(r.t->n_samples, 2);
        assert_int_equal(r.t->at[0], NOVEMBER_13);
        assert_int_equal(r.t->last, 6 * 3600000);
        assert_int_equal(r.t->used[trace_cell(r.t, 0, 0)], 1000);
        assert_int_equal(r.t->used[trace_cell(r.t, 1, 0)], 2000);
    }
}

static void an_ambiguity_names_its_option(void **state _unused_)
{
    static const char *const cases[][2] = {
        {"time,vm,load\n0,a,1\n300,a,2", "--load-unit"},
        {"time,vm,cores\n0,a,1\n300,a,2%", "--load-unit"},
        {"time,vm,cpu max %,cpu mean %\n0,a,1,1", "--load-column"},
        {"time,vm,memory usage %\n0,a,90", "--load-column"},
        {"time,vm,CPU cores,CPU usage [MHz]\n0,a,4,900", "frequency"},
        {"start time,end time,vm,cores\n0,300,a,1", "--time-column"},
        {"time,vm,cores\n03/11/2026,a,1", "--time-format dmy"},
        {"time,vm,cores\n46339,a,1\n46340,a,1", "--time-format days"},
        {"time,vm,cores\n1,a,1\n2,a,1", "within one minute"},
        {"time,vm,metric,value\n0,a,user,5\n0,a,system,90", "different loads"},
        {"time,vm,metric,value\n0,a,cpu,5\n0,a,memory,90", "\"memory\" is not a CPU load"},
        {"time,vm,MetricId,Value\n0,a,mem.usage.average,40", "is not a CPU load"},
        {"time,vm,Value,Unit\n0,a,80,MHz\n300,a,90,MHz", "a load in \"MHz\""},
        {"time [ms],vm,cores\n0,a,1\n300000,a,1", "--time-format seconds"},
        {"time (min),vm,cores\n0,a,1\n60,a,1", "--time-format seconds"},
        {"time,a\n0,0.25\n300,0.5", "--load-unit fraction"},
        {"time;vm;cores;memory MiB\n0;a;1;2,048", "--memory-column"},
        {"time,A (cores),B (cores)\n0,1,1", "exact name of a VM, such as \"a\""},
        {"", "is empty"},
        {"time,vm,cpu_idle_percent\n0,a,90", "idle time"},
        {"time,vm,cores\n0,a,1\n0,a,1\n300,a,1\n300,a,1", "2 of 4 readings repeat"},
        {"time,vm,%CPU\n0,a,20\n300,a,240", "far above their vCPUs"},
        {"time,vm,cores\n0,x,1", "the data has \"x\""},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(result_done) struct result r = read_table(cases[i][0], (struct csv_options){0});
        assert_null(r.t);
        if (strstr(r.err.msg, cases[i][1]) == NULL)
            fail_msg("%s: %s", cases[i][0], r.err.msg);
    }
}

static struct replay_totals replay_all(const struct trace *t)
{
    _cleanup_(replay_freep) struct replay *r = NULL;
    assert_int_equal(replay_new(t, &r, &(struct err){0}), 0);
    while (!replay_ended(r))
        replay_advance(r);
    return *replay_totals(r);
}

/* a ends before b begins, the host of c is silent for two hours, and later all are for two. */
static void missing_rows_are_not_load(void **state _unused_)
{
    _cleanup_(result_done) struct result r = read_table(
        "time,a,b,c,x\n0,4,,1,1\n3600,4,,,\n7200,,4,,\n10800,,4,1,\n21600,,4,1,\n25200,,4,1,",
        (struct csv_options){.load_unit = "cores"});
    assert_int_equal(r.t->used[trace_cell(r.t, 2, 0)], QUANTITY_UNKNOWN);
    assert_int_equal(r.t->used[trace_cell(r.t, 2, 2)], 0);
    assert_int_equal(number_at(r.report, "gap_seconds"), 7200);
    assert_int_equal(number_at(r.report, "stopped_pct"), 33); /* 6 + 2 of 24 hours */
    assert_true(json_list_contains(json_at(r.report, "unmatched"), "x"));
    const struct replay_totals sum = replay_all(r.t);
    assert_int_equal(llround(sum.unmet), 0);
    assert_int_equal(llround(sum.asked / 3600), 28);
    /* Two hosts for six hours at the assumed 120 W, and 45 W for each core. */
    assert_int_equal(llround(sum.joules / 3600), 12 * 120 + 28 * 45);
}

static void policies_see_memory_and_stopped_vms(void **state _unused_)
{
    _cleanup_(result_done) struct result r =
        read_table("time,vm,cores,RAM %\n0,a,1,10\n0,b,1,10\n300,a,1,50", (struct csv_options){0});
    _cleanup_(replay_freep) struct replay *replay = NULL;
    _cleanup_(freep) char *text = NULL;
    assert_ok(replay_new(r.t, &replay, &r.err), &r.err);
    replay_advance(replay);
    assert_ok(replay_snapshot(replay, &text, NULL, &r.err), &r.err);
    _cleanup_json_ json_t *snapshot = json_loads(text, 0, NULL);
    assert_string_equal(text_of(json_array_get(json_at(snapshot, "vms"), 1), "state"), "stopped");
    assert_int_equal(number_at(json_array_get(json_at(snapshot, "hosts"), 0), "memory.used_mib"),
                     500 + 1000);
    assert_true(json_list_contains(json_at(r.report, "without_load"), "c"));
}

static void a_recorded_vm_starts_when_it_appears(void **state _unused_)
{
    static const char before[] = FLEET("01", VM("b", "h1"));
    _cleanup_(result_done) struct result r = {0};
    int n_added;
    assert_ok(trace_recorded_add(&r.t, before, strlen(before), "1", &n_added, &r.err), &r.err);
    assert_ok(trace_recorded_add(&r.t, fleet, strlen(fleet), "2", &n_added, &r.err), &r.err);
    assert_int_equal(n_added, 2);
    assert_int_equal(llround(replay_all(r.t).asked / 3600), 1 + 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_form_gives_the_same_loads),
        cmocka_unit_test(an_ambiguity_names_its_option),
        cmocka_unit_test(missing_rows_are_not_load),
        cmocka_unit_test(policies_see_memory_and_stopped_vms),
        cmocka_unit_test(a_recorded_vm_starts_when_it_appears),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
