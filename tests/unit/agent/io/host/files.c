/* What a host says of a file that it is asked for. */
#include "tests/lib/test.h"

#include "agent/io/host/storage/files.h"
#include "proto/base/util.h"

static const char mounts[] = "/dev/sda1 / ext4 rw 0 0\n"
                             "filer:/vms /no/such/shared nfs4 rw 0 0\n"
                             "systemd-1 /no/such/automatic autofs rw 0 0\n";

static void says_what_it_has_and_lacks(void **state)
{
    (void)state;
    _cleanup_(freep) char *has = files_answer(mounts, SKEIN_SOURCE_DIR "/LICENSE");
    _cleanup_(freep) char *lacks = files_answer(mounts, "/no/such/kernel");
    static const char start[] = "file:" SKEIN_SOURCE_DIR "/LICENSE ";
    assert_non_null(has);
    assert_memory_equal(has, start, strlen(start));
    assert_string_equal(lacks, "absent:/no/such/kernel");
}

static void says_nothing_of_what_may_hang_or_is_no_file(void **state)
{
    (void)state;
    assert_null(files_answer(mounts, "/no/such/shared/kernel"));
    assert_null(files_answer(mounts, "/no/such/automatic/kernel"));
    assert_null(files_answer(mounts, SKEIN_SOURCE_DIR));
    assert_null(files_answer(mounts, "LICENSE"));
}

static void knows_what_was_removed(void **state)
{
    (void)state;
    assert_true(files_is_gone("/etc/no-such-seed.iso"));
    assert_true(files_is_gone_far("/etc/no-such-seed.iso"));
    assert_false(files_is_gone_far("/etc"));
    assert_false(files_is_gone("/no/such/folder/kernel"));
    assert_false(files_is_gone("/tmp/no-such-kernel"));
}

static void a_folder_is_named_whole(void **state)
{
    (void)state;
    assert_true(files_is_below("/srv/vms/a/disk", "/srv/vms"));
    assert_true(files_is_below("/srv/vms/disk", "/srv/vms/"));
    assert_false(files_is_below("/srv/vms2/disk", "/srv/vms"));
    assert_false(files_is_below("/srv", "/srv/vms"));
    assert_false(files_is_below("/srv/vms/disk", ""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(knows_what_was_removed), cmocka_unit_test(says_what_it_has_and_lacks),
        cmocka_unit_test(a_folder_is_named_whole),
        cmocka_unit_test(says_nothing_of_what_may_hang_or_is_no_file)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
