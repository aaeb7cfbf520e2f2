/* What a host's files should say, from what they say: others' settings stay, and once is enough. */
#include "agent/setup/settings.h"

#include "proto/base/util.h"
#include "tests/lib/test.h"

static const char ours[] = "O=dc1,OU=libvirt,CN=*";

static void serves(const char *before, bool others, const char *wanted)
{
    static const char *const names[] = {ours};
    const struct settings_members m = {.names = names, .n_names = 1, .others = others};
    struct err err = {0};
    _cleanup_(freep) char *after = NULL, *again = NULL;
    assert_ok(settings_serve(before, &m, &after, &err), &err);
    assert_string_equal(after, wanted);
    assert_ok(settings_serve(after, &m, &again, &err), &err);
    assert_string_equal(again, after);
}

static void the_list_lets_members_in_and_others_stay(void **state _unused_)
{
    serves(NULL, false, "tls_allowed_dn_list = [ \"O=dc1,OU=libvirt,CN=*\" ]\n");
    serves("#tls_allowed_dn_list = [\"DN1\"]\nlisten_tcp = 0", false,
           "#tls_allowed_dn_list = [\"DN1\"]\nlisten_tcp = 0\n"
           "tls_allowed_dn_list = [ \"O=dc1,OU=libvirt,CN=*\" ]\n");
    /* A list that was not there would shut others out. */
    serves("listen_tcp = 0\n", true, "listen_tcp = 0\n");
    serves("tls_allowed_dn_list = [\"CN=backup\",\n  \"CN=desk\",\n] # mine\n", true,
           "tls_allowed_dn_list = [\"CN=backup\",\n  \"CN=desk\", \"O=dc1,OU=libvirt,CN=*\" ] "
           "# mine\n");
    serves("tls_allowed_dn_list = []\n", true,
           "tls_allowed_dn_list = [ \"O=dc1,OU=libvirt,CN=*\" ]\n");
}

static void a_first_setup_needs_the_list_of_other_clients(void **state _unused_)
{
    static const char *const names[] = {ours};
    const struct settings_members m = {
        .names = names, .n_names = 1, .others = true, .is_first_setup = true};
    struct err err = {0};
    _cleanup_(freep) char *after = NULL;
    assert_err(settings_serve("listen_tcp = 0\n", &m, &after, &err), &err, ERR_CONFLICT,
               "and repeat the setup");
    assert_ok(settings_serve("tls_allowed_dn_list = [ \"CN=desk\" ]\n", &m, &after, &err), &err);
    assert_string_equal(after,
                        "tls_allowed_dn_list = [ \"CN=desk\", \"O=dc1,OU=libvirt,CN=*\" ]\n");
}

static void qemu_locks_and_verifies(void **state _unused_)
{
    static const struct {
        const char *before, *after;
    } cases[] = {
        {"", "lock_manager = \"lockd\"\n"},
        {"lock_manager = \"sanlock\"\n", "lock_manager = \"sanlock\"\n"},
        {"lock_manager = \"nop\"\n", "lock_manager = \"lockd\"\n"},
        {"lock_manager = \"lockd\"\ndefault_tls_x509_verify = 0\n",
         "lock_manager = \"lockd\"\ndefault_tls_x509_verify = 0\nmigrate_tls_x509_verify = 1\n"},
        {"migrate_tls_x509_verify = 0\nlock_manager = \"lockd\"\n",
         "migrate_tls_x509_verify = 1\nlock_manager = \"lockd\"\n"},
    };
    struct err err = {0};
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(freep) char *after = NULL, *again = NULL;
        assert_ok(settings_qemu(cases[i].before, &after, &err), &err);
        assert_string_equal(after, cases[i].after);
        assert_ok(settings_qemu(after, &again, &err), &err);
        assert_string_equal(again, after);
    }
    char *none = NULL;
    assert_err(settings_qemu("user = root\n", &none, &err), &err, ERR_INVALID, "line 1");
}

static void an_own_listener_listens(void **state _unused_)
{
    static const struct {
        const char *before, *after;
    } cases[] = {
        {NULL, "LIBVIRTD_ARGS=\"--listen\"\n"},
        {"#LIBVIRTD_ARGS=\"\"\n", "#LIBVIRTD_ARGS=\"\"\nLIBVIRTD_ARGS=\"--listen\"\n"},
        {"LIBVIRTD_ARGS=\"\"\n", "LIBVIRTD_ARGS=\"--listen\"\n"},
        {"LIBVIRTD_ARGS=\"-v\"\nX=1\n", "LIBVIRTD_ARGS=\"--listen -v\"\nX=1\n"},
        {"LIBVIRTD_ARGS=-l", "LIBVIRTD_ARGS=-l"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        _cleanup_(freep) char *after = settings_listen(cases[i].before);
        assert_string_equal(after, cases[i].after);
        _cleanup_(freep) char *again = settings_listen(after);
        assert_string_equal(again, after);
    }
}

static void unknown_names_get_their_line(void **state _unused_)
{
    static const struct settings_name names[] = {{"hv1", "192.0.2.1"}, {"hv2", "192.0.2.2"}};
    _cleanup_(freep) char *after =
        settings_hosts("127.0.0.1 localhost\n192.0.2.9\tbig HV1 # old\n# 192.0.2.2 hv2", names, 2);
    assert_string_equal(after, "127.0.0.1 localhost\n192.0.2.9\tbig HV1 # old\n# 192.0.2.2 hv2\n"
                               "192.0.2.2 hv2\n");
    _cleanup_(freep) char *again = settings_hosts(after, names, 2);
    assert_string_equal(again, after);
}

static void the_agents_file_has_its_addresses(void **state _unused_)
{
    static const char *const seeds[] = {"192.0.2.2:7440"}, *const voters[] = {"hv1", "hv2"};
    const struct settings_agent a = {.cluster = "dc1",
                                     .host = "hv1",
                                     .address = "2001:db8::1",
                                     .seeds = seeds,
                                     .n_seeds = 1,
                                     .voters = voters,
                                     .n_voters = 2,
                                     .issues = true,
                                     .issuer = "[2001:db8::1]:7444",
                                     .qemu = "/etc/pki/libvirt-migrate"};
    _cleanup_(freep) char *text = settings_agent(&a);
    assert_non_null(strstr(text, "listen = \"[2001:db8::1]:7440\";\n"));
    assert_non_null(strstr(text, "seeds = [ \"192.0.2.2:7440\" ];\n"));
    assert_non_null(strstr(text, "voters = [ \"hv1\", \"hv2\" ]; };\n"));
    assert_non_null(strstr(text, "issuer = { listen = \"[2001:db8::1]:7444\"; "
                                 "from = [ \"[2001:db8::1]:7444\" ]; };\n"));
    assert_non_null(strstr(text, "qemu_crl = \"/etc/pki/libvirt-migrate/ca-crl.pem\"; };\n"));
}

static void assert_reverted(const char *edited, const char *original, const char *expected)
{
    _cleanup_(freep) char *text = settings_revert(edited, original);
    assert_string_equal(text, expected);
}

static void an_undo_keeps_later_edits(void **state _unused_)
{
    assert_reverted("lock_manager = \"lockd\"\nvnc_password = \"x\"\n", "",
                    "lock_manager = \"lockd\"\nvnc_password = \"x\"\n");
    assert_reverted("crl_file = \"/skein\"\nmax_clients = 9\n", "crl_file = '/own'\n",
                    "crl_file = '/own'\nmax_clients = 9\n");
    assert_reverted("max_clients = 9\n", "crl_file = '/own'\n", "max_clients = 9\n");
    assert_reverted("LIBVIRTD_ARGS=\"--listen -v\"\nA=1\n", NULL, "LIBVIRTD_ARGS=\"-v\"\nA=1\n");
    assert_reverted("LIBVIRTD_ARGS=--listen\nA=1\n", "LIBVIRTD_ARGS=-l\n",
                    "LIBVIRTD_ARGS=--listen\nA=1\n");
    assert_reverted("192.0.2.2 hv2\n192.0.2.9 nas\n", "", "192.0.2.2 hv2\n192.0.2.9 nas\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_list_lets_members_in_and_others_stay),
        cmocka_unit_test(a_first_setup_needs_the_list_of_other_clients),
        cmocka_unit_test(qemu_locks_and_verifies),
        cmocka_unit_test(an_own_listener_listens),
        cmocka_unit_test(unknown_names_get_their_line),
        cmocka_unit_test(the_agents_file_has_its_addresses),
        cmocka_unit_test(an_undo_keeps_later_edits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
