/* A plan shows each fact once, and never hides what matters to the user who signs it. */
#include "agent/ctl/plan/plan_view.h"
#include "agent/ctl/show/rounding.h"
#include "tests/unit/agent/ctl/canned_plan.h"

#define WEB1_LINE "  web1  hv3 -> hv7  8 GiB  ~14 s  downtime ~60 ms  (hot inlet)\n"

static json_t *first_action(const json_t *doc)
{
    return json_array_get(json_at(json_array_get(json_at(doc, "body.steps"), 0), "actions"), 0);
}

static json_t *plan_with(const char *parameters)
{
    char digest[HASH_HEX_SIZE];
    json_t *doc = plan_json(body_json("hot"), "PENDING_APPROVAL", digest);
    json_object_set_new(first_action(doc), "parameters", json_loads(parameters, 0, NULL));
    return doc;
}

/* Returns what the requester sees after the plan's first line. The caller frees the text. */
static char *view(const json_t *doc, bool wide, const json_t *preview)
{
    _cleanup_(freep) char *text = NULL;
    size_t len;
    FILE *to = open_memstream(&text, &len);
    plan_view_for_requester(to, doc, wide, preview);
    assert_int_equal(fclose(to), 0);
    return xstrdup(strchr(text, '\n') + 1);
}

static void test_tuning_needs_wide(void **unused _unused_)
{
    _cleanup_json_ json_t *doc =
        plan_with("{\"mode\":\"precopy\",\"tls\":true,\"auto_converge\":true,\"parallel\":2,"
                  "\"bandwidth_mib_s\":0,\"downtime_ms\":500}");
    json_object_del(json_object_get(doc, "body"), "refused");
    _cleanup_(freep) char *brief = view(doc, false, NULL), *wide = view(doc, true, NULL);
    assert_string_equal(brief, "why: hot\n" WEB1_LINE);
    assert_non_null(strstr(wide, "auto_converge true, parallel 2, bandwidth_mib_s 0"));
    assert_non_null(strstr(wide, text_of(doc, "digest")));
}

static void test_risks_and_unknown_parameters_stay(void **unused _unused_)
{
    _cleanup_json_ json_t *doc = plan_with(
        "{\"mode\":\"postcopy\",\"tls\":false,\"downtime_ms\":30000,\"new_option\":true}");
    _cleanup_(freep) char *text = view(doc, false, NULL);
    assert_non_null(strstr(text, "NOT ENCRYPTED"));
    assert_non_null(
        strstr(text, "may switch to post-copy, allows a downtime of 30 s, new_option true\n"));
}

static void test_a_plan_adds_only_what_its_preview_lacks(void **unused _unused_)
{
    _cleanup_json_ json_t *doc = plan_with("{\"mode\":\"precopy\"}");
    _cleanup_json_ json_t *preview = json_pack(
        "{s:[o], s:[{s:s}]}", "moves", json_deep_copy(first_action(doc)), "blocked", "vm", "db1");
    _cleanup_(freep) char *same = view(doc, false, preview);
    assert_string_equal(same, "why: hot\n");

    json_object_set_new(first_action(doc), "files",
                        json_pack("[{s:s, s:i, s:b}]", "path", "/a", "mib", 1024, "deleted", 1));
    _cleanup_(freep) char *with_files = view(doc, false, preview);
    assert_string_equal(with_files,
                        "why: hot\n  web1  copies 1 GiB of disk data, then deletes /a on hv3\n");
    json_object_set_new(json_array_get(json_object_get(first_action(doc), "files"), 0),
                        "unchanged_mib", json_integer(1000));
    _cleanup_(freep) char *by_difference = view(doc, false, preview);
    assert_non_null(strstr(by_difference, "copies about 24 MiB of disk data, then turns /a into a "
                                          "private copy that hv3 keeps for up to 30 days;"));

    json_object_set_new(first_action(doc), "to", json_string("hv8"));
    _cleanup_(freep) char *elsewhere = view(doc, false, preview);
    assert_non_null(strstr(elsewhere, "web1  hv3 -> hv8"));
}

static void test_rounding(void **unused _unused_)
{
    static const char *const cases[][2] = {
        {"hv1 at 99.7 °C (overheating, limit 90.0)", "hv1 at 100 °C (overheating, limit 90)"},
        {"made 2026-12-26T10:48:40.405Z\n", "made 2026-12-26T10:48:40Z\n"},
        {"rises by 0.4 °C (limit 72.5)", "rises by 0.4 °C (limit 72.5)"},
        {"web12.0 on 10.0.0.1 has load 12.0", "web12.0 on 10.0.0.1 has load 12.0"},
        {"", ""},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(freep) char *text = rounding_apply_to_text(cases[i][0]);
        assert_string_equal(text, cases[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_tuning_needs_wide),
        TEST(test_risks_and_unknown_parameters_stay),
        TEST(test_a_plan_adds_only_what_its_preview_lacks),
        TEST(test_rounding),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
