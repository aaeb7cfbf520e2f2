/* The decision codes that the worker derives, with and without a policy's help. */
#include "tests/lib/test.h"

#include "planner/core/model/shipped.h"
#include "planner/worker/plan/planning.h"
#include "proto/canon.h"
#include "proto/json_read.h"

#define NOON "2026-11-23T12:00:00Z"
#define NIGHT "2026-11-23T23:00:00Z"

static json_t *make_host(const char *name, int celsius, int used_cores)
{
    return json_pack("{s:s, s:s, s:{s:i, s:i, s:i}, s:{s:i}, s:i, s:{s:b, s:b}, s:{s:i, s:i, s:i}}",
                     "name", name, "state", "up", "cpu", "cores", 16, "overcommit", 4, "used_cores",
                     used_cores, "memory", "total_mib", 65536, "migration_mbps", 10000, "power",
                     "can_wake", true, "standby_allowed", true, "temperature", "cpu_celsius",
                     celsius, "cpu_max_celsius", 90, "inlet_celsius", 22);
}

/* Host a runs the VMs x and y, and three other hosts are empty. */
static json_t *make_snapshot(const char *time, int celsius)
{
    json_t *vms = json_array();
    for (const char *name = "xy"; *name != '\0'; name++)
        json_array_append_new(vms,
                              json_pack("{s:s#, s:s, s:s, s:i, s:i, s:i, s:i}", "name", name, 1,
                                        "host", "a", "state", "running", "vcpus", 4,
                                        "cpu_used_cores", 2, "memory_mib", 4096, "dirty_mib_s", 1));
    return json_pack("{s:s, s:s, s:[o, o, o, o], s:o}", "schema", "skein.snapshot/1", "taken_at",
                     time, "hosts", make_host("a", celsius, 4), make_host("b", 40, 0),
                     make_host("c", 40, 0), make_host("d", 40, 0), "vms", vms);
}

static json_t *decide(const json_t *snapshot, const char *source, const char *params)
{
    _cleanup_(freep) char *text = json_dumps(snapshot, 0);
    _cleanup_(model_freep) struct model *m = NULL;
    _cleanup_json_ json_t *answer = NULL;
    const struct plan_request request = {.kind = PLAN_KIND_POLICY};
    struct worker_request task = {.policy_name = "p.lua",
                                  .policy = source,
                                  .policy_len = strlen(source),
                                  .params = params,
                                  .power = true};
    struct err err;
    worker_limits_default(&task.limits);
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    assert_ok(planning_handle_request(&(struct planning){&request, &task, m, NULL}, &answer, &err),
              &err);
    return json_incref(json_at(answer, "health.decision"));
}

static void assert_code(const json_t *snapshot, const char *declaration, const char *hooks,
                        const char *expected)
{
    _cleanup_(freep) char *source =
        xasprintf("local P = policy { name = 'mine', %s }\n%s\nreturn P", declaration, hooks);
    _cleanup_json_ json_t *decision = decide(snapshot, source, NULL);
    if (!json_path_equals(decision, "code", expected))
        fail_msg("%s, not %s, for:\n%s", text_of(decision, "code"), expected, source);
}

#define DRAINS "api = 1, goal = 'drain'"
#define NIGHTLY ", schedule = { from = '22:00', to = '05:00' }"
#define EXPENSIVE_MOVES                                                                            \
    "function P.objective() return { move_cost = function() return 1e6 end } end"
#define TRIGGER(values)                                                                            \
    "function P.trigger() return " values " end function P.sources(c) return c:host('a') end "

static void a_policy_needs_no_change_to_get_a_code(void **state _unused_)
{
    static const char *const cases[][3] = {
        {DRAINS, TRIGGER("true"), "PROPOSED"},
        /* The policy's words have no influence. */
        {DRAINS, TRIGGER("false, 'outside its window, in its cooldown'"), "NOT_NEEDED"},
        {DRAINS NIGHTLY, TRIGGER("false, 'zu früh'"), "OUTSIDE_SCHEDULE"},
        {DRAINS ", needs = { 'host.power.watts' }", TRIGGER("true"), "NO_DATA"},
        {DRAINS, TRIGGER("true") "function P.accept() return false end", "DECLINED"},
        {DRAINS, TRIGGER("true") "function P.filter() return reject('NEVER') end", "BLOCKED"},
        {"api = 1, goal = 'enforce'", TRIGGER("true"), "NOT_NEEDED"},
        {"api = 1, goal = 'balance'", TRIGGER("true") EXPENSIVE_MOVES, "NO_GAIN"},
        {"api = 2", "function P.plan() end", "NOT_NEEDED"},
        {"api = 2" NIGHTLY, "function P.plan(c) c:move(c:vm('x'), 'b') end", "OUTSIDE_SCHEDULE"},
        {"api = 2", "function P.plan(c) c:move(c:vm('x'), 'b') end", "PROPOSED"},
        {"api = 2", "function P.allow() return false end", "BLOCKED"},
    };
    _cleanup_json_ json_t *snapshot = make_snapshot(NOON, 40);
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
        assert_code(snapshot, cases[i][0], cases[i][1], cases[i][2]);
}

static void recent_migrations_give_their_own_codes(void **state _unused_)
{
    _cleanup_json_ json_t *snapshot = make_snapshot(NOON, 40);
    JSON_EACH (vm, json_at(snapshot, "vms"))
        json_object_set_new(vm, "last_move", json_string("2026-11-23T11:59:00Z"));
    assert_code(snapshot, DRAINS, TRIGGER("true"), "COOLDOWN");
}

static void a_trigger_may_state_its_code(void **state _unused_)
{
    static const char *const cases[][3] = {
        {DRAINS, TRIGGER("false, 'later', 'POSTPONED'"), "POSTPONED"},
        {DRAINS NIGHTLY, TRIGGER("false, 'calm', 'NOT_NEEDED'"), "NOT_NEEDED"},
        {DRAINS, TRIGGER("true, 'now', 'POSTPONED'"), "PROPOSED"},
        {DRAINS, TRIGGER("false, 'no', 'AWAITING_APPROVAL'"), "NOT_NEEDED"},
        {DRAINS, TRIGGER("false, ('a b'):gsub(' ', '-')"), "NOT_NEEDED"},
        {DRAINS, TRIGGER("false, 'no', {}"), "NOT_NEEDED"},
    };
    _cleanup_json_ json_t *snapshot = make_snapshot(NOON, 40);
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
        assert_code(snapshot, cases[i][0], cases[i][1], cases[i][2]);
}

static char *copy_under_other_name(const char *name)
{
    size_t len;
    const char *shipped = shipped_policy(name, &len);
    char *source = xasprintf("%.*s", (int)len, shipped);
    _cleanup_(freep) char *declaration = xasprintf("name = \"%s\"", name);
    char *at = strstr(source, declaration);
    assert_non_null(at);
    memset(at + strlen("name = \""), 'z', strlen(name));
    return source;
}

static void a_renamed_copy_decides_the_same(void **state _unused_)
{
    for (size_t i = 0, len = 0; shipped_name(i) != NULL; i++) {
        const char *shipped = shipped_policy(shipped_name(i), &len);
        _cleanup_(freep) char *original = xasprintf("%.*s", (int)len, shipped);
        _cleanup_(freep) char *copy = copy_under_other_name(shipped_name(i));
        for (int k = 0; k < 4; k++) {
            _cleanup_json_ json_t *snapshot = make_snapshot(k % 2 ? NOON : NIGHT, k / 2 ? 95 : 40);
            _cleanup_json_ json_t *a = decide(snapshot, original, NULL);
            _cleanup_json_ json_t *b = decide(snapshot, copy, NULL);
            assert_non_null(text_at(a, "code"));
            assert_true(json_equal(a, b));
        }
    }
}

static void a_decision_names_its_purpose_hosts_and_window(void **state _unused_)
{
    _cleanup_(freep) char *thermal = copy_under_other_name("thermal_relief");
    _cleanup_(freep) char *night = copy_under_other_name("night_consolidation");
    _cleanup_(freep) char *repair = copy_under_other_name("enforce_rules");
    _cleanup_json_ json_t *noon = make_snapshot(NOON, 75), *late = make_snapshot(NIGHT, 40);

    _cleanup_json_ json_t *heat = decide(noon, thermal, "{\"limit\":70}");
    _cleanup_(freep) char *hosts = json_join(json_at(heat, "hosts"), ",");
    assert_string_equal(text_of(heat, "purpose"), "heat");
    assert_string_equal(hosts, "a");

    _cleanup_json_ json_t *closed = decide(noon, night, "{\"zone\":\"+01:00\"}");
    assert_string_equal(text_of(closed, "purpose"), "power");
    assert_string_equal(text_of(closed, "code"), "OUTSIDE_SCHEDULE");
    assert_string_equal(text_of(closed, "window_opens_at"), "2026-11-23T21:00:00Z");

    _cleanup_json_ json_t *open = decide(late, night, "{\"wake_all\":true}");
    assert_string_equal(text_of(open, "code"), "PROPOSED");
    assert_string_equal(text_of(open, "window_ends_at"), "2026-11-24T05:30:00Z");
    assert_true(json_path_is_true(open, "wakes_all"));

    _cleanup_json_ json_t *rules = decide(noon, repair, NULL);
    assert_string_equal(text_of(rules, "purpose"), "rules");

    _cleanup_(freep) char *spread = copy_under_other_name("spread_ha");
    _cleanup_json_ json_t *own_rules = decide(noon, spread, NULL);
    assert_null(text_at(own_rules, "purpose"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_policy_needs_no_change_to_get_a_code),
        cmocka_unit_test(recent_migrations_give_their_own_codes),
        cmocka_unit_test(a_trigger_may_state_its_code),
        cmocka_unit_test(a_renamed_copy_decides_the_same),
        cmocka_unit_test(a_decision_names_its_purpose_hosts_and_window),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
