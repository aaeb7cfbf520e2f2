/* A VM's pressure comes only from a cgroup that belongs to that VM alone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/io/libvirt/vm_load.h"
#include "proto/base/util.h"

static void assert_cgroup(const char *text, const char *expected)
{
    _cleanup_(freep) char *found = vm_load_cgroup(text);
    assert_string_equal(found != NULL ? found : "none", expected);
}

static void the_cgroup_of_the_whole_vm_is_found(void **state)
{
    (void)state;
    assert_cgroup("0::/machine.slice/machine-qemu\\x2d1\\x2dweb.scope/libvirt/emulator\n",
                  "/machine.slice/machine-qemu\\x2d1\\x2dweb.scope");
    assert_cgroup("1:cpu:/\n0::/machine/qemu-1-web.libvirt-qemu/emulator\n",
                  "/machine/qemu-1-web.libvirt-qemu");
    assert_cgroup("0::/system.slice/libvirtd.service\n", "none");
    assert_cgroup("1:cpu:/machine/qemu-1-web.libvirt-qemu\n0::/\n", "none");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_cgroup_of_the_whole_vm_is_found)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
