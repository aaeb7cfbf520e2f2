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
    assert_int_equal(action, VIR_DOMAIN_LIFECYCLE_ACTION_DESTROY);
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
    expect_function_call(virDomainSetLifecycleAction);
    expect_function_call(virDomainQemuAgentCommand);
    expect_function_call(virDomainShutdownFlags);
    const struct hv_move move = {.uuid = "6695eb01-f6a4-8304-79aa-97f2502e193f"};
    assert_ok(libvirt_shutdown(hv, &move, &err), &err);
    hv->ops->close(hv);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_guest_agent_without_a_reply_is_no_failure),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
