/* Names and reasons from outside: escaped for output, labelled for messages, trimmed. */
#include "tests/lib/test.h"

#include "proto/base/tidy.h"
#include "proto/canon.h"
#include "proto/codec.h"
#include "tests/lib/rng.h"

#define LEFT_TO_RIGHT_MARK "\xe2\x80\x8e"
#define LANGUAGE_TAG "\xf3\xa0\x81\xa1"

static void assert_taken(char *got, const char *wanted)
{
    assert_string_equal(got, wanted);
    free(got);
}

static void hidden_characters_are_escaped(void **state _unused_)
{
    assert_taken(text_escape("a\tb\n\x1b\x7f\xc2\x9b" LEFT_TO_RIGHT_MARK "\xc3\xa9"),
                 "a\\u0009b\\u000a\\u001b\\u007f\\u009b\\u200e\xc3\xa9");
    assert_taken(text_escape(LANGUAGE_TAG), "\\udb40\\udc61");
    assert_taken(text_escape(""), "");
}

static void escaped_json_keeps_its_value(void **state _unused_)
{
    _cleanup_json_ json_t *doc = json_pack("[s]", "\\" LEFT_TO_RIGHT_MARK "\t" LANGUAGE_TAG);
    _cleanup_(freep) char *text = json_dumps(doc, JSON_INDENT(2));
    _cleanup_(freep) char *escaped = text_escape_lines(text);
    _cleanup_json_ json_t *again = json_loads(escaped, 0, NULL);
    assert_null(strstr(escaped, LEFT_TO_RIGHT_MARK));
    assert_true(json_equal(doc, again));
}

static void a_label_changes_only_what_messages_cannot_carry(void **state _unused_)
{
    assert_taken(text_label("a\tb" LEFT_TO_RIGHT_MARK "\xff", 255),
                 "a\\u0009b" LEFT_TO_RIGHT_MARK "\\u00ff");
    struct rng rng = {1};
    for (int round = 0; round < 20000; round++) {
        char bytes[9] = "";
        for (size_t i = 0; i + 1 < sizeof bytes; i++)
            bytes[i] = (char)rng_between(&rng, 1, 255);
        _cleanup_(freep) char *label = text_label(bytes, 20);
        assert_true(codec_text_ok(label, 20));
    }
}

static void white_space_is_trimmed(void **state _unused_)
{
    assert_taken(text_trim(xstrdup("\n\t a b\xc2\xa0 ")), "a b");
    assert_taken(text_trim(xstrdup("  ")), "");
    assert_taken(text_trim(xstrdup("\xc3\xa0")), "\xc3\xa0"); /* ends like a no-break space */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hidden_characters_are_escaped),
        cmocka_unit_test(escaped_json_keeps_its_value),
        cmocka_unit_test(a_label_changes_only_what_messages_cannot_carry),
        cmocka_unit_test(white_space_is_trimmed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
