/* Child processes: descriptors, environment, signals, groups and timeouts. */
#include "tests/lib/test.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "proto/base/process.h"
#include "proto/base/util.h"

/* Runs a shell script with conf, and checks the script's standard output and exit code. */
static void assert_script(struct process_conf conf, const char *script, const char *output,
                          int code)
{
    const char *const argv[] = {"sh", "-c", script, NULL};
    char text[256] = "";
    int ends[2];
    pid_t pid = 0;
    assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
    const int files[] = {PROCESS_NULL, ends[1], PROCESS_NULL};
    conf.argv = argv;
    conf.files = files;
    conf.n_files = ARRAY_SIZE(files);
    assert_int_equal(process_spawn(&conf, &pid), 0);
    close(ends[1]);
    assert_int_equal(process_exit_code(process_wait(pid)), code);
    assert_true(read(ends[0], text, sizeof text - 1) >= 0);
    close(ends[0]);
    assert_string_equal(text, output);
}

static void a_child_gets_its_files_and_environment(void **state _unused_)
{
    const char *const env[] = {"WORD=given", NULL};
    assert_script((struct process_conf){.env = env},
                  "read -r line; echo \"$WORD$HOME$line\"; echo hidden >&2; exit 3", "given\n", 3);
}

static void other_descriptors_are_closed_on_request(void **state _unused_)
{
    int fd = dup(STDOUT_FILENO);
    _cleanup_(freep) char *script = xasprintf("test -L /proc/self/fd/%d", fd);
    assert_script((struct process_conf){0}, script, "", 0);
    assert_script((struct process_conf){.close_others = true}, script, "", 1);
    close(fd);
}

static void an_ignored_sigpipe_is_restored_on_request(void **state _unused_)
{
    static const char script[] = "kill -PIPE $$";
    sighandler_t before = signal(SIGPIPE, SIG_IGN);
    assert_script((struct process_conf){0}, script, "", 0);
    assert_script((struct process_conf){.signals = PROCESS_SIGNALS_RESET_PIPE}, script, "",
                  128 + SIGPIPE);
    assert_script((struct process_conf){.signals = PROCESS_SIGNALS_RESET_ALL}, script, "",
                  128 + SIGPIPE);
    signal(SIGPIPE, before);
}

static void an_ignored_sigchld_loses_no_status(void **state _unused_)
{
    signal(SIGCHLD, SIG_IGN);
    assert_script((struct process_conf){0}, "exit 5", "", 5);
}

static void an_explicit_path_is_not_looked_up(void **state _unused_)
{
    const char *const argv[] = {"sh", NULL};
    pid_t pid = 0;
    assert_int_equal(process_spawn(&(struct process_conf){.argv = argv, .path = "sh"}, &pid),
                     ENOENT);
    assert_int_equal(pid, 0);
}

static void a_timeout_kills_the_descendants_too(void **state _unused_)
{
    const char *const argv[] = {"sh", "-c", "(sleep 100; echo late) & echo; wait", NULL};

    const enum process_group groups[] = {PROCESS_NEW_GROUP, PROCESS_NEW_SESSION};

    for (size_t i = 0; i < ARRAY_SIZE(groups); i++) {
        int ends[2], status = 0;
        pid_t pid = 0;
        char byte;
        assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
        const int files[] = {PROCESS_NULL, ends[1]};
        const struct process_conf conf = {
            .argv = argv, .files = files, .n_files = ARRAY_SIZE(files), .group = groups[i]};
        assert_int_equal(process_spawn(&conf, &pid), 0);
        close(ends[1]);
        assert_int_equal(read(ends[0], &byte, 1), 1); /* the descendant exists */
        assert_false(process_ended(pid, NULL));
        assert_false(process_wait_within(pid, 1, &status));
        assert_int_equal(read(ends[0], &byte, 1), 0); /* no writer is left */
        assert_int_equal(process_wait(pid), -1);
        close(ends[0]);
    }
}

static void a_forked_child_gets_its_files(void **state _unused_)
{
    int ends[2];
    char byte = 0;
    assert_int_equal(pipe2(ends, O_CLOEXEC), 0);
    const int files[] = {PROCESS_NULL, ends[1]};
    pid_t pid = process_fork(SIGKILL, files, ARRAY_SIZE(files));
    if (pid == 0)
        _exit(read(STDIN_FILENO, &byte, 1) == 0 && write(STDOUT_FILENO, "x", 1) == 1 ? 7 : 8);
    close(ends[1]);
    assert_int_equal(process_exit_code(process_wait(pid)), 7);
    assert_int_equal(read(ends[0], &byte, 1), 1);
    assert_int_equal(byte, 'x');
    close(ends[0]);
}

static void the_last_line_is_not_blank(void **state _unused_)
{
    assert_string_equal(process_last_line((char[]){"one\r\ntwo \r\n\n"}), "two");
    assert_string_equal(process_last_line((char[]){"\n"}), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_child_gets_its_files_and_environment),
        cmocka_unit_test(other_descriptors_are_closed_on_request),
        cmocka_unit_test(an_ignored_sigpipe_is_restored_on_request),
        cmocka_unit_test(an_ignored_sigchld_loses_no_status),
        cmocka_unit_test(an_explicit_path_is_not_looked_up),
        cmocka_unit_test(a_timeout_kills_the_descendants_too),
        cmocka_unit_test(a_forked_child_gets_its_files),
        cmocka_unit_test(the_last_line_is_not_blank),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
