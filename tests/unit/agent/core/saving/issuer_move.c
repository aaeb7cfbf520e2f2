/* The certificate issuer goes to a host that stays awake anyway. */
#include "agent/core/saving/issuer_move.h"
#include "planner/core/awake.h"
#include "planner/core/issuer_choice.h"
#include "proto/canon.h"
#include "tests/lib/test.h"

#define ALL_REACHABLE json_pack("{s:b, s:b, s:b}", "hv1", true, "hv2", true, "hv3", true)

static const struct installation three_voters = {
    .voters = 3, .repeats_tests = true, .reserve_sleeps = true};

/* Three voters with one VM each. hv1 is the issuer, and a rule keeps the listed VMs in place. */
static struct model *make_fleet(const char *kept_vms, const char *tag_of_issuer)
{
    json_t *hosts = json_array(), *vms = json_array();
    for (int i = 1; i <= 3; i++) {
        json_array_append_new(
            hosts, json_pack("{s:o, s:s, s:b, s:{s:i}, s:{s:i}, s:{s:b, s:s*}, s:{s:s*}}", "name",
                             json_sprintf("hv%d", i), "state", "up", "voter", true, "cpu", "cores",
                             16, "memory", "total_mib", 16000, "power", "standby_allowed", i != 1,
                             "stays_awake", i == 1 ? AWAKE_ISSUER_DUTY : NULL, "tags", "standby",
                             i == 1 ? tag_of_issuer : NULL));
        json_array_append_new(vms,
                              json_pack("{s:o, s:o, s:s, s:i, s:i}", "name",
                                        json_sprintf("vm%d", i), "host", json_sprintf("hv%d", i),
                                        "state", "running", "vcpus", 1, "memory_mib", 1000));
    }
    _cleanup_json_ json_t *doc = json_pack(
        "{s:s, s:o, s:o, s:[{s:s, s:s, s:o}]}", "schema", "skein.snapshot/1", "hosts", hosts, "vms",
        vms, "rules", "name", "serial", "type", "keep", "vms", json_loads(kept_vms, 0, NULL));
    _cleanup_(freep) char *text = json_dumps(doc, 0);
    struct model *m = NULL;
    struct err err;
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    m->limits.n_plus = 1;
    return m;
}

static void a_removal_spares_the_only_host_that_can_sleep(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m = make_fleet("[\"vm3\"]", NULL);
    _cleanup_json_ json_t *reachable = ALL_REACHABLE;
    assert_string_equal(issuer_choose_successor(m, reachable, "hv1"), "hv3");
    json_object_del(reachable, "hv3");
    assert_string_equal(issuer_choose_successor(m, reachable, "hv1"), "hv2");
}

static void the_issuer_stays_if_another_host_can_sleep(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m = make_fleet("[\"vm3\"]", NULL);
    _cleanup_json_ json_t *reachable = ALL_REACHABLE;
    assert_null(power_issuer_plan(m, &three_voters, reachable).to);
}

static void it_leaves_the_only_host_that_can_be_emptied(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m = make_fleet("[\"vm2\", \"vm3\"]", NULL);
    _cleanup_json_ json_t *reachable = ALL_REACHABLE;
    struct power_issuer_move move = power_issuer_plan(m, &three_voters, reachable);
    assert_string_equal(move.from, "hv1");
    assert_string_equal(move.to, "hv2");
    assert_int_equal(m->hosts[0].standby_allowed, TRI_YES);
}

static void it_leaves_the_host_that_the_user_has_chosen(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m = make_fleet("[\"vm3\"]", "prefer");
    _cleanup_json_ json_t *reachable = ALL_REACHABLE;
    assert_string_equal(power_issuer_plan(m, &three_voters, reachable).to, "hv3");
}

static void it_does_not_move_in_vain(void **state _unused_)
{
    _cleanup_(model_freep) struct model *m = make_fleet("[\"vm1\", \"vm2\", \"vm3\"]", NULL);
    _cleanup_json_ json_t *reachable = ALL_REACHABLE;
    assert_null(power_issuer_plan(m, &three_voters, reachable).to);
    assert_int_equal(m->hosts[0].standby_allowed, TRI_NO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_removal_spares_the_only_host_that_can_sleep),
        cmocka_unit_test(the_issuer_stays_if_another_host_can_sleep),
        cmocka_unit_test(it_leaves_the_only_host_that_can_be_emptied),
        cmocka_unit_test(it_leaves_the_host_that_the_user_has_chosen),
        cmocka_unit_test(it_does_not_move_in_vain),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
