/* The rows of plan/shared_limits.c that belong to the API; see also arbiter/shared_limits.c. */
#include "agent/core/base/health.h"
#include "agent/core/notices/ledger.h"
#include "agent/core/notices/wanted.h"
#include "proto/json_read.h"
#include "tests/unit/agent/core/api/api_fixture.h"

static void order_host(struct world *w, const char *type)
{
    _cleanup_json_ json_t *envelope =
        json_pack("{s:s, s:i, s:s, s:{s:s, s:[s]}}", "person", "olga", "roles", TRUST_OPERATOR,
                  "nonce", type, "command", "type", type, "hosts", "hv2");
    _cleanup_(freep) char *text = json_dumps(envelope, JSON_COMPACT);
    call(w, "POST", "/v1/maintenance", NULL, text);
}

static void waiting_placements_leave_room_for_queries_and_drains(void **state _unused_)
{
    struct world *w = world_new("hv2");
    for (size_t i = 0; i <= shared_limit_max(SHARED_CALLS, false); i++)
        call(w, "POST", "/v1/placements", NULL, "{}");
    assert_refused(w, 503, "UNAVAILABLE", "256 requests are already waiting");
    order_host(w, "cordon");
    assert_refused(w, 503, "UNAVAILABLE", "256 requests are already waiting");

    order_host(w, "drain");
    assert_non_null(find_effect(w, EFFECT_SEND));
    call(w, "GET", "/v1/plans", NULL, NULL);
    assert_non_null(find_effect(w, EFFECT_SEND));
    world_free(w);
}

static void waiting_previews_leave_room_for_that_of_a_drain(void **state _unused_)
{
    const char *move =
        "{\"kind\": \"moves\", \"moves\": [{\"vm\": \"" UUID "\", \"to\": \"hv2\"}]}";
    struct world *w = world_new("hv1");
    for (size_t i = 0; i <= shared_limit_max(SHARED_PREVIEWS, false); i++)
        call(w, "POST", "/v1/previews", NULL, move);
    assert_refused(w, 429, "LIMIT", "64 previews are already waiting");
    call(w, "POST", "/v1/previews", NULL, "{\"kind\": \"drain\", \"hosts\": [\"hv2\"]}");
    assert_null(find_effect(w, EFFECT_ANSWER));
    world_free(w);
}

static size_t count_new_notices(struct ledger *l, struct world *w, const json_t *health)
{
    _cleanup_json_ json_t *wanted = wanted_now(health, w->state, WALL, NULL, 0);
    _cleanup_json_ json_t *message = ledger_due(l, wanted, NULL, w->state, 0);
    if (message != NULL)
        ledger_taken(l);
    return json_array_size(json_at(message, "notices"));
}

static void warnings_leave_room_for_an_error(void **state _unused_)
{
    struct world *w = world_new("hv1");
    _cleanup_(ledger_freep) struct ledger *l = ledger_new("r", NULL, 0);
    _cleanup_json_ json_t *health = json_array();
    for (size_t i = 0; i < shared_limit_max(SHARED_NOTICES, true); i++) {
        _cleanup_(freep) char *host = xasprintf("h%zu", i);
        json_array_append_new(health, health_finding(CHECK_HOST_SILENT, host, json_string("")));
    }
    assert_int_equal(count_new_notices(l, w, health), 1800);
    json_array_append_new(health, health_finding(CHECK_RUNS_TWICE, "db", json_string("")));
    assert_int_equal(count_new_notices(l, w, health), 1);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(waiting_placements_leave_room_for_queries_and_drains),
        cmocka_unit_test(waiting_previews_leave_room_for_that_of_a_drain),
        cmocka_unit_test(warnings_leave_room_for_an_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
