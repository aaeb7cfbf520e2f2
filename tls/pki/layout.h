/* layout.h - a host's certificates and keys where their readers look for them, below out:
 *   CA/cacert.pem; libvirt/{servercert,clientcert}.pem, libvirt/private/{serverkey,clientkey}.pem;
 *   qemu/{ca-cert,server-cert,server-key,client-cert,client-key}.pem;
 *   skein/{machines.pem,people.pem,crl.pem,host.pem,host.key,roster.json,cluster.json}
 * What an intermediate signed stands with it in one file, which all of them show to their peers.
 * libvirt and QEMU check their own certificate at their start by their list of authorities alone:
 * there the intermediate stands beside the root.
 * A host may have served others by TLS before. Authorities that are not ours stay beside ours
 * (beside.h); so does a certificate of somebody else's, which clients of his know; and where QEMU's
 * folder is taken for other uses, migrations get their own, libvirt-migrate, which libvirt prefers.
 */
#ifndef SKEIN_TLS_PKI_LAYOUT_H
#define SKEIN_TLS_PKI_LAYOUT_H

#include <gnutls/x509.h>
#include <sys/types.h>

#include "tls/pki/names.h"

struct layout {
    const char *out;
    gid_t qemu_group; /* may read QEMU's keys; FILE_ANY_GROUP: none */
    const struct cluster *cluster;
    const char *machines, *people, *crl, *roster; /* as files hold them */
    const char *issuer;                           /* PEM of the intermediate; NULL: none */
};

/* Where these are below out, without a slash: "qemu" or "libvirt-migrate". */
const char *layout_qemu(const char *out, const char *cluster);
/* Creates out/libvirt-migrate as a symbolic link to qemu/skein, unless it exists. libvirt prefers
 * that name, but its AppArmor profile lets QEMU read only below /etc/pki/qemu, and AppArmor checks
 * the resolved path. With move_existing, an existing directory is moved there. */
int layout_link_migration(const char *out, bool move_existing, struct err *err);
/* Whose libvirt's server certificate is not ours: its client's stands for both. "server", "client"
 */
const char *layout_libvirt(const char *out, const char *cluster);

/* Returns true if libvirt and QEMU have the certificates and keys that layout_put() writes. */
bool layout_has_hypervisor_files(const char *out, const char *cluster);

/* certificate: PEM of the leaf. The key of a use comes before its certificate. */
int layout_put(const struct layout *l, enum identity_use use, const char *certificate,
               gnutls_x509_privkey_t key, struct err *err);
/* What the agent judges others by. */
int layout_put_rest(const struct layout *l, struct err *err);

#endif
