/* A roll's programs on one host: real scripts in a folder of the test, and a boot id of its own. */
#include "tests/lib/test.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/base/command_run.h"
#include "agent/io/effects/roll_program.h"
#include "proto/base/util.h"
#include "tls/pki/file.h"

#define ANSWER(name) SKEIN__ROLL_ANSWER__ANSWER_##name

static char folder[64], boot_id[128];
static struct roll_program_conf conf = {.host = "hv1", .boot_id = boot_id};
static struct roll_task task;
static struct hv_findings findings;
static struct err words;

static void put(const char *name, mode_t mode, const char *text)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", folder, name);
    assert_ok(file_write(path, text, strlen(text), mode, FILE_ANY_GROUP, &words), &words);
}

/* It runs in the test's folder. */
static void script(const char *name, const char *lines)
{
    _cleanup_(freep) char *path = xasprintf("roll/%s", name),
                          *text = xasprintf("#!/bin/sh\ncd %s\n%s\n", folder, lines);
    put(path, 0755, text);
}

static int begin(void **state _unused_)
{
    snprintf(folder, sizeof folder, "/tmp/skein-roll.XXXXXX");
    assert_non_null(mkdtemp(folder));
    snprintf(boot_id, sizeof boot_id, "%s/boot", folder);
    snprintf(conf.hooks, sizeof conf.hooks, "%s", folder);
    snprintf(conf.state_dir, sizeof conf.state_dir, "%s/state", folder);
    _cleanup_(freep) char *programs = xasprintf("%s/roll", folder);
    put("boot", 0644, "first\n");
    task = (struct roll_task){.roll = "r1", .run = "r1", .program = "patch", .works = true};
    findings.n = 0;
    return mkdir(programs, 0755);
}

static int end(void **state _unused_)
{
    int status;
    return command_run((const char *const[]){"rm", "-rf", folder, NULL}, NULL, 60000, NULL, 0,
                       &status, &words);
}

static void until(Skein__RollAnswer answer, const char *part)
{
    for (int i = 0; i < 6000; i++, usleep(10000))
        if (roll_program_look(&conf, &task, &findings, &words) == answer &&
            strstr(words.msg, part) != NULL)
            return;
    fail_msg("it does not say \"%s\" but \"%s\"", part, words.msg);
}

static void it_runs_once_a_signature(void **state _unused_)
{
    script("patch", "echo $SKEIN_HOST >>ran; echo first; wc -l <ran; exit 3");
    until(ANSWER(FAILED), "status 3: 1 (");
    task.run[1] = '2';
    until(ANSWER(FAILED), "status 3: 2 (");
}

static void its_log_is_private(void **state _unused_)
{
    script("patch", "stat -Lc %a /proc/$$/fd/1; exit 3");
    until(ANSWER(FAILED), "status 3: 600 (");
}

static void it_does_not_begin_when_the_core_says_not_now(void **state _unused_)
{
    script("patch", "true");
    err_set(&task.not_now, ERR_CONFLICT, "VM web1 runs there");
    until(ANSWER(NOT_YET), "web1");
    assert_false(file_exists(conf.state_dir));
}

static void only_roots_files_run(void **state _unused_)
{
    task.works = false;
    until(ANSWER(FAILED), "No such file");
    put("roll/patch", 0775, "#!/bin/sh\n");
    until(ANSWER(FAILED), "is writable by users other than root");
    put("roll/patch", 0644, "#!/bin/sh\n");
    until(ANSWER(FAILED), "not executable");
    put("roll/patch", 0755, "#!/bin/sh\n");
    until(ANSWER(YES), "");
}

static void a_question_that_fails_is_no_answer(void **state _unused_)
{
    task.works = false;
    script("patch", "true");
    script("patch.needed", "exit 1");
    until(ANSWER(FAILED), "patch.needed exited with status 1");
    task.run[1] = '2';
    script("patch.needed", "echo up to date; exit 77");
    until(ANSWER(NOTHING), "up to date");
}

static void a_reboot_ends_it_and_the_host_has_to_be_well(void **state _unused_)
{
    script("patch", "kill -TERM 0");
    script("patch.well", "test -e mounted");
    findings = (struct hv_findings){.items = {{.code = "OLD"}, {.code = "NEW"}}, .n = 1};
    until(ANSWER(NOT_YET), "patch was terminated");
    put("boot", 0644, "second\n");
    findings.n = 2;
    until(ANSWER(NOT_YET), "doctor reports NEW");
    findings.n = 1;
    until(ANSWER(NOT_YET), "patch.well exited with status 1");
    put("mounted", 0644, "");
    until(ANSWER(YES), "");
}

static void a_crash_is_no_success(void **state _unused_)
{
    script("patch", "echo flashing; kill -KILL 0");
    until(ANSWER(NOT_YET), "patch is running: flashing");
    put("boot", 0644, "second\n");
    until(ANSWER(FAILED), "the host crashed or lost power before patch had finished");
}

static void a_reboot_does_not_excuse_a_killed_script(void **state _unused_)
{
    script("patch", "kill -KILL $$");
    until(ANSWER(FAILED), "status 137");
    put("boot", 0644, "second\n");
    until(ANSWER(FAILED), "status 137");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(it_runs_once_a_signature, begin, end),
        cmocka_unit_test_setup_teardown(its_log_is_private, begin, end),
        cmocka_unit_test_setup_teardown(it_does_not_begin_when_the_core_says_not_now, begin, end),
        cmocka_unit_test_setup_teardown(only_roots_files_run, begin, end),
        cmocka_unit_test_setup_teardown(a_question_that_fails_is_no_answer, begin, end),
        cmocka_unit_test_setup_teardown(a_reboot_ends_it_and_the_host_has_to_be_well, begin, end),
        cmocka_unit_test_setup_teardown(a_crash_is_no_success, begin, end),
        cmocka_unit_test_setup_teardown(a_reboot_does_not_excuse_a_killed_script, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
