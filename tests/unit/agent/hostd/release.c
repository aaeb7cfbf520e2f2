/* Skein does not leave a host silently while a guest's writes are in an overlay. */
#include "tests/lib/test.h"

#include <unistd.h>

#include "agent/hostd/release.h"
#include "agent/io/host/storage/file_records.h"
#include "proto/base/util.h"
#include "tls/pki/file.h"

#define HYPERVISOR "libvirt:test:///default"
#define VM "00000001-0000-4000-8000-000000000000"

static void an_overlay_fails_the_release(void **state _unused_)
{
    char directory[] = "/tmp/skein-release-XXXXXX";
    struct err err;
    assert_non_null(mkdtemp(directory));
    _cleanup_(freep) char *overlay = xasprintf("%s/overlay", directory);
    _cleanup_(freep) char *records = xasprintf("%s/files.json", directory);
    assert_ok(file_write(overlay, "", 0, FILE_KEY_MODE, FILE_ANY_GROUP, &err), &err);
    file_records_open(directory);
    assert_ok(file_record_leftover(overlay, VM, "wiki", FILE_KIND_OVERLAY, &err), &err);

    assert_int_equal(hostd_release_vms(HYPERVISOR, directory, stdout, &err), -ERR_CONFLICT);
    assert_non_null(strstr(err.msg, overlay));
    assert_int_equal(unlink(overlay), 0);
    assert_ok(hostd_release_vms(HYPERVISOR, directory, stdout, &err), &err);

    assert_int_equal(unlink(records), 0);
    assert_int_equal(rmdir(directory), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(an_overlay_fails_the_release)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
