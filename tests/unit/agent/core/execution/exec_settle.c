/* How the source derives a migration's outcome from the VM's state on both hosts. */
#include "agent/core/execution/action.h"
#include "tests/unit/agent/core/execution/acting_world.h"

/* What its owner did to it meanwhile is an end like any other; what nobody can have wanted is not.
 */
static void what_its_owner_did_is_no_riddle(void **state)
{
    (void)state;
    const struct hv_seen
        gone = {0},
        off = {.present = true, .state = SKEIN__VM_STATE__VM_STOPPED, .persistent = true},
        runs = {.present = true, .state = SKEIN__VM_STATE__VM_RUNNING, .persistent = true},
        held = {.present = true,
                .state = SKEIN__VM_STATE__VM_PAUSED,
                .persistent = true,
                .reason = HV_REASON_USER},
        io = {.present = true,
              .state = SKEIN__VM_STATE__VM_PAUSED,
              .persistent = true,
              .reason = "input or output failed"},
        sent = {.present = true,
                .state = SKEIN__VM_STATE__VM_PAUSED,
                .persistent = true,
                .reason = HV_REASON_POSTCOPY},
        crashed = {.present = true, .state = SKEIN__VM_STATE__VM_CRASHED, .persistent = true};

    const struct {
        const struct hv_seen *here, *there;
        enum settled want;
    } cases[] = {
        {&held, &gone, SETTLED_STOPPED}, {&held, &off, SETTLED_STOPPED},
        {&io, &gone, SETTLED_STOPPED},   {&crashed, &gone, SETTLED_STOPPED},
        {&gone, &held, SETTLED_MOVED},   {&off, &held, SETTLED_MOVED},
        {&gone, &io, SETTLED_ODD},       {&gone, &crashed, SETTLED_ODD},
        {&sent, &gone, SETTLED_ODD},     {&held, &runs, SETTLED_ODD},
        {&held, &held, SETTLED_ODD},     {&runs, &runs, SETTLED_ODD},
        {&off, &off, SETTLED_ODD},
    };

    Skein__JournalRecord record = SKEIN__JOURNAL_RECORD__INIT;
    record.state = SKEIN__JOURNAL_STATE__JOURNAL_STARTED;
    record.persistent = record.has_persistent = 1;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct action a = {.record = &record, .journaled = true};
        a.here = (struct glance){.done = true, .known = true, .seen = *cases[i].here};
        a.there = (struct glance){.done = true, .known = true, .seen = *cases[i].there};
        assert_int_equal(settle_decide(&a), cases[i].want);
    }
}

/* Of a VM that is shut off only the definition goes. Never is the source's given up for one that
 * may be older. */
static void a_definition_has_moved_when_the_source_has_none(void **state)
{
    (void)state;
    const struct hv_seen gone = {0},
                         off = {.present = true,
                                .state = SKEIN__VM_STATE__VM_STOPPED,
                                .persistent = true},
                         runs = {.present = true,
                                 .state = SKEIN__VM_STATE__VM_RUNNING,
                                 .persistent = true};

    const struct {
        const struct hv_seen *here, *there;
        enum settled want;
    } cases[] = {
        {&off, &gone, SETTLED_STAYED}, {&gone, &off, SETTLED_MOVED},  {&off, &off, SETTLED_STAYED},
        {&off, &runs, SETTLED_MOVED},  {&runs, &off, SETTLED_STAYED}, {&runs, &runs, SETTLED_ODD},
        {&gone, &gone, SETTLED_GONE},
    };

    Skein__JournalRecord record = SKEIN__JOURNAL_RECORD__INIT;
    record.state = SKEIN__JOURNAL_STATE__JOURNAL_STARTED;
    record.persistent = record.has_persistent = 1;
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct action a = {.record = &record, .journaled = true};
        a.move.how.mode = MIGRATE_OFFLINE;
        a.here = (struct glance){.done = true, .known = true, .seen = *cases[i].here};
        a.there = (struct glance){.done = true, .known = true, .seen = *cases[i].there};
        assert_int_equal(settle_decide(&a), cases[i].want);
    }
}

static void a_definition_made_during_the_migration_is_kept(void **state)
{
    (void)state;
    Skein__JournalRecord record = SKEIN__JOURNAL_RECORD__INIT; /* the VM was transient */
    record.state = SKEIN__JOURNAL_STATE__JOURNAL_STARTED;
    struct action a = {.record = &record, .journaled = true};
    a.here = a.there = (struct glance){.done = true, .known = true};
    a.there.seen = (struct hv_seen){.present = true, .state = SKEIN__VM_STATE__VM_RUNNING};
    assert_int_equal(settle_decide(&a), SETTLED_MOVED);

    a.here.seen =
        (struct hv_seen){.present = true, .persistent = true, .state = SKEIN__VM_STATE__VM_STOPPED};
    assert_int_equal(settle_decide(&a), SETTLED_ODD);

    a.there.seen.persistent = true;
    assert_int_equal(settle_decide(&a), SETTLED_MOVED);
}

static struct action *settling_action(uint64_t migrate)
{
    struct action *a = xcalloc(1, sizeof *a);
    Skein__JournalRecord r = SKEIN__JOURNAL_RECORD__INIT;
    r.has_state = 1;
    r.state = SKEIN__JOURNAL_STATE__JOURNAL_STARTED;
    r.plan = r.action = r.vm = r.uuid = r.from = r.to = (char *)"x";
    a->record = (Skein__JournalRecord *)codec_copy(&r.base);
    a->migrate = migrate;
    a->state = EXEC_SETTLE;
    a->deadline_mono = INT64_MAX;
    return a;
}

/* Reports the same observations for up to a minute, and returns the time until the state changes.
 */
static msec observe_until_change(struct world *w, struct action *a, struct hv_seen here,
                                 struct hv_seen there)
{
    struct effects out = {0};
    enum exec_state first = a->state;
    msec begin = w->now;
    for (; a->state == first && w->now < begin + 60000; w->now += 500) {
        struct step s = step_of(w, &w->hosts[0], &out);
        a->round = true;
        a->here = (struct glance){.done = true, .known = true, .seen = here};
        a->there = (struct glance){.done = true, .known = true, .seen = there};
        (first == EXEC_SETTLE ? settle_tick : settle_watch)(a, &s);
        effects_clear(&out);
    }
    return w->now - begin;
}

/* Both hosts have the definition: for so long is a move not said to have failed. */
static msec until_it_stayed(uint64_t migrate)
{
    struct world w;
    struct hv_seen off = {.present = true, .state = SKEIN__VM_STATE__VM_STOPPED};
    world_init(&w, 1);
    struct action *a = settling_action(migrate);
    a->move.how.mode = MIGRATE_OFFLINE;
    msec took = observe_until_change(&w, a, off, off);
    assert_int_equal(a->state, EXEC_UNDONE);
    action_free(a);
    world_done(&w);
    return took;
}

static void a_migration_call_that_never_returns_needs_an_operator(void **state)
{
    (void)state;
    struct world w;
    struct hv_seen running = {.present = true, .state = SKEIN__VM_STATE__VM_RUNNING}, absent = {0};
    world_init(&w, 1);
    struct action *a = settling_action(7);
    a->migrating = true;
    assert_in_range(observe_until_change(&w, a, running, absent), 30000, 31000);
    assert_int_equal(a->state, EXEC_NEEDS_OPERATOR);
    assert_non_null(strstr(a->record->message, "restart libvirtd on the source"));
    assert_non_null(strstr(a->record->message, "restart the VM if it still cannot be migrated"));
    observe_until_change(&w, a, running, absent);
    assert_int_equal(a->state, EXEC_NEEDS_OPERATOR);
    a->migrating = false; /* libvirtd has restarted */
    observe_until_change(&w, a, running, absent);
    assert_int_equal(a->state, EXEC_UNDONE);
    action_free(a);
    world_done(&w);
}

static void an_action_needs_an_operator_until_the_destination_has_the_definition(void **state)
{
    (void)state;
    struct world w;
    struct hv_seen defined = {
        .present = true, .persistent = true, .state = SKEIN__VM_STATE__VM_STOPPED};
    struct hv_seen running = {.present = true, .state = SKEIN__VM_STATE__VM_RUNNING};
    world_init(&w, 1);
    struct action *a = settling_action(7); /* the VM was transient at the start */
    a->state = EXEC_NEEDS_OPERATOR;
    observe_until_change(&w, a, defined, running);
    assert_int_equal(a->state, EXEC_NEEDS_OPERATOR);
    running.persistent = true;
    observe_until_change(&w, a, defined, running);
    assert_int_equal(a->state, EXEC_DONE);
    action_free(a);
    world_done(&w);
}

/* Reports that the VM is running on the source, and that the destination is unreachable. */
static void observe_alone(struct world *w, struct action *a, const char *reason, msec duration)
{
    struct hv_seen here = {.present = true, .state = SKEIN__VM_STATE__VM_RUNNING};
    struct effects out = {0};
    snprintf(here.reason, sizeof here.reason, "%s", reason);
    for (msec end = w->now + duration; w->now < end; w->now += 500) {
        struct step s = step_of(w, &w->hosts[0], &out);
        a->round = true;
        a->here = (struct glance){.done = true, .known = true, .seen = here};
        a->there = (struct glance){.done = true};
        (a->state == EXEC_SETTLE ? settle_tick : settle_watch)(a, &s);
        effects_clear(&out);
    }
}

static void an_action_that_the_leader_has_closed_needs_no_destination(void **state _unused_)
{
    struct world w;
    world_init(&w, 1);
    struct action *a = settling_action(7);
    a->state = EXEC_NEEDS_OPERATOR;
    observe_alone(&w, a, "", 60000);
    assert_int_equal(a->state, EXEC_NEEDS_OPERATOR);
    a->is_closed_by_leader = a->migrating = true;
    observe_alone(&w, a, "", 60000);
    assert_int_equal(a->state, EXEC_NEEDS_OPERATOR);
    a->migrating = false;
    observe_alone(&w, a, "", 500);
    assert_int_equal(a->state, EXEC_UNDONE);
    action_free(a);
    world_done(&w);
}

static void a_vm_that_stayed_and_was_then_deleted_has_not_migrated(void **state _unused_)
{
    for (int stays = 0; stays < 2; stays++) {
        struct world w;
        struct effects out = {0};
        world_init(&w, 1);
        struct action *a = settling_action(7);
        a->journaled = true;
        observe_alone(&w, a, "", stays ? 2000 : 0);
        struct step s = step_of(&w, &w.hosts[0], &out);
        a->round = true;
        a->here = (struct glance){.done = true, .known = true};
        a->there = (struct glance){.done = true};
        settle_tick(a, &s);
        assert_int_equal(a->state, stays ? EXEC_UNDONE : EXEC_SETTLE);
        effects_clear(&out);
        action_free(a);
        world_done(&w);
    }
}

static void a_vm_that_its_owner_has_ended_needs_no_operator(void **state _unused_)
{
    const struct hv_seen absent = {0};
    const struct hv_seen destroyed = {
        .present = true, .state = SKEIN__VM_STATE__VM_STOPPED, .reason = HV_REASON_DESTROYED};
    const struct hv_seen crashed = {
        .present = true, .state = SKEIN__VM_STATE__VM_STOPPED, .reason = "crashed"};

    const struct {
        const struct hv_seen *here;
        bool is_persistent, has_switched;
        enum exec_state state;
        const char *cause;
    } cases[] = {
        {&absent, false, false, EXEC_UNDONE, CAUSE_VM_ENDED},
        {&absent, true, true, EXEC_UNDONE, CAUSE_VM_ENDED},
        {&absent, false, true, EXEC_NEEDS_OPERATOR, ""}, /* post-copy may have lost it */
        {&destroyed, true, false, EXEC_UNDONE, CAUSE_VM_ENDED},
        {&crashed, true, false, EXEC_UNDONE, ""},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct world w;
        world_init(&w, 1);
        struct action *a = settling_action(7);
        a->journaled = true;
        a->ladder.switched = cases[i].has_switched;
        CODEC_SET(a->record, persistent, cases[i].is_persistent);
        observe_until_change(&w, a, *cases[i].here, absent);
        assert_int_equal(a->state, cases[i].state);
        assert_string_equal(or_empty(a->record->cause), cases[i].cause);
        action_free(a);
        world_done(&w);
    }
}

static void a_stuck_call_is_reported_while_the_destination_is_down(void **state _unused_)
{
    const struct {
        bool unlocked, handover, restores_disks;
        const char *reason, *message;
    } cases[] = {{false, false, false, "", "restart libvirtd on the source"},
                 {false, false, true, HV_REASON_UNPAUSED, "restart libvirtd on the source"},
                 {true, false, false, HV_REASON_UNPAUSED, "may have a second copy"},
                 {true, true, false, "", "may have a paused copy"}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct world w;
        world_init(&w, 1);
        struct action *a = settling_action(7);
        a->journaled = a->migrating = true;
        a->move.unlocked = cases[i].unlocked;
        a->move.handover = cases[i].handover;
        observe_alone(&w, a, cases[i].reason, 29000);
        assert_int_equal(a->state, EXEC_SETTLE);
        observe_alone(&w, a, cases[i].reason, 2000);
        assert_int_equal(a->state, EXEC_NEEDS_OPERATOR);
        assert_non_null(strstr(a->record->message, cases[i].message));
        assert_int_equal(a->disks_job, 0);
        a->migrating = false; /* libvirtd has restarted */
        observe_alone(&w, a, cases[i].reason, 1000);
        assert_int_equal(a->disks_job != 0, cases[i].restores_disks);
        action_free(a);
        world_done(&w);
    }
}

/* An order of an earlier life may still be on its way: it shows nowhere. */
static void a_definition_that_may_be_on_its_way_is_waited_for(void **state)
{
    (void)state;
    assert_in_range(until_it_stayed(0), EXEC_AGREE_ODD, EXEC_AGREE_ODD + 1000);
    assert_in_range(until_it_stayed(7), EXEC_AGREE, EXEC_AGREE + 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_its_owner_did_is_no_riddle),
        cmocka_unit_test(a_definition_has_moved_when_the_source_has_none),
        cmocka_unit_test(a_definition_made_during_the_migration_is_kept),
        cmocka_unit_test(a_migration_call_that_never_returns_needs_an_operator),
        cmocka_unit_test(an_action_needs_an_operator_until_the_destination_has_the_definition),
        cmocka_unit_test(an_action_that_the_leader_has_closed_needs_no_destination),
        cmocka_unit_test(a_vm_that_stayed_and_was_then_deleted_has_not_migrated),
        cmocka_unit_test(a_vm_that_its_owner_has_ended_needs_no_operator),
        cmocka_unit_test(a_stuck_call_is_reported_while_the_destination_is_down),
        cmocka_unit_test(a_definition_that_may_be_on_its_way_is_waited_for),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
