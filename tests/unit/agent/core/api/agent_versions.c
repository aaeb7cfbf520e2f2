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

static void the_handshake_refuses_older_agents(void **state _unused_)
{
    static const char all_at_once[] = "stop skein-agent on all hosts";

    static const struct {
        const char *version;
        enum cluster_version cluster;
        const char *refusal;
    } cases[] = {
        {"0.1.0", CLUSTER_VERSION_0_7, all_at_once},
        {"0.6.0~dev20270101+b3a5208e", CLUSTER_VERSION_0_7, all_at_once},
        {"0.6.12", CLUSTER_VERSION_0_8, all_at_once},
        {"", CLUSTER_VERSION_0_7, "of an unknown version"},
        {"0.7.0~dev20270104+c4ab298f", CLUSTER_VERSION_0_7, NULL},
        {"0.7.1", CLUSTER_VERSION_0_8, "upgrade Skein on that host"},
        {"0.8.0", CLUSTER_VERSION_0_7, NULL},
        {"0.8.0~dev", CLUSTER_VERSION_0_8, NULL},
        {"0.10.0", CLUSTER_VERSION_0_8, NULL},
        {"1.0.0", CLUSTER_VERSION_0_8, NULL},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err = {0};
        int rc = agent_versions_check_peer("hv2", cases[i].version, cases[i].cluster, &err);
        if (cases[i].refusal == NULL)
            assert_ok(rc, &err);
        else
            assert_err(rc, &err, ERR_INCOMPATIBLE, cases[i].refusal);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_handshake_refuses_older_agents),
        cmocka_unit_test(the_status_counts_each_version),
        cmocka_unit_test(a_host_that_is_off_keeps_its_last_version),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
