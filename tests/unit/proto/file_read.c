/* Bounded reading of files, pipes and standard input. */
#include "tests/lib/test.h"

#include <sys/mman.h>
#include <unistd.h>

#include "proto/base/file_read.h"
#include "proto/base/util.h"

/* Replaces standard input with a regular file or a pipe. A pipe holds up to 64 KiB. */
static void set_input(const char *data, size_t len, bool is_pipe)
{
    int ends[2];
    if (is_pipe)
        assert_int_equal(pipe(ends), 0);
    else
        ends[1] = dup(ends[0] = memfd_create("input", 0));
    assert_int_equal(write(ends[1], data, len), len);
    lseek(ends[0], 0, SEEK_SET);
    assert_int_equal(dup2(ends[0], STDIN_FILENO), STDIN_FILENO);
    close(ends[0]);
    close(ends[1]);
}

static void the_limit_is_exact(void **state _unused_)
{
    static const size_t sizes[] = {2, 4095, 4096, 4097, 8193, 20000};
    static char data[20001];
    for (size_t i = 0; i < sizeof data; i++)
        data[i] = (char)('a' + i % 23);
    for (size_t i = 0; i < 2 * ARRAY_SIZE(sizes); i++) {
        _cleanup_(freep) char *text = NULL, *none = NULL;
        struct err err = {0};
        size_t len = 0, size = sizes[i / 2];
        set_input(data, size, i % 2 == 0);
        assert_ok(file_read_text("-", size, &text, &len, &err), &err);
        assert_int_equal(len, size);
        assert_int_equal(strlen(text), size);
        assert_memory_equal(text, data, size);
        set_input(data, size + 1, i % 2 == 0);
        assert_err(file_read_text("-", size, &none, NULL, &err), &err, ERR_LIMIT,
                   "standard input: larger than");
    }
}

static void endless_input_is_refused(void **state _unused_)
{
    _cleanup_(freep) char *none = NULL;
    struct err err = {0};
    assert_err(file_read("/dev/zero", 1 << 20, &none, NULL, &err), &err, ERR_LIMIT,
               "/dev/zero: larger than 1 MiB");
    assert_err(file_read_text("/dev/zero", SNAPSHOT_MAX, &none, NULL, &err), &err, ERR_INVALID,
               "UTF-16 or binary");
}

static void standard_input_loses_its_mark_and_is_read_once(void **state _unused_)
{
    _cleanup_(freep) char *text = NULL, *none = NULL;
    struct err err = {0};
    size_t len = 0;
    set_input("\xEF\xBB\xBF{}", 5, true);
    assert_ok(file_read_text("-", 100, &text, &len, &err), &err);
    assert_string_equal(text, "{}");
    assert_int_equal(len, 2);
    assert_err(file_read_text("-", 100, &none, NULL, &err), &err, ERR_INVALID, "only one argument");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_limit_is_exact),
        cmocka_unit_test(endless_input_is_refused),
        cmocka_unit_test(standard_input_loses_its_mark_and_is_read_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
