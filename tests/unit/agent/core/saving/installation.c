/* Which hosts get the votes when power saving is set up. */
#include "agent/core/saving/installation.h"

#include "proto/base/util.h"
#include "tests/lib/test.h"

/* Three equal voters, and a fourth host that must stay up at present. */
static bool gets_a_vote(enum tri has_passed_wake_test)
{
    static const char *const names[] = {"hv1", "hv2", "hv3", "hv4"};
    struct model_host hosts[ARRAY_SIZE(names)];
    for (size_t i = 0; i < ARRAY_SIZE(hosts); i++)
        hosts[i] = (struct model_host){
            .name = names[i], .state = HOST_UP, .voter = TRI_YES, .standby_allowed = TRI_YES};
    hosts[3].voter = hosts[3].standby_allowed = TRI_NO;
    hosts[3].stays_awake = "a shut-off VM is on hold";
    hosts[3].can_wake = has_passed_wake_test;
    struct model m = {.hosts = hosts, .n_hosts = ARRAY_SIZE(hosts)};
    installed_assume(&m, &(struct installation){.voters = 3, .repeats_tests = true});
    return hosts[3].voter == TRI_YES;
}

static void a_tested_host_that_is_only_busy_gets_no_vote(void **state _unused_)
{
    assert_false(gets_a_vote(TRI_YES));
    assert_true(gets_a_vote(TRI_UNKNOWN));
}

static void the_host_that_a_user_has_chosen_loses_its_vote(void **state _unused_)
{
    static const char text[] = "{\"schema\": \"skein.snapshot/1\", \"vms\": [], \"hosts\": ["
                               "{\"name\": \"hv1\", \"state\": \"up\", \"voter\": true},"
                               "{\"name\": \"hv2\", \"state\": \"up\", \"voter\": true, \"tags\": "
                               "{\"standby\": \"prefer\"}},"
                               "{\"name\": \"hv3\", \"state\": \"up\", \"voter\": true},"
                               "{\"name\": \"hv4\", \"state\": \"up\", \"voter\": false}]}";
    _cleanup_(model_freep) struct model *m = NULL;
    struct err err;
    assert_ok(model_parse(text, strlen(text), &m, &err), &err);
    installed_assume(m, &(struct installation){.voters = 3, .adds_bmcs = true});
    assert_int_equal(m->hosts[1].voter, TRI_NO);
    assert_int_equal(m->hosts[3].voter, TRI_YES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_tested_host_that_is_only_busy_gets_no_vote),
        cmocka_unit_test(the_host_that_a_user_has_chosen_loses_its_vote),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
