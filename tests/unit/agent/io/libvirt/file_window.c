/* The windows in which files are copied and verified. */
#include "agent/io/libvirt/host/file_window.h"

#include <stdio.h>
#include <unistd.h>

#include "proto/base/util.h"
#include "tests/lib/test.h"

#define GIB (UINT64_C(1) << 30)

static void holes_take_no_space_in_a_window(void **state _unused_)
{
    _cleanup_(file_window_done) struct file_window w = {0};
    struct file_window_cursor at = {0};
    struct err err;
    FILE *file = tmpfile();
    int fd = fileno(file);
    assert_int_equal(pwrite(fd, "x", 1, (off_t)GIB), 1);
    assert_int_equal(ftruncate(fd, (off_t)(2 * GIB)), 0);
    assert_ok(file_window_read(&w, fd, 2 * GIB, true, &err), &err);
    assert_int_equal(w.length, 2 * GIB);
    assert_int_equal(w.data_bytes, file_window_count_data(fd, 2 * GIB));
    assert_true(file_window_matches(&w, &at, NULL, GIB - 2));
    assert_true(file_window_matches(&w, &at, "\0\0x", 3));
    assert_true(file_window_matches(&w, &at, NULL, GIB - 1));
    assert_int_equal(at.extent, w.n_extents);
    assert_false(file_window_matches(&w, &at, NULL, 1));
    assert_false(file_window_matches(&w, &(struct file_window_cursor){0}, NULL, GIB + 1));
    assert_false(file_window_matches(&w, &(struct file_window_cursor){0}, "x", 1));
    fclose(file);
}

static void a_window_is_bounded_and_notices_a_short_file(void **state _unused_)
{
    _cleanup_(file_window_done) struct file_window w = {0};
    struct err err;
    FILE *file = tmpfile();
    assert_int_equal(ftruncate(fileno(file), FILE_WINDOW_BYTES + 10), 0);
    assert_ok(file_window_read(&w, fileno(file), GIB, false, &err), &err);
    assert_int_equal(w.length, FILE_WINDOW_BYTES);
    file_window_advance(&w);
    assert_err(file_window_read(&w, fileno(file), GIB, false, &err), &err, ERR_IO, "shrunk");
    fclose(file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(holes_take_no_space_in_a_window),
        cmocka_unit_test(a_window_is_bounded_and_notices_a_short_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
