/* The source's last check before QEMU mirrors a disk, on libvirt's test driver. */
#include "tests/lib/test.h"

#include "agent/io/libvirt/libvirt.h"

static void a_qemu_that_loses_writes_mirrors_only_a_paused_vm(void **state _unused_)
{
    struct err err = {0};
    struct hv_move move = {.vm = "test"};
    virConnectPtr conn = virConnectOpen("test:///default");
    virDomainPtr dom = virDomainLookupByName(conn, move.vm);
    assert_ok(libvirt_check_mirror(dom, &move, &err), &err);

    move.loses_writes = true;
    assert_int_equal(libvirt_check_mirror(dom, &move, &err), -ERR_INCOMPATIBLE);
    assert_string_equal(err.cause, "VERSION_DEFECT");

    assert_int_equal(virDomainSuspend(dom), 0);
    assert_ok(libvirt_check_mirror(dom, &move, &err), &err);
    virDomainFree(dom);
    virConnectClose(conn);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_qemu_that_loses_writes_mirrors_only_a_paused_vm)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
