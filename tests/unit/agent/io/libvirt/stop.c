/* A request to shut down reaches the guest agent and the power button, and waits for neither. */
#include "tests/lib/test.h"

#include <libvirt/libvirt-qemu.h>

#include "agent/io/libvirt/libvirt.h"

char *virDomainQemuAgentCommand(virDomainPtr domain _unused_, const char *cmd, int timeout,
                                unsigned flags _unused_)
{
    function_called();
    assert_non_null(strstr(cmd, "\"guest-shutdown\""));
    assert_int_equal(timeout, 1);
    return NULL; /* the agent never replies to this command */
}

int virDomainShutdownFlags(virDomainPtr domain _unused_, unsigned flags)
{
    function_called();
    assert_int_equal(flags, VIR_DOMAIN_SHUTDOWN_ACPI_POWER_BTN);
    return 0;
}

int virDomainSetLifecycleAction(virDomainPtr domain _unused_, unsigned type, unsigned action,
                                unsigned flags)
{
    function_called();
    assert_int_equal(type, VIR_DOMAIN_LIFECYCLE_POWEROFF);
    check_expected(action);
    assert_int_equal(flags, VIR_DOMAIN_AFFECT_LIVE);
    return 0;
}

static void a_guest_agent_without_a_reply_is_no_failure(void **state _unused_)
{
    struct hypervisor *hv;
    struct err err;
    assert_ok(
        hypervisor_libvirt_ops.open(&(struct hypervisor_conf){0}, "test:///default", &hv, &err),
        &err);
    expect_function_call(virDomainQemuAgentCommand);
    expect_function_call(virDomainShutdownFlags);
    const struct hv_move move = {.uuid = "6695eb01-f6a4-8304-79aa-97f2502e193f"};
    assert_ok(libvirt_shutdown(hv, &move, &err), &err);
    hv->ops->close(hv);
}

static void on_poweroff_returns_after_an_ignored_shutdown(void **state _unused_)
{
    struct hypervisor *hv;
    struct err err;
    assert_ok(
        hypervisor_libvirt_ops.open(&(struct hypervisor_conf){0}, "test:///default", &hv, &err),
        &err);
    virConnectPtr conn = virConnectOpen("test:///default");
    virDomainPtr dom = virDomainDefineXML(
        conn, "<domain type='test'><name>restarts</name><memory>65536</memory>"
              "<os><type>hvm</type></os><on_poweroff>restart</on_poweroff></domain>");
    struct hv_move move = {0};
    assert_int_equal(virDomainCreate(dom), 0);
    assert_int_equal(virDomainGetUUIDString(dom, move.uuid), 0);
    expect_function_call(virDomainSetLifecycleAction);
    expect_value(virDomainSetLifecycleAction, action, VIR_DOMAIN_LIFECYCLE_ACTION_DESTROY);
    expect_function_call(virDomainQemuAgentCommand);
    expect_function_call(virDomainShutdownFlags);
    assert_ok(libvirt_shutdown(hv, &move, &err), &err);

    _cleanup_(freep) char *xml = virDomainGetXMLDesc(dom, 0);
    assert_ok(libvirt_restore_poweroff_action(dom, xml, time(NULL) + 600, &err), &err);
    expect_function_call(virDomainSetLifecycleAction);
    expect_value(virDomainSetLifecycleAction, action, VIR_DOMAIN_LIFECYCLE_ACTION_RESTART);
    assert_ok(libvirt_restore_poweroff_action(dom, xml, time(NULL) + 3600, &err), &err);
    _cleanup_(freep) char *restored = virDomainGetXMLDesc(dom, 0);
    assert_null(strstr(restored, "skein"));
    virDomainFree(dom);
    virConnectClose(conn);
    hv->ops->close(hv);
}

static void a_request_for_an_earlier_run_is_refused(void **state _unused_)
{
    struct hypervisor *hv;
    struct err err;
    struct hv_seen seen;
    assert_ok(
        hypervisor_libvirt_ops.open(&(struct hypervisor_conf){0}, "test:///default", &hv, &err),
        &err);
    virConnectPtr conn = virConnectOpen("test:///default");
    virDomainPtr dom = virDomainLookupByName(conn, "test");
    assert_ok(libvirt_seen(dom, &seen, &err), &err);
    struct hv_move move = {.uuid = "6695eb01-f6a4-8304-79aa-97f2502e193f", .run = seen.run};
    expect_function_call(virDomainQemuAgentCommand);
    expect_function_call(virDomainShutdownFlags);
    assert_ok(libvirt_shutdown(hv, &move, &err), &err);

    assert_int_equal(virDomainDestroy(dom), 0);
    assert_int_equal(virDomainCreate(dom), 0);
    assert_err(libvirt_shutdown(hv, &move, &err), &err, ERR_CONFLICT, "has been started again");
    virDomainFree(dom);
    virConnectClose(conn);
    hv->ops->close(hv);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_guest_agent_without_a_reply_is_no_failure),
        cmocka_unit_test(on_poweroff_returns_after_an_ignored_shutdown),
        cmocka_unit_test(a_request_for_an_earlier_run_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
