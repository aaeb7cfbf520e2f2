/* Which BMC records the removal of a host deletes. */
#include "tests/lib/test.h"

#include "agent/ctl/removal/bmc_forget.h"
#include "proto/canon.h"

static void assert_plan(const char *stored_text, const char *expected)
{
    _cleanup_json_ json_t *stored = json_loads(stored_text, 0, NULL);
    _cleanup_json_ json_t *jobs = bmc_forget_plan(stored, "c");
    _cleanup_(freep) char *text = json_dumps(jobs, JSON_COMPACT | JSON_SORT_KEYS);
    assert_string_equal(text, expected);
}

static void the_remaining_hosts_keep_only_their_own_records(void **state _unused_)
{
    assert_plan("{\"a\":{\"b\":{},\"c\":{}},\"b\":{\"a\":{}},\"c\":{\"a\":{},\"b\":{},\"c\":{}}}",
                "{\"a\":{\"c\":{}},\"c\":{\"a\":{},\"b\":{},\"c\":{}}}");
}

static void the_only_copy_of_a_record_stays(void **state _unused_)
{
    assert_plan("{\"a\":{},\"c\":{\"b\":{}}}", "{}");
    assert_plan("{\"a\":{\"b\":{\"error\":\"invalid\"}},\"c\":{\"b\":{}}}", "{}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_remaining_hosts_keep_only_their_own_records),
        cmocka_unit_test(the_only_copy_of_a_record_stays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
