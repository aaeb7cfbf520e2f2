/* What a survey says of an operator's own policy, and the commands that make moves by hand. */
#include "agent/ctl/survey/survey_text.h"
#include "proto/base/util.h"
#include "tests/lib/test.h"

static void says_last(const char *policy, const char *sentence)
{
    json_t *advice = json_pack("{s:[], s:o}", "hosts", "policy", json_loads(policy, 0, NULL));
    json_t *said = survey_sentences(advice);
    assert_string_equal(json_string_value(json_array_get(said, json_array_size(said) - 1)),
                        sentence);
    json_decref(said);
    json_decref(advice);
}

static void a_policy_is_said_with_its_reason(void **state)
{
    (void)state;
    says_last("{\"name\":\"p\",\"reason\":\"not triggered: all is cool\",\"moves\":[]}",
              "The policy p would move nothing: not triggered: all is cool.");
    says_last("{\"name\":\"p\",\"reason\":\"hv1 is hot\",\"moves\":[{}],\"ms\":2000}",
              "The policy p would move 1 VM, in about 2 s: hv1 is hot.");
}

static void three_voters_are_told_of_the_sleeping_reserve(void **state _unused_)
{
    json_t *advice = json_pack("{s:[{}, {}, {}], s:{s:i}}", "hosts", "night", "voters", 3);
    assert_non_null(strstr(survey_no_standby(advice), "--param reserve=standby"));
    json_object_set_new(json_object_get(advice, "night"), "reserve_sleeps", json_true());
    assert_non_null(strstr(survey_no_standby(advice), "even with reserve=standby"));
    json_decref(advice);
}

static void a_difference_names_its_hosts(void **state _unused_)
{
    json_t *advice = json_pack("{s:[], s:[{s:s, s:[s, s], s:[s]}]}", "hosts", "differences", "what",
                               "shared storage images", "on", "hv1", "hv2", "not_on", "hv3");
    json_t *said = survey_sentences(advice);
    assert_string_equal(json_string_value(json_array_get(said, json_array_size(said) - 1)),
                        "The hosts have 1 difference: the shared storage pool images is on hv1 and "
                        "hv2, but not on hv3.");
    json_decref(said);
    json_decref(advice);
}

static void names_are_quoted_for_a_shell(void **state)
{
    (void)state;
    json_t *move = json_pack("{s:s, s:s, s:s}", "vm", "it's $(mine)", "from", "hv1", "to", "hv2");
    char *command = survey_command(move, NULL);
    assert_non_null(strstr(command, " 'it'\\''s $(mine)' qemu+ssh://hv2/system"));
    free(command);
    json_decref(move);
}

static void commands_reach_hosts_as_the_survey_did(void **state)
{
    (void)state;
    static const char *const unfit[] = {"--unsafe", "17", "tidied?name"};
    json_t *uris = json_pack("{s:s}", "hv1", "qemu+ssh://anna@192.0.2.1:2222/system?keyfile=k&a=1");
    for (size_t i = 0; i < ARRAY_SIZE(unfit); i++) {
        json_t *move = json_pack("{s:s, s:s, s:s, s:s}", "vm", unfit[i], "uuid", "u-1", "from",
                                 "hv1", "to", "a;b");
        char *command = survey_command(move, uris);
        assert_string_equal(
            command,
            "virsh -c 'qemu+ssh://anna@192.0.2.1:2222/system?keyfile=k&a=1' migrate --live "
            "--persistent --undefinesource u-1 'qemu+ssh://a;b/system'");
        free(command);
        json_decref(move);
    }
    json_decref(uris);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_policy_is_said_with_its_reason),
        cmocka_unit_test(three_voters_are_told_of_the_sleeping_reserve),
        cmocka_unit_test(a_difference_names_its_hosts),
        cmocka_unit_test(commands_reach_hosts_as_the_survey_did),
        cmocka_unit_test(names_are_quoted_for_a_shell),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
