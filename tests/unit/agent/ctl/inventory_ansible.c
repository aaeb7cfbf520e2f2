/* Skein's inventory reader selects the same hosts, with the same SSH settings, as real Ansible. */
#include <stdio.h>
#include <unistd.h>

#include "agent/ctl/common/run.h"
#include "agent/setup/inventory.h"
#include "proto/base/util.h"
#include "tests/lib/test.h"

/* Ansible evaluates this for each host, with the precedence of its ssh connection plugin. */
#define SETTING(name, fallback)                                                                    \
    "{{ ansible_ssh_" name " | default(ansible_" name ") | default(" fallback ") }}"
#define TEMPLATE                                                                                   \
    "msg=<" SETTING("user", "'-'") "@{{ inventory_hostname }}/" SETTING(                           \
        "host", "inventory_hostname") ":" SETTING("port", "22") ">"

static const char ini[] = "bastion ansible_host=192.0.2.9\n"
                          "[hv]\n"
                          "hv1:2222 dns=192.0.2.53,192.0.2.54 ansible_host=192.0.2.1\n"
                          "hv[2:8:3] ansible_ssh_user=root # a stride\n"
                          "hv9 ansible_user='first' ansible_port=9\n"
                          "[hv:vars]\nansible_port=2200\nansible_user=deploy\n"
                          "[db]\nhv1\nhv9 ansible_user=second\ndb[a:b]\n"
                          "[db:vars]\nansible_user=dba\nansible_group_priority=5\n"
                          "[empty]\n"
                          "[dc:children]\nhv\ndb\n"
                          "[dc:vars]\nansible_port=1\n"
                          "[all:vars]\nansible_user=nobody\n";

static const char yaml[] = "all:\n"
                           "  vars: {ansible_user: nobody}\n"
                           "  children:\n"
                           "    hv:\n"
                           "      vars: &usual {ansible_port: 2200}\n"
                           "      hosts:\n"
                           "        hv1:2222:\n"
                           "        hv[08:10]: {<<: *usual, ansible_ssh_host: 192.0.2.8}\n"
                           "db:\n"
                           "  vars: {ansible_port: 5, ansible_user: dba}\n"
                           "  hosts: {hv09: , db1: }\n";

static void agrees(const char *text, const char *suffix, const char *limit)
{
    _cleanup_(freep) char *path = xasprintf("/tmp/skein-inventory-XXXXXX%s", suffix), *out = NULL;
    _cleanup_(inventory_done) struct inventory ours = {0};
    struct err err = {0};
    int fd = mkstemps(path, (int)strlen(suffix));
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    close(fd);
    const char *const template = TEMPLATE;
    const char *const argv[] = {"env", "LC_ALL=C.UTF-8", "ansible", "all", "-i",
                                path,  "--limit",        limit,     "-m",  "debug",
                                "-a",  template,         NULL};
    int rc = run_program(argv, NULL, &out, &err);
    unlink(path);
    assert_ok(rc, &err);
    assert_ok(inventory_read(text, "hosts", limit, &ours, &err), &err);

    size_t theirs = 0;
    for (const char *p = out; (p = strchr(p, '<')) != NULL; p++)
        theirs++;
    assert_int_equal(ours.n, theirs);
    for (size_t i = 0; i < ours.n; i++) {
        const struct inventory_host *h = &ours.hosts[i];
        _cleanup_(freep) char *line =
            xasprintf("<%s@%s/%s:%s>", h->user != NULL ? h->user : "-", h->name,
                      h->address != NULL ? h->address : h->name, h->port != NULL ? h->port : "22");
        if (strstr(out, line) == NULL)
            fail_msg("--limit %s: Skein has %s, but Ansible has:\n%s", limit, line, out);
    }
}

static void ini_inventories_agree(void **state _unused_)
{
    static const char *const limits[] = {"all", "dc:!db:!empty", "&db,hv", "hv,!~hv[89]",
                                         "db*,bastion"};
    for (size_t i = 0; i < ARRAY_SIZE(limits); i++)
        agrees(ini, ".ini", limits[i]);
}

static void yaml_inventories_agree(void **state _unused_)
{
    agrees(yaml, ".yml", "all");
    agrees(yaml, ".yml", "!db");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ini_inventories_agree),
        cmocka_unit_test(yaml_inventories_agree),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
