/* The doctor names the storage setting that a VM needs. */
#include "tests/lib/test.h"

#include "agent/io/http/doctor_storage.h"
#include "agent/io/hypervisor/hypervisor.h"

/* A running VM with a local disk and a disk without a lock. */
static Skein__VmDetail vm_with(Skein__Tag **tags, size_t n_tags)
{
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    vm.name = (char *)"db";
    vm.state = SKEIN__VM_STATE__VM_RUNNING;
    vm.local_disk_mib = 100;
    vm.unlocked = 1;
    vm.tags = tags;
    vm.n_tags = n_tags;
    return vm;
}

static Skein__Tag tag_of(const char *key, const char *value)
{
    Skein__Tag tag = SKEIN__TAG__INIT;
    tag.key = (char *)key;
    tag.value = (char *)value;
    return tag;
}

static void a_host_gets_advice_until_the_rules_are_decided(void **state _unused_)
{
    Skein__Tag stay = tag_of("storage.local", "stay"),
               refuse = tag_of("storage.unlocked", "refuse");
    Skein__Tag *tags[] = {&stay, &refuse};
    Skein__VmDetail vm = vm_with(tags, 0), *vms[] = {&vm};
    const struct view_host host = {.vms = vms, .n_vms = 1};
    struct hv_findings f = {0};
    doctor_report_missing_storage_settings(NULL, NULL, &host, 0, &f);
    assert_int_equal(f.n, 2);
    assert_true(f.items[0].advice && f.items[1].advice);
    assert_non_null(strstr(f.items[0].remedy, "skein config set storage.local drain"));
    assert_non_null(strstr(f.items[1].remedy, "skein config set storage.unlocked allow"));
    vm.n_tags = 2;
    f.n = 0;
    doctor_report_missing_storage_settings(NULL, NULL, &host, 0, &f);
    assert_int_equal(f.n, 0);
}

static void a_local_disk_is_no_obstacle_if_drains_copy_it(void **state _unused_)
{
    static const struct {
        const char *tag, *remedy;
        bool is_advice;
    } cases[] = {{NULL, "skein config set storage.local drain", false},
                 {"stay", "skein vm tag", false},
                 {"drain", "a drain copies the disk", true}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        Skein__Tag tag = tag_of("storage.local", cases[i].tag), *tags[] = {&tag};
        const Skein__VmDetail vm = vm_with(tags, cases[i].tag != NULL);
        struct hv_findings f = {0};
        finding_add(&f, "LOCAL_DISK", NULL, "disk vda is on this host only");
        doctor_adjust_local_disk_findings(NULL, &vm, &f);
        assert_int_equal(f.items[0].advice, cases[i].is_advice);
        assert_non_null(strstr(f.items[0].remedy, cases[i].remedy));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_host_gets_advice_until_the_rules_are_decided),
        cmocka_unit_test(a_local_disk_is_no_obstacle_if_drains_copy_it)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
