/* The parameters in agent.conf keep their effect until they are stored, and then have none. */
#include "agent/core/model/file_params.h"

#include "proto/canon.h"
#include "tests/lib/cluster_version.h"
#include "tests/lib/test.h"

#define PLAIN "policy {}"
#define WITH_THRESHOLD "--[==[skein:params {\"threshold\":20}]==] policy {}"

struct fixture {
    struct state *state;
    struct view *view;
    json_t *params;
    struct node_conf conf;
};

static void fixture_init(struct fixture *f, const char *policy, const char *source)
{
    *f = (struct fixture){.conf = {.host = "hv1"}};
    f->state = test_state_new(&f->conf);
    f->view = view_new();
    test_set_cluster_version(f->state, CLUSTER_VERSION_0_7);
    f->params = json_pack("[{s:s, s:{s:i}}]", "name", policy, "params", "threshold", 15);
    f->conf.policy_params = f->params;
    if (source == NULL)
        return;
    struct err err;
    Skein__PolicyPut put = SKEIN__POLICY_PUT__INIT;
    put.name = (char *)policy;
    put.has_source = 1;
    put.source = (ProtobufCBinaryData){.len = strlen(source), .data = (uint8_t *)source};
    assert_ok(library_put((struct library *)state_library(f->state), &put, 1, &err), &err);
}

static void fixture_done(struct fixture *f)
{
    view_free(f->view);
    state_free(f->state);
    json_decref(f->params);
}

static void only_a_value_in_use_delays_the_upgrade(void **state _unused_)
{
    static const struct {
        const char *policy, *source;
        bool delays;
    } cases[] = {
        {"balance", PLAIN, true},
        {"balance", WITH_THRESHOLD, false},
        {"balance", NULL, false},
        {"maintenance_drain", NULL, true},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(fixture_done) struct fixture f;
        fixture_init(&f, cases[i].policy, cases[i].source);
        assert_int_equal(file_params_delay_upgrade(&f.conf, f.view, f.state), cases[i].delays);
    }
}

static void report_params(struct fixture *f, const char *host, const char *value)
{
    Skein__Tag setting = SKEIN__TAG__INIT, *settings[] = {&setting};
    Skein__HostChecks checks = SKEIN__HOST_CHECKS__INIT;
    Skein__HostCapability capability = SKEIN__HOST_CAPABILITY__INIT;
    setting.key = (char *)"policies.params";
    setting.value = (char *)value;
    checks.settings = settings;
    checks.n_settings = 1;
    capability.host = (char *)host;
    capability.checks = &checks;
    view_capability(f->view, &capability, (struct moment){0});
}

static void the_file_of_a_former_leader_delays_the_upgrade(void **state _unused_)
{
    _cleanup_(fixture_done) struct fixture f;
    fixture_init(&f, "balance", PLAIN);
    f.conf.policy_params = NULL;
    report_params(&f, "hv1", "none");
    report_params(&f, "hv2", "1 group, checksum 8fc5");
    assert_true(file_params_delay_upgrade(&f.conf, f.view, f.state));

    report_params(&f, "hv2", "none");
    assert_false(file_params_delay_upgrade(&f.conf, f.view, f.state));
}

static void the_file_applies_only_before_the_upgrade(void **state _unused_)
{
    _cleanup_(fixture_done) struct fixture f;
    fixture_init(&f, "balance", PLAIN);
    assert_int_equal(json_object_size(file_params_get(&f.conf, f.state, "balance")), 1);

    test_set_cluster_version(f.state, CLUSTER_VERSION_0_8);
    assert_null(file_params_get(&f.conf, f.state, "balance"));
    _cleanup_json_ json_t *reported = file_params_list_unstored(&f.conf, f.state, "balance");
    assert_int_equal(json_object_size(reported), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_value_in_use_delays_the_upgrade),
        cmocka_unit_test(the_file_of_a_former_leader_delays_the_upgrade),
        cmocka_unit_test(the_file_applies_only_before_the_upgrade),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
