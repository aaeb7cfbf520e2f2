/* When the autostart flags that Skein has cleared return. */
#include "tests/lib/test.h"

#include <unistd.h>

#include "agent/io/hypervisor/start_gate.h"
#include "agent/io/libvirt/vm/autostart.h"
#include "tls/pki/file.h"

static virDomainPtr start_with_autostart(virConnectPtr conn, const char *name)
{
    _cleanup_(freep) char *xml = xasprintf("<domain type='test'><name>%s</name><memory>65536"
                                           "</memory><os><type>hvm</type></os></domain>",
                                           name);
    virDomainPtr dom = virDomainDefineXML(conn, xml);
    assert_int_equal(virDomainSetAutostart(dom, 1), 0);
    assert_int_equal(virDomainCreate(dom), 0);
    return dom;
}

static bool has_autostart(virDomainPtr dom)
{
    int is_set = 0;
    assert_int_equal(virDomainGetAutostart(dom, &is_set), 0);
    return is_set != 0;
}

static void a_denied_gate_suspends_the_autostart_of_its_vms(void **state _unused_)
{
    char state_dir[] = "/tmp/skein-autostart-XXXXXX", uuid[VIR_UUID_STRING_BUFLEN];
    struct hypervisor *hv;
    struct err err;
    assert_non_null(mkdtemp(state_dir));
    assert_ok(
        hypervisor_libvirt_ops.open(&(struct hypervisor_conf){0}, "test:///default", &hv, &err),
        &err);
    struct libvirt *lv = (struct libvirt *)hv;
    lv->state_dir = xstrdup(state_dir);
    virConnectPtr conn = virConnectOpen("test:///default");
    virDomainPtr unlocked = start_with_autostart(conn, "unlocked");
    virDomainPtr local = start_with_autostart(conn, "local");
    assert_int_equal(virDomainGetUUIDString(unlocked, uuid), 0);
    _cleanup_(freep) char *directory = start_gate_path(state_dir, "", "");
    _cleanup_(freep) char *guarded = start_gate_path(state_dir, "", START_GATE_GUARDED);
    assert_ok(file_make_directory(directory, 0700, &err), &err);
    assert_ok(file_write(guarded, uuid, strlen(uuid), FILE_KEY_MODE, FILE_ANY_GROUP, &err), &err);

    assert_ok(autostart_stand_in_for_gate(lv, true, &err), &err);
    assert_false(has_autostart(unlocked));
    assert_true(has_autostart(local));

    /* The observer sees a running VM with a suspended flag. */
    _cleanup_(freep) char *xml = virDomainGetXMLDesc(unlocked, 0);
    assert_ok(autostart_resume(lv, unlocked, xml, &err), &err);
    assert_false(has_autostart(unlocked));

    assert_ok(autostart_stand_in_for_gate(lv, false, &err), &err);
    assert_true(has_autostart(unlocked));

    virDomainFree(unlocked);
    virDomainFree(local);
    virConnectClose(conn);
    hv->ops->close(hv);
    assert_int_equal(unlink(guarded), 0);
    assert_int_equal(rmdir(directory), 0);
    assert_int_equal(rmdir(state_dir), 0);
}

static void all_flags_return_when_skein_leaves(void **state _unused_)
{
    struct err err;
    _cleanup_(buf_done) struct buf stopped = {0};
    virConnectPtr conn = virConnectOpen("test:///default");
    virDomainPtr resting = start_with_autostart(conn, "resting");
    virDomainPtr manual = start_with_autostart(conn, "manual");
    assert_int_equal(virDomainDestroy(resting), 0);
    assert_ok(autostart_suspend(resting, &err), &err);
    assert_int_equal(virDomainDestroy(manual), 0);
    assert_int_equal(virDomainSetAutostart(manual, 0), 0);

    assert_ok(autostart_resume_all("test:///default", &stopped, &err), &err);
    assert_true(has_autostart(resting));
    assert_false(has_autostart(manual));
    assert_string_equal(stopped.data, "resting\n");

    virDomainFree(resting);
    virDomainFree(manual);
    virConnectClose(conn);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_denied_gate_suspends_the_autostart_of_its_vms),
        cmocka_unit_test(all_flags_return_when_skein_leaves),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
