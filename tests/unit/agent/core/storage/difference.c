/* Which running VMs move by difference. */
#include "tests/lib/test.h"

#include "agent/core/storage/difference.h"

struct fixture {
    Skein__VmDetail vm;
    Skein__DiskImage local, shared, *disks[2];
    struct migration_choice how;
};

static void init(struct fixture *f)
{
    *f = (struct fixture){SKEIN__VM_DETAIL__INIT,
                          SKEIN__DISK_IMAGE__INIT,
                          SKEIN__DISK_IMAGE__INIT,
                          {&f->shared, &f->local},
                          {.storage = MIGRATE_STORAGE_ALL}};
    f->vm.disks = f->disks;
    f->vm.n_disks = 2;
    f->vm.overlay_obstacle = (char *)"";
    f->local.path = (char *)"/images/db";
    f->local.format = (char *)"qcow2";
    f->shared.shared = f->shared.encrypted = true;
}

/* Also prepares the fixture for the next case. */
static void expect(struct fixture *f, const char *words)
{
    const char *obstacle = difference_find_obstacle(&f->vm, &f->how);
    if (words == NULL)
        assert_null(obstacle);
    else
        assert_non_null(strstr(obstacle != NULL ? obstacle : "", words));
    init(f);
}

static void only_plain_files_get_an_overlay(void **state _unused_)
{
    struct fixture f;
    init(&f);
    expect(&f, NULL);
    f.local.format = (char *)"raw";
    expect(&f, NULL);
    f.local.format = (char *)"vmdk";
    expect(&f, "neither raw nor qcow2");
    f.local.encrypted = true;
    expect(&f, "encrypted");
    f.local.device = true;
    expect(&f, "not a file");
    f.local.pool = (char *)"images";
    expect(&f, "volume");
    f.local.n_reads = 1;
    expect(&f, "backing file");
    f.local.checkpoints = true;
    expect(&f, "checkpoints");
    f.local.bitmaps = 1;
    expect(&f, "bitmaps");
    f.local.snapshots = 1;
    expect(&f, "internal snapshots");
}

static void vm_host_and_request_can_prevent_it(void **state _unused_)
{
    struct fixture f;
    char *items[] = {(char *)"snapshots"};
    init(&f);
    f.vm.state_items = items;
    f.vm.n_state_items = 1;
    expect(&f, "snapshots");
    f.vm.paused_by_user = true;
    expect(&f, "paused");
    f.vm.overlay_obstacle = NULL;
    expect(&f, "does not send differences");
    f.vm.overlay_obstacle = (char *)"it is transient";
    expect(&f, "transient");
    f.how.storage = MIGRATE_STORAGE_INCREMENTAL;
    expect(&f, "top layers");
    f.how.between_sites = true;
    expect(&f, "another site");
    f.how.accepted = ~f.how.accepted;
    expect(&f, "overwritten");
}

static void only_a_useful_copy_is_prepared(void **state _unused_)
{
    struct fixture f;
    struct err err;
    init(&f);
    f.vm.state = SKEIN__VM_STATE__VM_STOPPED;
    assert_err(difference_check_preparation(&f.vm, &err), &err, ERR_INCOMPATIBLE, "not running");
    f.vm.state = SKEIN__VM_STATE__VM_RUNNING;
    assert_ok(difference_check_preparation(&f.vm, &err), &err);
    f.local.encrypted = true;
    assert_err(difference_check_preparation(&f.vm, &err), &err, ERR_INCOMPATIBLE, "encrypted");
    f.vm.n_disks = 1;
    assert_err(difference_check_preparation(&f.vm, &err), &err, ERR_INCOMPATIBLE, "no local disk");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_plain_files_get_an_overlay),
        cmocka_unit_test(vm_host_and_request_can_prevent_it),
        cmocka_unit_test(only_a_useful_copy_is_prepared),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
