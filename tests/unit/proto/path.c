#include "tests/lib/test.h"

#include "proto/base/path.h"
#include "proto/base/util.h"

static void spellings_of_one_path_become_equal(void **state _unused_)
{
    static const char *const cases[][2] = {
        {"/images/a", "/images/a"},        {"//images///a", "/images/a"},
        {"/images/././/./a", "/images/a"}, {"/images/.a/..b", "/images/.a/..b"},
        {"/link/../a", "/link/../a"},      {"", ""},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(freep) char *path = xstrdup(cases[i][0]);
        assert_string_equal(path_simplify(path), cases[i][1]);
    }
    assert_null(path_simplify(NULL));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(spellings_of_one_path_become_equal)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
