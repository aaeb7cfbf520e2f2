/* Which files the planner has all hosts look for. */
#include "tests/lib/test.h"

#include "agent/core/storage/sought.h"

static void look(struct view *v, const char *host, char **needs, size_t n)
{
    Skein__HostSummary s = SKEIN__HOST_SUMMARY__INIT;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *list[] = {&vm};
    Skein__HostDetail d = SKEIN__HOST_DETAIL__INIT;
    s.host = vm.uuid = (char *)(uintptr_t)host;
    vm.needs = needs;
    vm.n_needs = n;
    d.summary = &s;
    d.vms = list;
    d.n_vms = 1;
    view_detail(v, &d, (struct moment){1000, 1000, {0}}, false);
}

static void each_once_and_no_other_need(void **state)
{
    (void)state;
    char kernel[] = "present@kernel:/opt/z", medium[] = "sought@sda:/data/a b.iso",
         listed[] = "file/cd@sdb:/srv/iso/c.iso 12";
    char *one[] = {kernel, listed}, *two[] = {kernel, medium};
    struct view *v = view_new();
    look(v, "hv1", one, 2);
    look(v, "hv2", two, 2);
    Skein__Sought *sought = sought_gather(v, NULL);
    assert_int_equal(sought->n_paths, 2);
    assert_string_equal(sought->paths[0], "/data/a b.iso");
    assert_string_equal(sought->paths[1], "/opt/z");
    const struct view_host *hv2 = view_find(v, "hv2");
    Skein__VmDetail *const *vms = (Skein__VmDetail *const *)hv2->vms;
    assert_true(sought_lacks(NULL, vms, hv2->n_vms));
    assert_false(sought_lacks(sought, vms, hv2->n_vms));
    Skein__VmDetail managed = *vms[0], *only = &managed;
    managed.manager = (char *)"oVirt";
    assert_false(sought_lacks(NULL, &only, 1));
    sought_free(sought);
    view_free(v);
}

static void no_more_than_the_limit(void **state)
{
    (void)state;
    char *needs[SOUGHT_MAX + 5];
    for (size_t i = 0; i < ARRAY_SIZE(needs); i++)
        needs[i] = xasprintf("present@kernel:/opt/%zu", i);
    struct view *v = view_new();
    look(v, "hv1", needs, ARRAY_SIZE(needs));
    Skein__Sought *sought = sought_gather(v, NULL);
    assert_int_equal(sought->n_paths, SOUGHT_MAX);
    sought_free(sought);
    view_free(v);
    for (size_t i = 0; i < ARRAY_SIZE(needs); i++)
        free(needs[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_once_and_no_other_need),
                                       cmocka_unit_test(no_more_than_the_limit)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
