/* Alertmanager's webhook: who may send it, which host is meant, and who sees an alert how long. */
#include "agent/core/model/snapshot.h"
#include "tests/unit/agent/core/api/api_fixture.h"

#define DIGEST "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

/* The fixture's caller is gus. */
static void let_in(struct world *w, const char *person, const char *hosts)
{
    _cleanup_(freep) char *order = xasprintf(
        "{\"person\":\"ada\",\"roles\":%u,\"nonce\":\"" NONCE "\",\"command\":{\"type\":\"order\","
        "\"name\":\"alerts\",\"policy\":\"alert_relief\",\"policy_digest\":\"" DIGEST "\","
        "\"alerts_from\":\"%s\",\"hosts\":[%s]}}",
        TRUST_ADMIN, person, hosts);
    Skein__EnvelopePut put = SKEIN__ENVELOPE_PUT__INIT;
    Skein__Entry entry = SKEIN__ENTRY__INIT;
    put.has_envelope = 1;
    put.envelope = (ProtobufCBinaryData){strlen(order), (uint8_t *)order};
    entry.kind_case = SKEIN__ENTRY__KIND_ENVELOPE;
    entry.envelope = &put;
    apply(w, &entry);
}

static void post(struct world *w, const char *status, const char *labels)
{
    _cleanup_(freep) char *body =
        xasprintf("{\"version\":\"4\",\"alerts\":[{\"status\":\"%s\",\"labels\":{\"alertname\":"
                  "\"Hot\",%s}}]}",
                  status, labels);
    call(w, "POST", "/v1/alerts", NULL, body);
}

static json_int_t taken(struct world *w, const char *status, const char *labels)
{
    post(w, status, labels);
    if (find_effect(w, EFFECT_PROPOSE) != NULL)
        commit_proposal(w);
    _cleanup_json_ json_t *answer = answered(w, 200);
    return json_integer_value(json_object_get(answer, "taken"));
}

/* Of hv2. */
static size_t seen_by(struct world *w, const char *policy)
{
    _cleanup_(fleet_model_freep) struct fleet_model *fleet = fleet_model_new();
    fleet_put_host(fleet, "hv2");
    fleet_add_alerts(fleet, w->state, policy, &w->step.now);
    return (size_t)fleet->hosts[0].n_alerts;
}

static void only_whom_an_order_names_sends_alerts(void **state _unused_)
{
    struct world *w = world_new("hv1");
    let_in(w, "somebody", "");
    post(w, "firing", "\"host\":\"hv2\"");
    assert_refused(w, 403, "DENIED", "skein order add --alerts-from gus");
    call(w, "POST", "/v1/alerts", "from=somebody", "{\"alerts\":[]}");
    assert_refused(w, 403, "DENIED", "lets gus send");
    let_in(w, "gus", "\"hv2\"");
    assert_int_equal(taken(w, "firing", "\"host\":\"hv1\""), 0);
    assert_int_equal(taken(w, "firing", "\"host\":\"hv2\""), 1);
    call(w, "POST", "/v1/alerts", NULL, "[]");
    assert_refused(w, 400, "INVALID", "Alertmanager");
    world_free(w);
}

static void hosts_are_known_as_exporters_call_them(void **state _unused_)
{
    static const char *const found[] = {"\"instance\":\"hv2:9100\"", "\"nodename\":\"HV2\"",
                                        "\"instance\":\"hv2.dc1.example.org:9100\"",
                                        "\"host\":\"hv2\",\"instance\":\"hv1:9290\""};
    static const char *const lost[] = {"\"instance\":\"hv22:9100\"", "\"instance\":\":9100\"",
                                       "\"job\":\"hv2\"", "\"host\":\"nas\",\"instance\":\"hv2\""};
    struct world *w = world_new("hv1");
    let_in(w, "gus", "");
    for (size_t i = 0; i < ARRAY_SIZE(found); i++)
        assert_int_equal(taken(w, "firing", found[i]), 1);
    for (size_t i = 0; i < ARRAY_SIZE(lost); i++)
        assert_int_equal(taken(w, "firing", lost[i]), 0);
    assert_int_equal(seen_by(w, "alert_relief"), ARRAY_SIZE(found));
    world_free(w);
}

static void an_alert_counts_until_it_or_its_order_ends(void **state _unused_)
{
    static const char labels[] = "\"host\":\"hv2\",\"note\":\"two\\nlines\"";
    struct world *w = world_new("hv1");
    struct err err;
    let_in(w, "gus", "");
    taken(w, "firing", labels);
    assert_false(state_last(w->state)->repeated);
    taken(w, "firing", labels);
    assert_true(state_last(w->state)->repeated);
    Skein__StateImage *image = state_image(w->state);
    assert_ok(state_restore(w->state, image, &err), &err);
    skein__state_image__free_unpacked(image, NULL);
    assert_int_equal(seen_by(w, "alert_relief"), 1);
    assert_int_equal(seen_by(w, "balance"), 0);
    call(w, "GET", "/v1/alerts", NULL, NULL);
    _cleanup_json_ json_t *list = answered(w, 200);
    assert_string_equal(text_in(list, "alerts.0.labels.note"), "two?lines");
    taken(w, "resolved", labels);
    assert_int_equal(seen_by(w, "alert_relief"), 0);
    taken(w, "firing", labels);
    w->step.now.wall += 60000; /* the fixture's signatures end then */
    assert_int_equal(seen_by(w, "alert_relief"), 0);
    world_free(w);
}

static void an_alert_that_is_not_repeated_expires(void **state _unused_)
{
    static const char body[] = "{\"alerts\":[{\"labels\":{\"host\":\"hv2\"}}]}";
    struct world *w = world_new("hv1");
    let_in(w, "gus", "");
    call(w, "POST", "/v1/alerts", "expire_seconds=5m30", body);
    assert_refused(w, 400, "INVALID", "expire_seconds: '5m30' is not a duration");
    call(w, "POST", "/v1/alerts", "expire_seconds=0.5m", body);
    commit_proposal(w);
    w->step.now.wall += 29000;
    assert_int_equal(seen_by(w, "alert_relief"), 1);
    w->step.now.wall += 2000;
    assert_int_equal(seen_by(w, "alert_relief"), 0);
    world_free(w);
}

static void omitted_alerts_are_reported(void **state _unused_)
{
    struct world *w = world_new("hv1");
    let_in(w, "gus", "");
    call(w, "POST", "/v1/alerts", NULL,
         "{\"truncatedAlerts\":7,\"alerts\":[{\"labels\":{\"host\":\"hv2\"}}]}");
    const struct effect *notice = find_effect(w, EFFECT_NOTICE);
    assert_non_null(notice);
    assert_non_null(strstr(notice->key, "Alertmanager omitted 7 alerts"));
    world_free(w);
}

/* Each alert has its own value of the label `key`. */
static void flood(struct world *w, const char *key, const char *severity)
{
    _cleanup_json_ json_t *doc = json_pack("{s:[]}", "alerts");
    for (int i = 0; i < STATE_ALERTS_MAX; i++)
        json_array_append_new(json_object_get(doc, "alerts"),
                              json_pack("{s:{s:s, s:s, s:o}}", "labels", "host", "hv1", "severity",
                                        severity, key, json_sprintf("n%d", i)));
    _cleanup_(freep) char *body = json_dumps(doc, JSON_COMPACT);
    call(w, "POST", "/v1/alerts", NULL, body);
    commit_proposal(w);
    Skein__Alert *const *alerts;
    assert_int_equal(state_alerts(w->state, &alerts), STATE_ALERTS_MAX);
}

static void a_flood_displaces_no_more_important_alert(void **state _unused_)
{
    static const struct {
        const char *labels, *flood_key, *flood_severity;
        size_t n_kept;
    } cases[] = {
        {"\"host\":\"hv2\"", "disk", "critical", 1},
        {"\"host\":\"hv2\",\"severity\":\"critical\"", "alertname", "warning", 1},
        {"\"host\":\"hv2\"", "alertname", "warning", 0},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct world *w = world_new("hv1");
        let_in(w, "gus", "");
        taken(w, "firing", cases[i].labels);
        flood(w, cases[i].flood_key, cases[i].flood_severity);
        assert_int_equal(seen_by(w, "alert_relief"), cases[i].n_kept);
        world_free(w);
    }
}

static void an_order_for_alerts_alone_approves_nothing(void **state _unused_)
{
    struct order o = {.name = "alerts", .policy = "p", .policy_digest = DIGEST, .alerts_from = "a"};
    const struct plan_body body = {.policy = "p", .policy_digest = DIGEST, .class = "thermal"};
    struct err err;
    assert_int_equal(order_covers(&o, &body, WALL, &err), -ERR_DENIED);
    o.moves_per_hour = 1;
    assert_ok(order_covers(&o, &body, WALL, &err), &err);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_whom_an_order_names_sends_alerts),
        cmocka_unit_test(hosts_are_known_as_exporters_call_them),
        cmocka_unit_test(an_alert_counts_until_it_or_its_order_ends),
        cmocka_unit_test(an_alert_that_is_not_repeated_expires),
        cmocka_unit_test(omitted_alerts_are_reported),
        cmocka_unit_test(a_flood_displaces_no_more_important_alert),
        cmocka_unit_test(an_order_for_alerts_alone_approves_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
