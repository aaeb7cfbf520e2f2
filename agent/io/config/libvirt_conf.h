/* libvirt_conf.h - what libvirt's own files of this host say: libvirtd.conf, qemu.conf. */
#ifndef SKEIN_AGENT_IO_CONFIG_LIBVIRT_CONF_H
#define SKEIN_AGENT_IO_CONFIG_LIBVIRT_CONF_H

#include <stdbool.h>
#include <stddef.h>

#include "agent/setup/daemons.h"
#include "agent/setup/virconf.h"

#define LIBVIRT_CONF_DIRECTORY "/etc/libvirt"
#define LIBVIRT_PKI_DIRECTORY "/etc/pki"

/* A file that is not there sets nothing. ERR_INVALID: libvirt refuses it, too; *ret has what stands
 * before the error. To be ended in either case. */
int libvirt_conf_read(const char *directory, const char *file, struct virconf *ret,
                      struct err *err);

/* root: "", or a folder that stands for "/". */
enum libvirt_kind libvirt_find_kind(const char *root);

/* The value of key in directory's file, without quotes; of a list, its text. False: not set. */
bool libvirt_setting(const char *directory, const char *file, const char *key, char *ret,
                     size_t size);

/* Returns true if libvirt's lock manager, as configured in directory, keeps other hosts from using
 * the block device. mounts is the host's mount table, or NULL if that cannot be read. */
struct device;
bool libvirt_locks_devices(const char *directory, const char *mounts, const struct device *device);

/* Is there a lock manager at all? Without one nobody looks at a VM's <lease>. */
bool libvirt_has_lock_manager(const char *directory);

/* On which QEMU receives migrations: "49152-49215"; to be freed. */
char *libvirt_migration_ports(const char *directory);

/* Where QEMU's certificates for migrations are: as qemu.conf says, else libvirt's defaults below
 * pki. */
void libvirt_migration_pki(const char *directory, const char *pki, char *ret, size_t size);

#endif
