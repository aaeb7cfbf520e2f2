#include "tests/lib/test.h"

#include <sys/mman.h>
#include <unistd.h>

#include "agent/io/host/storage/file_data.h"
#include "proto/base/fd.h"

#define MIB ((off_t)1 << 20)
#define EXTENT (2 * MIB) /* a whole number of pages of any size */

static void holes_are_not_data(void **state _unused_)
{
    _cleanup_(closep) int fd = memfd_create("image", MFD_CLOEXEC);
    _cleanup_(freep) char *data = xcalloc(EXTENT, 1);
    assert_int_equal(ftruncate(fd, 64 * MIB), 0);
    assert_int_equal(file_data_measure(fd, 64 * MIB), 0);

    assert_int_equal(pwrite(fd, data, EXTENT, 62 * MIB), EXTENT);
    assert_int_equal(file_data_measure(fd, 64 * MIB), EXTENT);
    _cleanup_(freep) char *path = xasprintf("/proc/self/fd/%d", fd);
    assert_int_equal(file_data_bytes(path), EXTENT);
}

static void a_file_that_cannot_be_searched_counts_in_full(void **state _unused_)
{
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(file_data_measure(ends[0], 64 * MIB), 64 * MIB);
    close(ends[0]);
    close(ends[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(holes_are_not_data),
        cmocka_unit_test(a_file_that_cannot_be_searched_counts_in_full),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
