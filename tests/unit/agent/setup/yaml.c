/* Aliases, limits and secrets in the YAML reader, and hidden characters in the writer. */
#include "tests/lib/test.h"

#include "agent/setup/yaml_json.h"
#include "agent/setup/yaml_write.h"
#include "proto/canon.h"

static void assert_reads(const char *text, const char *expected)
{
    _cleanup_json_ json_t *doc = NULL, *lines = json_object();
    struct err err = {0};
    assert_ok(yaml_json_read_strict(text, "f", &doc, lines, &err), &err);
    _cleanup_(freep) char *json = json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY);
    assert_string_equal(json, expected);
}

static void assert_refuses(const char *text, const char *expected)
{
    _cleanup_json_ json_t *doc = NULL, *lines = json_object();
    struct err err = {0};
    assert_true(yaml_json_read_strict(text, "f", &doc, lines, &err) < 0);
    if (strstr(err.msg, expected) == NULL || strstr(err.msg, "CRET") != NULL)
        fail_msg("%.60s gives: %s", text, err.msg);
}

static void aliases_and_merge_keys_are_expanded(void **state _unused_)
{
    assert_reads("a: &x {k: &s v, l: [1]}\nb: {<<: *x, l: ~}\n*s : *s\nnull: 'null'\n---\n",
                 "{\"a\":{\"k\":\"v\",\"l\":[\"1\"]},\"b\":{\"k\":\"v\",\"l\":null},"
                 "\"null\":\"null\",\"v\":\"v\"}");
    assert_reads("# nothing\n", "null");
    assert_refuses("a: &x [*x]\n", "line 1: found undefined alias");
    assert_refuses("a: 1\nb: {{ x }}\n", "line 2: a key is not a string");
}

static void many_anchors_are_read(void **state _unused_)
{
    _cleanup_(buf_done) struct buf text = {0};
    _cleanup_json_ json_t *doc = NULL;
    struct err err = {0};
    for (int i = 0; i < 50000; i++)
        buf_addf(&text, "- &a%d v%d\n", i, i);
    buf_adds(&text, "- *a49999\n");
    assert_ok(yaml_json_read(text.data, "f", &doc, &err), &err);
    assert_string_equal(json_string_value(json_array_get(doc, 50000)), "v49999");
}

static void the_expansion_of_aliases_is_limited(void **state _unused_)
{
    _cleanup_(buf_done) struct buf wide = {0};
    _cleanup_(buf_done) struct buf deep = {0};
    buf_addf(&wide, "- &a %030000d\n", 1);
    for (int i = 0; i < 1000; i++)
        buf_adds(&wide, "- *a\n");
    assert_refuses(wide.data, "aliases expand to more than 16 MiB");
    buf_adds(&deep, "- &a0 []\n");
    for (int i = 1; i < 40; i++)
        buf_addf(&deep, "- &a%d [*a%d]\n", i, i - 1);
    assert_refuses(deep.data, "line 32: nested more than 32 levels deep");
}

static void a_mistyped_secret_is_not_taken_for_a_key(void **state _unused_)
{
    assert_refuses("b: {username: a, password:SECRET}\n", "line 1: an entry in {...} has no value");
    assert_refuses("b: {password=SECRET }\n", "has no value");
    assert_refuses("b: {password: SE,CRET}\n", "has no value");
    assert_reads("{hv1, hv2}", "{\"hv1\":null,\"hv2\":null}");
    assert_reads("{a: b, c: }", "{\"a\":\"b\",\"c\":null}");
}

static void hidden_characters_are_written_as_escapes(void **state _unused_)
{
    _cleanup_json_ json_t *plain = json_pack("{s:s}", "a", "ä");
    _cleanup_json_ json_t *hidden = json_pack("{s:s}", "a", "x\xe2\x80\xae");
    _cleanup_(freep) char *kept = yaml_write(plain), *escaped = yaml_write(hidden);
    assert_string_equal(kept, "a: ä\n");
    assert_string_equal(escaped, "a: \"x\\u202E\"\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(aliases_and_merge_keys_are_expanded),
        cmocka_unit_test(many_anchors_are_read),
        cmocka_unit_test(the_expansion_of_aliases_is_limited),
        cmocka_unit_test(a_mistyped_secret_is_not_taken_for_a_key),
        cmocka_unit_test(hidden_characters_are_written_as_escapes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
