/* A copy of a voter's database is refused, and both remedies of the message work. */
#include "agent/io/store/file_identity.h"

#include <stdio.h>
#include <unistd.h>

#include "proto/base/util.h"
#include "tests/lib/test.h"
#include "tls/pki/file.h"

#define TICK_US 20000 /* birth times follow the kernel's coarse clock */

static void replace_file(const char *path)
{
    struct err err = {0};
    usleep(TICK_US);
    assert_ok(file_write_world_readable(path, "log", &err), &err);
}

static void start_agent(const char *path)
{
    struct err err = {0};
    assert_ok(file_identity_check(path, &err), &err);
    if (!file_exists(path))
        replace_file(path);
    assert_ok(file_identity_record(path, &err), &err);
}

static void a_copy_is_refused_until_the_operator_decides(void **state _unused_)
{
    char directory[] = "/tmp/skein-identity-XXXXXX";
    struct err err = {0};
    assert_non_null(mkdtemp(directory));
    _cleanup_(freep) char *path = xasprintf("%s/consensus.db", directory);
    _cleanup_(freep) char *record = xasprintf("%s.identity", path);
    start_agent(path);
    start_agent(path);
    bool has_birth_times = file_exists(record);
    if (has_birth_times) {
        replace_file(path);
        assert_err(file_identity_check(path, &err), &err, ERR_CONFLICT, "then start the agent");
        unlink(record);
        start_agent(path);
        replace_file(path);
        assert_err(file_identity_check(path, &err), &err, ERR_CONFLICT, "is a copy");
        unlink(path);
        start_agent(path);
        start_agent(path);
    }
    unlink(record);
    unlink(path);
    rmdir(directory);
    if (!has_birth_times)
        print_message("this file system keeps no birth times\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_copy_is_refused_until_the_operator_decides),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
