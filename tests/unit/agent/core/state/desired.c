/* The desired state that a policy's shutdown leaves, in both cluster versions and across the
 * upgrade. The state is restored from its image in between. */
#include "tests/lib/test.h"

#include "agent/core/state/records_0_7.h"
#include "tests/lib/plans.h"

#define UUID "00000000-0000-4000-8000-000000000001"
#define ACTION(state) SKEIN__ACTION_STATE__ACTION_##state

static const struct node_conf conf = {
    .cluster_uuid = "cluster", .host = "hv1", .trust = &test_trust};

struct fixture {
    struct state *st;
    uint64_t index;
    bool has_old_voter;
};

static void fixture_done(struct fixture *f)
{
    state_free(f->st);
}

static void apply(struct fixture *f, Skein__Entry *e)
{
    struct err err = {0};
    e->has_with_stopped_vms = e->with_stopped_vms = !f->has_old_voter;
    assert_ok(state_apply(f->st, e, ++f->index, 3, &err), &err);
    skein_entry_free(e);
}

static void restore(struct fixture *f)
{
    struct err err = {0};
    Skein__StateImage *image = state_image(f->st);
    state_free(f->st);
    f->st = state_new(&conf);
    assert_ok(state_restore(f->st, image, &err), &err);
    skein__state_image__free_unpacked(image, NULL);
}

static void upgrade(struct fixture *f)
{
    Skein__Entry *e = test_entry(NOW);
    e->kind_case = SKEIN__ENTRY__KIND_CLUSTER_VERSION;
    e->cluster_version = CLUSTER_VERSION_0_8;
    apply(f, e);
    restore(f);
}

/* The policy p, which the library lacks, shuts vm1 down. */
static void shut_down(struct fixture *f, Skein__ActionState result)
{
    static const struct test_move move = {0, 1, "hv1", "hv1"};
    struct plan *const *plans;
    size_t len;
    _cleanup_(freep) char *plain = test_body("p", "optimise", f->index, NULL, &move, 1, &len);
    _cleanup_(freep) char *body = xasprintf("%.*s,\"vm_power\":true}", (int)len - 1, plain);
    apply(f, test_put(NOW, body, strlen(body), NULL, NULL));
    size_t n = state_plans(f->st, &plans);
    const struct plan *p = plans[n - 1];
    apply(f, test_said(NOW, test_envelope("anna", TRUST_APPROVER, (int)f->index, NOW + MINUTE,
                                          test_vote("approve", p->body->digest))));
    apply(f, test_change(NOW, p->body->id, SKEIN__PLAN_STATE__PLAN_ONGOING));
    apply(f, test_permit(NOW, p, "s1-0", 3, 1));
    apply(f, test_report(NOW, p->body->id, "s1-0", ACTION(RUNNING)));
    apply(f, test_report(NOW, p->body->id, "s1-0", result));
    apply(f, test_change(NOW, p->body->id, plan_outcome(p)));
    restore(f);
}

static Skein__DesiredState get_desired(const struct fixture *f)
{
    const Skein__VmRecord *vm = ha_vm(state_ha(f->st), UUID);
    assert_non_null(vm);
    return state_get_desired(f->st, vm);
}

static void expect_stop(const struct fixture *f, bool has_ended)
{
    const Skein__DesiredState desired = get_desired(f);
    struct governed_cursor at = {0};
    assert_string_equal(desired_get_policy(&desired), "p");
    assert_int_equal(state_stop_has_ended(f->st, &desired), has_ended);
    assert_true(state_next_governed_vm(f->st, &at));
    assert_string_equal(at.vm->name, "vm1");
    assert_false(state_next_governed_vm(f->st, &at));
}

static void a_vm_is_due_when_its_policy_is_gone(void **state _unused_)
{
    _cleanup_(fixture_done) struct fixture f = {.st = state_new(&conf)};
    upgrade(&f);
    shut_down(&f, ACTION(SUCCEEDED));
    expect_stop(&f, true);
}

static void a_vm_that_was_already_off_stays_off(void **state _unused_)
{
    _cleanup_(fixture_done) struct fixture f = {.st = state_new(&conf)};
    upgrade(&f);
    shut_down(&f, ACTION(SKIPPED));
    assert_int_equal(get_desired(&f).target, DESIRED(OFF));
}

/* ---- cluster version 0.7 ---- */

static size_t count_rows(const struct fixture *f)
{
    Skein__StoppedVm *const *rows;
    return state_0_7_list_stopped_vms(f->st, &rows);
}

static void a_stop_outlasts_the_upgrade(void **state _unused_)
{
    _cleanup_(fixture_done) struct fixture f = {.st = state_new(&conf)};
    shut_down(&f, ACTION(SUCCEEDED));
    assert_true(state_0_7_stop_has_ended(f.st, UUID));
    upgrade(&f);
    expect_stop(&f, true);
    assert_int_equal(count_rows(&f), 0);
}

static void a_vm_that_was_already_off_has_no_row(void **state _unused_)
{
    _cleanup_(fixture_done) struct fixture f = {.st = state_new(&conf)};
    shut_down(&f, ACTION(SKIPPED));
    assert_int_equal(count_rows(&f), 0);
}

static void a_shutdown_by_an_older_version_starts_no_vm(void **state _unused_)
{
    _cleanup_(fixture_done) struct fixture f = {.st = state_new(&conf), .has_old_voter = true};
    shut_down(&f, ACTION(SUCCEEDED));
    assert_false(state_0_7_stop_has_ended(f.st, UUID));
    upgrade(&f);
    expect_stop(&f, false);
}

static void forget(struct fixture *f, msec changed)
{
    Skein__StoppedVm record = SKEIN__STOPPED_VM__INIT, *item = &record;
    Skein__StoppedVms list = SKEIN__STOPPED_VMS__INIT;
    Skein__Entry *e = test_entry(NOW);
    record.uuid = (char *)UUID;
    CODEC_SET(&record, changed_ms, (uint64_t)changed);
    list.vms = &item;
    list.n_vms = 1;
    e->kind_case = SKEIN__ENTRY__KIND_FORGET_STOPPED_VMS;
    e->forget_stopped_vms = CODEC_COPY(&list);
    apply(f, e);
}

static void only_an_unchanged_row_is_forgotten(void **state _unused_)
{
    _cleanup_(fixture_done) struct fixture f = {.st = state_new(&conf)};
    shut_down(&f, ACTION(SUCCEEDED));
    forget(&f, NOW - 1);
    assert_int_equal(count_rows(&f), 1);
    forget(&f, NOW);
    restore(&f);
    assert_int_equal(count_rows(&f), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_vm_is_due_when_its_policy_is_gone),
        cmocka_unit_test(a_vm_that_was_already_off_stays_off),
        cmocka_unit_test(a_stop_outlasts_the_upgrade),
        cmocka_unit_test(a_vm_that_was_already_off_has_no_row),
        cmocka_unit_test(a_shutdown_by_an_older_version_starts_no_vm),
        cmocka_unit_test(only_an_unchanged_row_is_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
