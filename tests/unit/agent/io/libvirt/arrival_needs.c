/* What a VM needs on arrival: its usable and swapped memory, and the version of its QEMU. */
#include "tests/lib/test.h"

#include "agent/io/definition/xml.h"
#include "agent/io/host/qemu_log.h"
#include "agent/io/libvirt/observe/vm_load.h"

static uint64_t memory_mib_with(const char *model, const char *target)
{
    struct err err;
    _cleanup_(domain_xml_done) struct domain_xml d = {0};
    _cleanup_(freep) char *xml = xasprintf(
        "<domain><name>a</name><uuid>00000001-0000-4000-8000-000000000000</uuid><vcpu>1</vcpu>"
        "<memory unit='GiB'>9</memory><devices><memory model='%s'>"
        "<target><size unit='GiB'>8</size>%s</target></memory></devices></domain>",
        model, target);
    assert_ok(domain_xml_parse(xml, &d, &err), &err);
    return d.vm->memory_mib;
}

static void only_pluggable_memory_counts(void **state _unused_)
{
    assert_int_equal(memory_mib_with("dimm", ""), 9216);
    assert_int_equal(memory_mib_with("virtio-mem", "<requested>0</requested>"), 1024);
    assert_int_equal(memory_mib_with("virtio-mem", "<requested unit='GiB'>2</requested>"), 3072);
    assert_int_equal(
        memory_mib_with("virtio-mem", "<requested>0</requested><current>2048</current>"), 1026);
}

static void swapped_memory_is_read(void **state _unused_)
{
    assert_int_equal(vm_load_parse_swapped_mib("VmPTE:\t 64 kB\nVmSwap:\t  524288 kB\n"), 512);
    assert_int_equal(vm_load_parse_swapped_mib(NULL), 0);
}

#define STARTED(version)                                                                           \
    "2026-11-22 12:00:00.000+0000: starting up libvirt version: 9.0.0, package: 9.0.0-4 "          \
    "(Debian), qemu version: " version ", kernel: 6.1.0\n"
#define ENDED "2026-11-22 13:00:00.000+0000: shutting down, reason=migrated\n"

static void the_last_start_has_the_version(void **state _unused_)
{
    _cleanup_(freep) char *version =
        qemu_log_parse_version(STARTED("6.2.0") ENDED STARTED("7.2.22Debian 1:7.2+dfsg-7"));
    assert_string_equal(version, "7.2.22");
    assert_null(qemu_log_parse_version(STARTED("6.2.0") ENDED));
    assert_null(qemu_log_parse_version(STARTED("")));
    assert_null(qemu_log_parse_version(""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_pluggable_memory_counts),
        cmocka_unit_test(swapped_memory_is_read),
        cmocka_unit_test(the_last_start_has_the_version),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
