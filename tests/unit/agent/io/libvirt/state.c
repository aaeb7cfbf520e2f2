/* The XML of snapshots, UEFI variables, network filters and networks. */
#include "tests/lib/test.h"

#include "agent/io/definition/state.h"

static void assert_nvram(const char *os, const char *expected)
{
    _cleanup_(freep) char *xml = xasprintf("<domain><name>db</name>%s</domain>", os);
    _cleanup_(freep) char *path = state_nvram_path(xml);
    assert_string_equal(path != NULL ? path : "none", expected);
}

static void nvram_is_found_in_every_form(void **state _unused_)
{
    assert_nvram("<os/>", "none");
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nvram_is_found_in_every_form),
        cmocka_unit_test(a_snapshot_needs_its_memory_and_all_writable_layers),
        cmocka_unit_test(a_filter_includes_the_filters_it_refers_to_but_no_uuid),
        cmocka_unit_test(networks_differ_in_isolation_and_vlan_only),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
