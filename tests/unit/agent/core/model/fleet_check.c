/* The plan checker gives the same verdicts for a fleet as for the fleet's snapshot. */
#include "tests/lib/test.h"

#include "agent/core/model/fleet_check.h"
#include "planner/check/rule_states.h"
#include "tests/lib/clusters.h"
#include "tests/lib/fleet_text.h"

#define SEEDS 200

/* Returns true if a random migration is allowed. */
static bool compare_verdicts(struct fleet_model *fleet, struct dice *dice)
{
    struct model_vm *vm = &fleet->vms[roll(dice, fleet->n_vms)];
    if (vm->uuid == NULL)
        vm->uuid = vm->name;
    struct recheck_action typed = {.vm = vm->uuid,
                                   .uuid = vm->uuid,
                                   .from = vm->home_name,
                                   .to = fleet->hosts[roll(dice, fleet->n_hosts)].name};
    struct recheck_action parsed = typed;
    struct recheck_options options = {.n_plus = chance(dice, 50)};
    options.with_fit = chance(dice, 50);
    options.needs_full_reserve = options.skips_tied = chance(dice, 50);
    _cleanup_json_ json_t *snapshot = fleet_to_json(fleet);
    struct err err = {0};
    fleet_recheck(fleet, options, &typed, 1);
    assert_ok(plan_recheck(snapshot, &options, &parsed, 1, &err), &err);
    assert_int_equal(typed.verdict, parsed.verdict);
    assert_string_equal(typed.message, parsed.message);

    _cleanup_json_ json_t *states = fleet_rule_states(fleet);
    _cleanup_json_ json_t *expected = rule_states_compute(snapshot, NULL);
    assert_true(json_equal(states, expected));
    return typed.verdict == RECHECK_ALLOWED;
}

static void random_fleets_get_the_same_verdicts(void **state _unused_)
{
    unsigned allowed = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct dice dice = {seed, 100};
        struct cluster c;
        cluster_make(&dice, &c);
        _cleanup_(freep) char *text = cluster_snapshot(&c, &dice);
        _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_from_text(text);
        allowed += fleet->n_vms > 0 && compare_verdicts(fleet, &dice);
        cluster_done(&c);
    }
    assert_in_range(allowed, SEEDS / 10, SEEDS - SEEDS / 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_fleets_get_the_same_verdicts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
