/* A stopped rolling update shows only the commands that the leader accepts. */
#include "agent/ctl/orders/roll.h"
#include "proto/canon.h"
#include "tests/lib/test.h"

/* The caller frees the text. */
static char *show_stopped_update(const char *remedy)
{
    _cleanup_json_ json_t *roll =
        json_pack("{s:s, s:s, s:[], s:{s:s}}", "id", "0123456789ab", "state", "stopped", "hosts",
                  "progress", "remedy", remedy);
    char *text = NULL;
    size_t len;
    FILE *to = open_memstream(&text, &len);
    roll_print(to, roll);
    assert_int_equal(fclose(to), 0);
    return text;
}

static void test_offers_a_retry(void **unused _unused_)
{
    _cleanup_(freep) char *text = show_stopped_update("fix the cause, and run: skein roll resume");
    assert_non_null(strstr(text, "to retry: skein roll resume;"));
}

static void test_omits_a_retry_that_would_be_refused(void **unused _unused_)
{
    _cleanup_(freep) char *text =
        show_stopped_update("check that the script has ended, and run: skein roll resume --skip");
    assert_null(strstr(text, "to retry"));
    assert_non_null(strstr(text, "skein roll resume --skip; to give up: skein roll cancel\n"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_offers_a_retry),
        cmocka_unit_test(test_omits_a_retry_that_would_be_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
