/* identity.h - a host's certificates from the order into their places (tls/pki/layout.h). */
#ifndef SKEIN_AGENT_CTL_SETUP_IDENTITY_H
#define SKEIN_AGENT_CTL_SETUP_IDENTITY_H

#include <jansson.h>

#include "agent/ctl/setup/undo.h"
#include "proto/base/util.h"

#define IDENTITY_CRL "/etc/pki/CA/cacrl.pem"

/* Reads the certificates and keys from a directory that skein cert issue has written. *ret is a new
 * reference. Returns ERR_NOT_FOUND for any other directory. */
int identity_read(const char *folder, json_t **ret, struct err *err);

/* Installs `files` from identity_read(), or keeps the installed files if that is NULL.
 * `authorities` holds other CA certificates that must also be trusted. */
int identity_install(const json_t *files, const char *authorities, struct undo *undo,
                     struct err *err);

/* The file of authorities that this libvirt has in the usual one's place; NULL: none. To be freed.
 */
char *identity_own_authorities(void);
/* libvirt reads its crl_file when it starts, but IDENTITY_CRL when it reloads. The setup therefore
 * points crl_file there, after it has linked the former file for the agent to follow. */
char *identity_own_revocations(void); /* the former file, to be freed, or NULL */
int identity_link_revocations(struct undo *undo, struct err *err);
/* On some hosts, libvirt-migrate is a directory, which AppArmor does not let QEMU read.
 * identity_link() moves that directory (layout_link_migration), if setup created it. */
bool identity_needs_link(const struct undo *undo);
int identity_link(struct undo *undo, struct err *err);
/* Do migrations get their certificates in libvirt-migrate, as QEMU's serve somebody else? */
bool identity_qemu_apart(const char *cluster);

/* Are all of these authorities believed already? */
bool identity_believes(const char *authorities);

#endif
