/* A VM that two hosts run at once is told from one that has just moved. */
#include "tests/lib/test.h"

#include "agent/core/findings/duplicate_vm.h"

#define VM "00000001-0000-4000-8000-000000000000"
#define GONE ((Skein__VmState)99) /* it is not there */

static void look(struct view *v, const char *host, Skein__VmState state, msec mono)
{
    Skein__HostSummary s = SKEIN__HOST_SUMMARY__INIT;
    Skein__VmDetail other = SKEIN__VM_DETAIL__INIT, vm = SKEIN__VM_DETAIL__INIT;
    Skein__VmDetail *list[] = {&other, &vm};
    Skein__HostDetail d = SKEIN__HOST_DETAIL__INIT;
    s.host = (char *)(uintptr_t)host;
    s.has_sequence = 1;
    s.sequence = (uint64_t)mono;
    other.uuid = (char *)(uintptr_t)host; /* each host has one of its own */
    other.has_state = vm.has_state = 1;
    other.state = SKEIN__VM_STATE__VM_RUNNING;
    vm.uuid = (char *)(uintptr_t)VM;
    vm.state = state;
    d.summary = &s;
    d.vms = list;
    d.n_vms = state == GONE ? 1 : 2;
    view_detail(v, &d, (struct moment){mono, mono, {0}}, false);
}

static size_t found(const struct view *v)
{
    struct duplicate_vm *items;
    size_t n = duplicate_vm_find(v, &items);
    if (n > 0) {
        assert_string_equal(items[0].vm->uuid, VM);
        assert_string_equal(items[0].hosts[0], "hv1");
        assert_string_equal(items[0].hosts[1], "hv2");
    }
    free(items);
    return n;
}

static void one_that_has_moved_is_not(void **state)
{
    (void)state;
    struct view *v = view_new();
    assert_int_equal(found(v), 0);
    for (msec t = 1000; t <= 60000; t += 2000)
        look(v, "hv1", SKEIN__VM_STATE__VM_RUNNING, t);
    look(v, "hv2", SKEIN__VM_STATE__VM_INCOMING, 50000);
    for (msec t = 61000; t <= 99000; t += 2000) { /* hv1 has not said yet that it left */
        look(v, "hv2", SKEIN__VM_STATE__VM_RUNNING, t);
        assert_int_equal(found(v), 0);
    }
    look(v, "hv1", GONE, 99500);
    look(v, "hv1", SKEIN__VM_STATE__VM_RUNNING, 100000); /* and back */
    look(v, "hv2", SKEIN__VM_STATE__VM_STOPPED, 101000);
    look(v, "hv1", SKEIN__VM_STATE__VM_RUNNING, 130000);
    assert_int_equal(found(v), 0);
    view_free(v);
}

static void one_that_both_go_on_running_is(void **state)
{
    (void)state;
    struct view *v = view_new();
    look(v, "hv1", SKEIN__VM_STATE__VM_RUNNING, 1000);
    look(v, "hv2", SKEIN__VM_STATE__VM_RUNNING, 2000);
    look(v, "hv1", SKEIN__VM_STATE__VM_RUNNING, 11000);
    look(v, "hv2", SKEIN__VM_STATE__VM_RUNNING, 30000);
    assert_int_equal(found(v), 0);
    look(v, "hv1", SKEIN__VM_STATE__VM_RUNNING, 12000);
    assert_int_equal(found(v), 1);
    view_member(v, "hv2", &(struct view_member){.gone = true}); /* and its copy with it */
    assert_int_equal(found(v), 0);
    view_member(v, "hv2", &(struct view_member){0});
    assert_int_equal(found(v), 1);
    look(v, "hv2", SKEIN__VM_STATE__VM_STOPPED, 31000);
    assert_int_equal(found(v), 0);
    view_free(v);
}

struct defined {
    const char *name, *uuid;
    uint64_t disk_key;
    bool is_running;
};

static void define(struct view *v, const char *host, struct defined defined)
{
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__DiskImage disk = SKEIN__DISK_IMAGE__INIT, *disks = &disk;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *vms = &vm;
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    summary.host = (char *)(uintptr_t)host;
    disk.keys = &defined.disk_key;
    disk.n_keys = 1;
    vm.name = (char *)(uintptr_t)defined.name;
    vm.uuid = (char *)(uintptr_t)defined.uuid;
    vm.has_state = 1;
    vm.state = defined.is_running ? SKEIN__VM_STATE__VM_RUNNING : SKEIN__VM_STATE__VM_STOPPED;
    vm.disks = &disks;
    vm.n_disks = 1;
    detail.summary = &summary;
    detail.vms = &vms;
    detail.n_vms = 1;
    view_detail(v, &detail, (struct moment){1000, 1000, {0}}, false);
}

static void a_recreated_vm_has_the_same_name_and_disk(void **state _unused_)
{
    static const struct {
        struct defined hv1, hv2;
        const char *shut_off_on; /* NULL: no finding */
    } cases[] = {
        {{"web", "a", 7, true}, {"web", "b", 7, false}, "hv2"},
        {{"web", "a", 7, false}, {"web", "b", 7, true}, "hv1"},
        {{"web", "a", 7, false}, {"web", "b", 7, false}, "hv1"},
        {{"web", "a", 7, true}, {"web", "b", 8, false}, NULL},
        {{"web", "a", 7, true}, {"rescue", "b", 7, false}, NULL},
        /* Other findings cover these two. */
        {{"web", "a", 7, true}, {"web", "a", 7, false}, NULL},
        {{"web", "a", 7, true}, {"web", "b", 7, true}, NULL},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct duplicate_definition pairs[2];
        struct view *v = view_new();
        define(v, "hv1", cases[i].hv1);
        define(v, "hv2", cases[i].hv2);
        size_t n = duplicate_vm_find_recreated(v, NULL, pairs, ARRAY_SIZE(pairs));
        assert_int_equal(n, cases[i].shut_off_on != NULL);
        if (n > 0)
            assert_string_equal(pairs[0].hosts[0], cases[i].shut_off_on);
        view_free(v);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_that_has_moved_is_not),
        cmocka_unit_test(one_that_both_go_on_running_is),
        cmocka_unit_test(a_recreated_vm_has_the_same_name_and_disk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
