/* An automation level is refused until every agent can verify it, and the expiry of an admin's
 * certificate is reported in advance. */
#include "tests/unit/agent/core/api/api_fixture.h"

static void post_level(struct world *w)
{
    _cleanup_(freep) char *order = xasprintf(
        "{\"person\":\"ada\",\"roles\":%u,\"nonce\":\"" NONCE "\",\"command\":{\"type\":\"order\","
        "\"name\":\"p\",\"policy\":\"p\",\"policy_digest\":\"%064d\",\"moves_per_hour\":1,"
        "\"until_revoked\":true}}",
        TRUST_ADMIN, 0);
    call(w, "POST", "/v1/orders", NULL, order);
}

static void older_agents_are_named(void **state _unused_)
{
    struct world *w = world_new("hv1");
    add_host(w, "hv3", false);
    add_host(w, "hv4", false);
    set_speaks(w, "hv1", VIEW_SPEAKS);
    set_speaks(w, "hv2", VIEW_SPEAKS);
    post_level(w);
    assert_refused(w, 503, "UNAVAILABLE", "not all voters");
    set_speaks(w, "hv3", VIEW_SPEAKS);
    set_speaks(w, "hv4", VIEW_SPEAKS_AUTO - 1);
    post_level(w);
    assert_refused(w, 503, "UNAVAILABLE", "the agent on hv4 does not support");
    set_speaks(w, "hv4", VIEW_SPEAKS_AUTO);
    post_level(w);
    assert_non_null(find_effect(w, EFFECT_PROPOSE));
    world_free(w);
}

static void post_window(struct world *w, const char *window)
{
    _cleanup_(freep) char *order = xasprintf(
        "{\"person\":\"ada\",\"roles\":%u,\"nonce\":\"" NONCE "\",\"command\":{\"type\":\"order\","
        "\"name\":\"p\",\"policy\":\"p\",\"policy_digest\":\"%064d\",\"moves_per_hour\":1,"
        "\"windows\":[\"%s\"]}}",
        TRUST_ADMIN, 0, window);
    call(w, "POST", "/v1/orders", NULL, order);
}

static void a_zone_requires_new_agents(void **state _unused_)
{
    static const char window[] =
        "mon,tue,wed,thu 22:00-06:00 Europe/Berlin (CET-1CEST,M3.5.0,M10.5.0/3)";
    struct world *w = world_new("hv1");
    add_host(w, "hv3", false);
    add_host(w, "hv4", false);
    set_speaks(w, "hv1", VIEW_SPEAKS);
    set_speaks(w, "hv2", VIEW_SPEAKS);
    post_window(w, window);
    assert_refused(w, 503, "UNAVAILABLE", "not all voters are known to support time zones");
    set_speaks(w, "hv3", VIEW_SPEAKS);
    set_speaks(w, "hv4", WINDOW_ZONES_SINCE - 1);
    post_window(w, window);
    assert_refused(w, 503, "UNAVAILABLE", "the agent on hv4 does not support time zones");
    set_speaks(w, "hv4", WINDOW_ZONES_SINCE);
    post_window(w, window);
    assert_non_null(find_effect(w, EFFECT_PROPOSE));
    world_free(w);
}

#define DAY ((msec)86400000)

static msec not_after;

static bool signer(const struct trust *t _unused_, struct trust_signer *ret)
{
    *ret = (struct trust_signer){"ada", not_after - 365 * DAY, not_after};
    return true;
}

static bool is_reported(struct world *w, msec left, const char *part)
{
    not_after = WALL + left;
    _cleanup_json_ json_t *status = api_status(&w->c);
    const json_t *health = json_object_get(status, "health");
    for (size_t i = 0; i < json_array_size(health); i++)
        if (strcmp(text_in(json_array_get(health, i), "code"), "SKEIN_ADMIN_CERTIFICATE_EXPIRES") ==
            0)
            return strstr(text_in(json_array_get(health, i), "message"), part) != NULL;
    return false;
}

static void an_admin_certificate_is_reported_30_days_ahead(void **state _unused_)
{
    static const struct trust with_signer = {.verify = fake_verify, .signer = signer};
    struct world *w = world_new("hv1");
    w->conf.trust = &with_signer;
    assert_false(is_reported(w, 30 * DAY + 1, ""));
    assert_true(is_reported(w, 30 * DAY, "ada signed the roster expires at"));
    assert_true(is_reported(w, -DAY, "expired at"));
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(older_agents_are_named),
        cmocka_unit_test(a_zone_requires_new_agents),
        cmocka_unit_test(an_admin_certificate_is_reported_30_days_ahead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
