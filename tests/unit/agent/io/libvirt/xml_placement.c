/* Domain XML as users write it for skein place and skein start. */
#include "tests/lib/test.h"

#include "agent/io/definition/xml.h"
#include "agent/io/definition/xml_placement.h"
#include "proto/canon.h"

#define GENERATED "00000000-0000-4000-8000-00000000000f"
#define MEMORY "<memory>1024</memory>"
#define CELLS "<cpu><numa><cell memory='1' unit='g'/><cell memory='1048576'/></numa></cpu>"
#define URI LIBVIRT_METADATA_URI

static json_t *read_domain(const char *elements)
{
    struct err err = {0};
    json_t *result = NULL;
    _cleanup_(freep) char *text = xasprintf("<domain><name>a</name>%s</domain>", elements);
    assert_ok(xml_placement_read(text, GENERATED, &result, &err), &err);
    return result;
}

static const json_t *requested(const json_t *result, const char *key)
{
    return json_object_get(json_object_get(result, "request"), key);
}

static void memory_is_read_as_libvirt_reads_it(void **state _unused_)
{
    static const struct {
        const char *elements;
        int mib;
    } cases[] = {{"<memory unit='g'>1</memory>", 1024},
                 {"<memory unit='gIb'> +1</memory>", 1024},
                 {"<memory unit='tb'>1</memory>", 953675},
                 {"<memory unit='byte'>2097152</memory>", 2},
                 {"<memory unit=''>2048</memory>", 2},
                 {CELLS, 2048},
                 {MEMORY CELLS, 2048},
                 {CELLS "<devices><memory model='dimm'><target><size "
                        "unit='M'>512</size></target></memory></devices>",
                  2560}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_json_ json_t *result = read_domain(cases[i].elements);
        assert_int_equal(json_integer_value(requested(result, "memory_mib")), cases[i].mib);
    }
}

static void a_uuid_is_read_as_libvirt_reads_it(void **state _unused_)
{
    static const char *const cases[][2] = {{MEMORY "<uuid/>", GENERATED},
                                           {MEMORY
                                            "<uuid> 0000-00AA00004000 8000000000000001\n</uuid>",
                                            "000000aa-0000-4000-8000-000000000001"}};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_json_ json_t *result = read_domain(cases[i][0]);
        assert_string_equal(json_string_value(requested(result, "uuid")), cases[i][1]);
    }
}

static void a_syntax_error_has_a_line_and_a_cause(void **state _unused_)
{
    static const char *const cases[][2] = {
        {"<domain/>\n<domain/>\n", "--print-xml 2"},
        {"<domain>\n\n<title>R&D</title>\n</domain>", "line 3: write the character & as &amp;"},
        {"<domain>\n<title>R & D</title>\n</domain>", "line 2: write the character & as &amp;"},
        {"<domain>\n<os>\n</domain>\n\n", "line 3: Opening and ending tag mismatch"},
        {"<domain>\n<title>Z\xfcrich</title></domain>", "line 2"}};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err = {0};
        json_t *result = NULL;
        assert_err(xml_placement_read(cases[i][0], GENERATED, &result, &err), &err, ERR_INVALID,
                   cases[i][1]);
    }
}

static void every_metadata_problem_is_returned(void **state _unused_)
{
    _cleanup_json_ json_t *result =
        read_domain(MEMORY "<metadata><vm xmlns='" URI
                           "'><tag name='role'>db</tag><priority>high</priority></vm></metadata>");
    const char *warning = json_string_value(json_object_get(result, "warning"));
    assert_non_null(strstr(warning, "<tag>"));
    assert_non_null(strstr(warning, "<priority>"));
}

static void a_hold_in_a_nearly_right_form_holds_and_is_reported(void **state _unused_)
{
    static const char *const forms[] = {
        "<hold_until xmlns='" URI "'>2030-12-24</hold_until>",
        "<vm xmlns='" URI "' hold_until='2030-12-24'/>",
        "<vm xmlns='" URI "'><vm><hold_until>2030-12-24</hold_until></vm></vm>",
        "<vm xmlns='" URI "/'><hold_until>2030-12-24</hold_until></vm>",
        "<s:vm xmlns:s='http://skein.dev/domain/1'><s:hold_until>2030-12-24</s:hold_until></s:vm>",
        "<vm><hold_until>2030-12-24</hold_until></vm>"};
    for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
        struct err err = {0};
        _cleanup_(domain_xml_done) struct domain_xml d = {0};
        _cleanup_(freep) char *text =
            xasprintf("<domain><name>a</name><uuid>" GENERATED "</uuid>" MEMORY
                      "<vcpu>1</vcpu><metadata>%s</metadata></domain>",
                      forms[i]);
        assert_ok(domain_xml_parse(text, &d, &err), &err);
        assert_int_equal(d.vm->hold_until_ms, 1924387199000); /* the end of that day */
        assert_non_null(d.vm->metadata_warning);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(memory_is_read_as_libvirt_reads_it),
        cmocka_unit_test(a_uuid_is_read_as_libvirt_reads_it),
        cmocka_unit_test(a_syntax_error_has_a_line_and_a_cause),
        cmocka_unit_test(every_metadata_problem_is_returned),
        cmocka_unit_test(a_hold_in_a_nearly_right_form_holds_and_is_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
