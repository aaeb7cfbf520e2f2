/* The guide shows the table of restrictions, whose cells tests/sim/all_restrictions.c checks. */
#include "tests/lib/test.h"

#include "proto/base/file_read.h"
#include "proto/base/util.h"
#include "proto/restrictions.h"

#define GUIDE SKEIN_SOURCE_DIR "/docs/how-to/stop-skein.md"

static void the_guide_has_the_table(void **state _unused_)
{
    _cleanup_(freep) char *guide = NULL, *table = restriction_format_table();
    struct err err = {0};
    assert_ok(file_read(GUIDE, 1 << 20, &guide, NULL, &err), &err);
    if (strstr(guide, table) == NULL)
        fail_msg("replace the table in " GUIDE " with:\n%s", table);
}

static void a_command_prints_its_column(void **state _unused_)
{
    _cleanup_(freep) char *text = restriction_describe(RESTRICTION_HOLD);
    assert_string_equal(
        text,
        "For a held VM:\n"
        "  stopped:   load balancing, relief of hot hosts, power saving, skein vm spread\n"
        "  possible:  drains, skein migrate, restarts on another host, restarts after a crash,\n"
        "             wake-ups for load, skein host wake\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_guide_has_the_table),
        cmocka_unit_test(a_command_prints_its_column),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
