/* Images that were deleted or replaced while QEMU has them open. */
#include "tests/lib/test.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/io/libvirt/storage/open_images.h"

struct fixture {
    char *directory, *disk, *base;
    int disk_fd, base_fd;
    struct image_holder holder;
};

static int create_file(const char *path)
{
    unlink(path);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    return fd;
}

static void set_lock(int fd, short type)
{
    struct flock as_qemu = {.l_type = type, .l_start = 100, .l_len = 2};
    assert_int_equal(fcntl(fd, F_OFD_SETLK, &as_qemu), 0);
}

static int set_up(void **state)
{
    struct fixture *f = *state = xcalloc(1, sizeof *f);
    /* Not in /tmp, where a missing file proves nothing. */
    f->directory = mkdtemp(xstrdup("/dev/shm/skein-images-XXXXXX"));
    assert_non_null(f->directory);
    f->disk = xasprintf("%s/disk", f->directory);
    f->base = xasprintf("%s/base", f->directory);
    f->disk_fd = create_file(f->disk);
    f->base_fd = create_file(f->base);
    set_lock(f->disk_fd, F_RDLCK);
    set_lock(f->base_fd, F_RDLCK);
    f->holder = (struct image_holder){"/dev/root / ext4 rw 0 0\n", 1, true};
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    close(f->disk_fd);
    close(f->base_fd);
    unlink(f->disk);
    unlink(f->base);
    int rc = rmdir(f->directory);
    free(f->disk);
    free(f->base);
    free(f->directory);
    free(f);
    return rc;
}

/* expected is a part of the blocker, or NULL if there must be none. */
static void expect(const struct fixture *f, const char *expected)
{
    struct err err;
    _cleanup_(domain_xml_done) struct domain_xml d = {0};
    _cleanup_(disk_chains_done) struct disk_chains chains = {0};
    _cleanup_(freep) char *xml = xasprintf(
        "<domain type='kvm' id='1'><name>web</name><uuid>11111111-2222-3333-4444-555555555555"
        "</uuid><memory>65536</memory><vcpu>1</vcpu><devices><disk type='file' device='disk'>"
        "<driver type='qcow2'/><source file='%s'/><backingStore type='file'><format type='raw'/>"
        "<source file='%s'/><backingStore/></backingStore><target dev='vda'/></disk>"
        "</devices></domain>",
        f->disk, f->base);
    assert_int_equal(domain_xml_parse(xml, &d, &err), 0);
    assert_int_equal(disk_chains_parse(xml, &chains, &err), 0);
    open_images_describe_holder(&f->holder, &chains, &d);
    const char *blocker = open_images_find_blocker(d.vm);
    if (expected == NULL)
        assert_null(blocker);
    else
        assert_non_null(blocker != NULL ? strstr(blocker, expected) : NULL);
}

static void a_replaced_disk_blocks_until_it_returns(void **state)
{
    struct fixture *f = *state;
    _cleanup_(freep) char *aside = xasprintf("%s.old", f->disk);
    assert_int_equal(rename(f->disk, aside), 0);
    expect(f, "BLOCKED: the file of disk vda was deleted or replaced");
    close(create_file(f->disk));
    expect(f, "the file of disk vda");
    f->holder.is_running = false;
    expect(f, "the file of disk vda");
    assert_int_equal(rename(aside, f->disk), 0);
    expect(f, NULL);
}

static void a_backing_file_may_be_deleted_but_not_replaced(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(unlink(f->base), 0);
    expect(f, NULL);
    close(create_file(f->base));
    expect(f, "a backing file of disk vda");
}

static void a_known_file_may_lose_its_lock(void **state)
{
    struct fixture *f = *state;
    expect(f, NULL);
    set_lock(f->disk_fd, F_UNLCK);
    expect(f, NULL);
    close(create_file(f->disk));
    expect(f, "the file of disk vda");
}

static void a_raw_image_needs_its_lock_only_while_the_vm_runs(void **state)
{
    struct fixture *f = *state;
    set_lock(f->base_fd, F_UNLCK);
    expect(f, "a backing file of disk vda");
    f->holder.is_running = false;
    expect(f, NULL);
}

#define WITH_FILES(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_FILES(a_replaced_disk_blocks_until_it_returns),
        WITH_FILES(a_backing_file_may_be_deleted_but_not_replaced),
        WITH_FILES(a_known_file_may_lose_its_lock),
        WITH_FILES(a_raw_image_needs_its_lock_only_while_the_vm_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
