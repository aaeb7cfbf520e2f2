/* What a host finds on its own disks and in its own tables: files, links, devices, Pacemaker's VMs.
 */
#include "tests/lib/test.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/core/base/hv_needs.h"
#include "agent/io/host/probe.h"
#include "agent/io/host/storage/files.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/vm/tpm.h"

/* ---- a host's files, as they are on its disk ---- */

#define MOUNTS "/dev/root / ext4 rw 0 0\nfiler:/vms /nowhere/nfs nfs4 rw 0 0\n"

static int folder_up(void **state)
{
    *state = mkdtemp(xstrdup("/tmp/skein-files-XXXXXX"));
    _cleanup_(freep) char *make = xasprintf(
        "cd %s && mkdir a && ln -s /nowhere/nfs/one a/store && ln -s ../a/./store a/again && "
        "ln -s loop loop && echo x >a/seed.img && echo x >a/disk.raw && echo x >a/CD.ISO",
        (char *)*state);
    return system(make);
}

static int folder_down(void **state)
{
    _cleanup_(freep) char *remove = xasprintf("rm -r %s", (char *)*state);
    free(*state);
    return system(remove);
}

static void links_lead_to_shared_storage(void **state)
{
    _cleanup_(freep) char *path = xasprintf("%s/a/again/0/disk.0", (char *)*state),
                          *loop = xasprintf("%s/loop/x", (char *)*state),
                          *real = probe_follow(MOUNTS, path), *same = probe_follow(MOUNTS, loop);
    assert_string_equal(real, "/nowhere/nfs/one/0/disk.0");
    assert_string_equal(same, loop);
    char name[64];
    bool shared;
    struct host_pool around = {.xml = {(char *)"default", (char *)"dir", *state, (char *)""}};
    const struct host_pools pools = {.items = &around, .n = 1, .mounts = (char *)MOUNTS};
    const struct domain_disk disk = {.kind = DISK_FILE, .path = path, .real = real};
    host_disk_place(&pools, &disk, name, sizeof name, &shared);
    assert_true(shared);
    assert_string_equal(name, "/nowhere/nfs");
}

static void ways_to_shared_storage_are_listed(void **state)
{
    _cleanup_(freep) char *a = xasprintf("%s/a", (char *)*state), *store = xasprintf("%s/store", a),
                          *again = xasprintf("%s/again", a),
                          *automatic = xasprintf(MOUNTS "map %s autofs rw 0 0\n", a);
    const char *const folders[] = {*state, a, "/nowhere/nfs", "/nowhere/else"};
    size_t n;
    char **links = files_links_in(MOUNTS, folders, ARRAY_SIZE(folders), &n);
    assert_int_equal(n, 3);
    assert_true(texts_contain_n(links, n, store) && texts_contain_n(links, n, again) &&
                texts_contain_n(links, n, "/nowhere/nfs"));
    while (n > 0)
        free(links[--n]);
    free(links);
    links = files_links_in(automatic, folders, 1, &n); /* a look inside would mount it */
    assert_int_equal(n, 1);
    assert_string_equal(links[0], a);
    free(links[0]);
    free(links);
}

static void a_vm_that_is_shut_off_keeps_what_its_tpm_holds(void **state)
{
    static const char *const places[] = {"a", "never-ran", "a/store/tpm"};
    const struct host_pools pools = {.mounts = (char *)MOUNTS};
    for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
        struct err err = {0};
        struct domain_xml d;
        _cleanup_(freep) char *text =
            xasprintf("<domain><name>a</name><uuid>0f3c2b1a-1111-4222-8333-444455557777</uuid>"
                      "<memory>524288</memory><vcpu>1</vcpu><devices><tpm><backend type='emulator'>"
                      "<source type='dir' path='%s/%s'/></backend></tpm></devices></domain>",
                      (char *)*state, places[i]);
        assert_ok(domain_xml_parse(text, &d, &err), &err);
        tpm_describe(&pools, 9000000, &d);
        assert_int_equal(d.vm->n_blockers, i == 0);
        assert_true(i > 0 || strncmp(d.vm->blockers[0], "TPM: ", 5) == 0);
        domain_xml_done(&d);
    }
}

static void shared_tpm_state_needs_libvirt_and_swtpm_to_know_it(void **state _unused_)
{
    static const struct {
        const char *type, *id, *blocker;
    } cases[] = {{"nfs4", "", NULL},
                 {"nfs4", " id='1'", "its swtpm process cannot hand that state over"},
                 {"lustre", "", "libvirt would delete its TPM state"},
                 {"lustre", " id='1'", "libvirt would delete its TPM state"}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err = {0};
        _cleanup_(domain_xml_done) struct domain_xml d = {0};
        _cleanup_(freep) char *mounts =
            xasprintf("filer:/tpm /var/lib/libvirt/swtpm %s rw 0 0\n", cases[i].type);
        _cleanup_(freep) char *text = xasprintf(
            "<domain%s><name>has-no-status-file</name><uuid>0f3c2b1a-1111-4222-8333-444455557777</"
            "uuid>"
            "<memory>524288</memory><vcpu>1</vcpu><devices><tpm><backend type='emulator'/></tpm>"
            "</devices></domain>",
            cases[i].id);
        assert_ok(domain_xml_parse(text, &d, &err), &err);
        tpm_describe(&(struct host_pools){.mounts = mounts}, 11003000, &d);
        assert_int_equal(d.vm->n_blockers, cases[i].blocker != NULL);
        if (cases[i].blocker != NULL)
            assert_non_null(strstr(d.vm->blockers[0], cases[i].blocker));
    }
}

static void file_systems_that_libvirt_does_not_know(void **state)
{
    static const struct {
        const char *type;
        unsigned long libvirt;
        size_t blockers;
    } cases[] = {{"nfs4", 9000000, 0},
                 {"lustre", 11003000, 1},
                 {"beegfs", 9000000, 1},
                 {"beegfs", 11003000, 0}};

    static const char text[] =
        "<domain id='1'><name>a</name><uuid>0f3c2b1a-1111-4222-8333-444455557777</uuid>"
        "<memory>524288</memory><vcpu>1</vcpu><devices><disk type='file'><source file='/vms/a'/>"
        "<target dev='vda'/></disk></devices></domain>";
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err = {0};
        struct domain_xml d;
        _cleanup_(freep) char *mounts = xasprintf(MOUNTS "x /vms %s rw 0 0\n", cases[i].type);
        assert_ok(domain_xml_parse(text, &d, &err), &err);
        d.disks[0].real = xstrdup(d.disks[0].path);
        libvirt_describe_mounts(&(struct host_pools){.mounts = mounts}, cases[i].libvirt, &d);
        assert_int_equal(d.vm->n_blockers, cases[i].blockers);
        domain_xml_done(&d);
    }
}

static void files_that_no_vm_writes_to_are_listed(void **state)
{
    char *folder = *state;
    _cleanup_(freep) char *disk = xasprintf("%s/a/disk.raw", folder);
    _cleanup_(buf_done) struct buf ours = {0};
    struct flock as_qemu = {.l_type = F_RDLCK, .l_start = 100, .l_len = 2};
    int fd = open(disk, O_RDONLY);
    assert_int_equal(fcntl(fd, F_OFD_SETLK, &as_qemu), 0);
    size_t n;
    _cleanup_(freep) char **files = files_list("x / nfs rw 0 0\n", &folder, 1, &n);
    assert_int_equal(n, 0);
    free(files);
    files = files_list(MOUNTS "x /var/lib nfs rw 0 0\n", &folder, 1, &n);
    for (size_t i = 0; i < n; i++) {
        if (strncmp(files[i], folder, strlen(folder)) == 0)
            buf_adds(&ours, files[i] + strlen(folder));
        free(files[i]);
    }
    close(fd);
    assert_string_equal(ours.data, "/a/CD.ISO 2/a/seed.img 2");
}

/* ---- Pacemaker ---- */

static void resources_are_found(void **state)
{
    (void)state;
    struct pacemaker p = {0};
    pacemaker_parse("<cib><configuration><resources><group id='g'>"
                    "<primitive id='r' class='ocf' provider='heartbeat' type='VirtualDomain'>"
                    "<instance_attributes><nvpair name='config' value='/nowhere/web1.xml'/>"
                    "</instance_attributes></primitive></group><primitive id='ip' type='IPaddr2'/>"
                    "</resources></configuration></cib>",
                    &p);
    assert_int_equal(p.n, 1);
    assert_string_equal(p.vms[0], "web1");
    pacemaker_done(&p);
}

/* ---- paths to a device ---- */

static void multipath_is_counted(void **state)
{
    (void)state;
    char sysfs[] = "/tmp/skein-sysfs-XXXXXX";
    struct probe_multipath m;
    assert_non_null(mkdtemp(sysfs));
    _cleanup_(freep) char *make = xasprintf(
        "cd %s && mkdir -p block/dm-7/dm block/dm-7/slaves/sda/device block/dm-7/slaves/sdb/device "
        "block/dm-8/dm && echo mpath-3600 >block/dm-7/dm/uuid && echo LVM-x >block/dm-8/dm/uuid && "
        "echo running >block/dm-7/slaves/sda/device/state && "
        "echo offline >block/dm-7/slaves/sdb/device/state",
        sysfs);
    assert_int_equal(system(make), 0);
    assert_true(probe_multipath(sysfs, "/nowhere/dm-7", &m));
    assert_int_equal(m.all, 2);
    assert_int_equal(m.up, 1);
    assert_false(probe_multipath(sysfs, "/nowhere/dm-8", &m));
    assert_false(probe_multipath(sysfs, "/nowhere/sda", &m));
    assert_false(probe_multipath(sysfs, "/nowhere/dm-9", &m));
    _cleanup_(freep) char *drop = xasprintf("rm -r %s", sysfs);
    assert_int_equal(system(drop), 0);
}

/* ---- block devices ---- */

static void devices_must_be_the_same(void **state)
{
    (void)state;

    static const struct {
        bool shared, found;
        const char *id;
        uint64_t sectors;
        const char *refusal; /* NULL: none */
    } cases[] = {
        {true, true, "naa.6a", 8, NULL},
        {true, false, "", 0,
         "DEVICE_ABSENT: disk vda: the destination has no block device /dev/mapper/a"},
        {true, true, "naa.6b", 8,
         "DEVICE_DIFFERS: disk vda: /dev/mapper/a is naa.6b on the destination"},
        {true, true, "", 8,
         "DEVICE_DIFFERS: disk vda: /dev/mapper/a cannot be identified on the destination: "
         "nameless"},
        {true, true, "naa.6a", 16, "DEVICE_SIZE"},
        {false, true, "naa.6a", 8, "DEVICE_SAME"}, /* copied onto itself */
        {false, true, "naa.6b", 8, NULL},
        {false, false, "", 0, NULL},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err = {0};
        struct device here = {.sectors = cases[i].sectors, .why = "nameless"};
        Skein__BlockDisk disk = SKEIN__BLOCK_DISK__INIT;
        disk.target = (char *)"vda";
        disk.path = (char *)"/dev/mapper/a";
        disk.device = (char *)"naa.6a";
        disk.sectors = 8;
        disk.shared = cases[i].shared;
        snprintf(here.id, sizeof here.id, "%s", cases[i].id);
        int rc = host_check_device(&disk, cases[i].found ? &here : NULL, &err);
        if (cases[i].refusal == NULL)
            assert_ok(rc, &err);
        else
            assert_err(rc, &err, ERR_INCOMPATIBLE, cases[i].refusal);
    }
    struct err err = {0};
    struct device here = {.sectors = 8};
    Skein__BlockDisk nothing = SKEIN__BLOCK_DISK__INIT; /* two without a name are not the same */
    nothing.has_shared = nothing.shared = 1;
    assert_err(host_check_device(&nothing, &here, &err), &err, ERR_INCOMPATIBLE, "DEVICE_DIFFERS");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(links_lead_to_shared_storage, folder_up, folder_down),
        cmocka_unit_test_setup_teardown(ways_to_shared_storage_are_listed, folder_up, folder_down),
        cmocka_unit_test_setup_teardown(a_vm_that_is_shut_off_keeps_what_its_tpm_holds, folder_up,
                                        folder_down),
        cmocka_unit_test_setup_teardown(files_that_no_vm_writes_to_are_listed, folder_up,
                                        folder_down),
        cmocka_unit_test(shared_tpm_state_needs_libvirt_and_swtpm_to_know_it),
        cmocka_unit_test(file_systems_that_libvirt_does_not_know),
        cmocka_unit_test(resources_are_found),
        cmocka_unit_test(multipath_is_counted),
        cmocka_unit_test(devices_must_be_the_same),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
