/* A host lets a policy stop or start only a VM whose tag names that policy. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/core/orders/order.h"
#include "agent/core/permits/verify.h"

static int check(const struct plan_move *move, const char *tag_value)
{
    const struct plan_body body = {
        .class = (char *)"safety", .policy = (char *)"shed", .vm_power = true};
    Skein__Tag tag = SKEIN__TAG__INIT, *tags[] = {&tag};
    Skein__VmDetail vm = SKEIN__VM_DETAIL__INIT;
    struct err err;
    tag.key = (char *)"power_policy";
    tag.value = (char *)tag_value;
    vm.tags = tags;
    vm.n_tags = tag_value != NULL ? 1 : 0;
    return power_policy_check(NULL, &body, move, &vm, &err);
}

static void the_tag_must_name_the_policy(void **state)
{
    (void)state;

    static const enum plan_action_type types[] = {PLAN_SHUTDOWN, PLAN_START};

    for (size_t i = 0; i < ARRAY_SIZE(types); i++) {
        const struct plan_move move = {.type = types[i], .vm = (char *)"dev1"};
        assert_int_equal(check(&move, "shed"), 0);
        assert_int_equal(check(&move, "other"), -ERR_DENIED);
        assert_int_equal(check(&move, NULL), -ERR_DENIED);
    }
    assert_int_equal(check(&(struct plan_move){.type = PLAN_MIGRATE}, NULL), 0);
}

static void a_policy_defines_no_vm(void **state)
{
    (void)state;
    const struct plan_move move = {
        .type = PLAN_START, .vm = (char *)"dev1", .definition = (char *)"<domain/>"};
    assert_int_equal(check(&move, "shed"), -ERR_DENIED);
}

static void a_standing_order_defines_no_vm(void **state)
{
    (void)state;
    static const struct order order = {.policy = "shed", .moves_per_hour = 10};
    struct plan_move move = {.type = PLAN_START, .from = (char *)"hv1", .to = (char *)"hv1"};
    const struct plan_body body = {
        .class = (char *)"safety", .policy = (char *)"shed", .moves = &move, .n_moves = 1};
    struct err err;
    assert_int_equal(order_covers(&order, &body, 0, &err), 0);
    move.definition = (char *)"<domain/>";
    assert_int_equal(order_covers(&order, &body, 0, &err), -ERR_DENIED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_tag_must_name_the_policy),
                                       cmocka_unit_test(a_policy_defines_no_vm),
                                       cmocka_unit_test(a_standing_order_defines_no_vm)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
