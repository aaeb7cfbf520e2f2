/* Images that were deleted or replaced while QEMU has them open. The test process stands
 * in for QEMU. */
#include "tests/lib/test.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/io/host/qemu_process.h"
#include "agent/io/libvirt/storage/open_images.h"

struct fixture {
    char *directory, *disk, *base;
    int disk_fd, base_fd;
    pid_t pid;
};

static int create_file(const char *path)
{
    unlink(path);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    return fd;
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
    f->pid = getpid();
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

/* The VM has the disk vda on top of the base, and `more`. expected is a part of its only blocker,
 * or NULL if there must be none. */
static void expect_with(const struct fixture *f, const char *more, const char *expected)
{
    struct err err;
    _cleanup_(domain_xml_done) struct domain_xml d = {0};
    _cleanup_(disk_chains_done) struct disk_chains chains = {0};
    _cleanup_(freep) char *xml = xasprintf(
        "<domain type='kvm' id='1'><name>web</name><uuid>11111111-2222-3333-4444-555555555555"
        "</uuid><memory>65536</memory><vcpu>1</vcpu><devices><disk type='file' device='disk'>"
        "<driver type='qcow2'/><source file='%s'/><backingStore type='file'><format type='raw'/>"
        "<source file='%s'/><backingStore/></backingStore><target dev='vda'/></disk>%s"
        "</devices></domain>",
        f->disk, f->base, more);
    assert_int_equal(domain_xml_parse(xml, &d, &err), 0);
    assert_int_equal(disk_chains_parse(xml, &chains, &err), 0);
    bool is_verified =
        open_images_describe_process(f->pid, "/dev/root / ext4 rw 0 0\n", &chains, &d);
    assert_int_equal(is_verified,
                     expected == NULL || strstr(d.vm->blockers[0], "was reading") != NULL);
    assert_int_equal(d.vm->n_blockers, expected != NULL);
    assert_int_equal(open_images_have_blocker(d.vm), expected != NULL);
    if (expected != NULL)
        assert_non_null(strstr(d.vm->blockers[0], expected));
}

static void expect(const struct fixture *f, const char *expected)
{
    expect_with(f, "", expected);
}

static void an_open_file_needs_no_lock(void **state)
{
    expect(*state, NULL);
}

static void a_replaced_disk_blocks_until_it_returns(void **state)
{
    struct fixture *f = *state;
    _cleanup_(freep) char *aside = xasprintf("%s.old", f->disk);
    assert_int_equal(rename(f->disk, aside), 0);
    expect(f, "BLOCKED: the file of disk vda was deleted or replaced");
    close(create_file(f->disk));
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

static void each_layer_needs_its_own_descriptor(void **state)
{
    struct fixture *f = *state;
    _cleanup_(freep) char *medium = xasprintf(
        "<disk type='file' device='cdrom'><source file='%s'/><target dev='hdc'/><readonly/></disk>",
        f->base);
    expect_with(f, medium, "BLOCKED: the file of disk hdc was replaced");
    int second = open(f->base, O_RDONLY | O_CLOEXEC);
    expect_with(f, medium, NULL);
    close(second);
}

static void an_unknown_identity_is_no_match(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(unlink(f->base), 0);
    assert_int_equal(symlink(f->base, f->base), 0);
    expect(f, "OPEN_IMAGES: Skein cannot verify that disk vda");
    f->pid = -1;
    expect(f, "QEMU's descriptors are unreadable");
}

static void the_pid_file_has_an_escaped_name(void **state _unused_)
{
    _cleanup_(freep) char *path = qemu_process_get_pid_file("R&D's <vm>");
    assert_string_equal(path, "/run/libvirt/qemu/R&amp;D&apos;s &lt;vm&gt;.pid");
}

#define WITH_FILES(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_FILES(a_replaced_disk_blocks_until_it_returns),
        WITH_FILES(a_backing_file_may_be_deleted_but_not_replaced),
        cmocka_unit_test(the_pid_file_has_an_escaped_name),
        WITH_FILES(an_open_file_needs_no_lock),
        WITH_FILES(each_layer_needs_its_own_descriptor),
        WITH_FILES(an_unknown_identity_is_no_match),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
