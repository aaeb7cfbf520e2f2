#include "tests/lib/test.h"

#include "planner/check/rule_states.h"
#include "proto/canon.h"
#include "proto/json_read.h"

/* a and b run on h1, c runs on h2, d runs on h3, and off is shut off on h2. */
static json_t *state_of(const char *members)
{
    _cleanup_(freep) char *text = xasprintf(
        "{'hosts':[{'name':'h1','failure_domain':'r1'},{'name':'h2','failure_domain':'r1'},"
        "{'name':'h3','failure_domain':'r2','tags':{'gpu':'yes'}}],"
        "'vms':[{'name':'a','host':'h1','tags':{'app':'x'}},{'name':'b','host':'h1','tags':{'app':'"
        "y'}},"
        "{'name':'c','host':'h2','tags':{'app':'x'}},{'name':'d','host':'h3'},"
        "{'name':'off','host':'h2','state':'stopped'}],'rules':[{'name':'r',%s}]}",
        members);
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    _cleanup_json_ json_t *snapshot = json_loads(text, 0, NULL);
    assert_non_null(snapshot);
    _cleanup_json_ json_t *states = rule_states_compute(snapshot, NULL);
    assert_int_equal(json_object_size(states), 1);
    return json_incref(json_object_get(states, "r"));
}

static void each_type_names_the_vms_at_fault(void **unused _unused_)
{
    /* An empty message: the rule holds. */
    static const char *const cases[][2] = {
        {"'type':'anti-affinity','vms':['a','b','c']", "a runs on h1, b runs on h1"},
        {"'type':'anti-affinity','vms':['c','off']", ""},
        {"'type':'anti-affinity','each':'tag:app'", ""},
        {"'type':'anti-affinity','each':'tag:app','scope':'failure_domain'",
         "a runs on h1, c runs on h2"},
        {"'type':'affinity','vms':['a','b']", ""},
        {"'type':'affinity','vms':['a','d']", "a runs on h1, d runs on h3"},
        {"'type':'run-on','vms':['a','d'],'select_hosts':{'gpu':'yes'}", "a runs on h1"},
        {"'type':'run-on','vms':['off','d'],'hosts':['h3']", ""},
        {"'type':'not-on','vms':['a','c'],'hosts':['h2']", "c runs on h2"},
        {"'type':'spread','vms':['a','c'],'minimum':2", "a runs on h1, c runs on h2"},
        {"'type':'spread','vms':['a','d'],'minimum':3", ""},
        {"'type':'at-most','vms':['a','b','c'],'maximum':2", ""},
        {"'type':'separate','select':{'app':'x'},'apart_from':{'app':'y'}",
         "a runs on h1, b runs on h1"},
        {"'type':'exclusive','vms':['a']", "a runs on h1, together with other VMs"},
        {"'type':'keep','vms':['a']", ""},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_json_ json_t *state = state_of(cases[i][0]);
        assert_string_equal(text_of(state, "message"), cases[i][1]);
        assert_int_equal(json_path_is_true(state, "violated"), cases[i][1][0] != '\0');
        assert_null(text_at(state, "no_spare"));
    }
}

static void a_must_rule_that_needs_every_host_is_noted(void **unused _unused_)
{
    _cleanup_json_ json_t *must = state_of("'type':'anti-affinity','vms':['a','c','d']");
    _cleanup_json_ json_t *should =
        state_of("'type':'anti-affinity','vms':['a','c','d'],'enforcement':'should'");
    assert_false(json_path_is_true(must, "violated"));
    assert_string_equal(text_of(must, "no_spare"),
                        "its 3 VMs need all 3 hosts, so no host can be drained");
    assert_null(text_at(should, "no_spare"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_type_names_the_vms_at_fault),
        cmocka_unit_test(a_must_rule_that_needs_every_host_is_noted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
