/* Definitions as people have them, judged between two hosts: what moves, and what is said of the
 * rest. */
#include "tests/unit/agent/io/libvirt/needs_fixture.h"
#include "tls/pki/file.h"

#define DRIVE(source) "<disk type='file' device='cdrom'>" source "<target dev='sda'/></disk>"
#define DISK(format, rest)                                                                         \
    "<disk type='file' device='disk'><driver type='" format "' cache='none'/>"                     \
    "<source file='/srv/shared/a'/><target dev='vda' bus='virtio'/>" rest "</disk>"
#define PCI "<source><address type='pci' domain='0' bus='5' slot='0' function='1'/></source>"

#define SPARE "<interface type='hostdev'>" PCI "<teaming type='transient'/></interface>"
#define SEED                                                                                       \
    "<disk type='file'><source file='/images/seed.img'/><target dev='vdb'/><readonly/></disk>"

#define REENLIGHTENED "<features><hyperv><reenlightenment state='on'/></hyperv></features>"

/* Between equal hosts. */
static const struct {
    const char *code, *top, *devices; /* code "": it moves */
} definitions[] = {
    /* host-model, once it runs: no host has that model "usable" as a whole */
    {"",
     "<cpu mode='custom' check='full'><model>EPYC-Rome</model><vendor>AMD</vendor>"
     "<feature policy='disable' name='svm'/><feature policy='require' name='hypervisor'/></cpu>",
     ""},
    {"", "<cpu mode='host-passthrough' migratable='on'/>", ""},
    {"", "<cpu mode='maximum'/>", ""},
    {"BLOCKED", "<cpu mode='host-passthrough' migratable='off'/>", ""},
    {"BLOCKED",
     "<cpu mode='custom'><model>qemu64</model><feature policy='require' name='invtsc'/></cpu>", ""},
    {"",
     "<cpu mode='custom'><model>EPYC-Rome</model><feature policy='require' name='invtsc'/></cpu>"
     "<clock offset='utc'><timer name='tsc' frequency='3000000000'/></clock>",
     ""},
    {"", "<cputune><vcpupin vcpu='0' cpuset='0-3,^2'/></cputune>", ""},
    {"", "<cputune><vcpupin vcpu='0' cpuset='0-63'/></cputune>", ""}, /* it runs on fewer */
    {"DEVICE", "<features><hyperv mode='passthrough'/></features>", ""},
    {"BLOCKED", REENLIGHTENED "<cpu mode='host-passthrough'/>", ""},
    {"BLOCKED", REENLIGHTENED "<cpu><model>qemu64</model><feature name='svm'/></cpu>", ""},
    {"", REENLIGHTENED "<cpu><model>qemu64</model></cpu>", ""}, /* no Hyper-V can run in it */
    {"", REENLIGHTENED "<cpu mode='host-passthrough'><feature policy='disable' name='vmx'/></cpu>",
     ""},
    {"",
     REENLIGHTENED
     "<cpu mode='host-passthrough'/><clock><timer name='tsc' frequency='3000000000'/></clock>",
     ""},
    {"", "<seclabel type='dynamic' model='apparmor'/><seclabel type='dynamic' model='dac'/>", ""},
    {"DEVICE", "<launchSecurity type='sev'/>", ""},
    {"MANAGED",
     "<metadata><n:instance xmlns:n='http://openstack.org/xmlns/libvirt/nova/1.1'/></metadata>",
     ""},
    {"MANAGED", "<metadata><o:vm xmlns:o='http://ovirt.org/vm/1.0'/></metadata>", ""},
    {"MANAGED", "<metadata><kubevirt xmlns='http://kubevirt.io'/></metadata>", ""},
    {"", "<metadata><x:a xmlns:x='http://libosinfo.org/xmlns/libvirt/domain/1.0'/></metadata>", ""},
    /* networks */
    {"", "", "<interface type='direct'><source dev='card0' mode='bridge'/></interface>"},
    {"", "", "<interface type='user'/>"},
    {"", "", "<interface type='bridge'><source network='ovs' bridge='only-here'/></interface>"},
    {"", "", "<interface type='direct'><source network='ovs' dev='only-here'/></interface>"},
    {"", "", "<interface type='bridge'><source bridge='br-vm'/><mtu size='9000'/></interface>"},
    {"", "", "<interface type='network'><source network='ovs' portgroup='blue'/></interface>"},
    {"DEVICE", "", "<interface type='hostdev'>" PCI "</interface>"},
    {"", "", SPARE},
    {"DEVICE", "", "<interface type='user'><model type='usb-net'/></interface>"},
    /* disks and drives */
    {"", "", DISK("qcow2", "")},
    {"DEVICE", "", DISK("vmdk", "")},
    {"DEVICE", "", DISK("qcow2", "<backingStore type='file'><format type='vdi'/></backingStore>")},
    {"FILE", "",
     DISK("qcow2", "<backingStore type='file'><format type='qcow2'/><source file='/local/base'/>"
                   "</backingStore>")},
    {"", "",
     DISK("qcow2", "<backingStore type='file'><format type='qcow2'/>"
                   "<source file='/srv/shared/base'/></backingStore>")},
    {"MEDIUM", "",
     "<disk type='block' device='cdrom'><source dev='/dev/sr0'/><target dev='sda'/></disk>"},
    {"CACHE_MODE", "",
     "<disk type='file' device='disk'><driver cache='unsafe'/><source file='/srv/shared/a'/>"
     "<target dev='vda'/></disk>"},
    {"", "", DRIVE("")},
    {"", "", DRIVE("<source file='/srv/iso/a.iso'/>")},
    {"", "", DRIVE("<source file='/srv/shared/b.iso'/>")},
    {"MEDIUM", "", DRIVE("<source file='/home/me/b.iso'/>")},
    {"", "", DRIVE("<source file='/home/me/b.iso' startupPolicy='optional'/>")},
    /* screens, sound and the like */
    {"", "", "<graphics type='vnc' listen='0.0.0.0'/>"},
    {"", "", "<graphics type='spice'><listen type='address' address='127.0.0.1'/></graphics>"},
    {"", "", "<video><model type='virtio'><acceleration accel3d='no'/></model></video>"},
    {"DEVICE", "", "<video><model type='virtio'><acceleration accel3d='yes'/></model></video>"},
    {"DEVICE", "", "<channel type='qemu-vdagent'><target type='virtio'/></channel>"},
    {"", "", "<channel type='spicevmc'><target type='virtio'/></channel>"},
    {"", "", "<sound model='ich9'/>"},
    {"DEVICE", "", "<sound model='usb'/>"},
    {"DEVICE", "", "<filesystem type='mount'><driver type='virtiofs'/></filesystem>"},
    {"DEVICE", "", "<shmem name='a'><model type='ivshmem-plain'/></shmem>"},
    {"", "", "<shmem name='a' role='master'><model type='ivshmem-plain'/></shmem>"},
    {"DEVICE", "", "<hostdev mode='subsystem' type='usb'><source/></hostdev>"},
    {"HOST_DEVICES", "", "<hostdev type='usb'><source startupPolicy='optional'/></hostdev>"},
    {"HOST_DEVICES", "", "<hostdev type='usb'><source startupPolicy='requisite'/></hostdev>"},
    {"", "", "<hostdev type='usb'><source startupPolicy='optional' missing='yes'/></hostdev>"},
    {"HOST_DEVICES", "", "<serial type='dev'><source path='/dev/ttyS0'/></serial>"},
    {"HOST_DEVICES", "", "<parallel type='dev'><source path='/dev/parport0'/></parallel>"},
    {"HOST_DEVICES", "", "<smartcard mode='host'/>"},
    {"", "", "<serial type='dev'><source path='/dev/null'/></serial>"},
    {"", "", "<serial type='pty'><source path='/dev/pts/3'/></serial>"},
    {"", "", "<tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm>"},
    {"DEVICE", "", "<tpm model='tpm-tis'><backend type='passthrough'/></tpm>"},
    {"", "", "<memory model='dimm'><target><size unit='MiB'>512</size></target></memory>"},
};

static void definitions_are_judged(void **state)
{
    (void)state;
    Skein__HostCapability *host = good_host();
    for (size_t i = 0; i < ARRAY_SIZE(definitions); i++) {
        struct verdict v;
        _cleanup_(freep) char *text = definition(definitions[i].top, definitions[i].devices);
        judge(text, host, host, &v);
        if (strcmp(v.code, definitions[i].code) != 0)
            fail_msg("%s%s: \"%s\" (%s), not \"%s\"", definitions[i].top, definitions[i].devices,
                     v.code, v.text, definitions[i].code);
    }
    drop(host);
}

/* Of a VM that is shut off only the definition goes. */
static void definition_alone_moves(void **state)
{
    (void)state;
    struct err err = {0};
    struct domain_xml d;
    assert_ok(domain_xml_parse("<domain><name>a</name>"
                               "<uuid>0f3c2b1a-1111-4222-8333-444455557777</uuid>"
                               "<memory>524288</memory><vcpu>1</vcpu><devices><sound model='usb'/>"
                               "</devices></domain>",
                               &d, &err),
              &err);
    assert_false(d.active);
    assert_int_equal(d.vm->n_blockers, 0);
    assert_int_equal(d.n_later, 1);
    domain_xml_done(&d);
}

static void hosts_that_differ_in_one_thing(void **state)
{
    (void)state;

    static const struct {
        const char *code, *devices, *here, *there;
    } cases[] = {
        {"PORT_BUSY", "<graphics type='vnc' port='5901' autoport='no'/>", "busy:5901", "busy:5901"},
        {"", "<graphics type='vnc' port='5901' autoport='no'/>", "busy:5901", "busy:5900"},
        {"", "<graphics type='vnc' port='5901' autoport='yes'/>", "busy:5901", "busy:5901"},
        {"PORT_BUSY", "<graphics type='vnc' autoport='yes' websocket='5700'/>", "busy:5700",
         "busy:5700"},
        {"PORT_BUSY", "<serial type='tcp'><source mode='bind' service='4555'/></serial>",
         "busy:4555", "busy:4555"},
        {"LISTEN_ADDRESS", "<graphics type='vnc' listen='HV1.example.org'/>", "address:hv1",
         "address:hv2"},
        {"", "<graphics type='vnc' listen='console.example.org'/>", "address:hv1", "address:hv2"},
        {"SECRET", DISK("raw", "<auth><secret usage='san'/></auth>"), "secret:san", "secret:nas"},
        {"", DISK("raw", "<auth><secret usage='san'/></auth>"), "secret:san", "secret:san"},
        {"NEED", SPARE, "device:0000:05:00.1", "device:0000:05:00.2"},
        {"", SPARE, "device:0000:05:00.1", "device:0000:05:00.1"},
        {"MEDIUM", DRIVE("<source pool='fast' volume='seed'/>"), "file:fast/seed 9", "file:"},
        {"", DRIVE("<source pool='fast' volume='seed'/>"), "file:fast/seed 9", "file:fast/seed 9"},
        {"LISTEN_ADDRESS", "<interface type='server'><source address='192.0.2.7'/></interface>",
         "address:192.0.2.7", "address:192.0.2.8"},
        {"FILE", "<interface type='user'><rom file='/images/a.rom'/></interface>",
         "file:/images/a.rom 9", "file:"},
        {"FILE", SEED, "file:/images/seed.img 9", "file:"},
        {"", SEED, "file:/images/seed.img 9", "file:/images/seed.img 9"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const char *code = between("", cases[i].devices, cases[i].here, cases[i].there);
        if (strcmp(code, cases[i].code) != 0)
            fail_msg("%s to %s: \"%s\"", cases[i].devices, cases[i].there, code);
    }
}

static void what_is_left_open_is_as_at_home(void **state)
{
    (void)state;
    struct err err = {0};
    struct domain_xml d;
    Skein__HostCapability *home = good_host();
    _cleanup_(freep) char *text = definition("<memoryBacking><hugepages/></memoryBacking>", "");
    assert_ok(domain_xml_parse(text, &d, &err), &err);
    home->hugepages[0]->size_kib = 1 << 20;
    home->machines[0][0] = 'X'; /* its QEMU was upgraded, and has dropped the type */
    needs_as_at_home(home, &d);
    assert_int_equal(d.vm->hugepages_kib, 1 << 20);
    assert_non_null(d.vm->machine);
    d.emulator[1] = 'X';
    needs_as_at_home(home, &d);
    assert_null(d.vm->machine);
    domain_xml_done(&d);
    drop(home);
}

static void the_bridge_behind_a_network_is_no_change(void **state)
{
    (void)state;
    struct err err = {0};
    struct baseline b = {0};
    _cleanup_(freep) char *text =
        definition("", "<interface type='bridge'><mac address='52:54:00:00:00:01'/>"
                       "<source network='prod' bridge='only-here'/></interface>");
    assert_ok(baseline_xml_read(text, &b, &err), &err);
    size_t named = 0;
    for (size_t i = 0; i < b.n; i++) {
        assert_null(strstr(b.lines[i], "only-here"));
        named += strstr(b.lines[i], "prod") != NULL;
    }
    assert_int_equal(named, 1);
    baseline_done(&b);
}

static void remedies_are_commands(void **state)
{
    (void)state;
    struct blocker b;
    blocker_read("MEDIUM: {vm} has one; virsh change-media {vm} sda", "Bob's PC", &b);
    assert_string_equal(b.said, "Bob's PC has one");
    assert_string_equal(b.remedy, "virsh change-media 'Bob'\\''s PC' sda");
}

static void an_address_of_qemu_conf_is_no_need(void **state)
{
    (void)state;
    struct err err = {0};
    struct vm_needs runs, travels;
    _cleanup_(freep) char *one = definition("", "<graphics type='vnc' listen='192.0.2.1'/>"),
                          *other = definition("", "<graphics type='vnc'/>");
    assert_ok(needs_xml_parse(one, &runs, &err), &err);
    assert_ok(needs_xml_parse(other, &travels, &err), &err);
    needs_drop_chosen(&runs, &runs);
    assert_true(needs_may_be_chosen(&runs));
    needs_drop_chosen(&runs, &travels);
    assert_false(needs_may_be_chosen(&runs));
    assert_int_equal(runs.n_lines, travels.n_lines);
    needs_done(&runs);
    needs_done(&travels);
}

/* ---- what the other host lacks ---- */

static char *load(const char *name)
{
    struct err err = {0};
    char *text = NULL;
    _cleanup_(freep) char *path =
        xasprintf("%s/tests/unit/agent/io/libvirt/%s", SKEIN_SOURCE_DIR, name);
    assert_ok(file_read(path, 1 << 20, &text, NULL, &err), &err);
    return text;
}

/* One host without one thing of its list: only that is found. */
static void each_want_is_found_alone(void **state)
{
    (void)state;

    static const struct {
        const char *offer, *instead, *code;
    } cases[] = {
        {"accelerator:kvm", "accelerator:", "NO_KVM"},
        {"emulator:/usr/bin/qemu-system-x86_64", "emulator:/usr/libexec/qemu-kvm", "EMULATOR"},
        {"filter:clean-traffic", "filter:Clean-traffic", "NWFILTER"},
        {"label:apparmor", "label:selinux", "SECURITY_MODEL"},
        {"mtu:ovs 9000", "mtu:ovs 1500", "MTU"},
        {"nodes:all 3", "nodes:all 2", "NUMA"},
        {"pool:fast", "pool:slow", "STORAGE"},
        {"port:ovs openvswitch", "port:ovs plain", "VIRTUALPORT"},
        {"portgroup:ovs blue", "portgroup:ovs red", "PORTGROUP"},
        {"processors:all 16", "processors:all 9", "PINNING"},
        {"secret:aaaaaaaa-bbbb-4ccc-8ddd-eeeeeeeeeeee", "secret:", "SECRET"},
        {"vendor:AMD", "vendor:AMD", ""},
    };

    _cleanup_(freep) char *text = load("domain-needs.xml");
    Skein__HostCapability *from = good_host();
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct verdict v;
        Skein__HostCapability *to = good_host();
        for (size_t k = 0; k < to->n_offers; k++)
            if (strcmp(to->offers[k], cases[i].offer) == 0) {
                free(to->offers[k]);
                to->offers[k] = xstrdup(cases[i].instead);
            }
        judge(text, from, to, &v);
        assert_string_equal(v.code, cases[i].code);
        drop(to);
    }
    drop(from);
}

/* Who mends one thing is not to come upon the next one only then. */
static void all_that_a_host_lacks_is_found(void **state)
{
    (void)state;
    struct verdict v;
    _cleanup_(freep) char *text = load("domain-needs.xml");
    Skein__HostCapability *from = good_host(), *to = good_host();
    for (size_t i = 0; i < to->n_offers; i++) { /* "secret:": it has none */
        to->offers[i][strcspn(to->offers[i], ":") + 1] = '\0';
    }
    to->arch[0] = 'X';
    to->qemu[0] = '6';
    to->machines[0][0] = 'X';
    to->usable_models[0][0] = 'X';
    to->cpu_model[0] = 'X';
    to->hugepages[0]->size_kib = 4;
    to->networks[0][0] = to->networks[2][0] = 'X';
    judge(text, from, to, &v);
    assert_string_equal(v.codes,
                        "ARCH QEMU_OLDER CPU_MODEL MACHINE NETWORK NETWORK HUGEPAGES NO_KVM "
                        "EMULATOR NWFILTER SECURITY_MODEL MTU NUMA STORAGE VIRTUALPORT PORTGROUP "
                        "PINNING SECRET ");
    drop(from);
    drop(to);
}

/* An agent that says nothing of a kind looks by itself when the VM comes. */
static void what_is_not_said_is_not_held_against_a_host(void **state)
{
    (void)state;
    struct verdict v;
    _cleanup_(freep) char *text = load("domain-needs.xml");
    Skein__HostCapability *from = good_host(), *to = good_host();
    while (to->n_offers > 0)
        free(to->offers[--to->n_offers]);
    judge(text, from, to, &v);
    assert_string_equal(v.code, "");
    drop(from);
    drop(to);
}

static void advice_forbids_nothing(void **state)
{
    (void)state;
    struct hv_findings f = {0};
    Skein__HostCapability here = SKEIN__HOST_CAPABILITY__INIT, there = here;
    char *confines[] = {(char *)"label:apparmor"}, *nothing[] = {(char *)"label:"};
    here.libvirt = (char *)"10.0.0";
    there.libvirt = (char *)"9.0.0";
    here.offers = confines;
    there.offers = nothing;
    here.n_offers = there.n_offers = 1;
    needs_advise(&here, "hv2", &there, &f);
    assert_int_equal(f.n, 2);
    assert_string_equal(f.items[0].code, "LIBVIRT_OLDER");
    assert_string_equal(f.items[1].code, "SECURITY_MODEL");
    assert_true(f.items[0].advice && f.items[1].advice);
    needs_advise(&there, "hv1", &here, &f);
    assert_int_equal(f.n, 2);
}

static void lists_of_processors(void **state)
{
    (void)state;
    int highest;
    assert_true(needs_highest("0-3,^2,8", &highest));
    assert_int_equal(highest, 8);
    static const char *const bad[] = {"", "a", "3-1", "1,", "1-", "-1", "99999999"};
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        assert_false(needs_highest(bad[i], &highest));
}

/* Bytes changed, from a fixed seed: no crash, no leak. */
static void spoilt_xml_is_survived(void **state)
{
    (void)state;
    struct err err = {0};
    _cleanup_(freep) char *text = load("domain-needs.xml");
    size_t len = strlen(text), understood = 0;
    uint64_t seed = 20261130;
    Skein__HostCapability *host = good_host();
    for (int round = 0; round < 3000; round++) {
        _cleanup_(freep) char *copy = xstrdup(text);
        for (int k = 0; k <= round % 3; k++) {
            seed = seed * 6364136223846793005u + 1442695040888963407u;
            copy[(seed >> 33) % len] = (char)(1 + (seed >> 20) % 255);
        }
        struct vm_needs n;
        struct baseline b = {0};
        Skein__VmDetail *vm = xmalloc(sizeof *vm);
        skein__vm_detail__init(vm);
        if (needs_xml_parse(copy, &n, &err) == 0) {
            needs_tell(&n, host, name_file, NULL, vm);
            needs_done(&n);
            understood++;
        }
        skein__vm_detail__free_unpacked(vm, NULL);
        baseline_xml_read(copy, &b, &err);
        baseline_done(&b);
    }
    assert_true(understood > 100);
    drop(host);
}

#define HUGE_PAGES "<memoryBacking><hugepages/></memoryBacking>"
#define TWO_CELLS                                                                                  \
    "<cpu><numa><cell id='0' memory='131072'/><cell id='1' memory='393216'/></numa></cpu>"

/* The VM has 512 MiB, which are 256 pages. */
static void huge_pages_are_needed_on_the_bound_nodes(void **state _unused_)
{
    static const struct {
        const char *top, *needs;
    } cases[] = {
        {HUGE_PAGES "<numatune><memory mode='strict' nodeset='0'/></numatune>", "2048 1 256;"},
        {HUGE_PAGES "<numatune><memory nodeset='0-3,^1'/></numatune>", "2048 d 256;"},
        {HUGE_PAGES "<numatune><memory mode='preferred' nodeset='0'/></numatune>", ""},
        {"<numatune><memory mode='strict' nodeset='0'/></numatune>", ""},
        {HUGE_PAGES TWO_CELLS "<numatune><memory nodeset='0-1'/>"
                              "<memnode cellid='1' mode='strict' nodeset='1'/></numatune>",
         "2048 2 192;2048 3 256;"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err;
        struct vm_needs n;
        struct buf found = {0};
        _cleanup_(freep) char *text = definition(cases[i].top, "");
        assert_ok(needs_xml_parse(text, &n, &err), &err);
        strings_sort(n.lines, n.n_lines);
        for (size_t k = 0; k < n.n_lines; k++)
            if (strncmp(n.lines[k], "node-pages:", 11) == 0)
                buf_addf(&found, "%s;", n.lines[k] + 11);
        _cleanup_(freep) char *needs = buf_take(&found);
        assert_string_equal(needs, cases[i].needs);
        needs_done(&n);
    }
}

static void a_topology_can_imply_an_unlisted_flag(void **state _unused_)
{
    static const struct {
        const char *arch, *check, *cpu;
        bool expected;
    } cpus[] = {
        {"x86_64", "full", "<topology sockets='1' cores='2' threads='1'/>", true},
        {"x86_64", "full", "<topology threads='2'/><feature policy='disable' name='ht'/>", true},
        {"x86_64", "full", "<topology cores='2'/><feature policy='require' name='ht'/>", false},
        {"x86_64", "full", "<topology sockets='2' cores='1' threads='1'/>", false},
        {"x86_64", "full", "", false},
        {"x86_64", "none", "<topology cores='2'/>", false},
        {"aarch64", "full", "<topology cores='2'/>", false},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cpus); i++) {
        struct err err = {0};
        struct domain_xml d;
        _cleanup_(freep) char *text = xasprintf(
            "<domain id='1'><name>db</name><uuid>00000000-0000-4000-8000-000000000001</uuid>"
            "<memory>65536</memory><vcpu>2</vcpu><os><type arch='%s'>hvm</type></os>"
            "<cpu check='%s'><model>EPYC</model>%s</cpu></domain>",
            cpus[i].arch, cpus[i].check, cpus[i].cpu);
        assert_ok(domain_xml_parse(text, &d, &err), &err);
        assert_int_equal(d.vm->implicit_ht, cpus[i].expected);
        domain_xml_done(&d);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_topology_can_imply_an_unlisted_flag),
        cmocka_unit_test(huge_pages_are_needed_on_the_bound_nodes),
        cmocka_unit_test(definitions_are_judged),
        cmocka_unit_test(definition_alone_moves),
        cmocka_unit_test(hosts_that_differ_in_one_thing),
        cmocka_unit_test(what_is_left_open_is_as_at_home),
        cmocka_unit_test(the_bridge_behind_a_network_is_no_change),
        cmocka_unit_test(remedies_are_commands),
        cmocka_unit_test(an_address_of_qemu_conf_is_no_need),
        cmocka_unit_test(each_want_is_found_alone),
        cmocka_unit_test(all_that_a_host_lacks_is_found),
        cmocka_unit_test(what_is_not_said_is_not_held_against_a_host),
        cmocka_unit_test(advice_forbids_nothing),
        cmocka_unit_test(lists_of_processors),
        cmocka_unit_test(spoilt_xml_is_survived),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
