/* host_security.h - the doctor's checks of firewalld, SELinux and sanlock's watchdog. */
#ifndef SKEIN_AGENT_IO_CONFIG_HOST_SECURITY_H
#define SKEIN_AGENT_IO_CONFIG_HOST_SECURITY_H

#include "agent/io/hypervisor/hypervisor.h"
#include "agent/setup/firewalld.h"

/* Reports the ports for incoming migrations that no zone in use opens. Blocks: for worker threads.
 * run NULL: ask this host's firewalld, if it is running. */
void host_security_check_firewalld(firewalld_run *run, const char *libvirt_directory,
                                   struct hv_findings *f);

/* Reports the first TLS file in directory whose SELinux label keeps QEMU from reading the file.
 * root: "", or a directory that stands for "/" when the SELinux mode is read. */
void host_security_check_labels(const char *root, const char *directory, struct hv_findings *f);

/* Returns ERR_INCOMPATIBLE if SELinux would keep libvirt from running a hook, in which case libvirt
 * starts no VM at all. `root` is prefixed to all paths. */
int host_security_check_hooks(const char *root, struct err *err);

/* Reports a host whose leases are ignored because of softdog. `root` is prefixed to all paths. */
void host_security_check_watchdog(const char *root, struct hv_findings *f);

#endif
