/* daemons.h - which of libvirt's daemons serves other hosts here, which file it reads, and what
 * makes it listen: one libvirtd, or virtproxyd before daemons of one purpose each (RHEL 9, Fedora,
 * SUSE). And whom its list of names lets in. Pure. */
#ifndef SKEIN_AGENT_SETUP_DAEMONS_H
#define SKEIN_AGENT_SETUP_DAEMONS_H

#include <stdbool.h>
#include <stddef.h>

/* The libvirt hook that the agent installs for high availability. */
#define START_GATE_HOOK "/etc/libvirt/hooks/qemu.d/50-skein-start-gate"

#define LIBVIRT_TLS_PORT "16514"

enum libvirt_kind {
    LIBVIRT_ALONE,   /* libvirtd opens its sockets itself: --listen */
    LIBVIRT_SOCKETS, /* libvirtd is given them by systemd, and refuses --listen */
    LIBVIRT_MODULAR, /* virtproxyd is given them; virtqemud runs the VMs */
};

/* modular: virtqemud's socket is there, by which libvirt's own client decides, too. masked: systemd
 * may not open libvirtd's first socket. */
enum libvirt_kind libvirt_kind(bool modular, bool systemd, bool masked);

struct libvirt_daemons {
    const char *tls, *tls_conf;   /* who serves other hosts: "libvirtd", "libvirtd.conf" */
    const char *qemu, *qemu_conf; /* who runs the VMs */
    const char *listen;           /* what makes tls listen for other hosts, as a command */
    const char *restart;          /* and read tls_conf anew; no guest minds */
    const char *restart_qemu;     /* the same of qemu, for qemu.conf */
    const char *no_tcp;           /* what ends its listening without TLS */
    const char *socket;           /* the unit that listens for other hosts; NULL: it does itself */
};

const struct libvirt_daemons *libvirt_daemons(enum libvirt_kind kind);

/* Does tls_allowed_dn_list (items) let in the hosts of the cluster that the certificate of this
 * name is of? libvirt compares text: its wildcards are * and ?. dn: "O=dc1,OU=libvirt,CN=hv1". */
bool libvirt_list_admits(char *const items[], size_t n, const char *dn);

/* The item that lets in all of them: "O=dc1,OU=libvirt,CN=*". To be freed. */
char *libvirt_list_item(const char *dn);

#endif
