/* Automation levels: replacement, replay, and when a standing order is reported or announced. */
#include "tests/lib/test.h"

#include "agent/core/notices/wanted.h"
#include "agent/core/state/automation.h"
#include "agent/core/state/scheduled_drains.h"
#include "tests/lib/plans.h"

#define DAY (1440 * MINUTE)
#define NEVER ((msec)253402300799000)
#define SOURCE "return 1"

static bool signer_removed;
static msec certificate_ends;

/* The test envelopes cannot hold the year 9999. */
static int verify(void *arg, const uint8_t *envelope, size_t len, msec wall,
                  struct trust_command *ret, struct err *err)
{
    if (signer_removed)
        return err_set(err, ERR_DENIED, "ada is not in the roster with this key");
    if (wall >= certificate_ends)
        return err_set(err, ERR_EXPIRED, "certificate expired");
    int rc = test_verify(arg, envelope, len, wall, ret, err);
    if (rc == 0 && json_is_true(json_object_get(ret->command, "until_revoked")))
        ret->expires_at = NEVER;
    return rc;
}

static const struct trust trust = {.verify = verify, .gates = test_gates};
static const struct node_conf conf = {.cluster_uuid = "cluster", .host = "hv1", .trust = &trust};

struct fixture {
    struct state *st;
    uint64_t index;
    char active[HASH_HEX_SIZE];
    struct err err;
};

static int apply(struct fixture *f, Skein__Entry *e)
{
    struct err err;
    int rc = state_apply(f->st, e, ++f->index, 3, &f->err);
    skein_entry_free(e);
    Skein__StateImage *image = state_image(f->st);
    assert_ok(state_restore(f->st, image, &err), &err);
    skein__state_image__free_unpacked(image, NULL);
    return rc;
}

static int say(struct fixture *f, int nonce, msec at, msec until, json_t *command)
{
    return apply(f, test_said(at, test_envelope("ada", TRUST_ADMIN, nonce, until, command)));
}

static int add(struct fixture *f, int nonce, msec at, msec until, const char *policy,
               const char *digest)
{
    json_t *o = json_pack("{s:s, s:s, s:s, s:s, s:i}", "type", "order", "name", policy, "policy",
                          policy, "policy_digest", digest, "moves_per_hour", 3);
    if (until == NEVER)
        json_object_set_new(o, "until_revoked", json_true());
    return say(f, nonce, at, until == NEVER ? NOW + 3650 * DAY : until, o);
}

static int set_up(void **state)
{
    struct fixture *f = *state = xcalloc(1, sizeof *f);
    signer_removed = false;
    certificate_ends = NEVER;
    f->st = state_new(&conf);
    library_digest(SOURCE, strlen(SOURCE), f->active);
    return say(f, 99, NOW, NOW + MINUTE,
               json_pack("{s:s, s:s, s:s, s:s}", "type", "policy-promote", "policy", "p", "digest",
                         f->active, "source", SOURCE));
}

static int tear_down(void **state)
{
    struct fixture *f = *state;
    state_free(f->st);
    free(f);
    return 0;
}

/* The states of the orders of policy p that no other order supersedes. */
static void expect(struct fixture *f, msec wall, const char *expected)
{
    static const char *const names[] = {"expired", "ineffective", "expiring", "ok"};
    _cleanup_(freep) struct automation *list = NULL;
    struct buf b = {0};
    size_t n = automation_list(f->st, wall, &list);
    for (size_t i = 0; i < n; i++)
        if (strcmp(list[i].policy, "p") == 0 && !automation_is_superseded(list, n, i)) {
            buf_adds(&b, names[list[i].state]);
            f->err = list[i].problem;
        }
    _cleanup_(freep) char *text = buf_take(&b);
    assert_string_equal(text, expected);
}

static void an_expiry_is_reported_before_and_after(void **state)
{
    struct fixture *f = *state;
    assert_ok(add(f, 1, NOW, NOW + 30 * DAY, "p", f->active), &f->err);
    expect(f, NOW + 16 * DAY - 1, "ok");
    expect(f, NOW + 16 * DAY, "expiring");
    expect(f, NOW + 30 * DAY, "expired");
    assert_ok(add(f, 2, NOW + 31 * DAY, NOW + 40 * DAY, "q", f->active), &f->err);
    expect(f, NOW + 44 * DAY - 1, "expired");
    expect(f, NOW + 44 * DAY, "");
    assert_ok(add(f, 3, NOW + 32 * DAY, NOW + 34 * DAY, "p", f->active), &f->err);
    expect(f, NOW + 32 * DAY, "ok");
    expect(f, NOW + 33 * DAY, "expiring");
    assert_ok(add(f, 4, NOW + 33 * DAY, NOW + 63 * DAY, "p", f->active), &f->err);
    expect(f, NOW + 35 * DAY, "ok");
}

static void a_certificate_that_ends_an_order_early_is_reported_ahead(void **state)
{
    struct fixture *f = *state;
    certificate_ends = NOW + 20 * DAY;
    assert_ok(add(f, 1, NOW, NOW + 30 * DAY, "p", f->active), &f->err);
    expect(f, NOW + 5 * DAY, "ok");
    expect(f, NOW + 6 * DAY, "expiring");
    expect(f, NOW + 20 * DAY, "ineffective");
}

/* Older voters delete expired orders, and must reach the same decisions. */
static void expired_orders_do_not_count_towards_the_limit(void **state)
{
    struct fixture *f = *state;
    for (int i = 0; i < 64; i++)
        assert_ok(add(f, 100 + i, NOW, NOW + MINUTE, "q", f->active), &f->err);
    assert_err(add(f, 1, NOW, NOW + DAY, "p", f->active), &f->err, ERR_LIMIT, "64");
    assert_ok(add(f, 1, NOW + MINUTE, NOW + DAY, "p", f->active), &f->err);
}

static void a_level_lasts_and_replaces_the_previous_one(void **state)
{
    struct fixture *f = *state;
    Skein__Vote *const *orders;
    assert_ok(add(f, 1, NOW, NEVER, "p", TEST_POLICY_DIGEST), &f->err);
    expect(f, NOW, "ineffective");
    assert_non_null(strstr(f->err.msg, "is for version aaaaaaaaaaaa, but"));
    assert_ok(add(f, 2, NOW, NEVER, "p", f->active), &f->err);
    assert_int_equal(state_orders(f->st, &orders), 1);
    expect(f, NOW + 1000 * DAY, "ok");

    assert_err(add(f, 1, NOW + 59 * MINUTE, NEVER, "p", TEST_POLICY_DIGEST), &f->err, ERR_EXISTS,
               "already submitted");
    assert_err(add(f, 1, NOW + DAY, NEVER, "p", TEST_POLICY_DIGEST), &f->err, ERR_EXPIRED,
               "more than an hour ago");
    signer_removed = true;
    expect(f, NOW + DAY, "ineffective");
    assert_non_null(strstr(f->err.msg, "the signature of ada is no longer accepted"));
}

/* Uses the only standing order. Without a plan, this starts a scheduled drain. */
static int use_order(struct fixture *f, const char *plan, msec at)
{
    Skein__Vote *const *orders;
    assert_int_equal(state_orders(f->st, &orders), 1);
    Skein__Entry *e = test_entry(at);
    e->kind_case = SKEIN__ENTRY__KIND_ORDER_USE;
    e->order_use = xmalloc(sizeof *e->order_use);
    skein__order_use__init(e->order_use);
    e->order_use->plan = plan != NULL ? xstrdup(plan) : NULL;
    e->order_use->order = xstrdup(orders[0]->key);
    return apply(f, e);
}

static bool is_plan_approved(struct fixture *f)
{
    struct plan *const *plans;
    state_plans(f->st, &plans);
    return state_gate(f->st, plans[0], NOW + MINUTE, &(struct gate_verdict){0}, &f->err) == 0;
}

static void approve_plan_and_replace_order(struct fixture *f, bool are_voters_upgraded)
{
    static const struct test_move move = {0, 1, "hv1", "hv2"};
    struct plan *const *plans;
    size_t len;
    _cleanup_(freep) char *body = test_body("p", "thermal", 1, NULL, &move, 1, &len);
    assert_ok(add(f, 1, NOW, NEVER, "p", TEST_POLICY_DIGEST), &f->err);
    Skein__Entry *put = test_put(NOW, body, len, NULL, NULL);
    put->has_with_large_tables = put->with_large_tables = are_voters_upgraded;
    assert_ok(apply(f, put), &f->err);
    state_plans(f->st, &plans);
    assert_ok(use_order(f, plans[0]->body->id, NOW), &f->err);
    assert_true(is_plan_approved(f));
    assert_ok(add(f, 2, NOW, NEVER, "p", TEST_POLICY_DIGEST), &f->err);
}

static void a_new_order_takes_over_the_plans_that_it_covers(void **state)
{
    struct fixture *f = *state;
    approve_plan_and_replace_order(f, true);
    assert_true(is_plan_approved(f));
    assert_ok(add(f, 3, NOW, NEVER, "p", f->active), &f->err);
    assert_false(is_plan_approved(f));
}

static void no_plan_is_taken_over_beside_older_voters(void **state)
{
    approve_plan_and_replace_order(*state, false);
    assert_false(is_plan_approved(*state));
}

static void a_scheduled_drain_starts_once_and_on_time(void **state)
{
    struct fixture *f = *state;
    Skein__Vote *const *orders;
    msec midnight = NOW - NOW % DAY + 2 * DAY, six = midnight + 360 * MINUTE;
    json_t *command = json_pack("{s:s, s:[s], s:s, s:[s], s:i}", "type", SCHEDULED_DRAIN_TYPE,
                                "hosts", "hv2", "start_at", TIME_TEXT(midnight), "windows",
                                "06:00-08:00", "deadline_seconds", 60);
    assert_ok(say(f, 1, NOW, NOW + 5 * DAY, command), &f->err);
    assert_err(use_order(f, NULL, six - DAY), &f->err, ERR_STALE, "due");
    assert_err(use_order(f, NULL, six - 1), &f->err, ERR_STALE, "due");
    assert_null(admin_host(state_admin(f->st), "hv2"));
    assert_ok(use_order(f, NULL, six), &f->err);
    assert_true(admin_drains(state_admin(f->st), "hv2"));
    assert_int_equal(admin_host(state_admin(f->st), "hv2")->deadline_ms, six + MINUTE);
    assert_err(use_order(f, NULL, six + 1), &f->err, ERR_STALE, "due");
    command = json_pack("{s:s, s:[s]}", "type", "restore", "hosts", "hv2");
    assert_ok(say(f, 2, six + 2, six + DAY, command), &f->err);
    assert_int_equal(state_orders(f->st, &orders), 0);
}

static void an_automatic_plan_is_announced(void **state)
{
    static const struct test_move move = {0, 1, "hv1", "hv2"};
    struct fixture *f = *state;
    struct plan *const *plans;
    size_t len;
    _cleanup_(freep) char *body = test_body("p", "thermal", 1, NULL, &move, 1, &len);
    assert_ok(add(f, 1, NOW, NEVER, "p", TEST_POLICY_DIGEST), &f->err);
    assert_ok(apply(f, test_put(NOW, body, len, NULL, NULL)), &f->err);
    state_plans(f->st, &plans);
    _cleanup_(freep) char *id = xstrdup(plans[0]->body->id);
    signer_removed = true;
    assert_null(state_order_for(f->st, plans[0], NOW, &f->err));
    signer_removed = false;
    const Skein__Vote *order = state_order_for(f->st, plans[0], NOW + MINUTE, &f->err);
    assert_non_null(order);

    Skein__Entry *e = test_entry(NOW);
    e->kind_case = SKEIN__ENTRY__KIND_ORDER_USE;
    e->order_use = xmalloc(sizeof *e->order_use);
    skein__order_use__init(e->order_use);
    e->order_use->plan = xstrdup(id);
    e->order_use->order = xstrdup(order->key);
    assert_ok(apply(f, e), &f->err);
    assert_ok(apply(f, test_change(NOW, id, SKEIN__PLAN_STATE__PLAN_ONGOING)), &f->err);
    assert_ok(apply(f, test_permit(NOW, state_plan(f->st, id), "s1-0", 3, 1)), &f->err);
    assert_ok(apply(f, test_report(NOW, id, "s1-0", SKEIN__ACTION_STATE__ACTION_SUCCEEDED)),
              &f->err);
    if (!plan_state_ended(state_plan(f->st, id)->state))
        assert_ok(apply(f, test_change(NOW, id, SKEIN__PLAN_STATE__PLAN_SUCCEEDED)), &f->err);

    _cleanup_(freep) char *key = xasprintf("SKEIN_PLAN_AUTOMATIC %s", id);
    _cleanup_(freep) char *text =
        xasprintf("policy p ran plan %s automatically (1 of 1 actions succeeded): vm1 from hv1 to "
                  "hv2; reason: hv1 is hot",
                  id);
    _cleanup_json_ json_t *now = wanted_now(NULL, f->st, NOW + MINUTE, NULL, 0);
    _cleanup_json_ json_t *later = wanted_now(NULL, f->st, NOW + DAY, NULL, 0);
    assert_int_equal(json_object_size(now), 0); /* it is routine */
    wanted_add_routine_plans(now, f->st, NOW + MINUTE, NULL, 0);
    wanted_add_routine_plans(later, f->st, NOW + DAY, NULL, 0);
    assert_int_equal(json_object_size(now), 1);
    assert_string_equal(json_string_value(json_object_get(json_object_get(now, key), "message")),
                        text);
    assert_int_equal(json_object_size(later), 0);
    assert_null(wanted_no_more(key, f->st));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_expiry_is_reported_before_and_after),
        TEST(a_certificate_that_ends_an_order_early_is_reported_ahead),
        TEST(expired_orders_do_not_count_towards_the_limit),
        TEST(a_level_lasts_and_replaces_the_previous_one),
        TEST(a_new_order_takes_over_the_plans_that_it_covers),
        TEST(no_plan_is_taken_over_beside_older_voters),
        TEST(a_scheduled_drain_starts_once_and_on_time),
        TEST(an_automatic_plan_is_announced),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
