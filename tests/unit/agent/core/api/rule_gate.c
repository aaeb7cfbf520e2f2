/* Rules in the API: a new field is refused until every voter can read it, and a violation has a
 * remedy. */
#include "tests/unit/agent/core/api/api_fixture.h"

#include "proto/json_read.h"

static void post_rule(struct world *w, const char *fields)
{
    _cleanup_(freep) char *command =
        xasprintf("{\"person\":\"olga\",\"roles\":%u,\"nonce\":\"" NONCE "\",\"command\":{\"type\":"
                  "\"rule-add\",\"rule\":{\"name\":\"r\",\"enforcement\":\"must\",%s}}}",
                  TRUST_OPERATOR, fields);
    call(w, "POST", "/v1/rules", NULL, command);
}

static struct world *cluster_with_older_voter(void)
{
    struct world *w = world_new("hv1");
    add_host(w, "hv3", false);
    set_speaks(w, "hv1", VIEW_SPEAKS);
    set_speaks(w, "hv2", VIEW_SPEAKS);
    set_speaks(w, "hv3", VIEW_SPEAKS_GROUPS - 1);
    return w;
}

#define SELECT "\"select\":{\"role\":\"db\"}"

static void new_fields_wait_for_all_voters(void **state _unused_)
{
    static const char *const cases[][2] = {
        {"\"each\"", "\"type\":\"anti-affinity\"," SELECT ",\"each\":\"owner\""},
        {"\"apart_from\"", "\"type\":\"separate\"," SELECT ",\"apart_from\":{\"role\":\"web\"}"},
        {"\"without_tags\"", "\"type\":\"anti-affinity\",\"without_tags\":[\"test\"]"},
        {"\"hosts_without_tags\"",
         "\"type\":\"run-on\"," SELECT ",\"hosts_without_tags\":[\"gpu\"]"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct world *w = cluster_with_older_voter();
        post_rule(w, cases[i][1]);
        assert_null(find_effect(w, EFFECT_PROPOSE));
        assert_refused(w, 503, "UNAVAILABLE", cases[i][0]);
        set_speaks(w, "hv3", VIEW_SPEAKS_GROUPS);
        post_rule(w, cases[i][1]);
        assert_non_null(find_effect(w, EFFECT_PROPOSE));
        world_free(w);
    }
}

static void released_fields_do_not_wait(void **state _unused_)
{
    struct world *w = cluster_with_older_voter();
    post_rule(w, "\"type\":\"anti-affinity\"," SELECT);
    assert_non_null(find_effect(w, EFFECT_PROPOSE));
    world_free(w);
}

static void a_violation_names_the_policy_that_is_off(void **state _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_json_ json_t *violated = json_pack("{s:b, s:s}", "violated", true, "message", "");
    post_rule(w, "\"type\":\"anti-affinity\"," SELECT);
    commit_proposal(w);
    state_of_each_rule = violated;
    call(w, "GET", "/v1/status", NULL, NULL);
    state_of_each_rule = NULL;
    _cleanup_json_ json_t *status = answered(w, 200);
    const json_t *finding =
        json_find_object_by_string(json_at(status, "health"), "code", "SKEIN_RULE_VIOLATED");
    assert_non_null(strstr(text_in(finding, "remedy"), "skein policy manual enforce_rules"));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(new_fields_wait_for_all_voters),
        cmocka_unit_test(released_fields_do_not_wait),
        cmocka_unit_test(a_violation_names_the_policy_that_is_off),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
