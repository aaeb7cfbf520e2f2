#include "agent/io/config/libvirt_conf.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/io/host/probe.h"
#include "agent/io/host/storage/device.h"
#include "proto/base/util.h"
#include "tls/pki/file.h"

#define CONF_MAX (10u << 20) /* bytes, as libvirt has it */
#define LOCKD_CONF "qemu-lockd.conf"

int libvirt_conf_read(const char *directory, const char *file, struct virconf *ret, struct err *err)
{
    _cleanup_(freep) char *path = xasprintf("%s/%s", directory, file), *text = NULL;
    *ret = (struct virconf){0};
    if (!file_exists(path))
        return 0;
    int rc = file_read(path, CONF_MAX, &text, NULL, err);
    if (rc == 0 && (rc = virconf_parse(text, ret, err)) < 0)
        return err_wrap(err, "%s", path);
    return rc;
}

bool libvirt_setting(const char *directory, const char *file, const char *key, char *ret,
                     size_t size)
{
    _cleanup_(virconf_done) struct virconf conf = {0};
    libvirt_conf_read(directory, file, &conf, NULL);
    const struct virconf_entry *e = virconf_find(&conf, key);
    if (e != NULL)
        snprintf(ret, size, "%s", e->text);
    return e != NULL;
}

enum libvirt_kind libvirt_find_kind(const char *root)
{
    char target[64];
    _cleanup_(freep) char *modular = xasprintf("%s/run/libvirt/virtqemud-sock", root);
    _cleanup_(freep) char *systemd = xasprintf("%s/run/systemd/system", root);
    _cleanup_(freep) char *mask = xasprintf("%s/etc/systemd/system/libvirtd.socket", root);
    ssize_t n = readlink(mask, target, sizeof target - 1);
    target[MAX(n, 0)] = '\0';
    return libvirt_kind(file_exists(modular), file_exists(systemd),
                        strcmp(target, "/dev/null") == 0);
}

static bool is_set(const char *directory, const char *file, const char *key, const char *to)
{
    char value[512];
    return libvirt_setting(directory, file, key, value, sizeof value) &&
           (to != NULL ? strcmp(value, to) == 0 : value[0] == '/');
}

/* Returns the lockd setting that names the device's lockspace. libvirt uses the LVM or SCSI
 * lockspace only if lvs or scsi_id identifies the device, which excludes NVMe and RBD. */
static const char *lockspace_key(const char *directory, const struct device *device)
{
    if (device->volume && is_set(directory, LOCKD_CONF, "lvm_lockspace_dir", NULL))
        return "lvm_lockspace_dir";
    if (device->scsi && is_set(directory, LOCKD_CONF, "scsi_lockspace_dir", NULL))
        return "scsi_lockspace_dir";
    return "file_lockspace_dir";
}

/* Without a shared lockspace directory, virtlockd locks the device node, which other hosts cannot
 * see. sanlock counts as locking unless it is configured to allow disks without leases. */
bool libvirt_locks_devices(const char *directory, const char *mounts, const struct device *device)
{
    static const char sanlock[] = "qemu-sanlock.conf";
    char lockspace[512];
    if (is_set(directory, "qemu.conf", "lock_manager", "sanlock"))
        return is_set(directory, sanlock, "auto_disk_leases", "1") ||
               !is_set(directory, sanlock, "require_lease_for_disks", "0");
    return is_set(directory, "qemu.conf", "lock_manager", "lockd") &&
           !is_set(directory, LOCKD_CONF, "auto_disk_leases", "0") &&
           libvirt_setting(directory, LOCKD_CONF, lockspace_key(directory, device), lockspace,
                           sizeof lockspace) &&
           lockspace[0] == '/' && mounts != NULL && probe_is_shared(mounts, lockspace);
}

bool libvirt_has_lock_manager(const char *directory)
{
    return is_set(directory, "qemu.conf", "lock_manager", "sanlock") ||
           is_set(directory, "qemu.conf", "lock_manager", "lockd");
}

void libvirt_migration_pki(const char *directory, const char *pki, char *ret, size_t size)
{
    _cleanup_(freep) char *migrate = xasprintf("%s/libvirt-migrate", pki);
    if (libvirt_setting(directory, "qemu.conf", "migrate_tls_x509_cert_dir", ret, size))
        return;
    if (file_exists(migrate))
        snprintf(ret, size, "%s", migrate);
    else if (!libvirt_setting(directory, "qemu.conf", "default_tls_x509_cert_dir", ret, size))
        snprintf(ret, size, "%s/qemu", pki);
}

char *libvirt_migration_ports(const char *directory)
{
    char first[16] = "49152", last[16] = "49215";
    libvirt_setting(directory, "qemu.conf", "migration_port_min", first, sizeof first);
    libvirt_setting(directory, "qemu.conf", "migration_port_max", last, sizeof last);
    return xasprintf("%ld-%ld", strtol(first, NULL, 10), strtol(last, NULL, 10));
}
