/* The cgroup that provides a VM's pressure, and the schedule of its dirty rate measurements. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/io/libvirt/observe/vm_load.h"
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

/* As in libvirt, only a completed measurement has a rate. Returns true if the next one is due. */
static bool read_record(struct vm_load *load, int status, long long mib_s, msec now)
{
    virTypedParameter params[] = {
        {"dirtyrate.calc_status", VIR_TYPED_PARAM_INT, {.i = status}},
        {"dirtyrate.megabytes_per_second", VIR_TYPED_PARAM_LLONG, {.l = mib_s}}};
    virDomainStatsRecord record = {.params = params,
                                   .nparams = status == VIR_DOMAIN_DIRTYRATE_MEASURED ? 2 : 1};
    return vm_load_read_dirty_rate(load, &record, now);
}

static int64_t reported_mib_s(const struct vm_load *load)
{
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    vm_load_fill(load, &vm);
    return vm.has_dirty_milli_mib_s ? (int64_t)vm.dirty_milli_mib_s / 1000 : -1;
}

static void a_booting_vm_is_measured_again_soon(void **state _unused_)
{
    static const msec expected[] = {1, 11, 31, 71, 151, 311, 631, 1231, 1831};
    struct vm_load load = {0};
    size_t n = 0;
    for (msec seconds = 1; seconds < 2000; seconds++) {
        if (!read_record(&load, VIR_DOMAIN_DIRTYRATE_MEASURED, 5, seconds * 1000))
            continue;
        assert_true(n < ARRAY_SIZE(expected));
        assert_int_equal(seconds, expected[n++]);
        vm_load_schedule_dirty_rate(&load, seconds * 1000);
    }
    assert_int_equal(n, ARRAY_SIZE(expected));
}

static void the_dirty_rate_stays_known_between_results(void **state _unused_)
{
    struct vm_load load = {0};
    assert_true(read_record(&load, VIR_DOMAIN_DIRTYRATE_MEASURED, 99, 1000));
    assert_int_equal(reported_mib_s(&load), -1); /* another program's result */
    vm_load_schedule_dirty_rate(&load, 1000);
    assert_false(read_record(&load, VIR_DOMAIN_DIRTYRATE_MEASURED, 40, 3000));
    assert_int_equal(reported_mib_s(&load), 40);
    assert_false(read_record(&load, VIR_DOMAIN_DIRTYRATE_MEASURING, 0, 20000));
    assert_false(vm_load_read_dirty_rate(&load, &(virDomainStatsRecord){0}, 21000));
    assert_int_equal(reported_mib_s(&load), 40);
    assert_true(read_record(&load, VIR_DOMAIN_DIRTYRATE_MEASURED, 0, 22000));
    assert_int_equal(reported_mib_s(&load), 0);
}

static void sampling_never_allocates_guest_memory(void **state _unused_)
{
    static const struct {
        const char *elements;
        bool may_sample;
    } cases[] = {
        {"", true},
        {"<memoryBacking><source type='anonymous'/></memoryBacking>", true},
        {"<memoryBacking><hugepages/><access mode='shared'/></memoryBacking>", true},
        {"<memoryBacking><source type='memfd'/></memoryBacking>", false},
        {"<memoryBacking><source type='file'/></memoryBacking>", false},
        {"<memoryBacking><access mode='shared'/></memoryBacking>", false},
        {"<cpu><numa><cell/><cell memAccess='shared'/></numa></cpu>", false},
        {"<devices><memory model='dimm' access='shared'/></devices>", false},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(freep) char *xml = xasprintf("<domain>%s</domain>", cases[i].elements);
        assert_int_equal(vm_load_may_sample_pages(xml), cases[i].may_sample);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_cgroup_of_the_whole_vm_is_found),
        cmocka_unit_test(sampling_never_allocates_guest_memory),
        cmocka_unit_test(a_booting_vm_is_measured_again_soon),
        cmocka_unit_test(the_dirty_rate_stays_known_between_results),
    };
    if (virInitialize() < 0)
        return 1;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
