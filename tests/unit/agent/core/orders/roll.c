/* Rolls: what may be signed, what a planner may make of it, and what a host checks by itself; and
 * hosts that shut down. */
#include "tests/unit/agent/core/orders/admin_fixture.h"

#include "agent/core/notices/wanted.h"
#include "agent/core/permits/roll_check.h"
#include "agent/core/permits/verify.h"

#define STOP (-1)

static json_t *roll_json(const char *extra)
{
    json_t *o =
        json_pack("{s:s, s:s, s:[s,s]}", "type", "roll", "program", "patch", "hosts", "hv1", "hv2");
    _cleanup_json_ json_t *more = json_loads(extra, 0, NULL);
    assert_non_null(more);
    json_object_update(o, more);
    return o;
}

static int start(struct fixture *f, const char *extra)
{
    return said(f, "ada", TRUST_ADMIN, roll_json(extra));
}

static int steer(struct fixture *f, const char *type, bool skip)
{
    return said(f, "olga", TRUST_OPERATOR,
                json_pack("{s:s, s:s, s:o*}", "type", type, "roll", state_roll(f->st)->id, "skip",
                          skip ? json_true() : NULL));
}

static int step(struct fixture *f, const char *host, int stage)
{
    Skein__RollStep m = SKEIN__ROLL_STEP__INIT;
    Skein__Entry *e = test_entry(f->now);
    m.roll = state_roll(f->st)->id;
    m.hosts = (char **)(uintptr_t)&host;
    m.n_hosts = 1;
    m.has_stage = stage != STOP;
    m.stage = (Skein__RollStage)MAX(stage, 0);
    m.has_repeats = m.repeats = stage == STOP;
    e->kind_case = SKEIN__ENTRY__KIND_ROLL;
    e->roll = (Skein__RollStep *)codec_copy(&m.base);
    return apply(f, e);
}

static const Skein__RollHost *host_of(const struct fixture *f, const char *host)
{
    return roll_host(state_roll(f->st), host);
}

static void bring(struct fixture *f, const char *host, Skein__RollStage to)
{
    while (host_of(f, host)->stage < to)
        assert_ok(step(f, host, (int)host_of(f, host)->stage + 1), &f->err);
}

static void what_is_signed_is_checked(void **state _unused_)
{
    static const char *const wrong[] = {"{\"program\": \"../sh\"}",
                                        "{\"program\": \"patch.well\"}",
                                        "{\"program\": \"a b\"}",
                                        "{\"program\": \"\"}",
                                        "{\"hosts\": []}",
                                        "{\"hosts\": [\"a b\"]}",
                                        "{\"windows\": [\"sun\"]}",
                                        "{\"hosts\": [\"hv1\", \"hv1\"]}",
                                        "{\"n_plus\": 8}",
                                        "{\"arguments\": [\"-f\"]}",
                                        "{\"windows\": \"sun 01:00-02:00\"}"};
    WITH_STATE;
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
        assert_true(start(&f, wrong[i]) < 0);
    assert_err(said(&f, "olga", TRUST_OPERATOR | TRUST_APPROVER, roll_json("{}")), &f.err,
               ERR_DENIED, "no role");
    assert_null(state_roll(f.st));
    assert_ok(start(&f, "{}"), &f.err);
    assert_err(start(&f, "{}"), &f.err, ERR_CONFLICT, "has not finished");
}

static void hosts_take_turns_and_end_as_they_were(void **state _unused_)
{
    Skein__Vote *const *orders;
    WITH_STATE;
    assert_ok(ordered(&f, "cordon", "hv2"), &f.err);
    assert_ok(start(&f, "{}"), &f.err);
    assert_err(step(&f, "hv1", ROLL_STAGE(WORKS)), &f.err, ERR_STALE, "out of sequence");
    assert_err(step(&f, "hv3", ROLL_STAGE(WAITS)), &f.err, ERR_STALE, "out of sequence");
    bring(&f, "hv2", ROLL_STAGE(WAITS));
    bring(&f, "hv1", ROLL_STAGE(WORKS));
    assert_int_equal(admin_host_state(admin(&f), "hv1"), H(DRAINING));
    assert_err(step(&f, "hv2", ROLL_STAGE(DRAINS)), &f.err, ERR_LIMIT, "1 hosts at a time");
    bring(&f, "hv1", ROLL_STAGE(DONE));
    bring(&f, "hv2", ROLL_STAGE(DONE));
    assert_null(admin_host(admin(&f), "hv1"));
    assert_int_equal(admin_host_state(admin(&f), "hv2"), H(CORDONED));
    assert_string_equal(admin_host(admin(&f), "hv2")->vote->person, "olga");
    assert_int_equal(state_roll(f.st)->state, ROLL_STATE(DONE));
    assert_int_equal(state_orders(f.st, &orders), 0);

    const Skein__Roll *roll = state_roll(f.st);
    _cleanup_(freep) char *key = xasprintf("SKEIN_ROLL_FINISHED %s", roll->id);
    _cleanup_json_ json_t *wanted = wanted_now(NULL, f.st, (msec)roll->changed_ms, NULL, 0);
    const json_t *message = json_object_get(json_object_get(wanted, key), "message");
    assert_non_null(message);
    assert_non_null(strstr(json_string_value(message), "2 of 2 hosts were updated"));
}

static void nothing_begins_while_it_is_held_up(void **state _unused_)
{
    WITH_STATE;
    assert_ok(start(&f, "{\"windows\": [\"17:00-17:50\"]}"), &f.err); /* NOW is 17:46:40 */
    bring(&f, "hv1", ROLL_STAGE(DRAINS));
    assert_ok(steer(&f, "roll-pause", false), &f.err);
    assert_null(admin_host(admin(&f), "hv1"));
    assert_err(step(&f, "hv1", ROLL_STAGE(DRAINS)), &f.err, ERR_CONFLICT, "paused");
    assert_ok(steer(&f, "roll-resume", false), &f.err);
    assert_ok(
        said(&f, "olga", TRUST_OPERATOR, json_pack("{s:s, s:i}", "type", "freeze", "seconds", 60)),
        &f.err);
    assert_err(step(&f, "hv1", ROLL_STAGE(DRAINS)), &f.err, ERR_UNAVAILABLE, "frozen");
    f.now += 2 * MINUTE;
    bring(&f, "hv1", ROLL_STAGE(DRAINS));
    f.now += 2 * MINUTE;
    assert_err(step(&f, "hv1", ROLL_STAGE(WORKS)), &f.err, ERR_UNAVAILABLE, "windows");
    f.now += 10 * MINUTE;
    assert_err(step(&f, "hv1", ROLL_STAGE(WORKS)), &f.err, ERR_EXPIRED, "signature");
}

static void a_host_that_failed_stays_drained(void **state _unused_)
{
    WITH_STATE;
    assert_ok(start(&f, "{\"parallel\": 2}"), &f.err);
    bring(&f, "hv1", ROLL_STAGE(WORKS));
    bring(&f, "hv2", ROLL_STAGE(DRAINS));
    assert_ok(step(&f, "hv1", STOP), &f.err);
    assert_null(admin_host(admin(&f), "hv2"));
    assert_true(step(&f, "hv1", ROLL_STAGE(DONE)) < 0);
    assert_err(step(&f, "hv2", ROLL_STAGE(DRAINS)), &f.err, ERR_CONFLICT, "stopped");
    assert_ok(steer(&f, "roll-resume", true), &f.err);
    assert_int_equal(host_of(&f, "hv1")->stage, ROLL_STAGE(LEFT));
    bring(&f, "hv2", ROLL_STAGE(WORKS));
    assert_ok(steer(&f, "roll-cancel", false), &f.err);
    assert_false(roll_is_over(state_roll(f.st)));
    bring(&f, "hv2", ROLL_STAGE(DONE));
    assert_int_equal(state_roll(f.st)->state, ROLL_STATE(CANCELLED));
    assert_int_equal(admin_host_state(admin(&f), "hv1"), H(DRAINING));
    assert_null(admin_host(admin(&f), "hv2"));
}

static void peoples_orders_outlast_a_turn(void **state _unused_)
{
    WITH_STATE;
    assert_ok(start(&f, "{}"), &f.err);
    bring(&f, "hv1", ROLL_STAGE(WORKS));
    assert_ok(ordered(&f, "maintenance", "hv1"), &f.err);
    bring(&f, "hv1", ROLL_STAGE(DONE));
    assert_int_equal(admin_host_state(admin(&f), "hv1"), H(MAINTENANCE));
}

static bool approves(struct fixture *f, const char *policy, const char *from, const char *to)
{
    static uint64_t seed = 100;
    size_t len;
    struct plan *const *plans;
    _cleanup_(freep) char *body =
        test_body(policy, "drain", ++seed, NULL, &(struct test_move){0, 1, from, to}, 1, &len);
    assert_ok(apply(f, test_put(f->now, body, len, NULL, NULL)), &f->err);
    size_t n = state_plans(f->st, &plans);
    return state_order_for(f->st, plans[n - 1], f->now, &f->err) != NULL;
}

static void it_approves_its_own_drains_alone(void **state _unused_)
{
    WITH_STATE;
    assert_ok(start(&f, "{}"), &f.err);
    bring(&f, "hv1", ROLL_STAGE(DRAINS));
    assert_ok(ordered(&f, "drain", "hv2"), &f.err);
    assert_ok(ordered(&f, "drain", "hv3"), &f.err);
    assert_true(approves(&f, ADMIN_DRAIN_POLICY, "hv1", "hv4"));
    assert_false(approves(&f, "balance", "hv1", "hv4"));
    assert_false(approves(&f, ADMIN_DRAIN_POLICY, "hv1", "hv1")); /* a shutdown of the VM */
    assert_false(approves(&f, ADMIN_DRAIN_POLICY, "hv2", "hv4"));
    assert_false(approves(&f, ADMIN_DRAIN_POLICY, "hv3", "hv4"));
}

/* ---- the host's own check ---- */

/* As hv1, which does not vote, and on which so many VMs run. */
static int check(struct fixture *f, const Skein__RollAsk *ask, size_t vms, struct roll_task *task)
{
    Skein__HostDetail detail = SKEIN__HOST_DETAIL__INIT;
    Skein__HostSummary summary = SKEIN__HOST_SUMMARY__INIT;
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT, *list = &vm;
    char uuid[UUID_SIZE];
    struct step s = {.now = {.mono = 1000, .wall = f->now}, .conf = &conf};
    _cleanup_(state_freep) struct state *own = state_new(&conf);
    Skein__Bulletin *bulletin = admin_bulletin(admin(f), "hv1", 1);
    struct view *view = view_new();
    summary.host = (char *)"hv1";
    vm.uuid = (char *)(uintptr_t)test_uuid(1, uuid);
    vm.name = (char *)"web1";
    vm.has_state = 1;
    vm.state = SKEIN__VM_STATE__VM_PAUSED;
    detail.summary = &summary;
    detail.vms = &list;
    detail.n_vms = vms;
    view_detail(view, &detail, s.now, true);
    state_learn(own, bulletin, f->now);
    int rc = roll_check(&s, view, own, 0, ask, task, &f->err);
    skein__bulletin__free_unpacked(bulletin, NULL);
    view_free(view);
    return rc;
}

static Skein__RollAsk question(const struct fixture *f)
{
    Skein__RollAsk ask = SKEIN__ROLL_ASK__INIT;
    ask.roll = state_roll(f->st)->vote;
    ask.works = 1;
    return ask;
}

static void a_host_runs_it_only_drained_empty_and_in_time(void **state _unused_)
{
    struct roll_task task;
    WITH_STATE;
    assert_ok(start(&f, "{}"), &f.err);
    Skein__RollAsk ask = question(&f);
    assert_ok(check(&f, &ask, 0, &task), &f.err);
    assert_non_null(strstr(task.not_now.msg, "no record of being drained"));
    bring(&f, "hv1", ROLL_STAGE(WORKS));
    assert_ok(check(&f, &ask, 1, &task), &f.err);
    assert_non_null(strstr(task.not_now.msg, "web1 runs"));
    assert_ok(check(&f, &ask, 0, &task), &f.err);
    assert_int_equal(task.not_now.code, ERR_OK);
    assert_string_equal(task.program, "patch");
    f.now += 11 * MINUTE;
    assert_ok(check(&f, &ask, 0, &task), &f.err); /* what has begun is still told of */
    assert_int_equal(task.not_now.code, ERR_EXPIRED);
}

static void a_host_believes_signatures_alone(void **state _unused_)
{
    struct roll_task task;
    WITH_STATE;
    assert_ok(start(&f, "{\"hosts\": [\"hv10\"]}"), &f.err);
    Skein__RollAsk ask = question(&f);
    assert_err(check(&f, &ask, 0, &task), &f.err, ERR_DENIED, "not a rolling update of this host");
    assert_ok(steer(&f, "roll-cancel", false), &f.err);
    assert_ok(start(&f, "{}"), &f.err);
    ask = question(&f);
    Skein__Vote forged = *ask.roll;
    forged.envelope = (ProtobufCBinaryData){15, (uint8_t *)"{\"forged\":true}"};
    ask.again = ask.roll;
    assert_err(check(&f, &ask, 0, &task), &f.err, ERR_DENIED, "a retry");
    bring(&f, "hv1", ROLL_STAGE(WORKS));
    assert_ok(step(&f, "hv1", STOP), &f.err);
    assert_ok(steer(&f, "roll-resume", false), &f.err);
    ask.again = host_of(&f, "hv1")->again;
    assert_ok(check(&f, &ask, 0, &task), &f.err);
    assert_string_not_equal(task.run, task.roll);
    ask.roll = &forged;
    assert_err(check(&f, &ask, 0, &task), &f.err, ERR_UNAUTHENTICATED, "signature");
}

/* ---- shutdowns ---- */

static int shuts_down(struct fixture *f, const char *host, bool begins)
{
    Skein__HostShutdown m = SKEIN__HOST_SHUTDOWN__INIT;
    Skein__Entry *e = test_entry(f->now);
    m.host = (char *)(uintptr_t)host;
    m.has_begins = 1;
    m.begins = begins;
    e->kind_case = SKEIN__ENTRY__KIND_SHUTDOWN;
    e->shutdown = (Skein__HostShutdown *)codec_copy(&m.base);
    return apply(f, e);
}

static void no_vm_leaves_for_a_shutdown_that_the_host_does_not_know_of(void **state _unused_)
{
    struct node_conf own = conf;
    WITH_STATE;
    assert_ok(ordered(&f, "drain", "hv4"), &f.err);
    assert_true(shuts_down(&f, "hv4", true) < 0 && shuts_down(&f, "hv4", false) < 0);
    assert_ok(shuts_down(&f, "hv1", true), &f.err);
    const struct plan *p = running(&f, ADMIN_DRAIN_POLICY, "drain", moves, 2);
    assert_ok(permit(&f, p, p->body->moves[0].id), &f.err);
    const struct step s = {.now.wall = f.now, .conf = &own};
    assert_err(verify_orders(&s, f.st, p->body, p->body->moves, p->items[0].permit, &f.err), &f.err,
               ERR_CANCELLED, "is not shutting down");
    own.shuts_down = true;
    assert_ok(verify_orders(&s, f.st, p->body, p->body->moves, p->items[0].permit, &f.err), &f.err);
    assert_ok(shuts_down(&f, "hv1", false), &f.err);
    assert_null(admin_host(admin(&f), "hv1"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_signed_is_checked),
        cmocka_unit_test(hosts_take_turns_and_end_as_they_were),
        cmocka_unit_test(nothing_begins_while_it_is_held_up),
        cmocka_unit_test(a_host_that_failed_stays_drained),
        cmocka_unit_test(peoples_orders_outlast_a_turn),
        cmocka_unit_test(it_approves_its_own_drains_alone),
        cmocka_unit_test(a_host_runs_it_only_drained_empty_and_in_time),
        cmocka_unit_test(a_host_believes_signatures_alone),
        cmocka_unit_test(no_vm_leaves_for_a_shutdown_that_the_host_does_not_know_of),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
