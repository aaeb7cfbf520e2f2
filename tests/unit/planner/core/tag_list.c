/* Tags and tag selectors as users type them. */
#include "tests/lib/test.h"

#include "planner/core/model/tag_list.h"
#include "planner/core/model/tag_values.h"
#include "proto/base/util.h"
#include "proto/canon.h"

static void tags_are_read(void **state _unused_)
{
    static const char *const cases[][2] = {
        {" tier = gold ", "[\"tier=gold\"]"},
        {"role=db, env=prod,", "[\"role=db\",\"env=prod\"]"},
        {"ha,tier=gold", "[\"ha\",\"tier=gold\"]"},
        {"home=hv1,hv2,note=two words", "[\"home=hv1,hv2\",\"note=two words\"]"}};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err = {0};
        _cleanup_json_ json_t *list = json_array();
        assert_ok(tag_list_parse(cases[i][0], list, &err), &err);
        _cleanup_(freep) char *got = json_dumps(list, JSON_COMPACT);
        assert_string_equal(got, cases[i][1]);
    }
}

static void mistakes_are_named(void **state _unused_)
{
    static const char *const cases[][2] = {{"role=db env=prod", "with commas"},
                                           {"role=db;env=prod", "with commas"},
                                           {"=db", "no tag key"},
                                           {"", "no tag key"},
                                           {"role", "not KEY=VALUE"},
                                           {"role=db,role=web", "twice"},
                                           {"a=\xfc", "UTF-8"}};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err = {0};
        _cleanup_json_ json_t *tags = json_object();
        assert_err(tag_list_parse_into_object(cases[i][0], tags, &err), &err, ERR_INVALID,
                   cases[i][1]);
    }
}

static void misspelt_host_keys_get_a_suggestion(void **state _unused_)
{
    static const char *const cases[][2] = {{"sensor.inlet", "mean sensors.inlet?"},
                                           {"sensors.ignored", "mean sensors.ignore?"},
                                           {"inlet-limit", "mean inlet_limit_celsius?"},
                                           {"cpu_limit_celcius", "mean cpu_limit_celsius?"}};
    static const char *const accepted[] = {"sensors.outlet", "cpu_limit_celsius", "cpu", "zone",
                                           "storage"};
    struct err err = {0};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
        assert_err(tag_key_check_spelling(TAG_HOST, cases[i][0], &err), &err, ERR_INVALID,
                   cases[i][1]);
    for (size_t i = 0; i < ARRAY_SIZE(accepted); i++)
        assert_ok(tag_key_check_spelling(TAG_HOST, accepted[i], &err), &err);
}

static void a_cooling_zone_must_be_a_path(void **state _unused_)
{
    struct err err = {0};
    assert_err(tag_value_check(TAG_HOST, "cooling_zone", "/", &err), &err, ERR_INVALID, "a path");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tags_are_read),
        cmocka_unit_test(mistakes_are_named),
        cmocka_unit_test(misspelt_host_keys_get_a_suggestion),
        cmocka_unit_test(a_cooling_zone_must_be_a_path),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
