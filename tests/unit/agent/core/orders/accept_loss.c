/* Only a request that names a loss, and a user's approval, can authorise a plan that accepts it. */
#include "tests/lib/test.h"

#include "agent/core/orders/gate.h"

static void no_standing_order_covers_an_accepted_loss(void **state _unused_)
{
    struct err err = {0};
    const struct order order = {.name = "nightly", .policy = "balance", .moves_per_hour = 10};
    struct plan_move move = {.type = PLAN_MIGRATE, .from = (char *)"hv1", .to = (char *)"hv2"};
    const struct plan_body body = {
        .policy = "balance", .class = "balance", .moves = &move, .n_moves = 1};
    assert_ok(order_covers(&order, &body, 0, &err), &err);
    move.how.accepted = inventory_bit(ITEM_SNAPSHOTS);
    assert_err(order_covers(&order, &body, 0, &err), &err, ERR_DENIED, "uses --accept-loss");
}

static void a_plan_cannot_accept_more_than_its_request(void **state _unused_)
{
    const struct migration_choice how = {.accepted = inventory_bit(ITEM_SNAPSHOTS)};
    assert_true(gate_same_how("{\"accept_loss\":[\"snapshots\"]}", &how));
    assert_false(gate_same_how("{\"accept_loss\":[\"next-start\"]}", &how));
    assert_false(gate_same_how("{}", &how));
    assert_false(gate_same_how("", &how));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_standing_order_covers_an_accepted_loss),
        cmocka_unit_test(a_plan_cannot_accept_more_than_its_request),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
