/* A definition that is rewritten for another site. */
#include "tests/lib/test.h"

#include "agent/io/definition/xml_map.h"

static const struct site_map map = {
    .networks = "a=b,b=a,nat=br0,eth0=eno1", .pools = "old=new", .directories = "/old=/n&w"};
static const struct disk_layer copied[] = {
    {.kind = DISK_FILE, .path = (char *)"/old/x"},
    {.kind = DISK_VOLUME, .path = (char *)"/old/v", .pool = (char *)"old", .volume = (char *)"v"}};

static void only_mapped_networks_and_copied_disks_change(void **state _unused_)
{
    static const char *const cases[][2] = {
        {"<interface type='bridge'><source bridge='b'/></interface>", "<source bridge=\"a\"/>"},
        {"<interface type='bridge'><source bridge='a'/></interface>",
         "type=\"network\"><source network=\"b\"/>"},
        {"<interface type='network'><source network='nat' portid='1' portgroup='g'/></interface>",
         "type=\"bridge\"><source bridge=\"br0\"/>"},
        {"<interface type='direct'><source dev='eth0' mode='vepa'/></interface>",
         "dev=\"eno1\" mode=\"vepa\""},
        {"<interface type='bridge'><source bridge='ab'/></interface>", "bridge=\"ab\""},
        {"<disk type='file'><source file='/old/x'/></disk>", "file=\"/n&amp;w/x\""},
        {"<disk type='file' device='cdrom'><source file='/old/iso'/></disk>", "file=\"/old/iso\""},
        {"<disk type='volume'><source pool='old' volume='v'/></disk>", "pool=\"new\" volume=\"v\""},
        {"<disk type='volume'><source pool='old' volume='iso'/></disk>", "pool=\"old\""},
    };
    const struct xml_map m = {&map, "b,", copied, ARRAY_SIZE(copied), false};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err = {0};
        _cleanup_(freep) char *result = NULL;
        _cleanup_(freep) char *text =
            xasprintf("<domain><devices>%s</devices></domain>", cases[i][0]);
        assert_ok(xml_map_apply(&m, text, "domain", &result, &err), &err);
        assert_non_null(strstr(result, cases[i][1]));
    }
}

static void a_full_copy_names_no_backing_file(void **state _unused_)
{
    static const char text[] =
        "<domain><devices><disk><source file='/old/x'/><backingStore><source file='/merged'/>"
        "</backingStore></disk><disk><source file='/shared/y'/><backingStore>"
        "<source file='/needed'/></backingStore></disk></devices></domain>";
    for (int merges = 0; merges <= 1; merges++) {
        const struct xml_map m = {&map, "", copied, ARRAY_SIZE(copied), merges};
        struct err err = {0};
        _cleanup_(freep) char *result = NULL;
        assert_ok(xml_map_apply(&m, text, "domain", &result, &err), &err);
        assert_int_equal(strstr(result, "/merged") == NULL, merges);
        assert_non_null(strstr(result, "/needed"));
    }
}

static void a_snapshot_gets_the_new_networks(void **state _unused_)
{
    static const char devices[] =
        "<devices><interface type='bridge'><source bridge='nat'/></interface></devices>";
    struct err err = {0};
    _cleanup_(freep) char *result = NULL;
    _cleanup_(freep) char *text = xasprintf(
        "<domainsnapshot><domain>%s</domain><inactiveDomain>%s</inactiveDomain></domainsnapshot>",
        devices, devices);
    assert_ok(xml_map_apply(&(struct xml_map){.map = &map}, text, "domainsnapshot", &result, &err),
              &err);
    assert_null(strstr(result, "nat"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_mapped_networks_and_copied_disks_change),
        cmocka_unit_test(a_full_copy_names_no_backing_file),
        cmocka_unit_test(a_snapshot_gets_the_new_networks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
