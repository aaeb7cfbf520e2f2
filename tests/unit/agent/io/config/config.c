#include "tests/lib/test.h"

#include <stdio.h>
#include <unistd.h>

#include "agent/io/config/config.h"
#include "proto/base/util.h"

static const char good[] =
    "cluster = \"dc1\"; host = \"hv1\";\n"
    "mesh = { listen = \"10.77.0.1:7440\"; seeds = [ \"10.77.0.1:7440\", \"10.77.0.2:7440\" ]; };\n"
    "raft = { voters = [ \"hv1\", \"hv2\", \"hv3\" ]; };\n";

/* Load text with extra appended from a file; the file's path stands as FILE in messages. */
static int load(const char *text, const char *extra, struct config **ret, struct err *err)
{
    char path[] = "/tmp/skein-config-XXXXXX";
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    FILE *f = fdopen(fd, "w");
    fprintf(f, "%s%s", text, extra);
    fclose(f);
    int rc = config_load(path, ret, err);
    unlink(path);
    return rc;
}

static void a_short_file_gets_defaults(void **state)
{
    (void)state;
    struct err err = {0};
    struct config *c = NULL;
    assert_ok(load(good, "tags = { gen = \"milan\"; };", &c, &err), &err);
    assert_string_equal(c->host, "hv1");
    assert_string_equal(c->tls_directory, "/etc/pki/skein");
    assert_int_equal(c->n_mesh_seeds, 1);
    assert_int_equal(c->n_raft_voters, 3);
    assert_int_equal(c->limits_total, 5);
    assert_int_equal(c->limits_moves_per_hour, 0);
    assert_int_equal(c->n_tags, 1);
    assert_string_equal(c->tags[0].value, "milan");
    config_free(c);
}

static void only_holders_read_the_credentials(void **state)
{
    (void)state;
    struct err err = {0};
    struct config *c = NULL;
    struct manager_driver *driver = NULL;
    assert_ok(
        load(good,
             "manager = { kind = \"Nova\"; holders = [ \"hv2\" ]; credentials = \"/none\"; };", &c,
             &err),
        &err);
    assert_ok(config_open_manager(c, &driver, &err), &err);
    assert_null(driver);
    assert_false(config_drives_libvirt(c));
    assert_string_equal(c->power_standby, "allowed");
    config_free(c);
    assert_ok(
        load(good,
             "manager = { kind = \"nova\"; holders = [ \"hv1\" ]; credentials = \"/none\"; };", &c,
             &err),
        &err);
    assert_true(config_open_manager(c, &driver, &err) < 0);
    assert_non_null(strstr(err.msg, "/none"));
    assert_string_equal(c->power_standby, "never");
    config_free(c);
}

static void values_are_read_as_users_type_them(void **state _unused_)
{
    struct config *c;
    struct err err = {0};
    assert_ok(
        load(good,
             "capacity = {\xc2\xa0reserved_mib = 8G; }; plans = { lifetime_s = \"1h 30min\"; };\n"
             "log = { level = \"Debug \"; }; failure_domain = \"it's = 1,5 # no comment\";\n"
             "policies = { active = [ \"balance\", /* it's */ ]; }; # no newline",
             &c, &err),
        &err);
    assert_int_equal(c->capacity_reserved_mib, 8192);
    assert_int_equal(c->plans_lifetime_s, 5400);
    assert_int_equal(config_log_level(c), LOG_LEVEL_DEBUG);
    assert_string_equal(c->failure_domain, "it's = 1,5 # no comment");
    assert_int_equal(c->n_policies_active, 1);
    config_free(c);
    assert_ok(load(good, "failure_domain = \"dc1 / rack1/ \"; migration = { link_mbps = 10G; };",
                   &c, &err),
              &err);
    assert_string_equal(c->failure_domain, "dc1/rack1");
    assert_int_equal(c->migration_mbps, 10000);
    config_free(c);
}

static void mistakes_are_named(void **state)
{
    (void)state;

    static const struct {
        const char *extra, *part;
    } cases[] = {
        {"hypervizor = \"x\";", ":4: hypervizor: unknown key; did you mean \"hypervisor\"?"},
        {"limits = { totl = 3; };", ":4: limits.totl: unknown key; did you mean \"total\"?"},
        {"limit = { total = 3; };", "limit: unknown key; did you mean \"limits\"?"},
        {"limits = { total = \"3\"; };", "total: must be a number"},
        {"limits = { total = 0; };", "0 is not between 1 and"},
        {"limits = { min_gain = 101; };", "101 is not between 0 and 100"},
        {"manager = { kind = \"proxmox\"; };",
         "no driver for manager \"proxmox\"; the available drivers are \"nova\""},
        {"manager = { holders = [ \"hv1\" ]; };", "manager.kind is missing"},
        {"hypervisor = \"kubevirt:/sys/fs/cgroup\";", "manager.kind is missing"},
        {"manager = { kind = \"nova\"; hosts = [ \"hv1\" ]; };", "must have the form"},
        {"manager = { kind = \"nova\"; }; firewall = \"nft\";",
         "block the migrations of OpenStack"},
        {"capacity = { reserved_mib = 8589934592; };", "8.58993e+09 is not between"},
        {"capacity = { reserved_mib = 8GB; };", "write G or GiB"},
        {"capacity = { cpu_overcommit = 1,5; };", ":4: syntax error: write decimals with a point"},
        {"state_dir = \xe2\x80\x9c/x\xe2\x80\x9d;", "straight double quotes"},
        {"x = { voters = [ \"a\" \"b\" ]; };", "a comma is missing"},
        {"log = { level = \"warn\"; };", "did you mean \"warning\"?"},
        {"hypervisor = \"qemu:///system\";", "unknown scheme"},
        {"state_dir = 7;", "state_dir: must be a string"},
        {"log = { level = \"inof\"; };", "did you mean \"info\"?"},
        {"sensors = { source = \"ipmi\"; };", "not a valid value"},
        {"power = { driver = \"comand\"; };", "did you mean \"command\"?"},
        {"power = { driver = \"command\"; command = \"power\"; };", "path of a program"},
        {"power = { driver = \"suspend\"; command = \"sleep\"; };", "path of a program"},
        {"power = { mac = \"52:54\"; };", "power.mac: \"52:54\" is not a MAC address"},
        {"power = { broadcast = \"all\"; };", "not an IPv4 address"},
        {"power = { standby = \"no\"; };", "power.standby: \"no\" is not a valid value"},
        {"migration = { address = ", "syntax error"},
        {"tags = { a = 1; };", "tags.a: must be a string"},
        {"policies = { parms = { }; };", "policies.parms: unknown key; did you mean \"params\"?"},
        {"policies = { params = 3; };", "policies.params: must have one group per policy"},
        {"policies = { params = { balance = 3; }; };", "policies.params.balance: must be a group"},
        {"policies = { active = [ \"balance\" ]; params = { balance = { a = [ 1 ]; }; }; };",
         "policies.params.balance.a: must be a number, a string or a boolean"},
        {"policies = { active = [ \"balance\" ]; params = { balence = { a = 1; }; }; };",
         "policies.params: \"balence\" is not a valid value; did you mean \"balance\"?"},
        {"policies = { agreement = 0; };", "0 is not between 1 and 100"},
        {"failure_domain = \"Z\xfcrich/room1\";", "failure_domain: must be UTF-8"},
        {"tags = { city = \"Z\xfcrich\"; };", "tags.city: must be UTF-8"},
        {"tags = [ \"gen=milan\" ];", "tags: must be a group"},
        {"log = { level = debug; };", ":4: syntax error: a text value needs double quotes"},
        {"capacity.reserved_mib = 4096;", "write GROUP = { NAME = VALUE; };"},
        {"migration = { address = \"192.0.2.1/24\"; };", "migration.address"},
        {"migration = { address = \"tcp://192.0.2.1\"; };", "migration.address"},
        {"migration = { ports = \"49152:49215\"; };", "migration.ports"},
        {"migration = { fixed_defects = [ \"vmx\" ]; };", "did you mean \"vmx-flags\""},
        {"api = { listen = \"7443\"; };", "api.listen"},
        {"api = { listen = \"10.77.0.1:7440\"; };", "different ports"},
        {"issuer = { from = [ \"hv1\" ]; };", "HOST:PORT"},
        {"manager = { kind = \"nova\"; holders = [ \"HV1\" ]; };", "differs in case"},
        {"firewall = \"iptables\";", "not a valid value"},
        {"firewall = \"nft\"; migration = { ports = \"49152:49215\"; };", "migration.ports"},
        {"firewall = \"nft\"; migration = { address = \"hv1-mig\"; };", "must be an IP address"},
        {"firewall = \"nft\"; hypervisor = \"sim:/tmp/x\";", "unless the hypervisor is libvirt"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct err err = {0};
        struct config *c = NULL;
        assert_err(load(good, cases[i].extra, &c, &err), &err, ERR_INVALID, cases[i].part);
        assert_null(c);
    }
    _cleanup_(buf_done) struct buf many = {0};
    struct config *none = NULL;
    struct err err = {0};
    for (int i = 0; i < 10001; i++)
        buf_addf(&many, "t%d = 1;", i);
    assert_err(load(good, many.data, &none, &err), &err, ERR_INVALID, "more than 10000 keys");
}

/* Others could not dial it. */
static void the_mesh_has_an_address(void **state _unused_)
{
    static const char *const any[] = {"0.0.0.0:7440", "[::]:7440"};
    for (size_t i = 0; i < ARRAY_SIZE(any); i++) {
        struct err err = {0};
        struct config *c = NULL;
        _cleanup_(freep) char *text =
            xasprintf("cluster = \"dc1\"; host = \"hv1\"; mesh = { listen = \"%s\"; };\n"
                      "raft = { voters = [ \"hv1\" ]; };\n",
                      any[i]);
        assert_err(load(text, "", &c, &err), &err, ERR_INVALID, "is a wildcard address");
    }
}

static void policies_have_parameters(void **state)
{
    (void)state;
    struct err err = {0};
    struct config *c = NULL;
    assert_ok(load(good,
                   "policies = { active = [ \"balance\" ]; hold_s = 60; params = { balance = { "
                   "threshold = 15; gain = 7.5; hold = \"5m\"; deep = true; }; "
                   "maintenance_drain = { }; }; };",
                   &c, &err),
              &err);
    _cleanup_(freep) char *text = json_dumps(c->policies_params, JSON_COMPACT | JSON_SORT_KEYS);
    assert_string_equal(text, "[{\"name\":\"balance\",\"params\":{\"deep\":true,\"gain\":7.5,"
                              "\"hold\":\"5m\",\"threshold\":15}},"
                              "{\"name\":\"maintenance_drain\",\"params\":{}}]");
    assert_int_equal(c->policies_agreement, 1);
    assert_int_equal(c->policies_hold_s, 60);
    config_free(c);
}

static void whole_files_are_checked(void **state)
{
    (void)state;
    struct err err = {0};
    struct config *c = NULL;
    assert_err(load("", "", &c, &err), &err, ERR_INVALID, "cluster is missing");
    assert_err(load("cluster=\"a\";host=\"b\";mesh={listen=\"nowhere\";};raft={voters=[\"b\"];};",
                    "", &c, &err),
               &err, ERR_INVALID, "\"nowhere\" is not an address");
    assert_err(load("cluster=\"a\";host=\"b\";mesh={listen=\"1.2.3.4:4294974736\";};"
                    "raft={voters=[\"b\"];};",
                    "", &c, &err),
               &err, ERR_INVALID, "is not an address"); /* 2^32 + 7440 */
    assert_err(
        load("cluster=\"a\";host=\"b/c\";mesh={listen=\"1.2.3.4:5\";};raft={voters=[\"b\"];};", "",
             &c, &err),
        &err, ERR_INVALID, "host: \"b/c\"");
    assert_err(load("cluster=\"a\";host=\"b\";mesh={listen=\"1.2.3.4:5\";};"
                    "raft={voters=[\"a\",\"b\"];};",
                    "", &c, &err),
               &err, ERR_INVALID, "1, 3, 5 or 7 hosts, not 2");
    assert_err(load("cluster=\"a\";host=\"b\";mesh={listen=\"1.2.3.4:5\";};"
                    "raft={voters=[\"b\"];wanted=3;replace_after_s=0;};",
                    "", &c, &err),
               &err, ERR_INVALID, "raft.wanted requires raft.replace_after_s");
    assert_err(load("cluster=\"a\";host=\"b\";mesh={listen=\"1.2.3.4:5\";};"
                    "raft={voters=[\"b\"];wanted=4;replace_after_s=600;};",
                    "", &c, &err),
               &err, ERR_INVALID, "raft.wanted: must be 1, 3, 5 or 7");
    assert_err(config_load("/nonexistent/agent.conf", &c, &err), &err, ERR_NOT_FOUND,
               "/nonexistent/agent.conf");
    assert_ok(load("\xEF\xBB\xBF"
                   "cluster=\"a\";\r\nhost=\"b\";mesh={listen=\"1.2.3.4:5\";};\r\n"
                   "raft={voters=[\"b\"];};",
                   "", &c, &err),
              &err);
    config_free(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_short_file_gets_defaults),
        cmocka_unit_test(only_holders_read_the_credentials),
        cmocka_unit_test(values_are_read_as_users_type_them),
        cmocka_unit_test(mistakes_are_named),
        cmocka_unit_test(the_mesh_has_an_address),
        cmocka_unit_test(policies_have_parameters),
        cmocka_unit_test(whole_files_are_checked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
