/* Lists of hosts as people have them. */
#include "agent/setup/inventory.h"

#include "proto/base/util.h"
#include "tests/lib/test.h"

/* "user@name=address:port key options" a host */
static char *read_as_text(const char *text, const char *only)
{
    _cleanup_(inventory_done) struct inventory inv = {0};
    struct err err = {0};
    struct buf out = {0};
    if (inventory_read(text, "hosts", only, &inv, &err) < 0)
        return xasprintf("%s: %s", err_name(err.code), err.msg);
    for (size_t i = 0; i < inv.n; i++) {
        const struct inventory_host *h = &inv.hosts[i];
        buf_addf(&out, "%s%s%s%s", i > 0 ? " " : "", h->user != NULL ? h->user : "",
                 h->user != NULL ? "@" : "", h->name);
        if (h->address != NULL)
            buf_addf(&out, "=%s", h->address);
        if (h->port != NULL)
            buf_addf(&out, ":%s", h->port);
        if (h->key != NULL)
            buf_addf(&out, " -i %s", h->key);
        if (h->options != NULL)
            buf_addf(&out, " (%s)", h->options);
    }
    return buf_take(&out);
}

#define READS(text, only, wanted)                                                                  \
    do {                                                                                           \
        _cleanup_(freep) char *got = read_as_text(text, only);                                     \
        assert_string_equal(got, wanted);                                                          \
    } while (0)

static void plain_lists(void **state _unused_)
{
    READS("hv1\nhv2\nhv3\n", NULL, "hv1 hv2 hv3");
    READS("# mine\r\n\r\n  hv1  \r\nroot@hv2:2222 # spare\r\nhv1\r\n", NULL, "hv1 root@hv2:2222");
    READS("[kvm]\rhv1 ansible_port=2222\rhv2\r", NULL, "hv1:2222 hv2");
    READS("hv1, hv2,hv3", NULL, "hv1 hv2 hv3");
    READS("[2001:db8::7]:2222\n2001:db8::8\n192.0.2.7:22", NULL,
          "2001:db8::7:2222 2001:db8::8 192.0.2.7:22");
    READS("- hv1\n- hv2\n", NULL, "hv1 hv2");
    READS("hv1\nHV1\n", NULL, "hv1");
    READS("hv1\xc2\xa0hv2\xc2\xa0\n", NULL, "hv1 hv2");
    READS("gate:2201\ngate:2202\n", NULL, "gate:2201 gate:2202");
    READS("qemu+ssh://anna@hv1/system\nssh://hv2:2222\nqemu+tls://hv3/system", NULL,
          "anna@hv1 hv2:2222 qemu+tls://hv3/system");
    READS("hv1 # K\xf6ln\n", NULL, "hv1");
    READS("hv1\nk\xf6ln\n", NULL,
          "INVALID: hosts, line 2: the text is not UTF-8; save the file as UTF-8");
    READS("hv1 ansible_user = ops\n", NULL,
          "INVALID: hosts, line 1: expected NAME=VALUE without spaces, or with the value in "
          "quotes, but found \"=\"");
    READS("hv1 ansible_user= ops\n", NULL,
          "INVALID: hosts, line 1: expected NAME=VALUE without spaces, or with the value in "
          "quotes, but found \"ops\"");
    READS("", NULL, "NOT_FOUND: hosts contains no hosts");
    READS("hv1;reboot\n", NULL, "INVALID: hosts: \"hv1;reboot\" is not a valid host");
    READS("-oProxyCommand=reboot\n", NULL,
          "INVALID: hosts: \"-oProxyCommand=reboot\" is not a valid host");
}

static const char ini[] = "bastion ansible_host=192.0.2.1\n"
                          "\n[hypervisors]   ; the fleet\n"
                          "hv[01:03].example.com\n"
                          "hv02.example.com ansible_user=root ansible_port=2222\n"
                          "[web]\nweb1\n"
                          "[dc1:children]\nhypervisors\nweb\n"
                          "[hypervisors:vars]\n"
                          "ansible_user = admin\n"
                          "ansible_ssh_common_args='-o ProxyJump=bastion'\n"
                          "[all:vars]\nansible_user=nobody\n";

static void ansible_ini(void **state _unused_)
{
    READS(ini, "hypervisors",
          "admin@hv01.example.com (-o ProxyJump=bastion ) "
          "root@hv02.example.com:2222 (-o ProxyJump=bastion ) "
          "admin@hv03.example.com (-o ProxyJump=bastion )");
    READS(ini, "bastion,web", "nobody@bastion=192.0.2.1 nobody@web1");
    READS(ini, "hv0[12]*,!",
          "admin@hv01.example.com (-o ProxyJump=bastion ) "
          "root@hv02.example.com:2222 (-o ProxyJump=bastion )");
    READS(ini, "hv",
          "NOT_FOUND: hosts: no host matches \"hv\"; the inventory's groups are: hypervisors, web, "
          "dc1, all");
    READS("[hv:hosts]\nhv[a:c]\n", NULL, "hva hvb hvc");
    READS("[hv:host]\n", NULL,
          "INVALID: hosts, line 1: a group section must be hosts, children or vars, not \"host\"");
    READS("hv1 ansible_host='{{ ip }}'", NULL,
          "UNSUPPORTED: hosts: variable ansible_host of hv1 is a template, which only a playbook "
          "can expand; "
          "use Skein's Ansible role, or replace the template with its value");
}

static void a_long_line_is_read_whole(void **state _unused_)
{
    _cleanup_(buf_done) struct buf line = {0};
    for (int i = 1; i <= 200; i++)
        buf_addf(&line, "hv%d, ", i);
    READS(line.data, "hv200", "hv200");
    READS("hv[00001:10000]\n", "hv10000", "hv10000");
}

static void limits_as_ansible_has_them(void **state _unused_)
{
    static const char text[] = "[hv]\nhv[1:3]\nhv4:2222\n[old]\nhv1\nweb1\n";
    READS(text, "hv,!hv3", "hv1 hv2 hv4:2222");
    READS(text, "hv:!old", "hv2 hv3 hv4:2222");
    READS(text, "&old,hv", "hv1");
    READS(text, "!hv", "web1");
    READS(text, "hv4", "hv4:2222");
    READS(text, "hv,!~hv[23]", "hv1 hv4:2222");
    READS(text, "hv,!HV2",
          "NOT_FOUND: hosts: --limit: \"HV2\" matches no host or group; use the name exactly as "
          "the inventory has it");
    READS(text, "hv:!hv[0:1]",
          "UNSUPPORTED: hosts: --limit: \"hv[0:1]\" selects hosts by position, which is not "
          "supported; name the hosts instead");
    READS("[hv]\nhv1\n[retired]\n", "hv,!retired", "hv1");
}

static void the_nearest_variable_counts(void **state _unused_)
{
    READS("[all]\nhv1\n[hv]\nhv1\n[hv:vars]\nansible_user=near\n[all:vars]\nansible_user=far\n",
          NULL, "near@hv1");
    READS("[hv]\nhv[1:2]\n[new]\nhv2\n[new:vars]\nansible_port=2222\n", "hv", "hv1 hv2:2222");
    READS("[a:children]\nb\n[b:children]\na\n[a]\nhv1\n", NULL,
          "INVALID: hosts: the inventory's groups contain each other in a cycle, which includes a");
    READS("h[0:999][0:999][0:999]\n", "none",
          "LIMIT: hosts: the inventory has more than 200000 names");
}

static void ansible_yaml(void **state _unused_)
{
    static const char yaml[] = "# the fleet\n"
                               "all:\n"
                               "  vars: {ansible_user: nobody}\n"
                               "  children:\n"
                               "    hypervisors:\n"
                               "      hosts:\n"
                               "        hv1:\n"
                               "        hv2: {ansible_host: 192.0.2.2, ansible_port: 2222}\n"
                               "        hv[3:4]:\n"
                               "      vars:\n"
                               "        ansible_user: root\n"
                               "    web: {hosts: web1}\n";
    READS(yaml, "hypervisors", "root@hv1 root@hv2=192.0.2.2:2222 root@hv3 root@hv4");
    READS(yaml, "web", "nobody@web1");
    READS("hypervisors:\n  hosts: [hv1, hv2]\n", NULL, "hv1 hv2");
    READS("hv: {hosts: {hv1: &usual {ansible_user: anna}, hv2: {<<: *usual, ansible_port: 2}}}",
          NULL, "anna@hv1 anna@hv2:2");
    READS("hypervisors:\n  host: hv1\n", NULL,
          "INVALID: hosts: group hypervisors has the unknown key \"host\"; expected hosts, "
          "children or vars");
    READS("---\nall:\n  hosts: [hv1\n", NULL,
          "INVALID: hosts, line 4: did not find expected ',' or ']' while parsing a flow sequence "
          "that starts in line 3");
}

/* What ansible-inventory --list prints. */
static void ansible_list(void **state _unused_)
{
    READS("{\"_meta\": {\"hostvars\": {\"hv1\": {\"ansible_host\": \"192.0.2.1\"}, \"hv2\": {}}},\n"
          " \"all\": {\"children\": [\"ungrouped\", \"hypervisors\"]},\n"
          " \"hypervisors\": {\"hosts\": [\"hv1\", \"hv2\"]}}",
          "hypervisors", "hv1=192.0.2.1 hv2");
    READS("{\"_meta\": {\"hostvars\": {\"hv1\": {\"ansible_host\": {\"__ansible_unsafe\": "
          "\"192.0.2.1\"}}}},"
          " \"hv\": {\"hosts\": [\"hv1\", \"hv2\"]}, \"db\": {\"hosts\": [{\"__ansible_unsafe\": "
          "\"hv2\"}]}}",
          "!db", "hv1=192.0.2.1");
}

static void a_group_for_each_of_10000_hosts(void **state _unused_)
{
    _cleanup_(buf_done) struct buf text = {0};
    for (int i = 0; i < 10000; i++)
        buf_addf(&text, "[g%d]\nhv%d\n[rack%d:children]\ng%d\n", i, i, i / 2, i);
    buf_adds(&text, "[rack4999:vars]\nansible_user=anna\n");
    READS(text.data, "rack4999", "anna@hv9998 anna@hv9999");
}

static void oversized_inventories_are_refused(void **state _unused_)
{
    _cleanup_(buf_done) struct buf deep = {0};
    for (int i = 100; i > 0; i--)
        buf_addf(&deep, "[g%d:children]\ng%d\n", i, i + 1);
    READS(deep.data, NULL, "LIMIT: hosts: groups are nested more than 32 levels deep");
    _cleanup_(freep) char *long_name = xasprintf("h%01024d[0:99999]", 0);
    READS(long_name, NULL,
          "LIMIT: hosts: the host name \"h0000000000000000000...\" is longer than 1024 bytes");
    _cleanup_(freep) char *long_value = xasprintf("hv1 ansible_user=%04097d", 0);
    READS(long_value, NULL, "LIMIT: hosts: variable ansible_user of hv1 is longer than 4096 bytes");
    READS("hv[0:20000]", NULL, "LIMIT: hosts: the inventory has more than 20000 hosts");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(plain_lists),
        cmocka_unit_test(ansible_ini),
        cmocka_unit_test(a_long_line_is_read_whole),
        cmocka_unit_test(limits_as_ansible_has_them),
        cmocka_unit_test(the_nearest_variable_counts),
        cmocka_unit_test(ansible_yaml),
        cmocka_unit_test(ansible_list),
        cmocka_unit_test(a_group_for_each_of_10000_hosts),
        cmocka_unit_test(oversized_inventories_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
