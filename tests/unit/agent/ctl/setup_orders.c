/* The setup of a new cluster signs only the standing orders that the user has agreed to. */
#include "agent/ctl/setup/fleet_priv.h"
#include "proto/canon.h"
#include "tests/lib/test.h"

static json_t *submitted;

/* These two functions replace the first host. A policy's digest is its name. */
json_t *fleet_query_first_host(const struct ssh *ssh _unused_, const struct fleet *f _unused_,
                               const char *command)
{
    return json_pack("{s:{s:s}}", "active", "digest", strrchr(command, ' ') + 1);
}

int fleet_submit_signed(const struct ssh *ssh _unused_, const struct fleet *f _unused_,
                        const char *receiver _unused_, json_t *command, struct err *err _unused_)
{
    return json_array_append(submitted, command);
}

static json_t *set_up(struct fleet_options options, bool is_new)
{
    struct err err = {0};
    options.consent = HOST_YES;
    submitted = json_array();
    assert_ok(
        fleet_offer_orders(NULL, &(struct fleet){.options = &options, .is_new = is_new}, &err),
        &err);
    return TAKE_PTR(submitted);
}

static void a_refusal_and_a_second_run_approve_nothing(void **state _unused_)
{
    _cleanup_json_ json_t *first = set_up((struct fleet_options){.declines_drains = true}, true);
    _cleanup_json_ json_t *second = set_up((struct fleet_options){0}, false);
    assert_int_equal(json_array_size(first), 0);
    assert_int_equal(json_array_size(second), 0);
}

static void yes_approves_drains_and_an_option_emergencies(void **state _unused_)
{
    _cleanup_json_ json_t *drains = set_up((struct fleet_options){0}, true);
    const json_t *order = json_array_get(drains, 0);
    assert_int_equal(json_array_size(drains), 1);
    assert_string_equal(text_of(order, "policy"), "maintenance_drain");
    assert_string_equal(text_of(order, "policy_digest"), "maintenance_drain");
    assert_true(number_at(order, "moves_per_hour") > 0);
    assert_null(json_at(order, "classes"));

    _cleanup_json_ json_t *heat =
        set_up((struct fleet_options){.approves_emergencies = true, .declines_drains = true}, true);
    order = json_array_get(heat, 0);
    assert_int_equal(json_array_size(heat), 1);
    assert_string_equal(text_of(order, "policy_digest"), "thermal_relief");
    assert_true(json_list_contains(json_at(order, "classes"), "emergency"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_refusal_and_a_second_run_approve_nothing),
        cmocka_unit_test(yes_approves_drains_and_an_option_emergencies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
