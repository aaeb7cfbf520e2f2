/* Which automatic backups a voter keeps. */
#include "tests/lib/test.h"

#include "agent/io/daemon/cluster/agent_backups.h"
#include "proto/base/util.h"

#define DAYS 20
#define HOURS 24

static void the_newest_and_one_of_each_day_are_kept(void **arg _unused_)
{
    char *names[DAYS * HOURS];
    for (int i = 0; i < DAYS * HOURS; i++)
        names[i] = xasprintf("/b/dc1-202612%02dT%02d0000Z.json", 1 + i / HOURS, i % HOURS);
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        bool is_recent = i >= ARRAY_SIZE(names) - 12;
        bool ends_a_day = i % HOURS == HOURS - 1 && i / HOURS >= DAYS - 14;
        assert_int_equal(backup_should_be_kept((const char *const *)names, ARRAY_SIZE(names), i),
                         is_recent || ends_a_day);
    }
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        free(names[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_newest_and_one_of_each_day_are_kept)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
