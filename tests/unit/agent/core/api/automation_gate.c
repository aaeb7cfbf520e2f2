/* An automation level is refused until every agent can verify it, and the expiry of an admin's
 * certificate is reported in advance. */
#include "tests/unit/agent/core/api/api_fixture.h"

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
        cmocka_unit_test(an_admin_certificate_is_reported_30_days_ahead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
