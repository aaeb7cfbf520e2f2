/* Which domain definitions give access to the host. */
#include "agent/io/definition/xml_privileges.h"

#include "proto/base/util.h"
#include "proto/canon.h"
#include "proto/json_read.h"
#include "tests/lib/test.h"

/* The pool is /pool. Its image chained.qcow2 has a backing file outside the pool. */
static bool file_is_in_pool(void *arg _unused_, const char *path, const char *format)
{
    return strncmp(path, "/pool/", strlen("/pool/")) == 0 &&
           (strstr(path, "chained") == NULL || (format != NULL && strcmp(format, "raw") == 0));
}

static bool volume_is_in_pool(void *arg, const char *pool, const char *volume, const char *format)
{
    _cleanup_(freep) char *path = xasprintf("/%s/%s", pool, volume);
    return file_is_in_pool(arg, path, format);
}

static bool has_emulator(void *arg _unused_, const char *path)
{
    return strcmp(path, "/usr/bin/qemu-system-x86_64") == 0;
}

static int check(const char *body, struct err *err)
{
    const struct privileges_host host = {NULL, file_is_in_pool, volume_is_in_pool, has_emulator};
    _cleanup_(freep) char *text = xasprintf("<domain type='kvm'><name>a</name>%s</domain>", body);
    return xml_check_host_access(text, &host, NULL, err);
}

#define DEVICE(xml) "<devices>" xml "</devices>"
#define DISK(format, source) DEVICE("<disk><driver type='" format "'/>" source "</disk>")

static void a_usual_definition_is_accepted(void **state _unused_)
{
    struct err err = {0};
    assert_ok(
        check("<description>/srv is mounted</description>"
              "<metadata><x:a xmlns:x='urn:x' file='/etc/shadow'/></metadata>"
              "<resource><partition>/machine</partition></resource>"
              "<os><loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE.fd</loader>"
              "<nvram template='/usr/share/OVMF/OVMF_VARS.fd'>/var/lib/libvirt/qemu/nvram/a.fd"
              "</nvram></os><seclabel type='dynamic' model='apparmor'/>"
              "<devices><emulator>/usr/bin/qemu-system-x86_64</emulator>"
              "<disk><driver type='qcow2'/><source file='/pool/a.qcow2'/><target dev='vda'/></disk>"
              "<disk><driver type='raw'/><source pool='pool' volume='chained.qcow2'/></disk>"
              "<disk type='network'><source protocol='rbd' name='vms/a'/></disk>"
              "<interface type='direct'><source dev='eth0'/></interface>"
              "<channel type='unix'><source mode='bind'/><target name='org.qemu.ga'/></channel>"
              "<rng><backend model='random'>/dev/urandom</backend></rng></devices>",
              &err),
        &err);
}

static void every_way_to_the_host_is_found(void **state _unused_)
{
    static const char *const cases[][2] = {
        {"<q:commandline xmlns:q='http://libvirt.org/schemas/domain/qemu/1.0'/>", "QEMU arguments"},
        {"<seclabel type='none'/>", "security label"},
        {"<seclabel type='static' model='dac'><label>+0:+0</label></seclabel>", "security label"},
        {"<os><kernel>etc/shadow</kernel></os>", "etc/shadow"},
        {"<os><loader>/usr/share/../../etc/shadow</loader></os>", "etc/shadow"},
        {"<os><loader type='pflash'>/usr/share/writable</loader></os>", "writable"},
        {"<os><nvram>/usr/share/writable</nvram></os>", "writable"},
        {"<os><initrd><![CDATA[/etc/]]><!-- -->shadow</initrd></os>", "/etc/shadow"},
        {"<sysinfo type='fwcfg'><entry name='opt/a' file='/etc/shadow'/></sysinfo>", "/etc/shadow"},
        {DEVICE("<emulator>/pool/qemu</emulator>"), "emulator"},
        {DEVICE("<interface type='ethernet'><script path='/pool/up'/></interface>"), "script"},
        {DEVICE("<interface type='hostdev'/>"), "device of the host"},
        {DEVICE("<hostdev mode='subsystem' type='pci'/>"), "device of the host"},
        {DEVICE("<filesystem><source dir='/pool/a'/></filesystem>"), "directory"},
        {DEVICE("<serial type='file'><source path='/etc/cron.d/a'/></serial>"), "/etc/cron.d/a"},
        {DEVICE("<rng><backend model='random'>/etc/shadow</backend></rng>"), "/etc/shadow"},
        {DEVICE("<future anything='/etc/shadow'/>"), "/etc/shadow"},
        {DISK("raw", "<source dev='/dev/sda'/>"), "/dev/sda"},
        {DISK("raw", "<source file='etc/shadow'/>"), "etc/shadow"},
        {DISK("fat", "<source dir='/pool/keys'/>"), "/pool/keys"},
        {DISK("raw", "<source protocol='nbd'><host socket='/run/a'/></source>"), "/run/a"},
        {DISK("raw", "<backingStore><source file='/etc/shadow'/></backingStore>"), "/etc/shadow"},
        {DISK("qcow2", "<source file='/pool/chained.qcow2'/>"), "chained"},
        {DISK("qcow2", "<source pool='pool' volume='chained.qcow2'/>"), "volume"},
    };
    struct err err = {0};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
        assert_err(check(cases[i][0], &err), &err, ERR_DENIED, cases[i][1]);
}

static void all_elements_are_listed(void **state _unused_)
{
    _cleanup_json_ json_t *found = json_array();
    struct err err = {0};
    assert_ok(xml_check_host_access(
                  "<domain><name>a</name><q:commandline xmlns:q='urn:q'><q:arg "
                  "value='-S'/></q:commandline>"
                  "<devices><serial><log file='/var/log/libvirt/qemu/a.log'/><source "
                  "path='/var/log/libvirt/qemu/a.console'/></serial></devices></domain>",
                  NULL, found, &err),
              &err);
    _cleanup_(freep) char *text = json_join(found, "|");
    assert_string_equal(text,
                        "<q:commandline xmlns:q=\"urn:q\"><q:arg value=\"-S\"/></q:commandline>|"
                        "<source path=\"/var/log/libvirt/qemu/a.console\"/>");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_usual_definition_is_accepted),
        cmocka_unit_test(every_way_to_the_host_is_found),
        cmocka_unit_test(all_elements_are_listed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
