/* A month: its plans, its hosts' sleep and heat, and the forms in which it is shown. */
#include "tests/lib/test.h"

#include "agent/ctl/report/month_hosts.h"
#include "agent/ctl/report/month_plans.h"
#include "agent/ctl/report/month_show.h"
#include "agent/ctl/show/text.h"
#include "agent/ctl/show/vm_outcomes.h"
#include "proto/canon.h"

/* ' stands for ". */
static json_t *parse(const char *text)
{
    _cleanup_(freep) char *copy = xstrdup(text);
    for (char *c = copy; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    json_t *doc = json_loads(copy, 0, NULL);
    assert_non_null(doc);
    return doc;
}

static msec at(const char *text)
{
    msec wall;
    assert_int_equal(time_parse(text, &wall, NULL), 0);
    return wall;
}

static struct month november(void)
{
    return month_of(at("2026-11-15T00:00:00Z"));
}

static void has(const char *text, const char *part)
{
    if (strstr(text, part) == NULL)
        fail_msg("\"%s\" is not in:\n%s", part, text);
}

static void months_are_named(void **state _unused_)
{
    struct month m;
    msec now = at("2027-01-01T00:00:00Z");
    assert_true(month_read("last", now, &m));
    assert_string_equal(m.name, "2026-12");
    assert_int_equal(m.end, now);
    assert_true(month_read("2028-02", now, &m));
    assert_int_equal(m.days, 29);
    assert_int_equal(november().weekday, 6);
    assert_false(month_read("2026-13", now, &m) || month_read("2026-11-01", now, &m) ||
                 month_read("", now, &m) || month_read("../x-11", now, &m));
}

/* ---- hosts ---- */

static void read_hv1(struct month_hosts *m, const char *time, const char *more)
{
    _cleanup_(freep) char *text = xasprintf("[{'name':'hv1',%s}]", more);
    _cleanup_json_ json_t *hosts = parse(text), *kept = month_hosts_essence(hosts);
    month_hosts_reading(m, at(time), kept);
}

static void switch_hv1(struct month_hosts *m, const char *type, const char *time)
{
    _cleanup_(freep) char *text = xasprintf("{'moves':[{'type':'%s','vm':'hv1','state':'SUCCEEDED',"
                                            "'started_at':'%s','ended_at':'%s'}]}",
                                            type, time, time);
    _cleanup_json_ json_t *report = parse(text);
    month_hosts_plan(m, report);
}

static json_t *sum(struct month_hosts *m)
{
    json_t *doc = json_object();
    month_hosts_sum(m, at("2027-01-01T00:00:00Z"), doc);
    month_hosts_free(m);
    return doc;
}

static const json_t *day(const json_t *doc, size_t number)
{
    return json_array_get(json_at(json_array_get(json_at(doc, "hosts"), 0), "days"), number - 1);
}

static void sleep_is_cut_at_days_and_months(void **state _unused_)
{
    struct month month = november();
    struct month_hosts *m = month_hosts_new(&month);
    switch_hv1(m, "wake", "2026-11-01T06:00:00Z");
    switch_hv1(m, "standby", "2026-10-31T22:00:00Z");
    switch_hv1(m, "standby", "2026-11-10T21:00:00Z");
    read_hv1(m, "2026-11-11T01:00:00Z", "'state':'standby','power':{'watts':9}");
    switch_hv1(m, "wake", "2026-11-11T05:00:00Z");
    switch_hv1(m, "standby", "2026-11-30T22:00:00Z");
    read_hv1(m, "2026-12-05T00:00:00Z", "'state':'standby','power':{'curve_watts':[90,100]}");
    _cleanup_json_ json_t *doc = sum(m);
    assert_int_equal(milli_at(day(doc, 1), "standby_hours"), 6000);
    assert_int_equal(milli_at(day(doc, 10), "standby_hours"), 3000);
    assert_int_equal(milli_at(day(doc, 11), "saved_kwh"), 450);
    assert_int_equal(milli_at(doc, "saved.host_hours"), 16000);
    assert_int_equal(milli_at(doc, "saved.kwh"), 1440);
    assert_int_equal(milli_at(doc, "saved.mean_watts"), 2000);
    assert_int_equal(number_at(doc, "saved.wake_ups"), 2);
    assert_true(json_is_null(json_at(doc, "saved.bound_host_hours")));
}

static void the_bound_covers_only_the_time_with_readings(void **state _unused_)
{
    struct month month = november();
    struct month_hosts *m = month_hosts_new(&month);
    month_record_max_standby_hosts(m, at("2026-11-02T00:15:00Z"), 4);
    month_record_max_standby_hosts(m, at("2026-11-02T00:00:00Z"), 2);
    month_record_max_standby_hosts(m, at("2026-11-09T00:00:00Z"), 9);
    month_record_max_standby_hosts(m, at("2026-12-01T00:00:00Z"), 9);
    _cleanup_json_ json_t *doc = sum(m);
    assert_int_equal(milli_at(doc, "saved.bound_host_hours"), 1500);
    assert_int_equal(milli_at(doc, "saved.bound_covers_hours"), 500);
}

static void what_nobody_saw_is_not_counted(void **state _unused_)
{
    struct month month = november();
    struct month_hosts *m = month_hosts_new(&month);
    switch_hv1(m, "standby", "2026-11-02T22:00:00Z"); /* and woken by hand, some time */
    read_hv1(m, "2026-11-09T00:00:00Z", "'state':'up'");
    read_hv1(m, "2026-11-10T00:00:00Z", "'state':'standby'"); /* then nobody looked for days */
    read_hv1(m, "2026-11-20T00:00:00Z", "'state':'standby'");
    _cleanup_json_ json_t *doc = sum(m);
    assert_int_equal(milli_at(doc, "saved.host_hours"), 250);
    assert_true(json_is_null(json_at(doc, "saved.kwh"))); /* unknown is not 0 */
    assert_int_equal(number_at(doc, "days_read"), 3);
}

static void a_day_has_its_highest_heat(void **state _unused_)
{
    struct month month = november();
    struct month_hosts *m = month_hosts_new(&month);
    read_hv1(m, "2026-11-03T10:00:00Z",
             "'state':'up','temperature':{'cpu_celsius':85.5,'cpu_max_celsius':85}");
    read_hv1(m, "2026-11-03T23:59:59Z", "'state':'up','temperature':{'cpu_celsius':60}");
    read_hv1(m, "2026-11-04T00:00:00Z", "'state':'offline','temperature':{'cpu_celsius':60}");
    _cleanup_json_ json_t *doc = sum(m);
    assert_int_equal(milli_at(day(doc, 3), "cpu_celsius"), 85500);
    assert_true(json_is_true(json_at(day(doc, 3), "at_limit")));
    assert_true(json_is_null(json_at(day(doc, 3), "inlet_celsius")));
    assert_true(json_is_null(json_at(day(doc, 4), "cpu_celsius")));
}

/* ---- plans, and how they are shown ---- */

static json_t *some_month(void)
{
    struct month month = november();
    struct month_hosts *m = month_hosts_new(&month);
    _cleanup_json_ json_t *reports = parse(
        "[{'id':'b','class':'user','made_at':'2026-11-09T00:00:00Z','moves':[{'vm':'=1+1',"
        "'state':'FAILED','reason':' @x, \\'y\\';-2','message':'<script>',"
        "'failure':{'kind':'cpu','cause':'c','remedy':'r'}}]},"
        "{'id':'a','class':'thermal','policy':'<b>','made_at':'2026-11-02T00:00:00Z','moves':["
        "{'vm':'<i>é','state':'SUCCEEDED','duration_ms':2000,'predicted':{'duration_ms':3000}},"
        "{'vm':'w','state':'SUCCEEDED'},{'vm':'x','state':'CANCELLED'},"
        "{'vm':'hv1','type':'standby','state':'SUCCEEDED'}]}]");
    _cleanup_json_ json_t *hosts =
        parse("[{'name':'<u>','state':'up','temperature':{'inlet_celsius':-3.5}}]");
    json_t *doc = month_plans(month.name, reports);
    month_hosts_reading(m, month.begin, hosts);
    month_hosts_sum(m, month.end, doc);
    month_hosts_free(m);
    return doc;
}

static void moves_are_counted_by_reason_and_cause(void **state _unused_)
{
    _cleanup_json_ json_t *doc = some_month();
    _cleanup_json_ json_t *reasons =
        parse("[{'class':'thermal','policy':'<b>','moves':2,'succeeded':2},"
              "{'class':'user','policy':null,'moves':1,'succeeded':0}]");
    assert_true(json_equal(json_at(doc, "reasons"), reasons));
    assert_string_equal(text_at(json_array_get(json_at(doc, "causes"), 0), "last.plan"), "b");
    assert_string_equal(text_at(json_array_get(json_at(doc, "actions"), 0), "plan"), "a");
    assert_int_equal(number_at(doc, "predictions.duration_ms.error_pct"), 50);
    assert_int_equal(number_at(doc, "predictions.downtime_ms.moves"), 0);
}

static void the_totals_agree_with_the_actions(void **state _unused_)
{
    _cleanup_json_ json_t *reports =
        parse("[{'id':'a','state':'REJECTED','moves':[{'state':'PENDING'},{'state':'PENDING'}]},"
              "{'id':'b','state':'PENDING_APPROVAL','moves':[{'state':'PENDING'}]},"
              "{'id':'c','state':'PARTIAL','moves':[{'state':'SUCCEEDED'},"
              "{'state':'CANCELLED','failure':{'kind':'no-longer-valid'}}]}]");
    _cleanup_json_ json_t *doc = month_plans("2026-11", reports);
    _cleanup_json_ json_t *outcomes =
        parse("{'REJECTED':2,'PENDING':1,'SUCCEEDED':1,'CANCELLED':1}");
    assert_true(json_equal(json_at(doc, "outcomes"), outcomes));
    assert_int_equal(number_at(doc, "success_pct"), 50);
}

static void a_shutdown_is_no_move(void **state _unused_)
{
    _cleanup_json_ json_t *reports =
        parse("[{'id':'a','state':'PARTIAL','moves':[{'vm':'a','state':'FAILED'},"
              "{'vm':'a','state':'SUCCEEDED'},{'vm':'b','state':'FAILED'},"
              "{'vm':'c','state':'NEEDS_OPERATOR'},{'vm':'hv1','type':'wake','state':'SUCCEEDED'},"
              "{'vm':'d','type':'shutdown','state':'SUCCEEDED','duration_ms':9000},"
              "{'vm':'d','type':'start','state':'SUCCEEDED'}]}]");
    _cleanup_json_ json_t *doc = month_plans("2026-11", reports);
    assert_int_equal(number_at(doc, "moves"), 4);
    assert_int_equal(number_at(doc, "outcomes.SUCCEEDED"), 1);
    assert_int_equal(number_at(doc, "stopped"), 1);
    assert_int_equal(number_at(doc, "started"), 1);
    assert_true(json_is_null(json_at(doc, "duration_ms.longest")));
    _cleanup_(freep) char *text = vm_outcomes_describe(json_at(doc, "actions"));
    assert_string_equal(text, "1 of 4 moved, 1 stopped, 1 left behind, 1 unknown");
}

#define SHOWN(call)                                                                                \
    ({                                                                                             \
        char *text_ = NULL;                                                                        \
        size_t len_;                                                                               \
        FILE *to = open_memstream(&text_, &len_);                                                  \
        call;                                                                                      \
        fclose(to);                                                                                \
        text_;                                                                                     \
    })

static void text_stays_text(void **state _unused_)
{
    struct month month = november();
    _cleanup_json_ json_t *doc = some_month();
    _cleanup_(freep) char *moves = SHOWN(month_csv_moves(to, doc));
    _cleanup_(freep) char *days = SHOWN(month_csv_days(to, doc));
    _cleanup_(freep) char *page = SHOWN(month_page(to, &month, doc));
    has(moves, "\r\n,,b,user,,,'=1+1,,,FAILED,\"' @x, \"\"y\"\";'-2\",");
    has(days, "\r\n2026-11-01,<u>,,-3.5,false,0,0\r\n"); /* a number stays a number */
    has(page, "&lt;script&gt;");
    has(page, "&lt;u&gt;");
    has(page, "<title>&lt;i&gt;é</title>");
    assert_true(strstr(page, "<script") == NULL && strstr(page, "<u>") == NULL &&
                strstr(page, "http") == NULL);
}

static void a_mail_has_short_plain_lines(void **state _unused_)
{
    struct month month = november();
    _cleanup_json_ json_t *doc = some_month();
    _cleanup_(freep) char *mail = SHOWN(month_mail(to, &month, doc, "a@b.example"));
    has(mail, "filename=\"skein-2026-11-days.csv\"");
    has(mail, "=C3=A9");
    for (const char *line = mail; *line != '\0'; line += strcspn(line, "\n") + 1)
        assert_in_range(strcspn(line, "\n"), 0, 76);
    assert_true(month_mail_may_go_to("root, a+b@c.example"));
    assert_false(month_mail_may_go_to("a@b\nBcc: c@d") || month_mail_may_go_to(" ,") ||
                 month_mail_may_go_to("|program"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(months_are_named),
        cmocka_unit_test(sleep_is_cut_at_days_and_months),
        cmocka_unit_test(the_bound_covers_only_the_time_with_readings),
        cmocka_unit_test(what_nobody_saw_is_not_counted),
        cmocka_unit_test(a_day_has_its_highest_heat),
        cmocka_unit_test(moves_are_counted_by_reason_and_cause),
        cmocka_unit_test(the_totals_agree_with_the_actions),
        cmocka_unit_test(a_shutdown_is_no_move),
        cmocka_unit_test(text_stays_text),
        cmocka_unit_test(a_mail_has_short_plain_lines),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
