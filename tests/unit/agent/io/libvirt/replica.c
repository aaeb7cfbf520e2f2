/* The form of a domain definition that the inventory stores. */
#include "tests/lib/test.h"

#include "agent/io/definition/replica.h"
#include "proto/base/util.h"

#define DOMAIN(devices) "<domain><name>a</name><devices>" devices "</devices></domain>"
#define DISK(target, rest) "<disk><target dev='" target "'/>" rest "</disk>"
#define VDA DISK("vda", "<source file='/srv/a.qcow2'/>")

static void secrets_are_removed(void **state _unused_)
{
    static const char xml[] = DOMAIN(
        DISK("vda", "<source protocol='https'><cookies><cookie name='a'>s3cret</cookie></cookies>"
                    "</source>") "<graphics type='vnc' passwd='s3cret'/>"
                                 "<graphics type='spice' passwd='s3cret' passwdValidTo='2030'/>");
    _cleanup_(replica_done) struct replica replica = {0};
    struct err err;
    assert_ok(replica_make(xml, xml, &replica, &err), &err);
    assert_true(replica.console_password);
    assert_null(strstr(replica.xml, "s3cret"));
    assert_null(strstr(replica.xml, "passwd"));
    assert_non_null(strstr(replica.xml, "spice"));
}

static void live_disk_changes_are_found(void **state _unused_)
{
    static const struct {
        const char *live;
        bool differ;
    } cases[] = {
        {DOMAIN(DISK("vda", "<source file='/srv/a.qcow2' index='1'/>")), false},
        {DOMAIN(VDA DISK("sda", "<source file='/iso'/><readonly/>")), false},
        {DOMAIN(DISK("vda", "<source file='/srv/a.overlay'/>")), true},
        {DOMAIN(DISK("vda", "<source file='/srv/a.qcow2'/><mirror/>")), true},
        {DOMAIN(VDA DISK("vdb", "<source file='/srv/b.qcow2'/>")), true},
        {DOMAIN(""), true},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(replica_done) struct replica replica = {0};
        struct err err;
        assert_ok(replica_make(DOMAIN(VDA), cases[i].live, &replica, &err), &err);
        assert_int_equal(replica.disks_differ, cases[i].differ);
        assert_false(replica.console_password);
    }
}

static void a_medium_that_only_the_definition_has_is_found(void **state _unused_)
{
#define CD(source) DOMAIN(VDA DISK("sda", source "<readonly/>"))

    static const struct {
        const char *stored, *live;
        bool found;
    } cases[] = {
        {CD("<source file='/iso'/>"), CD(""), true},
        {CD("<source file='/iso'/>"), DOMAIN(VDA), true},
        {CD("<source file='/iso'/>"), CD("<source file='/iso' index='2'/>"), false},
        {CD("<source file='/iso' startupPolicy='optional'/>"), CD(""), false},
        {CD(""), CD("<source file='/iso'/>"), false},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(replica_done) struct replica replica = {0};
        struct err err;
        assert_ok(replica_make(cases[i].stored, cases[i].live, &replica, &err), &err);
        assert_int_equal(replica.idle_medium != NULL, cases[i].found);
        if (cases[i].found)
            assert_string_equal(replica.idle_drive, "sda");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(secrets_are_removed),
        cmocka_unit_test(a_medium_that_only_the_definition_has_is_found),
        cmocka_unit_test(live_disk_changes_are_found)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
