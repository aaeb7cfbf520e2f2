/* skein tune: which way is the best, what is approved unseen, and the page. */
#include "tests/lib/test.h"

#include "agent/ctl/show/text.h"
#include "agent/ctl/tune/trial.h"
#include "agent/ctl/tune/tune_show.h"
#include "agent/ctl/tune/verdict.h"
#include "planner/core/plan/plan_doc.h"
#include "proto/canon.h"

static void add(json_t *doc, const char *way, const char *state, int ms, int pause, int throttled)
{
    json_t *trial = json_pack("{s:s, s:s, s:i, s:i}", "way", way, "state", state, "duration_ms", ms,
                              "downtime_ms", pause);
    if (throttled >= 0)
        json_object_set_new(trial, "throttled_ms", json_integer(throttled));
    json_array_append_new(json_object_get(doc, "trials"), trial);
}

static json_t *some_trials(void)
{
    json_t *doc = json_pack("{s:s, s:s, s:[]}", "vm", "<b>", "uuid", "u", "trials");
    add(doc, "precopy", "SUCCEEDED", 9000, 100, 3000);
    add(doc, "xbzrle", "SUCCEEDED", 6000, 95, 600);
    add(doc, "parallel=4", "SUCCEEDED", 1000, 10, 0);
    add(doc, "bandwidth=9", "SUCCEEDED", 20000, 99, -1);
    add(doc, "precopy", "SUCCEEDED", 11000, 100, 3000);
    add(doc, "parallel=4", "FAILED", 0, 0, 0);
    add(doc, "xbzrle", "CANCELLED", 0, 0, 0);
    return doc;
}

static void the_best_never_failed_and_is_clearly_better(void **state _unused_)
{
    _cleanup_json_ json_t *doc = some_trials();
    verdict_add(doc, goal_find("time"));
    assert_string_equal(text_at(doc, "best"), "xbzrle");
    assert_string_equal(text_at(doc, "metadata.element"),
                        "<tag name=\"skein.migration\" value=\"xbzrle\"/>");
    const json_t *ways = json_at(doc, "ways");
    assert_int_equal(number_at(json_array_get(ways, 0), "duration_ms"), 10000);
    assert_int_equal(number_at(json_array_get(ways, 1), "slowdown_pct"), 10);
    assert_true(json_is_null(json_at(json_array_get(ways, 3), "slowdown_pct")));
    verdict_add(doc, goal_find("pause"));
    assert_string_equal(text_at(doc, "best"), "precopy");
    verdict_add(doc, goal_find("guest"));
    assert_string_equal(text_at(doc, "best"), "xbzrle");
    verdict_add(doc, goal_find("bytes")); /* which nobody measured */
    assert_true(json_is_null(json_at(doc, "best")) && json_is_null(json_at(doc, "metadata")));
}

static void the_page_has_pictures_and_names_stay_text(void **state _unused_)
{
    _cleanup_json_ json_t *doc = some_trials();
    _cleanup_(freep) char *page = NULL;
    size_t len;
    FILE *f = open_memstream(&page, &len);
    verdict_add(doc, goal_find("time"));
    tune_page(f, doc);
    fclose(f);
    assert_non_null(strstr(page, "<rect class=\"best\""));
    assert_non_null(strstr(page, "parallel=4 (failed)"));
    assert_non_null(strstr(page, "&lt;b&gt; is NOT back on"));
    assert_null(strstr(page, "<b>"));
}

static int check(const char *to, int actions, bool tls, bool altered)
{
    static const struct migration_choice asked = {.auto_converge = true};
    char digest[HASH_HEX_SIZE];
    struct err err = {0};
    json_t *list = json_array();
    while (actions-- > 0)
        json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:{s:b, s:b}}", "type", "migrate",
                                              "uuid", "u", "to", to, "parameters", "tls", tls,
                                              "auto_converge", true));
    _cleanup_json_ json_t *doc = json_pack("{s:{s:[{s:o}]}}", "body", "steps", "actions", list);
    assert_ok(plan_body_digest(json_at(doc, "body"), digest, &err), &err);
    json_object_set_new(doc, "digest", json_string(digest));
    if (altered)
        json_object_set_new(json_object_get(doc, "body"), "reason", json_string("another"));
    digest[PLAN_ID_SIZE - 1] = '\0';
    return trial_check_plan(doc, digest, "u", "hv2", &asked, &err);
}

static void only_what_was_asked_for_is_approved(void **state _unused_)
{
    assert_int_equal(check("hv2", 1, true, false), 0);
    assert_int_equal(check("hv3", 1, true, false), -ERR_CONFLICT);
    assert_int_equal(check("hv2", 2, true, false), -ERR_CONFLICT);
    assert_int_equal(check("hv2", 1, false, false), -ERR_CONFLICT);
    assert_int_equal(check("hv2", 1, true, true), -ERR_CONFLICT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_best_never_failed_and_is_clearly_better),
        cmocka_unit_test(the_page_has_pictures_and_names_stay_text),
        cmocka_unit_test(only_what_was_asked_for_is_approved),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
