/* ending.h - which of this host's certificates ends first, once that is near. */
#ifndef SKEIN_AGENT_IO_CERTIFICATES_ENDING_H
#define SKEIN_AGENT_IO_CERTIFICATES_ENDING_H

#include "agent/io/config/config.h"

/* Near is within 30 days, and in the last quarter of its life: renewals come at two thirds.
 * Returns whose it is ("libvirt's"), or NULL when no end is near. */
const char *ending_find(const struct config *config, msec wall, msec *ret_end);
/* When this host's revocation list expires, if that is within 30 days; otherwise 0. */
msec ending_of_crl(const struct config *config, msec wall);

/* Returns the parent of tls.directory, which holds all host certificates. The caller frees it. */
char *cert_get_pki_directory(const struct config *config);
/* Returns true if any host certificate does not chain to the newest root CA in `machines`. */
bool cert_has_outdated_root_ca(const struct config *config, const char *machines, msec wall);

#endif
