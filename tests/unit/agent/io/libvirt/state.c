/* The XML of snapshots, UEFI variables, network filters, networks and backups. */
#include "tests/lib/test.h"

#include "agent/io/definition/state.h"
#include "agent/io/definition/xml_backup.h"
#include "proto/local_hold.h"

static void assert_nvram(const char *os, const char *expected)
{
    _cleanup_(freep) char *xml = xasprintf("<domain><name>db</name>%s</domain>", os);
    _cleanup_(freep) char *path = state_nvram_path(xml);
    assert_string_equal(path != NULL ? path : "none", expected);
}

static void nvram_is_found_in_every_form(void **state _unused_)
{
    assert_nvram("<os/>", "none");
    assert_nvram("<os firmware='efi'><varstore path='/d.json'/></os>", "/d.json");
    assert_nvram("<os firmware='efi'><varstore/></os>", "/var/lib/libvirt/qemu/varstore/db.json");
    assert_nvram("<os><nvram>/a/b.fd</nvram></os>", "/a/b.fd");
    assert_nvram("<os><nvram type='file'><source file='/c.fd'/></nvram></os>", "/c.fd");
    assert_nvram("<os firmware='efi'/>", "/var/lib/libvirt/qemu/nvram/db_VARS.fd");
    assert_nvram("<os firmware='efi'><loader stateless='yes'/></os>", "none");
    assert_nvram("<os firmware='efi'><nvram type='network'><source name='x'/></nvram></os>",
                 "none");
}

static void a_snapshot_needs_its_memory_and_all_writable_layers(void **state _unused_)
{
    static const char *const expected[] = {"/memory", "/overlay", "/top", "/base", "fast/data"};
    _cleanup_(state_strings_done) struct state_strings files = {0};
    struct err err = {0};
    assert_ok(
        state_snapshot_files(
            "<domainsnapshot><memory snapshot='external' file='/memory'/>"
            "<disks><disk name='vda'><source file='/overlay'/></disk></disks><domain><devices>"
            "<disk><source file='/top'/><backingStore><source file='/base'/></backingStore></disk>"
            "<disk><source pool='fast' volume='data'/></disk>"
            "<disk><source file='/install.iso'/><readonly/></disk>"
            "</devices></domain></domainsnapshot>",
            &files, &err),
        &err);
    assert_int_equal(files.n, ARRAY_SIZE(expected));
    for (size_t i = 0; i < files.n; i++)
        assert_string_equal(files.items[i], expected[i]);
}

/* The digest line of filter "web", which refers to filter "ports". */
static char *web_digest(const char *uuid, const char *port)
{
    _cleanup_(state_strings_done) struct state_strings digests = {0};
    _cleanup_(freep) char *web =
        xasprintf("<filter name='web'><uuid>%s</uuid><filterref filter='ports'/></filter>", uuid);
    _cleanup_(freep) char *ports = xasprintf(
        "<filter name='ports'><rule action='drop'><tcp dstportstart='%s'/></rule></filter>", port);
    char *const filters[] = {web, ports};
    state_filter_digests(filters, 2, &digests);
    assert_int_equal(digests.n, 2);
    assert_memory_equal(digests.items[0], "web ", 4);
    return xstrdup(digests.items[0]);
}

static void a_filter_includes_the_filters_it_refers_to_but_no_uuid(void **state _unused_)
{
    _cleanup_(freep) char *original = web_digest("1", "22");
    _cleanup_(freep) char *other_uuid = web_digest("2", "22");
    _cleanup_(freep) char *other_port = web_digest("1", "23");
    assert_string_equal(original, other_uuid);
    assert_string_not_equal(original, other_port);
}

static bool networks_agree(const char *a, const char *b)
{
    _cleanup_(state_strings_done) struct state_strings x = {0};
    _cleanup_(state_strings_done) struct state_strings y = {0};
    _cleanup_(freep) char *first = xasprintf("<network><name>lan</name>%s</network>", a);
    _cleanup_(freep) char *second = xasprintf("<network><name>lan</name>%s</network>", b);
    state_network_digests(first, &x);
    state_network_digests(second, &y);
    return strcmp(x.items[x.n - 1], y.items[y.n - 1]) == 0;
}

static void networks_differ_in_isolation_and_vlan_only(void **state _unused_)
{
    assert_true(networks_agree("<forward/><bridge name='a'/>", "<forward/><bridge name='b'/>"));
    assert_true(networks_agree("", "<portgroup name='g'><vlan><tag id='7'/></vlan></portgroup>"));
    assert_false(networks_agree(
        "", "<portgroup name='g' default='yes'><vlan><tag id='7'/></vlan></portgroup>"));
    assert_false(networks_agree("<vlan><tag id='7'/></vlan>", "<vlan><tag id='8'/></vlan>"));
    assert_false(networks_agree("<forward/>", ""));
    assert_false(networks_agree("<port isolated='yes'/>", ""));
}

#define NOW ((msec)1893456000000) /* 2030-01-01T00:00:00Z */
#define DISK(index, rest)                                                                          \
    "<disk><source file='/top' index='" index "'/><target dev='vda'/>" rest "</disk>"
#define BELOW(index, rest)                                                                         \
    "<backingStore index='" index "'><source file='/" index "'/>" rest "</backingStore>"
#define END "<backingStore/>"
#define HOLD(attributes) "<s:hold xmlns:s='" LOCAL_HOLD_URI "' " attributes "/>"
#define IGNORE(until, index)                                                                       \
    "<s:ignore xmlns:s='" LOCAL_OVERLAYS_URI "' until='" until "' last_index='" index "'/>"

#define RECORD(source)                                                                             \
    "<s:backup xmlns:s='" LOCAL_OVERLAYS_URI "'><s:overlay source='" source "'/></s:backup>"
#define DOMAIN(metadata, disks)                                                                    \
    "<domain><metadata>" metadata "</metadata><devices>" disks "</devices></domain>"

static struct backup_xml parse_backup(const char *metadata, const char *disks)
{
    struct backup_xml b;
    struct err err;
    _cleanup_(freep) char *xml =
        xasprintf("<domain><metadata>%s</metadata><devices>%s</devices></domain>", metadata, disks);
    assert_ok(backup_xml_parse_hold_and_overlays(xml, NOW, NULL, &b, &err), &err);
    return b;
}

static void only_an_overlay_that_was_added_later_is_found(void **state _unused_)
{
    static const struct {
        const char *metadata, *disks;
        bool is_found;
    } cases[] = {
        {"", DISK("1", END), false},
        {"", DISK("1", BELOW("2", BELOW("3", END))), false}, /* a linked clone */
        {"", DISK("9", BELOW("10", END)), false},            /* numbers, not texts */
        {"", DISK("", BELOW("", END)), false},               /* shut off */
        {"", DISK("2", BELOW("1", END)), true},
        {"", DISK("3", BELOW("1", BELOW("2", END))), true}, /* a backup of a linked clone */
        {"", DISK("1", END) DISK("10", BELOW("9", END)), true},
        {"", DISK("2", BELOW("1", END) "<transient/>"), false},
        {IGNORE("2030-01-01T01:00:00Z", "2"), DISK("2", BELOW("1", END)), false},
        {IGNORE("2029-12-31T23:00:00Z", "2"), DISK("2", BELOW("1", END)), true},
        {IGNORE("2030-01-01T01:00:00Z", "2"), DISK("3", BELOW("2", BELOW("1", END))), true},
        {RECORD("/top"), DISK("", BELOW("", END)), true},
        {RECORD("/top"), DISK("1", BELOW("2", END)), true}, /* restarted */
        {RECORD("/committed"), DISK("1", END), false},
        {RECORD("/top"), DISK("", ""), true},    /* the definition omits the chain */
        {RECORD("/top"), DISK("1", END), false}, /* virsh blockpull */
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(backup_xml_done) struct backup_xml b =
            parse_backup(cases[i].metadata, cases[i].disks);
        assert_int_equal(b.overlaid_disk != NULL, cases[i].is_found);
    }
}

static void the_record_follows_the_overlays(void **state _unused_)
{
    static const char overlaid[] = DOMAIN("", DISK("2", BELOW("1", END)));
    static const char recorded[] = DOMAIN(RECORD("/top"), "");
    static const char plain[] = DOMAIN("", DISK("1", END));
    char *element = NULL;
    assert_false(backup_xml_update_record(plain, plain, NOW, NULL, &element));
    assert_true(backup_xml_update_record(overlaid, plain, NOW, NULL, &element));
    assert_string_equal(element, "<backup><overlay source='/top'/></backup>");
    free(element);
    assert_false(backup_xml_update_record(overlaid, recorded, NOW, NULL, &element));
    assert_true(backup_xml_update_record(plain, recorded, NOW, NULL, &element));
    assert_null(element);
}

static void a_local_hold_lasts_until_its_time(void **state _unused_)
{
    static const struct {
        const char *metadata;
        bool is_held;
    } cases[] = {
        {"", false},
        {HOLD("until='2030-01-01T00:00:01Z'"), true},
        {HOLD("until='2030-01-01T00:00:00Z'"), false},
        {HOLD("until='soon'"), true},
        {HOLD(""), true},
        {"<s:hold xmlns:s='https://example.org/other'/>", false},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(backup_xml_done) struct backup_xml b = parse_backup(cases[i].metadata, "");
        assert_int_equal(b.is_held, cases[i].is_held);
    }
    _cleanup_(backup_xml_done) struct backup_xml b = parse_backup(HOLD("reason='a; b'"), "");
    assert_string_equal(b.hold_reason, "a, b");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nvram_is_found_in_every_form),
        cmocka_unit_test(a_snapshot_needs_its_memory_and_all_writable_layers),
        cmocka_unit_test(a_filter_includes_the_filters_it_refers_to_but_no_uuid),
        cmocka_unit_test(networks_differ_in_isolation_and_vlan_only),
        cmocka_unit_test(only_an_overlay_that_was_added_later_is_found),
        cmocka_unit_test(the_record_follows_the_overlays),
        cmocka_unit_test(a_local_hold_lasts_until_its_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
