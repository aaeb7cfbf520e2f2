/* Regular expressions that others write: what a ticket looks like, and what must not be tried. */
#include "tests/lib/test.h"

#include "proto/base/pattern.h"
#include "proto/base/util.h"

static void test_fits_the_whole(void **unused _unused_)
{
    static const struct {
        const char *pattern, *text;
        bool fits;
    } cases[] = {
        {"CHG[0-9]+", "CHG12", true},
        {"CHG[0-9]+", "CHG12 ", false},
        {"CHG|INC", "CHGINC", false},
        {"[A-Z]{2,10}-[0-9]{1,9}", "OPS-4711", true},
        {"(CHG[0-9]{7}(, )?)+", "CHG0000001, CHG0000002", true},
        {"[]x[:digit:]\\]*{2}", "7]\\]]", true},
        {"[^]]{64}", "0123456789012345678901234567890123456789012345678901234567890123", true},
        {"a\\(+\\)", "a((()", true},
        {"[[.-.]a]+", "-a-", true},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        regex_t pattern;
        struct err err = {0};
        assert_ok(pattern_read(cases[i].pattern, &pattern, &err), &err);
        if (pattern_fits(&pattern, cases[i].text) != cases[i].fits)
            fail_msg("%s, %s", cases[i].pattern, cases[i].text);
        regfree(&pattern);
    }
}

/* Compiled, each of the first would take gigabytes; the last ones hours for one ticket. */
static void test_what_takes_too_much(void **unused _unused_)
{
    static const char *const patterns[] = {
        "(((((((((((((((((((((((((((((((a+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)"
        "+)+)+)+",
        "a++++++++++++++++++++++++++++++++++++++++",
        "a{999}{999}{999}",
        "((a{1,99}){1,99}){1,99}",
        "(a?){32000}",
        "a{99999999999999999999999}",
        "a))((((((((((((((((((b+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+(",
        "[](+]((((((((((((((((a+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+)+",
        "(.*)(.*)(.*)(.*)(.*)\\1\\2\\3\\4\\5x",
        "(a*)*\\1b",
    };

    for (size_t i = 0; i < ARRAY_SIZE(patterns); i++) {
        regex_t pattern;
        struct err err = {0};
        assert_err(pattern_read(patterns[i], &pattern, &err), &err, ERR_INVALID, "too complex");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_fits_the_whole),
        cmocka_unit_test(test_what_takes_too_much),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
