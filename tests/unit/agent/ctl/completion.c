/* skein __complete derives its candidates from the help, and asks the agent for names. */
#include "agent/ctl/completion/help_text.h"
#include "tests/unit/agent/ctl/canned_agent.h"

static const char help[] = "usage: skein pair set [--force] [--for TIME] (KEY VALUE)...\n"
                           "       skein pair set [OPTION]... --copy VM\n"
                           "                      [HOST | FILE] PLAN\n"
                           "\n"
                           "Set pairs.\n"
                           "\n"
                           "  --copy           copy from a VM\n"
                           "  -n, --limit N    at most N\n";

static void assert_operand(int index, const char *expected)
{
    _cleanup_json_ json_t *options = help_text_list_options(help);
    _cleanup_json_ json_t *found = help_text_find_operand(help, "pair set", options, index);
    _cleanup_(freep) char *text = json_join(found, " ");
    assert_string_equal(text, expected);
}

static void test_a_new_command_needs_only_its_help(void **unused _unused_)
{
    _cleanup_(freep) char *path = help_text_read_path(help);
    assert_string_equal(path, "pair set");
    _cleanup_json_ json_t *options = help_text_list_options(help);
    assert_int_equal(json_object_size(options), 5);
    assert_string_equal(text_at(options, "--for.value"), "TIME");
    assert_string_equal(text_at(options, "-n.value"), "N");
    assert_string_equal(text_at(options, "--copy.value"), "");
    assert_string_equal(text_at(options, "--limit.summary"), "at most N");
    assert_operand(0, "KEY VM");
    assert_operand(1, "VALUE HOST FILE");
    assert_operand(2, "KEY PLAN");
    assert_operand(5, "VALUE");
}

static void test_only_taught_names_are_offered(void **unused _unused_)
{
    expect("__complete cor", 0, "", "");
    expect("__complete host cor", 0, "cordon\tStop placing VMs on a host\n", "");
    expect("__complete vm mig", 0, "", "");
    expect("__complete user ren", 0, "renew\t\n", "");
    assert_int_equal(calls, 0);
}

static void test_names_come_from_the_cluster(void **unused _unused_)
{
    answer_with("GET", "/v1/vms", 200, "{\"vms\":[{\"name\":\"h1\",\"host\":\"hv1\"}]}");
    answer_with("GET", "/v1/hosts", 200, "{\"hosts\":[{\"name\":\"hv2\",\"state\":\"up\"}]}");
    answer_with("GET", "/v1/config", 200, "{\"settings\":[{\"key\":\"ha.x\",\"value\":\"3\"}]}");
    answer_with("GET", "/v1/policies", 200, "{\"policies\":[{\"name\":\"bal2\"}]}");
    expect("__complete migrate h", 0, "h1\thv1\n", "");
    expect("__complete -o json migrate --reason why h1 h", 0, "hv2\tup\n", "");
    expect("__complete host cordon hv1 h", 0, "hv2\tup\n", "");
    expect("__complete rule add --vms=a,h", 0, "--vms=a,h1\thv1\n", "");
    expect("__complete config set a 1 h", 0, "ha.x\t3\n", "");
    expect("__complete config set a h", 0, "", "");
    expect("__complete policy auto bal", 0, "\tfiles\nbalance\tshipped\nbal2\t\n", "");
    expect("__complete rule add --type a", 0, "anti-affinity\t\naffinity\t\nat-most\t\n", "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_new_command_needs_only_its_help),
        TEST(test_only_taught_names_are_offered),
        TEST(test_names_come_from_the_cluster),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
