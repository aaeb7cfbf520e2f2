/* beside.h - libvirt and QEMU have one file of authorities, and one of revoked certificates, for
 * everybody: ours stand there beside those of others, whose clients go on being served. Ours are
 * known by their names: all roots and issuers of a cluster have the same two. Pure. */
#ifndef SKEIN_TLS_PKI_BESIDE_H
#define SKEIN_TLS_PKI_BESIDE_H

#include <stdbool.h>

#include "proto/base/err.h"

/* Another CA's own file of lists is linked to the shared file's path with this suffix. */
#define BESIDE_OTHERS_SUFFIX ".others"

/* ours, and behind them what of before is not ours. before NULL: nothing. PEM, to be freed. */
int beside_authorities(const char *before, const char *ours, char **ret, struct err *err);
/* The same of lists of revoked certificates. */
int beside_lists(const char *before, const char *ours, char **ret, struct err *err);

/* Compares two results of beside_lists(), or any other text. The second list is the copy in the
 * issuers' name (pki_issuers_crl), whose signature always differs, so only its issuer counts. */
bool beside_lists_match(const char *a, const char *b);

/* Returns true if the text has a complete, readable list. */
bool beside_has_list(const char *text);

/* The authorities of this file that are not of the cluster whose roots ours has; "": none. */
int beside_others(const char *file, const char *ours, char **ret, struct err *err);

#endif
