/* Which of a server's migrations is ours, and what has become of it. */
#include "agent/io/managers/nova/migration.h"

#include "tests/unit/agent/io/managers/nova/answers.h"

static const struct manager_move move = {
    .uuid = ID(1), .from = "hv1", .to = "hv2", .mark = "7 skein"};

static msec after(int seconds)
{
    msec noon;
    assert_int_equal(time_parse(NOON "Z", &noon, NULL), 0);
    return noon + seconds * 1000L;
}

static void says(const struct manager_progress *p, const char *wanted)
{
    static const char *const phases[] = {"none", "waits", "runs", "done", "failed"};
    _cleanup_(freep) char *got =
        xasprintf("%s: %s", p->cancelled ? "cancelled" : phases[p->phase], p->text);
    assert_string_equal(got, wanted);
}

#define IDLE SERVER(1, "hv1", "")
#define BUSY SERVER(1, "hv1", MIGRATING)
#define THERE SERVER(1, "hv2", "")
#define OTHERS ", 'user_id': 'alice'"

static void phases(void **state _unused_)
{
    /* clang-format off */
    static const struct {
        const char *records, *server;
        int seconds;
        const char *wanted;
    } cases[] = {
        {RECORD(7, "completed", ""), IDLE, 1, "none: no migration record"},
        {RECORD(7, "error", ""), BUSY, 1, "waits: waiting for nova-conductor"},
        {RECORD(8, "running", OTHERS), BUSY, 1, "none: no migration record"},
        {RECORD(8, "running", ", 'user_id': null, 'dest_compute': 'hv3'"), BUSY, 1, "none: no migration record"},
        {RECORD(8, "confirmed", ", 'migration_type': 'resize'"), THERE, 1, "none: no migration record"},
        {RECORD(8, "accepted", ", 'dest_compute': null"), NULL, 1, "waits: accepted"},
        {RECORD(9, "running", "") "," RECORD(8, "error", OTHERS), NULL, 1, "runs: running"},
        {RECORD(8, "queued", ""), BUSY, 900, "waits: queued"},
        {RECORD(8, "completed", ""), THERE, 1, "done: completed"},
        {RECORD(8, "completed", ""), BUSY, 1, "runs: cleaning up"},
        {RECORD(9, "running", OTHERS) "," RECORD(8, "completed", ""), BUSY, 1, "done: completed"},
        {RECORD(8, "cancelled", ""), IDLE, 1, "cancelled: migration 8 was aborted"},
        {RECORD(8, "error", ""), BUSY, 1, "runs: cleaning up"},
        {RECORD(8, "error", ""), BUSY, 900, "failed: migration 8 failed, and the server is stuck in status MIGRATING"},
        {RECORD(8, "failed", ""), SERVER(1, "hv1", ", 'status': 'ERROR', 'fault': {'message': 'Boom'}"), 1,
         "failed: migration 8 failed, and the server is in status ERROR: Boom"},
        {RECORD(8, "running", ""), THERE, 900, "done: arrived"},
        {RECORD(8, "running", ""), SERVER(1, "hv2", ", 'updated': '2026-12-01T12:14:59Z'"), 900, "runs: running"},
        {RECORD(8, "running", ""), IDLE, 900, "failed: the server is no longer migrating, but migration 8 is stuck in status \"running\""},
        {"", NULL, 1, "failed: the server was deleted"},
    };

    /* clang-format on */
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(freep) char *list = xasprintf("[%s]", cases[i].records);
        _cleanup_json_ json_t *records = parsed(list);
        _cleanup_json_ json_t *server = cases[i].server != NULL ? parsed(cases[i].server) : NULL;
        struct manager_progress p =
            nova_migration_progress(records, server, &move, after(cases[i].seconds));
        says(&p, cases[i].wanted);
    }
}

static void explains(const char *events, int seconds, const char *wanted)
{
    _cleanup_(freep) char *text = xasprintf("{'request_id': 'req-1', 'events': [%s]}", events);
    _cleanup_json_ json_t *action = parsed(text), *record = parsed(RECORD(8, "error", ""));
    struct manager_progress p = {.phase = SKEIN__CARRY_PHASE__CARRY_FAILED, .text = "8 failed"};
    nova_migration_explain(action, record, after(seconds), &p);
    says(&p, wanted);
}

static void reasons(void **state _unused_)
{
    explains("{'event': 'conductor', 'result': 'Error', 'finish_time': '2026-12-01T12:00:02', "
             "'details': 'No valid host'}, {'event': 'check', 'result': 'Error', "
             "'finish_time': '" NOON "', 'details': 'Other CPU \\nTraceback'}",
             3, "failed: 8 failed: Other CPU (check, req-1 in Nova's logs)");
    explains("{'event': 'check', 'result': 'Error', 'finish_time': '" NOON "'}", 3,
             "failed: 8 failed (check, req-1 in Nova's logs)");
    explains("{'event': 'conductor', 'finish_time': null}", 3, "runs: cleaning up");
    explains("{'event': 'conductor', 'finish_time': null}", 30,
             "failed: 8 failed (req-1 in Nova's logs)");
}

#define ASKED(user) "{'action': 'live-migration', 'user_id': '" user "', 'request_id': '" user "'}"
#define ABORTED "{'action': 'live_migration_cancel', 'user_id': 'alice'}"

static bool is_abort(const char *newest_first)
{
    _cleanup_json_ json_t *actions = parsed(newest_first),
                          *record = parsed(RECORD(8, "failed", ""));
    struct manager_progress p = {0};
    return nova_migration_find_abort(actions, record, &move, &p) && p.cancelled;
}

static void an_abort_that_is_recorded_as_a_failure(void **state _unused_)
{
    assert_true(is_abort("[" ABORTED "," ASKED("skein") "]"));
    assert_true(is_abort("[" ASKED("alice") "," ABORTED "," ASKED("skein") "]"));
    assert_false(is_abort("[" ASKED("skein") "," ABORTED "," ASKED("skein") "]"));
    assert_false(is_abort("[" ABORTED "," ASKED("alice") "," ASKED("skein") "]"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(phases), cmocka_unit_test(reasons),
                                       cmocka_unit_test(an_abort_that_is_recorded_as_a_failure)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
