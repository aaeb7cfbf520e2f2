/* A copy matches its original, or the plan says what changes. */
#include "tests/lib/test.h"

#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/host/storage/file_attributes.h"
#include "agent/io/libvirt/storage/likeness.h"
#include "planner/core/constraints/file_changes.h"
#include "proto/base/fd.h"

#define NOBODY_HAS_IT "no-such-name"

static const struct account qemu = {107, 108};

static void names_are_mapped_without_widening_access(void **state _unused_)
{
    Skein__FileAttributes a = SKEIN__FILE_ATTRIBUTES__INIT;
    a.owner = (char *)"+1234";
    a.group = (char *)ATTRIBUTES_QEMU;
    a.mode = 04660;
    struct file_permissions p = file_attributes_map(&a, qemu);
    assert_int_equal(p.owner.user, 1234);
    assert_int_equal(p.owner.group, 108);
    assert_int_equal(p.mode, 0660);

    a.owner = a.group = (char *)NOBODY_HAS_IT;
    CODEC_SET(&a, group_permissions, 4); /* the 6 in the mode is only the ACL's mask */
    p = file_attributes_map(&a, qemu);
    assert_int_equal(p.owner.user, 107);
    assert_int_equal(p.owner.group, 0);
    assert_int_equal(p.mode, 0640);
}

static void an_acl_is_copied_and_an_inherited_one_is_removed(void **state _unused_)
{
    char path[] = "/dev/shm/skein-acl-XXXXXX";
    struct err err;
    if (!file_attributes_can_set_acl("/dev/shm"))
        skip();
    _cleanup_(closep) int fd = mkstemp(path);
    Skein__AclEntry known = SKEIN__ACL_ENTRY__INIT, unknown = SKEIN__ACL_ENTRY__INIT;
    known.name = (char *)ATTRIBUTES_QEMU;
    known.permissions = 6;
    unknown.name = (char *)NOBODY_HAS_IT;
    Skein__FileAttributes a = SKEIN__FILE_ATTRIBUTES__INIT;
    a.mode = 0660;
    CODEC_SET(&a, group_permissions, 0);
    a.acl = (Skein__AclEntry *[]){&unknown, &known};
    a.n_acl = 2;
    assert_ok(file_attributes_set_acl(path, &a, qemu, &err), &err);
    Skein__FileAttributes *read = file_attributes_read(path, qemu);
    assert_int_equal(read->mode, 0660);
    assert_true(read->has_group_permissions && read->group_permissions == 0);
    assert_int_equal(read->n_acl, 1);
    assert_string_equal(read->acl[0]->name, ATTRIBUTES_QEMU);
    assert_int_equal(read->acl[0]->permissions, 6);
    skein__file_attributes__free_unpacked(read, NULL);

    a.n_acl = 0;
    a.has_group_permissions = false;
    assert_ok(file_attributes_set_acl(path, &a, qemu, &err), &err);
    read = file_attributes_read(path, qemu);
    assert_false(read->has_group_permissions);
    skein__file_attributes__free_unpacked(read, NULL);
    unlink(path);
}

static void a_plan_names_each_change(void **state _unused_)
{
    static const struct {
        const char *kind, *offer, *text;
    } cases[] = {{"group", "group:backup", NULL},
                 {"user", "user:backup", "b has no local user backup"},
                 {"acl", "acl:/srv", NULL},
                 {"acl", "acl:/home/vms", "cannot set ACLs in /home/vms on b"},
                 {"owner", "owner:dynamic_ownership=0", "libvirt on b changes the owner"},
                 {"user", "user:from-ldap", NULL},
                 {"change", "change:unreadable-owner", "on a lacks CAP_SYS_ADMIN"},
                 {"change", "change:remembered-owner", "b does not give disk vda back"},
                 {"change", "change:symbolic-link", "the link and its target stay"},
                 {"change", "change:overlay", "disk vda is an overlay"},
                 {"secret", "secret:1", NULL}};

    const char *offers[] = {"users:root backups", "groups:root backup", "no-acl:/home/vms",
                            "lacks:dynamic_ownership=0"};
    const struct model_host host = {.name = "b",
                                    .offers = {.items = offers, .n = ARRAY_SIZE(offers)}};
    const char *own[] = {"users:root backup", "groups:root backup"};
    const struct model_host from = {.name = "a", .offers = {.items = own, .n = ARRAY_SIZE(own)}};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct model_need need = {
            .kind = cases[i].kind, .of = "vda", .offer = cases[i].offer};
        _cleanup_(freep) char *text =
            file_changes_describe(&need, &from, &host, MIGRATE_STORAGE_ALL);
        assert_null(file_changes_describe(&need, &from, &host, MIGRATE_STORAGE_NONE));
        assert_int_equal(text != NULL, cases[i].text != NULL);
        if (text != NULL)
            assert_non_null(strstr(text, cases[i].text));
    }
    const struct model_need overlay = {.kind = "change", .of = "vda", .offer = "change:overlay"};
    assert_null(file_changes_describe(&overlay, &from, &host, MIGRATE_STORAGE_INCREMENTAL));
}

static void a_loss_of_access_is_refused_unless_it_is_accepted(void **state _unused_)
{
    struct model_need need = {.kind = "change", .of = "nvram", .offer = "change:nvram-access"};
    struct model_vm vm = {.name = "web", .needs = &need, .n_needs = 1};
    const struct model_host from = {.name = "a", .state = HOST_UP}, to = {.name = "b"};
    const struct fit_crossing crossing = {.vm = &vm, .from = &from, .to = &to};
    assert_int_equal(file_changes_check(&crossing, NULL), FIT_FILE_ATTRIBUTES);
    fit_accept_losses(&vm, inventory_bit(ITEM_FILE_ATTRIBUTES));
    assert_int_equal(file_changes_check(&crossing, NULL), FIT_OK);
}

static void the_destination_refuses_a_name_that_it_cannot_find(void **state _unused_)
{
    const Skein__HostCapability here = SKEIN__HOST_CAPABILITY__INIT;
    struct err err;
    Skein__FileAttributes a = SKEIN__FILE_ATTRIBUTES__INIT;
    a.owner = a.group = (char *)"root";
    assert_ok(likeness_check("/tmp/disk", &a, &here, &err), &err);
    a.group = (char *)NOBODY_HAS_IT;
    assert_int_equal(likeness_check("/tmp/disk", &a, &here, &err), -ERR_INCOMPATIBLE);
    assert_non_null(strstr(err.msg, "--accept-loss file-attributes"));
}

/* Returns the attributes of a private disk that belongs to this process's user. */
static Skein__FileAttributes *describe_private_disk(const char *path)
{
    Skein__FileAttributes *a = file_attributes_read(path, (struct account){-1U, -1U});
    a->mode = 0600;
    return a;
}

static mode_t read_mode(const char *path)
{
    struct stat st;
    assert_int_equal(stat(path, &st), 0);
    return st.st_mode & ACCESSPERMS;
}

static void a_prepared_image_is_changed_only_in_a_pool(void **state _unused_)
{
    const Skein__HostCapability here = SKEIN__HOST_CAPABILITY__INIT;
    char path[] = "/dev/shm/skein-blank-XXXXXX";
    struct err err;
    _cleanup_(closep) int fd = mkstemp(path);
    _cleanup_(freep) char *link = xasprintf("%s.link", path);
    Skein__FileAttributes *a = describe_private_disk(path);
    assert_int_equal(fchmod(fd, 0644), 0);
    assert_int_equal(symlink(path, link), 0);
    assert_err(likeness_adopt(path, false, a, &here, false, &err), &err, ERR_INCOMPATIBLE,
               "the mode 600 and no ACL");
    assert_err(likeness_adopt(link, true, a, &here, false, &err), &err, ERR_INCOMPATIBLE,
               "has other permissions");
    assert_ok(likeness_adopt(path, false, a, &here, true, &err), &err);
    assert_int_equal(read_mode(path), 0644);

    assert_ok(likeness_adopt(path, true, a, &here, false, &err), &err);
    assert_int_equal(read_mode(path), 0600);
    assert_ok(likeness_adopt(path, false, a, &here, false, &err), &err);
    replace_copy(&a->owner, "+54321");
    assert_err(likeness_adopt(path, false, a, &here, false, &err), &err, ERR_INCOMPATIBLE,
               "the owner 54321:");
    skein__file_attributes__free_unpacked(a, NULL);
    unlink(link);
    unlink(path);
}

static void a_prepared_image_gets_the_acl_of_the_disk(void **state _unused_)
{
    const Skein__HostCapability here = SKEIN__HOST_CAPABILITY__INIT;
    char path[] = "/dev/shm/skein-blank-XXXXXX";
    struct err err;
    if (!file_attributes_can_set_acl("/dev/shm"))
        skip();
    _cleanup_(closep) int fd = mkstemp(path);
    Skein__FileAttributes *plain = describe_private_disk(path), with_acl = *plain;
    Skein__AclEntry reader = SKEIN__ACL_ENTRY__INIT;
    reader.name = xasprintf("+%u", geteuid());
    reader.permissions = 4;
    with_acl.mode = 0640;
    CODEC_SET(&with_acl, group_permissions, 0);
    with_acl.acl = (Skein__AclEntry *[]){&reader};
    with_acl.n_acl = 1;
    const Skein__FileAttributes *const disks[] = {&with_acl, plain};
    for (size_t i = 0; i < ARRAY_SIZE(disks); i++) {
        assert_err(likeness_adopt(path, false, disks[i], &here, false, &err), &err,
                   ERR_INCOMPATIBLE, "has other permissions");
        assert_ok(likeness_adopt(path, true, disks[i], &here, false, &err), &err);
        assert_ok(likeness_adopt(path, false, disks[i], &here, false, &err), &err);
        Skein__FileAttributes *read = file_attributes_read(path, qemu);
        assert_int_equal(read->n_acl, disks[i]->n_acl);
        assert_int_equal(read->mode, disks[i]->mode);
        skein__file_attributes__free_unpacked(read, NULL);
    }
    free(reader.name);
    skein__file_attributes__free_unpacked(plain, NULL);
    unlink(path);
}

static void a_pool_move_never_fills_an_existing_file(void **state _unused_)
{
    const Skein__HostCapability here = SKEIN__HOST_CAPABILITY__INIT;
    const Skein__DiskImage disk = SKEIN__DISK_IMAGE__INIT;
    char path[] = "/dev/shm/skein-empty-XXXXXX";
    struct err err;
    _cleanup_(closep) int fd = mkstemp(path);
    assert_int_equal(fchmod(fd, 0666), 0);
    assert_err(likeness_create_empty(NULL, NULL, path, &disk, &here, true, &err), &err,
               ERR_CONFLICT, "already exists");
    unlink(path);
    assert_ok(likeness_create_empty(NULL, NULL, path, &disk, &here, true, &err), &err);
}

static void holes_are_allocated_without_changing_the_data(void **state _unused_)
{
    char path[] = "/dev/shm/skein-holes-XXXXXX", text[4];
    struct err err;
    struct stat st;
    _cleanup_(closep) int fd = mkstemp(path);
    assert_int_equal(pwrite(fd, "data", 4, 1 << 19), 4);
    assert_ok(file_attributes_allocate(path, 1 << 20, &err), &err);
    unlink(path);
    assert_int_equal(fstat(fd, &st), 0);
    assert_true(st.st_blocks * 512 >= 1 << 20);
    assert_int_equal(st.st_size, (1 << 19) + 4);
    assert_int_equal(pread(fd, text, 4, 1 << 19), 4);
    assert_memory_equal(text, "data", 4);
}

static void a_copy_is_created_with_nocow_like_its_original(void **state _unused_)
{
    const Skein__HostCapability here = SKEIN__HOST_CAPABILITY__INIT;
    Skein__FileAttributes a = SKEIN__FILE_ATTRIBUTES__INIT;
    _cleanup_(freep) char *plain = likeness_permissions_xml(&a, &here);
    assert_null(strstr(plain, "<nocow/>"));
    CODEC_SET(&a, no_cow, true);
    _cleanup_(freep) char *in_place = likeness_permissions_xml(&a, &here);
    assert_non_null(strstr(in_place, "<nocow/>"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_are_mapped_without_widening_access),
        cmocka_unit_test(an_acl_is_copied_and_an_inherited_one_is_removed),
        cmocka_unit_test(a_copy_is_created_with_nocow_like_its_original),
        cmocka_unit_test(a_plan_names_each_change),
        cmocka_unit_test(a_loss_of_access_is_refused_unless_it_is_accepted),
        cmocka_unit_test(the_destination_refuses_a_name_that_it_cannot_find),
        cmocka_unit_test(a_prepared_image_is_changed_only_in_a_pool),
        cmocka_unit_test(a_prepared_image_gets_the_acl_of_the_disk),
        cmocka_unit_test(a_pool_move_never_fills_an_existing_file),
        cmocka_unit_test(holes_are_allocated_without_changing_the_data),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
