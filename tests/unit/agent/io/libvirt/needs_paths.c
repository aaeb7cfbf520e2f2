/* What QEMU opens when it starts: the other host has to have it, too. */
#include <unistd.h>

#include "agent/io/host/storage/digest.h"
#include "agent/io/libvirt/vm/boot_files.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "tests/unit/agent/io/libvirt/needs_fixture.h"

static void what_qemu_is_started_with_must_be_there(void **state)
{
    (void)state;
    static const char *const handed_over[] = {
        "<commandline><arg value='-fw_cfg'/><arg value='name=opt/a,file=/images/a'/></commandline>",
        "<sysinfo type='fwcfg'><entry name='opt/a' file='/images/a'/></sysinfo>"};
    static const char clock[] = "<clock><timer name='tsc' frequency='2600000000'/></clock>";
    for (size_t i = 0; i < ARRAY_SIZE(handed_over); i++) {
        assert_string_equal(between(handed_over[i], "", "file:/images/a 9", "file:"), "FILE");
        assert_string_equal(between(handed_over[i], "", "file:/images/a 9", "file:/images/a 9"),
                            "");
    }
    assert_string_equal(between(clock, "", "clock:2600000000", "clock:2100000000"), "NEED");
    assert_string_equal(between(clock, "", "clock:2600000000", "clock:2599998000"), "");
    assert_string_equal(between(clock, "", "clock:2600000000", "file:"), ""); /* it scales */
}

/* Returns the first refusal by a host whose file at this path has the given checksum. */
static const char *judge_kernel(const char *path, const char *digest)
{
    static struct verdict v;
    struct err err = {0};
    struct domain_xml d;
    struct vm_needs n;
    Skein__HostCapability *from = good_host(), *to = good_host();
    _cleanup_(freep) char *offer = xasprintf("digest:%s %s", path, digest);
    _cleanup_(freep) char *top =
        xasprintf("<commandline><arg value='-kernel'/><arg value='%s'/></commandline>", path);
    _cleanup_(freep) char *text = definition(top, "");
    give(&to->offers, &to->n_offers, offer);
    assert_ok(domain_xml_parse(text, &d, &err), &err);
    assert_ok(needs_xml_parse(text, &n, &err), &err);
    needs_tell(&n, from, name_file, NULL, d.vm);
    boot_files_require_checksums(d.vm);
    v = (struct verdict){0};
    const struct judge_pair pair = {.vm = d.vm, .from = from, .to = to, .to_name = "hv2"};
    assert_ok(judge_pair(&pair, found, &v, &err), &err);
    needs_done(&n);
    domain_xml_done(&d);
    drop(from);
    drop(to);
    return v.code;
}

static void boot_files_must_have_the_same_contents(void **state)
{
    (void)state;
    char path[] = "/dev/shm/skein-kernel-XXXXXX", digest[DIGEST_SIZE];
    _cleanup_(closep) int fd = mkstemp(path);
    assert_int_equal(write(fd, "version 1", 9), 9);
    assert_true(digest_file(path, digest));
    assert_string_equal(judge_kernel(path, digest), "");
    digest[0] = digest[0] == '0' ? '1' : '0';
    assert_string_equal(judge_kernel(path, digest), "FILE_DIFFERS");
    assert_string_equal(judge_kernel("/usr/lib/os-release", digest), ""); /* of a package */
    unlink(path);
}

/* Each is refused by a host that says it lacks the path, and by no other; NULL: none is needed. */
static void places_must_be_there(void **state)
{
    (void)state;

    static const struct {
        const char *path, *top, *devices;
    } cases[] = {
        {"/logs/a", "", "<serial type='file'><source path='/logs/a/out'/></serial>"},
        {"/logs/a", "",
         "<serial type='pty'><source path='/dev/pts/3'/><log file='/logs/a/out'/></serial>"},
        {"/run/a", "", "<channel type='unix'><source mode='bind' path='/run/a/agent'/></channel>"},
        {"/run/a/b", "", "<channel type='unix'><source mode='connect' path='/run/a/b'/></channel>"},
        {"/dev/hwrng", "", "<rng><backend model='random'>/dev/hwrng</backend></rng>"},
        {"/run/ovs/a", "",
         "<interface type='vhostuser'><source mode='client' path='/run/ovs/a'/></interface>"},
        {"/run/ovs", "",
         "<interface type='vhostuser'><source mode='server' path='/run/ovs/a'/></interface>"},
        {"/etc/up", "", "<interface type='ethernet'><script path='/etc/up'/></interface>"},
        {"/sys/class/net/tap7", "",
         "<interface type='ethernet'><target dev='tap7' managed='no'/></interface>"},
        {"/pmem/a", "", "<memory model='nvdimm'><source><path>/pmem/a</path></source></memory>"},
        {"/run/a", "",
         "<graphics type='vnc'><listen type='socket' socket='/run/a/vnc'/></graphics>"},
        {"/etc/ceph/b.conf", "",
         "<disk type='network'><source><config file='/etc/ceph/b.conf'/></source></disk>"},
        {"/roms/bios", "<commandline><arg value='-bios'/><arg value='/roms/bios'/></commandline>",
         ""},
        {"/run/a",
         "<commandline><arg value='-qmp'/><arg value='unix:/run/a/qmp,server'/></commandline>", ""},
        {NULL, "<commandline><arg value='-pidfile'/><arg value='/run/a.pid'/></commandline>", ""},
        {NULL, "", "<serial type='pty'><source path='/dev/pts/3'/></serial>"},
        {NULL, "", "<rng><backend model='random'>/dev/urandom</backend></rng>"},
        {NULL, "",
         "<channel type='unix'><source mode='bind' "
         "path='/lib/target/domain-3-vm1/agent'/></channel>"},
        {NULL, "",
         "<channel type='unix'><source mode='connect' path='/run/a/b'><reconnect "
         "enabled='yes'/></source></channel>"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err = {0};
        struct vm_needs n;
        _cleanup_(freep) char *text = definition(cases[i].top, cases[i].devices);
        assert_ok(needs_xml_parse(text, &n, &err), &err);
        assert_int_equal(n.n_files, 1 + (cases[i].path != NULL)); /* with its emulator */
        needs_done(&n);
        if (cases[i].path == NULL)
            continue;
        _cleanup_(freep) char *absent = xasprintf("absent:%s", cases[i].path);
        assert_string_equal(between(cases[i].top, cases[i].devices, "file:", absent), "FILE");
        assert_string_equal(between(cases[i].top, cases[i].devices, "file:", "absent:/other"), "");
    }
}

/* The path matters once a user has accepted the loss of the port. */
static void a_port_of_the_host_blocks_and_must_be_there(void **state _unused_)
{
    static const char port[] = "<serial type='dev'><source path='/dev/ttyUSB0'/></serial>";
    struct err err = {0};
    struct vm_needs n;
    _cleanup_(freep) char *text = definition("", port);
    assert_ok(needs_xml_parse(text, &n, &err), &err);
    assert_non_null(FIND_BY_TEXT(n.files, n.n_files, path, "/dev/ttyUSB0"));
    needs_done(&n);
    assert_string_equal(between("", port, "file:", "absent:/other"), "HOST_DEVICES");
}

static void a_volume_that_is_only_read_is_a_medium(void **state)
{
    (void)state;
    struct err err = {0};
    struct domain_xml d;
    static const char disk[] = "<disk type='volume'><source pool='fast' volume='seed.img'/>"
                               "<target dev='vdb'/><readonly/></disk>";
    _cleanup_(freep) char *text = definition("", disk);
    assert_ok(domain_xml_parse(text, &d, &err), &err);
    assert_true(d.disks[d.n_disks - 1].medium);
    domain_xml_done(&d);
    assert_string_equal(between("", disk, "file:", "file:"), "FILE");
}

static void pipes_must_be_there(void **state)
{
    (void)state;
    static const char port[] = "<serial type='pipe'><source path='/run/a'/></serial>";
    assert_string_equal(between("", port, "file:", "absent:/run/a"), "FILE");
    assert_string_equal(between("", port, "file:", "absent:/run/a.in"), "FILE");
    assert_string_equal(between("", port, "file:", "absent:/other"), "");
}

/* virt-install makes a pool over the folder of a medium, on that host only. */
static void files_of_a_pool_are_asked_for(void **state)
{
    (void)state;
    static const char *const folders[] = {"/srv/iso", "/data/iso"};
    Skein__HostCapability *home = good_host();
    give(&home->offers, &home->n_offers, "file:/data/iso/a.iso 9");
    for (size_t i = 0; i < ARRAY_SIZE(folders); i++) {
        struct err err = {0};
        struct domain_xml d;
        struct vm_needs n;
        _cleanup_(freep) char *sought = xasprintf("sought@sda:%s/a.iso", folders[i]);
        _cleanup_(freep) char *drive =
            xasprintf("<disk type='file' device='cdrom'><source file='%s/a.iso'/>"
                      "<target dev='sda'/><readonly/></disk>",
                      folders[i]);
        _cleanup_(freep) char *text = definition("", drive);
        assert_ok(domain_xml_parse(text, &d, &err), &err);
        assert_ok(needs_xml_parse(text, &n, &err), &err);
        needs_tell(&n, home, name_file, NULL, d.vm);
        assert_int_equal(texts_contain_n(d.vm->needs, d.vm->n_needs, sought), i == 1);
        needs_done(&n);
        domain_xml_done(&d);
    }
    drop(home);
}

static void variables_need_a_template_or_their_file(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"<loader>/fw/CODE.fd</loader><nvram>/fw/a/VARS.fd</nvram>", "/fw/a/VARS.fd"},
        {"<loader>/fw/CODE.fd</loader><nvram template='/fw/V.fd'>/fw/a/VARS.fd</nvram>", "/fw/a"},
        {"<loader>/usr/share/OVMF/CODE.fd</loader><nvram><source file='/fw/a/V'/></nvram>",
         "/fw/a"}};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err = {0};
        struct vm_needs n;
        _cleanup_(freep) char *text = xasprintf("<domain><os>%s</os></domain>", cases[i][0]);
        assert_ok(needs_xml_parse(text, &n, &err), &err);
        assert_string_equal(n.files[1].kind, NEED_PLACE);
        assert_string_equal(n.files[1].path, cases[i][1]);
        needs_done(&n);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_qemu_is_started_with_must_be_there),
        cmocka_unit_test(boot_files_must_have_the_same_contents),
        cmocka_unit_test(places_must_be_there),
        cmocka_unit_test(a_port_of_the_host_blocks_and_must_be_there),
        cmocka_unit_test(a_volume_that_is_only_read_is_a_medium),
        cmocka_unit_test(pipes_must_be_there),
        cmocka_unit_test(files_of_a_pool_are_asked_for),
        cmocka_unit_test(variables_need_a_template_or_their_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
