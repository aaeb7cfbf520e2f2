/* libvirt_check.h - what is wrong with the settings of this host's libvirt and QEMU, judged as
 * libvirt itself reads them. */
#ifndef SKEIN_AGENT_IO_CONFIG_LIBVIRT_CHECK_H
#define SKEIN_AGENT_IO_CONFIG_LIBVIRT_CHECK_H

#include "agent/io/config/libvirt_conf.h"
#include "agent/io/hypervisor/hypervisor.h"

struct libvirt_host {
    const char *directory; /* "/etc/libvirt" */
    const char *pki;       /* "/etc/pki" */
    enum libvirt_kind kind;
    bool tls_listens, tcp_listens; /* ports 16514 and 16509 */
};

/* The certificate that this libvirt shows others is in directory/file; what it sets goes before
 * libvirt's default. To be freed. */
char *libvirt_server_certificate(const struct libvirt_host *host);

void libvirt_check(const struct libvirt_host *host, struct hv_findings *f);
/* Checks only which clients libvirt admits. */
void libvirt_check_access(const struct libvirt_host *host, struct hv_findings *f);

#endif
