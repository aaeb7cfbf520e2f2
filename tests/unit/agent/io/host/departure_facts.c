/* What only a host itself knows before it goes away: its storage services and the operator's veto.
 */
#include <fcntl.h>
#include <unistd.h>

#include "agent/io/base/command_run.h"
#include "agent/io/host/departure_hook.h"
#include "agent/io/host/lasting_mounts.h"
#include "agent/io/host/other_guests.h"
#include "agent/io/host/own_work.h"
#include "agent/io/host/storage/served_health.h"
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

static void a_disk_counts_if_other_machines_can_reach_it(void **state _unused_)
{
    run_in_root(
        "rm -rf proc sys; mkdir -p proc/7/fd proc/7/net sys/kernel/config/nvmet/ports/1/subsystems;"
        "echo qemu-nbd >proc/7/comm; ln -s 'socket:[42]' proc/7/fd/5;"
        "echo '0: 0100007F:2A39 00000000:0000 0A 0:0 00:0 0 0 0 42 1' >proc/7/net/tcp;"
        "echo '1: 00000000:0016 00000000:0000 0A 0:0 00:0 0 0 0 43 1' >>proc/7/net/tcp");
    assert_served("");
    run_in_root("sed -i s/0100007F/00000000/ proc/7/net/tcp;"
                "touch sys/kernel/config/nvmet/ports/1/subsystems/vms");
    assert_served("NBD NVMe-oF ");
    run_in_root("rm -r proc sys");
}

static void only_guests_of_other_programs_count(void **state _unused_)
{
    struct err err = {0};
    run_in_root("mkdir -p proc/10 proc/11 proc/12 run/libvirt/qemu;"
                "printf '%s\\0' /usr/bin/qemu-system-x86_64 -name guest=web,debug-threads=on "
                ">proc/10/cmdline;"
                "printf '%s\\0' qemu-system-x86_64 -S -machine none,accel=kvm >proc/11/cmdline;"
                "printf '%s\\0' man qemu-system-x86_64 >proc/12/cmdline");
    assert_err(other_guests_check(root, &err), &err, ERR_CONFLICT,
               "web (qemu-system-x86_64, process 10)");
    run_in_root("printf 10 >run/libvirt/qemu/web.pid");
    assert_ok(other_guests_check(root, &err), &err);
    run_in_root("printf '%s\\0' '[lxc monitor] /var/lib/incus/containers dns' >proc/12/cmdline");
    assert_err(other_guests_check(root, &err), &err, ERR_CONFLICT, "dns (LXC, process 12)");
    run_in_root("rm -r proc/10 proc/11 proc/12");
}

static void only_lasting_mounts_are_compared(void **state _unused_)
{
    char **points;
    size_t n = lasting_mounts_list("/dev/sdb1 /srv/data xfs rw 0 0\n"
                                   "/dev/sdc1 /media/stick vfat rw 0 0\n"
                                   "tmpfs /scratch tmpfs rw 0 0\n"
                                   "systemd-1 /mnt/iso autofs rw 0 0\n"
                                   "filer:/iso /mnt/iso nfs4 rw 0 0\n"
                                   "/etc/auto.net /net autofs rw 0 0\n"
                                   "filer:/home /net/filer nfs4 rw 0 0\n",
                                   &points);
    assert_int_equal(n, 3);
    assert_string_equal(points[0], "/mnt/iso");
    assert_string_equal(points[1], "/net");
    assert_string_equal(points[2], "/srv/data");
    texts_free(points, n);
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

static void a_package_manager_counts_while_it_holds_its_lock(void **state _unused_)
{
    _cleanup_(freep) char *path = xasprintf("%s/var/lib/dpkg/lock-frontend", root);
    struct err err = {0};
    run_in_root("mkdir -p var/lib/dpkg");
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    /* Unlike dpkg's kind of lock, this one also conflicts within a process. */
    assert_int_equal(fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_WRLCK}), 0);
    assert_err(own_work_check(root, &err), &err, ERR_CONFLICT, "package manager");
    close(fd);
    assert_ok(own_work_check(root, &err), &err);
}

/* Installs a program that prints the text, with ` in place of ". */
static void install_printer(const char *path, const char *text)
{
    _cleanup_(freep) char *script = xasprintf("mkdir -p usr/bin usr/sbin; echo '#!/bin/sh\ncat "
                                              "<<END\n%s\nEND' | tr '`' '\"' >%s; chmod 755 %s",
                                              text, path, path);
    run_in_root(script);
}

static void only_blocking_locks_on_power_count(void **state _unused_)
{
    struct err err = {0};
    run_in_root("mkdir -p run/systemd/inhibit; touch run/systemd/inhibit/1");
    assert_err(own_work_check(root, &err), &err, ERR_CONFLICT, "unknown");
    install_printer("usr/bin/busctl", "{`data`:[[[`shutdown`,`Libvirt`,`VMs`,`delay`,0,7],[`idle`,`"
                                      "player`,`film`,`block`,0,8]]]}");
    assert_ok(own_work_check(root, &err), &err);
    install_printer("usr/bin/busctl",
                    "{`data`:[[[`shutdown:sleep`,`borg`,`backup`,`block`,0,9]]]}");
    assert_err(own_work_check(root, &err), &err, ERR_CONFLICT, "\"borg\" holds");
    run_in_root("rm -r run");
}

static void ceph_must_have_all_replicas(void **state _unused_)
{
    struct err err = {0};
    run_in_root("mkdir -p proc/3; echo ceph-osd >proc/3/comm");
    assert_int_equal(served_health_check(root, "Ceph", &err), -ERR_UNKNOWN);
    install_printer("usr/bin/ceph", "{`checks`:{`OSDMAP_FLAGS`:{},`PG_DEGRADED`:{`muted`:false}}}");
    assert_err(served_health_check(root, "Ceph", &err), &err, ERR_UNAVAILABLE, "PG_DEGRADED");
    install_printer("usr/bin/ceph", "{`checks`:{`OSDMAP_FLAGS`:{}}}");
    assert_ok(served_health_check(root, "Ceph", &err), &err);
}

/* The output of both "volume info" and "volume heal vms info". */
#define GLUSTER_VOLUME                                                                             \
    "Volume Name: vms\nType: Replicate\nStatus: Started\nBrick hv1:/b\nNumber of entries: "

static void gluster_bricks_must_be_online_and_healed(void **state _unused_)
{
    struct err err = {0};
    assert_err(served_health_check(root, "Gluster", &err), &err, ERR_UNAVAILABLE, "not running");
    run_in_root("mkdir -p proc/4; echo glusterfsd >proc/4/comm");
    install_printer("usr/sbin/gluster", GLUSTER_VOLUME "-");
    assert_err(served_health_check(root, "Gluster", &err), &err, ERR_UNAVAILABLE,
               "hv1:/b is offline");
    install_printer("usr/sbin/gluster", GLUSTER_VOLUME "10");
    assert_err(served_health_check(root, "Gluster", &err), &err, ERR_UNAVAILABLE, "healing");
    install_printer("usr/sbin/gluster", GLUSTER_VOLUME "0");
    assert_ok(served_health_check(root, "Gluster", &err), &err);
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
        cmocka_unit_test(a_disk_counts_if_other_machines_can_reach_it),
        cmocka_unit_test(only_guests_of_other_programs_count),
        cmocka_unit_test(only_lasting_mounts_are_compared),
        cmocka_unit_test(the_script_can_keep_the_host_up),
        cmocka_unit_test(a_package_manager_counts_while_it_holds_its_lock),
        cmocka_unit_test(only_blocking_locks_on_power_count),
        cmocka_unit_test(ceph_must_have_all_replicas),
        cmocka_unit_test(gluster_bricks_must_be_online_and_healed),
    };
    return cmocka_run_group_tests(tests, create_root, remove_root);
}
