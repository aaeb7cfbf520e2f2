/* The versions of Skein that the hosts run. */
#include "agent/core/fleet/agent_versions.h"
#include "proto/base/version.h"
#include "tests/unit/agent/core/api/api_fixture.h"

static void the_status_counts_each_version(void **state _unused_)
{
    struct world *w = world_new("hv1");
    agent_versions_set(w->view, "hv2", "0.0.1~old\033[2J");
    _cleanup_json_ json_t *status = api_status(&w->c);
    assert_string_equal(text_in(status, "versions.0.version"), skein_version);
    assert_string_equal(text_in(status, "versions.1.version"), "0.0.1~old");
    assert_string_equal(text_in(status, "versions.1.first_host"), "hv2");

    agent_versions_set(w->view, "hv2", skein_version);
    _cleanup_json_ json_t *versions = agent_versions_count(w->view);
    assert_int_equal(json_array_size(versions), 1);
    assert_int_equal(json_integer_at_path(json_array_get(versions, 0), "hosts"), 2);
    world_free(w);
}

static void a_host_that_is_off_keeps_its_last_version(void **state _unused_)
{
    struct world *w = world_new("hv1");
    agent_versions_set(w->view, "hv2", "0.0.1");
    view_peer(w->view, "hv2", false, w->step.now);
    view_member(w->view, "hv2", &(struct view_member){0});
    assert_null(agent_versions_get(view_find(w->view, "hv2")));
    view_member(w->view, "hv2", &(struct view_member){.gone = true});
    assert_string_equal(agent_versions_get(view_find(w->view, "hv2")), "0.0.1");
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_status_counts_each_version),
        cmocka_unit_test(a_host_that_is_off_keeps_its_last_version),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
