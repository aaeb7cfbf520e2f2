/* How the agent reads the site's certificate for the console. */
#include "tests/lib/test.h"

#include <unistd.h>

#include "agent/io/http/tls.h"
#include "tls/pki/file.h"

static const char *const names[] = {"host.pem", "host.key", "people.pem", SITE_CERTIFICATE_FILE,
                                    SITE_KEY_FILE};

#define HOST_FILES 3
#define ALL_FILES ARRAY_SIZE(names)

/* Returns the result of reading a directory that holds the first n files, except one. */
static struct http_tls read_with(size_t n, const char *removed)
{
    char directory[] = "/tmp/skein-tls-XXXXXX";
    struct http_tls tls = {0};
    struct err err = {0};
    assert_non_null(mkdtemp(directory));
    for (size_t i = 0; i < n; i++)
        if (strcmp(names[i], removed) != 0)
            assert_ok(file_write_world_readable_in_dir(directory, names[i], names[i], &err), &err);
    assert_ok(http_tls_read(directory, &tls, &err), &err);
    for (size_t i = 0; i < n; i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", directory, names[i]);
        unlink(path);
    }
    rmdir(directory);
    return tls;
}

static void the_certificate_is_optional(void **state _unused_)
{
    _cleanup_(http_tls_done) struct http_tls tls = read_with(HOST_FILES, "");
    assert_null(tls.site_certificate);
    assert_int_equal(tls.site_failure.code, ERR_OK);
}

static void both_files_are_read(void **state _unused_)
{
    _cleanup_(http_tls_done) struct http_tls tls = read_with(ALL_FILES, "");
    assert_string_equal(tls.site_certificate, SITE_CERTIFICATE_FILE);
    assert_string_equal(tls.site_key, SITE_KEY_FILE);
    assert_int_equal(tls.site_failure.code, ERR_OK);
}

static void one_file_without_the_other_is_reported(void **state _unused_)
{
    for (size_t i = HOST_FILES; i < ALL_FILES; i++) {
        _cleanup_(http_tls_done) struct http_tls tls = read_with(ALL_FILES, names[i]);
        assert_int_equal(tls.site_failure.code, ERR_NOT_FOUND);
        assert_non_null(strstr(tls.site_failure.msg, names[i]));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_certificate_is_optional),
        cmocka_unit_test(both_files_are_read),
        cmocka_unit_test(one_file_without_the_other_is_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
