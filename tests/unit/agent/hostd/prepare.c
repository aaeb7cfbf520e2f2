/* The files with secrets lose their access for other users before the agent starts. */
#include "tests/lib/test.h"

#include <sys/stat.h>
#include <unistd.h>

#include "agent/hostd/prepare.h"
#include "proto/base/util.h"

/* Returns the mode that a file with mode 644 gets. */
static unsigned protect(const char *proxy, bool is_password_file)
{
    char path[] = "/tmp/skein-prepare-XXXXXX", *none = (char *)"";
    struct config config = {.manager_credentials = none, .sensors_bmc_password_file = none};
    struct stat st;
    int fd = mkstemp(path);
    assert_int_equal(fchmod(fd, 0644), 0);
    config.notices.smtp = none;
    config.notices.proxy = (char *)(uintptr_t)proxy;
    config.notices.smtp_password_file = is_password_file ? path : none;
    hostd_protect_secrets(&config, path);
    assert_int_equal(fstat(fd, &st), 0);
    close(fd);
    unlink(path);
    return st.st_mode & 0777;
}

static void only_a_file_with_a_secret_changes(void **state _unused_)
{
    assert_int_equal(protect("http://proxy:3128", false), 0644);
    assert_int_equal(protect("http://user:secret@proxy:3128", false), 0640);
    assert_int_equal(protect("", true), 0640);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_file_with_a_secret_changes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
