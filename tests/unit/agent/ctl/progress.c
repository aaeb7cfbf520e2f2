/* The CLI displays the leader's progress, and takes its exit status from it. */
#include "tests/unit/agent/ctl/canned_agent.h"

#include "agent/ctl/common/progress_watch.h"

#define DRAIN "/v1/progress?kind=drain&name=hv1"
#define OBJECT(state, code, message, more)                                                         \
    "{\"state\":\"" state "\",\"code\":\"" code "\",\"message\":\"" message "\"" more "}"
#define PROGRESS(...) "{\"progress\":" OBJECT(__VA_ARGS__) "}"
#define REMEDY(text) ",\"remedy\":\"" text "\""
#define DONE PROGRESS("succeeded", "done", "hv1 is drained", "")
#define EMPTY_RECORD "{\"hosts\":[{\"host\":\"hv1\",\"state\":\"draining\",\"vms\":[]}]}"

static msec simulated_time;

static msec read_clock(void)
{
    return simulated_time;
}

static void advance_clock(msec duration)
{
    simulated_time += duration;
}

static void test_a_change_is_printed_once(void **unused _unused_)
{
    answer_with("GET", "/v1/maintenance", 200, EMPTY_RECORD);
    answer_with("GET", DRAIN, 200, DONE);
    for (int i = 0; i < 2; i++)
        answer_once(DRAIN,
                    PROGRESS("waiting", "new-code", "it waits", REMEDY("run: skein status")));
    expect("drain --follow hv1", 0,
           "waiting (new-code): it waits; run: skein status\nhv1 is drained\n", "");
}

static void test_an_empty_record_is_not_a_success(void **unused _unused_)
{
    answer_with("GET", "/v1/maintenance", 200, EMPTY_RECORD);
    answer_with("GET", DRAIN, 200, PROGRESS("waiting", "voter-waking", "hv3 is waking", ""));
    expect("drain --follow --wait=1 hv1", 1, "waiting (voter-waking): hv3 is waking\n",
           "error: TIMEOUT: timed out after 1 s: hv3 is waking; the drain continues; try: skein "
           "drain --follow hv1\n");
}

static void test_a_failure_ends_the_wait(void **unused _unused_)
{
    answer_with(
        "GET", DRAIN, 200,
        PROGRESS("failed", "not-ordered", "it was stopped", REMEDY("run: skein drain --list")));
    expect("drain --follow hv1", 1, "",
           "error: CANCELLED: it was stopped; run: skein drain --list\n");
}

static void test_the_list_shows_the_progress(void **unused _unused_)
{
    answer_with("GET", "/v1/maintenance", 200,
                "{\"hosts\":[{\"host\":\"hv1\",\"progress\":" OBJECT(
                    "blocked", "unmovable", "db cannot move", REMEDY("stop it")) "}]}");
    assert_int_equal(skein("drain --list"), 0);
    assert_says("\nhv1: blocked (unmovable): db cannot move; stop it\n");
}

/* Returns the simulated time after which a wait without a limit gives up, or 0 if it does not. */
static msec measure_tolerance(const char *response)
{
    static const struct wait_clock clock = {.now = read_clock, .sleep = advance_clock};
    const struct cli cli = {.socket = socket_path};
    const char *host = "hv1";
    struct err err;
    _cleanup_(progress_watch_done) struct progress_watch watch = {
        .cli = &cli, .kind = "drain", .hosts = &host, .n_hosts = 1, .gives_up = true};
    answer_with("GET", DRAIN, 200, response);
    simulated_time = 0;
    int rc = progress_watch_wait(
        &watch, (struct wait_loop){.limit = 600000, .interval = 5000, .clock = &clock}, &err);
    assert_true(rc == -ERR_CONFLICT || rc == -ERR_TIMEOUT);
    return rc == -ERR_CONFLICT ? simulated_time : 0;
}

static void test_only_a_lasting_obstacle_ends_the_wait(void **unused _unused_)
{
    assert_int_equal(measure_tolerance(PROGRESS("blocked", "unmovable", "", "")), 20000);
    assert_int_equal(measure_tolerance(PROGRESS("waiting", "back-off", "", "")), 20000);
    assert_int_equal(measure_tolerance(PROGRESS("blocked", "host-silent", "", "")), 45000);
    assert_int_equal(measure_tolerance(PROGRESS("blocked", "approval", "", ",\"plan\":\"ab\"")), 0);
    assert_int_equal(measure_tolerance(PROGRESS("waiting", "backup", "", "")), 0);
    assert_int_equal(measure_tolerance(PROGRESS("waiting", "planning", "", "")), 300000);
}

/* The first request takes eleven of these names. */
static void test_many_hosts_succeed_only_together(void **unused _unused_)
{
    static const char name[] = "a23456789-123456789-123456789-123456789-123456789-123456789-12";
    const struct cli cli = {.socket = socket_path};
    const char *hosts[12];
    _cleanup_(buf_done) struct buf first = {0};
    struct err err;
    for (size_t i = 0; i < 11; i++) {
        hosts[i] = name;
        buf_addf(&first, "%s%s", i == 0 ? "/v1/progress?kind=drain&name=" : ",", name);
    }
    hosts[11] = "hv1";
    answer_with("GET", first.data, 200, DONE);
    answer_with("GET", DRAIN, 200, PROGRESS("blocked", "unmovable", "", ""));
    _cleanup_(progress_watch_done) struct progress_watch watch = {
        .cli = &cli, .kind = "drain", .hosts = hosts, .n_hosts = ARRAY_SIZE(hosts)};
    assert_ok(progress_watch_fetch(&watch, &(struct wait_loop){0}, &err), &err);
    assert_true(progress_has_code(watch.progress, "unmovable"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_change_is_printed_once),
        TEST(test_an_empty_record_is_not_a_success),
        TEST(test_a_failure_ends_the_wait),
        TEST(test_the_list_shows_the_progress),
        TEST(test_only_a_lasting_obstacle_ends_the_wait),
        TEST(test_many_hosts_succeed_only_together),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
