/* Which device stands behind a name, in trees that look like the kernel's. */
#include "tests/lib/test.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/io/config/libvirt_conf.h"
#include "agent/io/host/storage/device.h"
#include "proto/base/util.h"

#define NAA "naa.600a098038303053453f463045727a76"
#define VG "abcdefghijklmnopqrstuvwxyz012345"
#define LV "ABCDEFGHIJKLMNOPQRSTUVWXYZ012345"

/* disk NAME WHERE WWID; over NAME UUID CALLED SLAVE...: block/NAME is a link, as the kernel's. */
static const char shell[] =
    "set -e; mkdir -p block\n"
    "disk() { d=devices/$2/block/$1; mkdir -p $d/device $d/holders; echo 2048 >$d/size\n"
    "  [ -z \"$3\" ] || echo \"$3\" >$d/device/wwid; ln -s ../$d block/$1; }\n"
    "over() { n=$1; d=devices/virtual/block/$n; mkdir -p $d/dm $d/slaves $d/holders\n"
    "  echo 1024 >$d/size; echo $2 >$d/dm/uuid; echo $3 >$d/dm/name; ln -s ../$d block/$n; shift "
    "3\n"
    "  for s; do ln -s ../../../../../block/$s $d/slaves/$s; [ ! -d block/$s ] || touch "
    "block/$s/holders/$n; done; }\n";

struct tree {
    char path[64];
};

static void tree_make(struct tree *t, const char *what)
{
    snprintf(t->path, sizeof t->path, "/tmp/skein-sysfs-XXXXXX");
    assert_non_null(mkdtemp(t->path));
    _cleanup_(freep) char *make = xasprintf("cd %s && %s%s", t->path, shell, what);
    assert_int_equal(system(make), 0);
}

static void tree_drop(struct tree *t)
{
    _cleanup_(freep) char *drop = xasprintf("rm -r %s", t->path);
    assert_int_equal(system(drop), 0);
}

static struct device identify(const struct tree *t, const char *name)
{
    struct device d;
    device_identify(t->path, name, &d);
    return d;
}

static void disks_are_told_apart(void **state)
{
    (void)state;

    static const struct {
        const char *where, *wwid;
        bool shared, named;
    } cases[] = {
        {"platform/host3/session1/target3:0:0/3:0:0:1", NAA, true, true},
        {"pci0000:00/host7/rport-7:0-0/target7:0:0/7:0:0:1", "eui.0025385b71b00001", true, true},
        {"pci0000:00/ata1/host0/target0:0:0/0:0:0:0", "naa.5000c500a1b2c3d4", false, true},
        {"platform/host3/session1/a", "naa.3333333000002710", true, false}, /* given locally */
        {"platform/host3/session1/b", "naa.60000000000000000e00000000010001", true, false},
        {"platform/host3/session1/c", "naa.6000000000000000", true, false},
        {"platform/host3/session1/d", "t10.IET     00010001", true, false},
        {"platform/host3/session1/e", "", true, false},
        {"pci0000:00/virtio1", "", false, false},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct tree t;
        _cleanup_(freep) char *make =
            xasprintf("disk sda '%s' '%s'", cases[i].where, cases[i].wwid);
        tree_make(&t, make);
        struct device d = identify(&t, "sda");
        assert_int_equal(d.shared, cases[i].shared);
        assert_string_equal(d.id, cases[i].named ? cases[i].wwid : "");
        assert_int_equal(d.why[0] == '\0', cases[i].named);
        assert_int_equal(d.sectors, 2048);
        assert_true(d.scsi);
        tree_drop(&t);
    }
}

static void nvme_by_its_transport(void **state)
{
    (void)state;
    struct tree t;
    tree_make(&t,
              "disk nvme0n1 virtual/a ''; echo uuid.7c1d >block/nvme0n1/wwid\n"
              "mkdir block/nvme0n1/device/nvme0; echo tcp >block/nvme0n1/device/nvme0/transport\n"
              "disk nvme1n1 pci/b ''; echo eui.0025 >block/nvme1n1/wwid\n"
              "echo pcie >block/nvme1n1/device/transport\n"
              "disk nvme2n1 virtual/c ''; echo nvme.1d0f-766f-416d-00000001 >block/nvme2n1/wwid\n"
              "echo rdma >block/nvme2n1/device/transport");
    assert_string_equal(identify(&t, "nvme0n1").id, "uuid.7c1d");
    assert_true(identify(&t, "nvme0n1").shared);
    assert_false(identify(&t, "nvme0n1").scsi);
    assert_string_equal(identify(&t, "nvme1n1").id, "eui.0025");
    assert_false(identify(&t, "nvme1n1").shared);
    assert_string_equal(identify(&t, "nvme2n1").id, "");
    assert_true(identify(&t, "nvme2n1").shared);
    tree_drop(&t);
}

#define CEPH "0d3e7a52-1f6b-4c58-9a41-77c0e2b9d615"
#define RBD                                                                                        \
    "rbd() { disk rbd$1 rbd/$1 ''; d=bus/rbd/devices/$1; mkdir -p $d\n"                            \
    "  echo " CEPH " >$d/cluster_fsid; echo $2 >$d/pool_id; echo $3 >$d/image_id\n"                \
    "  echo $4 >$d/current_snap; }\n"

static void rbd_images_by_their_ids(void **state)
{
    (void)state;
    struct tree t;
    tree_make(&t, RBD "rbd 0 2 5e3f6b8b4567 -; rbd 11 3 5e3f6b8b4567 -; rbd 2 2 '' -\n"
                      "rbd 3 2 5e3f6b8b4567 monday; over dm-0 LVM-" VG LV " vg-web rbd11");
    assert_string_equal(identify(&t, "rbd0").id, "rbd." CEPH ".2.5e3f6b8b4567");
    assert_string_equal(identify(&t, "rbd11").id, "rbd." CEPH ".3.5e3f6b8b4567");
    assert_string_equal(identify(&t, "rbd2").id, ""); /* format 1 */
    assert_string_equal(identify(&t, "rbd3").id, "");
    assert_false(identify(&t, "rbd0").scsi);
    assert_true(identify(&t, "rbd0").shared && identify(&t, "rbd2").shared);
    assert_true(identify(&t, "dm-0").shared && identify(&t, "dm-0").id[0] != '\0');
    tree_drop(&t);
}

/* They would be copied onto themselves. */
static void replicas_are_no_local_disks(void **state)
{
    (void)state;
    static const char *const names[] = {"drbd0", "drbd1000", "nbd3", "etherd!e0.1", "dm-0"};
    struct tree t;
    tree_make(&t, "disk sda ata/x naa.5000c500a1b2c3d4; over drbd0 '' '' sda\n"
                  "disk drbd1000 virtual ''; disk nbd3 virtual ''; disk 'etherd!e0.1' virtual ''\n"
                  "over dm-0 LVM-" VG LV " vg-web drbd0");
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        struct device d = identify(&t, names[i]);
        assert_true(d.shared);
        assert_string_equal(d.id, "");
        assert_true(d.why[0] != '\0');
    }
    assert_non_null(strstr(identify(&t, "drbd0").why, "DRBD"));
    tree_drop(&t);
}

/* By whatever name and path: a host with one path sees the same device as one with two. */
static void maps_are_what_their_paths_are(void **state)
{
    (void)state;
    struct tree t;
    tree_make(&t, "disk sda a/end_device-0/x " NAA "; disk sdb a/end_device-1/x " NAA "\n"
                  "disk sdc a/y naa.600a098000000001\n"
                  "over dm-0 mpath-data data sda sdb; over dm-1 mpath-odd odd sda sdc\n"
                  "over dm-2 mpath-none none; over dm-3 part1-mpath-data data1 dm-0\n"
                  "over dm-4 CRYPT-LUKS2-x crypt dm-0; over dm-5 CRYPT-LUKS2-y crypt sdc");
    assert_false(identify(&t, "sda").shared); /* SAS alone does not tell */
    struct device d = identify(&t, "dm-0");
    assert_true(d.shared);
    assert_string_equal(d.id, NAA);
    assert_int_equal(d.sectors, 1024);
    assert_non_null(strstr(identify(&t, "dm-1").why, "different devices"));
    assert_non_null(strstr(identify(&t, "dm-2").why, "no working path"));

    static const char *const unnamed[] = {"dm-1", "dm-2", "dm-3", "dm-4"};
    for (size_t i = 0; i < ARRAY_SIZE(unnamed); i++) {
        d = identify(&t, unnamed[i]);
        assert_true(d.shared); /* never copied onto itself */
        assert_string_equal(d.id, "");
        assert_true(d.why[0] != '\0');
    }
    assert_false(identify(&t, "dm-5").shared);
    assert_false(identify(&t, "dm-9").shared);
    tree_drop(&t);
}

#define SAN "disk sda host3/session1/x " NAA "; disk sdb host3/session1/y naa.600a098000000001\n"

static void volumes_are_their_disks_too(void **state)
{
    (void)state;
    struct tree t, other;
    tree_make(&t, SAN "over dm-0 LVM-" VG LV " vg-web sda sdb; over dm-1 LVM-" VG VG " vg-db sda\n"
                      "over dm-2 LVM-" VG LV "-tpool vg-pool sda; over dm-3 LVM-" LV VG
                      " vg-thin dm-2\n"
                      "disk sdd ata/x naa.5000c500a1b2c3d4; over dm-4 LVM-" LV LV " own-vm sdd\n"
                      "disk vda virtio1 ''; over dm-5 LVM-" LV LV " own-vm2 vda");
    struct device web = identify(&t, "dm-0"), db = identify(&t, "dm-1");
    assert_true(web.shared && web.volume && db.shared);
    assert_int_equal(strncmp(web.id, "vg-web:", 7), 0);
    assert_int_equal(strlen(web.id), 7 + 16);
    assert_string_not_equal(web.id + 7, db.id + 6);
    assert_true(identify(&t, "dm-3").shared); /* thin */
    assert_non_null(strstr(identify(&t, "dm-3").why, "one host at a time"));
    assert_string_equal(identify(&t, "dm-3").id, "");
    assert_string_equal(identify(&t, "dm-2").id, "");
    assert_false(identify(&t, "dm-4").shared);
    assert_false(identify(&t, "dm-5").shared);

    /* Elsewhere the disks are found in another order, and by several paths. */
    tree_make(&other, "disk sda host3/session1/x naa.600a098000000001; disk sdb a/x " NAA "\n"
                      "disk sdc a/y " NAA "; over dm-7 mpath-a a sdb sdc\n"
                      "over dm-0 LVM-" VG LV " vg-web sda dm-7");
    assert_string_equal(identify(&other, "dm-0").id, web.id);
    tree_drop(&other);

    /* A copy that the array made has all of LVM's names. */
    tree_make(&other, "disk sda host3/session1/x naa.600a098000000002\n"
                      "over dm-0 LVM-" VG LV " vg-web sda");
    assert_true(identify(&other, "dm-0").id[0] != '\0');
    assert_string_not_equal(identify(&other, "dm-0").id, web.id);
    tree_drop(&other);
    tree_drop(&t);
}

/* Volume groups often lie on a partition: the kernel's or kpartx's. */
static void partitions_hold_volumes(void **state)
{
    (void)state;
    struct tree t, other;
    tree_make(&t, "disk sda host3/session1/x " NAA
                  "; p=block/sda/sda1; mkdir $p; echo 1 >$p/partition\n"
                  "echo 1000 >$p/size; over dm-0 LVM-" VG LV " vg-web sda1");
    assert_string_equal(identify(&t, "sda1").id, "");
    assert_true(identify(&t, "sda1").shared);
    assert_int_equal(identify(&t, "sda1").sectors, 1000);
    struct device web = identify(&t, "dm-0");
    assert_true(web.shared && web.id[0] != '\0');
    tree_make(&other,
              "disk sda a/x " NAA "; over dm-1 mpath-a a sda; over dm-2 part1-mpath-a a1 dm-1\n"
              "over dm-3 LVM-" VG LV " vg-web dm-2");
    assert_string_equal(identify(&other, "dm-3").id, web.id);
    tree_drop(&other);
    tree_drop(&t);
}

static void what_a_host_tells_of(void **state)
{
    (void)state;
    struct tree t;
    size_t n;
    tree_make(&t, SAN "disk sdc ata/x naa.5000c500a1b2c3d4; disk sdd a/x naa.6222; disk sde a/y "
                      "naa.6222\nover dm-0 mpath-m m sdd sde; over dm-1 LVM-" VG LV " vg-web sdb\n"
                      "disk sdf host4/session2/x " NAA "; disk sdg host4/session2/y t10.x");
    char **ids = device_list(t.path, &n);
    assert_int_equal(n, 3); /* sda and sdf are one */
    assert_string_equal(ids[0], NAA);
    assert_string_equal(ids[1], "naa.6222");
    assert_int_equal(strncmp(ids[2], "vg-web:", 7), 0);
    for (size_t i = 0; i < n; i++)
        free(ids[i]);
    free(ids);
    uint64_t names = device_names(t.path);
    assert_int_equal(device_names(t.path), names);
    _cleanup_(freep) char *more = xasprintf("mkdir %s/block/sdz", t.path);
    assert_int_equal(system(more), 0);
    assert_int_not_equal(device_names(t.path), names);
    tree_drop(&t);
    ids = device_list("/nonexistent", &n);
    assert_int_equal(n, 0);
    free(ids);
}

static void only_a_plain_local_volume_can_be_created_again(void **state _unused_)
{
    struct tree t;
    tree_make(&t,
              "disk vda virtio ''; disk sdb platform/host3/session1/a " NAA "\n"
              "over dm-0 LVM-" VG LV " my--vg-web--1 vda; over dm-1 LVM-" VG LV " san-web sdb\n"
              "over dm-2 LVM-" VG LV "-real vg-db-real vda; over dm-3 LVM-" VG LV " vg-db dm-2\n"
              "for d in block/dm-*; do echo '  1 2 3 4 5 6 77 8' >$d/stat; done");
    struct device d = identify(&t, "dm-0");
    assert_string_equal(d.volume_path, "/dev/my-vg/web-1");
    assert_string_equal(d.volume_uuid, LV);
    assert_int_equal(d.written, 77);
    assert_string_equal(identify(&t, "dm-1").volume_path, ""); /* shared */
    assert_string_equal(identify(&t, "dm-3").volume_path, ""); /* it has a snapshot */
    tree_drop(&t);
}

static void paths_that_are_no_devices(void **state)
{
    (void)state;
    struct device d;
    assert_false(device_find("/sys", "/dev/null", &d));
    assert_false(device_find("/sys", "/etc/passwd", &d));
    assert_false(device_find("/sys", "/nonexistent", &d));
}

/* virtlockd's own locks on /dev do not leave the host. */
static void locks_that_other_hosts_see(void **state)
{
    static const char mounts[] = "/dev/sda1 / ext4 rw 0 0\nfiler:/locks /x nfs4 rw 0 0\n";
    (void)state;

    static const struct {
        const char *qemu, *lockd, *sanlock;
        bool disk, volume, other;
    } cases[] = {
        {"", "scsi_lockspace_dir = \"/x\"", "", false, false, false},
        {"lock_manager = \"lockd\"", "", "", false, false, false},
        {"lock_manager = \"lockd\"", "scsi_lockspace_dir = \"/x\"", "", true, false, false},
        {"lock_manager = \"lockd\"", "lvm_lockspace_dir = \"/x\"", "", false, true, false},
        {"lock_manager = \"lockd\"", "file_lockspace_dir = \"/x\"", "", true, true, true},
        {"lock_manager = \"lockd\"", "file_lockspace_dir = \"/local\"", "", false, false, false},
        {"lock_manager = \"lockd\"", "file_lockspace_dir = \"/x\"\nscsi_lockspace_dir = \"/local\"",
         "", false, true, true},
        {"lock_manager = \"lockd\"", "file_lockspace_dir = \"/x\"\nauto_disk_leases = 0", "", false,
         false, false},
        {"lock_manager = \"sanlock\"", "", "", true, true, true},
        {"lock_manager = \"sanlock\"", "", "require_lease_for_disks = 0", false, false, false},
        {"lock_manager = \"sanlock\"", "", "auto_disk_leases = 1\nrequire_lease_for_disks = 0",
         true, true, true},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct tree t;
        _cleanup_(freep) char *make =
            xasprintf("echo '%s' >qemu.conf; echo '%s' >qemu-lockd.conf; echo '%s' "
                      ">qemu-sanlock.conf",
                      cases[i].qemu, cases[i].lockd, cases[i].sanlock);
        tree_make(&t, make);
        assert_int_equal(libvirt_locks_devices(t.path, mounts, &(struct device){.scsi = true}),
                         cases[i].disk);
        assert_int_equal(libvirt_locks_devices(t.path, mounts, &(struct device){.volume = true}),
                         cases[i].volume);
        assert_int_equal(libvirt_locks_devices(t.path, mounts, &(struct device){0}),
                         cases[i].other);
        tree_drop(&t);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(disks_are_told_apart),
        cmocka_unit_test(nvme_by_its_transport),
        cmocka_unit_test(rbd_images_by_their_ids),
        cmocka_unit_test(replicas_are_no_local_disks),
        cmocka_unit_test(maps_are_what_their_paths_are),
        cmocka_unit_test(volumes_are_their_disks_too),
        cmocka_unit_test(partitions_hold_volumes),
        cmocka_unit_test(what_a_host_tells_of),
        cmocka_unit_test(only_a_plain_local_volume_can_be_created_again),
        cmocka_unit_test(paths_that_are_no_devices),
        cmocka_unit_test(locks_that_other_hosts_see),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
