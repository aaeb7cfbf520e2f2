/* Command lines whose arguments a shell must not interpret. */
#include "tests/lib/test.h"

#include <inttypes.h>

#include "proto/base/shell.h"

#define UUID "00000000-0000-4000-8000-000000000001"

static void only_words_that_need_quotes_get_them(void **state _unused_)
{
    assert_string_equal(SHELL("skein drain %s", "hv1.example.org"), "skein drain hv1.example.org");
    assert_string_equal(SHELL("virsh edit %s", "Bob's PC"), "virsh edit 'Bob'\\''s PC'");
    assert_string_equal(SHELL("a %s %s.lua", "", "$(id)"), "a '' '$(id)'.lua");
    assert_string_equal(SHELL("%.2s %.3s", "ab;", "ab;c"), "ab 'ab;'");
}

static void numbers_are_formatted(void **state _unused_)
{
    assert_string_equal(SHELL("%d %u %" PRId64 " %llu %zu 5%% %s", -1, UINT32_MAX, INT64_MIN,
                              (unsigned long long)UINT64_MAX, (size_t)7, "x"),
                        "-1 4294967295 -9223372036854775808 18446744073709551615 7 5% x");
}

static void a_long_command_is_not_cut(void **state _unused_)
{
    _cleanup_(freep) char *word = xasprintf("%3000s", "x");
    _cleanup_(buf_done) struct buf line = {0};
    assert_string_equal(SHELL("rm %s", word), "(the command is too long to show)");
    shell_append_quoted_printf(&line, "rm %s", word);
    assert_int_equal(line.len, 3005);
}

static void the_uuid_replaces_a_name_that_cannot_be_an_argument(void **state _unused_)
{
    _cleanup_(freep) char *too_long = xasprintf("%100s", "x");
    const char *const names[] = {"-rf", "42", "", "a\nb", "a\\u000ab", "a?b", too_long, NULL};
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        assert_string_equal(shell_choose_vm_name_or_uuid(names[i], UUID), UUID);
    assert_string_equal(shell_choose_vm_name_or_uuid("Windows 11 (test)", UUID),
                        "Windows 11 (test)");
    assert_string_equal(shell_choose_vm_name_or_uuid("-rf", NULL), "-rf");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_words_that_need_quotes_get_them),
        cmocka_unit_test(numbers_are_formatted),
        cmocka_unit_test(a_long_command_is_not_cut),
        cmocka_unit_test(the_uuid_replaces_a_name_that_cannot_be_an_argument),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
