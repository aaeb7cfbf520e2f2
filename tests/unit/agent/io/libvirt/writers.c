/* Which disks are the same, as the start gate's hook compares a new VM with a running one. */
#include "tests/lib/test.h"

#include <stdio.h>
#include <unistd.h>

#include "agent/io/libvirt/storage/writers.h"
#include "tls/pki/file.h"

#define MOUNTS "/dev/sda / ext4 rw 0 0\nnas:/vms /srv/vms nfs4 rw 0 0\n"
#define DOMAIN "<domain><name>%s</name><uuid>%s</uuid><devices>%s</disk></devices></domain>"
#define PATH(path) "<disk type='file'><source file='" path "'/>"
#define VOLUME(pool, name) "<disk type='volume'><source pool='" pool "' volume='" name "'/>"
#define NETWORK(protocol, name, children)                                                          \
    "<disk type='network'><source protocol='" protocol "' name='" name "'>" children "</source>"
#define HOST(name, port) "<host name='" name "' port='" port "'/>"
#define SLICE(offset) "<slices><slice type='storage' offset='" offset "'/></slices>"

static char directory[] = "/tmp/skein-writers-XXXXXX";

static void put(const char *path, const char *text)
{
    struct err err;
    assert_ok(file_write(path, text, strlen(text), 0600, FILE_ANY_GROUP, &err), &err);
}

static bool collide_with(pid_t pid, const char *running, const char *starting)
{
    struct err err;
    _cleanup_(disk_keys_done) struct disk_keys keys = {0};
    _cleanup_(freep) char *status =
        xasprintf("<domstatus pid='%d'>" DOMAIN "</domstatus>", pid, "old", "1", running);
    _cleanup_(freep) char *xml = xasprintf(DOMAIN, "new", "2", starting);
    put("qemu/old.xml", status);
    int rc = writers_check_start_on(&(struct writers_host){MOUNTS, directory}, xml, &keys, &err);
    if (rc < 0)
        assert_err(rc, &err, ERR_EXISTS, "VM old writes to the same disk");
    return rc < 0;
}

static bool collide(const char *running, const char *starting)
{
    return collide_with(getpid(), running, starting);
}

static bool is_exclusive(const char *disk)
{
    return collide(disk, disk);
}

static void one_disk_has_several_names(void **state _unused_)
{
    assert_true(collide(PATH("/srv/vms/a"), PATH("/srv//vms/.//a")));
    assert_true(collide(PATH("/srv/vms/a"), VOLUME("vms", "a")));
    assert_true(collide(NETWORK("nbd", "a", "<host name='NAS'/>"),
                        NETWORK("nbd", "a", HOST("nas", "10809"))));
    assert_true(collide(NETWORK("rbd", "vms/a", HOST("m1", "6789") HOST("m2", "6789")),
                        NETWORK("rbd", "vms/a", HOST("m2", "3300"))));
    assert_true(collide(NETWORK("rbd", "vms/a", ""),
                        NETWORK("rbd", "vms/a", "<config file='/etc/ceph/ceph.conf'/>")));
    assert_true(
        collide(NETWORK("iscsi", "iqn.a/2", HOST("san", "3260")), VOLUME("san", "unit:0:0:2")));
}

static void similar_names_are_other_disks(void **state _unused_)
{
    assert_false(collide(PATH("/srv/vms/a"), PATH("/srv/vms/b/a")));
    assert_false(collide(VOLUME("san", "unit:0:0:1"), VOLUME("san", "unit:0:0:2")));
    assert_false(
        collide(NETWORK("nbd", "", HOST("nas", "1")), NETWORK("nbd", "", HOST("nas", "2"))));
    assert_false(collide(NETWORK("rbd", "vms/a", HOST("m1", "1")),
                         NETWORK("rbd", "vms/a", HOST("m2", "1"))));
    assert_false(
        collide(NETWORK("rbd", "vms/a", SLICE("0")), NETWORK("rbd", "vms/a", SLICE("512"))));
}

static void only_exclusive_shared_disks_count(void **state _unused_)
{
    assert_false(is_exclusive(PATH("/srv/vms/a") "<shareable/>"));
    assert_false(is_exclusive(PATH("/srv/vms/a") "<readonly/>"));
    assert_false(is_exclusive(PATH("/srv/vms/a") "<transient/>"));
    assert_false(is_exclusive(NETWORK("iscsi", "iqn.a/2", HOST("san", "3260") "<reservations/>")));
    assert_false(is_exclusive(PATH("/var/lib/libvirt/images/a")));
    assert_false(is_exclusive(NETWORK("nbd", "a", HOST("127.0.0.1", "1"))));
    assert_false(is_exclusive(NETWORK("nbd", "a", "<host transport='unix' socket='/run/a'/>")));
    assert_false(is_exclusive(VOLUME("inactive", "a")));
    assert_false(is_exclusive("<disk type='file' device='floppy'>"));
}

static void a_dead_process_is_no_writer(void **state _unused_)
{
    assert_false(collide_with(INT32_MAX, PATH("/srv/vms/a"), PATH("/srv/vms/a")));
}

static int set_up(void **state _unused_)
{
    struct err err;
    assert_non_null(mkdtemp(directory));
    assert_int_equal(chdir(directory), 0);
    assert_ok(file_make_directory("qemu", 0700, &err), &err);
    assert_ok(file_make_directory("storage", 0700, &err), &err);
    put("storage/vms.xml",
        "<poolstate><pool type='dir'><target><path>/srv/vms</path></target></pool></poolstate>");
    put("storage/san.xml", "<poolstate><pool type='iscsi'><source><host name='san'/><device "
                           "path='iqn.a'/></source></pool></poolstate>");
    return 0;
}

static int tear_down(void **state _unused_)
{
    const char *const paths[] = {"qemu/old.xml", "storage/vms.xml", "storage/san.xml",
                                 "qemu",         "storage",         directory};
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++)
        assert_int_equal(remove(paths[i]), 0);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_disk_has_several_names),
        cmocka_unit_test(similar_names_are_other_disks),
        cmocka_unit_test(only_exclusive_shared_disks_count),
        cmocka_unit_test(a_dead_process_is_no_writer),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
