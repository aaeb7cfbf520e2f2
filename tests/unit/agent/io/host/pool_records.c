/* Which changes behind a storage pool's directory are faults. The directories are real, and the
 * mount tables describe them. */
#include "tests/lib/test.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/host/probe.h"
#include "agent/io/host/storage/pool_records.h"
#include "agent/io/host/storage/pool_storage.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tls/pki/file.h"

static void compares_file_systems(void **state _unused_)
{
    static const struct {
        struct pool_storage known, now;
        enum pool_change change;
    } rows[] = {
        {{"/srv/ssd", "ext4", "a1", 2, true}, {"/srv/ssd", "ext4", "a1", 2, false}, POOL_SAME},
        {{"/srv/ssd", "ext4", "a1", 2, true}, {"/", "ext4", "b2", 77, false}, POOL_UNMOUNTED},
        {{"/srv/ssd", "ext4", "a1", 2, true}, {"/srv/ssd", "ext4", "c3", 2, true}, POOL_REPLACED},
        {{"/srv/ssd", "vfat", "", 1, true}, {"/srv/ssd", "f2fs", "", 1, true}, POOL_REPLACED},
        {{"/srv/vms", "shared", "nfs", 0, false}, {"/", "xfs", "b2", 9, false}, POOL_UNMOUNTED},
        /* A bind mount from the root file system is missing. */
        {{"/srv/ssd", "ext4", "b2", 50, true}, {"/", "ext4", "b2", 77, false}, POOL_UNMOUNTED},
        /* A sandbox binds a directory onto itself. */
        {{"/", "ext4", "b2", 77, true}, {"/home", "ext4", "b2", 77, true}, POOL_SAME},
        {{"/", "btrfs", "b2", 77, true}, {"/", "btrfs", "b3", 78, true}, POOL_SAME},
        {{"/", "ext4", "b2", 77, false}, {"/srv/ssd", "ext4", "a1", 2, true}, POOL_NEW_DISK},
        {{"/", "ext4", "b2", 77, true}, {"/srv/ssd", "ext4", "a1", 2, true}, POOL_COVERED},
    };

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        assert_int_equal(pool_storage_compare(&rows[i].known, &rows[i].now), rows[i].change);
}

static void assert_missing(const char *mounts, const char *fstab, const char *expected)
{
    _cleanup_(freep) char *found = pool_storage_find_missing_mount(mounts, fstab, "/no/a b/vms");
    assert_string_equal(or_empty(found), expected);
}

static void fstab_reveals_a_missing_mount(void **state _unused_)
{
    static const char root[] = "/dev/sda1 / ext4 rw 0 0\n";
    static const char both[] = "/dev/sda1 / ext4 rw 0 0\n/dev/sdb /no/a\\040b ext4 rw 0 0\n";
    static const char fstab[] = "# data\nUUID=1 / ext4 defaults 0 1\nUUID=2 none swap sw\n"
                                "UUID=3\t/no/a\\040b/  ext4 nofail 0 2";
    assert_missing(root, fstab, "/no/a b");
    assert_missing(both, fstab, "");
    assert_missing(root, "", "");
    assert_missing(root, "UUID=3 /no/a\\040b ext4 noauto 0 2\n", "");
    assert_missing(root, "#UUID=3 /no/a\\040b ext4 nofail 0 2\n", "");
    assert_missing(root, "UUID=3 /no/a ext4 nofail 0 2\n", "");
}

/* ---- records ---- */

struct fixture {
    char directory[64];
    char *mounts;
    struct pool_facts pool;
};

static int set_up(void **state)
{
    struct fixture *f = xcalloc(1, sizeof *f);
    snprintf(f->directory, sizeof f->directory, "/tmp/skein-pools-XXXXXX");
    assert_non_null(mkdtemp(f->directory));
    f->mounts = probe_mounts();
    f->pool = (struct pool_facts){"ssd", f->directory, "1", true, true, true};
    pool_records_open(f->directory);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    _cleanup_(freep) char *records = xasprintf("%s/pools", f->directory);
    pool_records_accept(f->directory, "ssd", &(struct err){0});
    rmdir(records);
    rmdir(f->directory);
    free(f->mounts);
    free(f);
    return 0;
}

/* With text NULL, there must be no fault. */
static void assert_says(const char *fault, const char *text)
{
    if (text == NULL)
        assert_string_equal(or_empty(fault), "");
    else
        assert_non_null(strstr(or_empty(fault), text));
}

static void assert_fault(const struct fixture *f, const char *mounts, const char *text)
{
    _cleanup_(freep) char *fault = pool_records_check(mounts, &f->pool);
    assert_says(fault, text);
}

static void assert_lost(const struct pool_facts *pools, size_t n, const char *text)
{
    _cleanup_json_ json_t *lost = pool_records_find_lost(pools, n);
    assert_says(text_at(lost, "ssd"), text);
}

static void write_record(const struct fixture *f, const char *text)
{
    _cleanup_(freep) char *path = xasprintf("%s/pools/ssd.json", f->directory);
    assert_int_equal(file_write_world_readable(path, text, &(struct err){0}), 0);
}

static void a_missing_mount_is_a_fault_until_it_is_accepted(void **state)
{
    struct fixture *f = *state;
    struct err err;
    _cleanup_(freep) char *record =
        xasprintf("{\"path\":\"%s\",\"uuid\":\"1\",\"persistent\":true,\"mount_point\":\"%s\","
                  "\"type\":\"xfs\",\"id\":\"a1\",\"inode\":\"128\"}",
                  f->directory, f->directory);
    assert_fault(f, f->mounts, NULL);
    write_record(f, record);
    assert_fault(f, f->mounts, "not mounted");
    pool_records_open(f->directory);
    assert_fault(f, f->mounts, "skein-hostd --accept-pool ssd");
    assert_int_equal(pool_records_accept(f->directory, "../ssd", &err), -ERR_INVALID);
    assert_int_equal(pool_records_accept(f->directory, "hdd", &err), -ERR_NOT_FOUND);
    assert_int_equal(pool_records_accept(f->directory, "ssd", &err), 0);
    assert_fault(f, f->mounts, NULL);

    write_record(f, record);
    f->pool.uuid = "2"; /* the admin has defined the pool again */
    assert_fault(f, f->mounts, NULL);
    write_record(f, "{");
    assert_fault(f, f->mounts, "damaged");
}

static void a_stopped_pool_is_lost_but_an_undefined_one_is_not(void **state)
{
    struct fixture *f = *state;
    f->pool.is_active = false;
    assert_lost(&f->pool, 1, NULL); /* it has never been active */
    f->pool.is_active = true;
    assert_fault(f, f->mounts, NULL);
    assert_lost(&f->pool, 1, NULL);
    f->pool.is_active = false;
    assert_lost(&f->pool, 1, "virsh pool-start ssd");
    assert_lost(NULL, 0, NULL);
}

static void a_transient_pool_is_lost_only_by_a_reboot(void **state)
{
    struct fixture *f = *state;
    f->pool.is_persistent = false;
    assert_fault(f, f->mounts, NULL);
    assert_lost(NULL, 0, NULL);
    assert_fault(f, f->mounts, NULL);
    pool_records_open(f->directory);
    assert_lost(NULL, 0, "has not survived a reboot");
    f->pool.name = "successor";
    assert_lost(&f->pool, 1, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(compares_file_systems),
        cmocka_unit_test(fstab_reveals_a_missing_mount),
        cmocka_unit_test_setup_teardown(a_missing_mount_is_a_fault_until_it_is_accepted, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_stopped_pool_is_lost_but_an_undefined_one_is_not, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_transient_pool_is_lost_only_by_a_reboot, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
