/* A reservation ends when its time is up, or when its VM runs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/core/model/reservations.h"
#include "proto/canon.h"

/* Host a runs the first n of these VMs, which all have the same size. */
static void report(struct view *view, size_t n)
{
    static char *const names[] = {"old", "named", "other"};
    static char *const uuids[] = {"00000000-0000-4000-8000-000000000001",
                                  "00000000-0000-4000-8000-000000000002",
                                  "00000000-0000-4000-8000-000000000003"};
    Skein__VmDetail vms[3], *list[3];
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    for (size_t i = 0; i < n; i++) {
        skein__vm_detail__init(list[i] = &vms[i]);
        vms[i].name = names[i];
        vms[i].uuid = uuids[i];
        vms[i].has_state = vms[i].has_vcpus = vms[i].has_memory_mib = 1;
        vms[i].state = SKEIN__VM_STATE__VM_RUNNING;
        vms[i].vcpus = 1;
        vms[i].memory_mib = 512;
    }
    summary.host = "a";
    summary.has_sequence = 1;
    summary.sequence = n;
    detail.summary = &summary;
    detail.vms = list;
    detail.n_vms = n;
    view_detail(view, &detail, (struct moment){.mono = (msec)n, .wall = (msec)n}, true);
}

static void reserve(struct reservations *r, const struct view *view, const char *name)
{
    _cleanup_json_ json_t *vm =
        json_pack("{s:s*, s:i, s:i}", "name", name, "vcpus", 1, "memory_mib", 512);
    reservations_add(r, view, "a", vm, (struct reservation_terms){.id = 1, .until = 1000});
}

static size_t held(struct reservations *r, const struct view *view, msec now)
{
    _cleanup_json_ json_t *snapshot = json_object();
    reservations_put(r, view, now, snapshot);
    return json_array_size(json_object_get(snapshot, "reservations"));
}

static void test_each_vm_ends_one_reservation(void **state)
{
    (void)state;
    struct view *view = view_new();
    struct reservations *r = reservations_new();
    report(view, 1);
    reserve(r, view, NULL);
    reserve(r, view, NULL);
    reserve(r, view, "named");
    reserve(r, view, "named");
    assert_int_equal(held(r, view, 0), 3);
    report(view, 2);
    assert_int_equal(held(r, view, 0), 2);
    report(view, 3);
    assert_int_equal(held(r, view, 999), 1);
    assert_int_equal(held(r, view, 1000), 0);
    assert_int_equal(reservations_count(r), 3); /* a cached snapshot lacks the two new VMs */
    reservations_prune(r, view, 0);
    assert_int_equal(reservations_count(r), 1);
    reservations_free(r);
    view_free(view);
}

static void test_a_new_leader_keeps_reservations(void **state)
{
    (void)state;
    const struct moment old_clock = {.mono = 0, .wall = 5000},
                        new_clock = {.mono = 70, .wall = 5400};
    struct view *view = view_new();
    struct reservations *old = reservations_new(), *r = reservations_new();
    report(view, 1);
    reserve(old, view, NULL);
    reserve(old, view, "named");
    Skein__Reservations *stored = reservations_take_changes(old, view, old_clock);
    assert_null(reservations_take_changes(old, view, old_clock));
    reservations_load(r, 2, stored->added, stored->n_added, new_clock);
    assert_int_equal(held(r, view, 669), 2);
    assert_int_equal(held(r, view, 670), 0);
    report(view, 3); /* the new leader cannot tell which VM is the unnamed one */
    Skein__Reservations *changes = reservations_take_changes(r, view, new_clock);
    assert_int_equal(changes->n_added, 0);
    assert_int_equal(changes->n_ended, 1);
    assert_int_equal(changes->ended[0], stored->added[1]->key);
    skein__reservations__free_unpacked(changes, NULL);
    reservations_load(r, 2, stored->added + 1, 1, new_clock); /* both changes were lost */
    changes = reservations_take_changes(r, view, new_clock);
    assert_int_equal(changes->added[0]->key, stored->added[0]->key);
    assert_int_equal(changes->ended[0], stored->added[1]->key);
    skein__reservations__free_unpacked(changes, NULL);
    skein__reservations__free_unpacked(stored, NULL);
    reservations_free(old);
    reservations_free(r);
    view_free(view);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_vm_ends_one_reservation),
                                       cmocka_unit_test(test_a_new_leader_keeps_reservations)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
