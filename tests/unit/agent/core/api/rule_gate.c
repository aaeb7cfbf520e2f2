/* Rules in the API: which ones the leader proposes, and the remedy for a violation. */
#include "tests/unit/agent/core/api/api_fixture.h"

#include "agent/core/ha/ha_priv.h"
#include "proto/codec.h"
#include "proto/json_read.h"
#include "proto/removal.h"

static void post_rule(struct world *w, const char *fields)
{
    _cleanup_(freep) char *command =
        xasprintf("{\"person\":\"olga\",\"roles\":%u,\"nonce\":\"" NONCE "\",\"command\":{\"type\":"
                  "\"rule-add\",\"rule\":{\"name\":\"r\",\"enforcement\":\"must\",%s}}}",
                  TRUST_OPERATOR, fields);
    call(w, "POST", "/v1/rules", NULL, command);
}

static struct world *cluster_of_three(void)
{
    struct world *w = world_new("hv1");
    add_host(w, "hv3", false);
    return w;
}

#define SELECT "\"select\":{\"role\":\"db\"}"

static void rules_for_groups_are_proposed(void **state _unused_)
{
    static const char *const cases[] = {
        "\"type\":\"anti-affinity\"," SELECT ",\"each\":\"owner\"",
        "\"type\":\"separate\"," SELECT ",\"apart_from\":{\"role\":\"web\"}",
        "\"type\":\"anti-affinity\",\"without_tags\":[\"test\"]",
        "\"type\":\"run-on\"," SELECT ",\"hosts_without_tags\":[\"gpu\"]",
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct world *w = cluster_of_three();
        post_rule(w, cases[i]);
        assert_non_null(find_effect(w, EFFECT_PROPOSE));
        world_free(w);
    }
}

static void plain_rules_are_proposed(void **state _unused_)
{
    struct world *w = cluster_of_three();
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

#define SILENT_UUID "00000000-0000-4000-8000-0000000000aa"

static void a_vm_of_a_silent_host_keeps_its_name(void **state _unused_)
{
    struct world *w = world_new("hv1");
    Skein__DesiredState desired = SKEIN__DESIRED_STATE__INIT;
    Skein__VmRecord record = SKEIN__VM_RECORD__INIT;
    record.uuid = SILENT_UUID;
    record.name = "db9";
    record.host = "hv3";
    record.desired = &desired;
    ha_add_host((struct ha *)state_ha(w->state), "hv3");
    ha_insert_vm((struct ha *)state_ha(w->state), (Skein__VmRecord *)codec_copy(&record.base));
    post_rule(w, "\"type\":\"run-on\",\"hosts\":[\"hv1\"],\"vms\":[\"" SILENT_UUID "\"]");
    commit_proposal(w);

    call(w, "GET", "/v1/rules", NULL, NULL);
    _cleanup_json_ json_t *answer = answered(w, 200);
    const json_t *rule = json_array_get(json_at(answer, "rules"), 0);
    assert_true(json_list_contains(json_at(rule, "vms"), "db9"));
    world_free(w);
}

/* ---- restarts of protected VMs; the fixture's worker always fails ---- */

#define RULE(enforcement)                                                                          \
    "\"type\":\"rule-add\",\"rule\":{\"name\":\"r\",\"type\":\"anti-affinity\"," SELECT            \
    ",\"enforcement\":\"" enforcement "\"}"
#define UNKNOWN_RISK "it is not known whether the protected VMs can be restarted"

/* Returns when the preview has stopped waiting for the hosts' reports. */
static void post_and_wait(struct world *w, const char *path, const char *query, const char *members)
{
    _cleanup_(freep) char *body =
        xasprintf("{\"person\":\"ada\",\"roles\":%u,\"nonce\":\"%032llx\",\"command\":{%s}}",
                  TRUST_ADMIN, (unsigned long long)w->index, members);
    call(w, "POST", path, query, body);
    for (int i = 0; i < 8 && w->out.n == 0; i++) {
        w->step.now.mono += 1000;
        api_tick(w->api, &w->c);
    }
}

static struct world *cluster_with_ha(bool protects)
{
    struct world *w = cluster_of_three();
    struct ha *ha = (struct ha *)state_ha(w->state);
    post_and_wait(w, "/v1/ha", NULL, "\"type\":\"ha-enable\",\"until_revoked\":true");
    commit_proposal(w);
    Skein__VmRecord *vm = ha_edit(ha, UUID, "hv1", (struct ha_time){0});
    CODEC_SET(vm, protect, protects);
    ha_set_state(vm, HA_RECORD(RUNNING), WALL);
    ha_commit(ha, vm, (struct ha_time){0});
    return w;
}

static void a_rule_with_an_unknown_effect_needs_force(void **state _unused_)
{
    struct world *w = cluster_with_ha(true);
    post_and_wait(w, "/v1/rules", NULL, RULE("must"));
    assert_null(find_effect(w, EFFECT_PROPOSE));
    assert_refused(w, 503, "UNAVAILABLE", UNKNOWN_RISK " with this rule");
    post_and_wait(w, "/v1/rules", "force=1", RULE("must"));
    assert_refused(w, 503, "UNAVAILABLE", "add --force");
    post_and_wait(w, "/v1/rules", NULL, RULE("must") ",\"force\":true");
    assert_non_null(find_effect(w, EFFECT_PROPOSE));
    world_free(w);
}

static void the_preview_has_the_same_verdict(void **state _unused_)
{
    struct world *w = cluster_with_ha(true);
    post_and_wait(w, "/v1/commands/check", NULL, RULE("must"));
    assert_refused(w, 503, "UNAVAILABLE", UNKNOWN_RISK);
    post_and_wait(w, "/v1/commands/check", NULL, RULE("must") ",\"force\":true");
    _cleanup_json_ json_t *preview = answered(w, 200);
    assert_non_null(json_find_object_by_string(json_at(preview, "warnings"), "code", "no-restart"));
    post_and_wait(w, "/v1/commands/check", NULL,
                  "\"type\":\"restore\",\"hosts\":[\"hv1\"],\"no_return\":true,"
                  "\"reason\":\"" REMOVAL_REASON "\"");
    assert_refused(w, 503, "UNAVAILABLE", UNKNOWN_RISK " after this removal");
    world_free(w);
}

static void a_query_forces_a_rule_during_the_upgrade(void **state _unused_)
{
    struct world *w = cluster_with_ha(true);
    test_set_cluster_version(w->state, CLUSTER_VERSION_0_7);
    post_and_wait(w, "/v1/rules", NULL, RULE("must") ",\"force\":true");
    assert_null(find_effect(w, EFFECT_PROPOSE));
    post_and_wait(w, "/v1/rules", "force=1", RULE("must"));
    assert_non_null(find_effect(w, EFFECT_PROPOSE));
    world_free(w);
}

static void harmless_rules_need_no_worker(void **state _unused_)
{
    for (int protects = 0; protects <= 1; protects++) {
        struct world *w = cluster_with_ha(protects);
        msec before = w->step.now.mono;
        post_and_wait(w, "/v1/rules", NULL, protects ? RULE("should") : RULE("must"));
        assert_non_null(find_effect(w, EFFECT_PROPOSE));
        assert_int_equal(w->step.now.mono, before);
        world_free(w);
    }
}

#define TAG(subject, key, value)                                                                   \
    "\"type\":\"config-set\",\"values\":{\"tag." subject "/" key "\":" value "}"
#define ROLE_TAG TAG("vm." UUID, "role", "\"db\"")

static struct world *cluster_with_rule(const char *fields)
{
    struct world *w = cluster_with_ha(true);
    _cleanup_(freep) char *command =
        xasprintf("\"type\":\"rule-add\",\"force\":true,\"rule\":{\"name\":\"r\",%s}", fields);
    post_and_wait(w, "/v1/rules", NULL, command);
    commit_proposal(w);
    return w;
}

#define APART "\"type\":\"anti-affinity\","
#define RUN_ON "\"type\":\"run-on\"," SELECT ","
#define GPU_TAG TAG("host.hv2", "gpu", "\"no\"")
#define DOMAIN_TAG TAG("host.hv2", "failure_domain", "\"a\"")

static void only_tags_of_mandatory_rules_need_the_worker(void **state _unused_)
{
    static const struct {
        const char *rule, *command;
        bool is_judged;
    } cases[] = {
        {APART SELECT, ROLE_TAG, true},
        {APART "\"without_tags\":[\"role\"]", ROLE_TAG, true},
        {APART "\"each\":\"tag:role\"", ROLE_TAG, true},
        {"\"type\":\"separate\",\"select\":{\"a\":\"b\"},\"apart_from\":{\"role\":\"db\"}",
         ROLE_TAG, true},
        {RUN_ON "\"select_hosts\":{\"gpu\":\"yes\"}", GPU_TAG, true},
        {RUN_ON "\"hosts_without_tags\":[\"gpu\"]", GPU_TAG, true},
        {APART SELECT ",\"scope\":\"failure_domain\"", DOMAIN_TAG, true},
        {"\"type\":\"spread\",\"minimum\":2," SELECT, DOMAIN_TAG, true},
        {APART SELECT, DOMAIN_TAG, false},
        {APART SELECT ",\"enforcement\":\"should\"", ROLE_TAG, false},
        {APART SELECT, ROLE_TAG ",\"force\":true", false},
        {APART SELECT, TAG("vm." UUID, "colour", "\"red\""), false},
        {APART SELECT, TAG("host.hv2", "role", "\"db\""), false},
        {APART SELECT, TAG("vm." SILENT_UUID, "role", "\"db\""), false}, /* a new VM */
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct world *w = cluster_with_rule(cases[i].rule);
        post_and_wait(w, "/v1/config", NULL, cases[i].command);
        if (cases[i].is_judged)
            assert_refused(w, 503, "UNAVAILABLE", UNKNOWN_RISK " after this change of tags");
        else
            assert_non_null(find_effect(w, EFFECT_PROPOSE));
        world_free(w);
    }
}

/* As when another user takes the tag over. */
static void a_tag_that_is_signed_again_needs_no_worker(void **state _unused_)
{
    struct world *w = cluster_with_rule(APART SELECT);
    post_and_wait(w, "/v1/config", NULL, ROLE_TAG ",\"force\":true");
    commit_proposal(w);
    post_and_wait(w, "/v1/config", NULL, TAG("vm." UUID, "role", "null"));
    assert_refused(w, 503, "UNAVAILABLE", UNKNOWN_RISK);
    post_and_wait(w, "/v1/config", NULL, ROLE_TAG);
    assert_non_null(find_effect(w, EFFECT_PROPOSE));
    world_free(w);
}

static void a_query_forces_a_tag_during_the_upgrade(void **state _unused_)
{
    struct world *w = cluster_with_rule(APART SELECT);
    test_set_cluster_version(w->state, CLUSTER_VERSION_0_7);
    post_and_wait(w, "/v1/config", NULL, ROLE_TAG ",\"force\":true");
    assert_null(find_effect(w, EFFECT_PROPOSE));
    post_and_wait(w, "/v1/config", "force=1", ROLE_TAG);
    assert_non_null(find_effect(w, EFFECT_PROPOSE));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rules_for_groups_are_proposed),
        cmocka_unit_test(plain_rules_are_proposed),
        cmocka_unit_test(a_vm_of_a_silent_host_keeps_its_name),
        cmocka_unit_test(a_violation_names_the_policy_that_is_off),
        cmocka_unit_test(a_rule_with_an_unknown_effect_needs_force),
        cmocka_unit_test(the_preview_has_the_same_verdict),
        cmocka_unit_test(a_query_forces_a_rule_during_the_upgrade),
        cmocka_unit_test(harmless_rules_need_no_worker),
        cmocka_unit_test(only_tags_of_mandatory_rules_need_the_worker),
        cmocka_unit_test(a_tag_that_is_signed_again_needs_no_worker),
        cmocka_unit_test(a_query_forces_a_tag_during_the_upgrade),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
