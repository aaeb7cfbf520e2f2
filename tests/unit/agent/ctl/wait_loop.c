/* The rules of the CLI's wait loop, with a simulated clock. */
#include "tests/lib/test.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/ctl/common/progress_watch.h"
#include "agent/ctl/common/wait_loop.h"

#define CONTINUATION "the drain continues"

static msec simulated_time;

static msec read_clock(void)
{
    return simulated_time;
}

static void advance_clock(msec duration)
{
    assert_true(duration > 0);
    simulated_time += duration;
}

static const struct wait_clock simulated_clock = {.now = read_clock, .sleep = advance_clock};

/* What a look finds until the given time. The last phase of a list has no end. */
struct phase {
    msec until;
    int result;
    enum err_code code;
};

static int look(struct wait_loop *loop, struct err *err)
{
    const struct phase *phase = loop->arg;
    assert_int_equal(loop->elapsed, simulated_time);
    while (phase->until != 0 && simulated_time >= phase->until)
        phase++;
    if (phase->result == WAIT_PENDING && phase->code == ERR_OK)
        return wait_pending(err, "2 VMs are left");
    if (phase->code != ERR_OK)
        err_set(err, phase->code, "%s", err_name(phase->code));
    return phase->result;
}

#define PENDING(until)                                                                             \
    {                                                                                              \
        until, WAIT_PENDING, ERR_OK                                                                \
    }
#define ERROR(until, code)                                                                         \
    {                                                                                              \
        until, -(code), code                                                                       \
    }
#define DONE                                                                                       \
    {                                                                                              \
        0, WAIT_DONE, ERR_OK                                                                       \
    }

static int run(struct wait_loop loop, struct phase *phases, struct err *err)
{
    simulated_time = 0;
    loop.arg = phases;
    loop.clock = &simulated_clock;
    return wait_run(&loop, look, err);
}

static void finished_work_needs_no_pause(void **unused _unused_)
{
    struct err err;
    assert_int_equal(run((struct wait_loop){0}, (struct phase[]){DONE}, &err), 0);
    assert_int_equal(simulated_time, 0);
}

static void there_is_no_limit_by_default(void **unused _unused_)
{
    struct err err;
    struct phase phases[] = {PENDING(86400000), DONE};
    assert_int_equal(run((struct wait_loop){0}, phases, &err), 0);
    assert_int_equal(simulated_time, 86400000);
    assert_int_equal(err.code, ERR_OK);
}

static void the_last_look_is_at_the_limit(void **unused _unused_)
{
    struct err err;
    const struct wait_loop loop = {.limit = 5000, .interval = 2000, .continuation = CONTINUATION};
    struct phase in_time[] = {PENDING(5000), DONE}, late[] = {PENDING(5001), DONE};
    assert_int_equal(run(loop, in_time, &err), 0);
    assert_int_equal(run(loop, late, &err), -ERR_TIMEOUT);
    assert_int_equal(simulated_time, 5000);
    assert_string_equal(err.msg, "timed out after 5 s: 2 VMs are left; the drain continues");
}

static void a_look_can_choose_the_error_of_a_timeout(void **unused _unused_)
{
    struct err err;
    struct phase phases[] = {{0, WAIT_PENDING, ERR_CONFLICT}};
    assert_int_equal(run((struct wait_loop){.limit = 3000}, phases, &err), -ERR_CONFLICT);
    assert_int_equal(simulated_time, 3000);
}

static void every_answer_restarts_the_time_for_an_outage(void **unused _unused_)
{
    struct err err;
    char *text = NULL;
    size_t size = 0;
    FILE *notices = open_memstream(&text, &size);
    struct phase phases[] = {ERROR(20000, ERR_NOT_LEADER),
                             ERROR(50000, ERR_UNAVAILABLE),
                             PENDING(51000),
                             ERROR(70000, ERR_UNAVAILABLE),
                             ERROR(80000, ERR_IO),
                             ERROR(100000, ERR_TIMEOUT),
                             DONE};
    assert_int_equal(run((struct wait_loop){.notices = notices}, phases, &err), 0);
    fclose(notices);
    assert_string_equal(text, "waiting: NOT_LEADER\nwaiting: UNAVAILABLE\nwaiting: UNAVAILABLE\n"
                              "waiting: IO\nwaiting: TIMEOUT\n");
    free(text);
}

static void a_long_outage_ends_the_wait(void **unused _unused_)
{
    struct err err;
    struct phase phases[] = {PENDING(10000), ERROR(0, ERR_UNAVAILABLE)};
    assert_int_equal(run((struct wait_loop){.continuation = CONTINUATION}, phases, &err),
                     -ERR_UNAVAILABLE);
    assert_int_equal(simulated_time, 9000 + WAIT_OUTAGE_MS);
    assert_string_equal(err.msg, "UNAVAILABLE; the drain continues");
    assert_int_equal(run((struct wait_loop){.outage = 900000}, phases, &err), -ERR_UNAVAILABLE);
    assert_int_equal(simulated_time, 909000);
}

static void a_timeout_during_an_outage_claims_no_progress(void **unused _unused_)
{
    struct err err;
    struct phase phases[] = {PENDING(2000), ERROR(0, ERR_UNAVAILABLE)};
    const struct wait_loop loop = {.limit = 10000, .continuation = CONTINUATION};
    assert_int_equal(run(loop, phases, &err), -ERR_TIMEOUT);
    assert_string_equal(
        err.msg,
        "timed out after 10 s: the progress is unknown (UNAVAILABLE); the drain continues");
}

static void refusals_and_failures_are_not_repeated(void **unused _unused_)
{
    struct err err;
    const struct wait_loop loop = {.continuation = CONTINUATION};
    struct phase refused[] = {ERROR(1000, ERR_DENIED), DONE};
    struct phase failed[] = {{1000, WAIT_FAILED, ERR_UNAVAILABLE}, DONE};
    assert_int_equal(run(loop, refused, &err), -ERR_DENIED);
    assert_int_equal(run(loop, failed, &err), -ERR_UNAVAILABLE);
    assert_string_equal(err.msg, "UNAVAILABLE");
}

/* A signed command whose answer was lost may have had an effect. */
static void only_the_given_errors_are_repeated(void **unused _unused_)
{
    struct err err;
    struct phase phases[] = {ERROR(2000, ERR_NOT_LEADER), ERROR(3000, ERR_TIMEOUT), DONE};
    assert_int_equal(run((struct wait_loop){.retried = WAIT_CODE(ERR_NOT_LEADER)}, phases, &err),
                     -ERR_TIMEOUT);
    assert_int_equal(simulated_time, 2000);
}

static int press_ctrl_c(struct wait_loop *loop _unused_, struct err *err _unused_)
{
    raise(SIGINT);
    return WAIT_DONE;
}

/* Returns the wait status of a process that is interrupted while it waits. */
static int interrupt(void (*disposition)(int), char *ret_printed, size_t size)
{
    int fds[2], status;
    assert_int_equal(pipe(fds), 0);
    pid_t child = fork();
    if (child == 0) {
        struct err err;
        dup2(fds[1], STDERR_FILENO);
        signal(SIGINT, disposition);
        _exit(wait_run(&(struct wait_loop){.continuation = CONTINUATION}, press_ctrl_c, &err));
    }
    close(fds[1]);
    assert_int_equal(waitpid(child, &status, 0), child);
    ssize_t n = read(fds[0], ret_printed, size - 1);
    assert_true(n >= 0);
    ret_printed[n] = '\0';
    close(fds[0]);
    return status;
}

static void ctrl_c_says_that_the_work_continues(void **unused _unused_)
{
    char printed[128];
    int status = interrupt(SIG_DFL, printed, sizeof printed);
    assert_true(WIFSIGNALED(status));
    assert_int_equal(WTERMSIG(status), SIGINT);
    assert_string_equal(printed, "\nstopped waiting; the drain continues\n");
    assert_int_equal(interrupt(SIG_IGN, printed, sizeof printed), 0);
    assert_string_equal(printed, "");
}

static int judge_silent_host(const char *kind, msec limit, msec elapsed)
{
    struct err err;
    _cleanup_(progress_watch_done) struct progress_watch watch = {
        .kind = kind,
        .gives_up = true,
        .progress = json_pack("{s:s, s:s, s:s}", "state", "blocked", "code", "host-silent",
                              "message", "hv1 is unreachable")};
    const struct wait_loop loop = {.limit = limit, .elapsed = elapsed};
    return progress_watch_judge(&watch, &loop, &err);
}

static void a_restore_waits_for_a_slow_boot_until_its_limit(void **state _unused_)
{
    assert_int_equal(judge_silent_host("restore", 1200000, 900000), WAIT_PENDING);
    assert_int_equal(judge_silent_host("restore", 0, 45000), WAIT_FAILED);
    assert_int_equal(judge_silent_host("drain", 1200000, 45000), WAIT_FAILED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(finished_work_needs_no_pause),
        cmocka_unit_test(there_is_no_limit_by_default),
        cmocka_unit_test(the_last_look_is_at_the_limit),
        cmocka_unit_test(a_look_can_choose_the_error_of_a_timeout),
        cmocka_unit_test(every_answer_restarts_the_time_for_an_outage),
        cmocka_unit_test(a_long_outage_ends_the_wait),
        cmocka_unit_test(a_timeout_during_an_outage_claims_no_progress),
        cmocka_unit_test(refusals_and_failures_are_not_repeated),
        cmocka_unit_test(only_the_given_errors_are_repeated),
        cmocka_unit_test(ctrl_c_says_that_the_work_continues),
        cmocka_unit_test(a_restore_waits_for_a_slow_boot_until_its_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
