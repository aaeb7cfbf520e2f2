/* Validation of a plan's remaining actions against a newer snapshot. */
#include "tests/lib/test.h"

#include "planner/check/recheck.h"
#include "proto/canon.h"

#define HOSTS 4

/* Hosts h1 to h4 have 8 GiB each. `placement` has one character for each VM a, b, c, ...: the
 * number of its host, or '-' for a VM that is shut off on h2. Each VM has 2 GiB. */
static json_t *fleet(const char *placement, const char *rules)
{
    json_t *hosts = json_array(), *vms = json_array();
    for (int h = 1; h <= HOSTS; h++)
        json_array_append_new(hosts, json_pack("{s:o, s:s, s:{s:i}, s:{s:i}}", "name",
                                               json_sprintf("h%d", h), "state", "up", "cpu",
                                               "cores", 64, "memory", "total_mib", 8192));
    for (int v = 0; placement[v] != '\0'; v++) {
        bool off = placement[v] == '-';
        json_array_append_new(
            vms, json_pack("{s:o, s:o, s:s, s:i, s:i}", "uuid", json_sprintf("%c", 'a' + v), "host",
                           json_sprintf("h%c", off ? '2' : placement[v]), "state",
                           off ? "stopped" : "running", "vcpus", 1, "memory_mib", 2048));
    }
    _cleanup_(freep) char *text = xasprintf("[%s]", rules);
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    json_t *list = json_loads(text, 0, NULL);
    assert_non_null(list);
    return json_pack("{s:o, s:o, s:o}", "hosts", hosts, "vms", vms, "rules", list);
}

#define MOVE(name, source, destination)                                                            \
    .vm = (name), .uuid = (name), .from = (source), .to = (destination)

/* One letter for each action: Allowed, Waits, Refused. */
static void expect(const char *placement, const char *rules, struct recheck_options options,
                   struct recheck_action *actions, const char *verdicts)
{
    struct err err;
    char got[8] = "";
    _cleanup_json_ json_t *snapshot = fleet(placement, rules);
    assert_ok(plan_recheck(snapshot, &options, actions, strlen(verdicts), &err), &err);
    for (size_t i = 0; verdicts[i] != '\0'; i++)
        got[i] = "AWR"[actions[i].verdict];
    if (strcmp(got, verdicts) != 0)
        fail_msg("%s with [%s]: %s, not %s", placement, rules, got, verdicts);
}

static const struct recheck_options plain = {0};

#define APART "{'name':'apart','type':'anti-affinity','vms':['a','b']}"
#define TOGETHER "{'name':'together','type':'affinity','vms':['a','b']}"

static void every_type_of_rule_is_checked(void **state _unused_)
{
    static const struct {
        const char *placement, *rule, *verdict;
    } cases[] = {
        {"12", APART, "R"},
        {"1-", APART, "A"},
        {"12", "{'type':'anti-affinity','enforcement':'should','vms':['a','b']}", "A"},
        {"11", TOGETHER, "R"},
        {"12", TOGETHER, "A"},
        {"1", "{'type':'run-on','vms':['a'],'hosts':['h1','h3']}", "R"},
        {"1", "{'type':'run-on','vms':['a'],'hosts':['h2']}", "A"},
        {"1", "{'type':'not-on','vms':['a'],'hosts':['h2']}", "R"},
        {"1", "{'type':'keep','vms':['a']}", "R"},
        {"12", "{'type':'spread','minimum':2,'vms':['a','b']}", "R"},
        {"13", "{'type':'spread','minimum':2,'vms':['a','b']}", "A"},
        {"113", "{'type':'at-most','maximum':2,'vms':['a','b','c']}", "R"},
        {"11", "{'type':'depends-on','vms':['a','b']}", "R"},
        {"11", "{'type':'depends-on','vms':['b','a']}", "R"},
        {"12", "{'type':'exclusive','vms':['a']}", "R"},
        {"12", "{'type':'exclusive','vms':['b']}", "R"},
        {"13", "{'type':'exclusive','vms':['b']}", "A"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct recheck_action move = {MOVE("a", "h1", "h2")};
        expect(cases[i].placement, cases[i].rule, plain, &move, cases[i].verdict);
    }
}

static void the_refusal_names_the_rule(void **state _unused_)
{
    struct recheck_action move = {MOVE("a", "h1", "h2")};
    expect("12", APART, plain, &move, "R");
    assert_string_equal(move.message,
                        "moving VM a to h2 would break placement rule apart (anti-affinity)");
}

static void migrations_of_other_plans_count(void **state _unused_)
{
    struct recheck_action arrives[] = {
        {MOVE("a", "h1", "h2")},
        {MOVE("b", "h3", "h2"), .phase = RECHECK_UNDER_WAY, .of_other_plan = true}};
    struct recheck_action leaves[] = {
        {MOVE("a", "h1", "h2")},
        {MOVE("b", "h2", "h3"), .phase = RECHECK_UNDER_WAY, .of_other_plan = true}};
    expect("13", APART, plain, arrives, "RA");
    expect("12", APART, plain, leaves, "WA");
}

static void a_group_moves_whole_or_not_at_all(void **state _unused_)
{
    struct recheck_action both[] = {{MOVE("a", "h1", "h2")}, {MOVE("b", "h1", "h2")}};
    expect("11", TOGETHER, plain, both, "AA");
    expect("111", "{'type':'affinity','vms':['a','b','c']}", plain, both, "RR");
    both[1].veto = "too hot";
    expect("11", TOGETHER, plain, both, "RR");
    expect("11", "", plain, both, "AR");
    both[0].phase = RECHECK_DONE; /* now b must follow */
    expect("21", TOGETHER, plain, both, "AA");
    expect("21", "", plain, both, "AR");
}

#define SPREAD "{'name':'spread','type':'spread','minimum':2,'vms':['a','b']}"

/* The first migration of the step has satisfied the spread rule, and the second would break it. */
static void only_a_group_may_break_a_rule_again(void **state _unused_)
{
    struct recheck_action both[] = {{MOVE("a", "h1", "h2"), .phase = RECHECK_DONE},
                                    {MOVE("b", "h1", "h2")}};
    expect("21", SPREAD "," TOGETHER, plain, both, "AA");
    expect("21", SPREAD, plain, both, "AR");
}

static void a_later_step_builds_on_an_earlier_one(void **state _unused_)
{
    struct recheck_action chain[] = {{MOVE("b", "h2", "h3")}, {MOVE("a", "h1", "h2"), .step = 1}};
    expect("12", APART, plain, chain, "AA");
    chain[0].veto = "too hot";
    expect("12", APART, plain, chain, "RR");
}

static void standby_needs_the_promised_reserve(void **state _unused_)
{
    const struct recheck_options one = {.n_plus = 1};
    struct recheck_action sleep[] = {{.type = RECHECK_STANDBY, .to = "h4"},
                                     {.type = RECHECK_STANDBY, .to = "h3"}};
    expect("1122", "", one, sleep, "AA");
    expect("11122", "", one, sleep, "AR");
    expect("11122", "", plain, sleep, "AA");
}

/* VM a has a network that only h1 has. */
static void standby_keeps_the_reserve_of_the_vms_that_are_not_tied(void **state _unused_)
{
    struct err err;
    const struct recheck_options options = {.n_plus = 1, .n_plus_asked = 1, .skips_tied = true};
    struct recheck_action sleep[] = {{.type = RECHECK_STANDBY, .to = "h4"},
                                     {.type = RECHECK_STANDBY, .to = "h3"}};
    _cleanup_json_ json_t *snapshot = fleet("11122", "");
    json_object_set_new(json_array_get(json_object_get(snapshot, "vms"), 0), "networks",
                        json_pack("[s]", "own"));
    json_object_set_new(json_array_get(json_object_get(snapshot, "hosts"), 0), "networks",
                        json_pack("[s]", "own"));
    assert_ok(plan_recheck(snapshot, &options, sleep, 2, &err), &err);
    assert_int_equal(sleep[0].verdict, RECHECK_ALLOWED);
    assert_string_equal(sleep[1].message,
                        "with h3 in standby, the cluster would not have its N+1 reserve");
}

static void a_lost_reserve_stops_optimisation_only(void **state _unused_)
{
    const char *const full = "1111222333444"; /* 26 GiB; three hosts have 24 */
    struct recheck_action move = {MOVE("a", "h1", "h2")};
    expect(full, "", (struct recheck_options){.n_plus = 1, .needs_full_reserve = true}, &move, "R");
    expect(full, "", (struct recheck_options){.n_plus = 1}, &move, "A");
}

static void the_approver_sees_a_full_destination(void **state _unused_)
{
    struct recheck_action move = {MOVE("a", "h1", "h2")};
    expect("12222", "", (struct recheck_options){.with_fit = true}, &move, "R");
    assert_string_equal(move.message, "VM a needs 2048 MiB of memory, but h2 has 0 MiB left");
    expect("1222", "", (struct recheck_options){.with_fit = true}, &move, "A");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_type_of_rule_is_checked),
        cmocka_unit_test(the_refusal_names_the_rule),
        cmocka_unit_test(migrations_of_other_plans_count),
        cmocka_unit_test(a_group_moves_whole_or_not_at_all),
        cmocka_unit_test(only_a_group_may_break_a_rule_again),
        cmocka_unit_test(a_later_step_builds_on_an_earlier_one),
        cmocka_unit_test(standby_needs_the_promised_reserve),
        cmocka_unit_test(standby_keeps_the_reserve_of_the_vms_that_are_not_tied),
        cmocka_unit_test(a_lost_reserve_stops_optimisation_only),
        cmocka_unit_test(the_approver_sees_a_full_destination),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
