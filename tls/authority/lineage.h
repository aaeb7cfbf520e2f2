/* lineage.h - the file lineage.json of an identity directory, which records what the directory's
 * roster and revocation list were derived from:
 *
 *   {"rosters": [{"digest", "version", "users", "installed"}...],
 *    "crl": {"digest", "base", "installed"}, "removed": [NAME...]}
 *
 * "rosters" has consecutive versions. The first is the one from which the unpublished changes
 * started, and the last may be waiting for signatures. "installed" marks what hosts have received.
 * "crl" exists while the list has unpublished changes, and "base" is its number before them.
 * "removed" names the removed users who never had a certificate.
 *
 * The file is optional. A document that it does not list, such as one that an earlier release has
 * written, has an unknown origin. The documents themselves keep the format of earlier releases. */
#ifndef SKEIN_TLS_AUTHORITY_LINEAGE_H
#define SKEIN_TLS_AUTHORITY_LINEAGE_H

#include "tls/authority/authority.h"

#define LINEAGE_FILE "lineage.json"

enum lineage_state {
    LINEAGE_UNKNOWN,     /* the roster may or may not have unpublished changes */
    LINEAGE_PUBLISHED,   /* the cluster has held this roster */
    LINEAGE_UNPUBLISHED, /* it has changes that the cluster is not known to have held */
};

enum lineage_state lineage_get_state(const struct authority *a);
/* Returns a new list with the digests of the roster's known ancestors, newest first. */
json_t *lineage_get_ancestors(const struct authority *a);
/* Returns true if a user of this name was removed, and had only passkeys. */
bool lineage_has_removed_invited_user(const struct authority *a, const char *name);

/* Records that `next` is derived from the directory's roster. */
int lineage_add_roster(const struct authority *a, const struct roster *next, struct err *err);
/* Records that `crl` is derived from the directory's revocation list. */
int lineage_add_crl(const struct authority *a, const char *crl, struct err *err);
/* Records that a host's files contain the directory's roster and revocation list. */
int lineage_mark_installed(const struct authority *a, struct err *err);
/* Records that the cluster holds this roster, which is or becomes the directory's. */
int lineage_mark_roster_published(const struct authority *a, const struct roster *roster,
                                  struct err *err);
int lineage_mark_crl_published(const struct authority *a, struct err *err);

/* Checks the directory against an agent before 0.7.0, which reports only the response of
 * GET /v1/users and the sum of the lists' numbers. Fails with ERR_CONFLICT unless the directory's
 * documents are the cluster's, or may have been derived from them. */
int lineage_check_by_numbers(const struct authority *a, const json_t *users, uint64_t revocations,
                             struct err *err);

#endif
