/* firewalld's zones and ports, from replies in the format of busctl; and SELinux labels. */
#include "agent/io/config/host_security.h"

#include <sys/xattr.h>

#include "agent/io/host/storage/sanlock.h"
#include "proto/base/util.h"
#include "proto/canon.h"
#include "tests/lib/test.h"
#include "tls/pki/file.h"

/* The method, its argument, and the result with ' for " and ` for \". */
static const char *const replies[][3] = {
    {"getDefaultZone", "", "'public'"},
    {"getActiveZones", "",
     "{'work':{'sources':['192.0.2.0/29','2001:db8::/64']},'dmz':{'sources':['ipset:lab']},"
     "'internal':{'interfaces':['br0']},'libvirt':{'interfaces':['virbr0']}}"},
    {"getEntries", "lab", "['198.51.100.7']"},
    {"getServiceSettings2", "libvirt-tls", "{'ports':{'data':[['16514','tcp']]}}"},
    {"getZoneSettings2", "libvirt", "{'target':{'data':'ACCEPT'}}"},
    {"getZoneSettings2", "public", "{'target':{'data':'default'}}"},
    {"getZoneSettings2", "internal", "{}"},
    {"getZoneSettings2", "dmz",
     "{'rules_str':{'data':['rule family=`ipv4` source address=`198.51.100.0/24` port port=`7440` "
     "protocol=`tcp` accept','rule service name=`libvirt-tls` reject']}}"},
    {"getZoneSettings2", "work",
     "{'services':{'data':['unknown','libvirt-tls']},"
     "'ports':{'data':[['49160-49170','tcp'],['7440','udp']]}}"},
};

static int fake_busctl(const char *const argv[], char **ret, struct err *err)
{
    const char *method = argv[7], *argument = argv[8] != NULL ? argv[9] : "";
    for (size_t i = 0; i < ARRAY_SIZE(replies); i++) {
        struct buf out = {0};
        if (strcmp(replies[i][0], method) != 0 || strcmp(replies[i][1], argument) != 0)
            continue;
        buf_adds(&out, "{\"data\":[");
        for (const char *c = replies[i][2]; *c != '\0'; c++)
            if (*c == '`')
                buf_adds(&out, "\\\"");
            else
                buf_add(&out, *c == '\'' ? "\"" : c, 1);
        buf_adds(&out, "]}");
        *ret = buf_take(&out);
        return 0;
    }
    return err_set(err, ERR_IO, "no reply");
}

static void assert_zone(const char *interface, const char *peer, const char *expected)
{
    _cleanup_json_ json_t *peers = json_pack("[s]", peer), *zones = json_object();
    struct err err = {0};
    assert_ok(firewalld_zones_for(fake_busctl, interface, peers, zones, &err), &err);
    assert_int_equal(json_object_size(zones), 1);
    assert_non_null(json_object_get(zones, expected));
}

static void a_source_zone_takes_precedence(void **state _unused_)
{
    assert_zone("br0", "192.0.2.7", "work");
    assert_zone("br0", "2001:db8::5", "work");
    assert_zone("br0", "198.51.100.7", "dmz");
    assert_zone("br0", "192.0.2.8", "internal");
    assert_zone("eth0", "192.0.2.8", "public");
}

static void assert_closed(const char *zone, const char *peer, const char *expected)
{
    _cleanup_json_ json_t *wanted = json_pack("[s, s, s]", "7440", "16514", "49152-49215");
    _cleanup_json_ json_t *peers = json_pack("[s]", peer), *closed = NULL;
    struct err err = {0};
    assert_ok(firewalld_closed(fake_busctl, zone, false, peers, wanted, &closed, &err), &err);
    _cleanup_(freep) char *text = json_dumps(closed, JSON_COMPACT);
    assert_string_equal(text, expected);
}

static void only_missing_ports_are_listed(void **state _unused_)
{
    assert_closed("libvirt", "192.0.2.2", "[]");
    assert_closed("work", "192.0.2.2", "[\"7440\",\"49152-49159\",\"49171-49215\"]");
    assert_closed("dmz", "198.51.100.7", "[\"16514\",\"49152-49215\"]");
    assert_closed("dmz", "192.0.2.2", "[\"7440\",\"16514\",\"49152-49215\"]");
}

static void the_doctor_reports_ports_that_no_zone_opens(void **state _unused_)
{
    struct hv_findings f = {0};
    host_security_check_firewalld(fake_busctl, "/nonexistent", &f);
    assert_int_equal(f.n, 1);
    assert_string_equal(f.items[0].code, "FIREWALL_CLOSED");
    assert_non_null(strstr(f.items[0].evidence, "port 49152-49159, 49171-49215,"));
}

static void write_text(const char *path, const char *text)
{
    struct err err = {0};
    assert_ok(file_write(path, text, strlen(text), 0600, FILE_ANY_GROUP, &err), &err);
}

static size_t label_findings(const char *root)
{
    struct hv_findings f = {0};
    host_security_check_labels(root, root, &f);
    return f.n;
}

static void a_label_survives_a_rewrite_and_is_checked(void **state _unused_)
{
    static const char moved[] = "unconfined_u:object_r:admin_home_t:s0";
    static const char right[] = "system_u:object_r:cert_t:s0";
    char root[] = "/tmp/skein-labels-XXXXXX";
    struct err err = {0};
    assert_non_null(mkdtemp(root));
    _cleanup_(freep) char *key = xasprintf("%s/server-key.pem", root);
    _cleanup_(freep) char *selinux = xasprintf("%s/sys/fs/selinux", root);
    _cleanup_(freep) char *mode = xasprintf("%s/enforce", selinux);
    assert_ok(file_make_directory(selinux, 0700, &err), &err);
    write_text(key, "old");
    if (setxattr(key, FILE_SELINUX_LABEL, moved, sizeof moved, 0) == 0) {
        write_text(key, "new");
        write_text(mode, "0");
        assert_int_equal(label_findings(root), 0);
        write_text(mode, "1");
        assert_int_equal(label_findings(root), 1);
        assert_int_equal(setxattr(key, FILE_SELINUX_LABEL, right, sizeof right, 0), 0);
        assert_int_equal(label_findings(root), 0);
    } else {
        print_message("not tested: this user or file system cannot set SELinux labels\n");
    }
    remove(mode);
    remove(key);
    for (char *end; remove(selinux) == 0 && strcmp(selinux, root) != 0; *end = '\0')
        end = strrchr(selinux, '/');
}

static void a_hook_needs_its_boolean_if_the_policy_has_one(void **state _unused_)
{
    char root[] = "/tmp/skein-boolean-XXXXXX";
    struct err err = {0};
    assert_non_null(mkdtemp(root));
    _cleanup_(freep) char *mode = xasprintf("%s/sys/fs/selinux/enforce", root);
    _cleanup_(freep) char *booleans = xasprintf("%s/sys/fs/selinux/booleans", root);
    _cleanup_(freep) char *boolean = xasprintf("%s/virt_hooks_unconfined", booleans);
    assert_ok(host_security_check_hooks(root, &err), &err);
    assert_ok(file_make_directory(booleans, 0700, &err), &err);
    write_text(mode, "1");
    assert_ok(host_security_check_hooks(root, &err), &err);

    write_text(boolean, "0 1"); /* set, but not committed */
    assert_err(host_security_check_hooks(root, &err), &err, ERR_INCOMPATIBLE, "setsebool -P");
    write_text(mode, "0");
    assert_ok(host_security_check_hooks(root, &err), &err);
    write_text(mode, "1");
    write_text(boolean, "1 1");
    assert_ok(host_security_check_hooks(root, &err), &err);

    remove(mode);
    remove(boolean);
    for (char *end; remove(booleans) == 0 && strcmp(booleans, root) != 0; *end = '\0')
        end = strrchr(booleans, '/');
}

static void softdog_is_reported_only_beside_sanlock(void **state _unused_)
{
    static const char *const paths[] = {"sys/module/softdog", "run/sanlock/sanlock.sock"};
    char root[] = "/tmp/skein-watchdog-XXXXXX";
    struct hv_findings f = {0};
    struct err err = {0};
    assert_non_null(mkdtemp(root));
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", root, paths[i]);
        assert_ok(file_make_directory(path, 0700, &err), &err);
        host_security_check_watchdog(root, &f);
        assert_int_equal(f.n, i);
    }
    assert_string_equal(f.items[0].code, "SOFTWARE_WATCHDOG");
    assert_true(f.items[0].advice);
    _cleanup_(freep) char *users = xasprintf("%s/sys/module/softdog/refcnt", root);
    write_text(users, "1\n");
    assert_true(sanlock_may_use_softdog(root));
    write_text(users, "0\n"); /* wdmd has opened a hardware watchdog */
    assert_false(sanlock_may_use_softdog(root));
    remove(users);
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        _cleanup_(freep) char *path = xasprintf("%s/%s", root, paths[i]);
        while (remove(path) == 0 && strcmp(path, root) != 0)
            *strrchr(path, '/') = '\0';
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_source_zone_takes_precedence),
        cmocka_unit_test(only_missing_ports_are_listed),
        cmocka_unit_test(the_doctor_reports_ports_that_no_zone_opens),
        cmocka_unit_test(a_label_survives_a_rewrite_and_is_checked),
        cmocka_unit_test(a_hook_needs_its_boolean_if_the_policy_has_one),
        cmocka_unit_test(softdog_is_reported_only_beside_sanlock),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
