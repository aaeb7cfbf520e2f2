/* The settings for sites, and what the order of a site drain approves. */
#include "tests/lib/test.h"

#include "agent/core/orders/site_drain.h"
#include "agent/core/sites/sites.h"
#include "proto/canon.h"

static void the_most_specific_site_wins(void **state _unused_)
{
    _cleanup_json_ json_t *sites =
        json_pack("{s:{s:s}, s:{s:s}, s:{s:s}, s:{s:s}}", "rack", "domains", "dc1/r7/", "dc",
                  "domains", "dc1, dc3", "pattern", "hosts", "hv*", "named", "hosts", "x ,hv2");
    assert_string_equal(sites_find(sites, "hv2", "dc1/r7"), "named");
    assert_string_equal(sites_find(sites, "hv20", "dc1/r7"), "pattern");
    assert_string_equal(sites_find(sites, "kvm", "dc1/r7"), "rack");
    assert_string_equal(sites_find(sites, "kvm", "dc1/r70"), "dc");
    assert_null(sites_find(sites, "kvm", "dc10"));
    assert_null(sites_find(sites, "kvm", NULL));
}

static void settings_are_checked(void **state _unused_)
{
    static const char *const cases[][3] = {
        {"sites.ams.hosts", "hv1, hv2", ""},
        {"links.ams.fra.mbps", "1 Gbit/s", ""},
        {"links.ams.fra.windows", "Mon-Fri 22:00 - 06:00; sat,sun 00:00-00:00;", ""},
        {"sites.ams.host", "hv1", "sites.NAME.hosts"},
        {"sites..hosts", "hv1", "sites.NAME.hosts"},
        {"links.ams.ams.mbps", "100", "links.NAME.OTHER.mbps"},
        {"links.ams.fra.mbps", "100 MB/s", "not a speed"},
        {"links.ams.fra.windows",
         "mon 1:00-2:00 +01:00, sat,sun 1:00-2:00 CET (CET-1CEST,M3.5.0,M10.5.0/3)", ""},
        {"links.ams.fra.mbps", "9", "Mbit/s from 10"},
        {"links.ams.fra.windows", "nights", "links.ams.fra.windows"},
        {"links.ams.fra.networks", " a = b , b=a,", ""},
        {"links.ams.fra.networks", "a b", "such as a=b"},
        {"links.ams.fra.networks", "a=b c=d", "such as a=b"},
        {"links.ams.fra.networks", "a=", "such as a=b"},
        {"links.ams.fra.networks", "a=c,b=c", "one-to-one"},
        {"links.ams.fra.pools", "/srv/my images/=fast", ""},
        {"links.ams.fra.pools", "/dev/vg0=/dev/vg1", "absolute path"},
        {"links.ams.fra.pools", "srv/images=fast", "absolute path"},
        {"links.ams.fra.replicated", "vms, /srv/iso", ""},
        {"links.ams.fra.replicated", "a=b", "same paths"},
        {"links.ams.fra.policies", "balance thermal_relief", "separated by commas"},
        {"sites.ams.failover", "ams", "one other site"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err = {0};
        int rc = sites_check_setting(cases[i][0], cases[i][1], &err);
        assert_int_equal(rc == 0, cases[i][2][0] == '\0');
        assert_non_null(strstr(err.msg, cases[i][2]));
    }
}

static void the_order_approves_only_its_waves(void **state _unused_)
{
    struct err err = {0};
    struct order order;
    _cleanup_json_ json_t *command =
        json_pack("{s:s, s:s, s:s, s:[s], s:[s]}", "type", "site-drain", "site", "ams", "to_site",
                  "fra", "hosts", "a1", "to_hosts", "b1");
    assert_ok(order_read(command, &order, &err), &err);
    const struct plan_move good = {
        .type = PLAN_MIGRATE, .id = "s1", .from = "a1", .to = "b1", .how.between_sites = true};
    struct plan_move moves[] = {good, good, good, good, good, good, good};
    moves[1].to = "b2";
    moves[2].from = "b1";
    moves[3].type = PLAN_SHUTDOWN;
    moves[4].how.between_sites = false;
    moves[5].how.mode = MIGRATE_POSTCOPY;
    moves[6].how.accepted = inventory_bit(ITEM_SNAPSHOTS);
    struct plan_body body = {.class = "drain", .policy = "", .n_moves = 1};
    for (size_t i = 0; i < ARRAY_SIZE(moves); i++) {
        body.moves = &moves[i];
        assert_int_equal(order_covers(&order, &body, 0, &err), i == 0 ? 0 : -ERR_DENIED);
    }
    body.moves = moves;
    body.policy = "maintenance_drain";
    assert_int_equal(order_covers(&order, &body, 0, &err), -ERR_DENIED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_most_specific_site_wins),
        cmocka_unit_test(settings_are_checked),
        cmocka_unit_test(the_order_approves_only_its_waves),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
