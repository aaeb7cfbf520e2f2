/* Lists of names, host patterns, failure domains and addresses as users type them. */
#include "tests/lib/test.h"

#include "proto/base/endpoint.h"
#include "proto/base/failure_domain.h"
#include "proto/base/names.h"
#include "proto/canon.h"

static void assert_hosts(const char *text, const char *wanted)
{
    _cleanup_json_ json_t *hosts = host_list_parse(text);
    _cleanup_(freep) char *got = json_dumps(hosts, JSON_COMPACT);
    assert_string_equal(got, wanted);
}

static void a_list_of_hosts_has_several_spellings(void **state _unused_)
{
    static const char *const spellings[] = {"hv1,hv2", " hv1 , hv2,", "hv1 hv2", "hv1;\xc2\xa0hv2",
                                            "hv[1:2]"};
    for (size_t i = 0; i < ARRAY_SIZE(spellings); i++)
        assert_hosts(spellings[i], "[\"hv1\",\"hv2\"]");
    assert_hosts(NULL, "[]");
    assert_hosts("z\xfc", "[\"z\\\\u00fc\"]");
    assert_hosts("hv[0:999999999999]", "[\"hv[0:999999999999]\"]");
}

static bool contains(const json_t *list, const char *name)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (strcmp(json_string_value(json_array_get(list, i)), name) == 0)
            return true;
    return false;
}

static void a_range_matches_the_names_that_it_expands_to(void **state _unused_)
{
    static const char *const patterns[] = {"hv[1:3]",  "hv[01:12]", "hv[0:12:4]", "hv[1:2][0:1]",
                                           "hv[8:11]", "hv[a:c]",   "[g:h]v1"};
    static const char *const names[] = {"hv",   "hv0",  "hv1",  "hv01", "hv001", "hv2",
                                        "hv3",  "hv4",  "hv8",  "hv08", "hv10",  "hv11",
                                        "hv12", "hv13", "hv21", "hvb",  "hv:",   "hv1x"};
    for (size_t i = 0; i < ARRAY_SIZE(patterns); i++) {
        _cleanup_json_ json_t *hosts = host_list_parse(patterns[i]);
        for (size_t k = 0; k < ARRAY_SIZE(names); k++)
            if (host_pattern_matches(patterns[i], names[k]) != contains(hosts, names[k]))
                fail_msg("%s and %s", patterns[i], names[k]);
    }
    assert_true(host_pattern_matches("*-hv[1:3].*", "ams-hv2.example.org"));
    assert_true(host_pattern_matches("hv[1-3]", "hv2"));
}

static void a_failure_domain_has_one_form(void **state _unused_)
{
    static const char *const spellings[] = {"dc1/rack 1/", " dc1 / rack 1 ", "/dc1//rack 1"};
    for (size_t i = 0; i < ARRAY_SIZE(spellings); i++) {
        _cleanup_(freep) char *path = failure_domain_normalize(spellings[i]);
        assert_string_equal(path, "dc1/rack 1");
        assert_true(failure_domain_is_within("dc1/rack 1/u3", spellings[i]));
        assert_false(failure_domain_is_within("dc1/rack 10", spellings[i]));
    }
    assert_false(failure_domain_is_within("dc1", "/"));
}

static void addresses_are_checked(void **state _unused_)
{
    static const char *const hosts[] = {"192.0.2.1", "2001:db8::1", "hv1-mig.example.org"};
    static const char *const others[] = {
        "", "192.0.2.1/24", "tcp://192.0.2.1", "192.0.2.256", "hv1:22", "a b", "-a"};
    for (size_t i = 0; i < ARRAY_SIZE(hosts); i++)
        assert_true(address_is_ip_or_dns_name(hosts[i]));
    for (size_t i = 0; i < ARRAY_SIZE(others); i++)
        assert_false(address_is_ip_or_dns_name(others[i]));
    assert_true(address_is_host_port("hv1:7444") && address_is_host_port("[::1]:7444"));
    assert_false(address_is_host_port("hv1") || address_is_host_port("hv1:0"));
    assert_true(port_range_is_valid("49152-49215"));
    assert_false(port_range_is_valid("49152:49215") || port_range_is_valid("2-1"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_list_of_hosts_has_several_spellings),
        cmocka_unit_test(a_range_matches_the_names_that_it_expands_to),
        cmocka_unit_test(a_failure_domain_has_one_form),
        cmocka_unit_test(addresses_are_checked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
