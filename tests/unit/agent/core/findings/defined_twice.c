/* A VM that is defined on several hosts starts only where it last ran. */
#include "tests/lib/test.h"

#include "agent/core/findings/defined_twice.h"

#define VM "00000001-0000-4000-8000-000000000000"
#define STOPPED SKEIN__VM_STATE__VM_STOPPED

struct fleet {
    struct view *view;
    struct ha *ha;
    msec now;
};

static void fleet_done(struct fleet *f)
{
    view_free(f->view);
    ha_free(f->ha);
}

#define WITH_FLEET _cleanup_(fleet_done) struct fleet f = {view_new(), ha_new(), 0}

static void report(struct fleet *f, const char *host, Skein__VmState state, uint64_t last_run_ms)
{
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *list[] = {&vm};
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    f->now += 1000;
    summary.host = (char *)(uintptr_t)host;
    summary.has_sequence = 1;
    summary.sequence = (uint64_t)f->now;
    vm.uuid = (char *)VM;
    vm.name = (char *)"wiki";
    vm.has_state = vm.has_last_run_ms = 1;
    vm.state = state;
    vm.last_run_ms = last_run_ms;
    detail.summary = &summary;
    detail.vms = list;
    detail.n_vms = 1;
    view_member(f->view, host, &(struct view_member){0});
    view_detail(f->view, &detail, (struct moment){f->now, f->now, {0}}, false);
}

/* The inventory records the VM as stopped on the first host that reports it. */
static void record(struct fleet *f, const char *host)
{
    struct err err;
    Skein__VmReport vm = SKEIN__VM_REPORT__INIT, *list[] = {&vm};
    Skein__HostStatement statement = SKEIN__HOST_STATEMENT__INIT;
    vm.uuid = (char *)VM;
    vm.presence = HA_PRESENCE(STOPPED);
    statement.sequence = 1;
    statement.vms = list;
    statement.n_vms = 1;
    assert_ok(
        ha_apply_statement(f->ha, host, &statement, (struct ha_time){.index = 1, .at = 1}, &err),
        &err);
}

/* Returns the only host that may start the VM, "any", or the refusal. */
static const char *start(const struct fleet *f, const char *to)
{
    static struct err err;
    const char *only;
    if (duplicate_vm_find_allowed_start_host(f->view, f->ha, VM, to, &only, &err) < 0)
        return err.msg;
    return only != NULL ? only : "any";
}

static size_t findings(const struct fleet *f)
{
    _cleanup_(freep) struct defined_twice *items = NULL;
    size_t total, n = duplicate_vm_list_defined_twice(f->view, f->ha, 10, &items, &total);
    assert_int_equal(n, total);
    return n;
}

static void one_definition_starts_anywhere(void **state _unused_)
{
    WITH_FLEET;
    report(&f, "hv1", STOPPED, 0);
    report(&f, "hv2", SKEIN__VM_STATE__VM_INCOMING, 0);
    assert_string_equal(start(&f, "hv3"), "any");
    assert_int_equal(findings(&f), 0);
}

static void the_last_run_counts_and_not_the_last_report(void **state _unused_)
{
    WITH_FLEET;
    struct err err;
    record(&f, "hv2");
    report(&f, "hv2", STOPPED, 2000);
    report(&f, "hv1", STOPPED, 1000);
    assert_string_equal(start(&f, NULL), "hv2");
    assert_string_equal(start(&f, "hv2"), "hv2");
    assert_non_null(strstr(start(&f, "hv1"), "starts only on hv2"));
    assert_non_null(strstr(start(&f, "hv3"), "starts only on hv2"));
    assert_ok(duplicate_vm_check_offline_move(f.view, f.ha, VM, "hv1", &err), &err);
    assert_int_equal(duplicate_vm_check_offline_move(f.view, f.ha, VM, "hv3", &err), -ERR_CONFLICT);
    report(&f, "hv3", STOPPED, 0);
    assert_string_equal(start(&f, NULL), "hv2");
    assert_int_equal(findings(&f), 1);
}

static void without_a_known_run_no_host_starts_it(void **state _unused_)
{
    WITH_FLEET;
    record(&f, "hv2");
    report(&f, "hv1", STOPPED, 0);
    report(&f, "hv2", STOPPED, 0);
    assert_non_null(strstr(start(&f, "hv2"), "both hv2 and hv1, and it is not known"));
    report(&f, "hv1", STOPPED, 1000); /* hv2 has an older agent, which reports no time */
    assert_non_null(strstr(start(&f, NULL), "it is not known"));
}

static void an_unreachable_host_keeps_its_claim(void **state _unused_)
{
    WITH_FLEET;
    record(&f, "hv2");
    report(&f, "hv1", STOPPED, 1000);
    view_member(f.view, "hv2", &(struct view_member){.gone = true});
    assert_non_null(strstr(start(&f, NULL), "recorded on hv2, which is unreachable"));
}

static void a_running_vm_with_an_old_definition_is_a_finding(void **state _unused_)
{
    WITH_FLEET;
    report(&f, "hv1", STOPPED, 1000);
    report(&f, "hv2", SKEIN__VM_STATE__VM_RUNNING, 0);
    assert_int_equal(findings(&f), 1);
    view_member(f.view, "hv1", &(struct view_member){.gone = true});
    assert_int_equal(findings(&f), 0);
}

static void a_copy_that_the_inventory_lacks_outdates_no_definition(void **state _unused_)
{
    WITH_FLEET;
    _cleanup_(freep) struct defined_twice *items = NULL;
    size_t total;
    record(&f, "hv1");
    report(&f, "hv1", STOPPED, 1000);
    report(&f, "hv3", SKEIN__VM_STATE__VM_RUNNING, 0);
    assert_int_equal(duplicate_vm_list_defined_twice(f.view, f.ha, 1, &items, &total), 1);
    assert_false(items[0].is_certain);
}

static void assert_remedy(const struct defined_twice *d, const char *command)
{
    _cleanup_(freep) char *remedy = duplicate_vm_describe_remedy(d);
    assert_true(strlen(remedy) >= strlen(command));
    assert_string_equal(remedy + strlen(remedy) - strlen(command), command);
}

static void no_remedy_removes_a_last_definition(void **state _unused_)
{
    Skein__DiskImage overlay = {.target = (char *)"vda", .path = (char *)"/vms/overlay"};
    Skein__DiskImage *disks[] = {&overlay};
    Skein__VmDetail vm = {.uuid = (char *)VM, .name = (char *)"wiki", .has_persistent = 1};
    Skein__VmDetail copy = vm;
    const struct defined_twice d = {&vm, "hv2", "hv1", &copy, true};
    assert_remedy(&d, "on hv1, run: virsh dumpxml --security-info wiki | virsh -c "
                      "qemu+tls://hv2/system define /dev/stdin");
    vm.disks = disks;
    vm.n_disks = 1;
    assert_remedy(
        &d, "on hv2, run: virsh dumpxml --inactive --security-info wiki | virsh define /dev/stdin");
    vm.persistent = 1;
    assert_remedy(&d, "on hv1, run: virsh undefine --keep-nvram --keep-tpm wiki");
    copy.name = (char *)"old-name"; /* "wiki" may be another VM on hv1 */
    assert_remedy(&d, "on hv1, run: virsh undefine --keep-nvram --keep-tpm " VM);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_definition_starts_anywhere),
        cmocka_unit_test(the_last_run_counts_and_not_the_last_report),
        cmocka_unit_test(without_a_known_run_no_host_starts_it),
        cmocka_unit_test(an_unreachable_host_keeps_its_claim),
        cmocka_unit_test(a_running_vm_with_an_old_definition_is_a_finding),
        cmocka_unit_test(a_copy_that_the_inventory_lacks_outdates_no_definition),
        cmocka_unit_test(no_remedy_removes_a_last_definition),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
