/* Migrations that users start without Skein count against the concurrency limits. */
#include "tests/unit/agent/core/leader/leader_fixture.h"

/* The link into a host is shared with those who move VMs by virsh. */
static void what_comes_by_hand_takes_a_place(void **state)
{
    (void)state;
    WITH_WORLD(10);
    w.vm_at[5] = 2;
    w.arriving[5] = true;
    run_to_ongoing(&w); /* vm0 goes there, too */
    for (msec end = w.now + MINUTE; w.now < end;)
        world_tick(&w);
    assert_int_equal(w.starts, 0);
    w.arriving[5] = false;
    run_until(&w, S(SUCCEEDED), MINUTE);
    assert_int_equal(w.starts, 1);
}

/* And so is the link out of it: two may leave a host at once. */
static void what_leaves_by_hand_takes_a_place(void **state)
{
    (void)state;
    WITH_WORLD(10);
    for (int vm = 4; vm < 6; vm++) {
        w.vm_at[vm] = 3;
        w.leaving[vm] = 1; /* hv1, as vm0 */
        w.arriving[vm] = true;
    }
    run_to_ongoing(&w);
    for (msec end = w.now + MINUTE; w.now < end;)
        world_tick(&w);
    assert_int_equal(w.starts, 0);
    w.arriving[4] = false;
    run_until(&w, S(SUCCEEDED), MINUTE);
    assert_int_equal(w.starts, 1);
}

static void a_dead_destination_frees_the_slots_of_its_source(void **state _unused_)
{
    WITH_WORLD(10);
    for (int vm = 4; vm < 6; vm++) {
        w.vm_at[vm] = 3;
        w.leaving[vm] = 1; /* hv1, as vm0 */
        w.arriving[vm] = true;
    }
    run_to_ongoing(&w);
    world_run(&w, 10000);
    assert_int_equal(w.starts, 0);
    w.host_up[3] = false;
    run_until(&w, S(SUCCEEDED), MINUTE);
    assert_int_equal(w.starts, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_comes_by_hand_takes_a_place),
        cmocka_unit_test(what_leaves_by_hand_takes_a_place),
        cmocka_unit_test(a_dead_destination_frees_the_slots_of_its_source),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
