/* The leader's next step for heat and rules, which depends on a policy's purpose and code alone. */
#include "tests/unit/agent/core/api/api_fixture.h"

#include "agent/core/api/decisions.h"
#include "agent/core/api/next_steps.h"
#include "proto/json_read.h"

/* The text has single quotes for double quotes. */
static json_t *parse(const char *text)
{
    _cleanup_(freep) char *copy = xstrdup(text);
    for (char *quote = copy; (quote = strchr(quote, '\'')) != NULL;)
        *quote = '"';
    json_t *value = json_loads(copy, 0, NULL);
    assert_non_null(value);
    return value;
}

static void assert_step(struct world *w, const char *finding, const char *policies,
                        const char *code, const char *policy)
{
    _cleanup_json_ json_t *duty = json_pack("{s:o}", "policies", parse(policies));
    _cleanup_json_ json_t *health = json_pack("[o]", parse(finding));
    decisions_add(&w->c, duty);
    next_steps_add(&w->c, json_at(duty, "policies"), health);
    const json_t *step = json_at(json_array_get(health, 0), "next_step");
    assert_string_equal(text_of(step, "code"), code);
    assert_string_equal(text_of(step, "policy"), policy);
}

#define POLICY(name, decision) "{'name': '" name "', 'health': {'decision': {" decision "}}}"
#define CALM POLICY("calm", "'code': 'NOT_NEEDED', 'purpose': 'heat'")
#define STUCK POLICY("stuck", "'code': 'BLOCKED', 'purpose': 'heat', 'hosts': ['hv1']")
#define EAGER POLICY("eager", "'code': 'PROPOSED', 'purpose': 'heat'")
#define TIDY POLICY("tidy", "'code': 'COOLDOWN', 'purpose': 'rules'")
#define IMPOSTOR POLICY("thermal_relief", "'code': 'NOT_NEEDED', 'purpose': null")

#define COOLING(figures)                                                                           \
    "{'code': 'SKEIN_COOLING_FAILURE', 'hosts': ['hv1'], 'cooling': {" figures "}}"
#define HOT_ROOM COOLING("'vms': 1, 'evacuation_minutes': 3, 'minutes_left': 9")
#define VIOLATION "{'code': 'SKEIN_RULE_VIOLATED', 'about': 'apart'}"

static void the_purpose_selects_the_policy(void **state _unused_)
{
    static const char *const cases[][4] = {
        {HOT_ROOM, "[]", "NO_POLICY", ""},
        {HOT_ROOM, "[" IMPOSTOR "," TIDY "]", "NO_POLICY", ""},
        {HOT_ROOM, "[" TIDY "," CALM "]", "NOT_NEEDED", "calm"},
        {HOT_ROOM, "[" CALM "," STUCK "]", "BLOCKED", "stuck"},
        {HOT_ROOM, "[" EAGER "]", "POSTPONED", "eager"},
        {HOT_ROOM, "[{'name': 'new'}]", "NOT_EVALUATED", "new"},
        {HOT_ROOM, "[{'name': 'broken', 'failures': 3}]", "NO_POLICY", ""},
        {VIOLATION, "[" STUCK "," TIDY "]", "COOLDOWN", "tidy"},
        {VIOLATION, "[" STUCK "]", "NO_POLICY", ""},
        {COOLING("'vms': 1"), "[" STUCK "]", "NO_COOL_HOST", ""},
        {COOLING("'vms': 0"), "[" STUCK "]", "RESTORE_COOLING", ""},
    };
    struct world *w = world_new("hv1");
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
        assert_step(w, cases[i][0], cases[i][1], cases[i][2], cases[i][3]);
    world_free(w);
}

static void only_a_waiting_plan_asks_for_an_approval(void **state _unused_)
{
    struct world *w = world_new("hv1");
    char digest[HASH_HEX_SIZE];
    add_plan(w, "thermal", NULL, digest);
    assert_step(w, HOT_ROOM, "[]", "AWAITING_APPROVAL", "");
    /* The plan's policy has not told this leader its purpose. */
    assert_step(w, VIOLATION, "[{'name': 'thermal_relief'}]", "NOT_EVALUATED", "thermal_relief");

    _cleanup_(freep) char *vote = approval("anna", TRUST_APPROVER, "approve", digest);
    _cleanup_(freep) char *path = xasprintf("/v1/plans/%.12s/approvals", digest);
    call(w, "POST", path, NULL, vote);
    commit_proposal(w);
    assert_step(w, HOT_ROOM, "[]", "PLAN_APPROVED", "");
    assert_step(w, COOLING("'vms': 1, 'evacuation_minutes': 3, 'minutes_left': 2"), "[]",
                "TOO_SLOW", "");
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_purpose_selects_the_policy),
        cmocka_unit_test(only_a_waiting_plan_asks_for_an_approval),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
