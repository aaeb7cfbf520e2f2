/* A thermal or safety policy that is triggered but cannot move any VM is reported after a delay. */
#include "tests/unit/agent/core/leader/leader_fixture.h"

static struct reply {
    const char *class;
    bool has_unmet_need;
    const char *code; /* of the only refusal; NULL: there is none */
} reply;

static char *worker_without_moves(struct world *w _unused_, const struct evaluation *e _unused_,
                                  size_t *ret_len, const char **ret_nothing _unused_)
{
    json_t *refused = reply.code == NULL ? json_array()
                                         : json_pack("[{s:s, s:s, s:s}]", "code", reply.code, "vm",
                                                     "web1", "message", "refused");
    _cleanup_json_ json_t *body = json_pack("{s:s, s:s, s:o, s:[]}", "class", reply.class, "reason",
                                            "no moves", "refused", refused, "steps");
    char *text = json_dumps(body, JSON_COMPACT | JSON_SORT_KEYS);
    *ret_len = strlen(text);
    return text;
}

static bool is_reported(struct world *w)
{
    _cleanup_json_ json_t *status = leader_status(w->voters[w->leader].d);
    const json_t *policy = json_array_get(json_object_get(status, "policies"), 0);
    return json_is_true(json_object_get(policy, "blocked"));
}

static bool blocked_after(struct world *w, msec duration)
{
    w->health = reply.has_unmet_need ? "{\"unmet_need\":true}" : "{}";
    w->worker = worker_without_moves;
    world_run(w, duration);
    return is_reported(w);
}

static void is_reported_after_the_delay_until_the_trigger_ends(void **state _unused_)
{
    WITH_WORLD(1);
    reply = (struct reply){"thermal", true, "NO_HEADROOM"};
    assert_false(blocked_after(&w, 14 * MINUTE));
    assert_true(blocked_after(&w, 2 * MINUTE));
    reply.has_unmet_need = false;
    assert_false(blocked_after(&w, MINUTE));
    reply.has_unmet_need = true;
    assert_false(blocked_after(&w, MINUTE));
}

static void a_cooldown_extends_the_delay(void **state _unused_)
{
    WITH_WORLD(2);
    reply = (struct reply){"safety", true, "COOLDOWN"};
    assert_false(blocked_after(&w, 34 * MINUTE));
    assert_true(blocked_after(&w, 2 * MINUTE));
}

static void other_empty_plans_are_not_reported(void **state _unused_)
{
    static const struct reply cases[] = {
        {"optimise", true, "NO_HEADROOM"},
        {"thermal", true, NULL},
        {"safety", false, "HOLD"},
    };
    WITH_WORLD(3);
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        reply = cases[i];
        assert_false(blocked_after(&w, 16 * MINUTE));
    }
}

static void a_plan_for_other_vms_does_not_hide_a_stranded_vm(void **state _unused_)
{
    WITH_WORLD(4);
    want_one(&w);
    w.health = "{\"misplaced\":true,\"stranded\":\"VM vm1 cannot leave hv2 (no licence)\"}";
    world_run(&w, 14 * MINUTE);
    assert_false(is_reported(&w));
    world_run(&w, 2 * MINUTE);
    assert_int_equal(newest(&w)->state, S(PENDING_APPROVAL));
    assert_true(is_reported(&w));
    w.health = "{\"misplaced\":true}";
    world_run(&w, MINUTE);
    assert_false(is_reported(&w));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(is_reported_after_the_delay_until_the_trigger_ends),
        cmocka_unit_test(a_cooldown_extends_the_delay),
        cmocka_unit_test(other_empty_plans_are_not_reported),
        cmocka_unit_test(a_plan_for_other_vms_does_not_hide_a_stranded_vm),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
