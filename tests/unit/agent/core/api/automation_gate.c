/* An automation level is refused until every agent can verify it. */
#include "tests/unit/agent/core/api/api_fixture.h"

static void set_speaks(struct world *w, const char *host, unsigned version)
{
    Skein__HostCapability capability = SKEIN__HOST_CAPABILITY__INIT;
    capability.host = (char *)host;
    capability.has_speaks = 1;
    capability.speaks = version;
    view_capability(w->view, &capability, w->step.now);
}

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

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(older_agents_are_named)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
