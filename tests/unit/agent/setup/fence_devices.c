/* Fence device files, and the interface of the fence agents. */
#include "agent/setup/bmc_record.h"

#include "proto/base/util.h"
#include "tests/lib/test.h"

#define BMC "[bmc]\nagent = fence_ipmilan\nip = 192.0.2.13\nusername = ada\npassword = hunter2\n"

static void parse(const char *text, struct fence_devices *ret)
{
    struct err err = {0};
    assert_ok(fence_devices_parse(text, ret, &err), &err);
}

static void a_file_survives_being_rewritten(void **state _unused_)
{
    _cleanup_(fence_devices_done) struct fence_devices first = {0}, second = {0};
    parse("# rack 4\r\n[ bmc ]\r\n  agent=fence_ipmilan\r\npassword = \" a=b #c \"\r\n\r\n"
          "[pdu]\nagent = /opt/pdu\npower-timeout = 5\nplug = \"\"7\"\"",
          &first);
    _cleanup_(freep) char *text = fence_devices_format(&first);
    parse(text, &second);
    assert_int_equal(second.n, 2);
    assert_string_equal(second.items[0].name, "bmc");
    assert_string_equal(fence_device_get(&second.items[0], "password"), " a=b #c ");
    assert_string_equal(fence_device_get(&second.items[1], "power_timeout"), "5");
    assert_string_equal(fence_device_get(&second.items[1], "plug"), "\"7\"");
}

static void comments_and_quotes_are_not_part_of_a_value(void **state _unused_)
{
    static const char *const cases[][3] = {{"ip", "192.0.2.4  # rack 7", "192.0.2.4"},
                                           {"ip", "192.0.2.4 ;rack", "192.0.2.4"},
                                           {"plug", "3 ; left", "3"},
                                           {"plug", "Outlet #3", "Outlet #3"},
                                           {"password", "'se cret' # old", "se cret"},
                                           {"password", "a # b", "a # b"},
                                           {"password", "ab  # old", "ab"},
                                           {"password", "\"'a'\"", "'a'"},
                                           {"password", "'a", "'a"}};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(fence_devices_done) struct fence_devices first = {0}, second = {0};
        _cleanup_(freep) char *typed =
            xasprintf("; hv1\n[bmc] # iDRAC\nagent = fence_x\n%s = %s", cases[i][0], cases[i][1]);
        parse(typed, &first);
        _cleanup_(freep) char *rewritten = fence_devices_format(&first);
        parse(rewritten, &second);
        assert_string_equal(fence_device_get(&second.items[0], cases[i][0]), cases[i][2]);
    }
}

static void errors_name_the_line_but_no_value(void **state _unused_)
{
    static const char *const cases[][2] = {
        {"agent = fence_ipmilan", "line 1: expected a device name"},
        {BMC "hunter2", "line 6: expected"},
        {BMC "password = hunter2", "password is set twice"},
        {BMC "action = reboot", "Skein chooses the action"},
        {BMC "missing-as-off = 1", "does not prove"},
        {BMC "[bmc]", "two devices have the name bmc"},
        {"[bmc]\nagent = ../bin/sh", "such as fence_ipmilan"},
        {"[bmc]\nip = 192.0.2.13", "has no agent"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct fence_devices devices = {0};
        struct err err = {0};
        assert_err(fence_devices_parse(cases[i][0], &devices, &err), &err, ERR_INVALID,
                   cases[i][1]);
        assert_null(strstr(err.msg, "hunter2"));
    }
}

static bool has_same_id(const char *other)
{
    _cleanup_(fence_devices_done) struct fence_devices a = {0}, b = {0};
    char ids[2][17];
    parse(BMC, &a);
    parse(other, &b);
    fence_device_id(&a.items[0], ids[0], sizeof ids[0]);
    fence_device_id(&b.items[0], ids[1], sizeof ids[1]);
    return strcmp(ids[0], ids[1]) == 0;
}

static void only_the_outlet_decides_the_id(void **state _unused_)
{
    assert_true(
        has_same_id("[x]\npassword=new\nlogin_timeout=9\nip=192.0.2.13\nagent=fence_ipmilan"));
    assert_false(has_same_id("[bmc]\nagent=fence_ipmilan\nip=192.0.2.14"));
    assert_false(has_same_id(BMC "target=0x82"));
}

static bool have_same_target(const char *text)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    parse(text, &devices);
    return fence_device_same_target(&devices.items[0], &devices.items[1]);
}

static void one_bmc_or_outlet_is_recognised(void **state _unused_)
{
#define PDU(name) "[" name "]\nagent=fence_apc\nip=192.0.2.50\n"
    assert_true(have_same_target(BMC "[b]\nagent=fence_idrac\nipaddr=192.0.2.13\ncipher=3"));
    assert_false(have_same_target(BMC "[b]\nagent=fence_ipmilan\nip=192.0.2.13\nipport=6230"));
    assert_false(have_same_target(BMC "[b]\nagent=fence_ipmilan\nip=192.0.2.13\ntarget=0x82"));
    assert_true(have_same_target(PDU("a") "plug=7\n" PDU("b") "plug=7\nusername=ada"));
    assert_false(have_same_target(PDU("a") "plug=7\n" PDU("b") "plug=8"));
}

static void a_pinned_bmc_runs_in_the_wrapper_and_keeps_its_id(void **state _unused_)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    parse("[pdu]\nagent=fence_apc\n[bmc]\nagent=fence_redfish\nip=2001:db8::7\nipport=8443\n"
          "fencing=no\npinned_certificate=QUJD\n",
          &devices);
    const struct fence_device *bmc = bmc_find_device(&devices);
    assert_ptr_equal(bmc, &devices.items[1]);
    assert_false(fence_device_may_fence(bmc));
    _cleanup_(bmc_record_done) struct bmc_record record = bmc_record_from_device(bmc);
    assert_string_equal(record.endpoint, "[2001:db8::7]:8443");
    _cleanup_(fence_command_done) struct fence_command command =
        fence_command_make(bmc, "on", "/lib");
    assert_string_equal(command.wrapper, "/lib/fence-redfish");
    assert_string_equal(command.input, "/usr/sbin/fence_redfish\nQUJD\nssl_insecure=1\n"
                                       "ip=2001:db8::7\nipport=8443\naction=on\n");
    assert_true(has_same_id(BMC "fencing=yes\npinned_certificate=QUJD"));
}

static void the_ipmi_password_goes_into_the_environment(void **state _unused_)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    parse(BMC "[pdu]\nagent=fence_apc\npassword=hunter3", &devices);
    _cleanup_(fence_command_done) struct fence_command ipmi =
        fence_command_make(&devices.items[0], "off", "/lib");
    _cleanup_(fence_command_done) struct fence_command pdu =
        fence_command_make(&devices.items[1], "status", "/lib");
    assert_string_equal(ipmi.program, "/usr/sbin/fence_ipmilan");
    assert_string_equal(ipmi.input,
                        "ip=192.0.2.13\nusername=ada\nipmitool_path=/lib/fence-ipmitool\n"
                        "power_wait=0\naction=off\n");
    assert_string_equal(ipmi.variables[0], "IPMI_PASSWORD=hunter2");
    assert_string_equal(pdu.input, "password=hunter3\naction=status\n");
    assert_null(pdu.variables[0]);
}

static void off_needs_both_the_exit_status_and_the_text(void **state _unused_)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    const struct fence_device *bmc = &devices.items[0];
    struct err err = {0};
    bool on = true;
    parse(BMC, &devices);
    assert_ok(fence_command_result(bmc, 2, "warning\nStatus: OFF\n", &on, &err), &err);
    assert_false(on);
    assert_ok(fence_command_result(bmc, 0, "Status: ON\n", &on, &err), &err);
    assert_true(on);
    assert_err(fence_command_result(bmc, 2, "python3: can't open file\n", &on, &err), &err, ERR_IO,
               "exit status 2: python3");
    assert_err(fence_command_result(bmc, 1, "Status: OFF\n", &on, &err), &err, ERR_IO, "status 1");
    assert_err(
        fence_command_result(bmc, 1, "12:00 ERROR: hunter2 is wrong\n\nSee -h\n", NULL, &err), &err,
        ERR_IO, "1: ******* is wrong");
}

static void a_refused_ipmi_login_is_not_an_outage(void **state _unused_)
{
#define NO_SESSION                                                                                 \
    "Error: Unable to establish IPMI v2 / RMCP+ session\n"                                         \
    "12:00 ERROR: Failed: Unable to obtain correct plug status or plug is not available\n"
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    const struct fence_device *bmc = &devices.items[0];
    struct err err = {0};
    bool on = true;
    parse(BMC, &devices);
    _cleanup_(fence_command_done) struct fence_command command =
        fence_command_make(bmc, "status", NULL);
    assert_non_null(strstr(command.input, "\nverbose_level=2\n"));
    assert_err(fence_command_result(bmc, 1, "> RAKP 2 HMAC is invalid\n" NO_SESSION, &on, &err),
               &err, ERR_UNAUTHENTICATED, "the login was refused");
    assert_err(fence_command_result(bmc, 1, NO_SESSION, &on, &err), &err, ERR_IO, "plug status");
}

static void a_verbose_agent_never_gets_the_key(void **state _unused_)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    parse(BMC "hexadecimal_kg=0xabcd", &devices);
    _cleanup_(fence_command_done) struct fence_command wrapped =
        fence_command_make(&devices.items[0], "status", "/lib");
    assert_string_equal(wrapped.input,
                        "ip=192.0.2.13\nusername=ada\nipmitool_path=/lib/fence-ipmitool\n"
                        "power_wait=0\nverbose_level=2\naction=status\n");
    assert_string_equal(wrapped.variables[1], "SKEIN_IPMI_KG=0xabcd");
    _cleanup_(fence_command_done) struct fence_command plain =
        fence_command_make(&devices.items[0], "status", NULL);
    assert_null(strstr(plain.input, "verbose"));
}

static msec timeout_of(const char *text, const char *action)
{
    _cleanup_(fence_devices_done) struct fence_devices devices = {0};
    parse(text, &devices);
    _cleanup_(fence_command_done) struct fence_command command =
        fence_command_make(&devices.items[0], action, NULL);
    return command.timeout;
}

static void the_timeout_follows_the_options(void **state _unused_)
{
    assert_int_equal(timeout_of(BMC, "off"), 60000);
    assert_int_equal(timeout_of(BMC "delay=90", "off"), 150000);
    assert_int_equal(timeout_of(BMC "power-timeout=50\npower_wait=4", "off"), 164000);
    assert_int_equal(timeout_of(BMC "power-timeout=50\npower_wait=4", "on"), 268000);
    assert_int_equal(timeout_of("[vm]\nagent=fence_azure_arm", "off"), 360000);
    assert_int_equal(timeout_of(BMC "power_timeout=0", "off"), 600000);
    assert_int_equal(timeout_of(BMC "delay=99999999999999999999", "off"), 600000);
}

static void the_parts_of_a_device_share_one_id(void **state _unused_)
{
    _cleanup_(fence_devices_done) struct fence_devices first = {0}, second = {0};
    struct fence_group a[FENCE_DEVICES_MAX], b[FENCE_DEVICES_MAX];
    struct fence_device *added;
    struct err err = {0};
    char ids[3][17];
    parse(PDU("pdu/a") "plug=7\n" BMC PDU("pdu/b") "plug=8\n", &first);
    parse(PDU("feeds/y") "plug=8\n" PDU("feeds/x") "plug=7\n", &second);
    assert_int_equal(fence_group_config_sections_by_device(&first, a), 2);
    assert_int_equal(fence_group_config_sections_by_device(&second, b), 1);
    assert_string_equal(a[0].name, "pdu");
    fence_group_compute_device_id(&a[0], ids[0], sizeof ids[0]);
    fence_group_compute_device_id(&b[0], ids[1], sizeof ids[1]);
    assert_string_equal(ids[0], ids[1]);

    assert_true(fence_devices_remove(&second, "feeds/x"));
    assert_int_equal(fence_group_config_sections_by_device(&second, b), 1);
    fence_group_compute_device_id(&b[0], ids[2], sizeof ids[2]);
    assert_string_not_equal(ids[0], ids[2]);

    assert_err(fence_devices_put(&first, "pdu", &added, &err), &err, ERR_CONFLICT, "every part");
    assert_err(fence_devices_put(&first, "bmc/b", &added, &err), &err, ERR_CONFLICT, "every part");
    assert_err(fence_devices_put(&first, "pdu/a/b", &added, &err), &err, ERR_INVALID, "one '/'");
    assert_true(fence_devices_remove(&first, "pdu"));
    assert_int_equal(first.n, 1);
    assert_string_equal(first.items[0].name, "bmc");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_survives_being_rewritten),
        cmocka_unit_test(comments_and_quotes_are_not_part_of_a_value),
        cmocka_unit_test(errors_name_the_line_but_no_value),
        cmocka_unit_test(only_the_outlet_decides_the_id),
        cmocka_unit_test(one_bmc_or_outlet_is_recognised),
        cmocka_unit_test(a_pinned_bmc_runs_in_the_wrapper_and_keeps_its_id),
        cmocka_unit_test(the_ipmi_password_goes_into_the_environment),
        cmocka_unit_test(off_needs_both_the_exit_status_and_the_text),
        cmocka_unit_test(a_refused_ipmi_login_is_not_an_outage),
        cmocka_unit_test(a_verbose_agent_never_gets_the_key),
        cmocka_unit_test(the_timeout_follows_the_options),
        cmocka_unit_test(the_parts_of_a_device_share_one_id),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
