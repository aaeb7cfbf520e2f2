/* examine.c - what a host's libvirt has and VMs may want, and does not work: for
 * people, before a VM is refused for it. */
#include <stdio.h>

#include "agent/io/config/host_security.h"
#include "agent/io/config/libvirt_conf.h"
#include "agent/io/host/probe.h"
#include "agent/io/libvirt/host/host.h"
#include "agent/io/libvirt/host/pool_list.h"
#include "agent/io/libvirt/libvirt.h"
#include "agent/io/libvirt/storage/rbd.h"
#include "planner/core/model/blocker.h"
#include "planner/core/model/pool_fault.h"
#include "proto/base/fd.h"
#include "proto/base/texts.h"
#include "tls/pki/file.h"

static void add_pool_faults(const Skein__HostCapability *cap, struct hv_findings *f)
{
    for (size_t i = 0; i < cap->n_offers; i++) {
        struct pool_fault fault;
        struct blocker b;
        if (!pool_fault_parse(cap->offers[i], &fault))
            continue;
        bool is_active =
            FIND_POINTER_BY_TEXT(cap->storage, cap->n_storage, name, fault.pool) != NULL;
        _cleanup_(freep) char *text =
            xasprintf("%s: storage pool %s takes no disks: %s",
                      is_active ? "STORAGE" : "POOL_INACTIVE", fault.pool, fault.text);
        blocker_read(text, "", &b);
        finding_add(f, b.code, b.remedy, "%s", b.said);
    }
}

static void examine_pools(virConnectPtr conn, struct hv_findings *f)
{
    _cleanup_(pool_list_done) struct pool_list active = {0};
    struct err ignored;
    if (pool_list_get(conn, &active, &ignored) < 0 || active.is_stale) {
        size_t n;
        char **hung = pool_list_find_hung(conn, &n);
        for (size_t i = 0; i < n; i++)
            finding_advise(f, "STORAGE_HUNG", "check the server or the device behind the pool",
                           "storage pool %s does not respond", hung[i]);
        texts_free(hung, n);
        return; /* the list of inactive pools would hang too */
    }
    _cleanup_(host_pools_done) struct host_pools pools = {0};
    _cleanup_(host_capability_drop) Skein__HostCapability *cap =
        codec_new_message(&skein__host_capability__descriptor);
    host_storage(conn, NULL, cap, &pools, &ignored);
    add_pool_faults(cap, f);
    LIBVIRT_EACH (virStoragePool, pool, virConnectListAllStoragePools, conn,
                  VIR_CONNECT_LIST_STORAGE_POOLS_INACTIVE) {
        int wanted = 0;
        const char *name = virStoragePoolGetName(pool);
        if (pool_fault_find(cap->offers, cap->n_offers, name) != NULL)
            continue;
        if (virStoragePoolGetAutostart(pool, &wanted) == 0 && wanted)
            finding_add(f, "POOL_INACTIVE", NULL,
                        "storage pool %s has autostart enabled but is not active, so VMs with a "
                        "disk in it cannot migrate to this host",
                        name);
    }
}

/* This is only advice, because a share of installation media is often read-only on purpose. */
static void examine_mounts(struct hv_findings *f)
{
    _cleanup_(freep) char *mounts = probe_mounts();
    _cleanup_(freep) char *mountinfo = probe_host_mountinfo();
    if (mounts == NULL || mountinfo == NULL)
        return;
    const char *rest = mounts;
    for (struct probe_mount m, later; probe_mount_next(&rest, &m);) {
        bool is_covered =
            probe_mount_of(rest, m.target, &later) && strcmp(later.target, m.target) == 0;
        if (m.shared && !is_covered && probe_is_read_only(mountinfo, m.target))
            finding_advise(f, "STORAGE", "if it holds VM disks, mount it read-write",
                           "shared mount %s is read-only, so VMs that write to a disk on it cannot "
                           "migrate to this host",
                           m.target);
    }
}

static void examine_networks(virConnectPtr conn, struct hv_findings *f)
{
    LIBVIRT_EACH (virNetwork, network, virConnectListAllNetworks, conn,
                  VIR_CONNECT_LIST_NETWORKS_INACTIVE) {
        int wanted = 0;
        if (virNetworkGetAutostart(network, &wanted) == 0 && wanted)
            finding_add(f, "NETWORK_INACTIVE", NULL,
                        "network %s has autostart enabled but is not active, so VMs that use it "
                        "cannot migrate to this host",
                        virNetworkGetName(network));
    }
}

/* A secret may be defined and never have been given its value. */
static void examine_secrets(virConnectPtr conn, struct hv_findings *f)
{
    LIBVIRT_EACH (virSecret, secret, virConnectListAllSecrets, conn, 0) {
        char uuid[VIR_UUID_STRING_BUFLEN] = "?";
        size_t size = 0;
        virSecretGetUUIDString(secret, uuid);
        unsigned char *value = virSecretGetValue(secret, &size, 0);
        if (value == NULL && virGetLastErrorCode() == VIR_ERR_NO_SECRET)
            finding_add(f, "SECRET_EMPTY", NULL,
                        "secret %s has no value, so disks that need it cannot be opened", uuid);
        if (value != NULL)
            explicit_bzero(value, size);
        free(value);
    }
}

static void examine_processor(virConnectPtr conn, struct hv_findings *f)
{
    _cleanup_(freep) char *text = virConnectGetCapabilities(conn);
    if (text != NULL && strstr(text, "<domain type='kvm'") == NULL)
        finding_advise(f, "NO_KVM",
                       "enable virtualisation in the host's firmware, and load the kvm module",
                       "KVM is not available on this host, so VMs are emulated and slow; "
                       "before QEMU 9.0, a migration can also corrupt their memory");
}

static void examine_sensors(struct sensors *sensors, struct hv_findings *f)
{
    struct sensors_reading r;
    if (sensors == NULL)
        return;
    sensors_read(sensors, &r);
    if (r.cpu == QUANTITY_UNKNOWN)
        finding_advise(f, "NO_TEMPERATURE",
                       "load the sensor driver (modprobe coretemp for Intel, k10temp for AMD), or "
                       "set sensors.cpu to a sensor that skein sensors lists",
                       "this host has no CPU temperature sensor, so thermal policies migrate no VM "
                       "from or to it");
}

/* From these on libvirt hands QEMU the device by which any program may; before, the kernel must let
 * unprivileged ones, and Debian 12's does not. */
#define UFFD_LIBVIRT 10001000
#define UFFD_QEMU 8000000

static void examine_postcopy(virConnectPtr conn, struct hv_findings *f)
{
    unsigned long libvirt = 0, qemu = 0;
    _cleanup_(fclosep) FILE *file = fopen("/proc/sys/vm/unprivileged_userfaultfd", "re");
    bool allowed = file == NULL || fgetc(file) != '0';
    virConnectGetLibVersion(conn, &libvirt);
    virConnectGetVersion(conn, &qemu);
    bool device = libvirt >= UFFD_LIBVIRT && qemu >= UFFD_QEMU && file_exists("/dev/userfaultfd");
    if (!allowed && !device)
        finding_advise(f, "NO_POSTCOPY",
                       "echo vm.unprivileged_userfaultfd=1 >/etc/sysctl.d/60-postcopy.conf; "
                       "sysctl --system",
                       "post-copy migrations to this host fail, because the kernel denies QEMU the "
                       "use of userfaultfd (vm.unprivileged_userfaultfd = 0)");
}

void libvirt_examine_host(virConnectPtr conn, struct sensors *sensors, struct hv_findings *ret)
{
    examine_pools(conn, ret);
    examine_mounts(ret);
    examine_networks(conn, ret);
    examine_secrets(conn, ret);
    examine_processor(conn, ret);
    examine_sensors(sensors, ret);
    examine_postcopy(conn, ret);
    rbd_examine(conn, ret);
    host_security_check_firewalld(NULL, LIBVIRT_CONF_DIRECTORY, ret);
    host_security_check_watchdog("", ret);
}
