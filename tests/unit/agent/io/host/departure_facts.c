/* What only a host itself knows before it goes away: its storage services and the operator's veto.
 */
#include "agent/io/base/command_run.h"
#include "agent/io/host/departure_hook.h"
#include "agent/io/host/storage/served_storage.h"
#include "proto/base/texts.h"
#include "tests/lib/test.h"

static char root[] = "/tmp/skein-departure.XXXXXX";

static void run_in_root(const char *script)
{
    const char *const argv[] = {"sh", "-ec", "cd \"$0\"; eval \"$1\"", root, script, NULL};
    struct err err = {0};
    int status = 0;
    assert_ok(command_run(argv, NULL, 60000, NULL, 0, &status, &err), &err);
    assert_int_equal(status, 0);
}

static void assert_served(const char *expected)
{
    _cleanup_(buf_done) struct buf text = {0};
    char **services;
    size_t n = served_storage_list(root, &services);
    for (size_t i = 0; i < n; i++)
        buf_addf(&text, "%s ", services[i]);
    texts_free(services, n);
    assert_string_equal(or_empty(text.data), expected);
}

static void servers_count_but_clients_and_idle_services_do_not(void **state _unused_)
{
    run_in_root("mkdir -p proc/1 proc/2 var/lib/nfs sys/kernel/config/target/iscsi/discovery_auth;"
                "echo nfsd >proc/1/comm; echo glusterfs >proc/2/comm; : >var/lib/nfs/etab");
    assert_served("");
    run_in_root("echo /srv >var/lib/nfs/etab; echo ceph-osd >proc/2/comm;"
                "mkdir sys/kernel/config/target/iscsi/iqn.2026-01.com.example:vms");
    assert_served("Ceph NFS iSCSI ");
}

static void the_script_can_keep_the_host_up(void **state _unused_)
{
    struct err err = {0};
    assert_ok(departure_hook_run(root, "standby", "hv4", &err), &err);
    run_in_root("printf '#!/bin/sh\\necho $2 runs a backup; [ $1 = update ]' >may-leave; chmod 755 "
                "may-leave");
    assert_ok(departure_hook_run(root, "update", "hv4", &err), &err);
    assert_int_equal(departure_hook_run(root, "standby", "hv4", &err), -ERR_CONFLICT);
    assert_non_null(strstr(err.msg, "status 1: hv4 runs a backup"));
    run_in_root("chmod 644 may-leave");
    assert_int_equal(departure_hook_run(root, "update", "hv4", &err), -ERR_CONFLICT);
}

static int create_root(void **state _unused_)
{
    return mkdtemp(root) != NULL ? 0 : -1;
}

static int remove_root(void **state _unused_)
{
    run_in_root("rm -r \"$0\"");
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(servers_count_but_clients_and_idle_services_do_not),
        cmocka_unit_test(the_script_can_keep_the_host_up),
    };
    return cmocka_run_group_tests(tests, create_root, remove_root);
}
