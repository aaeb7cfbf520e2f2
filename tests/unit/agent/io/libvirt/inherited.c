/* What a VM takes from its host's qemu.conf and swtpm. */
#include "tests/lib/test.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/io/definition/xml_settings.h"
#include "agent/io/host/swtpm.h"
#include "agent/io/libvirt/vm/inherited.h"
#include "proto/codec.h"
#include "tls/pki/file.h"

static guarantee_set evaluate(const char *text)
{
    _cleanup_(virconf_done) struct virconf conf = {0};
    struct err err;
    assert_ok(virconf_parse(text, &conf, &err), &err);
    return qemu_settings_evaluate(&conf, true);
}

static void swtpm_runs_as_root_without_its_account(void **state _unused_)
{
    _cleanup_(virconf_done) struct virconf conf = {0};
    struct err err;
    assert_true(qemu_settings_evaluate(&conf, true) & GIVES(SWTPM_USER));
    assert_false(qemu_settings_evaluate(&conf, false) & GIVES(SWTPM_USER));
    assert_ok(virconf_parse("swtpm_user = \"tpm\"\nswtpm_group = \"tpm\"\n", &conf, &err), &err);
    assert_true(qemu_settings_evaluate(&conf, false) & GIVES(SWTPM_USER));
}

static void each_setting_changes_its_own_guarantees(void **state _unused_)
{
    static const struct {
        const char *text;
        guarantee_set gained, lost;
    } cases[] = {
        {"#vnc_password = \"a\"\nmax_files = 9\n", 0, 0},
        {"vnc_password = \"a\"\n", GIVES(VNC_PASSWORD), 0},
        {"vnc_tls = 1\n", GIVES(VNC_TLS), 0},
        {"vnc_tls = 1\ndefault_tls_x509_verify = 1\n", GIVES(VNC_TLS) | GIVES(VNC_VERIFY), 0},
        {"default_tls_x509_verify = 0\n", 0, GIVES(CHARDEV_VERIFY)},
        {"vnc_listen = \"::1\"\nspice_listen = \"127.0.1.1\"\n", 0, 0},
        {"vnc_listen = \"192.0.2.1\"\n", 0, GIVES(VNC_LOOPBACK)},
        {"vnc_listen = \"0.0.0.0\"\n", 0, GIVES(VNC_LOOPBACK) | GIVES(VNC_SPECIFIC)},
        {"spice_listen = \"::\"\n", 0, GIVES(SPICE_LOOPBACK) | GIVES(SPICE_SPECIFIC)},
        {"vnc_listen = \"0\"\nvnc_auto_unix_socket = 1\n", GIVES(VNC_SOCKET), 0},
        {"seccomp_sandbox = 0\nnamespaces = []\n", 0, GIVES(SECCOMP) | GIVES(NAMESPACE)},
        {"cgroup_device_acl = [ \"/dev/null\",\n \"/dev/kvm\" ]\n", 0, 0},
        {"cgroup_device_acl = [ \"/dev/mem\" ]\n", 0, GIVES(DEVICE_ACL)},
        {"swtpm_group = \"+0\"\n", 0, GIVES(SWTPM_USER)},
        {"nbd_tls = 1\n", GIVES(NBD_TLS), GIVES(NBD_PLAIN)},
    };

    guarantee_set defaults = evaluate("");
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        guarantee_set set = evaluate(cases[i].text);
        assert_int_equal(set & ~defaults, cases[i].gained);
        assert_int_equal(defaults & ~set, cases[i].lost);
    }
}

static void write_at(const char *path, const char *text, time_t time)
{
    struct err err;
    assert_ok(file_write(path, text, strlen(text), 0600, (gid_t)-1, &err), &err);
    assert_int_equal(utimensat(AT_FDCWD, path, (struct timespec[]){{time, 0}, {time, 0}}, 0), 0);
}

static void a_stricter_setting_counts_once_it_is_loaded(void **state _unused_)
{
    const guarantee_set both = GIVES(VNC_PASSWORD) | GIVES(VNC_TLS);
    _cleanup_(freep) char *directory = mkdtemp(xstrdup("/tmp/skein-settings-XXXXXX"));
    _cleanup_(freep) char *conf = xasprintf("%s/qemu.conf", directory);
    _cleanup_(freep) char *pid = xasprintf("%s/driver.pid", directory);
    write_at(pid, "1", 100);
    write_at(conf, "vnc_password = \"a\"\n", 200);
    assert_int_equal(qemu_settings_in_force(directory, pid) & both, 0);
    write_at(pid, "2", 300);
    assert_int_equal(qemu_settings_in_force(directory, pid) & both, GIVES(VNC_PASSWORD));
    write_at(conf, "vnc_password = \"a\"\nvnc_tls = 1\n", 400);
    assert_int_equal(qemu_settings_in_force(directory, pid) & both, GIVES(VNC_PASSWORD));
    write_at(pid, "3", 500);
    assert_int_equal(qemu_settings_in_force(directory, pid) & both, both);
    assert_int_equal(unlink(conf) + unlink(pid) + rmdir(directory), 0);
}

static void a_process_keeps_what_it_started_with(void **state _unused_)
{
    assert_int_equal(qemu_settings_of_arguments("qemu\n-vnc\n0.0.0.0:0,audiodev=a\n"), 0);
    assert_int_equal(
        qemu_settings_of_arguments("qemu\n-vnc\n[::1]:2,password=on\n-sandbox\non,spawn=deny\n"),
        GIVES(VNC_LOOPBACK) | GIVES(VNC_SPECIFIC) | GIVES(VNC_PASSWORD) | GIVES(SECCOMP));
    assert_int_equal(qemu_settings_of_arguments(
                         "qemu\n-spice\ntls-port=5901,addr=192.0.2.1,disable-ticketing=on\n"),
                     GIVES(SPICE_TLS) | GIVES(SPICE_SPECIFIC));
}

static void a_vm_needs_only_what_it_leaves_to_its_host(void **state _unused_)
{
    static const struct {
        const char *device, *need;
    } cases[] = {
        {"<graphics type='vnc'><listen type='address'/></graphics>",
         "console@vnc:vnc_password vnc_listen=loopback"},
        {"<graphics type='vnc' listen='0.0.0.0'/>", "console@vnc:vnc_password"},
        {"<graphics type='vnc' passwd='a'><listen type='socket'/></graphics>", NULL},
        {"<graphics type='spice'/>", NULL},
        {"<serial type='tcp'><source mode='bind'/></serial>", "console@serial:chardev_tls"},
        {"<serial type='tcp'><source mode='bind' tls='no'/></serial>", NULL},
        {"<disk type='network'><source protocol='nbd'/></disk>", "setting:nbd_tls=0"},
        {"<interface type='bridge'/>", "confinement:mac_filter"},
    };

    const guarantee_set has = GIVES(VNC_PASSWORD) | GIVES(VNC_LOOPBACK) | GIVES(CHARDEV_TLS) |
                              GIVES(NBD_PLAIN) | GIVES(MAC_FILTER) | GIVES(DRIVER);
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        Skein__VmDetail *vm = codec_new_message(&skein__vm_detail__descriptor);
        _cleanup_(freep) char *text = xasprintf(
            "<domain><devices>%s</devices><seclabel type='none'/></domain>", cases[i].device);
        xml_settings_require_all(text, has, vm);
        assert_int_equal(vm->n_needs, cases[i].need != NULL);
        if (cases[i].need != NULL)
            assert_string_equal(vm->needs[0], cases[i].need);
        skein__vm_detail__free_unpacked(vm, NULL);
    }
}

static void a_restart_needs_the_confinement_of_the_old_host(void **state _unused_)
{
    char *lacking = (char *)"lacks:seccomp_sandbox";
    const Skein__HostCapability home = {.offers = &lacking, .n_offers = 1};
    struct domain_xml d = {.vm = codec_new_message(&skein__vm_detail__descriptor)};
    inherited_describe_cold_start("<domain><devices/></domain>", &home, &(struct host_pools){0},
                                  &d);
    assert_int_equal(d.vm->n_needs, 1);
    assert_non_null(strstr(d.vm->needs[0], "security_driver"));
    assert_null(strstr(d.vm->needs[0], "seccomp_sandbox"));
    skein__vm_detail__free_unpacked(d.vm, NULL);
}

static void swtpm_lists_its_features(void **state _unused_)
{
    const char *without_old = "{ \"features\": [ \"tpm-2.0\", \"cmdarg-migration\" ] }";
    assert_true(swtpm_has_feature(without_old, "cmdarg-migration"));
    assert_false(swtpm_has_feature(without_old, "tpm-1.2"));
    assert_true(swtpm_has_feature("{ \"features\": [ \"cmdarg-seccomp\" ] }", "tpm-1.2"));
    assert_false(swtpm_has_feature("", "tpm-2.0"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_setting_changes_its_own_guarantees),
        cmocka_unit_test(a_restart_needs_the_confinement_of_the_old_host),
        cmocka_unit_test(a_stricter_setting_counts_once_it_is_loaded),
        cmocka_unit_test(a_process_keeps_what_it_started_with),
        cmocka_unit_test(a_vm_needs_only_what_it_leaves_to_its_host),
        cmocka_unit_test(swtpm_runs_as_root_without_its_account),
        cmocka_unit_test(swtpm_lists_its_features),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
