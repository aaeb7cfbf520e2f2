/* Hosts of an inventory become addresses of their libvirt, under the names that people gave them.
 */
#include "agent/ctl/survey/survey_hosts.h"
#include "proto/base/util.h"
#include "tests/lib/test.h"

static void hosts_of_an_inventory_are_reached(void **state)
{
    (void)state;
    static const char text[] = "[hv]\n"
                               "hv1\n"
                               "hv2 ansible_host=2001:db8::7 ansible_user=anna ansible_port=2222\n"
                               "hv3 ansible_ssh_private_key_file='/home/a b/id&key'\n";
    static const char *const words[] = {"qemu+ssh://hv1/system",
                                        "qemu+ssh://anna@[2001:db8::7]:2222/system",
                                        "qemu+ssh://hv3/system?keyfile=/home/a%20b/id%26key"};
    static const char *const names[] = {"hv1", "hv2", "hv3"};
    struct inventory from = {0};
    struct survey_hosts hosts = {0};
    struct err err;
    assert_ok(inventory_read(text, "hosts", NULL, &from, &err), &err);
    assert_ok(survey_hosts_add_all(&hosts, &from, &err), &err);
    assert_int_equal(hosts.n, 3);
    for (size_t i = 0; i < hosts.n; i++) {
        assert_string_equal(hosts.words[i], words[i]);
        assert_string_equal(hosts.names[i], names[i]);
    }
    survey_hosts_done(&hosts);
    inventory_done(&from);
}

/* libvirt could not follow them, and would time out. */
static void options_for_ssh_are_refused(void **state)
{
    (void)state;
    struct inventory from = {0};
    struct survey_hosts hosts = {0};
    struct err err;
    assert_ok(inventory_read("[hv]\nhv1 ansible_ssh_common_args='-J bastion'\n", "hosts", NULL,
                             &from, &err),
              &err);
    assert_int_equal(survey_hosts_add_all(&hosts, &from, &err), -(int)ERR_INVALID);
    assert_non_null(strstr(err.msg, "~/.ssh/config"));
    survey_hosts_done(&hosts);
    inventory_done(&from);
}

static void the_local_host_needs_no_ssh(void **state _unused_)
{
    struct inventory from = {0};
    struct survey_hosts hosts = {0};
    struct err err;
    assert_ok(inventory_read("[own]\nhv1 ansible_host=192.0.2.1\n[own:vars]\n"
                             "ansible_connection=local\n[other]\nhv2 ansible_connection=ssh\n",
                             "hosts", NULL, &from, &err),
              &err);
    assert_ok(survey_hosts_add_all(&hosts, &from, &err), &err);
    assert_string_equal(hosts.words[0], "qemu:///system");
    assert_string_equal(hosts.names[0], "hv1");
    assert_string_equal(hosts.words[1], "qemu+ssh://hv2/system");
    from.hosts[1].is_local = true;
    assert_int_equal(survey_hosts_add_all(&hosts, &from, &err), -(int)ERR_INVALID);
    survey_hosts_done(&hosts);
    inventory_done(&from);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hosts_of_an_inventory_are_reached),
        cmocka_unit_test(options_for_ssh_are_refused),
        cmocka_unit_test(the_local_host_needs_no_ssh),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
