/* Tasks in child processes. */
#include "tests/lib/test.h"

#include <unistd.h>

#include "agent/io/effects/child_tasks.h"
#include "agent/io/effects/task_policy.h"

#define RESULT_BYTES (3 << 20) /* more than a pipe holds */
#define NO_TIMEOUT_MS 300000

struct outcome {
    unsigned calls;
    struct err err;
    size_t len;
    char last;
};

static int repeat_letter(void *letter, struct buf *result, struct err *err _unused_)
{
    while (result->len < RESULT_BYTES)
        buf_add(result, letter, 1);
    return 0;
}

static int refuse(void *input _unused_, struct buf *result _unused_, struct err *err)
{
    return err_set(err, ERR_NOT_FOUND, "no such plan");
}

static int die(void *input _unused_, struct buf *result _unused_, struct err *err _unused_)
{
    _exit(7);
}

static int hang(void *input _unused_, struct buf *result _unused_, struct err *err _unused_)
{
    return pause();
}

static void on_done(void *arg, const struct err *err, struct buf *result)
{
    struct outcome *o = arg;
    o->calls++;
    o->err = *err;
    o->len = result->len;
    if (result->len > 0)
        o->last = result->data[result->len - 1];
}

static struct outcome run(task_work *work, msec timeout, bool closes_early)
{
    struct outcome o = {0};
    struct err err = {0};
    char letter[] = "a";
    uv_loop_t loop;
    uv_loop_init(&loop);
    const struct loop_meter meter = {.long_turns = LOOP_METER_DELAYS_MAX}; /* delays nothing */
    struct child_tasks *all = child_tasks_open(&loop, &meter);
    assert_ok(child_tasks_start(all, timeout, work, letter, on_done, &o, &err), &err);
    letter[0] = 'b';
    if (closes_early)
        child_tasks_close(TAKE_PTR(all));
    uv_run(&loop, UV_RUN_DEFAULT);
    child_tasks_close(all);
    assert_int_equal(uv_loop_close(&loop), 0);
    assert_int_equal(o.calls, 1);
    return o;
}

static void a_task_reads_the_memory_of_its_start(void **state _unused_)
{
    struct outcome o = run(repeat_letter, NO_TIMEOUT_MS, false);
    assert_int_equal(o.err.code, ERR_OK);
    assert_int_equal(o.len, RESULT_BYTES);
    assert_int_equal(o.last, 'a');
}

static void every_failure_is_reported_once(void **state _unused_)
{
    assert_int_equal(run(refuse, NO_TIMEOUT_MS, false).err.code, ERR_NOT_FOUND);
    assert_int_equal(run(die, NO_TIMEOUT_MS, false).err.code, ERR_UNAVAILABLE);
    assert_int_equal(run(hang, 10, false).err.code, ERR_TIMEOUT);
    assert_int_equal(run(hang, NO_TIMEOUT_MS, true).err.code, ERR_CANCELLED);
}

static void a_result_that_waits_for_a_short_turn_can_be_cancelled(void **state _unused_)
{
    const struct loop_meter busy = {.turn_began_us = -LOOP_METER_LONG_TURN_US};
    struct outcome o = {0};
    struct err err = {0};
    uv_loop_t loop;
    uv_loop_init(&loop);
    struct child_tasks *all = child_tasks_open(&loop, &busy);
    assert_ok(child_tasks_start(all, NO_TIMEOUT_MS, refuse, NULL, on_done, &o, &err), &err);
    for (int turn = 0; turn < 20; turn++)
        uv_run(&loop, UV_RUN_ONCE);
    assert_int_equal(o.calls, 0);
    child_tasks_close(all);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    assert_int_equal(o.calls, 1);
    assert_int_equal(o.err.code, ERR_CANCELLED);
}

static void work_returns_to_the_loop_after_a_lost_child(void **state _unused_)
{
    struct task_policy policy = {0};
    assert_false(task_policy_should_fork(&policy, TASK_ORDINARY, 499, 0));
    assert_true(task_policy_should_fork(&policy, TASK_ORDINARY, 500, 0));
    assert_false(task_policy_should_fork(&policy, TASK_PERISHABLE, 500, 0));
    assert_true(task_policy_should_fork(&policy, TASK_PERISHABLE, 5000, 0));
    task_policy_note_loss(&policy, 0);
    assert_false(task_policy_should_fork(&policy, TASK_ORDINARY, 500, 1000));
    assert_true(task_policy_should_fork(&policy, TASK_ORDINARY, 50000, 1000));
    assert_false(task_policy_should_fork(&policy, TASK_VITAL, 50000, 1000));
    assert_true(task_policy_should_fork(&policy, TASK_VITAL, 50000, 60000));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(work_returns_to_the_loop_after_a_lost_child),
        cmocka_unit_test(a_result_that_waits_for_a_short_turn_can_be_cancelled),
        cmocka_unit_test(a_task_reads_the_memory_of_its_start),
        cmocka_unit_test(every_failure_is_reported_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
