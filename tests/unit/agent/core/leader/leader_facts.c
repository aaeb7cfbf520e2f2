/* Facts end actions without a timeout, and a plan that stands still is reported. */
#include "tests/unit/agent/core/arbiter/arbiter_fixture.h"

#include "agent/core/base/lost_image.h"
#include "agent/core/state/backoff.h"

static const struct test_move moves[] = {{0, 1, "hv2", "hv4"}, {1, 3, "hv2", "hv4"}};

/* Gives the leader an inventory with this one lost host. */
static void prove_loss(struct world *w, char *name)
{
    Skein__LossProof proof = SKEIN__LOSS_PROOF__INIT;
    Skein__HostRecord host = SKEIN__HOST_RECORD__INIT, *hosts[] = {&host};
    Skein__InventoryImage image = SKEIN__INVENTORY_IMAGE__INIT;
    struct err err;
    CODEC_SET(&proof, loss, 1);
    CODEC_SET(&proof, kind, HA_PROOF(OPERATOR));
    CODEC_SET(&host, loss, 1);
    proof.by = proof.message = "olga";
    host.host = name;
    host.proof = &proof;
    image.hosts = hosts;
    image.n_hosts = 1;
    assert_ok(ha_restore((struct ha *)state_ha(leaders_state(w)), &image, &err), &err);
}

static const struct plan *start_endless_migration(struct world *w)
{
    w->slowness[1] = 60 * MINUTE;
    const struct plan *p = add_approved_plan(w, "alpha", WORK_SAFETY, moves, 2);
    world_run(w, 5000);
    assert_int_equal(plan_item_state(&p->items[0]), A(RUNNING));
    return p;
}

static void only_proof_ends_the_actions_of_a_dead_source(void **state _unused_)
{
    WITH_WORLD(1);
    const struct plan *p = start_endless_migration(&w);
    w.host_up[1] = false;
    w.vm_moves_to[1] = -1;
    world_run(&w, MINUTE);
    assert_int_equal(plan_item_state(&p->items[0]), A(UNKNOWN));
    prove_loss(&w, "hv2");
    run_until(&w, S(FAILED), 3000);
    assert_int_equal(plan_item_state(&p->items[0]), A(FAILED));
    assert_int_equal(plan_item_state(&p->items[1]), A(CANCELLED));
    _cleanup_(freep) struct backoff *backoffs = NULL;
    assert_int_equal(setbacks(leaders_state(&w), wall(&w), &backoffs), 0);
}

static void a_vm_that_is_deleted_after_its_arrival_has_migrated(void **state _unused_)
{
    WITH_WORLD(2);
    const struct plan *p = start_endless_migration(&w);
    w.vm_at[1] = 3;
    world_run(&w, 2000);
    assert_int_equal(plan_item_state(&p->items[0]), A(RUNNING));
    w.vm_at[1] = -1;
    world_run(&w, 2000);
    assert_int_equal(plan_item_state(&p->items[0]), A(SUCCEEDED));
}

/* The fixture cannot write a restart, so this edits a migration. */
static void add_recovery_from(struct world *w, const char *host)
{
    struct plan *p =
        add_approved_plan(w, "beta", WORK_SAFETY, &(struct test_move){0, 1, "hv2", "hv3"}, 1);
    replace_copy(&p->body->class, work_get(WORK_RECOVERY)->class);
    replace_copy(&p->body->moves[0].previous, host);
}

static void a_restart_from_the_destination_does_not_prove_an_arrival(void **state _unused_)
{
    for (int has_arrived = 0; has_arrived < 2; has_arrived++) {
        WITH_WORLD(12);
        const struct plan *p = start_endless_migration(&w);
        if (has_arrived)
            w.vm_at[1] = 3;
        world_run(&w, 2000);
        w.host_up[1] = w.host_up[3] = false;
        w.vm_moves_to[1] = -1;
        world_run(&w, 20000);
        assert_int_equal(plan_item_state(&p->items[0]), A(UNKNOWN));
        add_recovery_from(&w, "hv4");
        world_run(&w, 2000);
        assert_int_equal(plan_item_state(&p->items[0]), has_arrived ? A(SUCCEEDED) : A(FAILED));
    }
}

static void a_restarted_leader_waits_for_hosts_that_gossip_has_not_named(void **state _unused_)
{
    WITH_WORLD(13);
    elect(&w, 1);
    world_run(&w, 3000);
    struct voter *leader = &w.voters[1];
    struct step s = {.conf = &leader->conf, .now = {.mono = w.now, .wall = wall(&w)}};
    view_protocol_version(leader->view, "remembered", VIEW_SPEAKS);
    assert_true(term_knows_fleet(leader->d->term, &s, leader->view));

    leader->conf.incarnation = (uint64_t)(wall(&w) - 4000);
    assert_false(term_knows_fleet(leader->d->term, &s, leader->view));
    view_member(leader->view, "remembered", &(struct view_member){.gone = true});
    assert_true(term_knows_fleet(leader->d->term, &s, leader->view));
}

static void
a_missing_vm_needs_an_operator_until_both_hosts_confirm_its_deletion(void **state _unused_)
{
    enum { SILENT, WITHOUT_HYPERVISOR, WORKING };

    for (int destination = SILENT; destination <= WORKING; destination++) {
        WITH_WORLD(6);
        const struct plan *p = start_endless_migration(&w);
        w.vm_moves_to[1] = -1;
        w.vm_at[1] = -1;
        w.host_up[3] = destination != SILENT;
        w.hypervisor_down[3] = destination == WITHOUT_HYPERVISOR;
        assert_int_equal(
            apply_entry(&w, test_report(wall(&w), p->body->id, "s1-0", A(NEEDS_OPERATOR))), ERR_OK);
        world_run(&w, MINUTE);
        if (destination == WORKING) {
            assert_int_equal(plan_item_state(&p->items[0]), A(SKIPPED));
            continue;
        }
        assert_int_equal(plan_item_state(&p->items[0]), A(NEEDS_OPERATOR));
        command_plan(&w, "cancel", p); /* a user cannot speak for a silent host either */
        world_run(&w, MINUTE);
        assert_int_equal(plan_item_state(&p->items[0]), A(NEEDS_OPERATOR));
    }
}

static void a_user_can_acknowledge_a_lost_image(void **state _unused_)
{
    WITH_WORLD(6);
    const struct plan *p = start_endless_migration(&w);
    w.vm_moves_to[1] = -1;
    w.vm_at[1] = 3;
    Skein__Entry *entry = test_report(wall(&w), p->body->id, "s1-0", A(NEEDS_OPERATOR));
    replace_copy(&entry->report->reporter, p->items[0].move->from);
    replace_copy(&entry->report->evidence, LOST_IMAGE_REASON);
    replace_copy(&entry->report->cause, CAUSE_LOST_IMAGE);
    assert_int_equal(apply_entry(&w, entry), ERR_OK);
    world_run(&w, MINUTE);
    assert_int_equal(plan_item_state(&p->items[0]), A(NEEDS_OPERATOR));
    command_plan(&w, "cancel", p);
    world_run(&w, MINUTE);
    assert_int_equal(plan_item_state(&p->items[0]), A(CANCELLED));
}

static void another_plan_ends_a_migration_that_needs_an_operator(void **state _unused_)
{
    WITH_WORLD(11);
    w.slowness[1] = 60 * MINUTE;
    const struct plan *p = add_approved_plan(&w, "alpha", WORK_SAFETY, moves, 1);
    world_run(&w, 5000);
    w.host_up[1] = false;
    w.vm_moves_to[1] = -1;
    world_run(&w, 15 * MINUTE);
    assert_int_equal(plan_item_state(&p->items[0]), A(NEEDS_OPERATOR));

    w.journals[0].forgotten = w.journals[0].ended = w.host_up[1] = true;
    w.slowness[1] = 0;
    const struct plan *next = add_approved_plan(&w, "alpha", WORK_SAFETY, moves, 1);
    start_plan(&w, next);
    assert_int_equal(apply_entry(&w, test_permit(wall(&w), next, "s1-0", w.term, 1)), ERR_OK);
    assert_int_equal(apply_entry(&w, test_report(wall(&w), next->body->id, "s1-0", A(SUCCEEDED))),
                     ERR_OK);
    w.vm_at[1] = 3;
    world_run(&w, MINUTE);
    assert_int_equal(plan_item_state(&p->items[0]), A(SKIPPED));
}

static void a_vm_that_another_plan_took_from_a_silent_source_is_skipped(void **state _unused_)
{
    WITH_WORLD(14);
    const struct test_move elsewhere = {0, 1, "hv2", "hv3"};
    const struct plan *first = add_approved_plan(&w, "alpha", WORK_SAFETY, &elsewhere, 1);
    RUN_UNTIL(&w, MINUTE, first->state == S(SUCCEEDED));
    w.host_up[1] = false;
    world_run(&w, 30000);
    struct plan *second = add_approved_plan(&w, "beta", WORK_SAFETY, moves, 1);
    second->made_at = first->made_at; /* it has waited for the first plan */
    world_run(&w, 5000);
    assert_int_equal(plan_item_state(&second->items[0]), A(SKIPPED));
}

static void a_plan_waits_only_once_for_an_unreachable_host(void **state _unused_)
{
    WITH_WORLD(15);
    w.host_up[3] = false;
    const struct plan *p = add_approved_plan(&w, "alpha", WORK_SAFETY, moves, 2);
    world_run(&w, LEADER_UNKNOWN_MS - MINUTE);
    assert_int_equal(plan_item_state(&p->items[0]), A(PENDING));
    world_run(&w, 2 * MINUTE);
    assert_int_equal(plan_item_state(&p->items[1]), A(CANCELLED));
}

static void a_postdated_permit_delays_neither_a_plan_nor_its_cancellation(void **state _unused_)
{
    for (int cancels = 0; cancels < 2; cancels++) {
        WITH_WORLD(3);
        const struct plan *p = add_approved_plan(&w, "alpha", WORK_SAFETY, moves, 1);
        start_plan(&w, p);
        assert_int_equal(apply_entry(&w, test_permit(wall(&w) + 15 * MINUTE, p, "s1-0", w.term, 1)),
                         ERR_OK);
        w.held_up = "the permit is from the future";
        elect(&w, 1);
        if (cancels)
            command_plan(&w, "cancel", p);
        world_run(&w, 11000);
        w.held_up = NULL;
        run_until(&w, cancels ? S(CANCELLED) : S(SUCCEEDED), 30000);
    }
}

static size_t count_stalled(struct world *w)
{
    _cleanup_json_ json_t *status = leader_status(w->voters[w->leader].d);
    return json_array_size(json_object_get(status, "stalled_plans"));
}

static void a_plan_stalls_unless_a_user_has_paused_it(void **state _unused_)
{
    WITH_WORLD(4);
    w.host_up[3] = false;
    const struct plan *p = add_approved_plan(&w, "alpha", WORK_SAFETY, moves, 1);
    world_run(&w, LEADER_STALLED_MS - 5000);
    assert_int_equal(count_stalled(&w), 0);
    world_run(&w, 10000);
    assert_int_equal(count_stalled(&w), 1);
    command_plan(&w, "pause", p);
    world_run(&w, 2000);
    assert_int_equal(count_stalled(&w), 0);
}

static void a_long_action_stalls_only_if_its_host_stops_responding(void **state _unused_)
{
    for (int responds = 0; responds < 2; responds++) {
        WITH_WORLD(5);
        const struct plan *p = start_endless_migration(&w);
        w.is_settling = true;
        w.host_up[1] = responds;
        world_run(&w, LEADER_STALLED_MS + MINUTE);
        assert_int_equal(plan_item_state(&p->items[0]), A(UNKNOWN));
        assert_int_equal(count_stalled(&w), !responds);
    }
}

static void a_migration_keeps_its_slot_while_its_destination_receives_it(void **state _unused_)
{
    const struct test_move queue[] = {{0, 1, "hv2", "hv4"}, {1, 0, "hv1", "hv4"}};

    for (int is_copying = 0; is_copying < 2; is_copying++) {
        WITH_WORLD(7);
        w.slowness[1] = 60 * MINUTE;
        const struct plan *p = add_approved_plan(&w, "alpha", WORK_SAFETY, queue, 2);
        world_run(&w, 5000);
        w.host_up[1] = false;
        if (!is_copying)
            w.vm_moves_to[1] = -1;
        world_run(&w, 3 * MINUTE);
        assert_int_equal(plan_item_state(&p->items[0]),
                         is_copying ? A(UNKNOWN) : A(NEEDS_OPERATOR));
        assert_int_equal(plan_item_state(&p->items[1]), is_copying ? A(PENDING) : A(SUCCEEDED));
    }
}

static void a_vm_on_a_third_host_ends_a_forgotten_migration_at_once(void **state _unused_)
{
    WITH_WORLD(8);
    const struct plan *p = start_endless_migration(&w);
    w.journals[0].forgotten = true;
    w.vm_moves_to[1] = -1;
    w.vm_at[1] = 2;
    world_run(&w, LEADER_PROOF_MS - 1000);
    assert_int_equal(plan_item_state(&p->items[0]), A(FAILED));
}

static void a_vm_that_starts_on_its_former_host_has_returned(void **state _unused_)
{
    WITH_WORLD(9);
    char uuid[UUID_SIZE];
    struct admin *admin = (struct admin *)state_admin(leaders_state(&w));
    const struct plan drain = {.body = &(struct plan_body){.class = "drain"}};
    const struct plan_move departure = {
        .vm = "vm1", .uuid = (char *)test_uuid(1, uuid), .from = "hv3", .to = "hv2"};
    order(&w, "drain", "hv3");
    admin_moved(admin, &drain, &departure);
    assert_int_equal(admin_host(admin, "hv3")->n_departures, 1);

    const struct plan *p =
        add_approved_plan(&w, "alpha", WORK_DRAIN, &(struct test_move){0, 1, "hv3", "hv3"}, 1);
    order(&w, "restore", "hv3");
    p->body->moves[0].type = PLAN_START; /* the fixture cannot write a start */
    start_plan(&w, p);
    assert_int_equal(apply_entry(&w, test_permit(wall(&w), p, "s1-0", w.term, 1)), ERR_OK);
    assert_int_equal(apply_entry(&w, test_report(wall(&w), p->body->id, "s1-0", A(SUCCEEDED))),
                     ERR_OK);
    assert_null(admin_host(admin, "hv3"));
}

static void a_start_ends_when_its_host_has_reported_the_vm(void **state _unused_)
{
    WITH_WORLD(9);
    w.stopped[1] = true;
    w.vm_at[1] = 2;
    world_run(&w, 2000);
    w.views_frozen = true;
    const struct plan *p =
        add_approved_plan(&w, "alpha", WORK_DRAIN, &(struct test_move){0, 1, "hv3", "hv3"}, 1);
    p->body->moves[0].type = PLAN_START;
    start_plan(&w, p);
    assert_int_equal(apply_entry(&w, test_permit(wall(&w), p, "s1-0", w.term, 1)), ERR_OK);
    assert_int_equal(apply_entry(&w, test_report(wall(&w), p->body->id, "s1-0", A(SUCCEEDED))),
                     ERR_OK);
    world_run(&w, 1000);
    assert_int_equal(p->state, S(ONGOING));

    w.stopped[1] = false;
    show_host(&w, 2);
    world_run(&w, 500);
    assert_int_equal(p->state, S(SUCCEEDED));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_proof_ends_the_actions_of_a_dead_source),
        cmocka_unit_test(a_vm_that_is_deleted_after_its_arrival_has_migrated),
        cmocka_unit_test(a_restart_from_the_destination_does_not_prove_an_arrival),
        cmocka_unit_test(a_restarted_leader_waits_for_hosts_that_gossip_has_not_named),
        cmocka_unit_test(a_missing_vm_needs_an_operator_until_both_hosts_confirm_its_deletion),
        cmocka_unit_test(a_user_can_acknowledge_a_lost_image),
        cmocka_unit_test(another_plan_ends_a_migration_that_needs_an_operator),
        cmocka_unit_test(a_vm_that_another_plan_took_from_a_silent_source_is_skipped),
        cmocka_unit_test(a_plan_waits_only_once_for_an_unreachable_host),
        cmocka_unit_test(a_postdated_permit_delays_neither_a_plan_nor_its_cancellation),
        cmocka_unit_test(a_plan_stalls_unless_a_user_has_paused_it),
        cmocka_unit_test(a_long_action_stalls_only_if_its_host_stops_responding),
        cmocka_unit_test(a_migration_keeps_its_slot_while_its_destination_receives_it),
        cmocka_unit_test(a_vm_on_a_third_host_ends_a_forgotten_migration_at_once),
        cmocka_unit_test(a_vm_that_starts_on_its_former_host_has_returned),
        cmocka_unit_test(a_start_ends_when_its_host_has_reported_the_vm),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
