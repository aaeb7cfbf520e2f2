/* The list of skein bmc add, as users write it. */
#include "agent/setup/bmc_list.h"

#include "proto/canon.h"
#include "proto/json_read.h"
#include "tests/lib/test.h"

static void usual_spellings_are_read(void **state _unused_)
{
    static const char *const cases[][3] = {
        {"hv1=ipmi://192.0.2.1", "agent", "fence_ipmilan"},
        {"# rack 1\r\n\r\n hv1 = IPMI://192.0.2.1:6230 # top\r\n", "options.ipport", "6230"},
        {"hv0 ipmi://a\rhv1,https://bmc.example.com/\r", "options.ip", "bmc.example.com"},
        {"hv1\tipmi://[2001:db8::7]:623", "options.ip", "2001:db8::7"},
        {"hv1 redfish://2001:db8::7", "options.ip", "[2001:db8::7]"},
        {"hv1 redfish://ada@example.com@b", "options.username", "ada@example.com"},
        {"hv1 redfish://b/redfish/v1/Systems/2", "options.systems_uri", "/redfish/v1/Systems/2"},
        {"hv1 ipmi://b password=\"a #b'\" user=ada", "options.password", "a #b'"},
        {"hv1 ipmi://b password=a,b#c=d user=ada", "options.password", "a,b#c=d"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_json_ json_t *bmcs = json_object();
        struct err err = {0};
        assert_ok(bmc_list_parse(cases[i][0], bmcs, &err), &err);
        assert_string_equal(text_of(json_at(bmcs, "hv1"), cases[i][1]), cases[i][2]);
    }
}

static void errors_name_the_cause_but_no_password(void **state _unused_)
{
    static const char *const cases[][2] = {
        {"hv1 192.0.2.1", "line 1: hv1: expected an address with its protocol"},
        {"hv1 ipmi://a\nhv1 ipmi://b", "line 2: hv1 is listed twice"},
        {"hv1 ipmi://ada:hunter2@b", "must not contain a password"},
        {"hv1 ipmi://b ada hunter2", "expected OPTION=VALUE"},
        {"hv1 ipmi://b password='hunter2", "quote is not closed"},
        {"hv1 ipmi://b:99999", "address or port"},
        {"hv1 ipmi://b action=off", "Skein chooses the action"},
        {"../hv1 ipmi://b", "expected a host"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_json_ json_t *bmcs = json_object();
        struct err err = {0};
        assert_int_equal(bmc_list_parse(cases[i][0], bmcs, &err), -ERR_INVALID);
        if (strstr(err.msg, cases[i][1]) == NULL || strstr(err.msg, "hunter2") != NULL)
            fail_msg("%s", err.msg);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(usual_spellings_are_read),
        cmocka_unit_test(errors_name_the_cause_but_no_password),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
