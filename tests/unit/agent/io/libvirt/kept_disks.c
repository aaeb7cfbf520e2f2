/* A disk that was kept for a site is saved without a stream, which libvirt's test driver lacks. */
#include "tests/lib/test.h"

#include <unistd.h>

#include "agent/io/libvirt/storage/kept_disks.h"

#define UUID "00000000-0000-4000-8000-000000000001"
#define SAVED "disk.kept-19700101-000000"

static void run(const char *command)
{
    assert_int_equal(system(command), 0); /* NOLINT(cert-env33-c): it prepares the files */
}

static void disk_is_saved_with_its_holes(void **state _unused_)
{
    char directory[] = "/tmp/skein-kept-disks-XXXXXX";
    const struct host_pool pool = {.xml.name = (char *)"default-pool"};
    struct file_record kept;
    struct err err;
    int rc;
    assert_non_null(mkdtemp(directory));
    assert_int_equal(chdir(directory), 0);
    /* The test driver creates no file for a volume. */
    run("truncate -s 64M disk " SAVED " && for mib in 1 40; do "
        "dd if=/dev/urandom of=disk bs=1M count=1 seek=$mib conv=notrunc status=none; done");
    _cleanup_(freep) char *disk = xasprintf("%s/disk", directory);
    file_records_open(NULL);
    assert_ok(file_record_init(disk, UUID, "db", FILE_KIND_OLD_DISK, &kept, &err), &err);
    kept.since = 0;
    virConnectPtr conn = virConnectOpen("test:///default");
    assert_non_null(conn);

    assert_ok(kept_disks_save(conn, &pool, &kept, &err), &err);
    do
        rc = kept_disks_wait(UUID, &err);
    while (rc == -ERR_UNAVAILABLE);
    assert_ok(rc, &err);
    assert_true(kept_disks_is_saved(&kept));
    run("cmp disk " SAVED " && test $(du -m " SAVED " | cut -f1) -le 8 && rm disk " SAVED);
    virConnectClose(conn);
    assert_int_equal(rmdir(directory), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(disk_is_saved_with_its_holes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
