/* Which disks may be copied, and onto which files. */
#include "proto/codec.h"
#include "tests/lib/test.h"

#include "agent/core/base/approved_files.h"
#include "agent/core/storage/disk_check.h"
#include "proto/base/util.h"

#define UUID "00000000-0000-4000-8000-000000000001"
#define PATH "/images/web.qcow2"
#define MIB (UINT64_C(1) << 20)

/* A VM with one local disk of 100 MiB that holds 5 MiB, and a destination without files. */
struct fixture {
    Skein__DiskImage disk, *disks[1];
    Skein__DiskLayer base, *reads[1];
    Skein__DiskFile file, *files[1];
    Skein__VmDetail vm;
    Skein__HostCapability to;
    struct migration_choice how;
    struct site_map map;
    char *directory, *offer;
};

static void init(struct fixture *f)
{
    *f = (struct fixture){.disk = SKEIN__DISK_IMAGE__INIT,
                          .base = SKEIN__DISK_LAYER__INIT,
                          .file = SKEIN__DISK_FILE__INIT,
                          .vm = SKEIN__VM_DETAIL__INIT,
                          .to = SKEIN__HOST_CAPABILITY__INIT,
                          .how = {.storage = MIGRATE_STORAGE_ALL},
                          .disks = {&f->disk},
                          .reads = {&f->base},
                          .files = {&f->file},
                          .directory = (char *)"/images"};
    f->disk.target = (char *)"vda";
    f->disk.path = f->file.path = (char *)PATH;
    f->disk.format = f->file.format = f->base.format = (char *)"qcow2";
    f->disk.capacity_bytes = f->file.capacity_bytes = 100 * MIB;
    f->disk.has_allocated_mib = 1;
    f->disk.allocated_mib = 5;
    f->disk.reads = f->reads;
    f->base.path = (char *)"/images/base";
    f->base.digest = (char *)"aa";
    f->vm.uuid = (char *)UUID;
    f->vm.name = (char *)"web";
    f->vm.disks = f->disks;
    f->vm.n_disks = 1;
    f->to.checks_disks = 1;
    f->to.pool_directories = &f->directory;
    f->to.n_pool_directories = 1;
    f->to.disk_files = f->files;
    f->to.offers = &f->offer;
}

/* Returns the reason code, or "". */
static const char *check_with(const struct fixture *f, Skein__VmDetail *other)
{
    static struct err err;
    err = (struct err){0};
    int rc = disk_check_move(&(struct disk_move){&f->vm, &f->how, "hv2", &f->map}, &f->to, &other,
                             other != NULL, &err);
    assert_int_equal(rc < 0, err.cause[0] != '\0');
    return err.cause;
}

static const char *check(const struct fixture *f)
{
    return check_with(f, NULL);
}

static enum disk_preparation preparation(const struct fixture *f, bool in_pool)
{
    struct err err;
    enum disk_preparation result;
    const struct disk_target target = {f->to.n_disk_files > 0 ? &f->file : NULL, NULL, in_pool};
    assert_int_equal(disk_check_target(&(struct disk_move){&f->vm, &f->how, "hv2", NULL}, &f->disk,
                                       &target, &result, &err),
                     0);
    return result;
}

static void only_blank_own_or_named_files_are_overwritten(void **state)
{
    struct fixture f;
    (void)state;
    init(&f);
    assert_int_equal(preparation(&f, true), DISK_CREATE);
    f.to.n_disk_files = 1;
    assert_string_equal(check(&f), "DISK_EXISTS"); /* the same path, format and size */
    f.file.owner = (char *)"00000000-0000-4000-8000-000000000002";
    assert_string_equal(check(&f), "DISK_EXISTS");
    f.file.owner = (char *)UUID;
    assert_int_equal(preparation(&f, true), DISK_REPLACE);
    assert_int_equal(preparation(&f, false), DISK_REUSE);
    f.file.owner = NULL;
    f.file.blank = 1;
    assert_int_equal(preparation(&f, true), DISK_REUSE);
    f.file.capacity_bytes = 50 * MIB;
    assert_string_equal(check(&f), "DISK_EXISTS");
    f.how.accepted = inventory_bit(ITEM_DESTINATION_FILES);
    assert_int_equal(preparation(&f, true), DISK_REPLACE);
}

static void the_disk_of_another_vm_is_never_overwritten(void **state)
{
    struct fixture f, other;
    (void)state;
    init(&f);
    init(&other);
    f.how.accepted = inventory_bit(ITEM_DESTINATION_FILES);
    assert_string_equal(check_with(&f, &other.vm), ""); /* an old definition of the same VM */
    other.vm.uuid = (char *)"00000000-0000-4000-8000-000000000002";
    assert_string_equal(check_with(&f, &other.vm), "DISK_IN_USE");
    other.disk.path = (char *)"/images/overlay";
    other.base.path = (char *)PATH;
    other.disk.n_reads = 1;
    assert_string_equal(check_with(&f, &other.vm), "DISK_IN_USE");
}

static void a_disk_kept_for_a_site_is_replaced_only_by_a_return(void **state _unused_)
{
    struct fixture f;
    init(&f);
    f.to.n_disk_files = 1;
    f.file.owner = (char *)UUID;
    f.file.kept_for_site = 1;
    assert_string_equal(check(&f), "DISK_EXISTS");
    f.how.between_sites = true;
    assert_int_equal(preparation(&f, true), DISK_REPLACE);
    f.to.n_pool_directories = 0; /* the file could not be saved */
    assert_string_equal(check(&f), "DISK_NO_POOL");
    f.file.owner = NULL; /* the file was modified */
    assert_string_equal(check(&f), "DISK_EXISTS");
}

static void a_return_waits_until_the_kept_disk_is_saved(void **state _unused_)
{
    struct fixture f;
    struct err err = {0};
    init(&f);
    const struct disk_move move = {&f.vm, &f.how, "hv2", NULL};
    assert_false(disk_must_be_saved(&move, &f.file));
    f.file.kept_for_site = 1;
    assert_true(disk_must_be_saved(&move, &f.file));
    assert_ok(disk_check_saving(&move, &f.to, &err), &err);
    f.offer = (char *)"saving:" UUID;
    f.to.n_offers = 1;
    assert_err(disk_check_saving(&move, &f.to, &err), &err, ERR_UNAVAILABLE, "until hv2 has saved");
    assert_true(disk_is_copy(PATH, "web.qcow2"));
    assert_false(disk_is_copy(PATH, "/other/web.qcow2"));
    assert_false(disk_is_copy(PATH, "b.qcow2"));
}

static void a_volume_in_a_mapped_pool_must_be_copied(void **state _unused_)
{
    struct fixture f;
    char *needs[] = {(char *)"pool@vda:local", (char *)"pool@sda:iso"};
    init(&f);
    f.map = (struct site_map){.pools = "local=fast"};
    f.vm.needs = needs;
    f.vm.n_needs = ARRAY_SIZE(needs);
    assert_string_equal(check(&f), "");
    needs[1] = (char *)"pool@sda:local";
    assert_string_equal(check(&f), "DISK_UNSUPPORTED");
    needs[1] = (char *)"pool@+sda:local";
    assert_string_equal(check(&f), "DISK_UNSUPPORTED");
    f.map = (struct site_map){.pools = "local=local"};
    assert_string_equal(check(&f), "");
}

static void the_advice_names_the_command_that_accepts_losses(void **state _unused_)
{
    struct fixture f;
    struct err err = {0};
    init(&f);
    f.to.n_disk_files = 1;
    const struct disk_move move = {&f.vm, &f.how, "hv2", NULL};
    assert_err(disk_check_move(&move, &f.to, NULL, 0, &err), &err, ERR_INCOMPATIBLE,
               "skein migrate --accept-loss destination-files");
}

static void the_mapped_path_is_checked(void **state _unused_)
{
    struct fixture f;
    init(&f);
    f.map = (struct site_map){.directories = "/images=/fast"};
    assert_string_equal(check(&f), "DISK_NO_POOL");
    f.directory = (char *)"/fast";
    f.to.n_disk_files = 1;
    assert_string_equal(check(&f), ""); /* the file at the old path does not matter */
    f.file.path = (char *)"/fast/web.qcow2";
    assert_string_equal(check(&f), "DISK_EXISTS");
    f.to.n_disk_files = 0;
    f.base.path = f.file.path;
    f.disk.n_reads = 1;
    assert_string_equal(check(&f), "DISK_IN_USE"); /* by the VM's own backing file */
}

static void unknown_destinations_are_refused(void **state)
{
    struct fixture f;
    (void)state;
    init(&f);
    f.directory = (char *)"/image";
    assert_string_equal(check(&f), "DISK_NO_POOL");
    init(&f);
    f.disk.device = 1;
    assert_string_equal(check(&f), "DISK_EXISTS");
    init(&f);
    f.to.checks_disks = 0;
    assert_string_equal(check(&f), "DISK_EXISTS");
}

static void each_loss_must_be_accepted_by_name(void **state)
{
    struct fixture f;
    (void)state;
    init(&f);
    f.disk.snapshots = f.disk.bitmaps = 1;
    f.how.accepted = inventory_bit(ITEM_INTERNAL_SNAPSHOTS);
    assert_string_equal(check(&f), "DISK_LOSS");
    f.how.accepted |= inventory_bit(ITEM_BITMAPS);
    assert_string_equal(check(&f), "");
    f.disk.encrypted = 1;
    assert_string_equal(check(&f), "");
    f.disk.format = (char *)"raw";
    assert_string_equal(check(&f), "DISK_LOSS");
    f.how.accepted |= inventory_bit(ITEM_THIN_PROVISIONING);
    assert_string_equal(check(&f), "");
    f.disk.unsupported = (char *)"the element <slices> in <source>";
    f.how.accepted = UINT32_MAX;
    assert_string_equal(check(&f), "DISK_UNSUPPORTED");
    f.disk.shared = 1; /* so it is not copied */
    assert_string_equal(check(&f), "");
}

static void an_incremental_copy_needs_the_same_backing_file(void **state)
{
    static const char *const cases[][2] = {{"digest:/images/base aa", ""},
                                           {"digest:/images/base bb", "FILE_DIFFERS"},
                                           {"absent:/images/base", "FILE_DIFFERS"},
                                           {"digest:/images/base ?", "CHECKSUM_PENDING"}};
    struct fixture f;
    (void)state;
    init(&f);
    f.disk.n_reads = f.to.n_offers = 1;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        f.offer = (char *)cases[i][0];
        f.how.storage = MIGRATE_STORAGE_INCREMENTAL;
        assert_string_equal(check(&f), cases[i][1]);
        f.how.storage = MIGRATE_STORAGE_ALL;
        assert_string_equal(check(&f), "");
    }
}

static void a_volume_is_copied_only_in_full(void **state _unused_)
{
    struct fixture f;
    init(&f);
    f.disk.pool = (char *)"local";
    assert_string_equal(check(&f), "");
    f.how.storage = MIGRATE_STORAGE_INCREMENTAL;
    assert_string_equal(check(&f), "DISK_UNSUPPORTED");
}

static void space_is_what_the_copy_occupies(void **state)
{
    struct fixture f;
    (void)state;
    init(&f);
    assert_int_equal(disk_copy_mib(&f.disk, &f.how), 5);
    f.disk.n_reads = 1;
    f.disk.compressed_mib = 10;
    f.disk.backing_mib = 30;
    assert_int_equal(disk_copy_mib(&f.disk, &f.how), 45);
    f.disk.backing_zeros_mib = 40;
    assert_int_equal(disk_copy_mib(&f.disk, &f.how), 85);
    assert_string_equal(check(&f), "DISK_LOSS");
    f.disk.backing_mib = 300;
    assert_int_equal(disk_copy_mib(&f.disk, &f.how), 100);
    f.how.storage = MIGRATE_STORAGE_INCREMENTAL;
    assert_int_equal(disk_copy_mib(&f.disk, &f.how), 15);
}

static void a_private_secret_must_be_accepted_where_nothing_tests_it(void **state)
{
    struct fixture f;
    char *needs[] = {(char *)"secret@vda:key", (char *)"unverified@vda:key"};
    (void)state;
    init(&f);
    f.disk.encrypted = 1;
    f.vm.needs = needs;
    f.vm.n_needs = 1;
    assert_string_equal(check(&f), "");
    f.offer = (char *)"private:key"; /* on the destination only */
    f.to.n_offers = 1;
    assert_string_equal(check(&f), "SECRET");
    f.to.n_offers = 0;
    f.vm.n_needs = 2; /* on the source only */
    assert_string_equal(check(&f), "SECRET");
    f.how.accepted = inventory_bit(ITEM_SECRETS);
    assert_string_equal(check(&f), "");
    assert_false(inventory_lifts(f.how.accepted, FIT_SECRET));
    f.how = (struct migration_choice){.mode = MIGRATE_STORAGE, .disks = "vda", .pool = "fast"};
    assert_string_equal(check(&f), "");
    f.disk.shared = 1;
    f.how = (struct migration_choice){.storage = MIGRATE_STORAGE_ALL};
    assert_string_equal(check(&f), "");
    f.how = (struct migration_choice){.mode = MIGRATE_OFFLINE};
    assert_string_equal(check(&f), "SECRET");
}

static void a_pointless_or_incomplete_choice_of_disks_is_refused(void **state)
{
    struct fixture f, second;
    struct err err = {0};
    (void)state;
    init(&f);
    init(&second);
    second.disk.target = (char *)"vdb";
    Skein__DiskImage *disks[] = {&f.disk, &second.disk};
    f.vm.disks = disks;
    f.vm.n_disks = 2;
    const struct disk_move move = {&f.vm, &f.how, "hv2", NULL};
    assert_ok(disk_check_choice(&move, &f.to, &err), &err);
    f.how = (struct migration_choice){.storage = MIGRATE_STORAGE_ALL, .disks = "vdb"};
    assert_err(disk_check_choice(&move, &f.to, &err), &err, ERR_INCOMPATIBLE,
               "LOCAL_DISK: disk vda");
    f.disk.shared = 1;
    assert_ok(disk_check_choice(&move, &f.to, &err), &err);
    f.how = (struct migration_choice){.storage = MIGRATE_STORAGE_ALL, .disks = "vda,vdb"};
    assert_err(disk_check_choice(&move, &f.to, &err), &err, ERR_CONFLICT, "only local");
    f.how = (struct migration_choice){.mode = MIGRATE_STORAGE, .disks = "vda", .pool = "fast"};
    f.to.n_offers = 1;
    f.offer = (char *)"directory:fast /image";
    assert_ok(disk_check_choice(&move, &f.to, &err), &err);
    f.offer = (char *)"directory:fast /images";
    assert_err(disk_check_choice(&move, &f.to, &err), &err, ERR_CONFLICT, "already in pool fast");
}

static void a_disk_may_leave_an_even_fuller_pool(void **state _unused_)
{
    struct fixture f;
    Skein__Pool full = SKEIN__POOL__INIT, fast = SKEIN__POOL__INIT, *pools[] = {&full, &fast};
    init(&f);
    f.how = (struct migration_choice){.mode = MIGRATE_STORAGE, .disks = "vda", .pool = "fast"};
    f.offer = (char *)"directory:full /images";
    f.to.n_offers = 1;
    f.to.storage = pools;
    f.to.n_storage = 2;
    full.name = (char *)"full";
    fast.name = (char *)"fast";
    CODEC_SET(&fast, total_mib, 100);
    CODEC_SET(&fast, free_mib, 13); /* 8 MiB after the copy */
    CODEC_SET(&full, free_mib, 8);
    assert_string_equal(check(&f), "");
    full.free_mib = 9;
    assert_string_equal(check(&f), "STORAGE_SPACE");
}

static void pool_moves(void **state)
{
    struct fixture f;
    Skein__Pool pool = SKEIN__POOL__INIT, *pools = &pool;
    (void)state;
    init(&f);
    f.how = (struct migration_choice){.mode = MIGRATE_STORAGE, .disks = "vda", .pool = "fast"};
    pool.name = (char *)"fast";
    pool.has_free_mib = 1;
    pool.free_mib = 4;
    f.to.storage = &pools;
    f.to.n_storage = 1;
    assert_string_equal(check(&f), "STORAGE_SPACE");
    pool.free_mib = 5;
    assert_string_equal(check(&f), "");
    pool.total_mib = 20; /* 1 MiB must stay free */
    assert_string_equal(check(&f), "STORAGE_SPACE");
    pool.total_mib = 100; /* the disk can grow by 95 MiB, so 15 MiB must stay free */
    pool.free_mib = 19;
    assert_string_equal(check(&f), "STORAGE_SPACE");
    pool.free_mib = 20;
    assert_string_equal(check(&f), "");
    pool.free_mib = 5;
    pool.total_mib = 0;
    pool.no_holes = 1;
    assert_string_equal(check(&f), "");
    f.disk.format = (char *)"raw";
    assert_string_equal(check(&f), "DISK_LOSS");
    f.how.accepted = inventory_bit(ITEM_THIN_PROVISIONING);
    assert_string_equal(check(&f), "STORAGE_SPACE"); /* it now needs its whole capacity */
    pool.free_mib = 100;
    f.offer = (char *)"hung:fast";
    f.to.n_offers = 1;
    assert_string_equal(check(&f), "STORAGE_HUNG");
    f.offer = (char *)"fault:fast/its file system is not mounted at /fast; mount it";
    assert_string_equal(check(&f), "STORAGE");
    f.disk.checkpoints = 1;
    assert_string_equal(check(&f), "DISK_LOSS");
}

static void a_volume_follows_its_pool(void **state _unused_)
{
    struct fixture f;
    init(&f);
    f.disk.pool = (char *)"default";
    f.offer = (char *)"directory:default /data";
    f.directory = (char *)"/data";
    f.to.n_offers = f.to.n_disk_files = 1;
    assert_string_equal(check(&f), ""); /* libvirt will not open the file at the old path */
    f.file.path = (char *)"/data/web.qcow2";
    assert_string_equal(check(&f), "DISK_EXISTS");
}

static void new_qemu_keeps_holes_only_with_discard(void **state _unused_)
{
    struct fixture f;
    init(&f);
    f.disk.format = (char *)"raw";
    f.to.qemu = (char *)"9.0.2";
    assert_string_equal(check(&f), "");
    f.to.qemu = (char *)"10.0.2";
    assert_string_equal(check(&f), "DISK_LOSS");
    f.disk.discards = 1;
    assert_string_equal(check(&f), "");
    assert_int_equal(disk_copy_mib(&f.disk, &f.how), 5);
    f.disk.fills_holes = 1; /* the source's libvirt is too old */
    assert_string_equal(check(&f), "DISK_LOSS");
    f.how.accepted = inventory_bit(ITEM_THIN_PROVISIONING);
    assert_string_equal(check(&f), "");
    assert_int_equal(disk_copy_mib(&f.disk, &f.how), 100);
}

static void a_logical_volume_is_created_only_in_a_pool(void **state _unused_)
{
    struct fixture f;
    init(&f);
    f.disk.device = 1;
    f.disk.path = (char *)"/dev/mapper/vg-web";
    f.disk.logical_volume = f.file.path = (char *)"/dev/vg/web";
    assert_string_equal(check(&f), "DISK_NO_POOL");
    f.directory = (char *)"/dev/vg";
    assert_string_equal(check(&f), "");
    assert_int_equal(preparation(&f, true), DISK_CREATE);
    f.to.n_disk_files = 1;
    assert_string_equal(check(&f), "DISK_EXISTS");
    f.file.owner = (char *)UUID;
    assert_int_equal(preparation(&f, true), DISK_REPLACE);
    f.file.kept_for_site = 1;
    assert_string_equal(check(&f), "DISK_EXISTS");
    f.to.n_disk_files = 0;
    f.disk.logical_volume = NULL; /* any other device */
    assert_string_equal(check(&f), "DISK_EXISTS");
}

static void a_read_only_file_replaces_only_its_own_leftover(void **state _unused_)
{
    static const struct {
        const char *offer, *owner, *user, *code;
        enum disk_preparation preparation;
    } cases[] = {
        {"absent:/images/base", NULL, NULL, "", DISK_CREATE},
        {"absent:/images/base", NULL, "VM db", "DISK_IN_USE", DISK_REUSE},
        {"digest:/images/base aa", NULL, "VM db", "", DISK_REUSE},
        {"digest:/images/base bb", NULL, NULL, "FILE_DIFFERS", DISK_REUSE},
        {"digest:/images/base ?", NULL, NULL, "CHECKSUM_PENDING", DISK_REUSE},
        {"digest:/images/base bb", UUID, NULL, "", DISK_REPLACE},
        {"digest:/images/base bb", UUID, "VM db", "FILE_DIFFERS", DISK_REUSE},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct fixture f;
        struct err err = {0};
        enum disk_preparation result;
        char *offers[] = {(char *)MIGRATION_ACCEPTS_FILES, (char *)cases[i].offer};
        init(&f);
        f.to.offers = offers;
        f.to.n_offers = 2;
        f.file.owner = (char *)cases[i].owner;
        const struct disk_target target = {cases[i].offer[0] == 'a' ? NULL : &f.file, cases[i].user,
                                           true};
        disk_check_read_only_file_copy(&(struct disk_move){&f.vm, &f.how, "hv2", NULL}, &f.disk,
                                       &f.base, &target, &f.to, &result, &err);
        assert_string_equal(err.cause, cases[i].code);
        assert_int_equal(result, cases[i].preparation);
    }
}

static void a_verbatim_copy_loses_nothing_and_overwrites_nothing(void **state _unused_)
{
    struct fixture f;
    init(&f);
    f.how.mode = MIGRATE_OFFLINE;
    f.disk.snapshots = f.disk.bitmaps = 1;
    f.disk.compressed_mib = f.disk.backing_mib = 50;
    assert_string_equal(check(&f), "");
    assert_int_equal(disk_copy_mib(&f.disk, &f.how), 5);
    assert_int_equal(disk_growth_mib(&f.disk, &f.how), 95);
    f.to.n_disk_files = 1;
    f.file.blank = 1;
    f.how.accepted = inventory_bit(ITEM_DESTINATION_FILES);
    assert_string_equal(check(&f), "DISK_EXISTS");
    f.file.owner = (char *)UUID;
    assert_int_equal(preparation(&f, true), DISK_REPLACE);
    f.to.n_pool_directories = 0;
    assert_string_equal(check(&f), "DISK_NO_POOL");
}

static void a_verbatim_copy_needs_every_file(void **state _unused_)
{
    struct fixture f;
    init(&f);
    f.how.mode = MIGRATE_OFFLINE;
    f.disk.n_reads = 1;
    assert_string_equal(check(&f), "DISK_UNSUPPORTED"); /* the backing file has no size */
    f.base.size_bytes = 4096 * MIB;
    assert_true(disk_copy_includes_read_only_file(&f.disk, &f.base, &f.how));
    f.offer = (char *)"digest:/images/base bb";
    f.to.n_offers = 1;
    assert_string_equal(check(&f), "FILE_DIFFERS");
    f.offer = (char *)"digest:/images/base aa";
    assert_string_equal(check(&f), "");
    Skein__DiskImage memory = SKEIN__DISK_IMAGE__INIT, *files = &memory;
    memory.path = (char *)"/elsewhere/web.mem";
    f.vm.snapshot_files = &files;
    f.vm.n_snapshot_files = 1;
    assert_string_equal(check(&f), "DISK_NO_POOL");
}

static char *approve(const char *path, bool is_deleted)
{
    json_t *list = json_pack("[{s:s, s:b}]", "path", path, "deleted", is_deleted);
    char *files = approved_files_read(list);
    json_decref(list);
    return files;
}

static void the_plan_bounds_the_files(void **state _unused_)
{
    struct fixture f;
    struct err err;
    init(&f);
    const struct disk_move move = {&f.vm, &f.how, "hv2", NULL};
    _cleanup_(freep) char *deleted = approve(PATH, true);
    _cleanup_(freep) char *kept = approve(PATH, false);
    _cleanup_(freep) char *other = approve(PATH ".old", true);
    assert_ok(disk_check_approved(&move, deleted, &err), &err);
    assert_ok(disk_check_approved(&move, kept, &err), &err);
    assert_true(approved_files_may_delete(deleted, PATH));
    assert_false(approved_files_may_delete(kept, PATH));
    assert_int_equal(disk_check_approved(&move, other, &err), -ERR_CONFLICT);
    assert_int_equal(disk_check_approved(&move, NULL, &err), -ERR_CONFLICT);
    assert_non_null(strstr(err.msg, "does not list " PATH));
    f.vm.n_disks = 0;
    assert_int_equal(disk_check_approved(&move, deleted, &err), -ERR_CONFLICT);
    assert_non_null(strstr(err.msg, "no longer uses " PATH));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_volume_follows_its_pool),
        cmocka_unit_test(new_qemu_keeps_holes_only_with_discard),
        cmocka_unit_test(a_logical_volume_is_created_only_in_a_pool),
        cmocka_unit_test(a_read_only_file_replaces_only_its_own_leftover),
        cmocka_unit_test(only_blank_own_or_named_files_are_overwritten),
        cmocka_unit_test(the_disk_of_another_vm_is_never_overwritten),
        cmocka_unit_test(a_disk_kept_for_a_site_is_replaced_only_by_a_return),
        cmocka_unit_test(a_return_waits_until_the_kept_disk_is_saved),
        cmocka_unit_test(a_volume_in_a_mapped_pool_must_be_copied),
        cmocka_unit_test(the_advice_names_the_command_that_accepts_losses),
        cmocka_unit_test(the_mapped_path_is_checked),
        cmocka_unit_test(unknown_destinations_are_refused),
        cmocka_unit_test(each_loss_must_be_accepted_by_name),
        cmocka_unit_test(an_incremental_copy_needs_the_same_backing_file),
        cmocka_unit_test(a_volume_is_copied_only_in_full),
        cmocka_unit_test(space_is_what_the_copy_occupies),
        cmocka_unit_test(a_private_secret_must_be_accepted_where_nothing_tests_it),
        cmocka_unit_test(a_pointless_or_incomplete_choice_of_disks_is_refused),
        cmocka_unit_test(pool_moves),
        cmocka_unit_test(a_disk_may_leave_an_even_fuller_pool),
        cmocka_unit_test(a_verbatim_copy_loses_nothing_and_overwrites_nothing),
        cmocka_unit_test(a_verbatim_copy_needs_every_file),
        cmocka_unit_test(the_plan_bounds_the_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
