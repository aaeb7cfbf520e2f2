/* qemu_log.h - the version of a VM's QEMU process, which an upgrade of the package does not change.
 *
 * libvirt has no API for it, and asking QEMU would mark the VM as tainted. libvirt does write the
 * version to the VM's log whenever it starts a QEMU, also for an incoming migration. */
#ifndef SKEIN_AGENT_IO_HOST_QEMU_LOG_H
#define SKEIN_AGENT_IO_HOST_QEMU_LOG_H

/* Both return a version such as "7.2.22", to be freed, or NULL if the log does not have it. */
char *qemu_log_read_version(const char *vm_name);
char *qemu_log_parse_version(const char *log);

#endif
