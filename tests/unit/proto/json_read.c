/* Typed access to JSON: a missing member differs from a member of the wrong type. */
#include "tests/lib/test.h"

#include "proto/canon.h"
#include "proto/json_read.h"

static json_t *document(void)
{
    return json_pack("{s:s, s:n, s:{s:i, s:f, s:b}, s:[{s:s, s:s}, {s:s, s:s}], s:[s, i, s], s:s}",
                     "name", "hv1", "site", "cpu", "cores", 4, "used", 1.5, "smt", true, "vms",
                     "name", "web", "to", "hv2", "name", "web", "to", "hv3", "texts", "a", 1, "b",
                     "at", "1970-01-01T00:00:02Z");
}

static void missing_and_null_leave_the_default(void **state _unused_)
{
    _cleanup_json_ json_t *doc = document();
    const char *const paths[] = {"none", "site", "site.name", "cpu.none", "none.none"};
    struct err err = {0};
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        const char *text = "default";
        int64_t number = 7;
        assert_int_equal(json_read_text(doc, paths[i], &text, &err), 0);
        assert_int_equal(json_read_integer(doc, paths[i], &number, &err), 0);
        assert_string_equal(text, "default");
        assert_int_equal(number, 7);
    }
}

static void assert_invalid(int rc, const struct err *err, const char *message)
{
    assert_int_equal(rc, -ERR_INVALID);
    assert_string_equal(err->msg, message);
}

static void a_wrong_type_is_an_error(void **state _unused_)
{
    _cleanup_json_ json_t *doc = document();
    struct err err = {0};
    const char *text;
    int64_t number;
    bool flag;
    json_t *list;
    assert_invalid(json_read_text(doc, "cpu.cores", &text, &err), &err,
                   "\"cpu.cores\" is not a string");
    assert_invalid(json_read_integer(doc, "cpu.used", &number, &err), &err,
                   "\"cpu.used\" is not a whole number");
    assert_invalid(json_read_boolean(doc, "name", &flag, &err), &err,
                   "\"name\" is neither true nor false");
    assert_invalid(json_read_text(doc, "name.first", &text, &err), &err,
                   "\"name\" is not an object");
    assert_invalid(json_read_object_array(doc, "cpu", &list, &err), &err, "\"cpu\" is not a list");
    assert_invalid(json_read_object_array(doc, "texts", &list, &err), &err,
                   "texts[0] is not an object");
    assert_invalid(json_read_text(json_at(doc, "vms"), "name", &text, &err), &err,
                   "expected an object with the member \"name\"");
}

static void values_are_read(void **state _unused_)
{
    _cleanup_json_ json_t *doc = document();
    struct err err = {0};
    int64_t number = 0;
    bool flag = false;
    json_t *list = NULL;
    assert_int_equal(json_read_integer(doc, "cpu.cores", &number, &err), 1);
    assert_int_equal(json_read_boolean(doc, "cpu.smt", &flag, &err), 1);
    assert_int_equal(json_read_object_array(doc, "vms", &list, &err), 1);
    assert_true(number == 4 && flag && json_array_size(list) == 2);
    assert_int_equal(number_at(doc, "cpu.used"), 1);
    assert_int_equal(milli_at(doc, "cpu.used"), 1500);
    assert_int_equal(time_at(doc, "at"), 2000);
    assert_int_equal(number_at(doc, "name"), QUANTITY_UNKNOWN);
    assert_null(text_at(doc, "name.first"));
    assert_string_equal(text_of(NULL, "name"), "");
}

static void lists_are_searched_and_joined(void **state _unused_)
{
    _cleanup_json_ json_t *doc = document();
    const json_t *vms = json_at(doc, "vms"), *second = json_array_get(vms, 1);
    assert_ptr_equal(json_find_object_by_string(vms, "to", "hv3"), second);
    assert_ptr_equal(json_find_object_by_two_members(vms, second, "name", "to"), second);
    assert_null(json_find_object_by_string(vms, "none", ""));
    assert_null(json_find_object_by_string(vms, "to", NULL));
    assert_true(json_list_contains(json_at(doc, "texts"), "b"));
    assert_false(json_list_contains(json_at(doc, "texts"), "1"));
    _cleanup_(freep) char *some = json_join(json_at(doc, "texts"), ", ");
    _cleanup_(freep) char *none = json_join(NULL, ", ");
    assert_string_equal(some, "a, ?, b");
    assert_string_equal(none, "");
}

static void a_key_can_contain_dots(void **state _unused_)
{
    _cleanup_json_ json_t *hosts = json_pack("{s:s}", "hv1.example.org", "192.0.2.1");
    assert_string_equal(json_string_by_key(hosts, "hv1.example.org"), "192.0.2.1");
    assert_string_equal(json_string_by_key(hosts, "hv1"), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(missing_and_null_leave_the_default),
        cmocka_unit_test(a_wrong_type_is_an_error),
        cmocka_unit_test(values_are_read),
        cmocka_unit_test(a_key_can_contain_dots),
        cmocka_unit_test(lists_are_searched_and_joined),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
