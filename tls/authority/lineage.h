/* lineage.h - the file lineage.json of an identity directory, which records what the directory's
 * roster was derived from:
 *
 *   {"rosters": [{"digest", "version", "installed"}...], "removed": [NAME...]}
 *
 * "rosters" has consecutive versions. The first is the one from which the unpublished changes
 * started, and the last may be waiting for signatures. "installed" marks a first roster that the
 * cluster holds. "removed" names the removed users who never had a certificate.
 *
 * The file is optional, and other members are ignored. A roster that it does not list, such as one
 * that was copied from a host, has an unknown origin. */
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
/* Records that the cluster holds this roster, which is or becomes the directory's. */
int lineage_mark_roster_published(const struct authority *a, const struct roster *roster,
                                  struct err *err);

#endif
