/* The record of the VMs that Skein has stopped, also after a restore from an image. */
#include "tests/lib/test.h"

#include "agent/core/state/stopped_vms.h"
#include "tests/lib/plans.h"

#define UUID "00000000-0000-4000-8000-000000000001"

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

/* The policy p, which the library lacks, shuts vm1 down. */
static const Skein__StoppedVm *shut_down(struct fixture *f, Skein__ActionState result)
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
    assert_non_null(stopped_vms_find(f->st, UUID));
    apply(f, test_report(NOW, p->body->id, "s1-0", SKEIN__ACTION_STATE__ACTION_RUNNING));
    apply(f, test_report(NOW, p->body->id, "s1-0", result));
    apply(f, test_change(NOW, p->body->id, plan_outcome(p)));
    restore(f);
    return stopped_vms_find(f->st, UUID);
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

static void a_vm_is_due_when_its_policy_is_gone(void **state _unused_)
{
    _cleanup_(fixture_done) struct fixture f = {.st = state_new(&conf)};
    const Skein__StoppedVm *record = shut_down(&f, SKEIN__ACTION_STATE__ACTION_SUCCEEDED);
    assert_string_equal(stopped_vm_get_policy(record), "p");
    assert_true(stopped_vm_is_due(f.st, record));
}

static void a_vm_that_was_already_off_has_no_record(void **state _unused_)
{
    _cleanup_(fixture_done) struct fixture f = {.st = state_new(&conf)};
    assert_null(shut_down(&f, SKEIN__ACTION_STATE__ACTION_SKIPPED));
}

static void a_shutdown_by_an_older_version_starts_no_vm(void **state _unused_)
{
    _cleanup_(fixture_done) struct fixture f = {.st = state_new(&conf), .has_old_voter = true};
    const Skein__StoppedVm *record = shut_down(&f, SKEIN__ACTION_STATE__ACTION_SUCCEEDED);
    assert_string_equal(stopped_vm_get_policy(record), "p");
    assert_false(stopped_vm_is_due(f.st, record));
}

static void only_an_unchanged_record_is_forgotten(void **state _unused_)
{
    _cleanup_(fixture_done) struct fixture f = {.st = state_new(&conf)};
    msec changed = (msec)shut_down(&f, SKEIN__ACTION_STATE__ACTION_SUCCEEDED)->changed_ms;
    forget(&f, changed - 1);
    assert_non_null(stopped_vms_find(f.st, UUID));
    forget(&f, changed);
    restore(&f);
    assert_null(stopped_vms_find(f.st, UUID));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_vm_is_due_when_its_policy_is_gone),
        cmocka_unit_test(a_vm_that_was_already_off_has_no_record),
        cmocka_unit_test(a_shutdown_by_an_older_version_starts_no_vm),
        cmocka_unit_test(only_an_unchanged_record_is_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
