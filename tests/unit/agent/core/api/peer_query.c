/* Queries keep their values between agents of 0.7.0 and of this version. */
#include "agent/core/api/peer_query.h"

#include "agent/core/api/api.h"
#include "tests/lib/test.h"

static const struct {
    const char *encoded, *old, *vm;
} cases[] = {
    {"", "", NULL},
    {"vm=web1&fields=name,cpu.cores", "vm=web1&fields=name,cpu.cores", "web1"},
    {"limit=3&vm=a%20b%26vm=c", "limit=3&vm_hex=61206226766d3d63", "a b&vm=c"},
    {"vm=gr%C3%BCn&limit=3", "vm_hex=6772c3bc6e&limit=3", "gr\xc3\xbcn"},
    {"vm=a%2541", "vm_hex=61253431", "a%41"},
};

static void both_forms_have_the_same_values(void **state _unused_)
{
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(freep) char *old = peer_query_write(cases[i].encoded);
        assert_string_equal(old, cases[i].old);

        Skein__ApiCall call = SKEIN__API_CALL__INIT;
        call.query = old;
        _cleanup_(freep) char *encoded = peer_query_read(&call);
        assert_string_equal(encoded, cases[i].encoded);

        _cleanup_(freep) char *vm = api_query_text(encoded, "vm");
        assert_string_equal(or_empty(vm), or_empty(cases[i].vm));
    }
}

static void only_the_new_field_is_encoded(void **state _unused_)
{
    Skein__ApiCall call = SKEIN__API_CALL__INIT;
    call.query = (char *)"vm=a%41";
    _cleanup_(freep) char *from_old = peer_query_read(&call);
    assert_string_equal(from_old, "vm=a%2541");

    call.encoded_query = (char *)"vm=a%20b";
    _cleanup_(freep) char *from_new = peer_query_read(&call);
    assert_string_equal(from_new, "vm=a%20b");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(both_forms_have_the_same_values),
        cmocka_unit_test(only_the_new_field_is_encoded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
