/* A VM that a person has moved past Skein is left where it is for a while. */
#include "agent/core/execution/manual_moves.h"
#include "agent/core/model/snapshot.h"
#include "tests/unit/agent/core/execution/acting_world.h"

struct desk {
    struct world w;
    struct manual_moves *handmade;
    struct effects out;
    msec wall; /* the world's clock */
    Skein__HostDetail seen;
    Skein__HostSummary summary;
    Skein__VmDetail vm, *vms[1];
};

static void open_desk(struct desk *d)
{
    world_init(&d->w, 3);
    d->handmade = manual_moves_new();
    d->out = (struct effects){0};
    d->wall = WORLD_WALL;
    skein__vm_detail__init(&d->vm);
    d->vm.uuid = d->w.uuids[1];
    d->vm.name = (char *)vm_names[1];
    d->vm.has_state = d->vm.has_migrated = 1;
    d->vms[0] = &d->vm;
    skein__host_summary__init(&d->summary);
    skein__host_detail__init(&d->seen);
    d->seen.summary = &d->summary;
    d->seen.vms = d->vms;
    d->seen.n_vms = 1;
}

static void close_desk(struct desk *d)
{
    manual_moves_free(d->handmade);
    effects_clear(&d->out);
    world_done(&d->w);
}

/* hv3 looks at its hypervisor: until when is the VM held? */
static msec look(struct desk *d, const struct view_host *before, Skein__VmState state,
                 bool migrated)
{
    struct host *h = &d->w.hosts[2];
    struct step s = step_of(&d->w, h, &d->out);
    s.now.wall = d->wall;
    d->vm.state = state;
    d->vm.migrated = migrated;
    d->vm.has_hold_until_ms = 0;
    manual_moves_look(d->handmade, &s, before, h->reserve, &d->seen);
    return d->vm.has_hold_until_ms ? (msec)d->vm.hold_until_ms : 0;
}

#define RUNNING SKEIN__VM_STATE__VM_RUNNING
#define INCOMING SKEIN__VM_STATE__VM_INCOMING

static const struct view_host empty = {.name = "hv3"};

static void what_came_by_hand_is_held(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    assert_int_equal(look(&d, &empty, INCOMING, false), 0);
    assert_int_equal(look(&d, &empty, RUNNING, true), WORLD_WALL + SNAPSHOT_HUMAN_MS);
    assert_true(d.vm.has_own_hold_until_ms && d.vm.own_hold_until_ms == 0);
    struct view_host before = empty;
    before.vms = d.vms;
    before.n_vms = 1;
    d.wall += SNAPSHOT_HUMAN_MS / 2; /* it is not counted from each look anew */
    assert_int_equal(look(&d, &before, RUNNING, true), WORLD_WALL + SNAPSHOT_HUMAN_MS);

    /* and not forgotten by an agent that is restarted */
    const struct effect *kept = NULL;
    for (size_t i = 0; i < d.out.n; i++)
        if (d.out.items[i].kind == EFFECT_JOURNAL && d.out.items[i].data != NULL)
            kept = &d.out.items[i];
    assert_non_null(kept);
    Skein__JournalRecord *record = skein__journal_record__unpack(NULL, kept->len, kept->data);
    manual_moves_free(d.handmade);
    d.handmade = manual_moves_new();
    manual_moves_load(d.handmade, record);
    skein__journal_record__free_unpacked(record, NULL);
    assert_int_equal(look(&d, NULL, RUNNING, true), WORLD_WALL + SNAPSHOT_HUMAN_MS);
    d.wall += SNAPSHOT_HUMAN_MS / 2;
    assert_int_equal(look(&d, &before, RUNNING, true), 0);
    close_desk(&d);
}

static void other_vms_are_not(void **state)
{
    (void)state;
    struct desk d;
    open_desk(&d);
    assert_int_equal(look(&d, NULL, RUNNING, true), 0);    /* it was here before this agent */
    assert_int_equal(look(&d, &empty, RUNNING, false), 0); /* it was started here */
    close_desk(&d);
}

static void what_was_reserved_is_not(void **state)
{
    (void)state;
    struct attempt t;
    attempt_init(&t);
    send_start(&t.w, 1, "hv1", &t.permit, &t.body, t.approvals, t.n_approvals, false);
    run(&t.w, 1500);
    const struct reserve *reserve = t.w.hosts[2].reserve;
    assert_true(reserve_expected(reserve, t.w.uuids[1], t.w.now));
    assert_false(reserve_expected(reserve, t.w.uuids[0], t.w.now));
    run(&t.w, 18500);
    assert_int_equal(t.w.migrate_calls[1], 1);
    assert_int_equal(reserve_count(reserve), 0);
    assert_true(
        reserve_expected(reserve, t.w.uuids[1], t.w.now)); /* it may not have been seen yet */
    run(&t.w, 30000);
    assert_false(reserve_expected(reserve, t.w.uuids[1], t.w.now));
    attempt_done(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_came_by_hand_is_held),
        cmocka_unit_test(other_vms_are_not),
        cmocka_unit_test(what_was_reserved_is_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
